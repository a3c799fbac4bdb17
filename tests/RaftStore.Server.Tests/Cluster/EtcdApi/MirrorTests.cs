using Grpc.Core;
using RaftStore.Etcd;
using RaftStore.Kvctl.Mirroring;
using static RaftStore.TestKit.EtcdCaller;

namespace RaftStore.Cluster.Tests.EtcdApi;

/// <summary><c>kvctl mirror</c> between real nodes. The integration suite <c>Cells</c> has the faults, the sizes and the documented procedures.</summary>
public sealed class MirrorTests
{
    [Fact]
    public async Task Mirror_LongestTransaction_ArrivesInOneRevision()
    {
        using TestCluster from = await TestCluster.StartAsync(Launchers.Any, 1);
        using TestCluster to = await TestCluster.StartAsync(Launchers.Any, 1);
        using EtcdCaller source = new(from.Nodes[0].ClientUrl);
        using EtcdCaller target = new(to.Nodes[0].ClientUrl);
        using ServerProcess mirror = ServerProcess.StartProgram([.. ServerProgram.KvctlCommand,
            "mirror", "--from", from.Nodes[0].ClientAddress, "--prefix", "p/", "--endpoints", to.Nodes[0].ClientAddress]);
        await mirror.PrintsAsync("following");

        // 4 MiB leave no room for the checkpoint under the usual limit.
        const int Longest = (1 << 20) + 32;
        Assert.Equal(StatusCode.InvalidArgument, (await source.RefusalAsync(EtcdMethods.Txn, FourPuts(Longest + 16))).Code);
        await source.CallAsync(EtcdMethods.Txn, FourPuts(Longest));

        await Eventually.HoldsAsync("the keys arrive", async () => (await target.ListAsync("p/")).Count > 0, () => mirror.Output);
        Assert.Equal(4, Assert.Single((await target.ListAsync("p/")).Kvs!.CountBy(item => item.ModRevision)).Value);
        mirror.Terminate();
        Assert.Equal(0, await mirror.ExitCodeAsync());
    }

    [Fact]
    public async Task Promote_MistypedPrefixMatchesNoKey_NeedsForce()
    {
        using TestCluster from = await TestCluster.StartAsync(Launchers.Any, 1);
        using TestCluster to = await TestCluster.StartAsync(Launchers.Any, 1);
        using IRunningProgram mirror = Start("--from", from.Nodes[0].ClientAddress);
        await mirror.PrintsAsync("following");

        using IRunningProgram refused = Start("promote");
        Assert.Equal(3, await refused.ExitCodeAsync());
        Assert.Contains("the copy has no keys", refused.Output);

        using IRunningProgram forced = Start("promote", "--force");
        Assert.Equal(0, await forced.ExitCodeAsync());

        IRunningProgram Start(params string[] arguments) => StartKvctl(to, ["mirror", .. arguments, "--prefix", "typo/"]);
    }

    [Fact]
    public async Task Promote_ResumedAfterAWriteToTheSource_IsRefusedUntilTheKeysAreEqual()
    {
        using TestCluster from = await TestCluster.StartAsync(Launchers.Any, 1), to = await TestCluster.StartAsync(Launchers.Any, 1);
        using EtcdCaller source = new(from.Nodes[0].ClientUrl), target = new(to.Nodes[0].ClientUrl);
        await source.PutAsync("p/a", "1");
        using IRunningProgram mirror = StartMirror(from, to);
        await mirror.PrintsAsync("following");
        mirror.Terminate();
        await mirror.ExitCodeAsync();

        // An interrupted promotion leaves this state.
        string checkpoint = Text((await target.ListAsync("__mirror/")).Kvs![0].Value);
        await target.PutAsync("__mirror/p/", checkpoint.Replace("following", "promoting", StringComparison.OrdinalIgnoreCase));
        await source.PutAsync("p/late", "1");
        using IRunningProgram refused = StartMirror(from, to, "promote");
        Assert.Equal(6, await refused.ExitCodeAsync());
        Assert.Contains("'p/late': only the source has it", refused.Output);

        await target.PutAsync("p/late", "1");
        using IRunningProgram accepted = StartMirror(from, to, "promote");
        Assert.Equal(0, await accepted.ExitCodeAsync());
    }

