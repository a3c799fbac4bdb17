using System.Collections.Concurrent;
using System.Diagnostics;
using System.Text.Json;
using Grpc.Core;
using RaftStore.Etcd;
using static RaftStore.TestKit.EtcdCaller;

namespace RaftStore.Integration.Hostile;

/// <summary>
/// A well-behaved account. It holds a lock, and writes, reads and watches a key on every node. It never retries, and
/// notes every error.
/// </summary>
internal sealed class ModestClient(ConfinedCluster cluster, string token, Stopwatch clock, int ttlSeconds = 10)
{
    public const string Name = "modest";
    public const string Prefix = $"{Name}/";

    private const string Lock = $"{Prefix}lock";

    private readonly ConcurrentQueue<(TimeSpan Time, string What)> _latencies = [];
    private long _fencingToken;
    private string? _lease;

    public ConcurrentQueue<string> Errors { get; } = [];

    /// <summary>How long a step may take. By default three times the nodes' request timeout.</summary>
    public TimeSpan Patience { get; init; } = TimeSpan.FromSeconds(15);

    public async Task LockAsync()
    {
        using AccountClient client = cluster.Connect(0, token);
        JsonElement held = await client.JsonAsync(HttpMethod.Post, $"/v1/locks/{Lock}", new { ttl = $"{ttlSeconds}s" });
        (_fencingToken, _lease) = (held.GetProperty("token").GetInt64(), held.GetProperty("lease").GetString());
    }

    public Task RunAsync(CancellationToken over) =>
        Task.WhenAll([
            RenewAsync(over),
            LogInAsync(over),
            .. Enumerable.Range(0, cluster.Size).Select(node => UseAsync(node, over)),
        ]);

    public override string ToString()
    {
        (TimeSpan Time, string What)[] sorted = [.. _latencies.Append((TimeSpan.Zero, "none")).Order()];
        IEnumerable<string> slowest = sorted
            .Skip(1)
            .Reverse()
            .DistinctBy(step => step.What)
            .Select(step => $"{step.What} {step.Time.TotalMilliseconds:F0} ms");
        return $"{sorted.Length - 1} steps, {Errors.Count} errors, median {sorted[sorted.Length / 2].Time.TotalMilliseconds:F0} ms, "
            + $"slowest: {string.Join(", ", slowest)}";
    }

    private async Task UseAsync(int node, CancellationToken over)
    {
        string key = $"{Prefix}{node}";
        using AccountClient client = cluster.Connect(node, token, cancel: CancellationToken.None);
        using AsyncDuplexStreamingCall<WatchRequest, WatchResponse> watch = client.Open(EtcdMethods.Watch);
        await watch.RequestStream.WriteAsync(new WatchRequest { CreateRequest = new() { Key = Bytes(key) } }, over);
        Assert.True((await watch.NextAsync()).Created);
        bool isWatching = true;
        for (int count = 0; !over.IsCancellationRequested; count++)
        {
            string value = $"{count}";
            if (await StepAsync(node, "a fenced put", PutAsync))
            {
                await StepAsync(node, "a get", async () =>
                    Assert.Equal(
                        value,
                        Text(
                            (await client.CallAsync(EtcdMethods.Range, new RangeRequest { Key = Bytes(key) }))
                                .Kvs![0]
                                .Value
                        )
                    )
                );
                isWatching = isWatching && await StepAsync(node, "the watch", SeeAsync);
            }

            await Eventually.PassAsync(TimeSpan.FromMilliseconds(200));

            async Task PutAsync()
            {
                using StringContent body = new(value);
                (
                    await client.SendAsync(
                        HttpMethod.Put,
                        $"/v1/kv/{key}",
                        body,
                        ("RaftStore-Fence", $"{Lock}={_fencingToken}")
                    )
                ).Dispose();
            }

            // A put that failed may have been applied, so its event may come first.
            async Task SeeAsync()
            {
                for (WatchResponse? next = null; next?.Events?.Any(change => Text(change.Kv!.Value) == value) != true; )
                {
                    next = await watch.NextAsync();
                    Assert.False(next.Canceled, $"It was cancelled: {next}");
                }
            }
        }
    }

    private async Task RenewAsync(CancellationToken over)
    {
        AccountClient[] clients =
        [
            .. Enumerable
                .Range(0, cluster.Size)
                .Select(node => cluster.Connect(node, token, cancel: CancellationToken.None)),
        ];
        await InTurnsAsync(
            "a renewal",
            node => clients[node].JsonAsync(HttpMethod.Post, $"/v1/leases/{_lease}/keepalive"),
            over
        );
        Array.ForEach(clients, client => client.Dispose());
    }

    private Task LogInAsync(CancellationToken over) =>
        InTurnsAsync(
            "a login on a new connection",
            async node =>
            {
                using AccountClient client = cluster.Connect(node, null, cancel: CancellationToken.None);
                await client.LoginAsync(Name);
            },
            over
        );

    /// <summary>Runs a step three times within the lock's TTL, each time on the next node.</summary>
    private async Task InTurnsAsync(string what, Func<int, Task> step, CancellationToken over)
    {
        using PeriodicTimer ticks = new(TimeSpan.FromSeconds(ttlSeconds * 0.3));
        for (int node = 0; !over.IsCancellationRequested; node = (node + 1) % cluster.Size)
        {
            await StepAsync(node, what, () => step(node));
            await ticks.WaitForNextTickAsync(CancellationToken.None);
        }
    }

    private async Task<bool> StepAsync(int node, string what, Func<Task> step)
    {
        TimeSpan start = clock.Elapsed;
        Exception? failure = await Record.ExceptionAsync(() => step().WaitAsync(Patience));
        _latencies.Enqueue((clock.Elapsed - start, what));
        if (failure is not null)
        {
            Errors.Enqueue(
                $"{start.TotalSeconds:F0} s: {what} on {cluster.Cluster.Nodes[node].Name} failed after {(clock.Elapsed - start).TotalSeconds:F1} s: "
                    + failure.Message
            );
        }

        return failure is null;
    }
}
