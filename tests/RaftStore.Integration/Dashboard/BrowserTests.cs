using System.Text;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using Microsoft.Playwright;
using static Microsoft.Playwright.Assertions;
using static RaftStore.Integration.Dashboard.Steps;

namespace RaftStore.Integration.Dashboard;

/// <summary>Uses the dashboard of real nodes as a person would.</summary>
public sealed class BrowserTests
{
    private const string Markup = "<img src=x onerror=alert(1)>";

    [Fact]
    public async Task Key_ChangedByTwoUsers_ShowsTheTimeAndAuthorOfEachVersion()
    {
        const string Time = @"\d:\d\d:\d\d .* ago";
        Requires.Programs("chromium");
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(1);
        TestNode node = cluster.Nodes[0];
        await SendAsync(node, "PUT /v1/auth/users/root", """{"password":"p","roles":["root"]}""");
        await SendAsync(node, "PUT /v1/auth/users/ada", """{"password":"p","roles":["root"]}""");
        await SendAsync(node, "POST /v1/auth/enable");
        using HttpClient root = ClientOf(node, "root"),
            ada = ClientOf(node, "ada");
        (await root.PutAsync("/v1/kv/color", "red")).EnsureSuccessStatusCode();
        (await root.DeleteAsync("/v1/kv/color")).EnsureSuccessStatusCode();
        (await ada.PutAsync("/v1/kv/color", "blue")).EnsureSuccessStatusCode();
        await using Browser browser = await Browser.OpenAsync(node);
        await LogInAsync(browser, "root", "p");

        await browser.FollowAsync("Keys");
        await browser.FollowAsync("color");

        await Expect(browser.Card("Key")).ToContainTextAsync(new Regex($"Time.*{Time}Authoruser ada"));
        await Expect(browser.Card("History").Locator("li > header"))
            .ToHaveTextAsync([
                new Regex($"createduser ada.*{Time}"),
                new Regex($"deleteduser root.*{Time}"),
                new Regex($"createduser root.*{Time}"),
            ]);
    }

    [Fact]
    public async Task NewUser_ThroughAFollower_FindsLeaderLagSizesHistoryAndLocks()
    {
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(3);
        TestNode leader = await cluster.LeaderAsync();
        IReadOnlyList<TestNode> followers = await cluster.FollowersAsync();
        await cluster.PutAsync(leader, "config/web", """{"replicas": 3, "image": "web:1"}""");
        await cluster.PutAsync(leader, "config/web", """{"replicas": 5, "image": "web:1"}""");
        await cluster.PutAsync(leader, "images/logo", new string('x', 500_000));
        await SendAsync(leader, "POST /v1/locks/backup", """{"ttl":"10m","owner":"host-7:4711:5f3a9c1e0b7d2468"}""");
        using HttpClient waiter = new() { BaseAddress = followers[0].ClientUrl, Timeout = TimeSpan.FromMinutes(10) };
        _ = waiter.PostAsync(
            "/v1/locks/backup",
            new StringContent("""{"ttl":"10m","wait":"10m","owner":"host-8"}""", Encoding.UTF8, "application/json")
        );
        await using Browser browser = await Browser.OpenAsync(followers[0]);

        await browser.FollowAsync("Locks and leases");
        await Expect(browser.Card("Locks").Locator("tbody tr"))
            .ToContainTextAsync(new Regex(@"backup.*host-7 \(process 4711\)anonymous.*\d:\d\d .* ago.*host-8"));
        await Expect(browser.Card("Leases")).ToContainTextAsync("lock backup");
        await browser.Card("Locks").GetByRole(AriaRole.Link).ClickAsync();
        await Expect(browser.Page.GetByText("backup/")).ToBeVisibleAsync();
        await browser.CheckLooksAsync("locks");

        await browser.FollowAsync("Keys");
        await browser.FollowAsync("config/");
        await browser.FollowAsync("web");
        await Expect(browser.Card("History").Locator("del")).ToHaveTextAsync("3");
        await Expect(browser.Card("History").Locator("ins")).ToHaveTextAsync("5");
        await browser.CheckLooksAsync("keys");

        await browser.Field("Prefix").FillAsync("WEB");
        await browser.FollowAsync("config/web");
        await browser.Button("Edit").ClickAsync();
        await browser.Field("Value").FillAsync("{,}");
        await browser.Button("Save").ClickAsync();
        await Expect(browser.Page.GetByRole(AriaRole.Alert)).ToContainTextAsync("Not saved. The value was valid JSON");
        await browser.CheckLooksAsync("search");
        await browser.Button("Save anyway").ClickAsync();
        await Expect(browser.Card("Key").Locator("pre")).ToHaveTextAsync("{,}");

        // The load goes to another node than the one that serves the page.
        await browser.FollowAsync("Load");
        await cluster.HoldsAsync("the page shows the load", async () =>
            (await leader.Http.PutAsync("hot", "1")).Status == 200
            && (await browser.Card("Hottest keys").InnerTextAsync()).Contains("100% writes")
            && Regex.IsMatch(await browser.Card("Request latency").InnerTextAsync(), $@"{leader.Name}\s*[\d.]+ m?s")
        );
        await Expect(browser.Card("Hottest keys").GetByRole(AriaRole.Link).First).ToHaveTextAsync("hot");
        await Expect(browser.Card("Busiest clients")).ToContainTextAsync("127.0.0.1");
        await browser.CheckLooksAsync("load");

        await browser.FollowAsync("Cluster");
        leader = await cluster.LeaderAsync();
        await Expect(browser.Card("Leader")).ToContainTextAsync(new Regex($@"{leader.Name}since \d\d:\d\d:\d\d \("));
        await Expect(browser.Card("What fills the store").GetByRole(AriaRole.Listitem).First)
            .ToContainTextAsync(new Regex("images/.*488 KiB"));
        await Expect(browser.Card("Replication")).ToContainTextAsync("In sync");
        await Expect(browser.Button("Heal")).ToHaveCountAsync(0);
        followers[1].Kill();
        await cluster.PutAsync(followers[0], "missed", "1");
        await Expect(browser.Card("Replication")).ToContainTextAsync($"{followers[1].Name}: down");
        await Expect(browser.Card("Timeline")).ToContainTextAsync($"{followers[1].Name} stopped responding");
        await Expect(browser.Card("Topology").GetByLabel(new Regex(", down$")).Locator("circle"))
            .ToHaveAttributeAsync("fill", "var(--bad)");
        await Expect(browser.Page.GetByLabel(new Regex(": cut$"))).ToHaveCountAsync(2);
        await browser.CheckLooksAsync("cluster");
    }

