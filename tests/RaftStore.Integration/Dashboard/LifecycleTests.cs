using System.Net.Sockets;
using System.Text.RegularExpressions;
using Microsoft.Playwright;
using static Microsoft.Playwright.Assertions;
using static RaftStore.Integration.Dashboard.Steps;
using static RaftStore.Integration.Dashboard.Verdicts;

namespace RaftStore.Integration.Dashboard;

/// <summary>
/// Holds a node in a row of docs/reference/availability.md, and looks at its page and at another node's. A node that forms, is quarantined, has lost
/// its files, is stray or finds another cluster is in <see cref="HealthCheckTests"/>. One that meets a successor is in <see cref="TruthTests"/>.
/// </summary>
public sealed class LifecycleTests
{
    [Fact]
    public async Task ReadReplica_StillCopiesOrIsShortOfMemory_IsNotHealthyAndCostsNoVote()
    {
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(3, "--enable-fault-injection");
        await using Browser browser = await Browser.OpenAsync(cluster.Nodes[0]);
        using TestNode replica = new(cluster, "r1") { Joins = cluster.Nodes[0].ClientAddress };
        await SendAsync(
            cluster.Nodes[0],
            "POST /v1/cluster/members?force=true",
            $$"""{"name":"r1","peer":"{{replica.PeerAddress}}","readReplica":true}"""
        );
        await DropMessagesAsync(cluster.Nodes, to: replica);

        replica.Start(["env", "RAFTSTORE_READ_REPLICA=true", "RAFTSTORE_MAX_MEMORY=128MiB"]);
        await RefusesAsync(cluster, replica, "still copying the store");
        await using Browser own = await Browser.OpenAsync(replica);
        await ExpectUnhealthyAsync(replica, browser, own);
        await ExpectAsync(cluster, browser, Survives);

        await cluster.AllReadyAsync();
        await Task.WhenAll(cluster.Nodes.Select(node => SendAsync(node, "DELETE /v1/faults")));
        await Expect(Badge(browser, replica)).ToHaveTextAsync("healthy");
        await FillAsync(cluster, megabytes: 130);
        await RefusesAsync(cluster, replica, "short of memory");
        await ExpectUnhealthyAsync(replica, browser, own);
        await ExpectAsync(cluster, browser, Survives);
    }

    [Fact]
    public async Task Voter_LoadsASnapshot_DoesNotCount()
    {
        Requires.Programs("strace");
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(
            3,
            ["--snapshot-log-size", "1MiB", "--log-retention-size", "0B", "--enable-fault-injection"]
        );
        TestNode late = cluster.Nodes[2];
        await using Browser browser = await Browser.OpenAsync(cluster.Nodes[0]);
        await using Browser own = await Browser.OpenAsync(late);
        await DropMessagesAsync(cluster.Nodes.Take(2), to: late);
        await FillAsync(cluster, megabytes: 60);

        using (SlowThread reader = new(late, "snap"))
        {
            await reader.AttachedAsync();
            await Task.WhenAll(cluster.Nodes.Select(node => SendAsync(node, "DELETE /v1/faults")));
            await RefusesAsync(cluster, late, "loading a snapshot");
            await reader.HoldAsync();

            await Expect(browser.Card("Alarms")).ToContainTextAsync("loading a snapshot");
            await ExpectUnhealthyAsync(late, browser, own);
            await ExpectAsync(cluster, browser, AtRisk);
        }

        await ExpectAsync(cluster, browser, Survives);
    }

    [Fact]
    public async Task Voter_HasNotCaughtUpAndMayLackUsers_DoesNotCount()
    {
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(3, "--enable-fault-injection");
        TestNode late = cluster.Nodes[2];
        await SendAsync(late, "PUT /v1/auth/users/root", """{"password":"p","roles":["root"]}""");
        await cluster.PutAsync(late, "later", "1");
        await using Browser browser = await Browser.OpenAsync(cluster.Nodes[0]);
        await using Browser own = await Browser.OpenAsync(late);
        await late.StopAsync();
        await DropMessagesAsync(cluster.Nodes.Take(2), to: late);

        late.Start();
        await RefusesAsync(cluster, late, "does not know who may read");
        await ExpectUnhealthyAsync(late, browser, own);
        await ExpectAsync(cluster, browser, AtRisk);

        await Task.WhenAll(cluster.Nodes.Take(2).Select(node => SendAsync(node, "DELETE /v1/faults")));
        await ExpectAsync(cluster, own, Survives);
    }

