using System.Text.RegularExpressions;
using Microsoft.Playwright;
using static Microsoft.Playwright.Assertions;
using static RaftStore.Integration.Dashboard.Steps;
using static RaftStore.Integration.Dashboard.Verdicts;

namespace RaftStore.Integration.Dashboard;

/// <summary>What the dashboard and kvctl say in trouble. <see cref="HealthCheckTests"/> and <see cref="LifecycleTests"/> have more.</summary>
public sealed class TruthTests
{
    [Fact]
    public async Task Voters_UnderEachInjectedFault_CountOnlyThoseThatCanWrite()
    {
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(3, "--enable-fault-injection");
        await using Browser browser = await Browser.OpenAsync(cluster.Nodes[0]);
        foreach (
            (string fault, string named, string verdict) in new[]
            {
                ("""{"to":["L","F"],"from":["L","F"],"drop":true}""", "cut off from", AtRisk),
                ("""{"to":["L"],"drop":true}""", "messages lost to", AtRisk),
                ("""{"from":["F"],"drop":true}""", "messages lost from", AtRisk),
                ("""{"to":["L","F"],"delayMs":3000}""", "messages 3000 ms late", AtRisk),
                ("""{"stallLogMs":300000}""", "log writes wait", AtRisk),
                ("""{"tickFactor":0.1}""", "clock x 0.1", AtRisk),
                ("""{"to":["L","F"],"delayMs":20}""", "messages 20 ms late", Survives),
            }
        )
        {
            await Expect(browser.Card("Voters")).ToContainTextAsync("3 of 3 can write");
            TestNode leader = await cluster.LeaderAsync();
            TestNode[] others = [.. cluster.Nodes.Where(node => node != leader)];
            string body = fault.Replace("\"L\"", $"\"{leader.Name}\"").Replace("\"F\"", $"\"{others[0].Name}\"");
            await SendAsync(others[1], "POST /v1/faults", body);

            await Expect(browser.Card("Alarms")).ToContainTextAsync($"Faults are injected. {others[1].Name}: {named}");
            await ExpectAsync(cluster, browser, verdict);
            await Expect(browser.Card("Alarms")).Not.ToContainTextAsync(new Regex("Start or|dmesg|Check the"));
            await SendAsync(others[1], "DELETE /v1/faults");
        }
    }

    [Fact]
    public async Task Voters_FrozenStoppedOrDead_DoNotCount()
    {
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(3);
        await using Browser browser = await Browser.OpenAsync(cluster.Nodes[0]);
        TestNode n1 = cluster.Nodes[0],
            n2 = cluster.Nodes[1],
            n3 = cluster.Nodes[2];

        n3.Pause();
        await ExpectAsync(cluster, browser, AtRisk);
        n3.Resume();
        await ExpectAsync(cluster, browser, Survives);
        await Expect(browser.Card("Voters")).ToContainTextAsync("3 of 3 can write");
        await n3.StopAsync();
        await ExpectAsync(cluster, browser, AtRisk);

        // After its restart, n1 knows only the peer addresses of the others.
        n2.Kill();
        n1.Kill();
        n1.Start();
        await Expect(browser.Card("Alarms"))
            .ToContainTextAsync($"n2 does not respond: its peer address is {n2.PeerAddress}");
        await Expect(browser.Card("Alarms")).ToContainTextAsync("Start or resume n2, n3.");
        await ExpectAsync(cluster, browser, "No quorum: writes fail.");
    }