    [Fact]
    public async Task Partition_OfTheLeaderThatServesThePage_ShowsTheElectionAndHeals()
    {
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(3, "--enable-fault-injection");
        TestNode old = await cluster.LeaderAsync();
        await using Browser browser = await Browser.OpenAsync(old);

        await browser.Button($"{old.Name}, leader").PressAsync("Enter");
        await browser.Button($"Cut off {old.Name}").PressAsync("Enter");
        TestNode next = await cluster.LeaderAsync(otherThan: old);

        await Expect(browser.Card("Leader").Locator("strong")).ToHaveTextAsync(next.Name);
        await Expect(browser.Card("Timeline")).ToContainTextAsync($"{next.Name} was elected");
        await Expect(browser.Card("Timeline")).ToContainTextAsync($"{old.Name} stepped down: too few voters");
        await Expect(browser.Card("Alarms")).ToContainTextAsync($"Faults are injected. {old.Name}: cut off");
        await Expect(browser.Card("Timeline")).ToContainTextAsync($"{old.Name} stopped responding");
        await Expect(browser.Page.GetByLabel(new Regex(": cut$"))).ToHaveCountAsync(2);
        await browser.Button("Heal").ClickAsync();
        await Expect(browser.Card("Voters")).ToContainTextAsync("3 of 3 can write");

        // This fault goes through the proxy.
        await browser.Button($"{next.Name}, ").ClickAsync();
        await browser.Button($"Cut off {next.Name}").ClickAsync();
        await Expect(browser.Card("Alarms")).ToContainTextAsync($"{next.Name}: cut off");
        await browser.Button("Heal").ClickAsync();
        await Expect(browser.Card("Voters")).ToContainTextAsync("3 of 3 can write");

        // A member with a slow disk still responds to the leader.
        TestNode slow = await cluster.FollowerAsync();
        await SendAsync(slow, "POST /v1/faults", """{"stallLogMs":60000}""");
        await cluster.HoldsAsync("the page shows the lag", async () =>
            await cluster.PutAsync(await cluster.LeaderAsync(), "a", "1") is not null
            && (await browser.Card("Replication").InnerTextAsync()).Contains($"{slow.Name}: ")
        );
        await browser.Button("Heal").ClickAsync();
        await Expect(browser.Card("Replication")).ToContainTextAsync("In sync");

        // The timeline compares samples of the membership, so it would miss a vote that lasts only milliseconds.
        TestNode joined = await cluster.JoinAsync("n4");
        await Expect(browser.Card("Timeline")).ToContainTextAsync("n4 became a voter");
        await cluster.RemoveAsync(joined);
        await Expect(browser.Card("Timeline"))
            .ToContainTextAsync(new Regex("n4 was removed.*n4 became a voter.*n4 joined"));
    }

