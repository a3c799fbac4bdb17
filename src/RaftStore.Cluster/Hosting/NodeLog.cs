namespace RaftStore.Cluster.Hosting;

/// <summary>Log lines of startup, shutdown and a running node: event ids 2200 to 2399.</summary>
internal static partial class NodeLog
{
    [LoggerMessage(2200, LogLevel.Information, "Node {Name}: data in {Path}, peers on {PeerListen}, {Cluster}")]
    public static partial void Starting(ILogger log, string name, string path, string peerListen, string cluster);

    [LoggerMessage(
        2201,
        LogLevel.Information,
        "Recovered cluster {Cluster}, node {Name} (id {Id}): snapshot up to index {SnapshotIndex}, log up to index {LastIndex}, applied up to index "
            + "{AppliedIndex}, term {Term}, in {ElapsedMs} ms"
    )]
    public static partial void Recovered(
        ILogger log,
        ClusterId cluster,
        string name,
        NodeId id,
        long snapshotIndex,
        long lastIndex,
        long appliedIndex,
        long term,
        long elapsedMs
    );

    [LoggerMessage(2319, LogLevel.Information, "Starting: {Detail}")]
    public static partial void Recovering(ILogger log, string detail);

    [LoggerMessage(
        2202,
        LogLevel.Warning,
        "Dropped {Bytes} bytes of an unfinished write at the end of the log, left by a crash and never acknowledged (last index {LastIndex}, term {Term})"
    )]
    public static partial void TornTail(ILogger log, long bytes, long lastIndex, long term);

    [LoggerMessage(
        2203,
        LogLevel.Warning,
        "--cluster differs from the initial members of this cluster: {Difference}. The data directory takes precedence; --cluster only adds addresses to try"
    )]
    public static partial void ListDiffers(ILogger log, string difference);

    [LoggerMessage(
        2204,
        LogLevel.Information,
        "Node {Name} (id {Id}) of cluster {Cluster} is running, term {Term}, last index {LastIndex}"
    )]
    public static partial void Running(
        ILogger log,
        string name,
        NodeId id,
        ClusterId cluster,
        long term,
        long lastIndex
    );

    [LoggerMessage(2205, LogLevel.Information, "Stopping the node: pending work has {LimitMs} ms to finish")]
    public static partial void Stopping(ILogger log, long limitMs);

    [LoggerMessage(2206, LogLevel.Information, "Node stopped after {ElapsedMs} ms")]
    public static partial void Stopped(ILogger log, long elapsedMs);

    [LoggerMessage(2207, LogLevel.Critical, "The node has failed and stops: {Reason}")]
    public static partial void Fatal(ILogger log, string reason, Exception? exception);

    [LoggerMessage(
        2208,
        LogLevel.Error,
        "Unexpected error in '{Job}'. The node goes on. Please report this, with the stack trace"
    )]
    public static partial void JobFailed(ILogger log, string job, Exception exception);

    [LoggerMessage(
        2300,
        LogLevel.Information,
        "{Role} in term {Term} (commit index {CommitIndex}, durable index {DurableIndex})"
    )]
    public static partial void RoleChanged(ILogger log, RaftRole role, long term, long commitIndex, long durableIndex);

    [LoggerMessage(
        2322,
        LogLevel.Information,
        "This node gave up its leader, which was down or silent. It now accepts a silence of {TimeoutMs} ms (term {Term}, applied index {AppliedIndex})"
    )]
    public static partial void LeaderGivenUp(ILogger log, long timeoutMs, long term, long appliedIndex);

    [LoggerMessage(
        2321,
        LogLevel.Information,
        "This node no longer leads: {Why} (term {Term}, applied index {AppliedIndex})"
    )]
    public static partial void SteppedDown(ILogger log, string why, long term, long appliedIndex);

    [LoggerMessage(
        2350,
        LogLevel.Warning,
        "This leader needs {RoundTripMs} ms to reach a quorum, and {Target} needs at most {TargetRoundTripMs} ms. Transferring leadership (term {Term}, "
            + "applied index {AppliedIndex}). Check this node's network, or set --leader-priority if it should lead despite its distance"
    )]
    public static partial void SlowLinks(
        ILogger log,
        long roundTripMs,
        string target,
        long targetRoundTripMs,
        long term,
        long appliedIndex
    );

    [LoggerMessage(
        2351,
        LogLevel.Warning,
        "This leader's entries have waited for seconds, and none was committed (commit index {CommitIndex}, term {Term}). Check the voters' disks, and "
            + "whether the network drops large packets, as a wrong MTU does"
    )]
    public static partial void CommitStalled(ILogger log, long commitIndex, long term);

