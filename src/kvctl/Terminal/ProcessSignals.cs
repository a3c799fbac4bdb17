namespace RaftStore.Kvctl.Terminal;

/// <summary>Sends POSIX signals to other processes.</summary>
internal static partial class ProcessSignals
{
    public const int Kill = 9;
    public const int Terminate = 15;

    // macOS numbers these signals as BSD does.
    public static int Stop => OperatingSystem.IsLinux() ? 19 : 17;

    public static int Continue => OperatingSystem.IsLinux() ? 18 : 19;

    /// <returns>0 if the signal was sent. The process may have just ended, or belong to another user.</returns>
    [LibraryImport("libc", EntryPoint = "kill")]
    public static partial int Send(int processId, int signal);
}