    [Fact]
    public async Task Zones_VoterDownAndThenMoved_ShowWhichLossStopsWrites()
    {
        const string Survives = "a quorum remains",
            AtRisk = "writes stop while other voters cannot write";
        using LoopbackCluster cluster = new(3);
        foreach ((TestNode node, char zone) in cluster.Nodes.Zip("abc"))
        {
            node.Start(["env", $"RAFTSTORE_ZONE={zone}"]);
        }

        await cluster.AllReadyAsync();
        await using Browser browser = await Browser.OpenAsync(cluster.Nodes[0]);
        ILocator ifLost = browser.Card("Zones").Locator("tbody td:last-child");
        await Expect(ifLost).ToHaveTextAsync([Survives, Survives, Survives]);

        cluster.Nodes[2].Kill();
        await Expect(ifLost).ToHaveTextAsync([AtRisk, AtRisk, Survives]);
        await browser.CheckLooksAsync("zones");

        cluster.Nodes[1].Kill();
        await Expect(ifLost).ToHaveTextAsync(["no quorum now", "no quorum now", "no quorum now"]);

        cluster.Nodes[1].Start(["env", "RAFTSTORE_ZONE=b"]);
        cluster.Nodes[2].Start(["env", "RAFTSTORE_ZONE=a"]);
        await Expect(ifLost).ToHaveTextAsync(["writes stop", Survives]);
    }

    [Fact]
    public async Task Editor_ConcurrentWrite_ShowsTheConflictAndLosesNothing()
    {
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(1);
        TestNode node = cluster.Nodes[0];
        await SendAsync(node, "PUT /v1/kv/motd?ttl=1h", "first");
        await using Browser browser = await Browser.OpenAsync(node);
        await browser.FollowAsync("Keys");
        await browser.FollowAsync("motd");

        await browser.Button("Edit").ClickAsync();
        await browser.Field("Value").FillAsync("mine");
        await SendAsync(node, "PUT /v1/kv/motd?ttl=1h", "theirs");
        await Expect(browser.Card("History").Locator("ins")).ToHaveTextAsync("theirs");
        await browser.Button("Save").ClickAsync();
        await Expect(browser.Card("Key").Locator("del")).ToHaveTextAsync("theirs");
        Assert.Equal("theirs", (await cluster.GetAsync(node, "motd")).Value);
        await browser.CheckLooksAsync("conflict");

        await browser.Button("Overwrite").ClickAsync();
        await Expect(browser.Card("Key").Locator("pre")).ToHaveTextAsync("mine");
        await Expect(browser.Card("Key")).ToContainTextAsync(new Regex("Version3.*Lease"));

        await browser.Button("Delete").ClickAsync();
        await browser.Button("Delete version 3").ClickAsync();
        await Expect(browser.Card("Key")).ToContainTextAsync("was deleted at revision");
        await browser.Button("Restore").Last.ClickAsync();
        await browser.Page.GetByLabel("Expires").SelectOptionAsync("never");
        await browser.Button("Save").ClickAsync();
        await Expect(browser.Card("Key").Locator("pre")).ToHaveTextAsync("first");
        Assert.Equal("first", (await cluster.GetAsync(node, "motd")).Value);
    }

    [Fact]
    public async Task Keys_MarkupBinaryAndMany_AreShownAsTextPageByPageAndLive()
    {
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(1);
        TestNode node = cluster.Nodes[0];
        await Task.WhenAll(Enumerable.Range(100, 120).Select(i => cluster.PutAsync(node, $"many/{i}", "1")));
        await using Browser browser = await Browser.OpenAsync(node);

        // Small keys take much less space than their overhead, so the parts would not add up to the store's size
        // without it.
        await Expect(browser.Card("What fills the store"))
            .ToContainTextAsync(new Regex(@"Other keys117 keys.*Overhead.*\d KiB"));
        await browser.FollowAsync("Keys");
        await browser.Button("Watch").ClickAsync();
        await Expect(browser.Card("Live changes")).ToContainTextAsync("Waiting for changes");

        // A hidden tab frees its connection, and misses no change.
        bool isWatchClosed = false;
        browser.Page.RequestFailed += (_, request) => isWatchClosed |= request.Url.Contains("/v1/watch");
        await browser.SetHiddenAsync(true);
        await cluster.HoldsAsync("the watch is closed", () => Task.FromResult(isWatchClosed));
        await cluster.PutAsync(node, Markup, Markup);
        await browser.SetHiddenAsync(false);
        await browser.Card("Live changes").GetByRole(AriaRole.Link, new() { Name = Markup }).ClickAsync();
        await Expect(browser.Card("Key").Locator("pre")).ToHaveTextAsync(Markup);
        await Expect(browser.Page.Locator("main img")).ToHaveCountAsync(0);

        await browser.FollowAsync("New key");
        await browser.Field("Key").FillAsync(@"bin/\x00\xff");
        await browser.Button("Hex").ClickAsync();
        await browser.Field("Value").FillAsync("00 ff 0d 0a 41");
        await browser.Button("Save").ClickAsync();
        await Expect(browser.Card("Key").Locator("h3")).ToHaveTextAsync(@"bin/\x00\xff");
        await Expect(browser.Card("Key").Locator("pre")).ToHaveTextAsync("000000 00 ff 0d 0a 41 ....A");
        IDownload download = await browser.Page.RunAndWaitForDownloadAsync(() =>
            browser.Button("Download").ClickAsync()
        );
        Assert.Equal([0, 0xff, 0x0d, 0x0a, 0x41], await File.ReadAllBytesAsync(await download.PathAsync()));
        Assert.Equal(
            "AP8NCkE=",
            (await node.Http.JsonAsync("/v1/kv?prefix64=YmluLwD_"))!.Value.GetProperty("items")[0].Text("value")
        );

        await browser.Page.Keyboard.PressAsync("/");
        await Expect(browser.Field("Prefix")).ToBeFocusedAsync();
        await browser.Field("Prefix").FillAsync("many/");
        foreach (string first in new[] { "100", "150" })
        {
            await Expect(browser.Card("Keys").Locator("li .key").First).ToHaveTextAsync(first);
            await browser.Button("Next").ClickAsync();
        }

        await Expect(browser.Card("Keys").GetByRole(AriaRole.Listitem)).ToHaveCountAsync(20);
    }