    [Fact]
    public async Task Mirror_ForeignWriteWhileTheCheckpointCannotGrow_StopsAndNamesTheKey()
    {
        using TestCluster from = await TestCluster.StartAsync(Launchers.Any, 1), to = await TestCluster.StartAsync(Launchers.Any, 1);
        using EtcdCaller target = new(to.Nodes[0].ClientUrl);
        using IRunningProgram mirror = StartMirror(from, to);
        await mirror.PrintsAsync("following");

        using IRunningProgram recent = StartMirror(from, to, "status", "--max-lag", "1h");
        Assert.Equal(0, await recent.ExitCodeAsync());

        // This leaves room for the key and a few more digits, but not for an error message.
        int limit = (await target.ListAsync("__mirror/")).Kvs![0].Value.Length + 50;
        using IRunningProgram quota = StartKvctl(to, "quota", "set", "", $"{limit}");
        Assert.Equal(0, await quota.ExitCodeAsync());
        await target.PutAsync("p/x", "1");

        Assert.Equal(3, await mirror.ExitCodeAsync());
        Assert.Contains("cannot record", mirror.Output);
        Assert.Contains("somebody else changed 'p/x'", mirror.Output);
        using IRunningProgram status = StartMirror(from, to, "status"), restarted = StartMirror(from, to);
        Assert.Equal((6, 3), (await status.ExitCodeAsync(), await restarted.ExitCodeAsync()));
        Assert.StartsWith("diverged", status.Output);
    }

    [Fact]
    public async Task Promote_FullStandbyWithALeasedKey_SaysWhatIsLeftAndFinishesLater()
    {
        using TestCluster from = await TestCluster.StartAsync(Launchers.Any, 1), to = await TestCluster.StartAsync(Launchers.Any, 1);
        using EtcdCaller source = new(from.Nodes[0].ClientUrl), target = new(to.Nodes[0].ClientUrl);
        using IRunningProgram put = StartKvctl(from, "put", "p/leased", "1", "--ttl", "1h");
        Assert.Equal(0, await put.ExitCodeAsync());
        await source.PutAsync("p/large", new string('v', 20_000));
        using IRunningProgram mirror = StartMirror(from, to);
        await mirror.PrintsAsync("following");
        mirror.Terminate();
        await mirror.ExitCodeAsync();
        using IRunningProgram late = StartMirror(from, to, "status", "--max-lag", "1ms"), quota = StartKvctl(to, "settings", "set", "quotaBytes=16384");
        Assert.Equal((6, 0), (await late.ExitCodeAsync(), await quota.ExitCodeAsync()));

        using IRunningProgram refused = StartKvctl(to, "mirror", "promote", "--prefix", "p/");
        Assert.Equal(3, await refused.ExitCodeAsync());
        Assert.All(["some keys with a lease do not expire yet", "clientLeasesMax"], text => Assert.Contains(text, refused.Output));

        await target.PutAsync("p/large", "");
        using IRunningProgram finished = StartKvctl(to, "mirror", "promote", "--prefix", "p/");
        Assert.Equal(0, await finished.ExitCodeAsync());
        Assert.Contains("1 key had a lease", finished.Output);
    }

    [Fact]
    public async Task Failback_FromAProtectedClusterWhileLeasesEnd_WarnsAndKeepsLeasesApart()
    {
        using TestCluster from = await TestCluster.StartAsync(Launchers.Any, 1), to = await TestCluster.StartAsync(Launchers.Any, 1);

        await FailBackAsync(from, to.Nodes[0].ClientAddress, "revisions continue from");
    }

    // etcd 3.4.23 and 3.5.30 cannot raise the revision while they run.
    [Fact]
    [Trait("Category", "Extended")]
    public async Task Failback_IntoRealEtcd_IsPromotedWithAWarning()
    {
        Requires.Programs("etcd");
        using TestCluster from = await TestCluster.StartAsync(Launchers.Any, 1);
        using RealEtcd to = await RealEtcd.StartAsync();

        await FailBackAsync(from, to.Address, "cannot raise its revision");
    }

    [Fact]
    public async Task Txn_OfAMirrorOnASmallNode_IsLimitedByItsMemory()
    {
        using TestCluster cluster = await TestCluster.StartAsync(1, "--max-memory", "256MiB");
        using EtcdCaller client = new(cluster.Nodes[0].ClientUrl);
        TxnRequest request = new()
        {
            Compare = [new Compare { Key = Bytes("__mirror/p/") }],
            Success = [.. Enumerable.Range(0, 9).Select(i => new RequestOp { RequestPut = new() { Key = Bytes($"p/{i}"), Value = new byte[1 << 20] } })],
        };

        Assert.Equal(StatusCode.InvalidArgument, (await client.RefusalAsync(EtcdMethods.Txn, request)).Code);
    }

