using System.Globalization;

namespace RaftStore.Raft.Log;

/// <summary>A run of contiguous entries of one term.</summary>
/// <param name="FirstIndex">The index of the first entry.</param>
/// <param name="Last">The index and term of the last entry.</param>
public readonly record struct EntryRange(long FirstIndex, EntryId Last)
{
    /// <summary>The term of all entries in the range.</summary>
    public long Term => Last.Term;

    /// <summary><c>[first..last]/term</c>.</summary>
    public override string ToString() =>
        string.Create(CultureInfo.InvariantCulture, $"[{FirstIndex}..{Last.Index}]/{Term}");
}