    [Fact]
    public async Task Changes_PrefixDeletedAmongOtherWrites_IsFoundAndReverted()
    {
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(1);
        TestNode node = cluster.Nodes[0];
        await SendAsync(node, "PUT /v1/auth/users/root", """{"password":"p","roles":["root"]}""");
        await SendAsync(node, "PUT /v1/auth/users/ada", """{"password":"p","roles":["root"]}""");
        await Task.WhenAll(Enumerable.Range(100, 120).Select(i => cluster.PutAsync(node, $"app/user{i}", $"name {i}")));
        await SendAsync(node, "PUT /v1/kv/app/user-online?ttl=1h", "1");
        await SendAsync(node, "POST /v1/auth/enable");
        using HttpClient root = ClientOf(node, "root"),
            ada = ClientOf(node, "ada");
        (await ada.DeleteAsync("/v1/kv?prefix=app/")).EnsureSuccessStatusCode();
        await PutAsync("other/0");
        await Task.WhenAll(Enumerable.Range(1, 29).Select(i => PutAsync($"other/{i}")));
        await using Browser browser = await Browser.OpenAsync(node);
        await LogInAsync(browser, "root", "p");

        await browser.FollowAsync("Changes");
        ILocator deletion = browser.Card("Large deletions").Locator(".feed > li");
        await Expect(deletion)
            .ToHaveTextAsync(new Regex(@"^121 keys deleteduser adarevision \d+.*\d:\d\d .* agoapp/user…"));
        await deletion.GetByRole(AriaRole.Button, new() { Name = "Diff" }).ClickAsync();
        await browser.Button("Next keys").ClickAsync();
        await Expect(deletion.Locator("pre").First).ToHaveTextAsync("name 119");

        await deletion.GetByRole(AriaRole.Link, new() { Name = "Undo" }).ClickAsync();
        await Expect(browser.Card("Preview"))
            .ToContainTextAsync(new Regex("old value120 keysAre deleted0 keysAre left alone1 key.*app/user-online"));

        // The form turns the undo into a revert of the prefix, which a new key disturbs.
        await browser.Page.RunAndWaitForResponseAsync(
            () => browser.Button("Preview").ClickAsync(),
            new Regex("v1/revert.*to=")
        );
        await PutAsync("app/user-new");
        await browser.Button("Revert").ClickAsync();
        await browser.Button("Yes, change 120 keys").ClickAsync();
        await Expect(browser.Page.GetByRole(AriaRole.Alert)).ToContainTextAsync("Nothing was reverted.");
        await Expect(browser.Card("Changes to undo").Locator(".feed > li"))
            .ToContainTextAsync(["user root", "user ada"]);
        await browser.CheckLooksAsync("revert");
        Assert.Equal(1, await CountAsync("app/"));

        // The next revert is applied, but its response is lost.
        await browser.Page.RouteAsync(
            new Regex("v1/revert"),
            async route =>
            {
                await route.FetchAsync();
                await route.AbortAsync();
            },
            new() { Times = 1 }
        );
        await PutAsync("other/late");
        await ConfirmAsync("restored 120 keys and deleted 1.");
        Assert.Equal(
            ("name 219", 120, 31),
            (await root.GetStringAsync("/v1/kv/app/user219"), await CountAsync("app/"), await CountAsync("other/"))
        );
        await PutAsync("app/user-kept");
        await browser.FollowAsync("Undo this revert");
        await ConfirmAsync("restored 1 key and deleted 120.");

        async Task PutAsync(string key) => (await root.PutAsync("/v1/kv/" + key, null)).EnsureSuccessStatusCode();

        async Task<int> CountAsync(string prefix) =>
            (int)JsonNode.Parse(await root.GetStringAsync("/v1/prefixes?prefix=" + prefix))!["keys"]!;

        async Task ConfirmAsync(string result)
        {
            await browser.Button("Revert").ClickAsync();
            await browser.Button("Yes").ClickAsync();
            await Expect(browser.Page.GetByRole(AriaRole.Status)).ToContainTextAsync(result);
        }
    }

