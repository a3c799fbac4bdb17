using static RaftStore.Integration.Dashboard.Steps;

namespace RaftStore.Integration.Dashboard;

public sealed class FirefoxTests
{
    [Fact]
    public async Task EveryPage_InFirefox_ShowsItsDataAndSavesAnEdit()
    {
        using Firefox firefox = new();
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(3);
        TestNode node = cluster.Nodes[0];
        await cluster.PutAsync(node, "app/color", "blue");
        await SendAsync(node, "POST /v1/locks/backup", """{"ttl":"10m","owner":"host-7"}""");
        await firefox.OpenAsync($"{node.ClientAddress}/ui/");
        await firefox.EvaluateAsync(
            "window.errors = []; onerror = onunhandledrejection = error => errors.push(error.reason ?? error); ''"
        );

        foreach (
            (string route, string card, string shown) in new[]
            {
                ("", "Voters", "3 of 3 can write"),
                ("", "Logs", "leader, term"),
                ("", "Timeline", "was elected"),
                ("load", "What fills the store", "app/"),
                ("changes", "Changes", "app/color"),
                ("locks", "Locks", "host-7"),
                ("backups", "Backups", "Automatic backups are off"),
                ("keys?key=app/color", "Key", "blue"),
            }
        )
        {
            await firefox.EvaluateAsync($"location.hash = '#/{route}'");
            await ShowsAsync(card, shown);
        }

        await firefox.EvaluateAsync("document.querySelector('[aria-label=Key] .primary').click()");
        await ShowsAsync("Key", "Save");

        // One step, as typing is. A render between the two would put the old text back.
        await firefox.EvaluateAsync(
            "Object.assign(document.querySelector('textarea'), { value: 'green' }).dispatchEvent(new Event('input'))"
        );
        await firefox.EvaluateAsync("document.querySelector('form.editor').requestSubmit()");
        await ShowsAsync("History", "bluegreen");
        Assert.Empty(await firefox.EvaluateAsync("errors.join()"));

        Task ShowsAsync(string card, string text) =>
            cluster.HoldsAsync($"{card} shows {text}", async () =>
                (
                    await firefox.EvaluateAsync($"document.querySelector(`section[aria-label='{card}']`)?.textContent")
                ).Contains(text)
            );
    }
}
