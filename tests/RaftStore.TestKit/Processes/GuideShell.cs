using System.Diagnostics;
using System.Net.NetworkInformation;
using System.Runtime.Versioning;
using System.Text.RegularExpressions;

namespace RaftStore.TestKit.Processes;

/// <summary>
/// Runs the bash blocks of a document, one after the other in one shell. They must succeed, and print what the document
/// shows.
/// </summary>
[SupportedOSPlatform("linux")]
public static class GuideShell
{
    private const string Mark = "-- next example --";

    /// <summary>A block that runs a script and expects its output, for a test to append to a document.</summary>
    public static string Example(string script, string printed) =>
        $"\n```bash\n{script}\n```\n\n```text\n{printed}\n```\n";

    /// <param name="text">The document.</param>
    /// <param name="setup">
    /// Silent commands that run first. They must set a trap that stops the document's nodes.
    /// </param>
    public static async Task FollowAsync(string text, string setup)
    {
        Requires.Programs("curl");
        MatchCollection examples = Regex.Matches(
            text,
            "```bash\n(?<script>.*?)```(\n\n```text\n(?<printed>.*?)```)?",
            RegexOptions.Singleline
        );
        Assert.NotEmpty(examples);
        string script = string.Concat(examples.Select(example => $"{example.Groups["script"].Value}\necho '{Mark}'\n"));
        script = Regex.Replace(script, @"(?<=127\.0\.0\.1:)74[47]", $"{FreePorts(1100)}");
        script = Regex.Replace(script, @"(?<=127\.0\.0\.1:)75[47]", $"{FreePorts(1500)}");

        string[] printed = (await RunAsync($"{setup}\n{script}")).Split(Mark + "\n");

        for (int i = 0; i < examples.Count; i++)
        {
            // The shell exits at the first failure, before that block's mark.
            Group shown = examples[i].Groups["printed"];
            bool isAsShown =
                i + 1 < printed.Length && (!shown.Success || shown.Value.TrimEnd() == printed[i].TrimEnd());
            Assert.True(isAsShown, $"{examples[i].Value}\nBut it printed:\n{printed[i]}");
        }
    }

    /// <summary>
    /// The first digits of a decade of ports that nobody uses, below the range of <see cref="Ports"/>.
    /// </summary>
    private static int FreePorts(int first)
    {
        int[] used =
        [
            .. IPGlobalProperties
                .GetIPGlobalProperties()
                .GetActiveTcpListeners()
                .Select(listener => listener.Port / 10),
        ];
        return Enumerable
            .Repeat(0, 1000)
            .Select(_ => Random.Shared.Next(first, first + 400))
            .First(decade => !used.Contains(decade));
    }

    private static async Task<string> RunAsync(string script)
    {
        using TempDirectory directory = new();
        foreach (
            (string name, string[] command) in new[]
            {
                ("kvctl", ServerProgram.KvctlCommand),
                ("raftstore", ServerProgram.Command),
            }
        )
        {
            string path = directory.PathOf(name);
            await File.WriteAllTextAsync(path, $"#!/bin/bash\nexec '{string.Join("' '", command)}' \"$@\"\n");
            File.SetUnixFileMode(path, UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute);
        }

        ProgramResult ran = await ProgramResult.RunAsync(
            new ProcessStartInfo("bash", ["-c", "exec 2>&1\nset -e\n" + script])
            {
                WorkingDirectory = directory.FullName,
                Environment =
                {
                    ["XDG_CONFIG_HOME"] = directory.PathOf("config"),
                    ["KVCTL_TIMEOUT"] = "2m",
                    ["RAFTSTORE_ELECTION_TIMEOUT_MIN"] = "6s",
                    ["RAFTSTORE_ELECTION_TIMEOUT_MAX"] = "7s",
                    ["RAFTSTORE_REQUEST_TIMEOUT"] = "14s",
                    ["PATH"] = $"{directory.FullName}:{Environment.GetEnvironmentVariable("PATH")}",
                },
            }
        );
        return ran.Output;
    }
}
