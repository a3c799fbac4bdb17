using System.Diagnostics;
using RaftStore.Client;
using RaftStore.Contracts;
using RaftStore.Kvctl.Sessions;
using RaftStore.Kvctl.Terminal;
using RaftStore.Verification;
using RaftStore.Verification.Operations;

namespace RaftStore.Kvctl.Check;

/// <summary>
/// One run of <c>kvctl check</c>: runs clients and faults, heals the faults, and checks the recorded history.
/// </summary>
/// <remarks>
/// Four things run at once: the workers, which read and write keys and record the history; the coordination clients,
/// which use leases, sessions, locks and a quota; the watches; and the fault driver. When the time is up, the run
/// compares the nodes' states and checks what each part recorded. A violation decides the verdict. A "problem" is a
/// line for the report. A fault that could not be injected or healed is one, and also keeps the run from passing.
/// </remarks>
internal sealed class CheckRun(Session session, CheckRunOptions options, CheckMembers members)
{
    /// <summary>The history's timestamps are in microseconds.</summary>
    public const long UnitsPerSecond = 1_000_000;

    /// <summary>The timeout for deleting the run's keys and revoking its leases.</summary>
    private static readonly TimeSpan CleanupTimeout = TimeSpan.FromSeconds(30);

    private readonly Stopwatch _clock = new();
    private readonly LeaderHistory _leaders = new();

    /// <summary>The revocations of leases. They start when the clients stop, and the cleanup awaits them.</summary>
    private readonly List<Task> _revocations = [];
    private bool _hasQuota;

    /// <summary>
    /// Runs the check. Always ends the faults, revokes the leases and deletes the keys and the quota before it returns.
    /// </summary>
    public async Task<CheckSummary> RunAsync(CancellationToken cancellationToken)
    {
        // Test the user's write permission by deleting the run's prefix, which is still empty.
        await DeletePrefixAsync(cancellationToken);
        NodeConnection[] connections =
        [
            .. members.Nodes.Select(node => new NodeConnection(
                node,
                _clock,
                options.RequestTimeout,
                options.Tls,
                options.Authorization
            )
            {
                Leaders = _leaders,
                ReadsStale = session.Consistency == ReadConsistency.Stale,
            }),
        ];
        try
        {
            await RequireFaultInjectionAsync(connections, cancellationToken);
            return await CheckAsync(connections, cancellationToken);
        }
        finally
        {
            await Task.WhenAll(_revocations.Append(DeleteKeysAsync()).Append(DeleteQuotaAsync()));
            foreach (NodeConnection connection in connections)
            {
                connection.Dispose();
            }
        }
    }

