using RaftStore.Kvctl.Tests.Fakes;
using RaftStore.Testing;

namespace RaftStore.Kvctl.Tests.Admin;

/// <summary>An operator's small commands, against a real node. The guides run them too, but in the slow tier.</summary>
public sealed class AdminCommandTests : IAsyncLifetime
{
    private RaftStoreTestCluster _cluster = null!;

    public async ValueTask InitializeAsync() =>
        _cluster = await RaftStoreTestCluster.StartAsync(
            new RaftStoreTestClusterOptions { NodeCount = 1, Flags = { ["request-timeout"] = "1m" } }
        );

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    [Fact]
    public async Task UserRolesAndPassword_ChangeOnlyWhatTheyName()
    {
        (await RunAsync("role set app --read app/* --write lock")).AssertOk();
        (await RunAsync("user add ada --no-password")).AssertOk();

        (await RunAsync("user roles ada app")).AssertExit(0, "ada saved\n");
        (await RunAsync("user password ada")).AssertExit(0, "ada saved\n");

        Assert.Matches(@"\n +ada\s+app\b", (await RunAsync("user list")).Text);
        Assert.Matches(@"\n +app\s+read app/\*, write lock\b", (await RunAsync("role list")).Text);
        Assert.NotEqual(0, (await RunAsync("user password nobody")).Code);
    }

    [Fact]
    public async Task LeaseList_ShowsTheLeasesOrSaysThatThereAreNone()
    {
        (await RunAsync("lease list")).AssertReports(0, "there are no leases");

        (await RunAsync("lease grant 1h --id 77")).AssertOk();

        Assert.Matches(@"\n +77\s", (await RunAsync("lease list")).Text);
    }

    [Fact]
    public async Task UpgradeFinalize_NewCluster_HasNothingToDo()
    {
        Shell.Ran ran = await RunAsync("upgrade finalize");

        ran.AssertOk();
        Assert.StartsWith("nothing to finalize", ran.Text);
    }

    [Fact]
    public async Task BackupList_WithoutATarget_SaysHowToTurnBackupsOn() =>
        (await RunAsync("backup list")).AssertReports(1, "Start the nodes with --backup-to");

    private Task<Shell.Ran> RunAsync(string line) => Shell.RunAsync(line.Split(' '), environment: name => name switch
            {
                "KVCTL_ENDPOINTS" => _cluster.Nodes[0].Endpoint.ToString(),
                "KVCTL_TIMEOUT" => "80s",
                "KVCTL_NEW_PASSWORD" => "secret",
                _ => null,
            });
}
