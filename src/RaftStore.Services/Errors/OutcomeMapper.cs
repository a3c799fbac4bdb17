using System.Text;
using RaftStore.Kv;
using RaftStore.Node;

namespace RaftStore.Services.Errors;

/// <summary>The only place that turns the outcome of a request into an error response.</summary>
internal static class OutcomeMapper
{
    /// <summary>
    /// The retry delay for a write that exceeded a prefix quota. The retry delay is a constant, because the server
    /// cannot know when space will be freed.
    /// </summary>
    private const int QuotaRetrySeconds = 30;

    /// <summary>The error for a write.</summary>
    /// <returns>Null if the write was applied.</returns>
    public static Problem? OfWrite(in ProposalOutcome outcome) =>
        outcome.Certainty switch
        {
            WriteCertainty.Applied => OfResult(outcome.Result),
            WriteCertainty.NotApplied => OfRefusal(outcome.Reason, isWrite: true),
            WriteCertainty.Unknown => new Problem(
                ProblemType.Timeout,
                "The write was sent to the cluster, but no response came in time: it may have been applied, or may "
                    + "still be. Read the key before you write again."
            ),
            _ => throw new ArgumentOutOfRangeException(nameof(outcome), outcome.Certainty, "Not a certainty."),
        };

    /// <summary>The error that a quarantined node returns instead of data.</summary>
    public static Problem Diverged() =>
        new(
            ProblemType.Diverged,
            "This node's state differs from that of the other members, so it serves no data. Ask another node. Replace this one with kvctl member replace."
        );

    /// <summary>The error from a node that is loading a snapshot and has no state to serve.</summary>
    public static Problem Loading() =>
        new(
            ProblemType.NotCaughtUp,
            "This node is loading a snapshot and has no data to serve yet. Ask another node; /v1/status shows the progress."
        );

    /// <summary>The error for a request whose ranges hold too many keys.</summary>
    public static Problem TooCostly(long limit) =>
        new(
            ProblemType.RangeTooLarge,
            $"This request costs more than the {limit} that the setting requestCostMax allows, so nothing was "
                + "changed. A key of a range costs 1 to read, 2 to delete, and more to compare or revert. Use fewer or "
                + "smaller ranges in several requests, or raise the setting."
        );

    /// <summary>The error of a node that <see cref="NodeState.MayLackUsers"/>.</summary>
    public static Problem MayLackUsers() =>
        new(
            ProblemType.NotCaughtUp,
            "This node has not caught up with the others since it started, so it does not know who may read. Ask another node, or try again."
        );

    /// <summary>The error of a read replica that is short of memory, or else of disk space.</summary>
    public static Problem SuspendedReadReplica(bool hasMemory) =>
        new(
            ProblemType.NotCaughtUp,
            hasMemory
                ? "This read replica's disk is full, so it receives no changes. Ask another node, and free some disk space on this one."
                : "This read replica is short of memory, so it receives no changes. Ask another node, and restart this one with the voters' --max-memory."
        );

    /// <summary>The error for a read whose revision was compacted before the response began.</summary>
    public static Problem Of(RevisionCompactedException lost) =>
        new(ProblemType.Compacted, $"{lost.Message} Start again.");

    /// <summary>The error for a lock request that did not get the lock.</summary>
    /// <param name="owner">The holder's owner; null if it is unknown.</param>
    public static Problem LockHeld(string? owner) =>
        new(ProblemType.LockHeld, "Somebody else holds the lock. Wait for it, or try again later.") { Owner = owner };

    /// <summary>The error for a new request while the node is shutting down.</summary>
    public static Problem ShuttingDown() =>
        new(ProblemType.ShuttingDown, "This node is shutting down. Ask another node.");

    /// <summary>The error for a read that could not be confirmed.</summary>
    /// <returns>Null if the read was confirmed.</returns>
    public static Problem? OfRead(RefusalReason reason) => OfRefusal(reason, isWrite: false);

    /// <summary>The error for a write that was not proposed, because the linearizable read before it failed.</summary>
    /// <returns>Null if the read was confirmed.</returns>
    public static Problem? BeforeWrite(RefusalReason reason) => OfRefusal(reason, isWrite: true);

