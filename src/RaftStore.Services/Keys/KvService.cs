using RaftStore.Cluster.Limits;
using RaftStore.Kv;
using RaftStore.Node;
using RaftStore.Node.Fairness;
using RaftStore.Node.Recovery;
using RaftStore.Node.Runtime;
using RaftStore.Services.Auth;
using RaftStore.Services.Errors;
using RaftStore.Services.Fairness;
using RaftStore.Services.Inspection;
using RaftStore.Services.Limits;

namespace RaftStore.Services.Keys;

/// <summary>Serves reads and writes for every API, and enforces permissions, limits, consistency and timeouts. The API handlers only parse requests and write
/// responses, and may call this service from any thread. The node must be bootstrapped.</summary>
internal sealed class KvService(NodeHost host, Authorizer permissions, NodeQuota quota, TrafficSampler traffic, FairQueuing fairness, ServerSettings settings)
{
    /// <summary>The transaction size that is always allowed, in bytes.</summary>
    private const int TransactionBytes = 4 << 20;

    /// <summary>Room for keys in a transaction, on top of one value of maximum length. A value of maximum length plus this overhead still fits into a log
    /// entry.</summary>
    private const int TransactionOverheadBytes = 16 << 10;

    /// <summary>How long a write waits for the cluster to upgrade its rules version, in milliseconds. A new cluster raises its rules version just after its
    /// first election.</summary>
    private const int UpgradeTimeoutMs = 2000;

    private const int UpgradePollMs = 10;

    /// <summary>The node's memory budget for responses.</summary>
    public MemoryLimiter Responses => host.Budget.Responses;

    /// <summary>The longest value that this node accepts now: its own limit or the cluster's, whichever is lower.</summary>
    public int MaxValueBytes => Math.Min(settings.MaxValueBytes, View?.Limits.MaxValueBytes ?? int.MaxValue);

    private Replica Replica => host.StartedReplica;

    /// <summary>The latest state on this node; null while it loads a snapshot.</summary>
    private KvView? View => Replica.View;

    /// <summary>The deadline of a call that begins now, in milliseconds on the node's clock.</summary>
    private long TimeoutMs => host.Clock.NowMs + settings.RequestTimeoutMs;

    /// <summary>Waits until this node has caught up as far as the read requires, and returns the state to read from.</summary>
    /// <param name="resumeOn">The thread on which the caller continues.</param>
    public PendingRead ReadAsync(ServiceCallContext call, ReadConstraints constraints, ContinuationThread resumeOn = ContinuationThread.ThreadPool)
    {
        // A read that waits for a future revision bypasses fair queuing, because it could use up part of the concurrency limit for a long time.
        bool needsSeat = !constraints.IsStale && constraints.MinRevision <= (View?.Revision ?? 0);
        AdmissionTicket admission = needsSeat ? fairness.Admit(call, cost: 1, bytes: 0) : default;
        return admission.Queued is { } queued
            ? new PendingRead(this, call, constraints, ConfirmInTurnAsync(queued, call, resumeOn), admission)
            : new PendingRead(this, call, constraints, WaitForConsistencyAsync(call, constraints, resumeOn), admission);
    }

    /// <summary>A variant of <see cref="ReadAsync"/> for reads that may visit many keys. The caller resumes on the thread pool once fair queuing lets the scan
    /// run (see <see cref="FairQueuing.NextTimeSlice"/>).</summary>
    public async ValueTask<ReadOutcome> ScanAsync(ServiceCallContext call, ReadConstraints constraints)
    {
        call = call with { DeadlineMs = DeadlineOf(call) };
        ReadOutcome read = await ReadAsync(call, constraints with { ReadsKeys = true });
        if (read.Problem is null && await fairness.FirstTimeSliceAsync(call) is { } rejected)
        {
            read.Dispose();
            return ReadOutcome.Refused(rejected);
        }

        return read;
    }

