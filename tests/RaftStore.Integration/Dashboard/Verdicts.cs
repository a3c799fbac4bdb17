using Microsoft.Playwright;
using static Microsoft.Playwright.Assertions;

namespace RaftStore.Integration.Dashboard;

/// <summary>Checks what the page Cluster claims: against a reloaded page, and against a real failure.</summary>
internal static class Verdicts
{
    public const string Survives = "Survives 1 more failure.",
        AtRisk = "One more failure stops writes.";

    private const string Read = """
        () => [...document.querySelectorAll('[aria-label=Voters], [aria-label=Leader] strong, [aria-label=Members] .badge, .top .badge')]
          .map(part => part.textContent).concat([...document.querySelectorAll('[data-check]')].map(alarm => alarm.dataset.check)).join('|')
        """;

    /// <summary>The page, a reloaded one, and kvctl at the first node must all give this verdict, and it must be true.</summary>
    public static async Task ExpectAsync(LoopbackCluster cluster, Browser browser, string verdict)
    {
        await Expect(browser.Card("Voters")).ToContainTextAsync(verdict);
        await AgreeWithAReloadAsync(browser);
        foreach (string command in new[] { "status", "doctor" })
        {
            await cluster.HoldsAsync($"kvctl {command} says: {verdict}", async () =>
                (await Steps.KvctlAsync(cluster.Nodes[0], command)).Contains(verdict)
            );
        }

        await TestClaimAsync(cluster, browser);
    }

    /// <summary>The open page must show the same as a new one within five seconds of its load.</summary>
    /// <remarks>The cluster may change between the two, so a mismatch is tried again. A stuck page never agrees.</remarks>
    public static async Task AgreeWithAReloadAsync(Browser browser)
    {
        IPage fresh = await browser.Page.Context.NewPageAsync();
        string reloaded = "",
            open = "";
        await Eventually.HoldsAsync(
            "the open page agrees with a reloaded one",
            async () =>
            {
                await fresh.GotoAsync(browser.Page.Url.Split('#')[0]);
                await fresh.GetByLabel("Voters").WaitForAsync();
                reloaded = await fresh.EvaluateAsync<string>(Read);
                for (long end = Environment.TickCount64 + 5000; Environment.TickCount64 < end; )
                {
                    if ((open = await browser.Page.EvaluateAsync<string>(Read)) == reloaded)
                    {
                        return true;
                    }

                    await browser.Page.WaitForResponseAsync(response => response.Url.Contains("api/cluster"));
                }

                return false;
            },
            () => $"open: {open}\nreloaded: {reloaded}"
        );
        await fresh.CloseAsync();
    }

    /// <summary>If the page claims that a failure is survived, kills the leader, writes, and starts it again.</summary>
    /// <returns>Whether the page made that claim.</returns>
    public static async Task<bool> TestClaimAsync(LoopbackCluster cluster, Browser browser)
    {
        if (!(await browser.Card("Voters").InnerTextAsync()).Contains("Survives"))
        {
            return false;
        }

        string name = await browser.Card("Leader").Locator("strong").InnerTextAsync();
        TestNode leader = cluster.Nodes.Single(node => node.Name == name);
        leader.Kill();
        await cluster.HoldsAsync($"a write succeeds without {name}", async () =>
        {
            List<Task<NodeResponse>> puts =
            [
                .. cluster.Nodes.Where(node => node.IsRunning).Select(node => node.Http.PutAsync("survived", "1")),
            ];
            await foreach (Task<NodeResponse> put in Task.WhenEach(puts))
            {
                if ((await put).Outcome == Outcome.Done)
                {
                    return true;
                }
            }

            return false;
        });
        leader.Start();
        return true;
    }
}
