using RaftStore.Kv;

namespace RaftStore.Cluster.Overload;

/// <summary>
/// Divides a node's memory among everything that can grow. All sizes are in bytes. The table in
/// <c>docs/reference/overload.md</c> is generated from it.
/// </summary>
/// <remarks>
/// The program, the store and the log come first. Clients have two pools for the rest, and borrow a part of the quota
/// that the store does not use yet.
/// </remarks>
/// <param name="TotalBytes">The whole budget, <c>--max-memory</c>.</param>
/// <param name="StoreBytes">The memory that the store uses now.</param>
/// <param name="MaxValueBytes">The cluster's setting <c>valueBytesMax</c>; 0 for its default.</param>
internal readonly record struct MemoryShares(long TotalBytes, long StoreBytes, long MaxValueBytes = 0)
{
    /// <summary>
    /// The program's private memory: 21 MiB were measured on an idle node. Its code is not counted, because the kernel
    /// can drop those pages.
    /// </summary>
    public const long Program = 32 << 20;

    /// <summary>An upper bound on the size of a command.</summary>
    private const long CommandBytes = 20 << 20;

    /// <summary>The largest value that the settings can allow fits into this twice, for its encoded copy.</summary>
    private const long AmplePermitBytes = 2 * CommandBytes;

    /// <summary>The quota leaves this much, and a quarter of the rest, to everything else.</summary>
    private const long BaseBytes = 128 << 20;

    /// <summary>What the limit on connections leaves to each for streams and watches.</summary>
    private const long StreamBytesPerConnection = 32 << 10;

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

    /// <summary>The newest changes, which are cached for slow watches. Older ones are read from history.</summary>
    public long WatchBacklog => Math.Min(TotalBytes / 64, 128 << 20);

    /// <summary>All writes and changes that are on their way.</summary>
    public long Log => LogCache + Unapplied + Queued + WatchBacklog;

    /// <summary>The pool for connections, watches, and streams that wait.</summary>
    public long Resident => (Clients / 4 * 3) + (Math.Max(0, UnusedQuota) / 4);

    /// <summary>
    /// The pool for requests and responses. It shrinks while the store is above its quota, but always fits the largest
    /// value.
    /// </summary>
    public long Transfers => Math.Max((Clients / 4) + (UnusedQuota / 8 * 3), MinPermit / 3 * 4);

    /// <summary>The largest request, response or read from history.</summary>
    public long MaxPermit => Math.Max(Transfers / 3, Math.Min(Transfers / 4 * 3, AmplePermitBytes));

    /// <summary>
    /// How much a connection may read ahead of its request. A small node reads only one socket buffer ahead.
    /// </summary>
    public long ReadAhead => Math.Clamp(TotalBytes >> 15, 4 << 10, 16 << 10);

    /// <summary>
    /// How much an HTTP/2 connection may send that no request has read yet. The bounds are Kestrel's earlier default
    /// and its present one.
    /// </summary>
    public int ReceiveWindow => (int)Math.Clamp(TotalBytes >> 10, 128 << 10, 1 << 20);

    /// <summary>
    /// How many streams an HTTP/2 connection may have open. They take a few percent of the memory. A gRPC client
    /// usually has only one connection.
    /// </summary>
    public int MaxStreams => (int)Math.Clamp(TotalBytes >> 19, 512, 16 << 10);

    /// <summary>
    /// Even a full node must return what it stores. The costliest response takes six times its value: a previous value
    /// in etcd's JSON.
    /// </summary>
    private long MinPermit => Math.Min(Math.Max(MaxValueBytes, DefaultValueBytes) * 13 / 2, AmplePermitBytes);

    /// <summary>What a full store leaves to clients. The lower bound is for a default budget below 128 MiB.</summary>
    private long Clients => Math.Max(TotalBytes - Program - Quota - Log, 16 << 20);

    private long UnusedQuota => Quota - StoreBytes;

    /// <summary>
    /// The flat price of a connection. With two streams and a watch, one with TLS takes about 103 KiB
    /// (bench/results/fleet.md), and pays 106.
    /// </summary>
    public static long ConnectionPrice(bool hasTls) => hasTls ? 80 << 10 : 32 << 10;

    /// <summary>How many connections fit into <see cref="Resident"/>, each with a few streams and watches.</summary>
    public long MaxConnections(bool hasTls) => Resident / (ConnectionPrice(hasTls) + StreamBytesPerConnection);
}
