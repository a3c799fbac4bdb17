namespace RaftStore.Node.Supervision;

/// <summary>Decides what the failure of a <see cref="Job"/> ends.</summary>
public enum JobKind
{
    /// <summary>Raft's state, the log or the store may be wrong, or the node cannot start. The node stops.</summary>
    Critical,

    /// <summary>Work for one request, stream or connection. A failure ends only that one.</summary>
    Client,

    /// <summary>
    /// Work for many clients. A failure ends their waits or streams, so that no client misses anything. The next client
    /// starts the job again.
    /// </summary>
    Shared,

    /// <summary>
    /// Background work that the node can run without for a while. It starts again after a growing pause, with its last
    /// good state.
    /// </summary>
    Side,
}

/// <summary>
/// A kind of work that a <see cref="Supervisor"/> runs. This is the list of all that a server does in the background.
/// </summary>
/// <param name="Name">The name in the log and in the health check.</param>
/// <param name="Kind">What its failure ends.</param>
public sealed record Job(string Name, JobKind Kind)
{
    /// <summary>Runs Raft, and applies entries to the store.</summary>
    public static readonly Job EventLoop = new("event loop", JobKind.Critical);

    /// <summary>Writes and syncs the log.</summary>
    public static readonly Job LogWriter = new("log writer", JobKind.Critical);

    /// <summary>Reads old entries for followers that lag.</summary>
    public static readonly Job LogReader = new("log reader", JobKind.Critical);

    /// <summary>Saves, sends, receives and loads snapshots.</summary>
    public static readonly Job Snapshots = new("snapshots", JobKind.Critical);

    /// <summary>Joins a cluster, loads the data, and begins to serve.</summary>
    public static readonly Job Startup = new("startup", JobKind.Critical);

    /// <summary>A request or a stream, its timers, and what it leaves to be done after its response.</summary>
    public static readonly Job Request = new("request", JobKind.Client);

    /// <summary>A client's connection.</summary>
    public static readonly Job Connection = new("client connection", JobKind.Client);

    /// <summary>A connection to the peer port. A member dials again.</summary>
    public static readonly Job PeerReceiver = new("peer receiver", JobKind.Client);

    /// <summary>Waits until a stream's caller loses access. It fails closed: a failure counts as that loss.</summary>
    public static readonly Job AccessCheck = new("access check", JobKind.Client);

    /// <summary>The end of a delay, the callbacks of a cancelled token, or a callback of a library.</summary>
    public static readonly Job Callback = new("callback", JobKind.Client);

    /// <summary>Dispatches new changes to the watches.</summary>
    public static readonly Job WatchDispatch = new("watch dispatch", JobKind.Shared);

    /// <summary>Wakes the requests that wait for locks.</summary>
    public static readonly Job LockWaits = new("lock waits", JobKind.Shared);

    /// <summary>Sends renewals and queries of leases in batches.</summary>
    public static readonly Job LeaseBatches = new("lease batches", JobKind.Shared);

    /// <summary>Accepts connections on the peer port.</summary>
    public static readonly Job PeerListener = new("peer listener", JobKind.Side);

    /// <summary>Dials a peer, and sends to it.</summary>
    public static readonly Job PeerSender = new("peer sender", JobKind.Side);

    /// <summary>Closes the connections to former members.</summary>
    public static readonly Job PeerCleanup = new("peer cleanup", JobKind.Side);

    /// <summary>Looks for initial members, for members that have moved, and for other clusters.</summary>
    public static readonly Job Discovery = new("discovery", JobKind.Side);

    /// <summary>Deletes the old data of a read replica that has joined again.</summary>
    public static readonly Job RejoinCleanup = new("rejoin cleanup", JobKind.Side);

    /// <summary>Puts this node's new addresses into the member list.</summary>
    public static readonly Job AddressUpdate = new("address update", JobKind.Side);

    /// <summary>Logs changes of the node's status, and notices its removal.</summary>
    public static readonly Job StatusLog = new("status log", JobKind.Side);

    /// <summary>Compares the memory in use with the budget.</summary>
    public static readonly Job MemoryMonitor = new("memory monitor", JobKind.Side);

    /// <summary>Closes connections for those who wait for memory.</summary>
    public static readonly Job MemorySweep = new("memory sweep", JobKind.Side);

    /// <summary>Rejects requests that have been queued for too long.</summary>
    public static readonly Job QueueSweep = new("queue sweep", JobKind.Side);

    /// <summary>Makes idle watches report their revision.</summary>
    public static readonly Job WatchProgress = new("watch progress", JobKind.Side);

    /// <summary>Enforces <c>--quota</c> against writes through other nodes.</summary>
    public static readonly Job Quota = new("quota", JobKind.Side);

    /// <summary>Loads certificates when their files change.</summary>
    public static readonly Job CertificateReload = new("certificate reload", JobKind.Side);

    /// <summary>Checks that the key files still have the keys that the disk and the backups need.</summary>
    public static readonly Job KeyFileCheck = new("key file check", JobKind.Side);

    /// <summary>Fetches the issuers' keys.</summary>
    public static readonly Job IssuerRefresh = new("issuer refresh", JobKind.Side);

    /// <summary>Writes the audit log. It fails closed: until it works again, the log counts as unwritable.</summary>
    public static readonly Job AuditLog = new("audit log", JobKind.Side);

    /// <summary>
    /// Takes backups and archives changes. It resumes from what the target holds, so never across a gap.
    /// </summary>
    public static readonly Job Backups = new("backups", JobKind.Side);

    /// <summary>Delivers the frames that an injected fault has delayed.</summary>
    public static readonly Job FaultInjection = new("fault injection", JobKind.Side);

    /// <summary>Tells systemd when the node is ready.</summary>
    public static readonly Job ReadyNotification = new("ready notification", JobKind.Side);
}
