using System.Text.RegularExpressions;
using Microsoft.Playwright;
using static Microsoft.Playwright.Assertions;
using static RaftStore.Integration.Dashboard.Steps;

namespace RaftStore.Integration.Dashboard;

/// <summary>The editor loses nothing, and writes what it shows.</summary>
public sealed class EditorTests : IAsyncLifetime
{
    private LoopbackCluster _cluster = null!;
    private Browser _browser = null!;

    private TestNode Node => _cluster.Nodes[0];

    private ILocator Value => _browser.Field("Value");

    private ILocator Alert => _browser.Page.GetByRole(AriaRole.Alert);

    public async ValueTask InitializeAsync()
    {
        _cluster = await LoopbackCluster.StartAsync(1);
        _browser = await Browser.OpenAsync(Node);
    }

    public async ValueTask DisposeAsync()
    {
        using LoopbackCluster cluster = _cluster;
        await _browser.DisposeAsync();
    }

    [Fact]
    public async Task UnsavedText_AnyWayOfLeaving_IsKeptUnlessTheUserAgrees()
    {
        await _cluster.PutAsync(Node, "other", "1");
        await EditAsync("motd", "first", "unsaved");

        await _browser.Field("Prefix").FillAsync("oth");
        await Expect(_browser.Card("Keys").GetByRole(AriaRole.Listitem)).ToHaveCountAsync(1);
        Assert.Empty(_browser.Questions);
        foreach (
            Func<Task> leave in new Func<Task>[]
            {
                () => _browser.FollowAsync("other"),
                () => _browser.FollowAsync("Cluster"),
                () => _browser.Page.EvaluateAsync("history.back()"),
                () => _browser.Page.EvaluateAsync("void setTimeout(() => location.reload())"),
            }
        )
        {
            int asked = _browser.Questions.Count;
            await leave();
            await _cluster.HoldsAsync("the page asks", () => Task.FromResult(_browser.Questions.Count > asked));
            await Expect(Value).ToHaveValueAsync("unsaved");
        }

        _browser.Agrees = true;
        await _browser.FollowAsync("Cluster");
        await Expect(_browser.Card("Voters")).ToBeVisibleAsync();
    }

    [Fact]
    public async Task Conflict_InALargeValueThatIsThenMerged_ShowsWhatOverwriteWillChange()
    {
        string lines = string.Concat(Enumerable.Range(0, 30_000).Select(i => $"line{i} = a\n"));
        await EditAsync("large", lines);
        await SetValueAsync(lines.Replace("line7 = a", "line7 = mine"));
        await _cluster.PutAsync(Node, "large", lines.Replace("line15000 = a", "line15000 = theirs"));

        await _browser.Button("Save").ClickAsync();
        await Expect(Alert).ToContainTextAsync("anonymous wrote this key");
        await Expect(_browser.Card("Key").Locator("del")).ToHaveTextAsync(["a", "theirs"]);
        string merged = lines.Replace("line7 = a", "line7 = mine").Replace("line15000 = a", "line15000 = theirs");
        await SetValueAsync(merged);
        await Expect(_browser.Card("Key").Locator("del")).ToHaveTextAsync(["a"]);
        await SetValueAsync(lines.Replace("= a", "= b"));
        await Expect(_browser.Card("Key")).ToContainTextAsync("differ too much to show every change");
        await SetValueAsync(merged);
        await SaveAsync("Overwrite");

        Assert.Equal(merged, (await _cluster.GetAsync(Node, "large")).Value);
    }

    [Fact]
    public async Task LineEnds_StoredOrPasted_AreSavedAsTheyWere()
    {
        await EditAsync("ini", "[db]\r\nhost=a\r\n");
        await Expect(Value).ToHaveValueAsync("[db]\nhost=a\n");
        await Value.FillAsync("[db]\nhost=b\n");
        await SaveAsync();
        Assert.Equal("[db]\r\nhost=b\r\n", (await _cluster.GetAsync(Node, "ini")).Value);

        await EditAsync("pasted", "");
        await _browser.Page.Context.GrantPermissionsAsync(["clipboard-read", "clipboard-write"]);
        await _browser.Page.EvaluateAsync("navigator.clipboard.writeText('a\\r\\nb')");
        await Value.PressAsync("Control+v");
        await Expect(Value).ToHaveValueAsync("a\nb");
        await SaveAsync();
        Assert.Equal("a\r\nb", (await _cluster.GetAsync(Node, "pasted")).Value);

        await EditAsync("mixed", "");
        await _browser.Page.EvaluateAsync("navigator.clipboard.writeText('a\\r\\nb\\n')");
        await Value.PressAsync("Control+v");
        await Expect(Value).ToHaveValueAsync("61 0d 0a 62 0a");
    }

