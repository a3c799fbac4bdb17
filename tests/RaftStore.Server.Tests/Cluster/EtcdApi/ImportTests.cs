using System.Diagnostics;
using RaftStore.Etcd;
using static RaftStore.TestKit.EtcdCaller;

namespace RaftStore.Cluster.Tests.EtcdApi;

/// <summary><c>kvctl import --from-etcd</c>. RaftStore has etcd's API, so it can be either side.</summary>
public sealed class ImportTests(SharedCluster shared) : IClassFixture<SharedCluster>
{
    [Fact]
    public async Task Import_ClusterThatIsWrittenTo_FollowsItUntilInterrupted()
    {
        using TestCluster from = await TestCluster.StartAsync(Launchers.Any, 1);
        using TestCluster to = await TestCluster.StartAsync(Launchers.Any, 1);

        await CopyAsync(from.Nodes[0].ClientAddress, to.Nodes[0].ClientAddress);
    }

    [Fact]
    [Trait("Category", "Extended")]
    public async Task Import_RealEtcd_AndBack()
    {
        Requires.Programs("etcd");
        using TestCluster cluster = await TestCluster.StartAsync(Launchers.Any, 1);
        using RealEtcd old = await RealEtcd.StartAsync();
        using RealEtcd again = await RealEtcd.StartAsync();

        await CopyAsync(old.Address, cluster.Nodes[0].ClientAddress);
        await CopyAsync(cluster.Nodes[0].ClientAddress, again.Address);
    }

    [Fact]
    public async Task Import_ClusterWithOtherKeys_IsRefusedUnlessTheyMayBeDeleted()
    {
        using TestCluster from = await TestCluster.StartAsync(Launchers.Any, 1);
        using TestCluster to = await TestCluster.StartAsync(Launchers.Any, 1);
        using EtcdCaller target = new(to.Nodes[0].ClientUrl);
        await target.PutAsync("precious", "1");
        string[] arguments = ["import", "--from-etcd", from.Nodes[0].ClientAddress, "--once", "--endpoints", to.Nodes[0].ClientAddress];

        (int refused, string printed) = await InProcessKvctl.RunAsync(arguments);
        Assert.Equal((2, 1L), (refused, (await target.ListAsync("p")).Count));
        Assert.Contains("'precious'", printed);

        Assert.Equal(0, (await InProcessKvctl.RunAsync([.. arguments, "--delete"])).Code);
        Assert.Equal(0, (await target.ListAsync("p")).Count);
    }

    [Fact]
    public async Task Import_UsersAndRoles_AreAddedWithoutWideningOrOverwriting()
    {
        using TestCluster from = await TestCluster.StartAsync(Launchers.Any, 1), to = await TestCluster.StartAsync(Launchers.Any, 1);
        using EtcdCaller source = new(from.Nodes[0].ClientUrl), target = new(to.Nodes[0].ClientUrl);
        Permission folder = new() { Key = Bytes("app/"), RangeEnd = Bytes("app0") }, single = new() { Key = Bytes("k"), PermType = PermissionType.Write };
        await AddRoleAsync(source, "new", folder, single);
        await Task.WhenAll(AddRoleAsync(source, "same", folder), AddRoleAsync(source, "wider", single), AddRoleAsync(source, "admin"));
        await Task.WhenAll(AddRoleAsync(target, "same", folder), AddRoleAsync(target, "wider", single, folder));
        Assert.Equal(0, (await InProcessKvctl.RunAsync("role", "set", "admin", "--admin", "auth", "--endpoints", to.Nodes[0].ClientAddress)).Code);
        await Task.WhenAll(AddUserAsync(source, "app", "new", "same", "wider", "admin"), AddUserAsync(source, "taken", "root"), AddUserAsync(target, "taken"));
        string[] arguments = ["import", "--from-etcd", from.Nodes[0].ClientAddress, "--once", "--endpoints", to.Nodes[0].ClientAddress];

        Assert.Contains("users and roles are not copied", (await InProcessKvctl.RunAsync([.. arguments, "--prefix", "p/"])).Output);
        (int code, string printed) = await InProcessKvctl.RunAsync(arguments);

        Assert.Equal(0, code);
        Assert.All(["copied 1 user and 1 role", "role 'wider' exists here", "role 'admin' exists here", "user 'taken' exists here with other", "for: 'app'."],
            text => Assert.Contains(text, printed));
        Assert.Contains("but not their users and roles", printed);
        Assert.Equal(["new", "same"], (await target.CallAsync(EtcdMethods.UserGet, new AuthNameRequest { Name = "app" })).Roles!);
        Assert.Null((await target.CallAsync(EtcdMethods.UserGet, new AuthNameRequest { Name = "taken" })).Roles);
        Assert.Equal(["Read app/ app0", "Write k "], (await target.CallAsync(EtcdMethods.RoleGet, new AuthRoleRequest { Role = "new" })).Perm!
            .Select(permission => $"{permission.PermType} {Text(permission.Key)} {Text(permission.RangeEnd)}"));
    }