    [LoggerMessage(2301, LogLevel.Information, "{Leader} leads in term {Term} (applied index {AppliedIndex})")]
    public static partial void LeaderChanged(ILogger log, string leader, long term, long appliedIndex);

    [LoggerMessage(
        2302,
        LogLevel.Warning,
        "No leader in term {Term} (applied index {AppliedIndex}): writes and linearizable reads wait or are refused"
    )]
    public static partial void LeaderLost(ILogger log, long term, long appliedIndex);

    [LoggerMessage(
        2303,
        LogLevel.Information,
        "New snapshot up to index {SnapshotIndex} (term {Term}, applied index {AppliedIndex})"
    )]
    public static partial void SnapshotChanged(ILogger log, long snapshotIndex, long term, long appliedIndex);

    [LoggerMessage(
        2315,
        LogLevel.Error,
        "Dropped the snapshot up to entry {LastIncluded} from node {Sender}, which arrived damaged: {Reason} (term {Term}, applied index {AppliedIndex}). "
            + "This node asks for it again. If this repeats, check that node's disk and memory, or let another node lead (kvctl transfer)"
    )]
    public static partial void SnapshotRefused(
        ILogger log,
        EntryId lastIncluded,
        NodeId sender,
        string reason,
        long term,
        long appliedIndex
    );

    [LoggerMessage(
        2318,
        LogLevel.Error,
        "This node's snapshot up to entry {LastIncluded} is damaged on disk: {Reason} (term {Term}, applied index {AppliedIndex}). A new one is being "
            + "written from memory; until then the node could not restart. Check the disk (dmesg, smartctl)"
    )]
    public static partial void SnapshotDamaged(
        ILogger log,
        EntryId lastIncluded,
        string reason,
        long term,
        long appliedIndex
    );

    [LoggerMessage(
        2325,
        LogLevel.Error,
        "This node's log is damaged on disk before entry {BeforeIndex}: {Reason} (term {Term}, applied index {AppliedIndex}). A snapshot is being written "
            + "to replace it; until then the node could not restart. Check the disk (dmesg, smartctl)"
    )]
    public static partial void LogDamaged(ILogger log, long beforeIndex, string reason, long term, long appliedIndex);

    [LoggerMessage(
        2390,
        LogLevel.Error,
        "{Path} has vanished (term {Term}, applied index {AppliedIndex}). This node does not acknowledge or vote until it has written its files again. Do "
            + "not kill it meanwhile"
    )]
    public static partial void FilesLost(ILogger log, string path, long term, long appliedIndex);

    [LoggerMessage(
        2391,
        LogLevel.Error,
        "{Path} has vanished, and this node cannot write its files again: {Obstacle}. It stays out of service. Do not stop it before you have saved its "
            + "state: kvctl snapshot save rescue.snap --consistency stale --endpoints {Url} (term {Term}, applied index {AppliedIndex}). See 'Files have "
            + "vanished' in docs/troubleshooting.md"
    )]
    public static partial void FilesStayLost(
        ILogger log,
        string path,
        string obstacle,
        string url,
        long term,
        long appliedIndex
    );

    [LoggerMessage(
        2392,
        LogLevel.Warning,
        "{Path} had vanished. All files are at their paths again, and nothing is lost (term {Term}, applied index {AppliedIndex}). Find the program that "
            + "did this, and keep it out of the data directory"
    )]
    public static partial void FilesRepaired(ILogger log, string path, long term, long appliedIndex);

    [LoggerMessage(
        2304,
        LogLevel.Error,
        "The disk of {Directory} is full (durable index {DurableIndex}, term {Term}). The cluster refuses puts if too few members have space; reads, deletions "
            + "and compactions still work. Delete keys and compact, or free space on that disk"
    )]
    public static partial void LogSpaceExhausted(ILogger log, string directory, long durableIndex, long term);

    [LoggerMessage(
        2320,
        LogLevel.Error,
        "The disk of {Directory} is nearly full: {FreeMiB} MiB are free, and the next snapshot needs {NeededMiB} MiB (durable index {DurableIndex}, term "
            + "{Term}). The cluster refuses puts if too few members have space; reads, deletions and compactions still work. Delete keys and compact, or free "
            + "space on that disk"
    )]
    public static partial void SnapshotSpaceExhausted(
        ILogger log,
        string directory,
        long freeMiB,
        long neededMiB,
        long durableIndex,
        long term
    );

