using System.Text.Json.Nodes;
using RaftStore.TestKit.Processes;

namespace RaftStore.TestKit.Conversations;

/// <summary>Decides whether the nodes have come through the conversations unharmed. Thread-safe.</summary>
internal sealed class Oracle(LoopbackCluster cluster)
{
    private const string ContainedFailures = "raftstore_contained_failures_total";

    /// <summary>
    /// What clients can hold, and how much of it an idle node has. The request that reads the metrics counts too.
    /// </summary>
    private static readonly (string Metric, int Max)[] IdleValues =
    [
        ("raftstore_memory_part_bytes{part=\"requests\"}", 0),
        ("raftstore_memory_part_bytes{part=\"responses\"}", 0),
        ("raftstore_memory_part_bytes{part=\"watches\"}", 0),
        ("raftstore_queue_used_seats", 0),
        ("raftstore_queue_waiting", 0),
        ("raftstore_waiters", 0),
        ("raftstore_http_requests_in_flight", 1),
        ("raftstore_client_connections", 1),
    ];

    private readonly int[] _successes = new int[Enum.GetValues<Protocol>().Length];
    private int _requests;
    private volatile string? _internalError;

    /// <summary>False while a run would prove nothing, because the nodes might be refusing everything.</summary>
    public bool HasSeenSuccesses => _successes.All(count => count > 0);

    /// <summary>Whether the run has failed already. This is cheap, and sends no request.</summary>
    public bool HasFinding => _internalError is not null || cluster.Nodes.Any(node => !node.IsRunning);

    public string Summary =>
        $"{_requests} requests; succeeded: {string.Join(", ", Enum.GetValues<Protocol>().Select(protocol => $"{_successes[(int)protocol]} {protocol}"))}";

    public void CountRequest() => Interlocked.Increment(ref _requests);

    public void Observe(Protocol protocol, Plan plan, bool isOk, bool isInternalError)
    {
        if (isOk)
        {
            Interlocked.Increment(ref _successes[(int)protocol]);
        }

        if (isInternalError && !plan.Endpoint.Returns500ByDesign)
        {
            _internalError ??= $"An internal error over {protocol}, for {plan}";
        }
    }

    /// <summary>Fails on any finding. All clients must have left.</summary>
    /// <param name="readMetrics">Returns a node's metrics, or null if it does not serve them now.</param>
    public async Task CheckAsync(Func<TestNode, Task<string?>> readMetrics)
    {
        foreach (TestNode node in cluster.Nodes)
        {
            string[] held = ["It serves no metrics."];
            await Eventually.HoldsAsync(
                $"{node.Name} has released what its clients held",
                async () =>
                {
                    string? metrics = await readMetrics(node);
                    await CheckProcessesAsync();
                    if (metrics is null)
                    {
                        return false;
                    }

                    Assert.True(
                        Sum(metrics, ContainedFailures) == 0,
                        $"{node.Name} had to contain a failure.\n{cluster.Logs}"
                    );
                    held =
                    [
                        .. IdleValues
                            .Where(idle => Sum(metrics, idle.Metric) > idle.Max)
                            .Select(idle => $"{idle.Metric} is {Sum(metrics, idle.Metric)}"),
                    ];
                    return held.Length == 0;
                },
                () => string.Join('\n', held)
            );
        }
    }

    /// <summary>The sum over a metric's labels.</summary>
    private static double Sum(string metrics, string name)
    {
        string[] samples =
        [
            .. metrics.Split('\n').Where(line => line.StartsWith(name + ' ') || line.StartsWith(name + '{')),
        ];
        Assert.True(samples.Length > 0, $"There is no metric {name}.");
        return samples.Sum(line => double.Parse(line.Split(' ')[^1]));
    }

    /// <summary>The errors in a node's log that have a stack trace. That of a crash is in the message.</summary>
    private static IEnumerable<string> LoggedExceptions(TestNode node) =>
        node
            .Output.Split('\n')
            .Where(line => line.StartsWith('{') && line.Contains("Exception"))
            .Select(line => JsonNode.Parse(line)!)
            .Where(entry => (string?)entry["LogLevel"] is "Error" or "Critical")
            .Select(entry => $"{entry["LogLevel"]}: {entry["Message"]}\n{entry["Exception"]}");

    private async Task CheckProcessesAsync()
    {
        if (cluster.Nodes.FirstOrDefault(node => !node.IsRunning) is { } dead)
        {
            // This also waits for the rest of its output.
            int code = await dead.Server.ExitCodeAsync();
            string? crash = LoggedExceptions(dead).FirstOrDefault(entry => entry.StartsWith("Critical"));
            Assert.Fail($"{dead.Name} died with exit code {code}. {crash ?? cluster.Logs}");
        }

        foreach (TestNode node in cluster.Nodes)
        {
            string? exception = LoggedExceptions(node).FirstOrDefault();
            Assert.True(exception is null, $"{node.Name} logged an exception. {exception}");
        }

        Assert.True(_internalError is null, _internalError);
    }
}