    [Fact]
    public async Task OpenPage_ItsNodeIsSupersededOrEmptied_ForgetsTheOldCluster()
    {
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(3);
        TestNode n1 = cluster.Nodes[0],
            n2 = cluster.Nodes[1];
        await cluster.PutAsync(n1, "a", "1");
        await using Browser browser = await Browser.OpenAsync(n2);
        await Expect(browser.Card("Voters")).ToContainTextAsync("3 of 3 can write");

        cluster.Nodes.ToList().ForEach(node => node.Kill());
        await Expect(browser.Page.GetByRole(AriaRole.Alert).First).ToContainTextAsync("This page is out of date since");
        await Programs.RunAsync([.. ServerProgram.Command, "recover", "--data", n1.DataPath]);

        // If the other two had a quorum before they met their successor, they would go on serving.
        n1.Start();
        await cluster.AllReadyAsync();
        cluster.Nodes.Skip(1).ToList().ForEach(node => node.Start());
        await Expect(browser.Card("Members")).ToContainTextAsync("superseded");
        await Expect(browser.Card("Voters")).ToContainTextAsync("Unknown");
        await AgreeWithAReloadAsync(browser);
        await browser.CheckLooksAsync("superseded");

        cluster.Nodes.ToList().ForEach(node => node.Kill());
        n2.DataPath += "-empty";
        n2.Start();
        await Expect(browser.Card("Members")).ToContainTextAsync("forming");
        await Expect(browser.Card("Replication")).Not.ToContainTextAsync("In sync");
        await AgreeWithAReloadAsync(browser);
    }

    [Fact]
    public async Task Alarms_APrefixIsFull_AreWhatDoctorFinds()
    {
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(1);
        TestNode node = cluster.Nodes[0];
        await SendAsync(node, "PUT /v1/quotas?prefix=a/", """{"maxKeys":1}""");
        await cluster.PutAsync(node, "a/1", "1");
        await using Browser browser = await Browser.OpenAsync(node);

        await browser.FollowAsync("Backups");

        await Expect(browser.Card("Alarms"))
            .ToContainTextAsync("A prefix is at or near its quota. See kvctl quota list.");
        await Expect(browser.Page.GetByText("Nothing needs your attention")).ToHaveCountAsync(0);
    }

    [Fact]
    public async Task Logs_LeaderCutOffAndWrittenTo_DivergeAndAreRepaired()
    {
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(
            5,
            ["--enable-fault-injection", .. LoopbackCluster.LongTimeouts]
        );
        TestNode old = await cluster.LeaderAsync();
        await Concurrently.RunAsync(8, i => cluster.PutAsync(old, $"secret-{i}", "1"));
        await using Browser browser = await Browser.OpenAsync(await cluster.FollowerAsync());
        ILocator uncommitted = browser.Page.GetByLabel($"Log of {old.Name}").Locator(".uncommitted");

        await browser.Button($"{old.Name}, leader").ClickAsync();
        await browser.Button("…and write").ClickAsync();
        TestNode next = await cluster.LeaderAsync(otherThan: old);
        await Expect(browser.Page.GetByLabel($"Log of {next.Name}")).ToContainTextAsync("leader, term");
        await Expect(uncommitted.First).ToBeVisibleAsync();
        await Expect(browser.Card("Voters")).ToContainTextAsync($"4 of 5 can write{Survives}");
        await Expect(browser.Card("Timeline")).ToContainTextAsync($"{old.Name} stopped responding");
        await Concurrently.RunAsync(30, i => cluster.PutAsync(next, $"later-{i}", "1"));
        await Expect(browser.Page.GetByLabel($"Log of {next.Name}")).ToContainTextAsync("continues to entry");
        await Expect(browser.Card("Logs")).Not.ToContainTextAsync("not aligned");
        await browser.CheckLooksAsync("diverged");
        Assert.Matches($@"{old.Name} .* \d+:\d+[?]", await KvctlAsync(next, "status", "--log"));

        await browser.Button("Heal").ClickAsync();
        await Expect(uncommitted).ToHaveCountAsync(0);
        await Expect(browser.Card("Timeline")).ToContainTextAsync($"{old.Name} discarded its uncommitted entr");
        await Expect(browser.Card("Timeline")).ToContainTextAsync($"{old.Name} responds to the leader");
        await Expect(browser.Card("Timeline")).ToContainTextAsync($"{old.Name} stopped responding");
        await Expect(browser.Card("Logs")).Not.ToContainTextAsync("secret");
        Assert.Matches($"(?s){next.Name} was elected.*{old.Name} discarded", await KvctlAsync(old, "events"));
    }
}
