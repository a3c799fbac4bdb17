extern alias provider;

using BenchmarkDotNet.Attributes;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.Primitives;
using provider::Microsoft.Extensions.Configuration;
using RaftStore.Client;
using RaftStore.Testing;

namespace RaftStore.Benchmarks;

/// <summary>What one changed setting costs an application, from the put until it has read the setting's section.</summary>
public class ConfigurationBenchmarks
{
    private RaftStoreTestCluster _cluster = null!;
    private RaftStoreClient _client = null!;
    private IConfigurationRoot _configuration = null!;
    private Dictionary<string, string?> _values = [];
    private int _version;

    [Params(10_000, 100_000)]
    public int Settings { get; set; }

    [GlobalSetup]
    public async Task StartAsync()
    {
        _cluster = await RaftStoreTestCluster.StartAsync(new RaftStoreTestClusterOptions { NodeCount = 1 });
        _client = _cluster.CreateClient();
        foreach (int[] batch in Enumerable.Range(0, Settings).Chunk(10_000))
        {
            await batch
                .Aggregate(_client.Txn(), (txn, i) => txn.Put($"app/S{i / 100}/K{i % 100}", $"{i}"))
                .CommitAsync();
        }

        _configuration = new ConfigurationBuilder()
            .AddRaftStore(RaftStoreClientOptions.Parse(_cluster.ConnectionString), "app/")
            .Build();
        _values = new(_configuration.AsEnumerable(), StringComparer.OrdinalIgnoreCase);
    }

    [GlobalCleanup]
    public async Task StopAsync()
    {
        ((IDisposable)_configuration).Dispose();
        await _cluster.DisposeAsync();
    }

    [Benchmark(Baseline = true)]
    public Dictionary<string, string?> CopyTheDictionary() => new(_values, StringComparer.OrdinalIgnoreCase);

    [Benchmark]
    public async Task<int> ReloadOneSettingAsync()
    {
        TaskCompletionSource reloaded = new();
        using IDisposable waiting = ChangeToken.OnChange(_configuration.GetReloadToken, () => reloaded.TrySetResult());
        await _client.PutAsync("app/S0/K0", $"{++_version}");
        await reloaded.Task;
        return _configuration.GetSection("S0").GetChildren().Count();
    }
}