    [Fact]
    public async Task Changes_AnImportAndAnUndoneDeletion_TellTheirStory()
    {
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(1);
        TestNode node = cluster.Nodes[0];
        await cluster.PutAsync(node, "config/color", "blue");
        for (int i = 0; i < 60; i++)
        {
            await cluster.PutAsync(node, $"users/{i:000}/name", "a");
            await cluster.PutAsync(node, "heartbeat", "b");
        }

        (_, string deleted) = await node.Http.SendJsonAsync(HttpMethod.Delete, "/v1/kv?prefix=users/", null);
        long revision = (long)JsonNode.Parse(deleted)!["revision"]!;
        await using Browser browser = await Browser.OpenAsync(node);
        await Expect(browser.Page.GetByText("since you opened this page").First).ToBeVisibleAsync();
        await browser.FollowAsync("Changes");
        ILocator deletion = browser.Card("Large deletions").Locator(".feed > li");
        await Expect(browser.Card("Changes").Locator(".feed > li"))
            .ToContainTextAsync(["60 keys deleted", "59 earlier repeats", "60 writes", "config/color"]);
        string undo = (await deletion.GetByRole(AriaRole.Link, new() { Name = "Undo" }).GetAttributeAsync("href"))!;

        await SendAsync(node, "POST /v1/revert?prefix=users/", $$"""{"undo":{{revision}}}""");
        await cluster.PutAsync(node, "users/003/name", "an edit after the undo");

        await Expect(deletion).ToContainTextAsync("60 keys deletedundone");
        await Expect(deletion.GetByRole(AriaRole.Link, new() { Name = "Undo" })).ToHaveCountAsync(0);
        await Expect(browser.Card("Changes").Locator(".feed > li"))
            .ToContainTextAsync(["users/003/name", "60 keys written", "undone", "60 writes"]);
        await browser.CheckLooksAsync("story");
        await browser.Page.EvaluateAsync("hash => location.hash = hash", undo);
        await Expect(browser.Page.GetByRole(AriaRole.Status))
            .ToContainTextAsync($"was undone in revision {revision + 1}");

        // After an undo of a part, the page only says why it cannot undo.
        await SendAsync(node, "DELETE /v1/kv?prefix=users/", null);
        await SendAsync(node, "POST /v1/revert?prefix=users/00", $$"""{"undo":{{revision + 3}}}""");
        await browser.Page.EvaluateAsync(
            "hash => location.hash = hash",
            undo.Replace($"{revision}", $"{revision + 3}")
        );
        await Expect(browser.Page.GetByRole(AriaRole.Alert)).ToContainTextAsync("has changed the key");
        await Expect(browser.Button("Try again")).ToHaveCountAsync(0);
    }

    [Fact]
    public async Task Changes_OfARetainedPrefixAfterACompaction_ShowMessagesAsTextAndCanBeUndone()
    {
        const string Message = "<img src=x> 100%";
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(1);
        TestNode node = cluster.Nodes[0];
        using Client.RaftStoreClient client = new(node.ClientAddress);
        await client.Maintenance.SetRetentionAsync("config/", TimeSpan.FromDays(1));
        await client.PutAsync("config/color", "blue");
        await client.WithMessage(Message).PutAsync("config/color", "red");
        await client.Maintenance.CompactAsync((await client.PutAsync("other", "1")).Revision);

        await using Browser browser = await Browser.OpenAsync(node);
        await browser.FollowAsync("Changes");
        await browser.Page.GetByLabel("Prefix").FillAsync("config/");
        await browser.Button("Filter").ClickAsync();
        ILocator rows = browser.Card("Changes").Locator(".feed > li");
        await Expect(rows).ToContainTextAsync([Message, "revision 2"]);
        await browser.CheckLooksAsync("message");
        await rows.First.GetByRole(AriaRole.Link, new() { Name = "Undo" }).ClickAsync();
        await browser.Button("Revert…").ClickAsync();
        await browser.Button("Yes, change 1 key").ClickAsync();
        await Expect(browser.Page.GetByRole(AriaRole.Status)).ToBeVisibleAsync();

        await browser.Page.EvaluateAsync("location.hash = '#/keys?prefix=config/&key=config/color'");
        await Expect(browser.Card("History").Locator(".history > li"))
            .ToContainTextAsync(["undoes revision 3", Message, "created"]);
    }

