using RaftStore.Simulation.Clients;

namespace RaftStore.EndToEnd.Tests.Chaos;

/// <summary>Clients that write, delete and read through all nodes at once and record the responses.</summary>
internal sealed class ClientLoad(LoopbackCluster cluster, AcknowledgedHistory history, int seed, int clients, int keys)
    : IDisposable
{
    private readonly CancellationTokenSource _stop = new();
    private Task _running = Task.CompletedTask;
    private long _done;
    private long _refused;
    private long _unknown;

    /// <summary>The outcomes so far.</summary>
    public string Summary =>
        $"{Volatile.Read(ref _done)} done, {Volatile.Read(ref _refused)} refused, {Volatile.Read(ref _unknown)} unknown";

    public long Done => Volatile.Read(ref _done);

    public long Unknown => Volatile.Read(ref _unknown);

    public void Start() => _running = Concurrently.RunAsync(clients, number => Task.Run(() => RunClientAsync(number)));

    /// <summary>Returns once this many more operations have succeeded.</summary>
    public Task DoneAsync(long more)
    {
        long target = Done + more;
        return cluster.HoldsAsync($"{more} more operations succeed", () =>
            _running.IsFaulted ? throw _running.Exception : Task.FromResult(Done >= target)
        );
    }

    public async Task StopAsync()
    {
        await _stop.CancelAsync();
        await _running;
    }

    /// <summary>Reads every key on every node, then checks the whole record. Every node must be running.</summary>
    public async Task CheckAsync()
    {
        await cluster.AllReadyAsync();
        for (int key = 0; key < keys; key++)
        {
            foreach (TestNode node in cluster.Nodes)
            {
                long begun = history.Begin();
                NodeResponse read = await cluster.GetAsync(node, KeyName(key));
                history.ReadCompleted(KeyName(key), read.Value, read.ModRevision, read.Revision, begun);
            }
        }

        IReadOnlyList<string> violations = history.FindViolations();
        Assert.True(violations.Count == 0, $"{Summary}\n{string.Join('\n', violations)}\n{cluster.Logs}");
    }

    public void Dispose()
    {
        _stop.Cancel();
        _stop.Dispose();
    }

    private static string KeyName(int key) => $"chaos/{key}";

    private async Task RunClientAsync(int number)
    {
        var random = new Random(HashSeed(number));
        for (int operation = 0; !_stop.IsCancellationRequested; operation++)
        {
            TestNode node = cluster.Nodes[random.Next(cluster.Nodes.Count)];
            string key = KeyName(random.Next(keys));
            int kind = random.Next(100);
            Outcome outcome = kind switch
            {
                < 50 => await WriteAsync(node, key, $"{number}.{operation}"),
                < 55 => await WriteAsync(node, key, value: null),
                _ => await ReadAsync(node, key),
            };
            Interlocked.Increment(
                ref outcome == Outcome.Done ? ref _done : ref outcome == Outcome.Unknown ? ref _unknown : ref _refused
            );
            if (outcome != Outcome.Done)
            {
                // A dead node refuses within microseconds; asking it in a loop would only take processor time from the
                // others.
                await Eventually.PassAsync(TimeSpan.FromMilliseconds(5));
            }
        }
    }

    private int HashSeed(int number) => unchecked((seed * 1_000_003) + number);

    private async Task<Outcome> WriteAsync(TestNode node, string key, string? value)
    {
        long begun = history.Begin();
        NodeResponse response = value is null ? await node.Http.DeleteAsync(key) : await node.Http.PutAsync(key, value);
        if (response.Outcome == Outcome.Done)
        {
            history.WriteAcknowledged(key, value, response.Revision, begun);
        }
        else if (response.Outcome == Outcome.Unknown)
        {
            history.WriteUnknown(key, value);
        }

        // Writes refused as not applied are not recorded, so a read that sees such a value has no explanation.
        return response.Outcome;
    }

    private async Task<Outcome> ReadAsync(TestNode node, string key)
    {
        long begun = history.Begin();
        NodeResponse response = await node.Http.GetAsync(key);
        if (response.Outcome == Outcome.Done)
        {
            history.ReadCompleted(key, response.Value, response.ModRevision, response.Revision, begun);
        }

        return response.Outcome;
    }
}