    [LoggerMessage(
        2316,
        LogLevel.Error,
        "Memory is nearly used up: {UsedBytes} of {LimitBytes} bytes (term {Term}, applied index {AppliedIndex}). While this node leads, it refuses "
            + "puts. Delete keys, or raise --max-memory"
    )]
    public static partial void MemoryLow(ILogger log, long usedBytes, long limitBytes, long term, long appliedIndex);

    [LoggerMessage(
        2317,
        LogLevel.Information,
        "Memory has recovered: {UsedBytes} of {LimitBytes} bytes are used (term {Term}, applied index {AppliedIndex})"
    )]
    public static partial void MemoryRecovered(
        ILogger log,
        long usedBytes,
        long limitBytes,
        long term,
        long appliedIndex
    );

    [LoggerMessage(
        2343,
        LogLevel.Information,
        "Rules version {Version} is in force. Builds that lack it can no longer run in this cluster (term {Term}, applied index {AppliedIndex})"
    )]
    public static partial void RulesRaised(ILogger log, int version, long term, long appliedIndex);

    [LoggerMessage(
        2376,
        LogLevel.Information,
        "History was compacted up to revision {Revision} to make space, so watches cannot resume before it. To keep more history, raise the setting "
            + "historyPercent or the quota (applied index {AppliedIndex})"
    )]
    public static partial void HistoryEvicted(ILogger log, long revision, long appliedIndex);

    [LoggerMessage(
        2345,
        LogLevel.Warning,
        "Compacting history up to revision {Revision}, because the store takes more than a third of the disk on too many voters. "
            + "Watches cannot resume before that revision. To keep more history, enlarge the disks (applied index {AppliedIndex})"
    )]
    public static partial void CompactedForDisk(ILogger log, long revision, long appliedIndex);

    [LoggerMessage(
        2344,
        LogLevel.Warning,
        "The user {User} has {Logins} logins, so each new one ends an older one. Reuse tokens, shorten --login-ttl, raise the quota, or finalize a pending "
            + "upgrade (applied index {AppliedIndex})"
    )]
    public static partial void LoginEvicted(ILogger log, string? user, int logins, long appliedIndex);

    [LoggerMessage(
        2340,
        LogLevel.Warning,
        "The store is nearly full: it uses {UsedBytes} bytes of a quota of {LimitBytes}. At the quota, puts are refused. Delete keys, or raise --max-memory "
            + "of the smallest voter, and the setting quotaBytes or --quota if you set them (applied index {AppliedIndex})"
    )]
    public static partial void QuotaNearlyReached(ILogger log, long usedBytes, long limitBytes, long appliedIndex);

    [LoggerMessage(
        2341,
        LogLevel.Information,
        "The store has space again: it uses {UsedBytes} bytes of a quota of {LimitBytes} (applied index {AppliedIndex})"
    )]
    public static partial void QuotaRecovered(ILogger log, long usedBytes, long limitBytes, long appliedIndex);

    [LoggerMessage(
        2342,
        LogLevel.Error,
        "Making the cluster read-only: the store uses {UsedBytes} bytes, and this node's --quota is {LimitBytes}. Delete keys and compact, or raise --quota. "
            + "Then run 'kvctl settings set readOnly=0' (applied index {AppliedIndex})"
    )]
    public static partial void OwnQuotaReached(ILogger log, long usedBytes, long limitBytes, long appliedIndex);

    [LoggerMessage(
        2306,
        LogLevel.Information,
        "Members: voters {Voters}; learners {Learners}{Change} (term {Term}, applied index {AppliedIndex})"
    )]
    public static partial void MembersChanged(
        ILogger log,
        string voters,
        string learners,
        string change,
        long term,
        long appliedIndex
    );

    [LoggerMessage(
        2352,
        LogLevel.Warning,
        "{Member} has memory for {LimitBytes} bytes of keys, but the store needs {UsedBytes}. {Effect}. Restart it with more --max-memory (term {Term}, "
            + "applied index {AppliedIndex})"
    )]
    public static partial void MemberTooSmall(
        ILogger log,
        string member,
        long limitBytes,
        long usedBytes,
        string effect,
        long term,
        long appliedIndex
    );

    [LoggerMessage(2360, LogLevel.Warning, "{Warning} (term {Term}, applied index {AppliedIndex})")]
    public static partial void ZoneToleranceLowered(ILogger log, string warning, long term, long appliedIndex);

