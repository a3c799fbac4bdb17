using RaftStore.Kvctl;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.EndToEnd.Tests.Harness;

/// <summary>
/// Runs <c>kvctl</c> in this process, with a long timeout. Tests of its signals use <see cref="ServerProcess"/>.
/// </summary>
internal static class InProcessKvctl
{
    /// <summary>Runs a command and waits for it to end.</summary>
    public static async Task<(int Code, string Output)> RunAsync(params string[] arguments)
    {
        using InProcessRun kvctl = Start(arguments);
        int code = await kvctl.ExitCodeAsync();
        return (code, kvctl.Output);
    }

    private static InProcessRun Start(string[] arguments) =>
        new(run =>
            CommandRunner.RunAsync(
                arguments,
                new CommandIo
                {
                    Input = Stream.Null,
                    Output = run.Stream,
                    Error = run.Writer,
                    Environment = name => name == "KVCTL_TIMEOUT" ? "40s" : null,
                },
                run.Stopping
            )
        );
}
