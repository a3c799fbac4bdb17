using RaftStore.Cluster.Tests.Hosting;
using RaftStore.Raft;
using RaftStore.Services.Errors;
using RaftStore.Services.Members;

namespace RaftStore.Services.Tests.Members;

public sealed class MemberReachabilityTests
{
    private static readonly NewMember Added = new("n3", "127.0.0.1:9", null, AutoPromote: true, Instance: 0);

    // Defect: a healthy member was replaced without a check.
    [Fact]
    public async Task Replacement_OldMemberAlive_IsRefusedUntilItStops()
    {
        await using HostCluster cluster = new(nodes: 3);
        await cluster.StartAllAsync();
        cluster.AwaitLeader();
        NodeId old = cluster["n3"].Id;

        Problem? byAnother = await new MemberReachability(cluster["n1"]).CheckReplacementAsync(Added, old);
        Problem? byItself = await new MemberReachability(cluster["n3"]).CheckReplacementAsync(
            Added with
            {
                Peer = cluster.PeerAddressOf("n3"),
            },
            old
        );
        await cluster.StopAsync("n3");
        Problem? stopped = await new MemberReachability(cluster["n1"]).CheckReplacementAsync(Added, old);

        Assert.Equal(
            (ProblemType.MemberConflict, "n3 is alive: stop it first. ?force=true replaces it anyway."),
            (byAnother!.Type, byAnother.Detail)
        );
        Assert.Equal(byAnother.Detail, byItself!.Detail);
        Assert.Null(stopped);
    }

    [Fact]
    public async Task Replacement_OnlyMember_IsToldToKeepRunning()
    {
        await using HostCluster cluster = new(nodes: 1);
        await cluster.StartAllAsync();
        cluster.AwaitLeader();

        Problem? refused = await new MemberReachability(cluster["n1"]).CheckReplacementAsync(Added, cluster["n1"].Id);

        Assert.Contains("Leave it running", refused!.Detail);
    }

    // Defect: it advised to start the running member with an empty directory.
    [Fact]
    public async Task Addition_IsAMemberAlready_SaysThatTheNameIsTaken()
    {
        await using HostCluster cluster = new(nodes: 1);
        await cluster.StartAllAsync();
        cluster.AwaitLeader();

        Problem? refused = await new MemberReachability(cluster["n1"]).CheckNewAsync(
            Added with
            {
                Name = "n1",
                Peer = cluster.PeerAddressOf("n1"),
            }
        );

        Assert.StartsWith("The name n1 is taken", refused!.Detail);
    }
}
