namespace RaftStore.Integration.Dashboard;

/// <summary>Causes the fault of each health check on real processes, and watches it in a browser too.</summary>
public sealed class HealthCheckTests : IAsyncDisposable
{
    private readonly Dictionary<TestNode, Browser> _browsers = [];

    public static TheoryData<string, string> Checks => [.. HealthFaults.Checks];

    [Theory]
    [MemberData(nameof(Checks))]
    public Task Check_FaultComesAndGoes_ShowsInEveryViewWithinHalfAMinute(string check, string impact)
    {
        Requires.Programs("chromium");
        HealthViews views = new(check, impact, ServerProcess.KvctlAsync)
        {
            Dashboard = ReadAlarmsAsync,
            Then = CheckVerdictAsync,
            Deadline = TimeSpan.FromSeconds(30),
        };
        return new HealthFaults(new ProcessLauncher(), views).RunAsync(check);
    }

    public async ValueTask DisposeAsync()
    {
        foreach (Browser browser in _browsers.Values)
        {
            await browser.DisposeAsync();
        }
    }

    /// <summary>The page stays open, so it must notice each change without a reload.</summary>
    private async Task<string> ReadAlarmsAsync(LoopbackCluster cluster, TestNode node)
    {
        if (!_browsers.TryGetValue(node, out Browser? browser))
        {
            browser = await Browser.OpenAsync(node, cluster.RootFiles);
            _browsers.Add(node, browser);
        }

        return await browser.Page.EvaluateAsync<string>(
            "[...document.querySelectorAll('[data-check]')].map(alarm => `${alarm.dataset.check} on ${alarm.textContent}`).join('\\n')"
        );
    }

    private async Task CheckVerdictAsync(LoopbackCluster cluster, TestNode node)
    {
        await Verdicts.AgreeWithAReloadAsync(_browsers[node]);
        await Verdicts.TestClaimAsync(cluster, _browsers[node]);
    }
}
