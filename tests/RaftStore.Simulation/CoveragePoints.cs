namespace RaftStore.Simulation;

/// <summary>
/// The coverage points: rare situations that the faults should cause. If a batch of runs misses one, the faults do not
/// work as intended.
/// </summary>
internal static class CoveragePoints
{
    /// <summary>The number of seeds that reach even the <see cref="Rare"/> points.</summary>
    public const int SeedsForRare = 1000;

    private static readonly string[] OfDisksAndStates =
    [
        "backup cut off by a crash",
        "backup restored",
        "backup taken from a running machine",
        "compaction ended as AlreadyCompacted",
        "compaction ended as Done",
        "compaction ended as FutureRevision",
        "cut backup refused",
        "damaged copy of the vote repaired or harmless",
        "damaged disk refused, node replaced",
        "damaged disk repaired or harmless",
        "damaged identity refused",
        "damaged last acknowledged record refused",
        "damaged note of the durable end repaired or harmless",
        "damaged record refused",
        "damaged segment's header refused",
        "damaged snapshot refused",
        "directory exchange finished after a power cut",
        "disk damaged",
        "disk damaged in use",
        "disk damaged: one bit flipped",
        "disk damaged: overwritten by a misdirected write",
        "disk damaged: zeroed",
        "disk full",
        "disk stalled",
        "disk wiped",
        "entry applied before it was durable there",
        "corrupt value served before the corruption was detected",
        "corrupt state detected",
        "impossible term sent in a member's name",
        "log failed",
        "log failed on a full disk",
        "new cluster recovered",
        "node quarantined",
        "node restarted without entries it had applied",
        "node started from a disk damaged in use",
        "node without its directory stayed out of service",
        "nonce checked",
        "old data key dropped",
        "older copy of a disk noticed",
        "past revision read",
        "past revision refused as Compacted",
        "past revision refused as Future",
        "power cut during a recovery",
        "power cut during a restore",
        "process ended while its files were missing",
        "quarantine survived a restart",
        "quarantined node replaced",
        "quarantined node's log was full",
        "read refused while a snapshot was loaded",
        "setting changed",
        "snapshot carrying a configuration installed",
        "snapshot installed",
        "snapshot taken",
        "snapshot taken with members from an installed one",
        "start applied entries while reading them",
        "vanished files were back in time",
        "state corrupted on disk",
        "non-member sent a message",
        "torn tail recovered",
        "vote granted on a full disk",
    ];

    private static readonly string[] OfMembers =
    [
        "change refused before the term's no-op",
        "cluster bootstrapped by discovery",
        "initial member lost power during bootstrap",
        "initial member resumed its bootstrap",
        "initial members cut off from each other",
        "joint configuration entered",
        "joint configuration left",
        "leader elected among 1 voters",
        "leader elected among 2 voters",
        "leader elected among 3 voters",
        "leader elected among 4 voters",
        "leader elected among 5 voters",
        "leader elected among 6 voters",
        "leader removed itself",
        "learner lagged and was not promoted",
        "learner promoted",
        "machine joined by discovery",
        "DNS response missing a machine",
        "DNS query failed",
        "read replica added",
        "read replica asked for a read index",
        "read replica received a snapshot",
        "read replica removed",
        "read replica was silent",
        "removed node ignored",
        "removed node stopped",
        "replacement finished",
        "learner with too little memory was not promoted",
        "voter with too little memory stopped no put",
        "second change refused during another",
        "spare machine left out of the bootstrap",
        "stale address returned",
        "uncommitted change reverted",
        "wiped initial member refused",
        "wiped node refused",
        "member moved to another zone",
        "zone cut off",
        "zone lost for good",
        "zone lost power",
    ];

    private static readonly string[] OfLeadersAndNetworks =
    [
        "all machines lost power at once",
        "response to a forwarded write sent again",
        "append refused",
        "became Candidate",
        "became Leader",
        "clock ran fast or slow",
        "conflict truncated",
        "connection half-open",
        "connection replaced",
        "connection stalled behind a large frame",
        "leader whose entries reached no majority gave way",
        "history gave way to small disks",
        "lasting faults were combined",
        "fence refused a write",
        "late repetition refused by its session",
        "forwarded write missing from the log and retried",
        "frame arrived twice",
        "frame lost",
        "frame overtook one of an older connection",
        "frame refused by a full queue",
        "frame stopped by a cut",
        "frame vanished in a half-open connection",
        "frame waited for a narrow link",
        "healed except for some machines",
        "history found linearizable",
        "leader given up on evidence",
        "leader paused",
        "leader stepped down",
        "lease ended by itself",
        "lease renewed",
        "link flapped",
        "link narrowed",
        "live leader reported down",
        "lock taken",
        "lock's queue joined",
        "machine could not receive",
        "machine isolated",
        "machine lost power",
        "machine could not send",
        "machines clogged one by one",
        "network split with a bridge",
        "network split",
        "one-way cut",
        "pre-vote refused",
        "preferred member with slow links stayed a follower",
        "preferred member waited longer after its second crash",
        "silent leader replaced early, and pausing leader kept",
        "process killed",
        "process paused",
        "event loop checked its inputs while applying",
        "event loop slept through a tick",
        "read served at its minimum revision",
        "repeated write returned its first result",
        "slow leader started a transfer",
        "transfer to a preferred member started",
        "transfer failed and cleared",
        "transfer refused",
        "transfer succeeded",
        "unknown write in a history",
        "vote denied",
    ];

