using System.Diagnostics;

namespace RaftStore.Integration.Wine;

/// <summary>
/// Runs Windows programs under Wine, in a new directory and with ports of their own. scripts/integration.sh builds kvctl
/// for Windows, and puts .NET on Wine's PATH.
/// </summary>
internal sealed class WineShell : IAsyncDisposable
{
    private readonly TempDirectory _directory = new();

    private WineShell()
    {
        Directory.CreateDirectory(PathOf("tools"));
        Variables["BASE_PORT"] = $"{BasePort}";
        Variables["KVCTL_ENDPOINTS"] = string.Join(',', Enumerable.Range(1, 3).Select(UrlOf));
        Variables["KVCTL_TIMEOUT"] = "60s";
        Variables["LC_ALL"] = "C.UTF-8";
        Variables["WINEPATH"] =
            $"{WindowsPath(PathOf("tools"))};{WindowsPath(Kvctl!)};{Environment.GetEnvironmentVariable("WINEPATH")}";
    }

    /// <summary>The environment of all later commands.</summary>
    public Dictionary<string, string> Variables { get; } = [];

    public int BasePort { get; } = Ports.NextBase();

    /// <summary>The server that kvctl brings, as a command.</summary>
    public static string[] Server => ["dotnet", WindowsPath($"{Kvctl}/raftstore-server/raftstore.dll")];

    private static string? Kvctl => Environment.GetEnvironmentVariable("WINDOWS_KVCTL");

    /// <summary>Skips the test unless scripts/integration.sh has prepared Wine.</summary>
    public static WineShell Create()
    {
        Assert.SkipWhen(Kvctl is null, "Run scripts/integration.sh Wine.");
        return new WineShell();
    }

    /// <summary>Wine shows the root of the file system as drive Z.</summary>
    public static string WindowsPath(string path) => "Z:" + path.Replace('/', '\\');

    public string UrlOf(int node) => $"http://127.0.0.1:{BasePort + node}";

    public string PathOf(string name) => _directory.PathOf(name);

    /// <summary>Writes a text file with the line breaks of Windows.</summary>
    public void Write(string name, string text) =>
        File.WriteAllText(PathOf(name), $"{text}\n".ReplaceLineEndings("\r\n"));

    public Task<string> KvctlAsync(params string[] arguments) => RunAsync(["kvctl", .. arguments]);

    /// <summary>Runs a program that must succeed, and returns its output.</summary>
    public async Task<string> RunAsync(params string[] command)
    {
        ProgramResult result = await TryRunAsync(command);
        Assert.True(result.Code == 0, $"{string.Join(' ', command)} exited with {result.Code}:\n{result.Printed}");
        return result.Output;
    }

    /// <remarks>
    /// The output goes to files. Every Wine process inherits the first one's standard error, so a pipe would stay open
    /// for as long as a node runs.
    /// </remarks>
    public async Task<ProgramResult> TryRunAsync(params string[] command)
    {
        string log = PathOf($"command-{Guid.NewGuid():n}");
        ProcessStartInfo start = new(
            "sh",
            ["-c", """exec wine "$@" </dev/null >"$0.out" 2>"$0.err" """, log, .. command]
        )
        {
            WorkingDirectory = _directory.FullName,
        };
        foreach ((string name, string value) in Variables)
        {
            start.Environment[name] = value;
        }

        ProgramResult result = await ProgramResult.RunAsync(start);
        return new ProgramResult(
            result.Code,
            await File.ReadAllTextAsync($"{log}.out"),
            await File.ReadAllTextAsync($"{log}.err")
        );
    }

    public async ValueTask DisposeAsync()
    {
        // This ends the processes of the suite's own WINEPREFIX, and no others.
        await ProgramResult.RunAsync("wineserver", "--kill");
        await ProgramResult.RunAsync("wineserver", "--wait");
        _directory.Dispose();
    }
}