    /// <summary>The error for a command's result.</summary>
    /// <returns>
    /// Null if the command succeeded. A transaction counts as successful even if its comparisons fail.
    /// </returns>
    public static Problem? OfResult(in KvResult result) =>
        result.Status switch
        {
            KvStatus.Done or KvStatus.ComparisonFailed => null,
            KvStatus.ConditionFailed => new Problem(
                ProblemType.ConditionFailed,
                result.Previous is { } present
                    ? $"The key is at mod revision {present.ModRevision}."
                    : "The key does not exist."
            )
            {
                CurrentRevision = result.Previous?.ModRevision ?? 0,
                StoreRevision = result.Revision,
            },
            // The Version field holds the conflicting revision here, and the cost limit in the next case.
            KvStatus.RangeChanged => new Problem(
                ProblemType.ConditionFailed,
                $"Revision {result.Version} has changed one of the keys. Nothing was reverted. Look at a new preview."
            )
            {
                StoreRevision = result.Revision,
            },
            KvStatus.TooCostly => TooCostly(limit: result.Version),
            KvStatus.RangeTooLarge => new Problem(
                ProblemType.RangeTooLarge,
                "This needs more of the memory budget than one transaction may take: 16 MiB for the previous values "
                    + "of single keys, and 32 MiB or a sixteenth of the quota for its puts. Do it in parts."
            ),
            KvStatus.QuotaReached => new Problem(
                ProblemType.QuotaReached,
                "The store is full or read-only; 'kvctl status' shows which. If it is full, its keys, leases, "
                    + "locks and retentions take the whole quota: delete some, or raise --max-memory of the smallest voter, which "
                    + "the quota follows (and the setting quotaBytes, if you set it). If it is read-only, run 'kvctl "
                    + "settings set readOnly=0'. A node's --quota also counts the history, until you compact it."
            ),
            KvStatus.PrefixQuotaReached when result.Quota is { } quota => QuotaExceeded(quota),
            KvStatus.TooManyQuotas => new Problem(
                ProblemType.TooManyQuotas,
                $"A cluster may have {PrefixQuota.MaxCount} quotas. Delete one, or give several tenants one quota on a common prefix."
            ),
            KvStatus.RetentionNotFound => new Problem(
                ProblemType.RetentionNotFound,
                "No retention has exactly this prefix. See kvctl retention list."
            ),
            KvStatus.RetentionOverlaps => new Problem(
                ProblemType.RetentionConflict,
                "Retentions cannot nest, and another one covers some of these keys. See kvctl retention list."
            ),
            KvStatus.TooManyPrefixes => new Problem(
                ProblemType.RetentionConflict,
                $"A cluster may have {Retention.MaxCount} retentions, and as many compacted prefixes. Use one prefix that covers several."
            ),
            KvStatus.NoRoomForRetention => new Problem(
                ProblemType.QuotaReached,
                "The quota has no room for the retention's whole size. Give a smaller size, or make space."
            ),
            KvStatus.TooLarge => new Problem(
                ProblemType.ValueTooLarge,
                "The key or the value is longer than the cluster allows (settings keyBytesMax and valueBytesMax)."
            ),
            KvStatus.AlreadyCompacted => new Problem(
                ProblemType.Compacted,
                "That revision has already been compacted, or is the oldest one left."
            )
            {
                StoreRevision = result.Revision,
            },
            KvStatus.FutureRevision => new Problem(
                ProblemType.FutureRevision,
                $"The store is only at revision {result.Revision}."
            )
            {
                StoreRevision = result.Revision,
            },
            KvStatus.KeyNotFound => new Problem(
                ProblemType.KeyNotFound,
                "The key does not exist, so it has no value or lease to keep. Nothing was done."
            ),
            KvStatus.NotANumber => new Problem(
                ProblemType.NotANumber,
                "The value is not a decimal 64-bit integer. Put a number, or delete the key."
            ),
            KvStatus.DamagedValue => new Problem(
                ProblemType.Internal,
                "The value was damaged on this node before it was replicated. Nothing was done. Use another node, and check this machine's memory."
            ),
            KvStatus.Overflow => new Problem(
                ProblemType.Overflow,
                "The sum does not fit into a 64-bit integer. Nothing was done."
            ),
            KvStatus.LeaseNotFound => new Problem(
                ProblemType.LeaseNotFound,
                "There is no such lease. It may have ended, or it belongs to a key that was put with a ttl and cannot be shared. Nothing was done."
            ),
            KvStatus.LeaseExists => new Problem(
                ProblemType.LeaseExists,
                "A lease with this id exists. Choose another id, or leave it out to get a free one."
            ),
            KvStatus.TooManyLeases => new Problem(
                ProblemType.LeaseLimit,
                "You have as many leases as one client may have (setting clientLeasesMax). Locks, sessions and keys with a ttl have one each. End one first."
            ),
            KvStatus.LeaseFull => new Problem(
                ProblemType.LeaseLimit,
                "The lease is full: its end would cost more than requestCostMax, which by default is a million short keys. Use another lease."
            ),
            KvStatus.LockHeld => LockHeld(OwnerIn(result)),
            KvStatus.FenceFailed => new Problem(
                ProblemType.FenceFailed,
                result.Previous is { } holder
                    ? $"The lock's token is now {holder.CreateRevision}: you have lost it. Nothing was done."
                    : "Nobody holds the lock any more. Nothing was done."
            )
            {
                Owner = OwnerIn(result),
            },
            KvStatus.KeyReused => new Problem(
                ProblemType.KeyReused,
                "Another request had this Idempotency-Key in the last 10 minutes. Use a new key for each write, and repeat a write exactly as it was."
            ),
            KvStatus.SessionExpired => new Problem(
                ProblemType.SessionExpired,
                "The session of this Idempotency-Key has ended, or the result of the request is forgotten: an "
                    + "earlier try may have been applied, this one was not. Read the keys, then continue with a new "
                    + "session (POST /v1/sessions). To write without a session, use a key that is not NUMBER.NUMBER."
            ),

            // In a ResultForgotten result, the Version field is a flag: 1 if the transaction's failure branch ran, and
            // 0 otherwise.
            KvStatus.ResultForgotten => new Problem(
                ProblemType.ResultForgotten,
                result.Version == 0
                    ? $"This write was applied by revision {result.Revision}, but its response was too long to keep. Read the keys."
                    : $"A comparison failed, and the failure branch was applied by revision {result.Revision}. The "
                        + "response was too long to keep. Read the keys."
            )
            {
                AppliedRevision = result.Version == 0 ? result.Revision : null,
            },
            KvStatus.Forbidden or KvStatus.Unauthenticated => Denied(
                isAuthenticated: result.Status == KvStatus.Forbidden
            ),
            KvStatus.TooManyKeys => new Problem(
                ProblemType.Overloaded,
                "The cluster has no capacity for more of your idempotency keys. Try again later, or write without a key."
            ),
            _ => throw new ArgumentOutOfRangeException(nameof(result), result.Status, "Unknown command status."),
        };