    /// <summary>Mirrors into an open store in which a lease ends during the copy, and promotes without the source.</summary>
    private static async Task FailBackAsync(TestCluster from, string to, string aboutRevisions)
    {
        using EtcdCaller source = new(from.Nodes[0].ClientUrl), target = new(new Uri(to));
        long[] leases = [await GrantAsync(source), await GrantAsync(source)];
        await Task.WhenAll(source.PutAsync("p/a", "1", leases[0]), source.PutAsync("p/b", "1", leases[0]), source.PutAsync("p/c", "1", leases[1]));
        string token = Path.Combine(from.Directory, "token");
        await File.WriteAllTextAsync(token, await EnableAuthenticationAsync(source));
        long old = await GrantAsync(target);
        await target.PutAsync("p/old", "1", old);

        // A mirror that died at the start of its copy leaves this state.
        ResponseHeader there = (await source.CallAsync(EtcdMethods.AuthStatus, new EmptyRequest())).Header!;
        long revision = (await target.ListAsync("p/")).Header!.Revision;
        await target.PutAsync("__mirror/p/", $$"""
            {"format":2,"state":"Copying","source":"{{there.ClusterId:x16}}","revision":{{there.Revision}},"cursor":"cC8=",
            "auditedRevision":{{revision}},"ttls":[]}
            """);
        await target.CallAsync(EtcdMethods.LeaseRevoke, new LeaseRevokeRequest { Id = old });
        string[] destination = ["--prefix", "p/", "--endpoints", to];
        using IRunningProgram mirror = InProcessKvctl.Start(["mirror", "--from", from.Nodes[0].ClientAddress, "--from-token-file", token, .. destination]);
        await Eventually.HoldsAsync("the mirror has audited the revocation", async () =>
            MirrorCheckpoint.Parse((await target.ListAsync("__mirror/")).Kvs![0].Value.Span) is { State: MirrorState.Following } stored
            && stored.AuditedRevision > revision + 2, () => mirror.Output);

        (int code, string printed) = await InProcessKvctl.RunAsync(["mirror", "promote", .. destination]);

        Assert.Equal((0, 0), (code, await mirror.ExitCodeAsync()));
        Assert.All([mirror.Output, printed], text => Assert.Contains("warning: the source has authentication", text));
        Assert.Contains(aboutRevisions, printed);
        await target.CallAsync(EtcdMethods.LeaseRevoke, new LeaseRevokeRequest { Id = (await target.ListAsync("p/a")).Kvs![0].Lease });
        Assert.Equal("p/c", Text(Assert.Single((await target.ListAsync("p/")).Kvs!).Key));
        Assert.Single((await target.CallAsync(EtcdMethods.LeaseLeases, new LeaseLeasesRequest())).Leases!);

        static async Task<long> GrantAsync(EtcdCaller store) => await store.GrantAsync(3600);
    }

    /// <returns>A token of root.</returns>
    private static async Task<string> EnableAuthenticationAsync(EtcdCaller store)
    {
        await store.CallAsync(EtcdMethods.UserAdd, new AuthNameRequest { Name = "root", Password = "a long password" });
        await store.CallAsync(EtcdMethods.UserGrantRole, new UserGrantRoleRequest { User = "root", Role = "root" });
        await store.CallAsync(EtcdMethods.AuthEnable, new EmptyRequest());
        return (await store.CallAsync(EtcdMethods.Authenticate, new AuthenticateRequest { Name = "root", Password = "a long password" })).Token!;
    }

    private static IRunningProgram StartKvctl(TestCluster cluster, params string[] arguments) =>
        InProcessKvctl.Start([.. arguments, "--endpoints", cluster.Nodes[0].ClientAddress]);

    private static IRunningProgram StartMirror(TestCluster from, TestCluster to, params string[] arguments) =>
        StartKvctl(to, ["mirror", .. arguments, "--from", from.Nodes[0].ClientAddress, "--prefix", "p/"]);

    private static TxnRequest FourPuts(int valueBytes) => new()
    {
        Success = [.. Enumerable.Range(0, 4).Select(i => new RequestOp { RequestPut = new() { Key = Bytes($"p/{i}"), Value = new byte[valueBytes] } })],
    };
}
