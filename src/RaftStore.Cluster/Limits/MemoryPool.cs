namespace RaftStore.Cluster.Limits;

/// <summary>
/// Memory that one or more <see cref="MemoryLimiter"/>s grant, and who holds it. Callers hold <see cref="Gate"/>.
/// </summary>
internal sealed class MemoryPool
{
    /// <summary>The bytes of each owner and each client.</summary>
    private readonly Dictionary<object, long> _heldBytes = [];

    /// <summary>The lock of all limiters that share this pool.</summary>
    public Lock Gate { get; } = new();

    /// <summary>The limiters that draw on this pool.</summary>
    public List<MemoryLimiter> Limiters { get; } = [];

    public long CapacityBytes { get; set; }

    public long UsedBytes { get; private set; }

    /// <summary>The bytes that the permit's client and its owner hold here.</summary>
    public (long OfClient, long OfOwner) HeldBy(MemoryLimiter.Permit permit) =>
        (_heldBytes.GetValueOrDefault(permit.Client), _heldBytes.GetValueOrDefault(permit.Owner));

    /// <summary>
    /// True if what the client holds stays within <paramref name="factor"/> times the free bytes. This is known as a
    /// dynamic threshold (Choudhury and Hahne, 1998). The same rule divides a client's share among its owners.
    /// </summary>
    /// <param name="reserve">Memory that an owner may use only while it holds at most <c>HeldBytes</c>.</param>
    /// <param name="countsItself">
    /// True to count a client's further permit as held, so that a large one cannot take what the others were left.
    /// </param>
    public bool Fits(
        MemoryLimiter.Permit permit,
        long bytes,
        int factor,
        (long Bytes, long HeldBytes) reserve = default,
        bool countsItself = false
    )
    {
        (long clientBytes, long ownerBytes) = HeldBy(permit);
        long freeBytes = CapacityBytes - UsedBytes - (ownerBytes > reserve.HeldBytes ? reserve.Bytes : 0);
        long clientFreeBytes = ((freeBytes * factor) - clientBytes) / (factor + 1);
        return (freeBytes - bytes) * factor >= clientBytes + (countsItself && clientBytes > 0 ? bytes : 0)
            && (ownerBytes == 0 || !permit.HasClient || (clientFreeBytes - bytes) * factor >= ownerBytes);
    }

    /// <summary>Charges bytes to the permit's owner and client. Negative bytes are released.</summary>
    public void Add(MemoryLimiter.Permit permit, long bytes)
    {
        UsedBytes += bytes;
        AddTo(permit.Owner, bytes);
        AddTo(permit.Client, permit.HasClient ? bytes : 0);

        void AddTo(object holder, long added)
        {
            long heldBytes = _heldBytes.GetValueOrDefault(holder) + added;
            _heldBytes[holder] = heldBytes;
            if (heldBytes == 0)
            {
                _heldBytes.Remove(holder);
            }
        }
    }
}
