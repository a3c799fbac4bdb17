using System.Diagnostics;
using RaftStore.Client;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.Check;

/// <summary>Injects and heals faults, one at a time. Not thread-safe.</summary>
/// <remarks>
/// Each round pauses, picks a kind of fault and the nodes to hit (the victims), injects the fault, waits, and heals it.
/// Kills and pauses use <see cref="INodeControl"/>, and network and disk faults use the nodes' fault API. Each
/// injection pushes its remedy onto a stack, which healing empties. A failure to inject or to heal is reported and the
/// run goes on, unless the very first kill or pause fails.
/// </remarks>
internal sealed class FaultDriver(
    CheckRunOptions options,
    IReadOnlyList<NodeConnection> nodes,
    RaftStoreClient client,
    Stopwatch clock,
    TextWriter log
) : IDisposable
{
    /// <summary>The maximum number of problems in the report.</summary>
    private const int MaxProblems = 50;

    /// <summary>How long the check keeps trying to heal a fault.</summary>
    private static readonly TimeSpan HealTimeout = TimeSpan.FromSeconds(30);

    /// <summary>
    /// The time between two connection resets, long enough for the nodes to reconnect and send requests.
    /// </summary>
    private static readonly TimeSpan ResetInterval = TimeSpan.FromMilliseconds(250);

    private readonly CancellationTokenSource _aborted = new();
    private readonly Random _random = new(options.Seed);
    private readonly List<FaultInterval> _spans = [];

    /// <summary>
    /// How to heal each fault that is in place, newest first. <c>Undo</c> returns an error, or null on success. It is
    /// retried unless <c>IsTriedOnce</c> is set.
    /// </summary>
    private readonly Stack<(string What, bool IsTriedOnce, Func<Task<string?>> Undo)> _undo = new();

    private readonly List<string> _problems = [];
    private int _omittedProblems;
    private int _zoneFaultCount;

    /// <summary>Times the faults and the pauses between them.</summary>
    public TimeProvider Timers { get; init; } = TimeProvider.System;

    /// <summary>
    /// The injected faults and their times. If an injection partly failed, only the successful part is listed.
    /// </summary>
    public IReadOnlyList<FaultInterval> Spans => _spans;

    /// <summary>The greedy client of <see cref="FaultKind.Flood"/>, with the responses that it got.</summary>
    public RequestFloodFault Flood { get; } = new(options, clock);

    /// <summary>The current fault; null if there is none.</summary>
    public string? Now { get; private set; }

    /// <summary>
    /// The errors from injecting or healing faults. If there are many errors, only the first ones are listed.
    /// </summary>
    public IEnumerable<string> Problems =>
        _omittedProblems == 0
            ? _problems
            : _problems.Append($"and {_omittedProblems} more faults that could not be started or ended");

    /// <summary>The error if the first fault was a kill or pause that failed; otherwise null.</summary>
    public string? Refusal { get; private set; }

    /// <summary>Cancelled as soon as <see cref="Refusal"/> is set.</summary>
    public CancellationToken Aborted => _aborted.Token;

    /// <inheritdoc/>
    public void Dispose() => _aborted.Dispose();

    /// <summary>Injects faults until the driver is stopped or gives up, and then ends all faults.</summary>
    public async Task RunAsync(CancellationToken stop)
    {
        try
        {
            while (!stop.IsCancellationRequested && Refusal is null)
            {
                await PauseAsync(fromMs: 1500, toMs: 3500, stop);
                if (!stop.IsCancellationRequested)
                {
                    await InjectAndHealAsync(options.Faults[_random.Next(options.Faults.Count)], stop);
                }
            }
        }
        finally
        {
            await HealAsync();
        }
    }

    /// <summary>Heals all remaining faults. Each fault is retried for up to <see cref="HealTimeout"/>.</summary>
    public async Task HealAsync()
    {
        while (_undo.TryPop(out (string What, bool IsTriedOnce, Func<Task<string?>> Undo) fault))
        {
            TimeSpan end = clock.Elapsed + HealTimeout;
            string? error = await fault.Undo();
            while (error is not null && !fault.IsTriedOnce && clock.Elapsed < end)
            {
                await Task.Delay(millisecondsDelay: 500);
                error = await fault.Undo();
            }

            if (error is not null)
            {
                await ReportAsync($"{fault.What} could not be undone; check the node: {error}");
            }
        }
    }

    /// <summary>Injects one fault, leaves it in place for a random time, heals it, and records it.</summary>
    private async Task InjectAndHealAsync(FaultKind kind, CancellationToken stop)
    {
        (NodeConnection[] victims, NodeConnection[] others) = kind is FaultKind.Zone or FaultKind.ZoneKill
            ? NextZone()
            : DrawVictims(kind);
        string what = kind switch
        {
            FaultKind.Zone or FaultKind.ZoneKill => $"{victims[0].Node.Zone} ({Names(victims)})",
            FaultKind.Partition => $"{Names(victims)} | {Names(others)}",
            FaultKind.OneWay => $"{Names(victims)} → {Names(others)}",
            FaultKind.Reset => $"{Names(victims)} ↔ {Names(others)}",
            _ => Names(victims),
        };
        long from = NodeConnection.NowUs(clock);
        Now = $"{kind.ToString().ToLowerInvariant()} {what}";
        (string Node, string? Error)[] results = await (
            kind switch
            {
                FaultKind.Flood => Task.FromResult(Array.ConvertAll(victims, StartFlood)),
                FaultKind.Kill or FaultKind.Failover or FaultKind.ZoneKill => ControlAsync(
                    victims,
                    "kill",
                    undo: "start"
                ),
                FaultKind.Pause => ControlAsync(victims, "pause", undo: "resume"),
                FaultKind.Partition or FaultKind.Zone => InjectAsync([
                    .. victims.Select(node => (node, Drop(to: others, from: others))),
                    .. others.Select(node => (node, Drop(to: victims, from: victims))),
                ]),
                FaultKind.OneWay => InjectAsync([.. victims.Select(node => (node, Drop(to: others, from: [])))]),
                FaultKind.Delay => InjectAsync([
                    .. victims.Select(node => (node, Delay(others, delayMs: _random.Next(20, 400)))),
                ]),
                FaultKind.Grey => InjectAsync([(victims[0], Delay(others, delayMs: _random.Next(100, 300)))]),
                FaultKind.Stall => InjectAsync([
                    .. victims.Select(node => (node, new FaultChange { StallLogMs = _random.Next(300, 2500) })),
                ]),
                FaultKind.Reset => ResetAsync(victims[0], others),
                _ => throw new ArgumentOutOfRangeException(nameof(kind), kind, null),
            }
        );

        // The nodes at which the injection worked.
        string[] hit = [.. results.Where(one => one.Error is null).Select(one => one.Node)];
        if (hit.Length < results.Length)
        {
            await ReportAsync(
                $"{Now} could not be done{(hit.Length > 0 ? $" except at {string.Join(", ", hit)}" : string.Empty)}: "
                    + $"{results.First(one => one.Error is not null).Error}"
            );
        }

        if (hit.Length > 0)
        {
            using var pause = CancellationTokenSource.CreateLinkedTokenSource(stop, Aborted);

            // A slow leader transfers leadership after about five seconds. The fault's duration is random, so that the
            // fault usually outlasts the leadership transfer, but sometimes ends before or during it.
            Task lasting =
                kind == FaultKind.Grey
                    ? PauseAsync(fromMs: 4500, toMs: 9000, pause.Token)
                    : PauseAsync(fromMs: 1000, toMs: 5000, pause.Token);

            // A reset is over at once, so it is repeated for as long as the fault lasts.
            while (
                kind == FaultKind.Reset
                && await Task.WhenAny(lasting, Task.Delay(ResetInterval, CancellationToken.None)) != lasting
            )
            {
                await ResetAsync(victims[0], others);
            }

            await lasting;
        }

        await HealAsync();
        if (hit.Length > 0)
        {
            _spans.Add(
                new FaultInterval(
                    kind,
                    hit.Length == results.Length ? what : $"{what} (only at {string.Join(", ", hit)})",
                    from,
                    NodeConnection.NowUs(clock)
                )
            );
        }

        Now = null;
    }

    /// <summary>
    /// Picks a random minority of the nodes. For a failover fault, the last known leader is among them. A
    /// <see cref="FaultKind.Grey"/> fault delays only the leader's messages. A connection reset affects the leader and
    /// one other node.
    /// </summary>
    private (NodeConnection[] Victims, NodeConnection[] Others) DrawVictims(FaultKind kind)
    {
        NodeConnection[] shuffled = [.. nodes];
        _random.Shuffle(shuffled);
        if (
            kind is FaultKind.Failover or FaultKind.Reset or FaultKind.Grey
            && nodes[0].Leaders?.All is [.., LeaderTerm newest]
        )
        {
            // Move the leader to the front.
            shuffled = [.. shuffled.OrderBy(node => node.Node.Name != newest.Leader)];
        }

        // The largest minority of the voters, but at least one node.
        int maxVictims = Math.Max(1, (nodes.Count(node => !node.Node.IsLearner) - 1) / 2);
        int count = kind == FaultKind.Grey ? 1 : 1 + _random.Next(maxVictims);

        // Learners, including read replicas, do not count towards a quorum. Killing or pausing learners in addition to
        // a minority of the voters still leaves a quorum.
        NodeConnection[] learners =
        [
            .. shuffled[count..]
                .Where(node =>
                    kind is FaultKind.Kill or FaultKind.Pause && node.Node.IsLearner && _random.Next(2) == 0
                ),
        ];
        return kind == FaultKind.Reset
            ? (shuffled[..1], [.. shuffled.Skip(1).Take(1)])
            : ([.. shuffled[..count], .. learners], [.. shuffled[count..].Except(learners)]);
    }

    // A connection reset does not need to be healed.
    private async Task<(string Node, string? Error)[]> ResetAsync(NodeConnection node, NodeConnection[] peers)
    {
        FaultChange change = new() { Reset = [.. peers.Select(peer => peer.Node.Name)] };
        return [(node.Node.Name, await TryAsync(() => client.Faults.ChangeAsync(node.Node.Endpoint, change)))];
    }

    /// <summary>
    /// Picks the nodes of one zone. Zones are picked round-robin, so that even a short run covers every zone.
    /// </summary>
    private (NodeConnection[] Victims, NodeConnection[] Others) NextZone()
    {
        IGrouping<string?, NodeConnection>[] zones =
        [
            .. nodes.Where(node => node.Node.Zone is not null).GroupBy(node => node.Node.Zone),
        ];
        NodeConnection[] victims = [.. zones[_zoneFaultCount++ % zones.Length]];
        return (victims, [.. nodes.Except(victims)]);
    }

    private (string Node, string? Error) StartFlood(NodeConnection victim)
    {
        CancellationTokenSource stop = new();
        Task flooding = Task.Run(() => Flood.RunAsync(victim.Node, stop.Token));
        _undo.Push(($"the flood of {victim.Node.Name}", IsTriedOnce: true, StopAsync));
        return (victim.Node.Name, null);

        async Task<string?> StopAsync()
        {
            using (stop)
            {
                await stop.CancelAsync();
#pragma warning disable VSTHRD003 // The enclosing method started it.
                await flooding;
#pragma warning restore VSTHRD003
                return null;
            }
        }
    }

    private async Task<(string Node, string? Error)[]> ControlAsync(NodeConnection[] victims, string verb, string undo)
    {
        List<(string Node, string? Error)> results = [];
        foreach (NodeConnection victim in victims)
        {
            (string? error, bool didNothing) = await options.NodeControl!.RunAsync(verb, victim.Node);
            if (!didNothing)
            {
                // A failed injection may have taken partial effect, so it is undone too, but without retries.
                _undo.Push(
                    ($"{verb} {victim.Node.Name}", IsTriedOnce: error is not null, async () =>
                        (await options.NodeControl!.RunAsync(undo, victim.Node)).Error
                    )
                );
            }

            results.Add((victim.Node.Name, error));
        }

        // If the first fault cannot be injected, assume that later ones cannot be either.
        if (_spans.Count == 0 && results.TrueForAll(one => one.Error is not null))
        {
            Refusal = $"no fault could be injected: {results[0].Error}";
            await _aborted.CancelAsync();
        }

        return [.. results];
    }

    private async Task<(string Node, string? Error)[]> InjectAsync((NodeConnection Node, FaultChange Change)[] faults)
    {
        // Plan the healing first, because a request that fails may still have taken effect.
        foreach ((NodeConnection node, _) in faults)
        {
            _undo.Push(
                ($"the faults of {node.Node.Name}", IsTriedOnce: false, () =>
                    TryAsync(() => client.Faults.HealAsync(node.Node.Endpoint))
                )
            );
        }

        string?[] error = await Task.WhenAll(
            faults.Select(fault => TryAsync(() => client.Faults.ChangeAsync(fault.Node.Node.Endpoint, fault.Change)))
        );
        return [.. faults.Select((fault, i) => (fault.Node.Node.Name, error[i]))];
    }

    /// <returns>The error, or null.</returns>
    private static async Task<string?> TryAsync(Func<Task> request)
    {
        try
        {
            await request();
            return null;
        }
        catch (RaftStoreException refused)
        {
            return TerminalEscaper.Line(refused.Message.TrimEnd('.'));
        }
    }

    private async Task ReportAsync(string problem)
    {
        await log.WriteLineAsync($"kvctl: check: {problem}");
        if (_problems.Count < MaxProblems)
        {
            _problems.Add(problem);
        }
        else
        {
            _omittedProblems++;
        }
    }

    private static FaultChange Drop(NodeConnection[] to, NodeConnection[] from) =>
        new()
        {
            To = [.. to.Select(node => node.Node.Name)],
            From = [.. from.Select(node => node.Node.Name)],
            Drop = true,
        };

    private static FaultChange Delay(NodeConnection[] others, int delayMs)
    {
        string[] names = [.. others.Select(node => node.Node.Name)];
        return new FaultChange
        {
            To = names,
            From = names,
            DelayMs = delayMs,
        };
    }

    private static string Names(NodeConnection[] some) =>
        string.Join(", ", some.Select(node => node.Node.Name).Order(StringComparer.Ordinal));

    /// <summary>Waits for a random time within the bounds. Cancellation ends the wait, and does not throw.</summary>
    private async Task PauseAsync(int fromMs, int toMs, CancellationToken stop) =>
        await Task.Delay(TimeSpan.FromMilliseconds(_random.Next(fromMs, toMs)), Timers, stop)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
}
