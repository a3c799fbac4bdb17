using Counted = (RaftStore.Services.Inspection.SampledKey Item, long Reads, long Writes);

namespace RaftStore.Services.Inspection;

/// <summary>
/// Picks the keys and prefixes that explain a load, as hierarchical heavy hitters. A flood over many keys becomes their
/// prefix, and a hot key stays itself.
/// </summary>
internal static class HotSpots
{
    /// <summary>A key or prefix gets its own row if it has this share of the accesses below its parent.</summary>
    private const double Share = 0.25;

    /// <summary>The share at the top level, where the keys have nothing in common.</summary>
    private const double TopShare = 0.02;

    /// <param name="levels">
    /// The accesses to keys, and the totals below each of their prefixes, the empty one included.
    /// </param>
    /// <returns>The rows, most accessed first. A prefix counts only what no row below it has.</returns>
    public static Counted[] Find(Counted[] levels)
    {
        ILookup<SampledKey?, Counted> children = levels.ToLookup(level => level.Item.Parent);
        List<Counted> rows = [];
        foreach (Counted root in children[null])
        {
            Split(root, TopShare);
        }

        return [.. rows.Where(row => row.Reads + row.Writes > 0).OrderByDescending(row => row.Reads + row.Writes)];

        void Split(Counted parent, double share)
        {
            Counted rest = parent;
            foreach (Counted child in children[parent.Item])
            {
                if (child.Reads + child.Writes >= share * (parent.Reads + parent.Writes))
                {
                    rest.Reads = Math.Max(0, rest.Reads - child.Reads);
                    rest.Writes = Math.Max(0, rest.Writes - child.Writes);
                    Split(child, Share);
                }
            }

            rows.Add(rest);
        }
    }
}
