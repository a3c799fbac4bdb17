using System.Runtime.InteropServices;
using RaftStore.Simulation.Invariants;
using RaftStore.Simulation.Tracing;

namespace RaftStore.Simulation.Clients;

/// <summary>The values that clients read at revisions, past and present. A revision never changes, so every later read of it, on any machine, must return
/// the same. Values that nobody wrote are ignored.</summary>
internal sealed class PastRevisions
{
    private readonly Dictionary<(string Key, long Revision), (long ModRevision, string? Value)> _seen = [];

    /// <summary>Reads a key at a revision that the view can read, and compares it with all earlier reads.</summary>
    public void Read(KvView view, string key, long revision)
    {
        using KvReader reader = view.OpenReader();
        bool found = reader.TryGet(Encoding.ASCII.GetBytes(key), revision, out KvItem item);
        (long, string?) now = found ? (item.ModRevision, Encoding.ASCII.GetString(item.Value.Span)) : (0, null);
        if (CorruptVersion.IsCorrupt(now.Item2))
        {
            return;
        }

        ref (long, string?) seen = ref CollectionsMarshal.GetValueRefOrAddDefault(_seen, (key, revision), out bool wasSeen);
        if (!wasSeen)
        {
            seen = now;
        }
        else if (seen != now)
        {
            throw new SimulationFailureException($"{key} at revision {revision} was {seen} and is now {now}");
        }
    }
}
