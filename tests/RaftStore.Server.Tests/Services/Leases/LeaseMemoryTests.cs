using System.Net;
using Grpc.Core;
using RaftStore.Etcd;
using RaftStore.Server.Tests.Support;
using RaftStore.Services.Errors;

namespace RaftStore.Services.Tests.Leases;

/// <summary>Long lists of leases and their keys count against the memory for responses.</summary>
public sealed class LeaseMemoryTests
{
    private const long Lease = 7;

    [Fact]
    public async Task Keys_OverHttpWithoutMemory_AreRefusedUnlessFew()
    {
        await using TestServer server = await TestServer.StartReadyAsync();
        using EtcdCaller etcd = new(server.BaseAddress);
        await AttachAsync(etcd, keys: 20, keyBytes: 4000);

        await OnlyLongListNeedsMemoryAsync(
            server,
            $"/v1/leases/{Lease}?keys=true",
            $"/v1/leases/{Lease}?keys=true&limit=1"
        );
    }

    [Fact]
    public async Task Leases_OverHttpWithoutMemory_AreRefusedUnlessFew()
    {
        await using TestServer server = await TestServer.StartReadyAsync();
        using EtcdCaller etcd = new(server.BaseAddress);
        foreach (int[] ids in Enumerable.Range(1, 1100).Chunk(50))
        {
            await Task.WhenAll(ids.Select(id => GrantAsync(etcd, id)));
        }

        await OnlyLongListNeedsMemoryAsync(server, "/v1/leases", "/v1/leases?limit=1");
    }

    [Fact]
    public async Task TimeToLive_WithoutMemory_IsRefusedBeforeTheKeysAreCopied()
    {
        await using TestServer server = await TestServer.StartReadyAsync();
        using EtcdCaller etcd = new(server.BaseAddress);

        // Encoded, these keys are too short to need a permit. Only their copies need one.
        await AttachAsync(etcd, keys: 120, keyBytes: 3);
        LeaseTimeToLiveRequest request = new() { Id = Lease, Keys = true };
        Action restore = (await server.SettledBudgetAsync()).Transfers.Exhaust();

        Assert.Equal(
            StatusCode.ResourceExhausted,
            (await etcd.RefusalAsync(EtcdMethods.LeaseTimeToLive, request)).Code
        );

        restore();
        Assert.Equal(120, (await etcd.CallAsync(EtcdMethods.LeaseTimeToLive, request)).Keys!.Count);
    }

    private static Task<LeaseGrantResponse> GrantAsync(EtcdCaller etcd, long id) =>
        etcd.CallAsync(EtcdMethods.LeaseGrant, new LeaseGrantRequest { Id = id, Ttl = 3600 });

    private static async Task AttachAsync(EtcdCaller etcd, int keys, int keyBytes)
    {
        await GrantAsync(etcd, Lease);
        await Concurrently.RunAsync(keys, key => etcd.PutAsync($"{key}".PadRight(keyBytes, 'k'), "v", Lease));
    }

    private static async Task OnlyLongListNeedsMemoryAsync(TestServer server, string longList, string shortList)
    {
        Action restore = (await server.SettledBudgetAsync()).Transfers.Exhaust();

        await ProblemAssert.IsAsync(ProblemType.Overloaded, await server.Client.GetAsync(longList));
        Assert.Equal(HttpStatusCode.OK, (await server.Client.GetAsync(shortList)).StatusCode);

        restore();
        Assert.Equal(HttpStatusCode.OK, (await server.Client.GetAsync(longList)).StatusCode);
    }
}
