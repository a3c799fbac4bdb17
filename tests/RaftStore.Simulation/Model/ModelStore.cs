using RaftStore.Kv.Commands;
using RaftStore.Kv.Tables;
using RaftStore.Simulation.Tracing;

namespace RaftStore.Simulation.Model;

/// <summary>The parts of a result that the model predicts.</summary>
internal readonly record struct ModelResult(KvStatus Status, long Revision, long Version, long Lease)
{
    /// <summary>True if a comparison may also have failed, because the history that it needs may be dropped.</summary>
    public bool MayLackHistory { get; init; }

    public bool Allows(ModelResult response) =>
        this with { MayLackHistory = false } == response
        || (MayLackHistory && new ModelResult(KvStatus.ComparisonFailed, Revision, Version, Lease) == response);
}

/// <summary>A lease of the model.</summary>
/// <param name="SettledUpTo">For a session, writes with a sequence number up to this value are rejected.</param>
/// <param name="GraceEndMs">The end of the grace period that the latest new leader gave the lease.</param>
internal sealed record ModelLease(
    long Id,
    long TtlMs,
    long RenewedMs,
    bool IsSingleKey,
    long SettledUpTo = 0,
    long GraceEndMs = 0
)
{
    /// <summary>
    /// A grace period lasts at most this many milliseconds, and ends at most this long after the TTL.
    /// </summary>
    public const long MaxGraceMs = 10_000;

    /// <summary>True from a renewal command until the next checkpoint. The lease cannot expire meanwhile.</summary>
    public bool IsRenewedInMemory { get; init; }

    public long EndMs =>
        IsRenewedInMemory
            ? long.MaxValue
            : RenewedMs + TtlMs + Math.Clamp(GraceEndMs - RenewedMs - TtlMs, 0, MaxGraceMs);
}

/// <summary>
/// A naive store with transactions, leases, sessions, quotas and one lock. The model shares only the decoders with the
/// real store, and supports only the commands that the workload sends. The model enforces only quotas, because no run
/// reaches the real store's other limits.
/// </summary>
internal sealed class ModelStore(CoverageCounters coverage)
{
    /// <summary>The only lock.</summary>
    public const string LockName = "job";

    private readonly Dictionary<string, ModelResult> _remembered = [];
    private long _nextLease;
    private long _expiryTerm;

    public ModelKeyspace Keys { get; } = new();

    /// <summary>The highest revision that the real store may have dropped.</summary>
    public long Droppable { get; set; }

    public ModelQuotas Quotas => field ??= new(Keys);

    public Dictionary<long, ModelLease> Leases { get; } = [];

    /// <summary>The lock's queue. The first claim holds the lock.</summary>
    public List<(long Lease, long Token)> Claims =>
        [
            .. Keys
                .Live.Where(IsClaim)
                .OrderBy(item => item.CreateRevision)
                .Select(item => (item.Lease, item.CreateRevision)),
        ];

    /// <summary>The only lock request that the model knows: it has no owner, and waits.</summary>
    public static AcquireLockCommand LockRequest(long ttlMs) =>
        new(Encoding.ASCII.GetBytes(LockName), Owner: "", ttlMs, Waits: true);

    public ModelResult Apply(long index, long timeMs, ReadOnlySpan<byte> command)
    {
        _nextLease = index * GrantLeaseCommand.IdsPerEntry;
        Keys.BeginEntry(timeMs);
        return Apply(command);
    }

    private static byte[] ClaimKeyOf(long lease) => Encoding.ASCII.GetBytes($"{LockName}/{lease:x}");

    private static bool IsClaim(StoredItem item) =>
        item.Lease != 0 && item.Key.Span.SequenceEqual(ClaimKeyOf(item.Lease));

    /// <summary>
    /// Executes a command. A single put is checked against the quotas here; a transaction checks all its puts at once.
    /// </summary>
    private ModelResult Apply(ReadOnlySpan<byte> command)
    {
        if (
            CommandLayout.TryRead(command, out PutCommand put)
            && RefusalOf(put) is null
            && Quotas.AreExceededBy([command.ToArray()])
        )
        {
            coverage.Hit("quota refused a put");
            return Result(KvStatus.PrefixQuotaReached);
        }

        return Execute(command);
    }