    [Fact]
    public async Task Voter_MustAskForASuccessorAfterAFreeze_CountsOnceItHas()
    {
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(3);
        TestNode woken = cluster.Nodes[0];
        await using Browser browser = await Browser.OpenAsync(woken);
        await Expect(browser.Card("Voters")).ToContainTextAsync(Survives);
        woken.Pause();
        await Expect(browser.Page.GetByRole(AriaRole.Alert).First).ToContainTextAsync("This page is out of date since");
        long frozenAtMs = await LoopbackCluster.StatusNumberAsync(cluster.Nodes[1], "uptimeMs");
        await cluster.HoldsAsync("its deadline of 7 s has passed", async () =>
            await LoopbackCluster.StatusNumberAsync(cluster.Nodes[1], "uptimeMs") > frozenAtMs + 7000
        );
        cluster.Nodes.Skip(1).ToList().ForEach(node => node.Pause());

        woken.Resume();
        await ExpectUnhealthyAsync(woken, browser);
        await ExpectAsync(cluster, browser, "No quorum: writes fail.");

        cluster.Nodes.Skip(1).ToList().ForEach(node => node.Resume());
        await ExpectAsync(cluster, browser, Survives);
    }

    [Fact]
    public async Task Voter_ShutsDownAndWaitsForARequest_DoesNotCount()
    {
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(3, "--request-timeout", "5m");
        TestNode stopping = cluster.Nodes[2];
        await using Browser browser = await Browser.OpenAsync(cluster.Nodes[0]);
        await using Browser own = await Browser.OpenAsync(stopping);
        await Expect(own.Card("Voters")).ToContainTextAsync(Survives);
        using TcpClient upload = new("127.0.0.1", stopping.ClientPort);
        await upload
            .GetStream()
            .WriteAsync(
                "PUT /v1/kv/k HTTP/1.1\r\nHost: localhost\r\nExpect: 100-continue\r\nContent-Length: 1000000\r\n\r\n"u8.ToArray()
            );
        await upload.GetStream().ReadAtLeastAsync(new byte[1], 1);
        using PeriodicTimer pace = new(TimeSpan.FromSeconds(1));
        Task sending = SendSlowlyAsync();

        stopping.Process.Terminate();
        await ExpectUnhealthyAsync(stopping, browser);
        await Expect(own.Page.GetByRole(AriaRole.Alert).First).ToContainTextAsync("This page is out of date since");
        await ExpectAsync(
            cluster,
            browser,
            $"What the cluster survives is unknown, because {stopping.Name} could not be checked."
        );
        Assert.True(stopping.IsRunning, stopping.Output);
        pace.Dispose();
        await sending;

        async Task SendSlowlyAsync()
        {
            while (await pace.WaitForNextTickAsync())
            {
                await upload.GetStream().WriteAsync(new byte[4096]);
            }
        }
    }

    private static ILocator Badge(Browser browser, TestNode node) =>
        browser
            .Card("Members")
            .GetByRole(AriaRole.Row, new() { NameRegex = new Regex($"^{node.Name}") })
            .Locator(".badge")
            .Last;

    private static async Task ExpectUnhealthyAsync(TestNode node, params Browser[] browsers)
    {
        foreach (Browser browser in browsers)
        {
            await Expect(Badge(browser, node)).ToHaveTextAsync(new Regex("^(?!healthy)."));
            await AgreeWithAReloadAsync(browser);
        }
    }

    private static Task RefusesAsync(LoopbackCluster cluster, TestNode node, string reason) =>
        cluster.HoldsAsync($"{node.Name} refuses a stale read: {reason}", async () =>
            await node.Http.SendJsonAsync(HttpMethod.Get, "/v1/kv/k?consistency=stale", null) is (503, string body)
            && body.Contains(reason)
        );

    private static Task DropMessagesAsync(IEnumerable<TestNode> senders, TestNode to) =>
        Task.WhenAll(
            senders.Select(node => SendAsync(node, "POST /v1/faults", $$"""{"to":["{{to.Name}}"],"drop":true}"""))
        );

    private static async Task FillAsync(LoopbackCluster cluster, int megabytes)
    {
        for (int i = 0; i < megabytes; i++)
        {
            await cluster.PutAsync(cluster.Nodes[0], $"large/{i}", new string('x', 1_000_000));
        }
    }
}