    private async Task<CheckSummary> CheckAsync(NodeConnection[] connections, CancellationToken cancellationToken)
    {
        DateTime started = DateTime.UtcNow;
        NodeStatus? status = await connections[0].GetAsync("/v1/status", ApiJson.Default.NodeStatus, cancellationToken);
        _hasQuota = await TrySetQuotaAsync(cancellationToken);
        CheckContext load = new(options, connections, _clock);
        CoordinationCheck coordination = new(options, load, _hasQuota);
        CheckWorker[] workers =
        [
            .. Enumerable.Range(1, options.Clients).Select(number => new CheckWorker(options, load, number)),
        ];
        using FaultDriver faults = new(options, connections, session.Client, _clock, session.Io.Error);
        using WatchChecks watch = new(session, options.Prefix, members.Nodes);
        await watch.BeginAsync(cancellationToken);
        long durationUs = await RunLoadAsync(load, workers, coordination, faults, cancellationToken);

        // Revoke the leases first: any open lease adds a log entry every second, and states can be compared only while
        // the log is idle.
        _revocations.AddRange(coordination.OpenLeases.Select(RevokeAsync));
        if (faults.Refusal is { } refusal)
        {
            throw new UsageException(refusal);
        }

        // If the run was interrupted, the history recorded so far is still checked.
        List<string> problems = [.. faults.Problems];
        if (cancellationToken.IsCancellationRequested)
        {
            problems.Add($"interrupted after {durationUs / UnitsPerSecond} s");
            session.Note("check: interrupted; checking what was recorded so far");
        }

        if (load.IsFull)
        {
            problems.Add(
                $"ended after {durationUs / UnitsPerSecond} s with {options.MaxOperations} operations. To run longer, lower --rate or raise --max-operations"
            );
        }

        // After Ctrl-C the token is already cancelled, so only a shorter timeout limits the final checks.
        bool wasInterrupted = cancellationToken.IsCancellationRequested;
        var finalCheck = new FinalStateCheck(session.Io.Error, connections);
        StateComparison states = await finalCheck.RunAsync(
            workers[0],
            options.Keys,
            wasInterrupted ? FinalStateCheck.MaxInterruptedTime : FinalStateCheck.MaxTime,
            wasInterrupted ? CancellationToken.None : cancellationToken
        );
        problems.AddRange(finalCheck.Problems);
        Operation[] history =
        [
            .. workers.SelectMany(worker => worker.History).OrderBy(operation => operation.InvokedAt),
        ];
        IReadOnlyList<string> watchErrors = await watch.EndAsync(
            history,
            wasInterrupted ? TimeSpan.FromSeconds(2) : FinalStateCheck.MaxTime
        );
        problems.AddRange([.. watchErrors, .. watch.Problems]);

        // The flood fault adds its own findings to those of the coordination clients.
        CoordinationResult coordinated = await faults.Flood.EvaluateAsync(session.Client, coordination.Evaluate());
        session.Note($"check: looking for an order that explains all {history.Length} operations");
        CheckResult result = LinearizabilityChecker.Check(
            history,
            new CheckOptions { UnitsPerSecond = UnitsPerSecond }
        );
        if (session.Consistency == ReadConsistency.Stale && StaleReads.FindOldest(history, UnitsPerSecond) is { } stale)
        {
            result = result with { Verdict = Verdict.NotLinearizable, Violations = [stale] };
        }

        return new CheckSummary
        {
            Options = options,
            Nodes = members.Nodes,
            Skipped = members.Skipped,
            Version = status?.Version,
            StartedUtc = started,
            DurationUs = durationUs,
            History = history,
            Faults = faults.Spans,
            HasFailedFaults = faults.Problems.Any(),
            Leaders = [.. _leaders.All.Where(leadership => leadership.FromUs < durationUs)],
            Result = result,
            States = states.Without(members.Skipped),
            IsWatchWrong = watchErrors.Count > 0,
            WatchedChanges = watch.Count,
            Coordination = coordinated,
            Problems = problems,
        }.WithGap();
    }

    /// <summary>Runs the clients and the faults for the requested time.</summary>
    /// <returns>The actual duration, in microseconds.</returns>
    private async Task<long> RunLoadAsync(
        CheckContext load,
        CheckWorker[] workers,
        CoordinationCheck coordination,
        FaultDriver faults,
        CancellationToken cancellationToken
    )
    {
        long durationUs = 0;
        using var endEarly = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, faults.Aborted);
        using var stopClients = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        using var stopFaults = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        using var stopProgress = new CancellationTokenSource();
        load.OnFull = endEarly.Cancel;
        _clock.Start();
        Task progress = ShowProgressAsync(load, faults, stopProgress.Token);
        Task working = Task.WhenAll(
            workers.Select(worker => Task.Run(() => worker.RunAsync(stopClients.Token), CancellationToken.None))
        );
        Task coordinating = coordination.RunAsync(stopClients.Token);
        Task injecting = options.Faults.Count == 0 ? Task.CompletedTask : faults.RunAsync(stopFaults.Token);
        try
        {
            // A full history ends this wait early, and so does a first fault that cannot be injected.
            await CheckContext.DelayAsync(options.Duration, endEarly.Token);
            durationUs = NodeConnection.NowUs(_clock);
        }
        finally
        {
            // Heal the faults before stopping the clients, so that the history includes the recovery.
            await stopFaults.CancelAsync();
            await injecting;

            // The time for healing counts too, unless a full history has already stopped the clients.
            if (!load.IsFull)
            {
                durationUs = NodeConnection.NowUs(_clock);
            }

            await stopClients.CancelAsync();
            await Task.WhenAll(working, coordinating);
            load.OnFull = null;
            await stopProgress.CancelAsync();
            await progress;
        }

