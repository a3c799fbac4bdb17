using System.Net;
using System.Text.Json.Nodes;
using Grpc.Core;
using RaftStore.Backup.EtcdFiles;
using RaftStore.Cluster.Hosting;
using RaftStore.Etcd;
using RaftStore.Kv.Commands;
using RaftStore.Server.Tests.Support;
using RaftStore.Storage.Files;
using static RaftStore.TestKit.EtcdCaller;

namespace RaftStore.Server.Tests.Etcd;

/// <summary>etcd's service Maintenance: snapshots and alarms.</summary>
public sealed class EtcdMaintenanceTests
{
    [Fact]
    public async Task Snapshot_Saved_IsABackupOfOurs()
    {
        await using TestServer server = await TestServer.StartReadyAsync();
        using EtcdCaller etcd = new(server.BaseAddress);
        long revision = await etcd.PutAsync("k", new string('v', 600_000));
        await using FileStream file = new(
            Path.GetTempFileName(),
            FileMode.Open,
            FileAccess.Write,
            FileShare.Read,
            bufferSize: 0,
            FileOptions.DeleteOnClose
        );

        using var call = await AskForSnapshotAsync(etcd);
        await foreach (SnapshotResponse response in call.ResponseStream.ReadAllAsync())
        {
            await file.WriteAsync(response.Blob);
        }

        Assert.Equal(32, file.Length % 512);
        Assert.InRange(file.Length, 600_000, 650_000);
        Assert.Equal(
            revision,
            EtcdSnapshot.Read(FileSystems.Default, file.Name, checksOnly: true, skipsHash: false).Origin!.Facts.Revision
        );
    }

    [Fact]
    public async Task Snapshot_TwoAreNotRead_TheThirdIsRefusedUntilOneEnds()
    {
        await using TestServer server = await TestServer.StartReadyAsync();
        using EtcdCaller etcd = new(server.BaseAddress);
        await etcd.PutAsync("k", new string('v', 1 << 20));
        await etcd.PutAsync("l", new string('v', 1 << 20));
        using var first = await AskForSnapshotAsync(etcd);
        using (var second = await AskForSnapshotAsync(etcd))
        {
            await Task.WhenAll(first.NextAsync(), second.NextAsync());

            Assert.Equal(HttpStatusCode.ServiceUnavailable, (await server.Client.GetAsync("/v1/snapshot")).StatusCode);
        }

        await Eventually.HoldsAsync("a place is free", async () =>
            (await server.Client.GetAsync("/v1/snapshot")).IsSuccessStatusCode
        );
    }

    [Fact]
    public async Task Quota_OfTheNodeReached_RefusesPutsUntilDisarmed()
    {
        await using TestServer server = await TestServer.StartReadyAsync(("quota", "100000"));
        using EtcdCaller etcd = new(server.BaseAddress);
        await AssertNoSpaceAsync(etcd, 200_000);
        Assert.False(await HasAlarmAsync(etcd, AlarmAction.Get));

        long revision = await etcd.PutAsync("k", Incompressible.Text(95_000));
        Assert.True(
            await server.HasMetricAsync("raftstore_health_check_failing{check=\"quota\",impact=\"degraded\"} 1")
        );
        Assert.Equal(HttpStatusCode.OK, (await server.Client.GetAsync("/health")).StatusCode);

        // etcdctl 3.5 calls a member with any alarm unhealthy.
        Assert.False(await HasAlarmAsync(etcd, AlarmAction.Get));
        await AssertNoSpaceAsync(etcd, 10_000);
        await etcd.CallAsync(EtcdMethods.DeleteRange, new DeleteRangeRequest { Key = Bytes("k") });
        await etcd.CallAsync(EtcdMethods.Compact, new CompactionRequest { Revision = revision + 1, Physical = true });

        await AssertNoSpaceAsync(etcd, 1);
        using HttpResponseMessage health = await server.Client.GetAsync("/health");
        Assert.Equal(
            (HttpStatusCode.ServiceUnavailable, """{"health":"false"}"""),
            (health.StatusCode, await health.Content.ReadAsStringAsync())
        );
        Assert.True(await HasAlarmAsync(etcd, AlarmAction.Deactivate));
        Assert.Equal(revision + 2, await etcd.PutAsync("k", "1"));
        Assert.False(await HasAlarmAsync(etcd, AlarmAction.Get));
    }

    [Fact]
    public async Task Quota_PassedByAWriteOfAnotherNode_RaisesTheAlarm()
    {
        await using TestServer server = await TestServer.StartReadyAsync(("quota", "100000"));
        using EtcdCaller etcd = new(server.BaseAddress);
        using HttpRequestMessage put = new(HttpMethod.Put, "/v1/kv/k")
        {
            Content = new ByteArrayContent(Incompressible.Bytes(200_000)),
        };
        put.Headers.Add("Idempotency-Key", "once");

        // This node refuses it, and cannot know whether another one has accepted an earlier try.
        using HttpResponseMessage refused = await server.Client.SendAsync(put);
        Assert.Equal(
            (507, "unknown"),
            ((int)refused.StatusCode, (string?)JsonNode.Parse(await refused.Content.ReadAsStringAsync())!["outcome"])
        );
        LocalNode host = server.Service<LocalNode>();
        await host.Replica!.WriteAsync(
            new PutCommand("k"u8, Incompressible.Bytes(200_000)).Encode(),
            host.Clock.NowMs + 60_000
        );

        await Eventually.HoldsAsync("the alarm is raised", () => HasAlarmAsync(etcd, AlarmAction.Get));
    }

    private static async Task<AsyncDuplexStreamingCall<EmptyRequest, SnapshotResponse>> AskForSnapshotAsync(
        EtcdCaller etcd
    )
    {
        var call = etcd.Open(EtcdMethods.Snapshot);
        await call.RequestStream.WriteAsync(new EmptyRequest());
        await call.RequestStream.CompleteAsync();
        return call;
    }

    private static async Task AssertNoSpaceAsync(EtcdCaller etcd, int valueBytes) =>
        Assert.Equal(
            (StatusCode.ResourceExhausted, "etcdserver: mvcc: database space exceeded"),
            await etcd.RefusalAsync(
                EtcdMethods.Put,
                new PutRequest { Key = Bytes("more"), Value = Incompressible.Bytes(valueBytes) }
            )
        );

    private static async Task<bool> HasAlarmAsync(EtcdCaller etcd, AlarmAction action) =>
        (
            await etcd.CallAsync(EtcdMethods.Alarm, new AlarmRequest { Action = action, Alarm = AlarmType.Nospace })
        ).Alarms
            is [_];
}
