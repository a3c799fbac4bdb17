using Grpc.Core;
using RaftStore.Etcd;
using RaftStore.Kvctl.Migration;
using RaftStore.Kvctl.Sessions;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.Mirroring;

/// <summary><c>kvctl mirror</c>: continuously replicates a prefix to another cluster. Subcommands let the user inspect, verify, promote or reset the mirrored
/// copy.</summary>
internal sealed class MirrorCommand
{
    private static readonly TimeSpan ReportPeriod = TimeSpan.FromSeconds(1);

    /// <summary>The number of report periods between status lines while the copy is consistent and text output goes to a file or pipe.</summary>
    private const int QuietReports = 10;

    private readonly SourceOptions _source = new();

    private readonly TextOption _prefix = new("--prefix", "PREFIX", "The keys that begin with this; '' for all keys. Required.") { Recursive = true };

    private delegate Task<int> Handler(Session session, MirroredPrefix? source, MirrorDestination destination, CancellationToken cancellationToken);

    private static long NowMs => TimeProvider.System.GetUtcNow().ToUnixTimeMilliseconds();

    public static Command Create()
    {
        MirrorCommand mirror = new();
        var split = new FlagOption("--allow-split",
            "If the mirror must catch up by more than fits into one transaction (at most 16 MiB), mark the destination incomplete and copy "
            + "again, instead of stopping.");
        var metrics = new TextOption("--metrics-listen", "URL", "Serve the lag to Prometheus here, without TLS or login.");
        var command = new Command(
            "mirror",
            "Keeps a copy of a prefix in another cluster. Follows it from the cluster in --from into the cluster in --endpoints or --context, until you stop "
            + "it. It keeps each transaction whole, resumes exactly after a crash, and prints its lag. Exits with 3 if it needs a decision, for example "
            + "because somebody else wrote to the copy.")
        { mirror._prefix, split, metrics, mirror.CreateStatus(), mirror.CreateVerify(), mirror.CreatePromote(), mirror.CreateReset() };
        command.AddRecursive(mirror._source.All);

        return mirror.Handle(command, (session, source, destination, cancellationToken) =>
        {
            MirrorOptions options = new($"{Guid.NewGuid():n}", split.GetValue(session)) { Note = line => session.Note($"mirror: {line}") };
            return RunAsync(session, new PrefixMirror(Require(source), destination, options), destination.Prefix, metrics.GetValue(session),
                cancellationToken);
        });
    }

    private static MirroredPrefix Require(MirroredPrefix? source) => source ?? throw new UsageException("name the source with --from or --from-context");

    private static ValueTask<KeyValue?> FirstKeyAsync(MirrorDestination destination, CancellationToken cancellationToken) =>
        destination.ListAsync(destination.Range.ToRequest(keysOnly: true), cancellationToken).FirstOrDefaultAsync(cancellationToken);

    private static void Print(Session session, MirrorStatus status) => session.Print((session.IsJson ? status.ToJson() : status.ToText()) + "\n");

    private static async Task<int> RunAsync(Session session, PrefixMirror mirror, byte[] prefix, string? metricsUrl, CancellationToken cancellationToken)
    {
        using MetricsListener? metrics = metricsUrl is null ? null : new MetricsListener(metricsUrl);
        using var end = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        Task reporting = Task.WhenAll(
            ReportAsync(), mirror.RefreshStatusAsync(end.Token), metrics?.RunAsync(() => Status().ToMetrics(), end.Token) ?? Task.CompletedTask);
        try
        {
            await mirror.RunAsync(cancellationToken);
        }
        catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested)
        {
            session.Note("mirror: stopped; the same command continues from the checkpoint");
        }
        finally
        {
            await end.CancelAsync();
            await reporting.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            await mirror.DisposeAsync();
        }

        return ExitCode.Ok;

        MirrorStatus Status() => new(prefix, mirror.Status, NowMs);