    [Fact]
    public async Task Changes_AnEditAmongHeartbeatsAndLostLeasedKeys_AreNotHidden()
    {
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(1);
        TestNode node = cluster.Nodes[0];
        for (int i = 0; i < 12; i++)
        {
            await SendAsync(node, $"PUT /v1/kv/service:{i:00}?ttl=1h", "up");
        }

        await SendAsync(node, "DELETE /v1/kv?prefix=service:", null);
        await SendAsync(node, "PUT /v1/kv/service:00", "up");
        for (int i = 0; i < 9; i++)
        {
            await cluster.PutAsync(node, i == 4 ? "config/url" : "config/heartbeat", "a");
        }

        await using Browser browser = await Browser.OpenAsync(node);
        await browser.FollowAsync("Changes");
        ILocator rows = browser.Card("Changes").Locator(".feed > li");
        await Expect(rows)
            .ToContainTextAsync(["7 earlier repeats", "config/url", "service:00", "12 keys deleted", "service:…"]);

        // One key of twelve is back. A row asks again and again, unless it has found that its deletion is undone.
        for (int i = 0; i < 2; i++)
        {
            await browser.Page.WaitForResponseAsync(response => response.Url.Contains("changes=0"));
        }

        await Expect(rows.Nth(3)).Not.ToContainTextAsync("undone");

        // Here there are more heartbeats than rows.
        for (int i = 0; i < 8 * 30; i++)
        {
            await cluster.PutAsync(node, $"fleet/agents/{i % 30}", "a");
        }

        await cluster.PutAsync(node, "fleet/config", "a");
        await Expect(rows).ToContainTextAsync(["fleet/config", "240 writes", "7 earlier repeats", "config/url"]);
    }

    [Fact]
    public async Task Feed_NewWrites_AppearUnlessSomebodyUsesTheList()
    {
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(1);
        TestNode node = cluster.Nodes[0];
        await Concurrently.RunAsync(25, i => cluster.PutAsync(node, $"old-{i}", "1"));
        await using Browser browser = await Browser.OpenAsync(node);
        await browser.FollowAsync("Changes");
        ILocator rows = browser.Card("Changes").Locator(".feed > li");
        await Expect(rows).ToHaveCountAsync(20);

        await rows.First.HoverAsync();
        await Expect(browser.Card("Changes")).ToContainTextAsync("Held");
        await cluster.PutAsync(node, Markup, "1");

        // The other list asks twice meanwhile, so this one has had its turn.
        await browser.Page.WaitForResponseAsync(new Regex("min_deletes"));
        await browser.Page.WaitForResponseAsync(new Regex("min_deletes"));
        await Expect(rows.First).ToContainTextAsync("old-");
        await browser.Page.Mouse.MoveAsync(0, 0);
        await Expect(rows.First).ToContainTextAsync(Markup);

        await browser.Button("Older changes").ClickAsync();
        await Expect(rows).ToHaveCountAsync(26);
        await browser.Field("Prefix").FillAsync("old-2");
        await browser.Button("Filter").ClickAsync();
        await Expect(rows).ToHaveCountAsync(6);

        // A test cannot set the leader's clock, so it edits the response.
        await browser.Page.RouteAsync(new Regex("v1/changes"), async route =>
        {
            IAPIResponse response = await route.FetchAsync();
            string body = (await response.TextAsync()).Replace("InDoubt\":false", "InDoubt\":true");
            await route.FulfillAsync(new() { Response = response, Body = body });
        });
        await cluster.PutAsync(node, "old-2", "2");
        await Expect(rows.First).ToContainTextAsync("in doubt");
        await Expect(browser.Card("Changes")).ToContainTextAsync("The leader's clock disagreed");
        await browser.Page.UnrouteAllAsync(new() { Behavior = UnrouteBehavior.IgnoreErrors });
        await browser.Button("Diff").First.ClickAsync();
        await Expect(rows.First.Locator("ins")).ToHaveTextAsync("2");
        await browser.CheckLooksAsync("changes");

        await Concurrently.RunAsync(60, i => cluster.PutAsync(node, $"hot-{i % 2}", "1"));
        await browser.FollowAsync("Changes");
        await Expect(rows).ToContainTextAsync(["29 earlier repeats", "29 earlier repeats", "old-2"]);
        await browser.FollowAsync("29 earlier repeats");
        await Expect(rows.Filter(new() { HasText = "hot-" })).ToHaveCountAsync(20);
    }

    [Fact]
    public async Task Keys_AsOfAMoment_ShowThePastReadOnly()
    {
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(1);
        TestNode node = cluster.Nodes[0];
        await cluster.PutAsync(node, "config/web", "first");
        long then = (await cluster.PutAsync(node, "config/web", "second")).Revision;
        await SendAsync(node, "DELETE /v1/kv/config/web");
        await using Browser browser = await Browser.OpenAsync(node);
        await browser.FollowAsync("Keys");

        await GoAsync("yesterday");
        await Expect(browser.Page.GetByRole(AriaRole.Alert)).ToContainTextAsync("Give a revision");
        await GoAsync($"{then}");
        await browser.FollowAsync("config/");
        await browser.FollowAsync("web");
        await Expect(browser.Card("Key").Locator("pre")).ToHaveTextAsync("second");
        await Expect(browser.Page.GetByRole(AriaRole.Status))
            .ToContainTextAsync($"read-only. You see revision {then}, which lasted until");
        await Expect(browser.Card("Key")).ToContainTextAsync(new Regex("Time.* agoAuthoranonymous"));
        await Expect(browser.Button("(Edit|Delete|Restore|Watch)")).ToHaveCountAsync(0);
        await browser.CheckLooksAsync("past");

        await GoAsync("1h");
        await Expect(browser.Card("Key")).ToContainTextAsync("This key did not exist.");
        await browser.FollowAsync("Back to now");
        await Expect(browser.Card("History").Locator("li").First)
            .ToContainTextAsync(new Regex("deletedanonymous.* ago"));

        async Task GoAsync(string moment)
        {
            await browser.Field("As of").FillAsync(moment);
            await browser.Button("Go").ClickAsync();
        }
    }

