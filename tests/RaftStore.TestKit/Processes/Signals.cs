using System.ComponentModel;
using System.Runtime.InteropServices;

namespace RaftStore.TestKit.Processes;

/// <summary>Signals, which the BCL can receive but not send.</summary>
public static partial class Signals
{
    public const int Hangup = 1;
    public const int Interrupt = 2;
    public const int Kill = 9;
    public const int Terminate = 15;

    public static int Continue => OperatingSystem.IsLinux() ? 18 : 19;

    public static int Stop => OperatingSystem.IsLinux() ? 19 : 17;

    public static void Send(int processId, int signal)
    {
        Requires.Unix("it sends signals");
        if (SendSignal(processId, signal) != 0)
        {
            throw new Win32Exception(Marshal.GetLastPInvokeError());
        }
    }

    [LibraryImport("libc", EntryPoint = "kill", SetLastError = true)]
    private static partial int SendSignal(int processId, int signal);
}
