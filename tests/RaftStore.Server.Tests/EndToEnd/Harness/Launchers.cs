namespace RaftStore.EndToEnd.Tests.Harness;

/// <summary>The launcher of the tests that pass with either one.</summary>
internal static class Launchers
{
    /// <summary>
    /// Starts the program in the variable <c>RAFTSTORE</c>, such as the native build. Without one, it starts servers in
    /// this process.
    /// </summary>
    public static ILauncher Any { get; } =
        ServerProgram.Command is [_] ? new ProcessLauncher() : new InProcessLauncher();
}
