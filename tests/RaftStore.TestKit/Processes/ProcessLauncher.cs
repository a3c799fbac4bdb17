namespace RaftStore.TestKit.Processes;

/// <summary>
/// Starts each server as a process, which a test can pause, trace, limit, and kill without any cleanup.
/// </summary>
public sealed class ProcessLauncher : ILauncher
{
    public IRunningProgram Start(IReadOnlyList<string> arguments) => ServerProcess.Start(arguments);
}
