using System.Runtime.InteropServices;
using RaftStore.Simulation.Invariants;
using RaftStore.Simulation.Tracing;

namespace RaftStore.Simulation.Clients;

/// <summary>
/// Records the values that clients read at each revision. History never changes, so all reads of a key at the same
/// revision must return the same value on every machine. Values corrupted by a fault are ignored.
/// </summary>
internal sealed class HistoricalReadChecker
{
    private readonly Dictionary<(string Key, long Revision), (long ModRevision, string? Value)> _seen = [];

    /// <summary>
    /// Reads a key at a revision that is available in the view, and compares the value with all earlier reads.
    /// </summary>
    public void Read(KvView view, string key, long revision)
    {
        using KvReader reader = view.OpenReader();
        bool found = reader.TryGet(Encoding.ASCII.GetBytes(key), revision, out StoredItem item);
        (long, string?) now = found ? (item.ModRevision, Encoding.ASCII.GetString(item.Value.Span)) : (0, null);
        if (CorruptKeyVersion.IsCorrupt(now.Item2))
        {
            return;
        }

        ref (long, string?) seen = ref CollectionsMarshal.GetValueRefOrAddDefault(
            _seen,
            (key, revision),
            out bool wasSeen
        );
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