    private ModelResult Execute(ReadOnlySpan<byte> command) =>
        command[0] switch
        {
            KvTransaction.Kind => Transact(command),
            RangeQueryCodec.Kind => Result(),
            _ when CommandLayout.TryRead(command, out PutCommand put) => Put(put),
            _ when CommandLayout.TryRead(command, out DeleteCommand delete) => Delete(
                KvRange.Only(delete.Key.ToArray())
            ),
            _ when CommandLayout.TryRead(command, out DeleteRangeCommand delete) => Delete(delete.Range),
            _ when CommandLayout.TryRead(command, out GrantLeaseCommand grant) => Grant(grant),
            _ when CommandLayout.TryRead(command, out RenewLeasesCommand renew) => Renew(
                renew.Ids.Single(),
                continuesInMemory: true
            ),
            _ when CommandLayout.TryRead(command, out CheckpointLeasesCommand checkpoint) => Checkpoint(checkpoint),
            _ when CommandLayout.TryRead(command, out RevokeLeaseCommand revoke) => End(revoke.Id, hasExpired: false),
            _ when CommandLayout.TryRead(command, out ExpireLeasesCommand expire) => Expire(expire),
            _ when CommandLayout.TryRead(command, out AcquireLockCommand acquire) => Acquire(acquire.TtlMs),
            _ when CommandLayout.TryRead(command, out UpgradeRulesCommand _) => Result(),
            _ when CommandLayout.TryRead(command, out SetQuotaCommand quota) => Result(Quotas.Set(quota)),
            _ when CommandLayout.TryRead(command, out GuardedCommand guarded) && guarded.Guard is { } guard =>
                guard.OnceKey is null ? Fenced(guard, guarded.Inner) : Once(guard, guarded.Inner),
            _ => throw new SimulationFailureException($"the model does not know commands of kind {command[0]}"),
        };

    private ModelResult Result(KvStatus status = KvStatus.Done, long version = 0, long lease = 0) =>
        new(status, Keys.Revision, version, lease);

    private KvStatus? RefusalOf(PutCommand put) =>
        put switch
        {
            { Condition.Kind: KvConditionKind.NotExists } when Keys.Find(put.Key) is not null =>
                KvStatus.ConditionFailed,
            { KeepsValue: true } when Keys.Find(put.Key) is null => KvStatus.KeyNotFound,
            { Lease.Kind: LeaseBindingKind.Existing } when !Leases.ContainsKey(put.Lease.Number) =>
                KvStatus.LeaseNotFound,
            _ => null,
        };

    private ModelResult Put(PutCommand put)
    {
        if (RefusalOf(put) is { } refusal)
        {
            return Result(refusal);
        }

        StoredItem was = Keys.Find(put.Key).GetValueOrDefault();
        long lease =
            put.Lease.IsNew ? Grant(put.Lease.Number, isSingleKey: true)
            : put.Lease.Kind == LeaseBindingKind.Kept ? was.Lease
            : put.Lease.Number;
        if (lease != was.Lease)
        {
            DropOwnLease(was);
        }

        byte[] value = new byte[put.Value.Length];
        put.Value.CopyTo(value);
        return Result(version: Keys.Put(put.Key, put.KeepsValue ? was.Value.Span : value, lease));
    }

    private ModelResult Delete(KvRange range)
    {
        foreach (StoredItem item in Keys.Live.Where(item => range.Contains(item.Key.Span)).ToList())
        {
            Keys.Delete(item, expiredLease: 0);
            DropOwnLease(item);
        }

        return Result();
    }

    private void DropOwnLease(StoredItem item)
    {
        if (Leases.GetValueOrDefault(item.Lease) is { IsSingleKey: true })
        {
            Leases.Remove(item.Lease);
        }
    }

