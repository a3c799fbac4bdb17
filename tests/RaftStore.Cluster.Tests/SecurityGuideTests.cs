using System.Diagnostics;
using System.Globalization;
using System.Net.NetworkInformation;
using System.Text.RegularExpressions;

namespace RaftStore.Cluster.Tests;

/// <summary>The commands of <c>docs/security.md</c>, one after the other in one shell, print what the page shows.</summary>
public sealed class SecurityGuideTests : IDisposable
{
    private const string Mark = "-- next example --";

    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("raftstore-security-");

    public void Dispose() => _directory.Delete(recursive: true);

    [Fact]
    public async Task SecurityPage_EveryExample_PrintsWhatIsShown()
    {
        string page = await File.ReadAllTextAsync(Path.Combine(ServerProgram.RepositoryRoot, "docs", "security.md"));
        MatchCollection examples = GuideTests.Example().Matches(page);
        Assert.Equal(Regex.Count(page, "```bash"), examples.Count);
        (int clients, int peers) = (FreePorts(1100), FreePorts(1500));
        string script = string.Concat(examples.Select(example => $"{example.Groups["script"].Value}\necho '{Mark}'\n"))
            .Replace("127.0.0.1:740", string.Create(CultureInfo.InvariantCulture, $"127.0.0.1:{clients}"), StringComparison.Ordinal)
            .Replace("127.0.0.1:750", string.Create(CultureInfo.InvariantCulture, $"127.0.0.1:{peers}"), StringComparison.Ordinal);

        string[] printed = (await RunAsync(script)).Split(Mark + "\n");

        for (int i = 0; i < examples.Count; i++)
        {
            Assert.True(examples[i].Groups["printed"].Value.TrimEnd() == printed[i].TrimEnd(), $"{examples[i].Value}\nBut it printed:\n{printed[i]}");
        }
    }

    /// <summary>The first digits of a decade of ports that nobody uses, below the range of <see cref="Ports"/>.</summary>
    private static int FreePorts(int first)
    {
        int[] used = [.. IPGlobalProperties.GetIPGlobalProperties().GetActiveTcpListeners().Select(listener => listener.Port / 10)];
        return Enumerable.Repeat(0, 1000).Select(_ => Random.Shared.Next(first, first + 400)).First(decade => !used.Contains(decade));
    }

    private async Task<string> RunAsync(string script)
    {
        foreach ((string name, string program) in new[] { ("kvctl", ServerProgram.KvctlPath), ("raftstore", ServerProgram.DllPath) })
        {
            string path = Path.Combine(_directory.FullName, name);
            await File.WriteAllTextAsync(path, $"#!/bin/bash\nexec '{ServerProgram.DotnetPath}' '{program}' \"$@\"\n");
            File.SetUnixFileMode(path, UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute);
        }

        using Process bash = Process.Start(new ProcessStartInfo("bash", ["-c", "exec 2>&1\ntrap 'kill $(jobs -p); wait' EXIT\n" + script])
        {
            RedirectStandardOutput = true,
            WorkingDirectory = _directory.FullName,
            Environment =
            {
                ["XDG_CONFIG_HOME"] = Path.Combine(_directory.FullName, "config"),
                ["KVCTL_TIMEOUT"] = "2m",
                ["RAFTSTORE_ELECTION_TIMEOUT_MIN"] = "6s",
                ["RAFTSTORE_ELECTION_TIMEOUT_MAX"] = "7s",
                ["RAFTSTORE_REQUEST_TIMEOUT"] = "14s",
                ["PATH"] = $"{_directory.FullName}:{Environment.GetEnvironmentVariable("PATH")}",
            },
        })!;
        string printed = await bash.StandardOutput.ReadToEndAsync();
        await bash.WaitForExitAsync();
        return printed;
    }
}