    [LoggerMessage(
        2307,
        LogLevel.Warning,
        "This node was removed from its cluster ({Source}). It stops. You can delete its data directory; its id is never used again"
    )]
    public static partial void RemovedFromCluster(ILogger log, string source);

    [LoggerMessage(
        2378,
        LogLevel.Warning,
        "No spare has taken this node's vote in time, so it stops as a voter. Check kvctl member list before you stop another"
    )]
    public static partial void KeepsVote(ILogger log);

    [LoggerMessage(
        2377,
        LogLevel.Warning,
        "This node was gone for too long, and its cluster has removed it ({Source}). "
            + "It moves its data to {Folder} in its data directory, and joins again as a spare"
    )]
    public static partial void Evicted(ILogger log, string source, string folder);

    [LoggerMessage(2370, LogLevel.Warning, "This read replica was removed from its cluster ({Source}). It {Next}")]
    public static partial void ReadReplicaRemoved(ILogger log, string source, string next);

    [LoggerMessage(
        2371,
        LogLevel.Warning,
        "This node joined as a read replica, and stays one without --read-replica. To make it a voter, remove it and start it with an empty directory"
    )]
    public static partial void StaysReadReplica(ILogger log);

    [LoggerMessage(
        2372,
        LogLevel.Warning,
        "This read replica could not leave its cluster ({Result}). The leader removes it after --read-replica-timeout"
    )]
    public static partial void CannotLeave(ILogger log, RaftStore.Node.AdminResult result);

    [LoggerMessage(
        2373,
        LogLevel.Error,
        "This read replica is short of memory: it holds {UsedBytes} bytes of data, and has space for {LimitBytes} (term {Term}, applied index "
            + "{AppliedIndex}). It receives no changes, and refuses requests. Restart it with as much --max-memory as the voters have"
    )]
    public static partial void ReadReplicaMemoryLow(
        ILogger log,
        long usedBytes,
        long limitBytes,
        long term,
        long appliedIndex
    );

    [LoggerMessage(
        2374,
        LogLevel.Warning,
        "This read replica has memory for {LimitBytes} bytes of keys and history, but the cluster's quota is {QuotaBytes}. It stops serving if the store "
            + "outgrows it. Give it as much --max-memory as the voters have, or lower the setting quotaBytes"
    )]
    public static partial void ReadReplicaTooSmall(ILogger log, long limitBytes, long quotaBytes);

    [LoggerMessage(
        2375,
        LogLevel.Error,
        "The disk of {Directory} is nearly full (durable index {DurableIndex}, term {Term}). This read replica receives no changes, and refuses requests. "
            + "Enlarge that disk, or free space on it"
    )]
    public static partial void ReadReplicaDiskFull(ILogger log, string directory, long durableIndex, long term);

    [LoggerMessage(2308, LogLevel.Information, "Transferring leadership before stopping: {Result} (member {Member})")]
    public static partial void TransferredLeadership(
        ILogger log,
        RaftStore.Node.AdminResult result,
        RaftStore.Raft.NodeId member
    );

    [LoggerMessage(2305, LogLevel.Information, "The disk has space again (durable index {DurableIndex}, term {Term})")]
    public static partial void LogSpaceRecovered(ILogger log, long durableIndex, long term);

    [LoggerMessage(
        2311,
        LogLevel.Error,
        "This node's state differs from the others' at applied index {Index} ({OwnHash} here, {OtherHash} there; term {Term}, applied index "
            + "{AppliedIndex}). It serves no requests and does not lead; a restart does not help. Keep its data directory, report this, and replace it with "
            + "kvctl member replace. See 'A node whose state differs' in docs/troubleshooting.md"
    )]
    public static partial void Diverged(
        ILogger log,
        long index,
        string ownHash,
        string otherHash,
        long term,
        long appliedIndex
    );

    [LoggerMessage(
        2312,
        LogLevel.Error,
        "This node is still quarantined: at applied index {Index} its state differed from the others' ({OwnHash} here, {OtherHash} there; term {Term}, "
            + "applied index {AppliedIndex}). It serves no requests and does not lead. Replace it with kvctl member replace. "
            + "See 'A node whose state differs' in docs/troubleshooting.md"
    )]
    public static partial void StillDiverged(
        ILogger log,
        long index,
        string ownHash,
        string otherHash,
        long term,
        long appliedIndex
    );

    [LoggerMessage(2394, LogLevel.Information, "Discarded {Entries} (term {Term}, applied index {AppliedIndex})")]
    public static partial void EntriesDiscarded(ILogger log, string entries, long term, long appliedIndex);
}