    [Fact]
    public async Task Ttl_SetExpiredAndRemoved_NeverEndsByAccident()
    {
        ILocator expires = _browser.Page.GetByLabel("Expires");
        await EditAsync("session", "5", "5s");
        await expires.SelectOptionAsync("ttl");
        await _browser.Field("TTL").FillAsync("1h");
        await _browser.Field("Message").FillAsync("für später: 100%");
        await _browser.CheckLooksAsync("editor");
        await SaveAsync();
        await Expect(_browser.Card("Key")).ToContainTextAsync(new Regex("für später: 100%.*Expiresin (59 min|1 h)"));

        await _browser.Button("Edit").ClickAsync();
        await Expect(expires).ToHaveValueAsync("lease");
        await SendAsync(Node, "PUT /v1/kv/session?ttl=1s", "theirs");
        await Expect(_browser.Card("History").Locator("li").First).ToContainTextAsync("deleted");
        await _browser.Button("Save").ClickAsync();
        await Expect(Alert).ToContainTextAsync("This key has expired.");
        await Expect(expires).ToHaveValueAsync("");
        await _browser.Button("Overwrite").ClickAsync();
        await _browser.Button("Cancel").ClickAsync();
        await Expect(_browser.Card("Key")).ToContainTextAsync("This key expired at revision");

        // The last versions lie below a laptop's screen.
        await _browser.Page.SetViewportSizeAsync(1366, 400);
        await _browser.Button("Restore").Nth(1).ClickAsync();
        await Expect(Value).ToBeInViewportAsync();
        await Expect(expires).ToHaveValueAsync("");
        await expires.SelectOptionAsync("never");
        await SaveAsync();
        await Expect(_browser.Card("Key").Locator("pre")).ToHaveTextAsync("5s");
        await Expect(_browser.Card("Key")).Not.ToContainTextAsync("Lease");
    }

    [Fact]
    public async Task Conflict_WithAWriteThatAddedATtl_AsksWhetherTheKeyExpires()
    {
        await EditAsync("a", "old", "mine");
        await SendAsync(Node, "PUT /v1/kv/a?ttl=1h", "theirs");

        await _browser.Button("Save").ClickAsync();

        await Expect(Alert).ToContainTextAsync("Not saved.");
        await Expect(_browser.Page.GetByLabel("Expires")).ToHaveValueAsync("");
        await _browser.Page.GetByLabel("Expires").SelectOptionAsync("lease");
        await SaveAsync("Overwrite");
        await Expect(_browser.Card("Key")).ToContainTextAsync(new Regex("Version3.*Lease"));
    }

    [Fact]
    public async Task NewKey_WithBackslashesOrAnExistingName_IsWhatWasTyped()
    {
        const string Name = @"\\server\share";
        foreach (string value in new[] { "first", "second" })
        {
            await _browser.GoAsync("keys?create=1");
            await _browser.Field("Key").FillAsync(Name);
            await _browser.Field("Key").PressAsync("Enter");
            await Expect(Value).ToBeFocusedAsync();
            await Value.FillAsync(value);
            await _browser.Button("Save").ClickAsync();
            await Expect(_browser.Card("Key").Locator("h3").Or(Alert)).ToBeVisibleAsync();
        }

        await Expect(Alert).ToContainTextAsync("This key exists already.");
        Assert.Equal("first", (await _cluster.GetAsync(Node, Name)).Value);
        Assert.Empty(_browser.Questions);
    }

    [Fact]
    public async Task Save_SlowAndWithoutAResponse_LocksTheTextAndBlamesNobody()
    {
        await EditAsync("a", "old", "new");
        TaskCompletionSource applied = new(),
            fails = new();
        await _browser.Page.RouteAsync(new Regex("v1/kv"), async route =>
        {
            if (route.Request.Method != "PUT" || applied.Task.IsCompleted)
            {
                await route.ContinueAsync();
                return;
            }

            await route.FetchAsync();
            applied.SetResult();
            await fails.Task;
            await route.AbortAsync();
        });

        await _browser.Button("Save").ClickAsync();
        await applied.Task;
        await Expect(Value).ToBeDisabledAsync();
        fails.SetResult();
        await Expect(Alert).ToContainTextAsync("may have been applied");
        await _browser.Button("Save").ClickAsync();
        await Expect(Alert).ToContainTextAsync("Your earlier save was applied");
        await _browser.Button("Close").ClickAsync();

        await _browser.Button("Delete").ClickAsync();
        await _cluster.PutAsync(Node, "a", "newer");
        await _browser.Button("Delete version").ClickAsync();
        await Expect(Alert).ToContainTextAsync("Not deleted: the key has changed");
        await _browser.Button("Edit").ClickAsync();
        await Expect(Alert).ToHaveCountAsync(0);
        await _browser.Page.UnrouteAllAsync(new() { Behavior = UnrouteBehavior.IgnoreErrors });
    }

    private async Task EditAsync(string key, string stored, string? typed = null)
    {
        await _cluster.PutAsync(Node, key, stored);
        await _browser.GoAsync($"keys?key={key}");
        await Expect(_browser.Card("Key").Locator("h3")).ToHaveTextAsync(key);
        await _browser.Button("Edit").ClickAsync();
        await (typed is null ? Value.WaitForAsync() : Value.FillAsync(typed));
    }

    /// <summary>Chromium takes minutes to fill in 30,000 lines as if they were typed.</summary>
    private async Task SetValueAsync(string text) =>
        await Value.EvaluateAsync(
            "(area, text) => { area.value = text; area.dispatchEvent(new Event('input')); }",
            text
        );

    private async Task SaveAsync(string button = "Save")
    {
        await _browser.Button(button).ClickAsync();
        await Expect(Value).ToHaveCountAsync(0);
    }
}
