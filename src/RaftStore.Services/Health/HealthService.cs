using RaftStore.Cluster.Successors;
using RaftStore.Contracts;
using RaftStore.Kv;
using RaftStore.Kv.History;
using RaftStore.Node;
using RaftStore.Raft.Membership;
using RaftStore.Services.Audit;
using RaftStore.Services.Auth;
using RaftStore.Services.Backup;
using RaftStore.Services.Errors;
using RaftStore.Services.Status;
using RaftStore.Services.Watches;
using static RaftStore.Contracts.HealthImpacts;

namespace RaftStore.Services.Health;

/// <summary>
/// Defines and runs the checks of a node's health (ADR 55). Each <c>Find</c> method of a check returns its fault, or
/// null if it passes. The probes, systemd, <c>kvctl</c>, the dashboard and the metrics all use these checks.
/// Thread-safe.
/// </summary>
/// <param name="audit">Null without <c>--audit-log</c>.</param>
/// <param name="backups">Null without <c>--backup-to</c>.</param>
/// <param name="keyFiles">Null without a key file.</param>
internal sealed class HealthService(
    LocalNode node,
    ServerSettings settings,
    Authenticator authenticator,
    Authorizer permissions,
    IssuerKeys issuers,
    WatchService watches,
    AuditLog? audit = null,
    BackupScheduler? backups = null,
    KeyFileMonitor? keyFiles = null
)
{
    /// <summary>The check that fails while the node cannot serve even stale reads.</summary>
    public const string SerializableRead = "serializable_read";

    /// <summary>The check that fails while the node reaches no quorum.</summary>
    public const string LinearizableRead = "linearizable_read";

    /// <summary>
    /// How long a probe waits for other nodes, in milliseconds. It is short, because probes time out quickly.
    /// </summary>
    public const int ProbeTimeoutMs = 1000;

    /// <summary>An SSD syncs within a few milliseconds, and a cloud volume within about ten.</summary>
    private const long SlowSyncUs = 25_000;

    /// <summary>Advice begins at this fraction of a limit, so that the operator has time to react.</summary>
    private const double HighUse = 0.8;

    /// <summary>A busy node with a full store is expected to use most of its memory budget.</summary>
    private const double HighMemoryUse = 0.95;

    /// <summary>The same threshold as in the alert for nearly full prefixes.</summary>
    private const double HighPrefixUse = 0.9;

    /// <summary>A few queued requests of one client are normal during a burst.</summary>
    private const int ManyQueued = 10;

    /// <summary>Kubernetes keeps five minutes of history, so that its paged lists can end.</summary>
    private const int ShortHistoryMs = 300_000;

    private const string FreeMemory =
        "Raise its --max-memory, or delete keys. kvctl status --wide shows what uses the memory.";

    private const string MakeSpace =
        "Delete keys, or raise --max-memory of the smallest voter (and quotaBytes or --quota, if you set them). "
        + "--quota also counts the history, until you compact it. Retentions reserve their whole size.";

    private const string CorrectAddresses =
        "Find out which cluster has your data. Stop the nodes of the other, or correct the addresses. "
        + "See 'Another cluster' in docs/troubleshooting.md.";

    private readonly DateTime _startTime = node.Time.GetUtcNow().UtcDateTime;

    /// <summary>
    /// All checks, the gravest first. Those that etcd 3.5.30 has too keep its names. To add a check, add a row here and
    /// in <c>docs/monitoring.md</c>.
    /// </summary>
    public IReadOnlyList<HealthCheck> Checks =>
        field ??= [
            new(
                "data_corruption",
                OutOfService,
                FindCorruption,
                "Keep its data directory, report this, and replace it with kvctl member replace. "
                    + "A read replica needs only an empty directory. If no member can lead, use raftstore recover. "
                    + "See 'A node whose state differs' in docs/troubleshooting.md."
            ),
            new(
                SerializableRead,
                OutOfService,
                FindMissingState,
                "If this lasts, read its log.",
                RequestKind.StaleRead
            ),
            new(
                "files",
                OutOfService,
                FindLostFiles,
                "Do not stop the node. If it cannot write its files again, save its state with kvctl snapshot save "
                    + $"rescue.snap --consistency stale --endpoints {settings.Advertise}. See 'Files have vanished' in docs/troubleshooting.md."
            ),
            new(
                "cluster_id",
                OutOfService,
                () => FindForeignNodes(isOutnumbered: true) ?? FindStray(),
                CorrectAddresses
            ),
            new(
                LinearizableRead,
                OutOfService,
                FindMissingQuorum,
                "It needs a majority of the voters. kvctl status shows whether they are down or cut off.",
                RequestKind.Linearizable
            ),
            new(
                "commit",
                OutOfService,
                FindStalledCommit,
                "Check the disks, and whether the network between the peer addresses drops large packets, as a wrong MTU does (ping -M do -s 1472 HOST)."
            ),
            new(
                "spare",
                OutOfService,
                FindUntakenVote,
                "Stop no other node. If this lasts, kvctl member list says why the spare gets no vote."
            ),
            new(
                "disk_io",
                Degraded,
                FindStuckDisk,
                "Look for errors in dmesg, and check that the volume is attached. If the disk is broken, replace the member."
            ),
            new(
                "disk_space",
                Degraded,
                FindFullDisk,
                "Enlarge the disk, or delete keys and run kvctl compact. Never remove files from the data directory."
            ),
            new("memory", Degraded, FindLowMemory, FreeMemory),
            new(
                "quota",
                Degraded,
                FindFullStore,
                $"{MakeSpace} If the cluster is read-only, then run kvctl settings set readOnly=0."
            ),
            // This must stay a warning: an autoscaler replaces a node that is not ready, and with it the key.
            new(
                "key_files",
                Warning,
                FindMissingKeys,
                "Do not stop the node: it may hold the only copy of that key. Put the key back into the file. If it "
                    + "is lost, run kvctl snapshot save now. See 'A key is missing' in docs/encrypt-the-disks.md."
            ),
            new("peer_addresses", Warning, () => FindForeignNodes(isOutnumbered: false), CorrectAddresses),
            new(
                "audit_log",
                Warning,
                FindAuditFailure,
                "Check its path, its permissions, and its disk or its reader. The node resumes by itself."
            ),
            new(
                "backups",
                Warning,
                FindFailingBackups,
                "Check that the target is reachable and has space, that the credentials are valid, and that --backup-rate lets a backup finish within "
                    + "--backup-interval. Meanwhile, run kvctl snapshot save."
            ),
            new(
                "certificates",
                Warning,
                FindBadCertificate,
                "Replace the files, which the node reloads without a restart. For a CA, see 'Change the CA' in docs/three-nodes-with-tls.md."
            ),
            new(
                "node_user",
                Warning,
                FindMissingNodeUser,
                "Add a user with --no-password and the permission members for its peer certificate, or give it --join-token-file. "
                    + "See 'Nodes' in docs/users-roles-and-tokens.md."
            ),
            new(
                "issuers",
                Warning,
                FindFailingIssuers,
                "Only the stored keys work, if there are any, and withdrawn ones do not stop. Check the issuer, its URL and its CA."
            ),
            new(
                "jobs",
                Warning,
                FindFailingJobs,
                "The node starts it again by itself. Please report the stack trace in its log. If this lasts, restart the node."
            ),
        ];

    private DateTime Now => node.Time.GetUtcNow().UtcDateTime;

    /// <summary>The checks that fail now, the gravest first. Never waits.</summary>
    /// <param name="showsDetails">False for a caller who may not see paths and addresses.</param>
    public List<HealthProblem> FindProblems(bool showsDetails) => Run(Checks, showsDetails);

    /// <summary>
    /// What is fine on a developer's machine, but a risk in production. These rows are not among <see cref="Checks"/>,
    /// so they fail no probe and fire no alert. Never waits.
    /// </summary>
    /// <param name="status">The status that this node is about to report.</param>
    /// <param name="showsDetails">False for a caller who may not see paths and addresses.</param>
    public List<HealthProblem> FindAdvice(NodeStatus status, bool showsDetails)
    {
        ConnectionUse connections = status.Connections!;
        bool lacksFiles = connections.LimitedBy == "open-files";
        string limit = lacksFiles ? "limit on open files (LimitNOFILE or ulimit -n)" : $"--{connections.LimitedBy}";
        MemoryUse memory = status.Memory!;
        long syncUs = status.SyncLatency!.P99Us;
        HealthCheck[] rows =
        [
            Advise(
                "sync",
                syncUs > SlowSyncUs,
                $"The node needs {syncUs / 1000} ms to sync its log (99th percentile), and writes wait for a majority's syncs",
                "Put the data directory on an SSD, and keep other heavy writers off that disk. iostat -x 1 shows its load."
            ),
            Advise(
                "limits",
                connections.Open >= connections.Limit * HighUse,
                $"The node has {connections.Open} of {connections.Limit} client connections",
                $"Look for a client that leaks connections, or raise its {limit}."
            ),
            Advise(
                "limits",
                lacksFiles,
                $"The node may open too few files, so it allows only {connections.Limit} client connections",
                $"Raise its {limit} to 65536, and restart it."
            ),
            new(
                "limits",
                Warning,
                () => FindGreedyClient(status),
                "Other clients still get their share. Make that client send fewer requests at once, or see docs/size-and-share-a-cluster.md."
            ),
            new(
                "limits",
                Warning,
                () =>
                    watches.RefusedClient is { } client
                        ? new("A client has too many open watches or streams", client)
                        : null,
                "Make it close those that it no longer needs, or raise --max-memory."
            ),
            Advise(
                "memory",
                status.HasMemory == true && memory.UsedBytes >= memory.LimitBytes * HighMemoryUse,
                $"The node uses {memory.UsedBytes >> 20} MiB of its memory budget of {memory.LimitBytes >> 20}",
                FreeMemory
            ),
            Advise(
                "memory",
                node.IsReadReplica && memory.MaxQuotaBytes < status.Quota?.LimitBytes * HighUse,
                "The read replica has too little memory for the quota. It stops serving if the store outgrows it",
                "Restart it with as much --max-memory as the voters have."
            ),
            new(
                "certificates",
                Warning,
                () => FindPlaintext(status),
                "Unless the network or a proxy encrypts this traffic, set up TLS: see docs/three-nodes-with-tls.md."
            ),
        ];

        // These rows need the permission for details. Other callers get one row that says so instead.
        HealthCheck[] restricted =
        [
            Advise("limits", IsStoreFilling(), "The store uses 80 % of its quota, or more", MakeSpace),
            Advise(
                "history",
                IsHistoryShort(),
                "History is too short: the store has room for less than five minutes, so paged lists and watches may fail as compacted",
                "Delete keys, or raise --max-memory or the setting historyPercent."
            ),
            new(
                "history",
                Warning,
                FindShortRetention,
                "See kvctl retention list. Give it more space with kvctl retention set --size."
            ),
            Advise(
                "limits",
                node.View?.Table<QuotasView>().All.Any(IsNearlyFull) == true,
                "A prefix is at or near its quota",
                "See kvctl quota list. Delete keys under the prefix, or raise its quota with kvctl quota set."
            ),
            Advise(
                "backups",
                backups is null,
                "Automatic backups are off",
                "Start every member with the same --backup-to. Replication does not protect against a mistaken delete."
            ),
            Advise(
                "backups",
                status.Role == "leader" && backups is { LastSuccess: null },
                "No backup has succeeded yet",
                "Look for the reason in its log. Meanwhile, run kvctl snapshot save."
            ),
        ];
        if (!showsDetails)
        {
            restricted =
            [
                Advise(
                    "permissions",
                    node.View is not null,
                    "Quotas and backups were not checked",
                    "Use an account with the permission metrics."
                ),
            ];
        }

        return Run([.. rows, .. restricted], showsDetails);

        static HealthCheck Advise(string name, bool applies, string text, string remedy) =>
            new(name, Warning, () => applies ? new(text) : null, remedy);
    }

    /// <summary>True if no check takes the node out of service now. Never waits.</summary>
    public bool IsInService() =>
        node.Check(RequestKind.Linearizable) is null
        && Checks.All(check => check.Impact != OutOfService || check.Find() is null);

    /// <summary>
    /// Runs a check for a probe. The two checks for reads fail whenever those are refused, even if another check has
    /// the reason. A probe may wait, so it tries a linearizable read, and does not rely on the last heartbeat.
    /// </summary>
    /// <returns>Null if the check passes.</returns>
    public async ValueTask<HealthFault?> ProbeAsync(HealthCheck check)
    {
        if (check.StandsFor is not { } kind)
        {
            return check.Find();
        }

        Problem? refused = node.Check(kind);
        if (kind == RequestKind.Linearizable)
        {
            refused ??= OutcomeMapper.OfRead(await node.ConfirmReadAsync(ProbeTimeoutMs));
        }

        return refused is null ? null : check.Find() ?? FaultOf(refused);
    }

    /// <summary>Probes the checks that take a node out of service.</summary>
    /// <returns>The gravest problem; null if the node is ready.</returns>
    public async ValueTask<HealthProblem?> ProbeReadinessAsync(bool showsDetails)
    {
        foreach (HealthCheck check in Checks.Where(check => check.Impact == OutOfService))
        {
            HealthFault? fault = await ProbeAsync(check);
            if (fault is not null)
            {
                return check.Describe(fault, showsDetails);
            }
        }

        return null;
    }

    private static List<HealthProblem> Run(IEnumerable<HealthCheck> checks, bool showsDetails)
    {
        List<HealthProblem> problems = [];
        foreach (HealthCheck check in checks)
        {
            if (check.Find() is { } fault)
            {
                problems.Add(check.Describe(fault, showsDetails));
            }
        }

        return problems;
    }

    private static HealthFault? FaultOf(Problem? refused) => refused is null ? null : new(refused.Detail);

    private static HealthFault? FindGreedyClient(NodeStatus status) =>
        status.Queued is [{ Waiting: >= ManyQueued } most, ..]
            ? new(
                "The node is overloaded",
                $"{most.Waiting} requests of {most.Client} wait in its queue for {most.Level}"
            )
            : null;

    private static bool IsNearlyFull(PrefixQuota quota) =>
        quota.UsedBytes >= quota.MaxBytes * HighPrefixUse || quota.UsedKeys >= quota.MaxKeys * HighPrefixUse;

    /// <summary>
    /// True if the store is full enough for advice. An even fuller store fails the check <c>quota</c>.
    /// </summary>
    private bool IsStoreFilling() =>
        node.View is { } view
        && QuotaUsage.Of(view, settings.QuotaBytes) is { Percent: >= HighUse * 100, IsNearlyFull: false };

    /// <summary>True if lack of space, and not a compaction that somebody asked for, has left little history.</summary>
    private bool IsHistoryShort()
    {
        using KvReader? reader = node.Replica?.OpenReader();
        if (reader?.View is not { EvictedRevision: > 0 } view || view.EvictedRevision < view.CompactedRevision)
        {
            return false;
        }

        return view.CompactedRevision == view.Revision
            || node.LeaderTimeMs - reader.TimeAfter(view.CompactedRevision) < ShortHistoryMs;
    }

    private HealthFault? FindShortRetention()
    {
        using KvReader? reader = node.Replica?.OpenReader();
        return
            reader?.View.Table<RetentionsView>().All.FirstOrDefault(one => one.IsShortened) is { } first
            && History.HistoryService.Describe(reader, first) is var info
            ? new(
                $"The retention of '{info.Prefix}' is full, so it reaches back only to revision {info.OldestRevision}"
                    + (info.OldestTime is { } time ? $", {Moment.Format(time)}" : "")
            )
            : null;
    }

    private HealthFault? FindPlaintext(NodeStatus status)
    {
        List<string> exposed = [];
        Member? self = node.Members?.Find(node.Id);
        (string, string?)[] listeners = [("clients", self?.ClientAddress), ("nodes", $"tcp://{self?.PeerAddress}")];
        foreach ((string purpose, string? url) in listeners)
        {
            if (
                Uri.TryCreate(url, UriKind.Absolute, out Uri? address)
                && address is { Host.Length: > 0, IsLoopback: false }
                && status.Certificates!.All(one => one.For != purpose)
            )
            {
                exposed.Add($"{purpose} at {address.Authority}");
            }
        }

        return exposed.Count == 0 ? null : new("The node serves without TLS", string.Join(", ", exposed));
    }

    private HealthFault? FindCorruption() =>
        node.StatusOrNull?.Divergence is null
            ? null
            : new("The node is quarantined, because its state differs from the others'");

    /// <summary>Says more than a refused read does. Passes for a quarantine, which has its own check.</summary>
    private HealthFault? FindMissingState() =>
        node.State switch
        {
            { IsStopping: true } => new("The node is shutting down"),
            { Obstacle: { } obstacle } => new($"The node has not started: {obstacle}"),
            { Status.Loading: { } loading } => new(
                $"The node is loading a snapshot: {loading.LoadedBytes >> 20} of {loading.LengthBytes >> 20} MiB"
            ),
            { Status.Divergence: not null } => null,
            _ => FaultOf(node.Check(RequestKind.StaleRead)),
        };

    private HealthFault? FindStray() =>
        node.State.IsStray ? new($"The node serves only stale reads: {ForeignNodes.StrayAdvice}") : null;

    private HealthFault? FindLostFiles() =>
        node.StatusOrNull?.LostFiles switch
        {
            null => null,
            { Obstacle: null } lost => new(
                "Files have vanished from the data directory, and the node is writing them again",
                lost.Path
            ),
            var lost => new(
                "Files have vanished from the data directory, and the node cannot write them again",
                lost.Obstacle
            ),
        };

    /// <summary>
    /// Serves two checks, of which at most one fails. Nodes of another cluster take this node out of service only if
    /// they are strangers, and at least as many as its own cluster's remaining voters.
    /// </summary>
    private HealthFault? FindForeignNodes(bool isOutnumbered)
    {
        ForeignNodes found = node.ForeignNodes;
        if (found.IsOutnumbering != isOutnumbered || found.Nodes.IsEmpty)
        {
            return null;
        }

        string text = isOutnumbered
            ? "Another cluster runs at the addresses of this node's peers, so clients may get different answers"
            : "A node of another cluster runs at a peer's address";
        if (!isOutnumbered && found.Nodes.Any(other => other.IsRival))
        {
            text =
                "A cluster and its successor both serve, so clients may get different answers. Neither stops by itself";
        }

        return new(
            text,
            string.Join(
                ", ",
                found.Nodes.Select(other =>
                    $"{other.Name} at {other.Address} is in cluster {other.Cluster}{other.Note}"
                )
            )
        );
    }

    /// <summary>Passes if the node has no usable state, because another check reports that.</summary>
    private HealthFault? FindMissingQuorum()
    {
        if (node.StatusOrNull is not { Loading: null, Divergence: null, LostFiles: null } status)
        {
            return null;
        }

        if (status.IsLeaderless)
        {
            return new("The node has no leader, so it serves only stale reads");
        }

        if (node.State.IsOverdue)
        {
            return new("The node is asking its peers which cluster they belong to");
        }

        // A negative time means that the node does not know when its state was last up to date.
        if (status.FreshAsOfMs < 0)
        {
            return node.HasCaughtUp ? null : new("The node has not caught up with its leader since it started");
        }

        bool isBehind =
            node.Clock.NowMs - status.FreshAsOfMs > settings.MaxElectionTimeoutMs + settings.RequestTimeoutMs;
        return isBehind ? new("The node is so far behind its leader that requests time out") : null;
    }

    /// <summary>A read needs only heartbeats, so it succeeds even if no entry reaches a majority.</summary>
    private HealthFault? FindStalledCommit() =>
        node.StatusOrNull is { IsCommitStalled: true } status
            ? new(
                $"The commit index stands still at {status.CommitIndex}, because the leader's entries reach no majority"
            )
            : null;

    /// <summary>An autoscaler stops the next voter once a new node is ready, which would now end the quorum.</summary>
    private HealthFault? FindUntakenVote()
    {
        Configuration? members = node.StatusOrNull?.AppliedConfiguration;
        if (members?.Find(node.Id) is not { IsSpare: true } || !members.Voters.Any(voter => voter.IsStopped))
        {
            return null;
        }

        return new("A voter has stopped, and this spare has not taken its vote");
    }

    /// <summary>Passes if the node has lost files: it then holds its writes back, although its disk works.</summary>
    private HealthFault? FindStuckDisk() =>
        node.StatusOrNull is { IsDiskStuck: true, LostFiles: null }
            ? new("The disk is stuck. Writes need working disks on a majority")
            : null;

    private HealthFault? FindFullDisk()
    {
        ReplicaStatus? status = node.StatusOrNull;
        if (status is not { HasLogSpace: false })
        {
            return null;
        }

        return new(
            "The disk is full",
            status.DiskShortage is { } disk
                ? $"it has {disk.FreeBytes >> 20} MiB free, and needs {disk.NeededBytes >> 20}"
                : null
        );
    }

    private HealthFault? FindLowMemory() =>
        node.StatusOrNull is { HasMemory: false }
            ? new("The node is short of memory. As leader, it refuses puts")
            : null;

    private HealthFault? FindFullStore()
    {
        if (node.View is not { } view)
        {
            return null;
        }

        QuotaUsage quota = QuotaUsage.Of(view, settings.QuotaBytes);
        if (quota.IsReadOnly)
        {
            return new("The cluster is read-only");
        }

        return quota.IsNearlyFull ? new("The store is full or nearly full. At its quota, puts are refused") : null;
    }

    private HealthFault? FindMissingKeys() =>
        keyFiles?.Fault is { } fault ? new("A key file lacks a key that the disk or the backups need", fault) : null;

    private HealthFault? FindAuditFailure() =>
        audit?.Failure is { } failure ? new("The audit log fails", failure) : null;

    /// <summary>
    /// A backup takes time, and a change of the leader may interrupt it, so only the second missed backup counts. A
    /// follower hears of a backup only when it lists the target.
    /// </summary>
    private HealthFault? FindFailingBackups()
    {
        if (backups is null)
        {
            return null;
        }

        if (backups.Error is { } error)
        {
            return new("Backups fail", error);
        }

        TimeSpan age = Now - (backups.LastSuccess ?? _startTime);
        return age.TotalMilliseconds > (2.0 * settings.BackupIntervalMs) + backups.PollMs
            ? new("There is no backup from the last two intervals")
            : null;
    }

    /// <summary>A node needs its user only once it has lost its disk, which is a bad moment to find out.</summary>
    private HealthFault? FindMissingNodeUser()
    {
        if (
            !settings.Rejoins
            || settings.JoinTokenFile is not null
            || permissions.Rules is not { IsEnabled: true } rules
        )
        {
            return null;
        }

        Caller self = authenticator.Identify(
            anonymous: default,
            rules,
            node.Machine.PeerCertificates?.Current.Certificate.TargetCertificate
        );
        Problem? refusal = permissions.Check(new ServiceCallContext(self, RequiredPermission.Members), rules);
        return refusal is null
            ? null
            : new(
                "The node could not rejoin after losing its disk, because it has no user that may change the members"
            );
    }

    private HealthFault? FindFailingIssuers()
    {
        string failures = string.Join(' ', issuers.Failures);
        return failures.Length > 0 ? new("The keys of an issuer cannot be refreshed", failures) : null;
    }

    private HealthFault? FindFailingJobs()
    {
        JobFailure[] failures = node.Supervisor.FindFailingJobs();
        if (failures.Length == 0)
        {
            return null;
        }

        string names = string.Join(", ", failures.Select(failure => failure.Job.Name));
        return new(
            $"A background job has failed ({names})",
            string.Join("; ", failures.Select(failure => failure.Error.ReplaceLineEndings(" ").TrimEnd('.')))
        );
    }

    private HealthFault? FindBadCertificate()
    {
        string[] warnings =
        [
            .. node
                .Machine.Certificates.SelectMany(files =>
                    new[] { files.DescribeProblem(Now), files.Revocations?.Problem }
                )
                .OfType<string>()
                .Distinct(),
        ];
        return warnings.Length == 0 ? null : new("A certificate needs attention", string.Join(". ", warnings));
    }
}
