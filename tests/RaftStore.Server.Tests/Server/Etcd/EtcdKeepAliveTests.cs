using System.Net.Sockets;
using RaftStore.Etcd;
using RaftStore.Server.Tests.Support;

namespace RaftStore.Server.Tests.Etcd;

/// <summary>Renewals on one stream.</summary>
public sealed class EtcdKeepAliveTests
{
    // Defect: it reported the whole TTL, although the lease had lived for seconds since its renewal.
    [Fact]
    public async Task Renewal_InMemoryBehindOneThatWaitsForTheLog_ReportsTheTimeThatIsLeft()
    {
        await using TestServer server = await TestServer.StartReadyAsync(("enable-fault-injection", "true"));
        using EtcdCaller etcd = new(server.BaseAddress);
        await etcd.CallAsync(EtcdMethods.LeaseGrant, new LeaseGrantRequest { Id = 7, Ttl = 3600 });

        // A slow machine may send both renewals through the log, so try until it does not.
        await Eventually.HoldsAsync("the second response has a shorter TTL", async () =>
        {
            (await server.Client.DeleteAsync("/v1/faults")).Dispose();
            (await server.Client.PostAsync("/v1/leases/7/keepalive", null)).Dispose();
            using StringContent stall = new("""{"stallLogMs":400}""", null, "application/json");
            (await server.Client.PostAsync("/v1/faults", stall)).Dispose();
            using var renewals = etcd.Open(EtcdMethods.LeaseKeepAlive);
            await renewals.RequestStream.WriteAsync(new LeaseKeepAliveRequest { Id = 8 });
            await renewals.RequestStream.WriteAsync(new LeaseKeepAliveRequest { Id = 7 });

            Assert.Equal(8, (await renewals.NextAsync()).Id);
            return (await renewals.NextAsync()).Ttl is > 3000 and < 3600;
        });
    }

    [Fact]
    public async Task Streams_SilentForLongerThanARequestMayTake_StayOpen()
    {
        await using TestServer server = await TestServer.StartReadyAsync();
        using EtcdCaller etcd = new(server.BaseAddress);
        await etcd.CallAsync(EtcdMethods.LeaseGrant, new LeaseGrantRequest { Id = 7, Ttl = 3600 });
        using var renewals = etcd.Open(EtcdMethods.LeaseKeepAlive);
        using var watches = etcd.Open(EtcdMethods.Watch);

        await UseBothAsync();
        using TcpClient stalled = new(server.BaseAddress.Host, server.BaseAddress.Port);
        stalled.GetStream().Write("PUT /v1/kv/k HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Length: 1\r\n\r\n"u8);
        using StreamReader refusal = new(stalled.GetStream());
        Assert.Matches("^$|^HTTP/1.1 408", await refusal.ReadToEndAsync().WaitAsync(Eventually.Deadline));
        await UseBothAsync();

        async Task UseBothAsync()
        {
            await renewals.RequestStream.WriteAsync(new LeaseKeepAliveRequest { Id = 7 });
            await watches.CreateAsync(new WatchCreateRequest { Key = "k"u8.ToArray() });
            Assert.Equal((7, true), ((await renewals.NextAsync()).Id, (await watches.NextAsync()).Created));
        }
    }
}
