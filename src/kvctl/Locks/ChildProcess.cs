using System.Diagnostics;
using System.Runtime.InteropServices;

namespace RaftStore.Kvctl.Locks;

/// <summary>Runs another program, and lets it clean up before it must end.</summary>
internal static class ChildProcess
{
    /// <summary>The exit code after a signal is this plus its number.</summary>
    private const int EndedBySignal = 128;

    /// <summary>How long a program may take to end after Ctrl-C, which a terminal also sends to it.</summary>
    private static readonly TimeSpan TimeToEnd = TimeSpan.FromSeconds(20);

    /// <summary>How long it may take after it has been told to end.</summary>
    private static readonly TimeSpan TimeToCleanUp = TimeSpan.FromSeconds(5);

    /// <summary>Ctrl-C ends a shell before kvctl can look for its children, so it looks this often.</summary>
    private static readonly TimeSpan NotePeriod = TimeSpan.FromMilliseconds(500);

    private static readonly TimeSpan LookPeriod = TimeSpan.FromMilliseconds(50);

    /// <summary>Waits until a program ends. If it is told to end, so are the processes that it has started.</summary>
    /// <param name="interrupted">Cancelled by Ctrl-C, or when kvctl is told to end.</param>
    /// <param name="lost">Cancelled when the program must not go on.</param>
    /// <returns>Its exit code; null if it had to end because of <paramref name="lost"/>.</returns>
    public static async Task<int?> WaitAsync(Process process, CancellationToken interrupted, CancellationToken lost)
    {
        ProcessTree tree = new(process);
        using PosixSignalRegistration terminated = PosixSignalRegistration.Create(PosixSignal.SIGTERM, _ => tree.Terminate());
        using var end = CancellationTokenSource.CreateLinkedTokenSource(interrupted, lost);
        Task ending = process.WaitForExitAsync(end.Token);
        while (await Task.WhenAny(ending, Task.Delay(NotePeriod, CancellationToken.None)) != ending)
        {
            tree.NoteChildren();
        }

        // A program that ends by itself may leave a daemon behind on purpose.
        if ((!end.IsCancellationRequested && process.ExitCode < EndedBySignal) || await HasEndedAsync(tree, TimeToEnd, lost))
        {
            return process.ExitCode;
        }

        tree.Terminate();
        if (!await HasEndedAsync(tree, TimeToCleanUp, CancellationToken.None))
        {
            tree.Kill();
            await process.WaitForExitAsync(CancellationToken.None);
        }

        return lost.IsCancellationRequested ? null : process.ExitCode;
    }

    private static async Task<bool> HasEndedAsync(ProcessTree tree, TimeSpan patience, CancellationToken end)
    {
        for (var waited = Stopwatch.StartNew(); tree.IsRunning; await Task.Delay(LookPeriod, CancellationToken.None))
        {
            if (end.IsCancellationRequested || waited.Elapsed >= patience)
            {
                return false;
            }
        }

        return true;
    }
}