    /// <summary>Completes a read once the catch-up wait is over, and returns the state to read from.</summary>
    /// <param name="refusal">The reason, if this node failed to catch up.</param>
    public ReadOutcome EndRead(in ServiceCallContext call, in ReadConstraints constraints, RefusalReason refusal)
    {
        if (!constraints.IsStale && refusal == RefusalReason.None)
        {
            permissions.NoteCaughtUp();
        }

        long revision = View?.Revision ?? 0;
        return refusal == RefusalReason.TimedOut && constraints.MinRevision > revision
            ? ReadOutcome.Refused(new Problem(ProblemType.Timeout,
                $"This node did not reach revision {constraints.MinRevision} in time; it is at {revision}. Ask another node, or try again."))
            : OutcomeMapper.OfRead(refusal) is { } refused ? ReadOutcome.Refused(refused) : TakeView(call, constraints);
    }

    /// <summary>Rechecks that the caller may read a range. The caller's permission may be revoked while a long response is being sent.</summary>
    public bool MayStillRead(in ServiceCallContext call, KeyRange range) => permissions.Rules is not { IsEnabled: true } rules
        || (Authorizer.Check(call, rules) is null && rules.PermissionsOf(call.Caller.Account).MayRead(range));

    /// <summary>Deletes a range, and returns the deleted items. The caller must dispose of the outcome.</summary>
    public async ValueTask<ChangeOutcome> DeleteWithPreviousAsync(ServiceCallContext call, KeyRange range)
    {
        using KvReader? before = Replica.OpenReader();
        return WithReader(await WriteAsync(call, new DeleteRangeCommand(range, wantsPrevious: true)), before);
    }

    /// <summary>Validates and proposes a command, and waits for its outcome.</summary>
    /// <param name="command">The command, including its conditions.</param>
    /// <param name="resumeOn">The thread on which the caller continues.</param>
    public WriteAwaitable WriteAsync<TCommand>(ServiceCallContext call, TCommand command, ContinuationThread resumeOn = ContinuationThread.ThreadPool)
        where TCommand : IKvCommand, allows ref struct
    {
        if (Check(command) is { } refused)
        {
            return new WriteAwaitable(default, refused);
        }

        ReadOnlyMemory<byte> encoded = command.Encode();
        return Submit(call, encoded, RequestCost.Estimate<TCommand>(encoded.Length), command.ValueBytes > 0, resumeOn);
    }

    /// <summary>Validates and executes a transaction. A read-only transaction is served like a read, without a log entry. The caller must dispose of the
    /// outcome.</summary>
    /// <param name="isStale">True to allow a read-only transaction to return stale data.</param>
    /// <param name="uncountedBytes">The number of bytes that <see cref="CheckTransactionAsync"/> ignores when it checks the transaction's size.</param>
    public async ValueTask<ChangeOutcome> TransactAsync(ServiceCallContext call, KvTransaction transaction, bool isStale = false, int uncountedBytes = 0)
    {
        if (Check(transaction) is { } refused)
        {
            return new ChangeOutcome(default, refused);
        }

        ReadOnlyMemory<byte> command = transaction.Encode();
        if (await CheckTransactionAsync(command.Length - (command.Length <= HardLimits.MaxValueBytes ? uncountedBytes : 0)) is { } tooLong)
        {
            return new ChangeOutcome(default, tooLong);
        }

        if (!transaction.OnlyReads || call.Guard?.Lock is not null)
        {
            using KvReader? before = Replica.OpenReader();
            WriteAwaitable written =
                Submit(call, command, RequestCost.Estimate(transaction, command.Length), transaction.ValueBytes > 0, ContinuationThread.ThreadPool);
            return Noted(WithReader(await written, before));
        }

        using ReadOutcome read = await ScanAsync(call, new ReadConstraints(IsStale: isStale));
        if (read.Problem is not null)
        {
            return new ChangeOutcome(default, read.Problem);
        }

        KvResult result = read.Reader!.Read(transaction);
        return Noted(WithReader(new ChangeOutcome(result, OutcomeMapper.OfResult(result)), read.Reader));

        ChangeOutcome Noted(ChangeOutcome outcome)
        {
            call.Audit?.Succeeded = outcome.Problem is null ? outcome.Result.Status == KvStatus.Done : null;
            return outcome;
        }
    }

