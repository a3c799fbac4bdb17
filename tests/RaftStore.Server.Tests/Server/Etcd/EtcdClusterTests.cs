using RaftStore.Etcd;
using RaftStore.Server.Tests.Support;

namespace RaftStore.Server.Tests.Etcd;

/// <summary>etcd's service Cluster. Tools compare its error messages to decide whether to try again.</summary>
public sealed class EtcdClusterTests
{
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