    private ModelResult Transact(ReadOnlySpan<byte> command)
    {
        TransactionPlan plan = TransactionPlan.Decode(command.ToArray());
        bool holds = plan.Compares.All(Holds);
        List<ReadOnlyMemory<byte>> operations = [.. Choose(plan)];
        foreach (ReadOnlyMemory<byte> operation in operations)
        {
            if (CommandLayout.TryRead(operation.Span, out PutCommand put) && RefusalOf(put) is { } refusal)
            {
                coverage.Hit("transaction refused as a whole");
                return Result(refusal);
            }
        }

        if (Quotas.AreExceededBy(operations))
        {
            coverage.Hit("quota refused a transaction");
            return Result(KvStatus.PrefixQuotaReached);
        }

        bool needsDeletes = Quotas.AreExceededBy(
            operations.Where(operation => CommandLayout.TryRead(operation.Span, out PutCommand _))
        );
        coverage.Hit("transaction fitted a quota only with its deletes", needsDeletes ? 1 : 0);
        operations.ForEach(operation => Execute(operation.Span));
        coverage.Hit(holds ? "transaction took its first branch" : "transaction took its second branch");
        bool mayLackHistory = false;
        if (plan.Compares is [{ Target: KvCompareTarget.UnchangedSince, Number: var since }])
        {
            coverage.Hit(holds ? "transaction found a range unchanged" : "transaction found a change in a range");
            mayLackHistory = since < Droppable;
        }

        return Result(holds ? KvStatus.Done : KvStatus.ComparisonFailed) with
        {
            MayLackHistory = mayLackHistory,
        };
    }

    private IEnumerable<ReadOnlyMemory<byte>> Choose(TransactionPlan plan) =>
        (plan.Compares.All(Holds) ? plan.Success : plan.Failure).SelectMany(step =>
            step.Nested is { } nested ? Choose(nested) : [step.Command]
        );

    private bool Holds(KvCompare compare) =>
        (compare.Target, compare.Operator) switch
        {
            (KvCompareTarget.Exists, KvCompareOperator.Equal) => (Keys.Find(compare.Key.Span) is null ? 0 : 1)
                == compare.Number,
            (KvCompareTarget.ModRevision, KvCompareOperator.Equal) => (Keys.Find(compare.Key.Span)?.ModRevision ?? 0)
                == compare.Number,
            (KvCompareTarget.Version, KvCompareOperator.Greater) => Keys.Find(compare.Key.Span)?.Version
                > compare.Number,
            (KvCompareTarget.UnchangedSince, _) => compare.Number <= Keys.Revision
                && !Keys.HasChanged(compare.Range!.Value, compare.Number),
            _ => throw new SimulationFailureException(
                $"the model does not know the comparison {compare.Target} {compare.Operator}"
            ),
        };

    private ModelResult Grant(GrantLeaseCommand grant) =>
        grant.Id == 0 ? Result(lease: Grant(grant.TtlMs))
        : Leases.TryAdd(grant.Id, new ModelLease(grant.Id, grant.TtlMs, Keys.NowMs, IsSingleKey: false))
            ? Result(lease: grant.Id)
        : Result(KvStatus.LeaseExists);

    private long Grant(long ttlMs, bool isSingleKey = false)
    {
        Leases.Add(_nextLease, new ModelLease(_nextLease, ttlMs, Keys.NowMs, isSingleKey));
        return _nextLease++;
    }

    private ModelResult Renew(long id, bool continuesInMemory)
    {
        if (!Leases.TryGetValue(id, out ModelLease? lease))
        {
            return Result(KvStatus.LeaseNotFound);
        }

        Leases[id] = lease with
        {
            RenewedMs = Math.Max(lease.RenewedMs, Keys.NowMs),
            IsRenewedInMemory = lease.IsRenewedInMemory || continuesInMemory,
        };
        return Result(lease: id);
    }