    /// <summary>Checks a transaction's length. The limit is the maximum value size plus space for keys, but at least 4 MiB.</summary>
    /// <returns>Null if the transaction is within the limit.</returns>
    public async ValueTask<Problem?> CheckTransactionAsync(long bytes)
    {
        if (bytes <= TransactionBytes || await CheckValueAsync(bytes - TransactionOverheadBytes) is not { } refused)
        {
            return null;
        }

        return refused.Type != ProblemType.ValueTooLarge ? refused : new Problem(ProblemType.ValueTooLarge,
            $"The transaction is longer than {Math.Max(TransactionBytes, MaxValueBytes + TransactionOverheadBytes)} bytes. Split it.");
    }

    /// <summary>Changes the cluster's settings and reads them back.</summary>
    public async ValueTask<ReadOutcome> ChangeSettingsAsync(ServiceCallContext call, IReadOnlyList<KvSettingChange> changes)
    {
        if (!await WaitForRulesAsync(changes.Select(change => change.Setting.RulesFor(change.Value)).Append(RulesVersion.V1).Max()))
        {
            return ReadOutcome.Refused(OutcomeMapper.NotSupportedByAll);
        }

        if ((await WriteAsync(call, new SettingsCommand(changes))).Problem is { } refused)
        {
            return ReadOutcome.Refused(refused);
        }

        // Read the settings back with a linearizable read. If the leader runs an older build, the write can return before this node has applied the new
        // settings.
        ReadOutcome after = await ReadAsync(call, default);
        return after.Problem is null
            ? after : ReadOutcome.Refused(
            new Problem(ProblemType.Timeout, "The settings are changed, but this node could not read them back in time. Ask for them again."));
    }

    /// <summary>Raises the revision above any revision that the clients' previous store could have issued, and compacts all history.</summary>
    /// <param name="aboveRevision">The last known revision of the store that the clients used before.</param>
    public async ValueTask<ChangeOutcome> BumpRevisionAsync(ServiceCallContext call, long aboveRevision)
    {
        ReadOutcome read = await ReadAsync(call, default);
        if (read.Problem is not null)
        {
            return new ChangeOutcome(default, read.Problem);
        }

        if (read.View!.Rules < RulesVersion.V2)
        {
            return new ChangeOutcome(default, OutcomeMapper.NotSupportedByAll);
        }

        // Ignore the idempotency key: the new revision depends on the clock, so a retry would not match the original command. A retry may raise the revision a
        // second time, which is harmless.
        call = call with { Guard = call.Guard is { Lock: not null } guard ? guard with { OnceKey = null, Acknowledged = 0 } : null };
        long nowMs = TimeProvider.System.GetUtcNow().ToUnixTimeMilliseconds();
        return RevisionBump.Above(Math.Max(aboveRevision, read.View.Revision), nowMs) is { } revision and <= RevisionBump.MaxRequested
            ? await WriteAsync(call, new BumpRevisionCommand(revision))
            : new ChangeOutcome(default, new Problem(ProblemType.InvalidRequest, RevisionBump.TooHigh));
    }

    /// <summary>Checks a value's length before the value is received. The cluster's size limit may have been raised recently, so this node catches up with the
    /// leader before it rejects a value for exceeding that limit.</summary>
    /// <returns>Null if the value is not too long.</returns>
    public async ValueTask<Problem?> CheckValueAsync(long valueBytes)
    {
        if (valueBytes <= MaxValueBytes)
        {
            return null;
        }

        if (valueBytes <= settings.MaxValueBytes && OutcomeMapper.BeforeWrite(await Replica.ConfirmReadAsync(TimeoutMs)) is { } unsure)
        {
            return unsure;
        }

        await WaitForRulesAsync(RulesVersion.V1);
        return valueBytes <= MaxValueBytes ? null : ValueTooLong();
    }

    /// <summary>If parts of the result must still be read from the store (deferred parts), attaches a reader for them.</summary>
    /// <param name="before">A reader that was opened before the command was proposed. The open reader keeps the data in memory until the result has been
    /// read.</param>
    private ChangeOutcome WithReader(in ChangeOutcome outcome, KvReader? before)
    {
        if (outcome.Problem is not null || !outcome.Result.HasDeferred)
        {
            return outcome;
        }

        return Replica.OpenReader(ReaderKind.Client, before) is { } reader
            ? outcome with { Reader = reader } : outcome with { Problem = OutcomeMapper.OfResult(outcome.Result.LimitTo(0)) };
    }

