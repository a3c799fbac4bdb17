using System.ComponentModel;
using System.Diagnostics;
using RaftStore.Kvctl.LocalCluster;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.Check;

/// <summary>
/// Controls nodes through the user's script. It runs directly if it is executable, otherwise with bash, and gets the
/// node's address in an environment variable.
/// </summary>
internal sealed class NodeControlScript(string path) : INodeControl
{
    /// <summary>The errno for an executable script without a shebang line.</summary>
    private const int ExecFormatError = 8;

    /// <inheritdoc/>
    public async Task<NodeControlResult> RunAsync(string verb, CheckTargetNode node)
    {
        string called = $"{path} {verb} {node.Name}";
        try
        {
            using Process process = Start(verb, node);
            process.StandardInput.Close();
            Task<string> output = process.StandardOutput.ReadToEndAsync();
            string error = await process.StandardError.ReadToEndAsync();
            await output;
            await process.WaitForExitAsync();
            return NodeControlResult.Of(called, process.ExitCode, error);
        }
        catch (Win32Exception exception)
        {
            return new($"{called}: {TerminalEscaper.Line(exception.Message)}", DidNothing: true);
        }
    }

    private Process Start(string verb, CheckTargetNode node)
    {
        if (IsExecutable())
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
                Environment = { [ClusterContext.NodeAddressVariable] = node.Endpoint.Authority },
            }
        )!;

    private bool IsExecutable()
    {
        if (OperatingSystem.IsWindows())
        {
            return Path.GetExtension(path).ToLowerInvariant() is ".exe" or ".cmd" or ".bat";
        }

        const UnixFileMode AnyExecute =
            UnixFileMode.UserExecute | UnixFileMode.GroupExecute | UnixFileMode.OtherExecute;
        return (File.GetUnixFileMode(path) & AnyExecute) != 0;
    }
}
