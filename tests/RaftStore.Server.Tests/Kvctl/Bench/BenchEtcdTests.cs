using System.Text.Json;
using Grpc.Core;
using RaftStore.Kvctl.Tests.Fakes;

namespace RaftStore.Kvctl.Tests.Bench;

/// <summary>The load generator against etcd: over gRPC, with shared connections.</summary>
public sealed class BenchEtcdTests
{
    [Theory]
    [InlineData(1, 1)]
    [InlineData(45, 3)]
    public async Task Put_ManyClients_ShareConnectionsAndWriteAKeyOnce(int clients, int connections)
    {
        await using FakeEtcd etcd = await FakeEtcd.StartAsync();

        JsonElement run = await RunAsync(
            0,
            etcd.Endpoint,
            etcd.Forget,
            "put",
            "--clients",
            $"{clients}",
            "--value-size",
            "33"
        );

        Assert.Empty(run.GetProperty("errors").EnumerateObject());
        Assert.InRange(run.Number("operations"), 1, etcd.Calls.Count);
        Assert.Equal(etcd.Calls.Count, etcd.Calls.Select(call => call.Key).Distinct().Count());
        Assert.All(etcd.Calls, call => Assert.Equal(33, call.Value!.Length));
        Assert.Equal(connections, etcd.Connections);
    }

    [Theory]
    [InlineData("get", false)]
    [InlineData("stale", true)]
    public async Task Read_KeysWrittenBefore_AreFound(string workload, bool isSerializable)
    {
        await using FakeEtcd etcd = await FakeEtcd.StartAsync();

        JsonElement run = await RunAsync(0, etcd.Endpoint, workload, "--clients", "2", "--keys", "20");

        Assert.Empty(run.GetProperty("errors").EnumerateObject());
        Assert.All(etcd.Calls.Where(call => call.Value is null), read =>
            Assert.Equal(isSerializable, read.IsSerializable)
        );
    }

    [Fact]
    public async Task Get_KeyMissing_IsAnError()
    {
        await using FakeEtcd etcd = await FakeEtcd.StartAsync();

        JsonElement run = await RunAsync(4, etcd.Endpoint, "get", "--clients", "1", "--skip-preload");

        Assert.Equal("no such key", Assert.Single(run.GetProperty("errors").EnumerateObject()).Name);
    }

    [Fact]
    public async Task Put_CallsFail_AreCountedByStatus()
    {
        await using FakeEtcd etcd = await FakeEtcd.StartAsync(etcd =>
            (etcd.Calls.Count % 3) switch
            {
                0 => StatusCode.ResourceExhausted,
                1 => StatusCode.Unavailable,
                _ => StatusCode.OK,
            }
        );

        JsonElement run = await RunAsync(0, etcd.Endpoint, "put", "--clients", "8");

        Assert.Equal(
            ["ResourceExhausted", "Unavailable"],
            run.GetProperty("errors").EnumerateObject().Select(error => error.Name)
        );
    }

    [Fact]
    public async Task Put_OneServerStops_ItsClientsUseTheOther()
    {
        using var interrupt = new CancellationTokenSource();
        await using FakeEtcd stays = await FakeEtcd.StartAsync(etcd =>
        {
            if (etcd.Connections == 2)
            {
                interrupt.Cancel();
            }

            return StatusCode.OK;
        });
        ScriptedServer? goes = null;
        goes = new ScriptedServer(_ =>
        {
            goes!.Dispose();
            return Reply.Close;
        })
        {
            RefusesHttp2 = false,
        };

        await Shell.RunAsync(
            [goes.Endpoint, stays.Endpoint],
            interrupt.Token,
            "bench",
            "put",
            "--target",
            "etcd",
            "--clients",
            "2",
            "--duration",
            "30s"
        );

        Assert.Equal(2, stays.Connections);
    }

    [Fact]
    [Trait("Category", "Extended")]
    public async Task Mixed_RealEtcd_HasNoErrors()
    {
        Requires.Programs("etcd");
        using RealEtcd etcd = await RealEtcd.StartAsync();

        JsonElement run = await RunAsync(0, new Uri(etcd.Address), "mixed", "--clients", "25", "--keys", "50");

        Assert.Empty(run.GetProperty("errors").EnumerateObject());
        Assert.True(run.GetProperty("readLatencyMs").GetProperty("p50").GetDouble() > 0);
        Assert.True(run.GetProperty("writeLatencyMs").GetProperty("p50").GetDouble() > 0);
    }

    private static Task<JsonElement> RunAsync(int code, Uri endpoint, params string[] args) =>
        RunAsync(code, endpoint, reset: null, args);

    private static async Task<JsonElement> RunAsync(int code, Uri endpoint, Action? reset, params string[] args) =>
        Assert.Single((await ShortRuns.BenchAsync(code, endpoint, [.. args, "--target", "etcd"], reset)).Items("runs"));
}