    private Problem? Check<TCommand>(in TCommand command)
        where TCommand : IKvCommand, allows ref struct
    {
        // Check only this node's own limits. The state machine checks the cluster-wide limits, because this node's copy of them may be stale.
        return command.HasValidKeys
            ? (command.ValueBytes <= settings.MaxValueBytes ? null : ValueTooLong())
            : new Problem(ProblemType.InvalidKey, $"A key is empty or too long: it must have 1 to {HardLimits.MaxKeyBytes} bytes.");
    }

    /// <summary>Proposes a command once fair queuing has admitted it.</summary>
    private WriteAwaitable Submit(in ServiceCallContext call, ReadOnlyMemory<byte> command, long cost, bool hasValues, ContinuationThread resumeOn)
    {
        AdmissionTicket admission = fairness.Admit(call, cost, command.Length);
        try
        {
            ValueTask<WriteOutcome> written = admission.Queued is { } queued
                ? ProposeInTurnAsync(queued, call, command, hasValues, resumeOn) : ProposeAsync(call, command, hasValues, resumeOn);
            return new WriteAwaitable(written, audit: call.Audit, admission: admission);
        }
        catch
        {
            admission.End(hasSucceeded: false);
            throw;
        }
    }

    private async ValueTask<WriteOutcome> ProposeInTurnAsync(
        QueuedRequest queued, ServiceCallContext call, ReadOnlyMemory<byte> command, bool hasValues, ContinuationThread resumeOn)
    {
        // The wait in the queue counts towards the request's timeout.
        call = call with { DeadlineMs = DeadlineOf(call) };
        return await queued ? await ProposeAsync(call, command, hasValues, resumeOn) : new(WriteCertainty.NotApplied, RefusalReason.Overloaded, default);
    }

    private async ValueTask<RefusalReason> ConfirmInTurnAsync(QueuedRequest queued, ServiceCallContext call, ContinuationThread resumeOn)
    {
        long deadlineMs = DeadlineOf(call);
        return await queued ? await Replica.ConfirmReadAsync(deadlineMs, resumeOn, call.WaitsForLeader) : RefusalReason.Overloaded;
    }

    /// <summary>Proposes a command, unless a member is too old to decode it or this node's quota would be exceeded.</summary>
    private ValueTask<WriteOutcome> ProposeAsync(in ServiceCallContext call, ReadOnlyMemory<byte> command, bool hasValues, ContinuationThread resumeOn) =>
        View?.Rules < RulesVersion.Latest ? ProposeIfSupportedAsync(call, command, hasValues) : ProposeWithinQuotaAsync(call, command, hasValues, resumeOn);

    private async ValueTask<WriteOutcome> ProposeIfSupportedAsync(ServiceCallContext call, ReadOnlyMemory<byte> command, bool hasValues) =>
        await WaitForRulesAsync(KvCommand.RulesFor(command.Span)) ? await ProposeWithinQuotaAsync(call, command, hasValues, ContinuationThread.ThreadPool)
            : new WriteOutcome(WriteCertainty.NotApplied, RefusalReason.OldRules, default);

    /// <summary>Waits briefly for the cluster to reach the needed rules version. The first write to a new cluster waits for the latest rules version, so that
    /// the cluster starts with the latest defaults.</summary>
    /// <returns>False if the cluster has not reached the required rules version.</returns>
    private async ValueTask<bool> WaitForRulesAsync(RulesVersion needed)
    {
        long endMs = host.Clock.NowMs + UpgradeTimeoutMs;
        while (View is { } view && view.Rules < (view.Revision == 1 ? RulesVersion.Latest : needed) && host.Clock.NowMs < endMs)
        {
            await Task.Delay(UpgradePollMs);
        }

        return (View?.Rules ?? RulesVersion.V1) >= needed;
    }

    /// <summary>Proposes a command, unless the command writes values and would exceed this node's quota.</summary>
    private ValueTask<WriteOutcome> ProposeWithinQuotaAsync(
        in ServiceCallContext call, ReadOnlyMemory<byte> command, bool hasValues, ContinuationThread resumeOn) =>
        hasValues && quota.IsExceeded(command.Length) && MayPropose(call.Caller, command)
            ? ProposeIfItFitsAsync(call, command) : ProposeAsync(call, command, resumeOn);

