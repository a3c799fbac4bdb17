namespace RaftStore.Cluster.Limits;

/// <summary>Divides a node's memory among everything that can grow. All sizes are in bytes. The table in <c>docs/capacity.md</c> is generated from
/// <see cref="Parts"/>.</summary>
/// <remarks>The program, the store and the log come first, and clients share the rest. Clients also borrow the memory that the store does not use yet, but
/// not for open watches and streams. From a total of 128 MiB on, the parts never add up to more than the total.</remarks>
/// <param name="TotalBytes">The whole budget, <c>--max-memory</c>.</param>
/// <param name="StoreBytes">The memory that the store uses now.</param>
internal readonly record struct MemoryShares(long TotalBytes, long StoreBytes)
{
    /// <summary>An upper bound on the size of a command.</summary>
    private const long CommandBytes = 20 << 20;

    /// <summary>The program's private memory: 21 MiB were measured on an idle node. Its code is not counted, because the kernel can drop those pages.</summary>
    private const long ProgramBytes = 32 << 20;

    /// <summary>The quota leaves this much, and a quarter of the rest, to everything else.</summary>
    private const long BaseBytes = 128 << 20;

    /// <summary>The memory of a connection with an unfinished request, without its read-ahead.</summary>
    private const long ConnectionBytes = 24 << 10;

    /// <summary>The largest store quota that fits into the budget.</summary>
    public long Quota => Math.Max(TotalBytes / 4, (TotalBytes - BaseBytes) / 4 * 3);

    /// <summary>The most memory that the store may use: the quota, plus versions that are dropped but not reclaimed yet.</summary>
    public long MaxStore => (Quota / 8 * 9) + (8 << 20);

    /// <summary>Applied entries that are cached for followers. Older entries are read from disk.</summary>
    public long LogCache => Math.Min(TotalBytes / 128, 8 << 20);

    /// <summary>Entries that are not applied yet. A larger entry is accepted if it is the only one.</summary>
    public long Unapplied => Math.Clamp(TotalBytes / 32, Math.Min(TotalBytes / 16, CommandBytes), 64 << 20);

    /// <summary>Writes that wait to be proposed.</summary>
    public long Queued => Math.Clamp(TotalBytes / 64, CommandBytes, 32 << 20);

    /// <summary>Writes that wait in one fair queue. Two priority levels have writes.</summary>
    public long FairQueue => Math.Min(Clients / 32, 96 << 20);

    /// <summary>New changes that are queued for slow watches.</summary>
    public long WatchBacklog => Math.Min(Clients / 32 * 3, 128 << 20);

    /// <summary>Open watches and long-running streams. They cannot borrow, because they stay as long as their client likes.</summary>
    public long Streams => Clients / 32 * 12;

    /// <summary>How much a connection may read ahead of its request. A small node reads only one socket buffer ahead.</summary>
    public long ReadAhead => Math.Clamp(TotalBytes >> 15, 4 << 10, 16 << 10);

    /// <summary>How many connections fit into their share.</summary>
    public long MaxConnections => Connections / (ConnectionBytes + ReadAhead);

    /// <summary>The send buffers of clients that read more slowly than the node writes.</summary>
    public long SendBuffers => Math.Max(SendBufferShare, MinBurst);

    /// <summary>Long requests.</summary>
    public long Requests => Math.Max(RequestShare, MinBurst);

    /// <summary>Long responses, and new changes that watches are sending.</summary>
    public long Responses => Transfers / 48 * 8;

    /// <summary>Changes that watches read from history.</summary>
    public long Watches => Transfers / 48 * 3;

    /// <summary>The largest request, response or read from history. The largest value must fit with its encoded copy, even if <see cref="Oversized"/> is
    /// too small for that. Otherwise a full node could not return what it stores.</summary>
    public long MaxPermit => Math.Max(Oversized, 2 * CommandBytes);

    /// <summary>Every user of memory, with its share.</summary>
    public IReadOnlyList<(string Name, long Bytes)> Parts =>
    [
        ("program", ProgramBytes), ("store", StoreBytes), ("log", LogCache + Unapplied), ("waiting writes", Queued + (2 * FairQueue)),
        ("streams", Streams), ("watch backlog", WatchBacklog), ("connections", Connections), ("send buffers", SendBufferShare),
        ("requests", RequestShare), ("responses", Responses), ("history reads", Watches), ("oversized", 3 * Oversized),
    ];

    /// <summary>How far the lower bounds of requests, send buffers and oversized permits exceed their shares.</summary>
    public long Overdraft => (3 * (MaxPermit - Oversized)) + (Requests - RequestShare) + (SendBuffers - SendBufferShare);

    /// <summary>Requests and send buffers get this much even if the store is full. With less, ordinary bursts would fail, and etcd's clients do not
    /// retry.</summary>
    private long MinBurst => Math.Min(TotalBytes / 8, 64 << 20);

    private long RequestShare => Transfers / 48 * 7;

    private long SendBufferShare => Math.Min(Transfers / 48 * 6, 256 << 20);

    /// <summary>What is left for clients when the store is as large as it can get. The lower bound is for a default budget below 128 MiB.</summary>
    private long Clients => Math.Max(TotalBytes - ProgramBytes - MaxStore - LogCache - Unapplied - Queued, 16 << 20);

    private long Borrowed => Math.Max(0, MaxStore - StoreBytes);

    private long Connections => (Clients / 32 * 8) + (Borrowed / 4);

    private long Transfers => (Clients / 32 * 7) + (Borrowed / 4 * 3);

    /// <summary>The share of the oversized permits of one limiter. Three limiters have them.</summary>
    private long Oversized => Transfers / 48 * 8;
}
