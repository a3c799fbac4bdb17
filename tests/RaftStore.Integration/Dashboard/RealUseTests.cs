using System.Text.RegularExpressions;
using Microsoft.Playwright;
using static Microsoft.Playwright.Assertions;
using static RaftStore.Integration.Dashboard.Steps;

namespace RaftStore.Integration.Dashboard;

/// <summary>The pages beside heartbeats and floods, with many locks, on a laptop's screen, and for a limited role.</summary>
public sealed class RealUseTests
{
    [Fact]
    public async Task Load_FloodsThroughEachApi_NameThePrefixAndTheClient()
    {
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(1);
        TestNode node = cluster.Nodes[0];
        await PutAllAsync(node, Enumerable.Range(0, 500).Select(i => $"cart:user:{i}"), valueBytes: 1000);
        await PutAllAsync(node, Enumerable.Range(0, 100).Select(i => $"catalog/item/{i}"), valueBytes: 1500);
        await using Browser browser = await Browser.OpenAsync(node);
        await browser.FollowAsync("Load");
        await Expect(browser.Card("What fills the store").GetByRole(AriaRole.Listitem).First)
            .ToContainTextAsync("cart:500 keys");

        await FloodUntilAsync("Busiest clients", "127.0.0.1", () =>
            SendAsync(node, "POST /v1/leases", """{"ttl":"1s"}""")
        );
        await FloodUntilAsync("Hottest keys", "^Hottest keys[^/]*sessions/…", async () =>
        {
            string key = Convert.ToBase64String(System.Text.Encoding.UTF8.GetBytes($"sessions/{Guid.NewGuid()}"));
            await SendAsync(node, "POST /v3/kv/put", $$"""{"key":"{{key}}"}""");
        });
        await FloodUntilAsync("Requests", @"n1\s*[1-9]", () =>
            SendAsync(node, "POST /v3/kv/put", """{"key":"YQ=="}""")
        );

        await browser.FollowAsync("Keys");
        await browser.FollowAsync("cart:");
        await browser.FollowAsync("user:");
        await Expect(browser.Card("Keys")).ToContainTextAsync(new Regex(@"500 keys at revision \d+"));

        Task FloodUntilAsync(string card, string shown, Func<Task> request) =>
            cluster.HoldsAsync($"{card} shows {shown}", async () =>
            {
                await Concurrently.RunAsync(20, _ => request());
                return Regex.IsMatch(await browser.Card(card).InnerTextAsync(), shown);
            });
    }

    [Fact]
    public async Task Pages_ForAUserOfTwoPrefixes_OfferOnlyWhatIsAllowed()
    {
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(1);
        TestNode node = cluster.Nodes[0];
        await PutAllAsync(node, ["team-a/db/timeout", "shared/db/timeout", "secret/db/timeout"]);
        await SendAsync(node, "POST /v1/locks/secret/job", """{"ttl":"10m"}""");
        await EnableUsersAsync(
            node,
            """{"permissions":[{"prefix":"team-a/","access":"readwrite"},{"prefix":"shared/","access":"read"}],"admin":["metrics"]}"""
        );
        await using Browser browser = await Browser.OpenAsync(node);
        await LogInAsync(browser, "ada", "p");
        await Expect(browser.Page.GetByRole(AriaRole.Banner)).ToContainTextAsync("ada");
        await Expect(browser.Card("What fills the store").GetByRole(AriaRole.Button))
            .ToHaveTextAsync(["shared/", "team-a/"]);

        await browser.FollowAsync("Locks");
        await Expect(browser.Card("Locks")).ToContainTextAsync("Nobody holds a lock that you may read.");
        await browser.FollowAsync("Load");
        using HttpClient root = ClientOf(node, "root");
        await cluster.HoldsAsync("the hidden load is shown", async () =>
            (await root.PutAsync("/v1/kv/secret/a", null)).IsSuccessStatusCode
            && (await browser.Card("Hottest keys").InnerTextAsync()).Contains("Keys that you may not read")
        );

        await browser.FollowAsync("Keys");
        await Expect(browser.Card("Keys").GetByRole(AriaRole.Listitem)).ToHaveTextAsync(["shared/", "team-a/"]);
        await browser.CheckLooksAsync("role");
        await browser.Field("Prefix").FillAsync("db/timeout");
        await Expect(browser.Card("Keys")).ToContainTextAsync("is in 2 names that you may read");
        await browser.FollowAsync("shared/db/timeout");
        await Expect(browser.Card("Key")).ToContainTextAsync("You may only read it");
        await Expect(browser.Button("(Edit|Delete)")).ToHaveCountAsync(0);
        await browser.FollowAsync("team-a/db/timeout");
        await Expect(browser.Button("Edit")).ToBeVisibleAsync();

        await browser.Button("Log out").ClickAsync();
        await Expect(browser.Field("User")).ToBeVisibleAsync();
        Assert.DoesNotContain("team-a", browser.Page.Url);
    }

