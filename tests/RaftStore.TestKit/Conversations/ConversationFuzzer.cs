using System.Diagnostics;
using RaftStore.TestKit.Processes;
using Xunit.Sdk;

namespace RaftStore.TestKit.Conversations;

/// <summary>
/// Holds random conversations with real nodes, in which clients stall and leave around the nodes' timeouts
/// (tests/VERIFICATION.md).
/// </summary>
/// <remarks>
/// Independent choices would hardly ever hit a race of microseconds, or exhaust one kind of memory. So this is swarm
/// testing: a wave of connections inherits most of one <see cref="Plan"/>, and so do their streams. The seed fixes the
/// plans, but not the timing.
/// </remarks>
/// <param name="cluster">Processes that were started with <see cref="ServerFlags"/>.</param>
/// <param name="waves">How many waves run at once.</param>
public sealed class ConversationFuzzer(LoopbackCluster cluster, int seed, int waves, Action<string> print)
{
    /// <summary>
    /// After each round all clients leave, so that leaks show. A round has room for the longest stall.
    /// </summary>
    private const double MaxRoundSeconds = 45;

    private readonly Target _target = new(cluster);
    private readonly Oracle _oracle = new(cluster);

    public static string[] ServerFlags => ["--max-memory", "128MiB", "--log-format", "json"];

    /// <summary>Fails the test at the first finding.</summary>
    public async Task RunAsync(TimeSpan duration)
    {
        // The connections that started the cluster would look like leaks.
        foreach (TestNode node in cluster.Nodes)
        {
            node.Http.Dispose();
        }

        await _target.AddAccountsAsync();
        Random random = new(seed);
        Stopwatch clock = Stopwatch.StartNew();
        int rounds = (int)Math.Ceiling(duration.TotalSeconds / MaxRoundSeconds);
        try
        {
            for (int round = 1; round <= rounds; round++)
            {
                await _target.WriteDataAsync();

                // A node that is short of memory ends most requests early. With small bodies, they last until its other
                // timers fire.
                int maxPayloadBytes = round % 2 == 0 ? 8000 : int.MaxValue;
                await RunRoundAsync(random, maxPayloadBytes, duration / rounds);
                await _oracle.CheckAsync(_target.ReadMetricsAsync);
                print($"Seed {seed}, round {round} of {rounds}, {clock.Elapsed.TotalSeconds:F0} s: {_oracle.Summary}");
            }
        }
        catch (XunitException finding)
        {
            Assert.Fail(
                $"Seed {seed}, after {clock.Elapsed.TotalSeconds:F0} s ({_oracle.Summary}):\n{finding.Message}"
            );
        }
    }

    private async Task RunRoundAsync(Random random, int maxPayloadBytes, TimeSpan duration)
    {
        using CancellationTokenSource leave = new();
        Stopwatch clock = Stopwatch.StartNew();

        // One node gets most of the waves, so that its memory runs short.
        TestNode favorite = random.Pick(cluster.Nodes);
        Task[] clients =
        [
            .. Enumerable
                .Range(0, waves)
                .Select(_ => RunWavesAsync(random.Fork(), favorite, maxPayloadBytes, leave.Token)),
        ];
        try
        {
            await Eventually.HoldsAsync(
                "a request has succeeded in each protocol",
                () => _oracle.HasFinding || (clock.Elapsed >= duration && _oracle.HasSeenSuccesses),
                deadline: duration + (3 * Eventually.Deadline)
            );
        }
        finally
        {
            await leave.CancelAsync();
            await Task.WhenAll(clients);
        }
    }

    private async Task RunWavesAsync(Random random, TestNode favorite, int maxPayloadBytes, CancellationToken leave)
    {
        while (!leave.IsCancellationRequested)
        {
            await Eventually.PassAsync(TimeSpan.FromMilliseconds(random.Next(1, 1000)));
            TestNode node = random.Pick(favorite, favorite, random.Pick(cluster.Nodes));
            Plan shared = new(random);
            shared = shared with { PayloadBytes = Math.Min(shared.PayloadBytes, maxPayloadBytes) };
            double variation = random.Pick(0, 0.05, 0.2);

            // HTTP/1.1 needs a connection for each concurrent request.
            int connections = shared.UsesHttp1 ? random.Pick(1, 8, 24) : random.Pick(1, 2, 6);
            await Task.WhenAll(
                Enumerable
                    .Range(0, connections)
                    .Select(_ =>
                        Connection.UntilClosedAsync(
                            ConverseAsync(random.Fork(), node, new Plan(random, shared, variation), leave)
                        )
                    )
            );
        }
    }

    private async Task ConverseAsync(Random random, TestNode node, Plan plan, CancellationToken leave)
    {
        using Connection connection = new(plan, plan.DrawStallMs(random), leave);
        await connection.OpenAsync(node.ClientPort, _target.Trust);
        IConversation conversation = CreateConversation(random, connection, plan);
        Task talking = Connection.UntilClosedAsync(conversation.TalkAsync(random));
        Task listening = Connection.UntilClosedAsync(conversation.ListenAsync());

        // Once the server has hung up, the rest of a stall would only waste time.
        await Task.WhenAny(talking, listening);
        await Connection.UntilClosedAsync(connection.PauseAsync(plan.LingerMs, listening));
        await connection.CloseAsync();
        await Task.WhenAll(talking, listening);
    }

    private IConversation CreateConversation(Random random, Connection connection, Plan plan)
    {
        if (plan.UsesHttp1)
        {
            return new Http1Conversation(connection, _target.RequestFor(plan), _oracle);
        }

        IEnumerable<Plan> variants = Enumerable
            .Range(0, random.Pick(0, 0, 2))
            .Select(_ => new Plan(random, plan, variation: 0.2));
        return new Http2Conversation(connection, [.. variants.Prepend(plan).Select(_target.RequestFor)], _oracle);
    }
}
