using System.Globalization;

namespace RaftStore.Raft;

/// <summary>The id of a member. The initial members are 1…n, and an id is never reused. Zero means none.</summary>
public readonly record struct NodeId(uint Value) : IComparable<NodeId>
{
    /// <summary>No member: no vote was granted, or no leader is known.</summary>
    public static readonly NodeId None;

    /// <summary>True for <see cref="None"/>.</summary>
    public bool IsNone => Value == 0;

    /// <inheritdoc/>
    public int CompareTo(NodeId other) => Value.CompareTo(other.Value);

    /// <summary>The id in decimal, as the API shows it.</summary>
    public override string ToString() => Value.ToString(CultureInfo.InvariantCulture);

    /// <summary>Compares ids by value.</summary>
    public static bool operator <(NodeId left, NodeId right) => left.Value < right.Value;

    /// <summary>Compares ids by value.</summary>
    public static bool operator >(NodeId left, NodeId right) => left.Value > right.Value;

    /// <summary>Compares ids by value.</summary>
    public static bool operator <=(NodeId left, NodeId right) => left.Value <= right.Value;

    /// <summary>Compares ids by value.</summary>
    public static bool operator >=(NodeId left, NodeId right) => left.Value >= right.Value;
}

/// <summary>
/// The id of a cluster, chosen at random during bootstrap. Data and messages with another cluster's id are rejected.
/// </summary>
public readonly record struct ClusterId(ulong Value)
{
    /// <summary>No cluster: the node is not bootstrapped yet.</summary>
    public static readonly ClusterId None;

    /// <summary>Sixteen lower-case hexadecimal digits.</summary>
    public override string ToString() => Value.ToString("x16", CultureInfo.InvariantCulture);
}

/// <summary>
/// An entry's index and the term of the leader that created it. Together, the index and the term identify the whole log
/// up to that entry (Log Matching Property, thesis §3.5).
/// </summary>
/// <param name="Index">The log index: 1 for the first entry, and 0 for the position before it.</param>
/// <param name="Term">The entry's term, which is 0 only at index 0.</param>
public readonly record struct EntryId(long Index, long Term)
{
    /// <summary>The position before the first entry.</summary>
    public static readonly EntryId Zero;

    /// <summary>
    /// Compares two logs by their last entries. Returns true if this entry has a later term than
    /// <paramref name="other"/>, or the same term and an index at least as high (thesis §3.6.1).
    /// </summary>
    public bool IsAtLeastAsUpToDateAs(EntryId other) => Term != other.Term ? Term > other.Term : Index >= other.Index;

    /// <summary><c>index/term</c>.</summary>
    public override string ToString() => string.Create(CultureInfo.InvariantCulture, $"{Index}/{Term}");
}

/// <summary>
/// The persistent state in Raft's Figure 2, except the log. Term and vote change together, atomically.
/// </summary>
/// <param name="Term">The latest term that this node has seen (Raft's currentTerm), which never decreases.</param>
/// <param name="VotedFor">The candidate that got this node's vote in <paramref name="Term"/>, or
/// <see cref="NodeId.None"/>.</param>
public readonly record struct HardState(long Term, NodeId VotedFor);

/// <summary>
/// Identifies one <see cref="State.PersistRequest"/>. The caller reports a finished disk write by its token, not by a
/// log index. A log index cannot identify a write, because the entry at that index may be replaced while the write is
/// in progress.
/// </summary>
public readonly record struct PersistToken(long Value);

/// <summary>
/// Identifies one request for a read index. The caller chooses the id and never reuses it, not even for a retry.
/// </summary>
public readonly record struct ReadId(long Value);
