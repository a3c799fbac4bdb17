using RaftStore.Kvctl;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Cluster.Tests.Harness;

/// <summary>Runs <c>kvctl</c> in this process, with a long timeout. Tests of its signals use <see cref="ServerProcess"/>.</summary>
internal static class InProcessKvctl
{
    /// <summary>Starts a command, and returns at once.</summary>
    public static IRunningProgram Start(params string[] arguments) => new InProcessRun(run => CommandRunner.RunAsync(
        arguments,
        new CommandIo { Input = Stream.Null, Output = run.Stream, Error = run.Writer, Environment = name => name == "KVCTL_TIMEOUT" ? "40s" : null },
        run.Stopping));

    /// <summary>Runs a command and waits for it to end.</summary>
    public static async Task<(int Code, string Output)> RunAsync(params string[] arguments)
    {
        using IRunningProgram kvctl = Start(arguments);
        int code = await kvctl.ExitCodeAsync();
        return (code, kvctl.Output);
    }
}
