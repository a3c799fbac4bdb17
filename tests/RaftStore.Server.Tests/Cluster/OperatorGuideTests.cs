using System.Diagnostics;
using System.Net.NetworkInformation;
using System.Text.RegularExpressions;

namespace RaftStore.Cluster.Tests;

/// <summary>The bash blocks of the operators' pages, one after the other in one shell, succeed and print what the pages show.</summary>
public sealed class OperatorGuideTests : IDisposable
{
    private const string Mark = "-- next example --";

    private readonly TempDirectory _directory = new();

    public void Dispose() => _directory.Dispose();

    [Fact]
    public Task TlsAndUsers_EveryExample_PrintsWhatIsShown() => FollowAsync("tls", "users");

    [Fact]
    [Trait("Category", "Extended")]
    public Task ReplaceRestoreAndRecover_WithTlsAndUsers_KeepTheKeys() => FollowAsync("tls", "users", "replace-node", "backups", "restore", "recover");

    private async Task FollowAsync(params string[] pages)
    {
        Requires.Programs("curl");

        // At the end, the first key must still exist, and the load generator must accept the same CA and login.
        string text = string.Concat(pages.Select(page => File.ReadAllText(Path.Combine(ServerProgram.RepositoryRoot, "docs", page + ".md"))))
            + "```bash\nkvctl bench put --clients 2 --duration 5s --warmup 0 >bench.txt 2>&1\nkvctl get greeting\n```\n\n```text\nhello\n```";
        MatchCollection examples = Regex.Matches(text, "```bash\n(?<script>.*?)```(\n\n```text\n(?<printed>.*?)```)?", RegexOptions.Singleline);
        (int clients, int peers) = (FreePorts(1100), FreePorts(1500));
        string script = string.Concat(examples.Select(example => $"{example.Groups["script"].Value}\necho '{Mark}'\n"))
            .Replace("127.0.0.1:744", $"127.0.0.1:{clients}")
            .Replace("127.0.0.1:754", $"127.0.0.1:{peers}");

        string[] printed = (await RunAsync(script)).Split(Mark + "\n");

        for (int i = 0; i < examples.Count; i++)
        {
            // The shell exits at the first failure, before that block's mark.
            Group shown = examples[i].Groups["printed"];
            bool isAsShown = i + 1 < printed.Length && (!shown.Success || shown.Value.TrimEnd() == printed[i].TrimEnd());
            Assert.True(isAsShown, $"{examples[i].Value}\nBut it printed:\n{printed[i]}");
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
            string path = _directory.PathOf(name);
            await File.WriteAllTextAsync(path, $"#!/bin/bash\nexec '{ServerProgram.DotnetPath}' '{program}' \"$@\"\n");
            File.SetUnixFileMode(path, UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute);
        }

        ProgramResult ran = await ProgramResult.RunAsync(new ProcessStartInfo("bash", ["-c", "exec 2>&1\nset -e\ntrap 'kill -9 $(cat n?.pid)' EXIT\n" + script])
        {
            WorkingDirectory = _directory.FullName,
            Environment =
            {
                ["XDG_CONFIG_HOME"] = _directory.PathOf("config"),
                ["KVCTL_TIMEOUT"] = "2m",
                ["RAFTSTORE_ELECTION_TIMEOUT_MIN"] = "6s",
                ["RAFTSTORE_ELECTION_TIMEOUT_MAX"] = "7s",
                ["RAFTSTORE_REQUEST_TIMEOUT"] = "14s",
                ["PATH"] = $"{_directory.FullName}:{Environment.GetEnvironmentVariable("PATH")}",
            },
        });
        return ran.Output;
    }
}
