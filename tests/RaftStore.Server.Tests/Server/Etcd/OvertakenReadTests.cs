using Grpc.Core;
using RaftStore.Etcd;
using RaftStore.Kv.Commands;
using RaftStore.Server.Tests.Support;
using RaftStore.Services.Auth;
using RaftStore.Simulation;
using RaftStore.Simulation.Machines;
using static RaftStore.TestKit.EtcdCaller;

namespace RaftStore.Server.Tests.Etcd;

/// <summary>A read waits for memory, while writes push its version out of a small store. In virtual time.</summary>
public sealed class OvertakenReadTests
{
    [Theory]
    [InlineData(false, StatusCode.Unavailable)]
    [InlineData(true, StatusCode.OutOfRange)]
    public void Get_OfAVersionThatIsDropped_IsCompactedOnlyIfItNamedARevision(
        bool namesRevision,
        StatusCode expected
    ) => SimulatedCluster.Run(nodes: 1, async cluster =>
        {
            SimulatedServices host = cluster.Nodes[0].Services!;
            byte[] value = new byte[500_000];
            await PutAsync(count: 1);
            Action restore = host.Node.Budget.Transfers.Exhaust();
            RangeRequest get = new() { Key = Bytes("k"), Revision = namesRevision ? 2 : 0 };
            Task<RangeResponse> reading = cluster.Grpc().CallAsync(EtcdMethods.Range, get);
            await cluster.DelayAsync(TimeSpan.FromMilliseconds(100));

            await PutAsync(count: 2 * host.Node.Budget.Shares.MaxStore / value.Length);
            restore();

            Assert.Equal(expected, (await Assert.ThrowsAsync<RpcException>(() => reading)).StatusCode);

            // These run on the node, because a request would need memory too.
            Task PutAsync(long count)
            {
                host.Start(async () =>
                {
                    for (; count > 0; count--)
                    {
                        ServiceCallContext call = new(Caller.Cluster, RequiredPermission.Keys);
                        await host.Store.WriteAsync(call, new PutCommand("k"u8, value));
                    }
                });
                return cluster.UntilAsync(() => count == 0);
            }
        });
}
