namespace RaftStore.TestKit.Processes;

/// <summary>Decides where a test's servers run: each in a process of its own, or all in the test's process.</summary>
public interface ILauncher
{
    /// <summary>Starts a server, and returns at once.</summary>
    /// <param name="arguments">The command line of <c>raftstore</c>.</param>
    IRunningProgram Start(IReadOnlyList<string> arguments);
}