    private static readonly string[] OfModel =
    [
        "checkpoint of a lease applied to the model",
        "response compared with the model",
        "history had a key that expired",
        "history had several changes in one revision",
        "history read in pieces",
        "lock passed to the next in its queue",
        "quota refused a put",
        "quota refused a transaction",
        "state compared with the model",
        "transaction fitted a quota only with its deletes",
        "transaction refused as a whole",
        "transaction found a change in a range",
        "transaction found a range unchanged",
        "transaction took its first branch",
        "transaction took its second branch",
    ];

    private static readonly string[] OfFairQueuing =
    [
        "concurrency limit grew",
        "queued request overtook an older one",
        "queued request started",
        "queued request took a reserve seat",
        "request timed out in the queue",
    ];

    private static readonly string[] OfServices =
    [
        "all machines with services stopped at once",
        "costly request refused",
        "count corrected for later writes",
        "deleted values read after their compaction",
        "diff and log compared with the committed changes",
        "lease lived as long as its response said",
        "lock taken after a wait in the service",
        "over a thousand logins of one user",
        "progress request served",
        "request waited in a queue of the services",
        "revert left keys with a lease",
        "revert of hundreds of keys",
        "revert refused after a change",
        "revert restored a prefix",
        "server waited for a client that did not read",
        "largest client evicted",
        "store had thousands of keys",
        "supervised job failed",
        "time found its revision",
        "time in doubt after a wrong clock",
        "undo took back one revision",
        "time of day stepped",
        "trespass forbidden",
        "watch continued on another node",
        "watch ended as compacted",
        "watch ended by a revoked permission",
        "watch refused for lack of memory",
        "watch skipped dropped history",
        "well-behaved client served beside hostile ones",
    ];

    public static IReadOnlyList<string> OfDeployments { get; } =
    [
        "deployment settled after its operator's mistakes",
        "empty nodes started beside a restored one",
        "members swapped addresses",
        "node joined through the service for members",
        "refused node replaced",
        "rolled-back disk refused",
        "second process of a member refused",
    ];

    public static IReadOnlyList<string> OfHealing { get; } =
    [
        "dead spare removed",
        "dead voter replaced by a spare",
        "empty nodes started beside a restored one",
        "evicted node joined again",
        "leader's machine deleted",
        "member cut off from the leader for longer than the grace period",
        "new machine got a dead one's address",
        "new machine got a dead one's name",
        "second machine deleted before the first was replaced",
        "stopping voter replaced by a spare",
        "vote moved to a better zone",
    ];

    public static IReadOnlyList<string> OfSuccession { get; } =
    [
        "node cut off during a recovery",
        "node frozen during a probe",
        "node frozen during its start",
        "node recovered beside a healthy cluster",
        "old cluster superseded",
        "probe failed on a running node",
        "request held after the deadline",
        "request sent to a node that must not serve",
        "stray node started",
        "successor recovered from a disk",
        "successor restored from a backup",
    ];

    public static IReadOnlyList<string> OfLeases { get; } =
    [
        "all machines lost power at once",
        "idle lease checkpointed",
        "lease abandoned on slow disks",
        "quiet log replaced by one of equal length",
        "inherited lease checkpointed",
        "leader of abandoned leases lasted less than a second",
        "lease renewed in memory on the leader",
        "lease renewed in memory through a follower",
        "lease renewed in the log",
        "remaining time of a lease came from the leader",
        "renewal in memory fell back to the log",
        "renewal refused after a revocation",
        "renewal refused after its permission was revoked",
        "renewal went to the log while its checkpoint was in flight",
    ];

    public static IReadOnlyList<string> OfRetention { get; } =
    [
        "erased revision refused",
        "retention ran out of space",
        "revert from a retention",
        "revision beyond a retention refused",
        "revision read from a retention",
        "whole revision undone from a retention",
        "write refused by a full store with a retention",
    ];

    public static IReadOnlyList<string> OfBackups { get; } =
    [
        "bucket damaged an object",
        "bucket kept a partial upload",
        "bucket lost an object",
        "changes compacted before they were archived",
        "listing ended early",
        "listing hid an object",
        "loss reported until it was repaired",
        "newest state restored",
        "node deleted an object",
        "restore refused",
        "restore refused as in doubt",
        "revision restored",
        "time restored",
        "time restored after a wrong clock",
        "upload completed after its timeout",
    ];

    public static IReadOnlyList<string> OfClient { get; } =
    [
        "call cancelled by its caller",
        "call served after the faults",
        "condition of a write failed",
        "counter incremented",
        "fenced write of an old holder refused",
        "lock acquired",
        "lock lost",
        "read lock upgraded",
        "retry budget exhausted",
        "semaphore full",
        "session revoked",
        "view followed",
        "watch ended by a compaction",
        "write reported as not applied",
        "write with an unknown outcome took effect",
    ];

    public static IReadOnlyList<string> OfEtcd { get; } =
    [
        "call outside the permissions refused",
        "call served after the faults",
        "call without a token refused",
        "comparison failed over gRPC",
        "lease of a gRPC client expired",
        "lease renewed on a gRPC stream",
        "lock granted over gRPC after a wait",
        "watch continued on another gRPC stream",
    ];

    public static IReadOnlyList<string> OfCluster { get; } =
    [.. OfLeadersAndNetworks, .. OfMembers, .. OfDisksAndStates, .. OfModel, .. OfFairQueuing, .. OfServices];

    /// <summary>The points that a smaller batch may miss by chance. A test of its own reaches each.</summary>
    public static IReadOnlyList<string> Rare { get; } = ["node started from a disk damaged in use"];
}