    private async ValueTask<WriteOutcome> ProposeIfItFitsAsync(ServiceCallContext call, ReadOnlyMemory<byte> command) =>
        await quota.EnforceAsync(command.Length)
            ? new WriteOutcome(WriteCertainty.NotApplied, RefusalReason.NodeQuota, default)
            : await ProposeAsync(call, command, ContinuationThread.ThreadPool);

    /// <summary>Proposes a command for a caller. The state machine checks the caller's permissions when it applies the command.</summary>
    private ValueTask<WriteOutcome> ProposeAsync(in ServiceCallContext call, ReadOnlyMemory<byte> command, ContinuationThread resumeOn)
    {
        ReadOnlyMemory<byte> guarded = call.Guard?.Around(command) ?? command;
        if (call.Audit is { } audit)
        {
            // This call to IsAllowed enforces nothing: it only collects the command's keys for the audit log.
            KvCommand.IsAllowed(guarded.Span, audit.Telling(AccountPermissions.All, revision: 0));
        }

        if (traffic.Sample(call.Caller) is { } observer)
        {
            KvCommand.IsAllowed(command.Span, AccountPermissions.All.WithObserver(observer));
        }

        if (!call.Caller.IsAuthenticated)
        {
            return Replica.WriteAsync(guarded, DeadlineOf(call), resumeOn, call.WaitsForLeader);
        }

        ReadOnlyMemory<byte> acting = AuthorizedCommand.Encode(call.Caller.Account, guarded.Span);
        return MayPropose(call.Caller, guarded)
            ? Replica.WriteAsync(acting, DeadlineOf(call), resumeOn, call.WaitsForLeader) : ProposeByNewestRulesAsync(call, guarded, acting);
    }

    /// <summary>Catches up with the leader, and proposes the command only if it is permitted. Without catching up, this node could miss a newly granted
    /// permission.</summary>
    private async ValueTask<WriteOutcome> ProposeByNewestRulesAsync(ServiceCallContext call, ReadOnlyMemory<byte> command, ReadOnlyMemory<byte> acting)
    {
        RefusalReason unsure = await Replica.ConfirmReadAsync(DeadlineOf(call));
        return unsure != RefusalReason.None ? new WriteOutcome(WriteCertainty.NotApplied, unsure, default)
            : MayPropose(call.Caller, command) ? await Replica.WriteAsync(acting, DeadlineOf(call))
            : new WriteOutcome(WriteCertainty.Applied, RefusalReason.None, new KvResult(KvStatus.Forbidden, View?.Revision ?? 0, 0, 0, null));
    }

    private bool MayPropose(in Caller caller, ReadOnlyMemory<byte> command) =>
        permissions.Rules is not { IsEnabled: true } rules || KvCommand.IsAllowed(command.Span, rules.PermissionsOf(caller.Account));

    /// <summary>A call's deadline, in milliseconds on the node's clock.</summary>
    public long DeadlineOf(in ServiceCallContext call) => call.DeadlineFrom(host.Clock.NowMs, settings);

    private ValueTask<RefusalReason> WaitForConsistencyAsync(in ServiceCallContext call, in ReadConstraints constraints, ContinuationThread resumeOn)
    {
        return constraints.MinRevision > (View?.Revision ?? 0)
            ? WaitForRevisionAsync(constraints.MinRevision, constraints.IsStale, DeadlineOf(call))
            : constraints.IsStale ? ValueTask.FromResult(RefusalReason.None) : Replica.ConfirmReadAsync(DeadlineOf(call), resumeOn, call.WaitsForLeader);
    }

    private async ValueTask<RefusalReason> WaitForRevisionAsync(long revision, bool isStale, long deadlineMs)
    {
        RefusalReason refusal = isStale ? RefusalReason.None : await Replica.ConfirmReadAsync(deadlineMs);
        return refusal == RefusalReason.None ? await Replica.WaitForRevisionAsync(revision, deadlineMs) : refusal;
    }

    private Problem ValueTooLong()
    {
        int max = MaxValueBytes;
        string limit = max == settings.MaxValueBytes ? "--max-value-size of this node" : "the cluster's setting valueBytesMax";
        return new Problem(ProblemType.ValueTooLarge, $"The value is longer than {max} bytes ({limit}).");
    }