    [Fact]
    public async Task Import_PermissionRevokedWhileItFollows_FailsAndNamesTheRole()
    {
        using TestCluster from = await TestCluster.StartAsync(Launchers.Any, 1), to = await TestCluster.StartAsync(Launchers.Any, 1);
        using EtcdCaller source = new(from.Nodes[0].ClientUrl);
        await AddRoleAsync(source, "app", new Permission { Key = Bytes("secret") });
        await AddUserAsync(source, "web", "app");
        string[] arguments = ["import", "--from-etcd", from.Nodes[0].ClientAddress, "--endpoints", to.Nodes[0].ClientAddress];
        using IRunningProgram import = InProcessKvctl.Start(arguments);
        await import.PrintsAsync("following the changes");

        await source.CallAsync(EtcdMethods.RoleRevokePermission, new AuthRoleRequest { Role = "app", Key = Bytes("secret") });
        import.Terminate();

        Assert.Equal(6, await import.ExitCodeAsync());
        Assert.Contains("role 'app' got other permissions in the source during the import", import.Output);
        Assert.DoesNotContain("both stores are equal", import.Output);
        string again = (await InProcessKvctl.RunAsync([.. arguments, "--once", "-o", "json"])).Output;
        Assert.Contains("\"passwordsToCheck\":[\"web\"]", again);
    }

    // etcd 3.4.23 and 3.5.30 accept an empty password, so a copied user must not get one.
    [Fact]
    [Trait("Category", "Extended")]
    public async Task Import_UsersIntoRealEtcd_CannotLogInWithoutAPassword()
    {
        Requires.Programs("etcd");
        using TestCluster from = await TestCluster.StartAsync(Launchers.Any, 1);
        using RealEtcd to = await RealEtcd.StartAsync();
        using EtcdCaller source = new(from.Nodes[0].ClientUrl), target = new(new Uri(to.Address));
        await AddUserAsync(source, "root", "root");

        Assert.Equal(0, (await InProcessKvctl.RunAsync("import", "--from-etcd", from.Nodes[0].ClientAddress, "--once", "--endpoints", to.Address)).Code);

        await target.CallAsync(EtcdMethods.AuthEnable, new EmptyRequest());
        string refusal = (await target.RefusalAsync(EtcdMethods.Authenticate, new AuthenticateRequest { Name = "root" })).Message;
        Assert.Contains("authentication failed", refusal);
    }

    [Fact]
    public async Task Import_IntoTheSameCluster_IsRefused()
    {
        TestCluster cluster = shared.Cluster;

        (int code, string printed) = await InProcessKvctl.RunAsync(
            ["import", "--from-etcd", cluster.Nodes[0].ClientAddress, "--endpoints", cluster.Nodes[0].ClientAddress]);

        Assert.Equal(2, code);
        Assert.Contains("the same cluster", printed);
    }

    [Fact]
    public async Task Import_InterruptedWhileSomethingStillWrites_SaysSo()
    {
        using TestCluster from = await TestCluster.StartAsync(Launchers.Any, 1);
        using TestCluster to = await TestCluster.StartAsync(Launchers.Any, 1);
        using EtcdCaller source = new(from.Nodes[0].ClientUrl);
        using CancellationTokenSource end = new();
        Task writing = Task.Run(async () =>
        {
            for (int i = 0; !end.IsCancellationRequested; i++)
            {
                await source.PutAsync("hot", $"{i}");
            }
        });
        using Process import = await StartFollowingAsync(from.Nodes[0].ClientAddress, to.Nodes[0].ClientAddress);

        Signals.Send(import.Id, Signals.Terminate);
        string printed = await import.StandardError.ReadToEndAsync();
        await import.WaitForExitAsync();

        await end.CancelAsync();
        await writing;
        Assert.Equal(6, import.ExitCode);
        Assert.Contains("still writes", printed);
    }

