using System.ComponentModel;
using System.Diagnostics;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.Check;

/// <summary>The script that kills, starts, pauses and resumes nodes.</summary>
internal static class NodeControlScript
{
    /// <summary>The errno for an executable script without a shebang line.</summary>
    private const int ExecFormatError = 8;

    /// <summary>The script's exit code when it rejects a command without doing anything.</summary>
    private const int Refused = 2;

    /// <summary>
    /// Runs the script directly if it is executable, otherwise with bash. The node's address is passed in an
    /// environment variable.
    /// </summary>
    /// <returns>
    /// The error message (null on success), and a flag that is true if the script definitely changed nothing.
    /// </returns>
    public static async Task<(string? Error, bool DidNothing)> RunAsync(string path, string verb, CheckTargetNode node)
    {
        string called = $"{path} {verb} {node.Name}";
        try
        {
            using Process process = Start(path, verb, node);
            process.StandardInput.Close();
            Task<string> output = process.StandardOutput.ReadToEndAsync();
            string error = await process.StandardError.ReadToEndAsync();
            await output;
            await process.WaitForExitAsync();
            string message = string.Join(
                ' ',
                error.Split('\n', StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries)
            );
            return process.ExitCode == 0
                ? (null, false)
                : (
                    $"{called}: {(message.Length > 0 ? TerminalEscaper.Line(message) : $"exit code {process.ExitCode}")}",
                    process.ExitCode == Refused
                );
        }
        catch (Win32Exception exception)
        {
            return ($"{called}: {TerminalEscaper.Line(exception.Message)}", true);
        }
    }

    private static Process Start(string path, string verb, CheckTargetNode node)
    {
        if (IsExecutable(path))
        {
            try
            {
                return Start(path, [verb, node.Name], node);
            }
            catch (Win32Exception exception) when (exception.NativeErrorCode == ExecFormatError)
            {
                // The script has no shebang line. Run the script with bash, as a shell would.
            }
        }

        return Start("bash", [path, verb, node.Name], node);
    }

    private static Process Start(string file, string[] arguments, CheckTargetNode node) =>
        Process.Start(
            new ProcessStartInfo(file, arguments)
            {
                RedirectStandardOutput = true,
                RedirectStandardError = true,
                RedirectStandardInput = true,
                Environment = { ["RAFTSTORE_NODE_ADDRESS"] = node.Endpoint.Authority },
            }
        )!;

    private static bool IsExecutable(string path) =>
        !OperatingSystem.IsWindows()
        && (
            File.GetUnixFileMode(path)
            & (UnixFileMode.UserExecute | UnixFileMode.GroupExecute | UnixFileMode.OtherExecute)
        ) != 0;
}
