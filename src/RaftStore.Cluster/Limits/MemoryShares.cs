using RaftStore.Kv;

namespace RaftStore.Cluster.Limits;

/// <summary>
/// Divides a node's memory among everything that can grow. All sizes are in bytes. The table in
/// <c>docs/reference/limits.md</c> is generated from <see cref="Parts"/>.
/// </summary>
/// <remarks>
/// The program, the store and the log come first, and clients share the rest. Clients also borrow the memory that the
/// store does not use yet, but not for open watches and streams. The parts exceed the total only if
/// <see cref="Shared"/> would be too small for the largest value.
/// </remarks>
/// <param name="TotalBytes">The whole budget, <c>--max-memory</c>.</param>
/// <param name="StoreBytes">The memory that the store uses now.</param>
/// <param name="MaxValueBytes">The cluster's setting <c>valueBytesMax</c>; 0 for its default.</param>
internal readonly record struct MemoryShares(long TotalBytes, long StoreBytes, long MaxValueBytes = 0)
{
    /// <summary>An upper bound on the size of a command.</summary>
    private const long CommandBytes = 20 << 20;

    /// <summary>The largest value that the settings can allow fits into this twice, for its encoded copy.</summary>
    private const long AmplePermitBytes = 2 * CommandBytes;

    /// <summary>
    /// The program's private memory: 21 MiB were measured on an idle node. Its code is not counted, because the kernel
    /// can drop those pages.
    /// </summary>
    private const long ProgramBytes = 32 << 20;

    /// <summary>The quota leaves this much, and a quarter of the rest, to everything else.</summary>
    private const long BaseBytes = 128 << 20;

    /// <summary>The memory of a connection with an unfinished request, without its read-ahead.</summary>
    private const long ConnectionBytes = 24 << 10;

    /// <summary>
    /// What TLS adds to a connection: the rest of the 111 KiB that an agent was measured at
    /// (docs/reference/measurements.md).
    /// </summary>
    private const long TlsBytes = 45 << 10;

    private static readonly long DefaultValueBytes = new KvLimits().MaxValueBytes;

    /// <summary>The largest store quota that fits into the budget.</summary>
    public long Quota => Math.Max(TotalBytes / 4, (TotalBytes - BaseBytes) / 4 * 3);

    /// <summary>
    /// The most memory that the store may use: the quota, plus versions that are dropped but not reclaimed yet.
    /// </summary>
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

    /// <summary>
    /// Open watches and long-running streams. They cannot borrow, because they stay as long as their client likes.
    /// </summary>
    public long Streams => Clients / 32 * 12;

    /// <summary>
    /// How much a connection may read ahead of its request. A small node reads only one socket buffer ahead.
    /// </summary>
    public long ReadAhead => Math.Clamp(TotalBytes >> 15, 4 << 10, 16 << 10);

    /// <summary>
    /// How much an HTTP/2 connection may send that no request has read yet. The bounds are Kestrel's earlier default
    /// and its present one.
    /// </summary>
    public int ReceiveWindow => (int)Math.Clamp(TotalBytes >> 10, 128 << 10, 1 << 20);

    /// <summary>How many connections fit into their share.</summary>
    public long MaxConnections => Connections / (ConnectionBytes + ReadAhead);

    /// <summary>How many connections fit if they use TLS.</summary>
    public long MaxTlsConnections => Connections / (ConnectionBytes + ReadAhead + TlsBytes);

    /// <summary>Unsent bytes, and HTTP/2 streams with their pending work.</summary>
    public long SendBuffers => Math.Min(Transfers / 48 * 6, 256 << 20);

    /// <summary>Long requests.</summary>
    public long Requests => Transfers / 48 * 7;

    /// <summary>Long responses, and new changes that watches are sending.</summary>
    public long Responses => Transfers / 48 * 8;

    /// <summary>Changes that watches read from history.</summary>
    public long Watches => Transfers / 48 * 3;

    /// <summary>The pool for oversized permits of all kinds, and for bursts of requests and send buffers.</summary>
    public long Shared =>
        Math.Max(Transfers / 2, MinPermit / MemoryLimiter.OversizedFactor * (MemoryLimiter.OversizedFactor + 1));

    /// <summary>
    /// The largest request, response or read from history. It leaves some of <see cref="Shared"/> to other clients.
    /// </summary>
    public long MaxPermit =>
        Math.Max(
            Transfers / 6,
            Math.Clamp(
                Shared / (MemoryLimiter.OversizedFactor + 1) * MemoryLimiter.OversizedFactor,
                MinPermit,
                AmplePermitBytes
            )
        );

    /// <summary>Every user of memory, with its share.</summary>
    public IReadOnlyList<(string Name, long Bytes)> Parts =>
        [
            ("program", ProgramBytes),
            ("store", StoreBytes),
            ("log", LogCache + Unapplied),
            ("waiting writes", Queued + (2 * FairQueue)),
            ("streams", Streams),
            ("watch backlog", WatchBacklog),
            ("connections", Connections),
            ("send buffers", SendBuffers),
            ("requests", Requests),
            ("responses", Responses),
            ("history reads", Watches),
            ("shared pool", Shared),
        ];

    /// <summary>
    /// Even a full node must return what it stores. The costliest response takes six times its value: a previous value
    /// in etcd's JSON.
    /// </summary>
    private long MinPermit => Math.Min(Math.Max(MaxValueBytes, DefaultValueBytes) * 13 / 2, AmplePermitBytes);

    /// <summary>
    /// What is left for clients when the store is as large as it can get. The lower bound is for a default budget below
    /// 128 MiB.
    /// </summary>
    private long Clients => Math.Max(TotalBytes - ProgramBytes - MaxStore - LogCache - Unapplied - Queued, 16 << 20);

    private long Borrowed => Math.Max(0, MaxStore - StoreBytes);

    private long Connections => (Clients / 32 * 8) + (Borrowed / 4);

    private long Transfers => (Clients / 32 * 7) + (Borrowed / 4 * 3);
}