    [Fact]
    public async Task Search_ThenWhoChangedOrRevert_IsAboutTheMatch()
    {
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(1);
        TestNode node = cluster.Nodes[0];
        string longKey = new('k', 2000);
        await PutAllAsync(node, ["app/db/timeout", "db/port"]);
        await cluster.PutAsync(node, "app/db/timeout", "5s");
        await cluster.PutAsync(node, longKey, "found");
        await using Browser browser = await Browser.OpenAsync(node);
        await browser.FollowAsync("Keys");

        await browser.Field("Prefix").FillAsync("db/timeout");
        await browser.FollowAsync("app/db/timeout");
        await Expect(browser.Card("Keys")).Not.ToContainTextAsync(new Regex("0 keys|No key"));
        await browser.Field("As of").FillAsync("-2");
        await browser.Button("Go").ClickAsync();
        await browser.FollowAsync("Revert to this");
        await Expect(browser.Card("Preview")).ToContainTextAsync("old value1 key");

        await browser.GoAsync("keys?prefix=timeout");
        await Expect(browser.Card("Keys")).ToContainTextAsync("is in 1 name.");
        await Expect(browser.Page.GetByRole(AriaRole.Link, new() { Name = "Who changed" }))
            .ToHaveAttributeAsync("href", new Regex("app"));
        await browser.FollowAsync("Who changed");
        await Expect(browser.Card("Changes").Locator(".feed > li")).ToHaveCountAsync(2);

        await browser.FollowAsync("Changes");
        await browser.FollowAsync(longKey);
        await Expect(browser.Card("Key").Locator("pre")).ToHaveTextAsync("found");
    }

    [Fact]
    public async Task Changes_HeartbeatsSingleDeletionsAndAnUndoWithALease_TellTheirStory()
    {
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(1);
        TestNode node = cluster.Nodes[0];
        await PutAllAsync(
            node,
            [.. Enumerable.Range(0, 300).Select(i => $"old/{i}"), .. Enumerable.Range(0, 15).Select(i => $"mixed/{i}")]
        );
        await SendAsync(node, "PUT /v1/kv/mixed/leased?ttl=1h");
        await SendAsync(node, "DELETE /v1/kv?prefix=mixed/");
        await cluster.PutAsync(node, "config/timeout", "5s");
        await Concurrently.RunAsync(300, i => SendAsync(node, $"DELETE /v1/kv/old/{i}"));
        await Concurrently.RunAsync(1500, i => SendAsync(node, $"PUT /v1/kv/services/node-{i % 30}"));
        await using Browser browser = await Browser.OpenAsync(node);

        await browser.FollowAsync("Changes");

        await Expect(browser.Card("Changes").Locator(".feed > li"))
            .ToContainTextAsync(["1,500 writes", "300 keys deleted", "config/timeout"]);
        await Expect(browser.Card("Large deletions, key by key").Locator(".feed > li"))
            .ToHaveTextAsync(new Regex("^300 keys deleted.*old/…"));
        await browser.CheckLooksAsync("heartbeats");
        await browser.Card("Large deletions").GetByRole(AriaRole.Link, new() { Name = "Undo" }).ClickAsync();
        await browser.Button("Revert…").ClickAsync();
        await browser.Button("Yes, change 15 keys").ClickAsync();
        await Expect(browser.Page.GetByRole(AriaRole.Status)).ToContainTextAsync("Reverted.");
        await browser.FollowAsync("Changes");
        await Expect(browser.Card("Large deletions")).ToContainTextAsync("16 keys deletedundone");
    }

