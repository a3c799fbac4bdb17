using System.Collections.Concurrent;
using System.Text.RegularExpressions;
using Deque.AxeCore.Commons;
using Deque.AxeCore.Playwright;
using Microsoft.Playwright;

namespace RaftStore.Integration.Dashboard;

/// <summary>
/// One tab of Chromium. It fails the test if the page throws, violates its content security policy, or sends a request
/// to another server.
/// </summary>
internal sealed class Browser(IPlaywright playwright, IBrowser chromium, IPage page) : IAsyncDisposable
{
    private readonly ConcurrentQueue<string> _errors = new();

    public IPage Page => page;

    /// <summary>The questions that the page has asked. They are answered as <see cref="Agrees"/> says.</summary>
    public ConcurrentQueue<string> Questions { get; } = new();

    public bool Agrees { get; set; }

    /// <summary>Starts the <c>chromium</c> on the <c>PATH</c>, and opens a node's dashboard.</summary>
    /// <param name="certificate">
    /// The path of a client certificate and its key, without <c>.crt</c> and <c>.key</c>; null for none.
    /// </param>
    /// <param name="issuer">Another origin that the browser may visit.</param>
    public static async Task<Browser> OpenAsync(TestNode node, string? certificate = null, string? issuer = null)
    {
        string origin = certificate is null ? node.ClientAddress : $"https://127.0.0.1:{node.ClientPort}";
        Requires.Programs("chromium");
        IPlaywright playwright = await Playwright.CreateAsync();
        IBrowser chromium = await playwright.Chromium.LaunchAsync(new() { ExecutablePath = PathOf("chromium") });
        IBrowserContext context = await chromium.NewContextAsync(
            new()
            {
                ViewportSize = new() { Width = 1280, Height = 900 },
                IgnoreHTTPSErrors = true,
                ClientCertificates = certificate is null
                    ? null
                    :
                    [
                        new()
                        {
                            Origin = origin,
                            CertPath = certificate + ".crt",
                            KeyPath = certificate + ".key",
                        },
                    ],
            }
        );
        context.SetDefaultTimeout((float)Eventually.Deadline.TotalMilliseconds / 2);
        Assertions.SetDefaultExpectTimeout((float)Eventually.Deadline.TotalMilliseconds / 2);
        Browser browser = new(playwright, chromium, await context.NewPageAsync());
        browser.Page.PageError += (_, error) => browser._errors.Enqueue(error);
        browser.Page.Dialog += (_, dialog) =>
        {
            browser.Questions.Enqueue(dialog.Type);
            _ = browser.Agrees ? dialog.AcceptAsync() : dialog.DismissAsync();
        };
        browser.Page.Request += (_, request) =>
            browser.FailIf(!request.Url.Contains(origin) && !request.Url.Contains(issuer ?? origin), request.Url);
        browser.Page.Console += (_, line) =>
            browser.FailIf(line.Type == "error" && !line.Text.StartsWith("Failed to load resource"), line.Text);
        await browser.Page.GotoAsync(origin);
        return browser;
    }

    /// <summary>The path of a program on the <c>PATH</c>.</summary>
    private static string PathOf(string program) =>
        Environment
            .GetEnvironmentVariable("PATH")!
            .Split(':')
            .Select(directory => Path.Combine(directory, program))
            .First(File.Exists);

    /// <summary>A card or a tile, by its title.</summary>
    public ILocator Card(string title) => page.GetByRole(AriaRole.Region, new() { Name = title, Exact = true });

    /// <summary>A button whose name begins with this text.</summary>
    public ILocator Button(string name) => page.GetByRole(AriaRole.Button, new() { NameRegex = new Regex("^" + name) });

    public ILocator Field(string label) =>
        page.GetByLabel(label, new() { Exact = true }).And(page.Locator("input, textarea"));

    /// <summary>Opens a page, such as <c>keys?key=a</c>, as a link would.</summary>
    public Task GoAsync(string route) => page.EvaluateAsync("route => location.hash = '#/' + route", route);

    public Task FollowAsync(string link) => page.GetByRole(AriaRole.Link, new() { Name = link }).First.ClickAsync();

    /// <summary>
    /// Tells the page that its tab is in the background, or in front again. Headless Chromium never does that by
    /// itself.
    /// </summary>
    public Task SetHiddenAsync(bool isHidden) =>
        page.EvaluateAsync(
            "value => { Object.defineProperty(document, 'hidden', { value, configurable: true }); document.dispatchEvent(new Event('visibilitychange')); }",
            isHidden
        );

    /// <summary>
    /// Checks the page with axe, and that it does not scroll sideways: in light, in dark and on a phone.
    /// </summary>
    /// <param name="name">
    /// The name of the screenshots, which are saved if the variable <c>SCREENSHOTS</c> names a directory.
    /// </param>
    public async Task CheckLooksAsync(string name)
    {
        foreach (
            (string look, ColorScheme colors, int width) in new[]
            {
                ("dark", ColorScheme.Dark, 1280),
                ("narrow", ColorScheme.Light, 380),
                ("light", ColorScheme.Light, 1280),
            }
        )
        {
            await page.EmulateMediaAsync(new() { ColorScheme = colors });
            await page.SetViewportSizeAsync(width, 900);
            AxeResult result = await page.RunAxe();
            foreach (AxeResultItem violation in result.Violations)
            {
                _errors.Enqueue($"{name}, {look}: {violation.Help}: {violation.Nodes[0].Html}");
            }

            FailIf(
                await page.EvaluateAsync<int>("document.documentElement.scrollWidth") > width,
                $"{name}, {look}: the page scrolls sideways"
            );
            if (Environment.GetEnvironmentVariable("SCREENSHOTS") is { Length: > 0 } directory)
            {
                await page.ScreenshotAsync(
                    new()
                    {
                        Path = Path.Combine(directory, $"{name}-{look}.png"),
                        FullPage = true,
                        Caret = ScreenshotCaret.Initial,
                    }
                );
            }
        }
    }

    public async ValueTask DisposeAsync()
    {
        await chromium.DisposeAsync();
        playwright.Dispose();
        Assert.True(_errors.IsEmpty, string.Join('\n', _errors.Distinct()));
    }

    private void FailIf(bool isWrong, string error)
    {
        if (isWrong)
        {
            _errors.Enqueue(error);
        }
    }
}
