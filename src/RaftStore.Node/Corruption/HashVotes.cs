namespace RaftStore.Node.Corruption;

/// <summary>The members' state hashes at one applied index.</summary>
internal sealed class HashVotes
{
    private readonly SortedDictionary<uint, string> _hashes = [];

    /// <summary>This node's own hash; null while unknown.</summary>
    public string? Own { get; set; }

    /// <summary>Records a member's hash, replacing an earlier one.</summary>
    public void Add(NodeId from, string hash) => _hashes[from.Value] = hash;

    /// <summary>True if another member's hash differs from this node's.</summary>
    public bool IsDisputed => Own is { } own && _hashes.Values.Any(hash => hash != own);

    /// <summary>
    /// Decides whether this node's state is corrupt. The hash that a majority of the members report counts as correct.
    /// After the timeout, a hash also counts as correct if at least three members responded and most of them reported
    /// it. If no hash has a majority by the timeout, every member that sees a different hash quarantines itself.
    /// </summary>
    /// <param name="isOver">True if the timeout for responses has passed.</param>
    /// <param name="verdict">Why this node's state is corrupt; null if it is not.</param>
    /// <returns>False if too few hashes have arrived to decide.</returns>
    public bool TryDecide(long index, int members, bool isOver, out QuarantineInfo? verdict)
    {
        verdict = null;
        if (Own is not { } own || !IsDisputed)
        {
            return Own is not null;
        }

        IGrouping<string, string>[] groups =
        [
            .. _hashes
                .Values.Append(own)
                .GroupBy(hash => hash)
                .OrderByDescending(group => group.Count())
                .ThenBy(group => group.Key, StringComparer.Ordinal),
        ];
        int responded = _hashes.Count + 1;
        int largest = groups[0].Count();
        bool isMajority = largest > members / 2 || (isOver && responded >= 3 && largest > responded / 2);
        if (!isMajority && !isOver)
        {
            return false;
        }

        string other = isMajority ? groups[0].Key : groups.First(group => group.Key != own).Key;
        verdict = isMajority && other == own ? null : new QuarantineInfo(index, own, other, isMajority);
        return true;
    }
}