    private ReadOutcome TakeView(in ServiceCallContext call, in ReadConstraints constraints)
    {
        long stalenessMs = -1;
        if (constraints.IsStale)
        {
            // Read the FreshAsOfMs timestamp first and the view second, so that the response never understates the age of the data.
            long freshAsOfMs = Replica.Status.FreshAsOfMs;
            stalenessMs = freshAsOfMs < 0 ? ReadOutcome.UnknownAge : Math.Max(0, host.Clock.NowMs - freshAsOfMs);
        }

        KvReader? reader = constraints.ReadsKeys ? Replica.OpenReader() : null;
        KvView? view = constraints.ReadsKeys ? reader?.View : View;
        Problem? problem = CheckView(view, constraints, stalenessMs);
        Action<KeyRange, KeyAccess>? observer = constraints is { ReadsKeys: true, IsInspection: false } ? traffic.Sample(call.Caller) : null;
        if (view?.Table<AuthView>() is { } rules && (rules.IsEnabled || call.Audit is not null || observer is not null))
        {
            AccountPermissions granted = rules.PermissionsOf(call.Caller.Account);
            granted = observer is null ? granted : granted.WithObserver(observer);
            problem = Authorizer.Check(call, rules) ?? problem;
            view = view.For(call.Audit?.Telling(granted, view.Revision) ?? granted);
            reader?.Restrict(view);
        }

        if (problem is not null)
        {
            reader?.Dispose();
        }

        return new ReadOutcome(view, problem) { StalenessMs = stalenessMs, Reader = problem is null ? reader : null };
    }

    private Problem? CheckView(KvView? view, in ReadConstraints constraints, long stalenessMs)
    {
        if (constraints.IsStale && permissions.CheckCaughtUp() is { } notCaughtUp)
        {
            return notCaughtUp;
        }

        if (constraints.MaxStalenessMs is { } maxMs && stalenessMs > maxMs)
        {
            return TooStale(stalenessMs, maxMs);
        }

        if (view is null)
        {
            return OutcomeMapper.Loading();
        }

        if (constraints.Revision is not { } revision)
        {
            return null;
        }

        return constraints.Continues ? CheckContinued(view, revision, constraints.IsStale) : CheckPast(view, revision, constraints.IsStale);
    }

    private static Problem TooStale(long stalenessMs, long maxMs)
    {
        string age = stalenessMs == ReadOutcome.UnknownAge ? "has had no contact with a leader yet" : $"may be {stalenessMs} ms behind";
        return new Problem(ProblemType.TooStale, $"This node {age}, but max_staleness allows only {maxMs} ms. Ask another node, or try again.");
    }

    private static Problem? CheckPast(KvView view, long revision, bool isStale) => view.ReadabilityOf(revision) switch
    {
        RevisionAvailability.Readable => null,
        RevisionAvailability.Compacted => new Problem(ProblemType.Compacted,
            $"Revision {revision} has been compacted. The oldest one left is {view.CompactedRevision}.")
        {
            StoreRevision = view.Revision,
        },
        RevisionAvailability.Future => new Problem(
            ProblemType.FutureRevision,
            isStale
                ? $"This node is only at revision {view.Revision}. Use min_revision to wait for a later one."
                : $"The store is only at revision {view.Revision}.")
        {
            StoreRevision = view.Revision,
        },
        _ => throw new ArgumentOutOfRangeException(nameof(revision), revision, "Unknown readability."),
    };

    /// <summary>Checks that a list can continue at the revision of its first page.</summary>
    /// <returns>Null if the list can continue.</returns>
    private static Problem? CheckContinued(KvView view, long revision, bool isStale) => view.ReadabilityOf(revision) switch
    {
        RevisionAvailability.Readable => null,
        RevisionAvailability.Compacted => new Problem(ProblemType.Compacted,
            $"The list was at revision {revision}, but history now begins at {view.CompactedRevision}. Start again without the cursor."),
        _ => isStale
            ? new Problem(ProblemType.NotCaughtUp,
                $"The list is at revision {revision}, but this node is only at {view.Revision}. Try again, or ask for a linearizable read.")
            : new Problem(ProblemType.InvalidCursor,
                $"The cursor belongs to revision {revision}, but the store is only at {view.Revision}. The cursor comes from another cluster."),
    };
}