    private ModelResult Checkpoint(CheckpointLeasesCommand checkpoint)
    {
        foreach ((long id, long ageMs) in checkpoint.Leases)
        {
            if (Leases.GetValueOrDefault(id) is { IsRenewedInMemory: true } lease)
            {
                Leases[id] = lease with
                {
                    RenewedMs = Math.Max(lease.RenewedMs, Keys.NowMs - Math.Min(ageMs, lease.TtlMs)),
                    IsRenewedInMemory = false,
                };
                coverage.Hit("checkpoint of a lease applied to the model");
            }
        }

        return Result();
    }

    private ModelResult End(long id, bool hasExpired)
    {
        coverage.Hit(
            "lock passed to the next in its queue",
            Claims is [var holder, _, ..] && holder.Lease == id ? 1 : 0
        );
        Keys.Live.Where(item => item.Lease == id).ToList().ForEach(item => Keys.Delete(item, hasExpired ? id : 0));
        return Result(Leases.Remove(id) ? KvStatus.Done : KvStatus.LeaseNotFound);
    }

    private ModelResult Expire(ExpireLeasesCommand expire)
    {
        if (expire.Term != _expiryTerm && Leases.Count > 0)
        {
            _expiryTerm = expire.Term;
            Leases
                .Values.ToList()
                .ForEach(lease =>
                    Leases[lease.Id] = lease with
                    {
                        GraceEndMs = Keys.NowMs + Math.Min(lease.TtlMs, ModelLease.MaxGraceMs),
                    }
                );
            return Result();
        }

        long left = Leases.Count + Keys.Live.Count - expire.Work;
        while (
            Leases.Count + Keys.Live.Count > left
            && Leases.Values.MinBy(lease => (lease.EndMs, lease.Id)) is { } first
            && first.EndMs <= Math.Min(Keys.NowMs, expire.CutoffMs)
        )
        {
            End(first.Id, hasExpired: true);
        }

        return Result();
    }

    private ModelResult Acquire(long ttlMs)
    {
        long lease = Grant(ttlMs);
        ModelResult put = Apply(PutCommand.Encode(ClaimKeyOf(lease), value: [], lease: LeaseBinding.Of(lease)));
        if (put.Status != KvStatus.Done)
        {
            Leases.Remove(lease);
            return put;
        }

        return Result(version: Claims.Count == 1 ? Keys.Revision : 0, lease: lease);
    }

    private ModelResult Fenced(WriteGuard guard, ReadOnlySpan<byte> command) =>
        guard.Lock is null || Claims.FirstOrDefault().Token == guard.Token
            ? Apply(command)
            : Result(KvStatus.FenceFailed);

    // The model keeps the result of an idempotent write forever, because a run ends before a real store would expire
    // the result.
    private ModelResult Once(WriteGuard guard, ReadOnlySpan<byte> command)
    {
        string onceKey = guard.OnceKey!;
        bool isOpen = SessionKey.Parse(onceKey) is not { } key || UseSession(key, guard.Acknowledged);
        if (isOpen && !_remembered.ContainsKey(onceKey))
        {
            // If a quota rejects a write, the client may retry with the same idempotency key.
            ModelResult result = Fenced(guard, command);
            if (result.Status == KvStatus.PrefixQuotaReached)
            {
                return result;
            }

            _remembered.Add(onceKey, result);
        }

        return _remembered.GetValueOrDefault(onceKey, Result(KvStatus.SessionExpired));
    }

    /// <returns>False if the session has ended, or its client has already acknowledged this sequence number.</returns>
    private bool UseSession(SessionKey key, long acknowledged)
    {
        if (!Leases.TryGetValue(key.Session, out ModelLease? session))
        {
            return false;
        }

        for (long sequence = session.SettledUpTo + 1; sequence <= acknowledged; sequence++)
        {
            _remembered.Remove(new SessionKey(key.Session, sequence).ToString());
        }

        Leases[key.Session] = session with { SettledUpTo = Math.Max(session.SettledUpTo, acknowledged) };
        Renew(key.Session, continuesInMemory: false);
        return key.Sequence > session.SettledUpTo;
    }
}