    private static Problem QuotaExceeded(PrefixQuota quota)
    {
        string?[] usage =
        [
            Usage(quota.UsedBytes, quota.MaxBytes, "bytes"),
            Usage(quota.UsedKeys, quota.MaxKeys, "keys"),
        ];
        return new Problem(
            ProblemType.PrefixQuotaReached,
            $"This write would exceed the quota of the prefix '{quota.Name}', which uses "
                + $"{string.Join(" and ", usage.OfType<string>())}. Nothing was written. Delete or shrink keys under "
                + "the prefix, or ask an administrator to raise the quota (kvctl quota set). Try again after that, "
                + $"or in {QuotaRetrySeconds} s if keys expire."
        )
        {
            RetryAfterSeconds = QuotaRetrySeconds,
        };

        static string? Usage(long used, long limit, string unit) =>
            limit == KvLimits.None ? null : $"{used} of {limit} {unit}";
    }

    private static string? OwnerIn(in KvResult result) =>
        result.Previous is { } holder ? Encoding.UTF8.GetString(holder.Value.Span) : null;

    private static Problem? OfRefusal(RefusalReason reason, bool isWrite) =>
        reason switch
        {
            RefusalReason.None => null,
            RefusalReason.NoLeader => new Problem(
                ProblemType.NoLeader,
                "There is no leader: an election is under way, or a majority of the nodes cannot be reached. Try again."
            ),
            RefusalReason.Overloaded => new Problem(
                ProblemType.Overloaded,
                "Too many requests are waiting, or the leader is transferring leadership. Slow down, and try again later."
            ),
            RefusalReason.NodeQuota => new Problem(
                ProblemType.QuotaReached,
                "This does not fit into the node's --quota, which counts the history too. Raise it, or delete keys and compact, which ends undo."
            )
            {
                IsOfThisNode = true,
            },
            RefusalReason.DiskFull => new Problem(
                ProblemType.DiskFull,
                "Too few members have disk space for a put. Free space on the disks that kvctl status shows as full, "
                    + "and replace quarantined members. Or delete keys and compact, which ends undo."
            )
            {
                IsOfThisNode = true,
            },
            RefusalReason.LowOnMemory => new Problem(
                ProblemType.Overloaded,
                "The leader is short of memory, so it refuses puts; reads, deletions and compactions still work. "
                    + "Delete keys and compact, or give it more memory (its /v1/status shows the limit)."
            ),
            RefusalReason.Diverged => Diverged(),
            RefusalReason.Loading => Loading(),
            RefusalReason.FilesLost => new Problem(
                ProblemType.NotCaughtUp,
                "Files of this node have vanished, so it is out of service until it has written them again. Ask another node; this node's log says more."
            ),
            RefusalReason.ShuttingDown => ShuttingDown(),
            RefusalReason.TimedOut when isWrite => new Problem(
                ProblemType.NotProposed,
                "The cluster was too busy to begin with this write, so nothing was written. Try again."
            ),
            RefusalReason.TimedOut => new Problem(
                ProblemType.Timeout,
                "The read could not be confirmed in time: no majority responded, or this node is behind. Try again, ask another node, or use consistency=stale."
            ),
            _ => throw new ArgumentOutOfRangeException(nameof(reason), reason, "Not a reason."),
        };

    /// <summary>
    /// The error for a caller without the permission. The error does not reveal whether the resource exists.
    /// </summary>
    public static Problem Denied(bool isAuthenticated) =>
        isAuthenticated
            ? new Problem(
                ProblemType.Forbidden,
                "You lack the permission for this request. A user with the permission 'auth' can give you a suitable role."
            )
            : new Problem(
                ProblemType.Unauthenticated,
                "Authenticate with a token, a user name and password, or a client certificate."
            );
}