    [Fact]
    public async Task Login_WithAndWithoutAQuorum_ShowsWhatTheUserMayRead()
    {
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(
            3,
            "--enable-fault-injection",
            "--request-timeout",
            "2s"
        );
        TestNode node = cluster.Nodes[0];
        await cluster.PutAsync(node, "app/a", "visible");
        await cluster.PutAsync(node, "secret/a", "hidden");
        await SendAsync(node, "PUT /v1/auth/users/root", """{"password":"p","roles":["root"]}""");
        await SendAsync(node, "PUT /v1/auth/roles/app", """{"permissions":[{"prefix":"app/","access":"read"}]}""");
        await SendAsync(node, "PUT /v1/auth/users/ada", """{"password":"hérs","roles":["app"]}""");
        await SendAsync(node, "POST /v1/auth/enable");
        await using Browser browser = await Browser.OpenAsync(node);

        await LogInAsync(browser, "ada", "wrong");
        await Expect(browser.Page.GetByRole(AriaRole.Alert)).ToContainTextAsync("password");
        await browser.CheckLooksAsync("login");
        await LogInAsync(browser, "ada", "hérs");
        await Expect(browser.Card("Requests")).ToContainTextAsync("permission 'metrics'");
        await browser.Page.ReloadAsync();
        await Expect(browser.Card("Voters")).ToContainTextAsync("3 of 3 can write");
        await Expect(browser.Button("Heal")).ToHaveCountAsync(0);
        await browser.Page.RunAndWaitForResponseAsync(
            () => browser.Button("Log out").ClickAsync(),
            response => response.Url.EndsWith("/v1/auth/logout", StringComparison.Ordinal) && response.Ok
        );

        cluster.Nodes[1].Kill();
        cluster.Nodes[2].Kill();
        await LogInAsync(browser, "ada", "hérs");
        await Expect(browser.Card("Alarms")).ToContainTextAsync("no quorum: 1 of 3 voters respond");
        await Expect(browser.Card("Voters")).ToContainTextAsync("No quorum");
        Assert.Equal(0, await browser.Page.EvaluateAsync<int>("sessionStorage.length + localStorage.length"));
        await browser.CheckLooksAsync("no-quorum");
        await browser.FollowAsync("Keys");
        await Expect(browser.Card("Keys")).ToContainTextAsync("You may read only these:app/");
        await browser.Field("Prefix").FillAsync("app/a");
        await browser.Field("Prefix").PressAsync("Enter");
        await Expect(browser.Card("Key").Locator("pre")).ToHaveTextAsync("visible");
        await Expect(browser.Page.GetByText("This data may be stale.")).ToBeVisibleAsync();

        node.Pause();
        await Expect(browser.Page.GetByRole(AriaRole.Alert).First)
            .ToContainTextAsync("The node has not responded for 4 seconds. This page is out of date");
        node.Kill();
        await Expect(browser.Page.GetByRole(AriaRole.Alert).First)
            .ToContainTextAsync("The node does not respond. This page is out of date");
    }

    [Fact]
    public async Task Login_EndsDuringAnEdit_LeavesTheEditOnTheScreen()
    {
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(1);
        TestNode node = cluster.Nodes[0];
        await cluster.PutAsync(node, "a", "saved");
        await SendAsync(node, "PUT /v1/auth/users/root", """{"password":"p","roles":["root"]}""");
        await SendAsync(node, "PUT /v1/auth/users/ada", """{"password":"p","roles":["root"]}""");
        await SendAsync(node, "POST /v1/auth/enable");
        await using Browser browser = await Browser.OpenAsync(node);
        await LogInAsync(browser, "ada", "p");
        await browser.FollowAsync("Keys");
        await browser.Field("Prefix").FillAsync("a");
        await browser.Field("Prefix").PressAsync("Enter");
        await browser.Button("Edit").ClickAsync();
        await browser.Field("Value").FillAsync("not saved");

        using HttpClient root = ClientOf(node, "root");
        using HttpResponseMessage deleted = await root.DeleteAsync("/v1/auth/users/ada");

        deleted.EnsureSuccessStatusCode();
        await Expect(browser.Page.GetByText("Your login has ended, and your edit is not saved.")).ToBeVisibleAsync();
        await Expect(browser.Field("Value")).ToHaveValueAsync("not saved");
        await browser.Button("Cancel").ClickAsync();
        await Expect(browser.Field("Password or token")).ToBeVisibleAsync();
        await Expect(browser.Page.GetByRole(AriaRole.Alert)).ToContainTextAsync("Log in again");
    }

