using Grpc.Core;
using RaftStore.Etcd;
using static RaftStore.TestKit.EtcdCaller;

namespace RaftStore.Integration.Costs;

/// <summary>Two real nodes with users, which run scenarios.</summary>
internal sealed class MeteredCluster(int costLimit, string maxMemory = "256MiB") : IDisposable
{
    /// <summary>
    /// A put is sent each time a node has used this much CPU time, so that the puts add little to it however slow the
    /// machine is.
    /// </summary>
    private const double ProbeEveryMs = 10;

    private static readonly RangeRequest SmallRead = new() { Key = Bytes("probe") };

    private readonly LoopbackCluster _cluster = new(
        2,
        "--max-memory",
        maxMemory,
        "--election-timeout-min",
        "3s",
        "--election-timeout-max",
        "4s",
        "--request-timeout",
        "60s"
    );

    private AccountClient[] _roots = [],
        _tenants = [];
    private ProcessMeter[] _meters = [];
    private long _freshBytes;
    private GeneratedStore? _store;
    private string? _storeKind;

    /// <summary>True if a node has kept so much memory that the next request could use it unnoticed.</summary>
    public bool IsBloated => _meters.Max(meter => meter.ResidentBytes) > _freshBytes + (48 << 20);

    public string Logs => _cluster.Logs;

    public AccountClient Root => _roots[0];

    public async Task StartAsync()
    {
        _cluster.Nodes.ToList().ForEach(node => node.Start());
        await _cluster.AllReadyAsync();
        using AccountClient anonymous = new(_cluster.Nodes[0].ClientAddress, null);
        _roots = Connect(await anonymous.EnableAuthAsync());
        _tenants = Connect(await _roots[0].AddUserAsync(GeneratedStore.User));
        await Root.JsonAsync(HttpMethod.Patch, "/v1/cluster/settings", new { requestCostMax = costLimit });
        _meters = [.. _cluster.Nodes.Select(node => new ProcessMeter(node.Process.Id))];
        _freshBytes = _meters.Max(meter => meter.ResidentBytes);

        AccountClient[] Connect(string token) =>
            [.. _cluster.Nodes.Select(node => new AccountClient(node.ClientAddress, token))];
    }

    public async Task<Usage> RunAsync(Scenario scenario)
    {
        if (_store is null || _storeKind != scenario.Store)
        {
            _store = await GeneratedStore.BuildAsync(_roots[0], scenario);
        }

        GeneratedRequest request = new(scenario, _store);
        using WatchStream watches = new(_tenants[0]);
        await watches.CreateAsync(scenario.Call == Call.Watch ? [] : request.Watches);
        Usage usage = await MeasureAsync(scenario, request, watches);

        _storeKind = scenario.Changes == 0 && scenario.Call != Call.RevokeLease ? scenario.Store : null;
        return usage;
    }

    /// <summary>
    /// Sends a request, and returns its error and the most CPU time that passed on a node while another put waited.
    /// </summary>
    public async Task<(string? Refusal, double BlockingMs)> BlockAsync(Func<Task> send)
    {
        await CatchUpAsync();
        await QuietAsync();
        Task<string?> work = RefusalOfAsync(send());
        double blockingMs = await ProbeAsync(work);
        return (await work, blockingMs);
    }

    /// <summary>The CPU time that the busier node spends on some work.</summary>
    public async Task<double> CpuMsOfAsync(Func<Task> work)
    {
        double[] before = Cpu();
        await work();
        return CpuSince(before);
    }

    public void Dispose()
    {
        Array.ForEach([.. _roots, .. _tenants], client => client.Dispose());
        _cluster.Dispose();
    }

    private async Task<Usage> MeasureAsync(Scenario scenario, GeneratedRequest request, WatchStream watches)
    {
        await CatchUpAsync();
        await QuietAsync();
        long cost = await CostAsync();
        double[] allocated = await AllocatedAsync();
        Array.ForEach(_meters, meter => meter.ResetPeak());
        long[] resident = [.. _meters.Select(meter => meter.ResidentBytes)];
        double[] cpu = Cpu();
        watches.ResponseBytes = 0;

        Task<string?> work = Task.Run(WorkAsync);
        double blockingMs = await ProbeAsync(work);
        Usage usage = new(
            0,
            await work,
            request.RequestBytes,
            request.ResponseBytes + watches.ResponseBytes,
            CpuSince(cpu),
            blockingMs,
            (await AllocatedAsync()).Zip(allocated, (after, before) => after - before).Max(),
            _meters.Zip(resident, (meter, before) => meter.PeakBytes - before).Max()
        );
        return usage with { Cost = await CostAsync() - cost };

        async Task<string?> WorkAsync()
        {
            Task<string?> sent = RefusalOfAsync(request.SendAsync(_tenants[0], _roots[0], watches));
            if (scenario.Call == Call.Watch && await sent is { } refusal)
            {
                return refusal;
            }

            string? cancelled = await RefusalOfAsync(watches.FollowAsync(AppliedAsync(sent)));
            return await sent ?? cancelled;
        }

        async Task AppliedAsync(Task sent)
        {
            await sent;
            await CatchUpAsync();
        }
    }

    private static async Task<string?> RefusalOfAsync(Task call)
    {
        try
        {
            await call;
            return null;
        }
        catch (RpcException refused)
        {
            return refused.Status.Detail;
        }
        catch (HttpRequestException refused)
        {
            return refused.Message;
        }
    }

    /// <summary>
    /// Sends puts of another account during the work, and returns the most CPU time that passed on a node while one of
    /// them waited.
    /// </summary>
    private async Task<double> ProbeAsync(Task work)
    {
        double longestMs = 0;
        using PeriodicTimer ticks = new(TimeSpan.FromMilliseconds(2));
        for (double[] last = Cpu(); !work.IsCompleted; await ticks.WaitForNextTickAsync())
        {
            if (CpuSince(last) >= ProbeEveryMs)
            {
                double[] sent = Cpu();
                await _roots[0].CallAsync(EtcdMethods.Put, new PutRequest { Key = SmallRead.Key });
                longestMs = Math.Max(longestMs, CpuSince(sent));
                last = Cpu();
            }
        }

        return longestMs;
    }

    private Task<RangeResponse[]> CatchUpAsync() =>
        Task.WhenAll(_roots.Select(root => root.CallAsync(EtcdMethods.Range, SmallRead)));

    /// <summary>Waits for the end of earlier work, such as a compaction.</summary>
    private Task QuietAsync() => _cluster.HoldsAsync("the nodes are idle", async () =>
        {
            double[] before = Cpu();
            await Eventually.PassAsync(TimeSpan.FromMilliseconds(10));
            return CpuSince(before) < 2;
        });

    private Task<double[]> AllocatedAsync() =>
        Task.WhenAll(_roots.Select(async root => (await root.MetricsAsync())["dotnet_gc_allocated_bytes_total"]));

    private async Task<long> CostAsync() => (long)(await Root.MetricsAsync())["raftstore_request_cost_total"];

    private double[] Cpu() => [.. _meters.Select(meter => meter.CpuMs)];

    private double CpuSince(double[] before) => Cpu().Zip(before, (now, then) => now - then).Max();
}
