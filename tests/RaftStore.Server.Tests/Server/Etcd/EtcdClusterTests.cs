using Grpc.Core;
using RaftStore.Etcd;
using RaftStore.Server.Tests.Support;

namespace RaftStore.Server.Tests.Etcd;

/// <summary>etcd's service Cluster. Tools compare its error messages to decide whether to try again.</summary>
public sealed class EtcdClusterTests
{
    [Theory]
    [InlineData(null, StatusCode.FailedPrecondition)]
    [InlineData("3.7.1", StatusCode.FailedPrecondition)]
    [InlineData("3.5.30", StatusCode.Unavailable)]
    public async Task Learner_AskedToWrite_RefusesWithTheCodeOfTheReportedVersion(string? version, StatusCode code)
    {
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(
            Launchers.Any,
            1,
            version is null ? [] : ["--etcd-version", version]
        );
        using TestNode learner = new(cluster, "n2") { Joins = cluster.Nodes[0].ClientAddress };
        using EtcdCaller voter = new(cluster.Nodes[0].ClientUrl);
        await voter.CallAsync(
            EtcdMethods.MemberAdd,
            new MemberAddRequest { PeerUrls = [$"http://{learner.PeerAddress}"], IsLearner = true }
        );
        learner.Start();
        await cluster.HoldsAsync("the learner has caught up", learner.Http.IsReadyAsync);
        using EtcdCaller etcd = new(learner.ClientUrl);

        Assert.Equal(
            (code, "etcdserver: rpc not supported for learner"),
            await etcd.RefusalAsync(EtcdMethods.Put, new PutRequest { Key = EtcdCaller.Bytes("k") })
        );
    }

    [Fact]
    public async Task Learner_NotStarted_IsNeitherPromotedNorJoinedByASecond()
    {
        await using TestServer server = await TestServer.StartReadyAsync();
        using EtcdCaller etcd = new(server.BaseAddress);
        MemberAddResponse added = await etcd.CallAsync(
            EtcdMethods.MemberAdd,
            new MemberAddRequest { PeerUrls = ["http://127.0.0.1:1"], IsLearner = true }
        );

        Assert.Equal(
            "etcdserver: can only promote a learner member which is in sync with leader",
            (await etcd.RefusalAsync(EtcdMethods.MemberPromote, new MemberIdRequest { Id = added.Member!.Id })).Message
        );
        Assert.Equal(
            "etcdserver: too many learner members in cluster",
            (
                await etcd.RefusalAsync(
                    EtcdMethods.MemberAdd,
                    new MemberAddRequest { PeerUrls = ["http://127.0.0.1:2"], IsLearner = true }
                )
            ).Message
        );
    }
}
