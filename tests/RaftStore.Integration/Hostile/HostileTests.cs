using System.Diagnostics;
using System.Net;

namespace RaftStore.Integration.Hostile;

/// <summary>
/// All attacks at once, for <c>HOSTILE_SECONDS</c> (1800). <c>SEED</c> chooses their nodes and lengths, and
/// <c>ATTACKS</c> selects some by name.
/// </summary>
public sealed class HostileTests(ITestOutputHelper output)
{
    private const string GaveUpSilentLeader = "[2322]";

    /// <summary>The ids of the log lines that say who leads, and why that changed.</summary>
    private static readonly string[] LeadershipEvents = ["[2301]", "[2321]", GaveUpSilentLeader, "[2350]", "[2351]"];

    [Fact]
    public async Task NearlyFullNodes_InSmallCgroups_ServeAModestClientAmongHostileOnes()
    {
        (int seed, TimeSpan time) = (Knobs.Seed, TimeSpan.FromSeconds(Knobs.Number("HOSTILE_SECONDS") ?? 1800));
        using ConfinedCluster nodes = new();
        await nodes.StartAsync();
        await nodes.FillAsync(share: 0.9, new Random(seed));
        List<(HostileAccount Account, Func<HostileClient, Task> Run)> attacks = [];
        string[]? chosen = Environment.GetEnvironmentVariable("ATTACKS")?.Split(',');
        foreach (
            (string name, Func<HostileClient, Task> run) in Attacks.All.Where(attack =>
                chosen?.Contains(attack.Name) != false
            )
        )
        {
            attacks.Add(
                (
                    new HostileAccount(
                        name,
                        await nodes.AddUserAsync(name, Attacks.Prefix),
                        IPAddress.Parse($"127.0.0.{10 + attacks.Count}")
                    ),
                    run
                )
            );
        }

        string token = await nodes.AddUserAsync(ModestClient.Name, ModestClient.Prefix);
        double term = await TermAsync(nodes);
        Stopwatch clock = Stopwatch.StartNew();
        ModestClient modest = new(nodes, token, clock);
        await modest.LockAsync();
        using CancellationTokenSource over = new(time);

        Task<string> observed = ObserveAsync(nodes, modest, clock, over);
        await Task.WhenAll([
            observed,
            modest.RunAsync(over.Token),
            .. attacks.Select(
                (attack, index) => AttackAsync(nodes, attack.Account, attack.Run, new Random(seed + index), over.Token)
            ),
        ]);

        string report =
            $"SEED={seed}. {await observed}\n{string.Join('\n', attacks.Select(attack => attack.Account))}\n"
            + $"The modest client: {modest}\n{string.Join('\n', modest.Errors.Take(20))}";
        output.WriteLine(report);
        Assert.True(
            nodes.Cluster.Nodes.All(node => node.IsRunning),
            $"A node has ended. The kernel killed {nodes.Groups.Sum(group => group.Kills)}.\n{nodes.Cluster.Logs}"
        );
        await nodes.Cluster.AllReadyAsync();
        double elections = await TermAsync(nodes) - term;
        string[] leadership =
        [
            .. from node in nodes.Cluster.Nodes
            from line in node.Output.Split('\n')
            where LeadershipEvents.Any(line.Contains)
            select $"{node.Name}: {line}",
        ];
        output.WriteLine(string.Join('\n', leadership));

        // The first pause of a calm leader can cost an election (ADR 59).
        int allowedElections = leadership.Any(line => line.Contains(GaveUpSilentLeader)) ? 1 : 0;
        Assert.True(
            elections <= allowedElections && modest.Errors.IsEmpty,
            $"The term rose by {elections}. The modest client: {modest}\n{nodes.Cluster.Logs}"
        );
        Assert.All(attacks, attack =>
            Assert.True(attack.Account.Outcomes.ContainsKey("ok"), $"This attack never got through: {attack.Account}")
        );
    }

    private static async Task<double> TermAsync(ConfinedCluster nodes) =>
        (
            await Task.WhenAll(
                nodes.Cluster.Nodes.Select(async node =>
                {
                    using AccountClient client = new(node.ClientAddress, null);
                    return (await client.MetricsAsync())["raftstore_raft_term"];
                })
            )
        ).Max();

    /// <summary>
    /// Attacks one node after another. Most rounds outlast the 20 s after which a node drops a stalled client.
    /// </summary>
    private static async Task AttackAsync(
        ConfinedCluster nodes,
        HostileAccount account,
        Func<HostileClient, Task> run,
        Random random,
        CancellationToken over
    )
    {
        while (!over.IsCancellationRequested)
        {
            using CancellationTokenSource round = CancellationTokenSource.CreateLinkedTokenSource(over);
            round.CancelAfter(TimeSpan.FromSeconds(random.Next(10, 60)));
            using HostileClient client = new(nodes, random.Next(nodes.Size), account, round.Token);
            await run(client);
            await new TaskCompletionSource()
                .Task.WaitAsync(round.Token)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    /// <summary>
    /// Shows the progress, and ends the run if a node ends. The test's own longest pause tells a stalled machine from a
    /// stalled node.
    /// </summary>
    private async Task<string> ObserveAsync(
        ConfinedCluster nodes,
        ModestClient modest,
        Stopwatch clock,
        CancellationTokenSource over
    )
    {
        long[] peaks = new long[nodes.Size];
        (TimeSpan longestPause, TimeSpan nextReport) = (TimeSpan.Zero, TimeSpan.Zero);
        while (!over.IsCancellationRequested && nodes.Cluster.Nodes.All(node => node.IsRunning))
        {
            TimeSpan before = clock.Elapsed;
            await Eventually.PassAsync(TimeSpan.FromMilliseconds(100));
            longestPause = TimeSpan.FromTicks(Math.Max(longestPause.Ticks, (clock.Elapsed - before).Ticks));
            peaks = [.. peaks.Zip(nodes.Groups, (peak, group) => Math.Max(peak, group.AnonymousBytes >> 20))];
            if (clock.Elapsed >= nextReport)
            {
                output.WriteLine($"{State()} Term {await TermAsync(nodes)}. The modest client: {modest}");
                nextReport += TimeSpan.FromSeconds(15);
            }
        }

        await over.CancelAsync();
        return State();

        string State() =>
            $"{clock.Elapsed.TotalSeconds:F0} s. The nodes peaked at {string.Join(", ", peaks)} MiB. "
            + $"This test paused for up to {longestPause.TotalMilliseconds:F0} ms.";
    }
}
