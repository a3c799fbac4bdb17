using System.Runtime.InteropServices;

namespace RaftStore.Simulation.Tracing;

/// <summary>
/// Counts how often a run reached each coverage point. A coverage point that no run reaches indicates a gap in the
/// tests.
/// </summary>
internal sealed class CoverageCounters
{
    private readonly Dictionary<string, long> _hits = [];

    /// <summary>The points that were reached, with their counts, ordered by name.</summary>
    public IReadOnlyDictionary<string, long> Hits => new SortedDictionary<string, long>(_hits, StringComparer.Ordinal);

    public void Hit(string point, long times = 1)
    {
        if (times > 0)
        {
            CollectionsMarshal.GetValueRefOrAddDefault(_hits, point, out _) += times;
        }
    }
}