    [Fact]
    public async Task Import_InterruptedWhileLeasesEnd_EndsTheirCopiesAndReportsNoWriter()
    {
        using TestCluster from = await TestCluster.StartAsync(Launchers.Any, 1);
        using TestCluster to = await TestCluster.StartAsync(Launchers.Any, 1);
        using EtcdCaller source = new(from.Nodes[0].ClientUrl);
        Queue<long> leases = [];
        for (int i = 0; i < 50; i++)
        {
            long lease = await source.GrantAsync(600);
            await source.PutAsync($"agent/{i}", "up", lease);
            leases.Enqueue(lease);
        }

        using Process import = await StartFollowingAsync(from.Nodes[0].ClientAddress, to.Nodes[0].ClientAddress);

        long first = leases.Dequeue();
        await source.CallAsync(EtcdMethods.LeaseRevoke, new LeaseRevokeRequest { Id = first });
        Signals.Send(import.Id, Signals.Terminate);
        while (!import.HasExited && leases.TryDequeue(out long lease))
        {
            await source.CallAsync(EtcdMethods.LeaseRevoke, new LeaseRevokeRequest { Id = lease });
            await Eventually.PassAsync(TimeSpan.FromMilliseconds(500));
        }

        string printed = await import.StandardError.ReadToEndAsync();
        await import.WaitForExitAsync();
        Assert.True(import.ExitCode == 0, printed);
        using EtcdCaller target = new(to.Nodes[0].ClientUrl);
        Assert.Equal(-1, (await target.CallAsync(EtcdMethods.LeaseTimeToLive, new LeaseTimeToLiveRequest { Id = first })).Ttl);
    }

    private static async Task AddRoleAsync(EtcdCaller store, string name, params Permission[] permissions)
    {
        await store.CallAsync(EtcdMethods.RoleAdd, new AuthNameRequest { Name = name });
        foreach (Permission permission in permissions)
        {
            await store.CallAsync(EtcdMethods.RoleGrantPermission, new RoleGrantPermissionRequest { Name = name, Perm = permission });
        }
    }

    private static async Task AddUserAsync(EtcdCaller store, string name, params string[] roles)
    {
        await store.CallAsync(EtcdMethods.UserAdd, new AuthNameRequest { Name = name, Options = new UserAddOptions { NoPassword = true } });
        foreach (string role in roles)
        {
            await store.CallAsync(EtcdMethods.UserGrantRole, new UserGrantRoleRequest { User = name, Role = role });
        }
    }

    /// <summary>Starts an import, and waits until it has copied everything.</summary>
    private static async Task<Process> StartFollowingAsync(string from, string to)
    {
        Process import = Start(["import", "--from-etcd", from, "--endpoints", to]);
        string printed = "";
        while (!printed.Contains("following"))
        {
            printed += await import.StandardError.ReadLineAsync() ?? throw new InvalidOperationException($"The import ended: {printed}");
        }

        return import;
    }

    /// <summary>Copies a store while it is being written to, and checks keys, values, leases and the order of creation.</summary>
    private static async Task CopyAsync(string from, string to)
    {
        const int Keys = 300;
        using EtcdCaller source = new(new Uri(from));
        using EtcdCaller target = new(new Uri(to));
        const long Lease = 4711;
        if ((await source.CallAsync(EtcdMethods.LeaseLeases, new LeaseLeasesRequest())).Leases is null or [])
        {
            await source.CallAsync(EtcdMethods.LeaseGrant, new LeaseGrantRequest { Id = Lease, Ttl = 600 });
        }

        for (int i = Keys; i > 0; i--)
        {
            await source.PutAsync($"k/{i:000}", new string('v', i), i % 10 == 0 ? Lease : 0);
        }

        using Process import = await StartFollowingAsync(from, to);
        await source.PutAsync("k/new", "new");
        await source.PutAsync("k/001", "changed");
        await source.CallAsync(EtcdMethods.DeleteRange, new DeleteRangeRequest { Key = Bytes("k/002") });
        await Eventually.HoldsAsync("the changes have arrived", async () => (await target.ListAsync("k/")).Kvs?.Any(item => Text(item.Key) == "k/new") == true);
        Signals.Send(import.Id, Signals.Terminate);
        Task<string> errors = import.StandardError.ReadToEndAsync();
        string printed = await import.StandardOutput.ReadToEndAsync();
        await import.WaitForExitAsync();

        Assert.True(import.ExitCode == 0, $"{import.ExitCode}: {printed}{await errors}");
        Assert.Contains("both stores are equal", printed);
        Assert.Equal(await OldestFirstAsync(source), await OldestFirstAsync(target));
        LeaseTimeToLiveResponse lease = await target.CallAsync(EtcdMethods.LeaseTimeToLive, new LeaseTimeToLiveRequest { Id = Lease, Keys = true });
        Assert.Equal((600, Keys / 10), (lease.GrantedTtl, lease.Keys!.Count));
    }

    /// <summary>Where keys were created at the same revision, their names decide. etcd itself gives them no order.</summary>
    private static async Task<IEnumerable<string>> OldestFirstAsync(EtcdCaller store) =>
        (await store.ListAsync("k/")).Kvs!.OrderBy(item => item.CreateRevision).Select(item => $"{Text(item.Key)}={Text(item.Value)} {item.Lease}").ToList();

    private static Process Start(string[] arguments) =>
        Process.Start(new ProcessStartInfo(ServerProgram.KvctlCommand[0], [.. ServerProgram.KvctlCommand[1..], .. arguments])
        {
            RedirectStandardError = true,
            RedirectStandardOutput = true,
        })!;
}
