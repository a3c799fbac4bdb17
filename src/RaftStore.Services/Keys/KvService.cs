using System.Runtime.CompilerServices;
using RaftStore.Kv;
using RaftStore.Node;
using RaftStore.Node.Recovery;
using RaftStore.Node.Runtime;
using RaftStore.Services.Auth;
using RaftStore.Services.Errors;
using RaftStore.Services.Inspection;
using RaftStore.Services.Limits;
using RaftStore.Services.Overload;
using RaftStore.Services.Status;

namespace RaftStore.Services.Keys;

/// <summary>
/// Serves reads and writes for every API, and enforces permissions, limits, consistency and timeouts. The API handlers
/// only parse requests and write responses, and may call this service from any thread. The node must be bootstrapped.
/// </summary>
internal sealed class KvService(
    LocalNode host,
    Authorizer permissions,
    NodeQuota quota,
    TrafficSampler traffic,
    FairQueuing fairness,
    ServerSettings settings
)
{
    /// <summary>The transaction size that is always allowed, in bytes.</summary>
    private const int TransactionBytes = 4 << 20;

    /// <summary>
    /// Room for keys in a transaction, on top of one value of maximum length. A value of maximum length plus this
    /// overhead still fits into a log entry.
    /// </summary>
    private const int TransactionOverheadBytes = 16 << 10;

    /// <summary>Each look lets one more of the nodes that wait together go first.</summary>
    private const int LooksBeforeLargeWrite = 3;

    private const int MaxCountedRanges = 128;

    private long _totalCost;

    /// <summary>The sum of <see cref="KvResult.Cost"/> over the requests of this node's clients.</summary>
    public long TotalCost => Volatile.Read(ref _totalCost);

    /// <summary>The longest value that the cluster accepts, as far as this node knows.</summary>
    public int MaxValueBytes => Math.Min(View?.Limits.MaxValueBytes ?? int.MaxValue, MaxValueBytesInMemory);

    /// <summary>
    /// The longest value whose copies fit beside the store on the smallest voter, whatever the settings allow. A
    /// flood of such writes takes about thirteen times the value's length. <c>LargeWriteTests</c> checks the limit.
    /// </summary>
    private int MaxValueBytesInMemory =>
        View is { Limits.MemoryQuotaBytes: var quota, UsedBytes: var used }
            ? (int)Math.Clamp((quota / 8) - (used * 3 / 32), TransactionBytes, HardLimits.MaxValueBytes)
            : HardLimits.MaxValueBytes;

    private Replica Replica => host.StartedReplica;

    /// <summary>The latest state on this node; null while it loads a snapshot.</summary>
    private KvView? View => Replica.View;

    /// <summary>
    /// Waits until this node has caught up as far as the read requires, and returns the state to read from.
    /// </summary>
    /// <param name="resumeOn">The thread on which the caller continues.</param>
    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    public async ValueTask<ReadOutcome> ReadAsync(
        ServiceCallContext call,
        ReadConstraints constraints,
        ContinuationThread resumeOn = ContinuationThread.ThreadPool
    )
    {
        long deadlineMs = DeadlineOf(call);
        RequestKind kind = constraints.IsStale ? RequestKind.StaleRead : RequestKind.Linearizable;
        if (await host.AdmitAsync(kind, deadlineMs, call.WaitsForLeader) is { } unavailable)
        {
            return ReadOutcome.Refused(unavailable);
        }

        bool awaitsRevision = constraints.MinRevision > (View?.Revision ?? 0);
        if (!constraints.IsStale)
        {
            // A read that waits for a future revision bypasses fair queuing, because it could use up part of the
            // concurrency limit for a long time.
            AdmissionTicket admission = awaitsRevision ? default : fairness.Admit(call, cost: 1, isWrite: false);
            if (admission.Queued is not null && !await admission.Queued)
            {
                return ReadOutcome.Refused(fairness.Explain(admission.Queued));
            }

            RefusalReason unsure = await Replica.ConfirmReadAsync(deadlineMs, resumeOn, call.WaitsForLeader);
            admission.End(hasSucceeded: unsure == RefusalReason.None);
            if (unsure != RefusalReason.None)
            {
                return RefuseRead(unsure, constraints);
            }
        }

        if (awaitsRevision)
        {
            RefusalReason behind = await Replica.WaitForRevisionAsync(constraints.MinRevision, deadlineMs);
            if (behind != RefusalReason.None)
            {
                return RefuseRead(behind, constraints);
            }
        }

        return TakeView(call, constraints);
    }

    /// <summary>
    /// A variant of <see cref="ReadAsync"/> for reads that may visit many keys. The caller resumes on the thread pool
    /// once fair queuing lets the scan run (see <see cref="FairQueuing.NextTimeSlice(in Caller)"/>).
    /// </summary>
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

    /// <summary>True if the caller may read a range at this moment, as far as this node knows.</summary>
    public bool MayStillRead(in ServiceCallContext call, KvRange range) =>
        permissions.PermissionsOf(call.Caller).MayRead(range);

    /// <summary>Deletes a range, and returns the deleted items. The caller must dispose of the outcome.</summary>
    public async ValueTask<ChangeOutcome> DeleteWithPreviousAsync(ServiceCallContext call, KvRange range)
    {
        using KvReader? before = Replica.OpenReader();
        return WithReader(await WriteAsync(call, new DeleteRangeCommand(range, wantsPrevious: true)), before);
    }

    /// <summary>Validates and proposes a command, and waits for its outcome.</summary>
    /// <param name="command">The command, including its conditions.</param>
    /// <param name="resumeOn">The thread on which the caller continues.</param>
    public ValueTask<ChangeOutcome> WriteAsync<TCommand>(
        ServiceCallContext call,
        TCommand command,
        ContinuationThread resumeOn = ContinuationThread.ThreadPool
    )
        where TCommand : IKvCommand, allows ref struct
    {
        if (Check(command) is { } refused)
        {
            return ValueTask.FromResult(new ChangeOutcome(default, refused));
        }

        ReadOnlyMemory<byte> encoded = command.Encode();
        bool isRange = typeof(TCommand) == typeof(DeleteRangeCommand);
        long longSeats = isRange ? RequestCost.RangeSeats : call.ExtraSeats;
        long seats = RequestCost.Estimate(KvCommand.UncompressedLength(encoded.Span)) + longSeats;
        if (longSeats > 0)
        {
            return ProposeLongAsync(call, encoded, seats, hasValues: false);
        }

        return ProposeAsync(call, encoded, seats, command.ValueBytes > 0, resumeOn);
    }

    /// <summary>Proposes a revert, and waits for its outcome. The caller has the client's turn for it.</summary>
    /// <param name="seats">The cost in fair queuing, from the revert's preview.</param>
    /// <param name="putBytes">
    /// What the restored values add to the store, from the preview. The command's length does not tell.
    /// </param>
    public ValueTask<ChangeOutcome> RevertAsync(
        ServiceCallContext call,
        RevertCommand command,
        long seats,
        long putBytes
    )
    {
        if (putBytes > 0 && quota.IsExceeded(putBytes))
        {
            return ValueTask.FromResult(RefuseWrite(RefusalReason.NodeQuota));
        }

        return ProposeLongAsync(call, command.Encode(), seats, hasValues: true, hasTurn: true);
    }

    /// <summary>
    /// Validates and executes a transaction. A read-only transaction is served like a read, without a log entry. The
    /// caller must dispose of the outcome.
    /// </summary>
    /// <param name="isStale">True to allow a read-only transaction to return stale data.</param>
    /// <param name="uncountedBytes">
    /// The bytes that do not count towards the size limit. etcd's API passes what our encoding may add to its request.
    /// </param>
    public async ValueTask<ChangeOutcome> TransactAsync(
        ServiceCallContext call,
        KvTransaction transaction,
        bool isStale = false,
        int uncountedBytes = 0
    )
    {
        if (Check(transaction) is { } refused)
        {
            return new ChangeOutcome(default, refused);
        }

        ReadOnlyMemory<byte> command = transaction.Encode();
        long bytes = KvCommand.UncompressedLength(command.Span);

        // Above the hard limit for values, every byte counts, so that the command still fits into a log entry.
        long countedBytes = bytes - (bytes <= HardLimits.MaxValueBytes ? uncountedBytes : 0);
        if (await CheckTransactionAsync(countedBytes) is { } tooLong)
        {
            return new ChangeOutcome(default, tooLong);
        }

        // A transaction with a fence goes through the log even if it only reads: the state machine checks the fence.
        if (!transaction.OnlyReads || call.Guard?.Lock is not null)
        {
            if (
                transaction.NeedsV20
                && await RequireV20Async(
                    call,
                    $"a transaction may have {KvTransaction.MaxOperationsBeforeV20} operations, and no unchangedSince"
                )
                    is { } tooNew
            )
            {
                return new ChangeOutcome(default, tooNew);
            }

            call.Audit?.NoteLeases(transaction);
            using KvReader? before = Replica.OpenReader();
            long seats = RequestCost.Estimate(transaction, bytes);
            bool hasValues = transaction.ValueBytes > 0;
            ChangeOutcome written =
                transaction.Ranges > 0
                    ? await ProposeLongAsync(call, command, seats + SeatsToCompare(transaction, before), hasValues)
                    : await ProposeAsync(call, command, seats, hasValues);
            return Audited(WithReader(written, before));
        }

        ReadConstraints constraints = new(IsStale: isStale) { ReadsKeys = true };
        using ReadOutcome read =
            transaction.Ranges > 0 ? await ScanAsync(call, constraints) : await ReadAsync(call, constraints);
        if (read.Problem is not null)
        {
            return new ChangeOutcome(default, read.Problem);
        }

        ReadOnlyTransaction reading = read.Reader!.Read(transaction);
        KvResult result;
        while (!reading.TryFinish(out result))
        {
            await fairness.NextTimeSlice(call);
        }

        AddToTotalCost(result);
        return Audited(WithReader(new ChangeOutcome(result, OutcomeMapper.OfResult(result)), read.Reader));

        ChangeOutcome Audited(ChangeOutcome outcome)
        {
            call.Audit?.Succeeded = outcome.Problem is null ? outcome.Result.Status == KvStatus.Done : null;
            return outcome;
        }
    }

    /// <summary>
    /// Checks a transaction's length. The limit is the maximum value size plus space for keys, but at least 4 MiB.
    /// </summary>
    /// <returns>Null if the transaction is within the limit.</returns>
    public async ValueTask<Problem?> CheckTransactionAsync(long bytes)
    {
        if (bytes <= TransactionBytes || await CheckValueAsync(bytes - TransactionOverheadBytes) is not { } refused)
        {
            return null;
        }

        return refused.Type != ProblemType.ValueTooLarge
            ? refused
            : new Problem(
                ProblemType.ValueTooLarge,
                $"The transaction is longer than {Math.Max(TransactionBytes, MaxValueBytes + TransactionOverheadBytes)} bytes. Split it."
            );
    }

    /// <summary>Changes the cluster's settings and reads them back.</summary>
    public async ValueTask<ReadOutcome> ChangeSettingsAsync(
        ServiceCallContext call,
        IReadOnlyList<KvSettingChange> changes
    )
    {
        call.Audit?.NoteAbout(string.Join(", ", changes.Select(change => $"{change.Setting.Name}={change.Value}")));
        if ((await WriteAsync(call, new SettingsCommand(changes))).Problem is { } refused)
        {
            return ReadOutcome.Refused(refused);
        }

        return await ReadBackSettingsAsync(call);
    }

    /// <summary>Reads the settings after a change. An error says that the change was made.</summary>
    public async ValueTask<ReadOutcome> ReadBackSettingsAsync(ServiceCallContext call)
    {
        ReadOutcome after = await ReadAsync(call, default);
        return after.Problem is null
            ? after
            : ReadOutcome.Refused(
                new Problem(
                    ProblemType.Timeout,
                    "The settings are changed, but this node could not read them back in time. Ask for them again."
                )
            );
    }

    /// <summary>
    /// Raises the revision above any revision that the clients' previous store could have issued, and compacts the
    /// shared history.
    /// </summary>
    /// <param name="aboveRevision">The last known revision of the store that the clients used before.</param>
    public async ValueTask<ChangeOutcome> BumpRevisionAsync(ServiceCallContext call, long aboveRevision)
    {
        ReadOutcome read = await ReadAsync(call, default);
        if (read.Problem is not null)
        {
            return new ChangeOutcome(default, read.Problem);
        }

        // Ignore the idempotency key: the new revision depends on the clock, so a retry would not match the original
        // command. A retry may raise the revision a second time, which is harmless.
        call = call with
        {
            Guard = call.Guard is { Lock: not null } guard ? guard with { OnceKey = null, Acknowledged = 0 } : null,
        };
        long? raised = RevisionBump.Above(Math.Max(aboveRevision, read.View!.Revision), host.UnixTimeMs);
        if (raised is not { } revision || revision > RevisionBump.MaxRequested)
        {
            return new ChangeOutcome(default, new Problem(ProblemType.InvalidRequest, RevisionBump.TooHigh));
        }

        return await WriteAsync(call, new BumpRevisionCommand(revision));
    }

    /// <summary>
    /// Checks a value's length before the value is received. The cluster's size limit may have been raised recently, so
    /// this node catches up with the leader before it rejects a value for exceeding that limit.
    /// </summary>
    /// <returns>Null if the value is not too long.</returns>
    public async ValueTask<Problem?> CheckValueAsync(long valueBytes)
    {
        if (valueBytes <= MaxValueBytes)
        {
            return null;
        }

        if (valueBytes <= HardLimits.MaxValueBytes)
        {
            RefusalReason unsure = await Replica.ConfirmReadAsync(host.DefaultDeadlineMs);
            if (unsure != RefusalReason.None)
            {
                return OutcomeMapper.BeforeWrite(unsure);
            }
        }

        return valueBytes <= MaxValueBytes ? null : ValueTooLong();
    }

    /// <summary>
    /// If parts of the result must still be read from the store (deferred parts), attaches a reader for them.
    /// </summary>
    /// <param name="before">
    /// A reader that was opened before the command was proposed. The open reader keeps the data in memory until the
    /// result has been read.
    /// </param>
    private ChangeOutcome WithReader(in ChangeOutcome outcome, KvReader? before)
    {
        if (outcome.Problem is not null || !outcome.Result.HasDeferred)
        {
            return outcome;
        }

        // Without a reader, the result is lost although the write was applied. LimitTo(0) yields the status for that.
        return Replica.OpenReader(continued: before) is { } reader
            ? outcome with
            {
                Reader = reader,
            }
            : outcome with
            {
                Problem = OutcomeMapper.OfResult(outcome.Result.LimitTo(0)),
            };
    }

    /// <summary>
    /// Refuses a command that would stop a node of the previous release. The upgrade may just have been finalized, so
    /// this node catches up first.
    /// </summary>
    /// <param name="restriction">Says what holds until then.</param>
    public async ValueTask<Problem?> RequireV20Async(ServiceCallContext call, string restriction)
    {
        if (View?.Rules >= RulesVersion.V20)
        {
            return null;
        }

        ReadOutcome read = await ReadAsync(call, default);
        return read.Problem is not null || read.View!.Rules >= RulesVersion.V20
            ? read.Problem
            : new Problem(ProblemType.InvalidRequest, $"Until you run kvctl upgrade finalize, {restriction}.");
    }

    private Problem? Check<TCommand>(in TCommand command)
        where TCommand : IKvCommand, allows ref struct
    {
        if (!command.HasValidKeys)
        {
            return new Problem(
                ProblemType.InvalidKey,
                $"A key is empty or too long: it must have 1 to {HardLimits.MaxKeyBytes} bytes."
            );
        }

        // The state machine checks the cluster's lower limit, because this node's copy of it may be stale.
        return command.ValueBytes <= MaxValueBytesInMemory ? null : ValueTooLong();
    }

    /// <summary>
    /// The extra seats for the keys that a transaction compares. A write's cost is known only once it is applied, but
    /// many costly comparisons must not run at once. Deletes need none, because each key is deleted only once.
    /// </summary>
    private static long SeatsToCompare(KvTransaction transaction, KvReader? reader)
    {
        if (reader is null)
        {
            return 0;
        }

        // Count only the first ranges. A transaction with more already takes thousands of seats for their number.
        return RequestCost.SeatsOf(transaction.ComparedRanges.Take(MaxCountedRanges).Sum(reader.CountLatest));
    }

    private void AddToTotalCost(in KvResult result)
    {
        if (result.Cost > 0)
        {
            Interlocked.Add(ref _totalCost, result.Cost);
        }
    }

    /// <summary>
    /// Like <see cref="ProposeAsync"/>, but first waits behind the client's other long work, and charges the client
    /// afterwards.
    /// </summary>
    private async ValueTask<ChangeOutcome> ProposeLongAsync(
        ServiceCallContext call,
        ReadOnlyMemory<byte> unguarded,
        long seats,
        bool hasValues,
        bool hasTurn = false
    )
    {
        // The wait counts towards the request's timeout.
        call = call with { DeadlineMs = DeadlineOf(call) };
        AdmissionTicket turn = hasTurn ? default : fairness.AdmitLongWrite(call, seats);
        if (turn.Queued is not null && !await turn.Queued)
        {
            return new ChangeOutcome(default, fairness.Explain(turn.Queued));
        }

        // A write that times out may still be applied, so it pays its estimate.
        long cost = seats * RequestCost.CostPerSeat;
        long startedMs = host.Clock.NowMs;
        try
        {
            if (seats >= FairQueuing.LargeWriteSeats && await WaitForLargeWritesAsync(call) is { } unsure)
            {
                cost = 0;
                return RefuseWrite(unsure);
            }

            ChangeOutcome outcome = await ProposeAsync(call, unguarded, seats, hasValues);
            if (outcome.Problem?.Type != ProblemType.Timeout)
            {
                cost = outcome.Result.Cost;
            }

            return outcome;
        }
        finally
        {
            fairness.EndLongWrite(call.Caller, turn, cost, host.Clock.NowMs - startedMs);
        }
    }

    /// <summary>
    /// Lets the large writes through other nodes finish first, or small writes would wait for all of them in a row.
    /// </summary>
    /// <remarks>
    /// Two nodes that have waited for the same write would go on together. So each pauses for up to half of its wait,
    /// at random, and looks again, as non-persistent CSMA does (Kleinrock and Tobagi, 1975).
    /// </remarks>
    /// <returns>Null if the write may be proposed.</returns>
    private async ValueTask<RefusalReason?> WaitForLargeWritesAsync(ServiceCallContext call)
    {
        byte[] lots = new byte[LooksBeforeLargeWrite];
        host.Machine.FillRandom(lots);
        long waitedMs = 0;
        foreach (byte lot in lots)
        {
            await Task.Delay(TimeSpan.FromMilliseconds(waitedMs / 2 * lot / byte.MaxValue), host.Time);
            long startedMs = host.Clock.NowMs;
            RefusalReason unsure = await Replica.ConfirmReadAsync(
                DeadlineOf(call),
                waitsForLeader: call.WaitsForLeader
            );
            if (unsure != RefusalReason.None)
            {
                return unsure;
            }

            waitedMs = host.Clock.NowMs - startedMs;
        }

        return null;
    }

    /// <summary>
    /// Checks a command, proposes it, and waits for its outcome. A usual write is suspended only once, at the end.
    /// </summary>
    /// <param name="unguarded">
    /// The encoded command, still without the caller's credential, idempotency key and fence.
    /// </param>
    /// <param name="seats">The estimated cost in fair queuing.</param>
    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    private async ValueTask<ChangeOutcome> ProposeAsync(
        ServiceCallContext call,
        ReadOnlyMemory<byte> unguarded,
        long seats,
        bool hasValues,
        ContinuationThread resumeOn = ContinuationThread.ThreadPool
    )
    {
        // Both waits count towards the request's timeout.
        call = call with { DeadlineMs = DeadlineOf(call) };
        if (await host.AdmitAsync(RequestKind.Linearizable, call.DeadlineMs, call.WaitsForLeader) is { } unavailable)
        {
            return new ChangeOutcome(default, unavailable);
        }

        if (
            call.Guard?.Message is not null
            && await RequireV20Async(call, "a write cannot have a message") is { } tooNew
        )
        {
            return new ChangeOutcome(default, tooNew);
        }

        AdmissionTicket admission = fairness.Admit(call, seats, isWrite: true);
        if (admission.Queued is not null && !await admission.Queued)
        {
            return new ChangeOutcome(default, fairness.Explain(admission.Queued));
        }

        bool isApplied = false;
        long extraCost = 0;
        try
        {
            // Enforcing the node's quota may make the cluster read-only, so only a permitted write may trigger it.
            if (
                hasValues
                && quota.IsExceeded(unguarded.Length)
                && MayPropose(call.Caller, unguarded)
                && await quota.EnforceAsync(unguarded.Length)
            )
            {
                return RefuseWrite(RefusalReason.NodeQuota);
            }

            // The state machine checks the credential and its permissions again when it applies the command.
            ReadOnlyMemory<byte> command = GuardedCommand.Encode(call.Caller.CredentialOn(View), unguarded, call.Guard);
            RecordKeys(call, command.Span, unguarded.Span);
            if (call.Caller.IsAuthenticated && !MayPropose(call.Caller, command))
            {
                // Catch up before refusing, because this node may not know a new permission or the extension of a login
                // yet.
                RefusalReason unsure = await Replica.ConfirmReadAsync(DeadlineOf(call));
                if (unsure != RefusalReason.None)
                {
                    return RefuseWrite(unsure);
                }

                command = GuardedCommand.Encode(call.Caller.CredentialOn(View), unguarded, call.Guard);
                if (!MayPropose(call.Caller, command))
                {
                    return Deny(call);
                }
            }

            if (KvCommand.UncompressedLength(command.Span) > Replica.MaxCommandBytes)
            {
                return new ChangeOutcome(
                    default,
                    new Problem(
                        ProblemType.ValueTooLarge,
                        $"The keys and values together are longer than a log entry, which has {Replica.MaxCommandBytes} bytes. Shorten the key or the value."
                    )
                );
            }

            ProposalOutcome written = await Replica.WriteAsync(command, call.DeadlineMs, resumeOn, call.WaitsForLeader);
            isApplied = written.Certainty == WriteCertainty.Applied;
            extraCost = RequestCost.SeatsOf(written.Result.Cost);
            AddToTotalCost(written.Result);
            return OutcomeOf(call, written);
        }
        finally
        {
            admission.End(isApplied, extraCost);
        }
    }

    /// <summary>Refuses a write as the state machine would.</summary>
    private ChangeOutcome Deny(in ServiceCallContext call)
    {
        bool hasAccount = permissions.PermissionsOf(call.Caller).IsAuthenticated;
        KvResult denied = new(hasAccount ? KvStatus.Forbidden : KvStatus.Unauthenticated, View?.Revision ?? 0);
        return OutcomeOf(call, new ProposalOutcome(WriteCertainty.Applied, RefusalReason.None, denied));
    }

    private static ChangeOutcome OutcomeOf(in ServiceCallContext call, in ProposalOutcome written)
    {
        bool hasLoginEnded = written.Result.Status == KvStatus.Unauthenticated && call.Caller.IsAuthenticated;
        Problem? problem = hasLoginEnded ? Authorizer.LoginEnded() : OutcomeMapper.OfWrite(written);
        call.Audit?.NoteWrite(written.Result, problem);
        return new ChangeOutcome(written.Result, problem);
    }

    private static ChangeOutcome RefuseWrite(RefusalReason reason) => new(default, OutcomeMapper.BeforeWrite(reason));

    /// <summary>
    /// Reports a command's keys to the audit log and the traffic sampler. Only the audit log is told of the fence's
    /// lock.
    /// </summary>
    private void RecordKeys(in ServiceCallContext call, ReadOnlySpan<byte> guarded, ReadOnlySpan<byte> unguarded)
    {
        if (call.Audit is { } audit)
        {
            KvCommand.VisitKeys(guarded, audit.Note);
        }

        if (traffic.Sample(call.Caller, isWrite: true) is { } observer)
        {
            KvCommand.VisitKeys(unguarded, observer);
        }
    }

    private bool MayPropose(in Caller caller, ReadOnlyMemory<byte> command) =>
        KvCommand.IsAllowed(command.Span, permissions.PermissionsOf(caller));

    /// <summary>A call's deadline, in milliseconds on the node's clock.</summary>
    public long DeadlineOf(in ServiceCallContext call) => call.DeadlineFrom(host.Clock.NowMs, settings);

    private ReadOutcome RefuseRead(RefusalReason reason, in ReadConstraints constraints)
    {
        long revision = View?.Revision ?? 0;
        return ReadOutcome.Refused(
            reason == RefusalReason.TimedOut && constraints.MinRevision > revision
                ? new Problem(
                    ProblemType.Timeout,
                    $"This node did not reach revision {constraints.MinRevision} in time; it is at {revision}. Ask another node, or try again."
                )
                : OutcomeMapper.OfRead(reason)!
        );
    }

    private Problem ValueTooLong() =>
        new(
            ProblemType.ValueTooLarge,
            MaxValueBytes < View?.Limits.MaxValueBytes
                ? $"The value is longer than {MaxValueBytes} bytes, which is what fits beside the stored data (--max-memory)."
                : $"The value is longer than {MaxValueBytes} bytes (the cluster's setting valueBytesMax)."
        );

    /// <summary>
    /// Takes the state that a read sees, restricted to the caller's permissions, and checks the read's constraints.
    /// </summary>
    private ReadOutcome TakeView(in ServiceCallContext call, in ReadConstraints constraints)
    {
        // The staleness of a linearizable read is reported as -1.
        long stalenessMs = -1;
        if (constraints.IsStale)
        {
            // Read the FreshAsOfMs timestamp first and the view second, so that the response never understates the age
            // of the data.
            long freshAsOfMs = Replica.Status.FreshAsOfMs;
            stalenessMs = freshAsOfMs < 0 ? ReadOutcome.UnknownAge : Math.Max(0, host.Clock.NowMs - freshAsOfMs);
        }

        KvReader? reader = constraints.ReadsKeys ? Replica.OpenReader() : null;
        KvView? view = constraints.ReadsKeys ? reader?.View : View;
        Problem? problem = null;

        // The audit log and the traffic sampler learn a read's keys by observing its permission checks. So for them,
        // the view is restricted even if authentication is off.
        Action<KvRange, KeyAccess>? sample = traffic.Sample(call.Caller, isWrite: false);
        Action<KvRange, KeyAccess>? observer = constraints is { ReadsKeys: true, IsInspection: false } ? sample : null;
        if (view?.Table<AuthView>() is { } rules && (rules.IsEnabled || call.Audit is not null || observer is not null))
        {
            AccountPermissions granted = call.Caller.PermissionsBy(rules, host);
            if (observer is not null)
            {
                granted = granted.WithObserver(observer);
            }

            problem = permissions.Check(call, rules);
            view = view.For(call.Audit is { } audit ? granted.WithObserver(audit.Note) : granted);
            reader?.Restrict(view);
        }

        problem ??= ViewCheck.Check(view, constraints, stalenessMs);
        long revision = constraints.Revision ?? view?.Revision ?? 0;
        if (problem is null && constraints.At is { } at)
        {
            problem = MomentResolver.Resolve(
                reader!,
                constraints.Range,
                at,
                host.Time.GetUtcNow(),
                constraints.IsStale,
                out revision
            );
        }

        if (problem is not null)
        {
            reader?.Dispose();
            return new ReadOutcome(view, problem) { Revision = revision, StalenessMs = stalenessMs };
        }

        call.Audit?.Revision = revision;
        return new ReadOutcome(view, null)
        {
            Revision = revision,
            StalenessMs = stalenessMs,
            Reader = reader,
        };
    }
}