    [Fact]
    public async Task Cluster_RequiresClientCertificates_ShowsEveryMemberOrSaysWhyNot()
    {
        using LoopbackCluster cluster = new(3, "--request-timeout", "2s");
        string certs = Path.Combine(cluster.Directory, "certs");
        await Programs.RunAsync([.. Programs.Kvctl, "tls", "init", certs, "n1", "n2", "n3"]);
        await Programs.RunAsync([.. Programs.Kvctl, "tls", "client", certs, "ada"]);
        using ServerProcess n1 = Start(cluster.Nodes[0]),
            n2 = Start(cluster.Nodes[1]),
            n3 = Start(cluster.Nodes[2]);
        await KvctlAsync("user", "add", "ada", "--role", "root");
        await using Browser browser = await Browser.OpenAsync(cluster.Nodes[0], $"{certs}/ada");
        ILocator membersWithDetails = browser.Card("Members").GetByText("MiB");
        await Expect(membersWithDetails).ToHaveCountAsync(3);

        await KvctlAsync("auth", "enable");
        await Expect(browser.Page.GetByRole(AriaRole.Status)).ToContainTextAsync("No details of n2, n3.");
        await Expect(browser.Card("Alarms")).ToContainTextAsync("n1 cannot pass your certificate on.");
        await Expect(browser.Card("Voters")).ToContainTextAsync("Unknown");
        await Expect(browser.Card("Timeline")).ToContainTextAsync("No report from n2, n3");
        await browser.CheckLooksAsync("certificate");
        await browser.Button("Log in").ClickAsync();
        await LogInAsync(browser, "ada", "long and secret");
        await Expect(membersWithDetails).ToHaveCountAsync(3);

        // The page must not call members dead that it could not ask.
        await browser.Button("Log out").ClickAsync();
        await browser.Page.ReloadAsync();
        n2.Kill();
        n3.Kill();
        await Expect(browser.Card("Voters")).ToContainTextAsync("Unknown");
        await Expect(browser.Card("Alarms")).ToContainTextAsync("No node that could be checked has a leader");
        await Expect(browser.Card("Members")).Not.ToContainTextAsync("down");

        ServerProcess Start(TestNode node) =>
            ServerProcess.Start([
                .. node.Arguments.Select(argument => argument.Replace("http:", "https:")),
                $"--tls-cert={certs}/{node.Name}.crt",
                $"--tls-key={certs}/{node.Name}.key",
                $"--tls-client-ca={certs}/ca.crt",
                "--tls-client-auth=required",
                $"--peer-tls-cert={certs}/{node.Name}-peer.crt",
                $"--peer-tls-key={certs}/{node.Name}-peer.key",
                $"--peer-tls-ca={certs}/ca.crt",
            ]);

        Task KvctlAsync(params string[] arguments) =>
            Eventually.HoldsAsync(
                string.Join(' ', arguments),
                async () =>
                    (
                        await Programs.TryRunAsync([
                            "env",
                            "KVCTL_NEW_PASSWORD=long and secret",
                            .. Programs.Kvctl,
                            .. arguments,
                            $"--endpoints=https://127.0.0.1:{cluster.Nodes[0].ClientPort}",
                            $"--cacert={certs}/ca.crt",
                            $"--cert={certs}/ada.crt",
                            $"--key={certs}/ada.key",
                        ])
                    ).Code == 0,
                () => n1.Output
            );
    }

    [Fact]
    public async Task Backups_ThroughAFollower_AreListedAndAFailingTargetRaisesAnAlarm()
    {
        using LoopbackCluster cluster = new(3, "--backup-archive-interval", "200ms");
        string target = Path.Combine(cluster.Directory, "backups");
        cluster.Nodes.ToList().ForEach(node => node.Start(["env", $"RAFTSTORE_BACKUP_TO={target}"]));
        await cluster.AllReadyAsync();
        TestNode follower = await cluster.FollowerAsync();
        await using Browser browser = await Browser.OpenAsync(follower);

        await browser.FollowAsync("Backups");
        await Expect(browser.Card("Backups").Locator("tbody tr").First)
            .ToContainTextAsync(new Regex(@"[.]snap.* ago.*\d (Ki)?B"));
        await Expect(browser.Card("Schedule")).ToContainTextAsync($"Every 1 h{target}");
        await Expect(browser.Card("Archived up to"))
            .ToContainTextAsync($"Revision {(await cluster.PutAsync(follower, "a", "1")).Revision}");
        await Expect(browser.Page.GetByText("Backups fail")).ToHaveCountAsync(0);

        // Even root cannot write below a file.
        Directory.Move(target, target + ".away");
        await File.WriteAllTextAsync(target, "");
        await cluster.PutAsync(follower, "a", "2");
        await Expect(browser.Card("Alarms"))
            .ToContainTextAsync(new Regex($"{follower.Name}[^.]*: Backups fail: cannot .*{Regex.Escape(target)}"));
        await browser.CheckLooksAsync("backups");

        File.Delete(target);
        Directory.Move(target + ".away", target);
        await Expect(browser.Page.GetByText("Backups fail")).ToHaveCountAsync(0);
    }
}