        async Task ReportAsync()
        {
            using PeriodicTimer ticks = new(ReportPeriod);
            string? shown = null;
            for (long tick = 1; await ticks.WaitForNextTickAsync(end.Token); tick++)
            {
                MirrorStatus status = Status();
                if (session.IsJson || session.Io.IsOutputTerminal || status.State != shown || !status.IsConsistent || tick % QuietReports == 0)
                {
                    Print(session, status);
                    shown = status.State;
                }
            }
        }
    }

    private Command CreateStatus()
    {
        var maxLag = new DurationOption("--max-lag", "Exit with 6 unless the copy is consistent and this recent.");
        var wait = new DurationOption(
            "--wait", "First wait up to this long until the copy has every write that the source has acknowledged so far; else exit with 6. Needs --from.");
        var command = new Command("status", "Shows a mirror's state and lag, from any machine. It reads the checkpoint in the destination. With --from, it "
            + "also reads the source's revision. Exits with 1 if the prefix is not mirrored, and with 6 if the copy has diverged.")
        { maxLag, wait };
        return Handle(command, async (session, source, destination, cancellationToken) =>
        {
            TimeSpan? limit = maxLag.GetValue(session);
            if (wait.GetValue(session) is { } time)
            {
                await MirrorCutover.CatchUpAsync(Require(source), destination, time, cancellationToken);
            }

            MirrorCheckpoint checkpoint = (await MirrorCutover.RequireAsync(destination, cancellationToken)).Checkpoint;
            try
            {
                if (source is not null && !checkpoint.IsPromoted)
                {
                    ResponseHeader there = await source.ProbeAsync(cancellationToken);
                    MirrorStatus.CheckSource(checkpoint, there);
                    checkpoint = checkpoint with { SourceRevision = there.Revision, ProbedAtMs = NowMs };
                }
            }
            catch (EtcdException e) when (PrefixMirror.IsTransient(e))
            {
                session.Note($"mirror status: {e.Message}");
                checkpoint = (await MirrorCutover.RequireAsync(destination, cancellationToken)).Checkpoint;
            }

            MirrorStatus status = new(destination.Prefix, checkpoint, NowMs);
            Print(session, status);
            (await ProtectionCheck.WarningsAsync(checkpoint.SourceProtections, destination.Store, cancellationToken)).ForEach(session.Note);
            bool isOk = limit is null ? !status.HasDiverged : status.IsConsistent && status.LagSeconds <= limit.Value.TotalSeconds;
            return isOk ? ExitCode.Ok : ExitCode.CheckFailed;
        });
    }

    private Command CreateVerify() => Handle(
        new Command("verify", "Compares every key of the copy with the source at the mirrored revision. Writers and the mirror may keep running. Exits with 6 "
            + "if keys differ."),
        async (session, source, destination, cancellationToken) =>
        {
            MirrorComparison result = await MirrorCutover.CompareAsync(Require(source), destination, isIdle: false, cancellationToken);
            result.Examples.ForEach(session.Note);
            session.Print(new(result.Revision, result.Keys, result.Different), MirrorJson.Default.MirrorComparisonOutput,
                $"{TextFormat.Count(result.Keys, "key")} compared at the source's revision {result.Revision}; {result.Different} differ\n");
            return result.Different == 0 ? ExitCode.Ok : ExitCode.CheckFailed;
        });

    private Command CreatePromote()
    {
        var wait = new DurationOption("--wait", "With --from: how long to wait for the mirror to catch up.", "1m");
        var force = new FlagOption("--force", "Promote even if the copy is incomplete or empty.");
        var keep = new FlagOption("--keep-revision",
            "Do not raise the destination's revision, and keep its history. Clients must then forget the source's revisions and fencing tokens.");
        var yes = new YesOption();
        var command = new Command("promote", "Ends the mirror for good, so that clients can write to the copy. With --from, it first waits until the mirror "
            + "has caught up, compares all keys, and checks that the writers have stopped. Without --from, writes that were not mirrored are lost. Keys with "
            + "a lease begin to expire. The destination's revision is raised above the source's, and its whole history is compacted.")
        { wait, force, keep, yes };
        return Handle(command, async (session, source, destination, cancellationToken) =>
        {
            MirrorCheckpoint checkpoint = (await MirrorCutover.RequireAsync(destination, cancellationToken)).Checkpoint;
            bool compacts = checkpoint.State != MirrorState.Promoted && !keep.GetValue(session);
            if (compacts && !await yes.ConfirmHistoryLossAsync(session, "the destination's whole history", cancellationToken))
            {
                return ExitCode.NotFound;
            }

            if (source is not null && checkpoint.State != MirrorState.Promoted)
            {
                TimeSpan timeout = wait.GetRequiredValue(session);
                if (await MirrorCutover.CompareIdleAsync(source, destination, timeout, cancellationToken) is { Different: > 0 and var different } result)
                {
                    result.Examples.ForEach(session.Note);
                    string advice = !checkpoint.IsPromoted ? "" : ". An earlier attempt has fenced the mirror. To copy the source again, run "
                        + "kvctl mirror reset and start the mirror. To keep the destination's keys, promote without --from";
                    throw new MirrorException(
                        $"nothing was promoted: the clusters differ in {TextFormat.Count(different, "key")}{advice}", ExitCode.CheckFailed);
                }
            }

            if (!checkpoint.IsPromoted && !force.GetValue(session) && await FirstKeyAsync(destination, cancellationToken) is null)
            {
                throw new MirrorException("nothing was promoted: the copy has no keys. Check --prefix and kvctl mirror status, or add --force");
            }

            if (checkpoint.State != MirrorState.Promoted)
            {
                Protections protections = source is null ? checkpoint.SourceProtections : await ProtectionCheck.ReadAsync(source.Store, cancellationToken);
                (await ProtectionCheck.WarningsAsync(protections, destination.Store, cancellationToken)).ForEach(session.Note);
                bool isIncomplete = checkpoint.State is MirrorState.Reset or MirrorState.Copying;
                checkpoint = await MirrorCutover.PromoteAsync(destination, force.GetValue(session), fenced =>
                {
                    if (source is null)
                    {
                        session.Note(isIncomplete ? "the copy was incomplete, so any key may be missing or outdated"
                            : $"the source's writes after {DateTimeOffset.FromUnixTimeMilliseconds(fenced.SyncedAtMs):u} may be missing");
                    }

                    return keep.GetValue(session) ? Task.CompletedTask : RaiseRevisionAsync(session, fenced, cancellationToken);
                }, session.Note, cancellationToken);
            }

            Print(session, new MirrorStatus(destination.Prefix, checkpoint, NowMs));
            return ExitCode.Ok;
        });
    }

    private static async Task RaiseRevisionAsync(Session session, MirrorCheckpoint fenced, CancellationToken cancellationToken)
    {
        long last = Math.Max(fenced.Revision, fenced.SourceRevision);
        try
        {
            long revision = await session.Client.Maintenance.BumpRevisionAsync(last, cancellationToken);
            session.Note($"revisions continue from {revision}, and all earlier ones are compacted");
        }
        catch (Client.RaftStoreException refused) when (refused.IsDenied)
        {
            throw new MirrorException(
                "the mirror is fenced, but raising the revision needs the permission 'settings'. Run the command again with it, or add --keep-revision",
                ExitCode.Denied);
        }
        catch (Client.RaftStoreException refused) when (refused.Status == 404)
        {
            session.Note($"warning: the destination cannot raise its revision above the source's {last}, as a running etcd cannot. Its revisions and fencing "
                + "tokens may repeat the source's. Restart every program that remembers one, or save the copy and restore it with "
                + "etcdutl snapshot restore --bump-revision N --mark-compacted");
        }
    }

    private Command CreateReset() => Handle(
        new Command("reset", "Lets a mirror start over. The next mirror may replace the destination's keys with this prefix, from any source, and delete the "
            + "keys that its source lacks. Use it for a destination that has keys already, has diverged, or was promoted. It stops a running mirror."),
        async (session, _, destination, cancellationToken) =>
        {
            MirrorCheckpoint reset = await MirrorCutover.ResetAsync(destination, cancellationToken);
            if (await FirstKeyAsync(destination, cancellationToken) is { } item)
            {
                session.Note($"the next mirror replaces or deletes all keys with this prefix in {destination.Store.Name}, such as "
                    + $"'{TerminalEscaper.Line(item.Key.Span)}'. To keep a standby, start its mirror again. "
                    + "If these keys are not a copy, undo this: repeat the command with 'promote --force --keep-revision' for 'reset'");
            }

            Print(session, new MirrorStatus(destination.Prefix, reset, NowMs));
            return ExitCode.Ok;
        });

    /// <summary>Connects to both clusters, runs a handler, and turns its errors into a message and an exit code.</summary>
    private Command Handle(Command command, Handler handler)
    {
        command.SetAction(isWrite: false, async (session, cancellationToken) =>
        {
            string text = _prefix.GetValue(session) ?? throw new UsageException("give --prefix PREFIX, or --prefix '' for all keys");
            byte[] prefix = session.PrefixBytes(text);
            if (MirrorKeys.Contains(prefix))
            {
                throw new UsageException("the keys under __mirror/ are checkpoints, and cannot be mirrored");
            }

            using EtcdClient? source = _source.Connect(session);
            using EtcdClient target = SourceOptions.ConnectDestination(session);
            MirrorDestination destination = new(target, prefix);
            try
            {
                return await handler(session, source is null ? null : new MirrorSource(source, prefix), destination, cancellationToken);
            }
            catch (Exception e) when (e is MirrorException or EtcdException)
            {
                (int code, string advice) = e switch
                {
                    MirrorException stop => (stop.ExitCode, ""),
                    EtcdException { IsDenied: true } => (ExitCode.Denied, ". A mirror reads the prefix in the source (--from-user, --from-token-file or "
                        + $"--from-cert). In the destination, it reads and writes the prefix and the key '{destination.CheckpointKey}'"),
                    EtcdException { IsWrongCluster: true } => (ExitCode.ConditionFailed, ""),
                    EtcdException { Code: StatusCode.OutOfRange } => (ExitCode.Unavailable,
                        ". Let the mirror catch up, and run the same command again. A cluster whose quota is full keeps no history, so free some space first"),
                    _ => (ExitCode.Unavailable, ""),
                };
                session.Note($"{command.FullName()["kvctl ".Length..]}: {e.Message}{advice}");
                return code;
            }
        });
        return command;
    }
}