        return durationUs;
    }

    /// <returns>
    /// False if the quota cannot be set, for example without the permission <c>settings</c>. If no quota could be set,
    /// the report says that quotas were not checked.
    /// </returns>
    private async Task<bool> TrySetQuotaAsync(CancellationToken cancellationToken)
    {
        try
        {
            string prefix = CoordinationCheck.QuotaPrefixOf(options);
            await session.Client.Maintenance.SetQuotaAsync(
                prefix,
                QuotaWorker.MaxBytesOf(prefix),
                cancellationToken: cancellationToken
            );
            return true;
        }
        catch (RaftStoreException failure) when (failure.Outcome == WriteOutcome.NotApplied)
        {
            return false;
        }
    }

    private async Task RequireFaultInjectionAsync(NodeConnection[] connections, CancellationToken cancellationToken)
    {
        foreach (NodeConnection connection in options.NeedsFaultInjection ? connections : [])
        {
            try
            {
                await session.Client.Faults.GetAsync(connection.Node.Endpoint, cancellationToken);
            }
            catch (RaftStoreException failure) when (failure.Status == 404)
            {
                throw new UsageException(
                    $"--chaos partition, oneway, delay, grey, stall, reset and zone need nodes that were started with --enable-fault-injection, and "
                        + $"{connection.Node.Name} was not"
                );
            }
        }
    }

    private async Task ShowProgressAsync(CheckContext load, FaultDriver faults, CancellationToken stop)
    {
        long before = 0;
        while (!stop.IsCancellationRequested)
        {
            await CheckContext.DelayAsync(TimeSpan.FromSeconds(1), stop);
            long done = load.Done;
            await session.Io.Error.WriteLineAsync(
                $"{_clock.Elapsed.TotalSeconds, 5:0} s {done - before, 6} op/s   {done} succeeded, {load.NotApplied} refused, {load.Unknown} without "
                    + $"a response{(faults.Now is { } now ? "   " + now : string.Empty)}",
                CancellationToken.None
            );
            before = done;
        }
    }

    private Task DeletePrefixAsync(CancellationToken cancellationToken) =>
        session.Client.DeleteRangeAsync(KeyRange.Prefix(Session.KeyBytes("prefix", options.Prefix)), cancellationToken);

    private Task DeleteKeysAsync() =>
        options.KeepsKeys
            ? Task.CompletedTask
            : CleanUpAsync(
                DeletePrefixAsync,
                $"check: some keys under {options.Prefix} remain; delete them with kvctl del --prefix {options.Prefix}"
            );

    private Task DeleteQuotaAsync()
    {
        string prefix = CoordinationCheck.QuotaPrefixOf(options);
        return !_hasQuota
            ? Task.CompletedTask
            : CleanUpAsync(
                limit => session.Client.Maintenance.DeleteQuotaAsync(prefix, limit),
                $"check: a quota remains; delete it with kvctl quota delete {prefix}"
            );
    }

    private Task RevokeAsync(long lease) =>
        CleanUpAsync(
            limit => session.Client.Leases.RevokeAsync(lease, limit),
            $"check: lease {lease} remains; it ends by itself within ten minutes"
        );

    private async Task CleanUpAsync(Func<CancellationToken, Task> removeAsync, string noteIfFailed)
    {
        using var limit = new CancellationTokenSource(CleanupTimeout);
        while (true)
        {
            try
            {
                await removeAsync(limit.Token);
                return;
            }
            catch (RaftStoreException exception) when (exception.Code == RaftStoreErrorCode.NotFound)
            {
                // An earlier attempt has already removed the quota.
                return;
            }
            catch (Exception exception) when (exception is RaftStoreException or OperationCanceledException)
            {
                // A cluster may need a moment to recover after the faults have ended.
                if (limit.IsCancellationRequested)
                {
                    session.Note(noteIfFailed);
                    return;
                }
            }

            await CheckContext.DelayAsync(TimeSpan.FromMilliseconds(500), limit.Token);
        }
    }
}