    [Fact]
    public async Task Changes_EditsBesideFloodsUnderTheSameRoot_KeepTheirNames()
    {
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(1);
        TestNode node = cluster.Nodes[0];
        await cluster.PutAsync(node, "prod/config/limit", "1");
        await Concurrently.RunAsync(5, _ => SendAsync(node, "PUT /v1/kv/prod/config/timeout"));
        await Concurrently.RunAsync(180, i => SendAsync(node, $"PUT /v1/kv/prod/services/node-{i % 30}/beat"));
        await Concurrently.RunAsync(100, i => SendAsync(node, $"PUT /v1/kv/prod/sessions/{i}"));
        await Concurrently.RunAsync(100, i => SendAsync(node, $"PUT /v1/kv/job-{i}"));
        await using Browser browser = await Browser.OpenAsync(node);

        await browser.FollowAsync("Changes");

        await Expect(browser.Card("Changes").Locator(".feed > li"))
            .ToContainTextAsync([
                "No common prefix",
                "prod/sessions/…",
                "prod/services/…",
                "prod/config/timeout",
                "prod/config/limit",
            ]);
    }

    [Fact]
    public async Task Locks_MoreThanAPageOnALaptop_AreCountedFoundAndOpened()
    {
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(1);
        TestNode node = cluster.Nodes[0];
        await Concurrently.RunAsync(150, i =>
            SendAsync(node, $"POST /v1/locks/jobs/{i:000}", $$"""{"ttl":"10m","owner":"host-{{i}}"}""")
        );
        await SendAsync(node, $"POST /v1/locks/a{new string('x', 600)}", """{"ttl":"10m"}""");
        await SendAsync(node, "POST /v1/leases", """{"ttl":"10m","id":"2748"}""");
        await SendAsync(node, "PUT /v1/kv/payments/nightly-migration/abc?lease=2748", "worker-9");
        await using Browser browser = await Browser.OpenAsync(node);
        await browser.Page.SetViewportSizeAsync(1366, 657);
        await Expect(browser.Card("Alarms").Locator("p").First).ToBeInViewportAsync();

        await browser.FollowAsync("Locks");
        ILocator locks = browser.Card("Locks").Locator("tbody tr");
        await Expect(browser.Card("Locks")).ToContainTextAsync("152 locks");
        await Expect(browser.Card("Locks").Locator("th").Last).ToBeInViewportAsync();
        await browser.Button("Next locks").ClickAsync();
        await Expect(locks).ToHaveCountAsync(52);
        await Expect(browser.Card("Leases")).ToContainTextAsync("152 leases");
        await browser.Button("Next leases").ClickAsync();
        await Expect(browser.Card("Leases").Locator("tbody tr")).ToHaveCountAsync(52);

        foreach (
            (string text, string found) in new[]
            {
                ("migration", "nightly"),
                ("HOST-149", "jobs/149"),
                ("worker-9", "nightly"),
            }
        )
        {
            await browser.Field("Find a lock").FillAsync(text);
            await Expect(locks).ToHaveTextAsync([new Regex(found)]);
        }

        await browser.Field("Find a lock").FillAsync("nothing");
        await Expect(browser.Card("Locks")).ToContainTextAsync("No lock matches.");
        await browser.Field("Lease id").FillAsync("abc");
        await browser.Field("Lease id").PressAsync("Enter");
        await Expect(browser.Card("Lease 2748").GetByText("kvctl lease revoke 2748")).ToBeInViewportAsync();
    }
}
