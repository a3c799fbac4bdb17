using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.Locks;

/// <summary>
/// The descendants of a lock's command whose parents have ended, such as daemons. On Linux, this process becomes their
/// parent in place of init, so that it can find them. Thread-safe.
/// </summary>
internal sealed partial class Orphans
{
    /// <summary>PR_SET_CHILD_SUBREAPER.</summary>
    private const int SetSubreaper = 36;

    /// <summary>WNOHANG.</summary>
    private const int NoHang = 1;

    /// <summary>
    /// The children that are no orphans: the command, which .NET reaps, and those from before the shell ran kvctl, such
    /// as the reader in <c>&gt; &gt;(tee log)</c>.
    /// </summary>
    private readonly List<int> _others = [.. Children()];

    /// <summary>A child's id cannot be reused until it is reaped, so a signal never hits another process.</summary>
    private readonly Lock _reaping = new();

    private bool _isReapDue;

    /// <summary>Adopts the orphans of every child that this process starts from now on.</summary>
    public Orphans() => _ = Control(SetSubreaper, 1);

    /// <summary>Reaps each orphan that ends, until the result is disposed.</summary>
    public IDisposable StartReaping(int command)
    {
        _others.Add(command);
#pragma warning disable CA1416 // Only Linux creates this class.
        return PosixSignalRegistration.Create(PosixSignal.SIGCHLD, _ =>
        {
            // One search serves all signals before it. A search for each would tie up the threads that renew the lock.
            if (!Interlocked.Exchange(ref _isReapDue, true))
            {
                Reap();
            }
        });
#pragma warning restore CA1416
    }

    /// <summary>The ids of the orphans, including those that have ended and are not reaped yet.</summary>
    public IEnumerable<int> Find() => Children().Except(_others);

    /// <summary>Reaps the orphans that have ended, and returns the others.</summary>
    public int[] Reap()
    {
        lock (_reaping)
        {
            _isReapDue = false;
            return [.. Find().Where(id => Wait(id, status: 0, NoHang) == 0)];
        }
    }

    /// <summary>Kills the orphans and their descendants, except for those that this user may not signal.</summary>
    /// <remarks>
    /// The children of a killed orphan become orphans, so this repeats until a round finds none. A process that forks
    /// and exits during a round cannot hide its child, because it is still found as a zombie.
    /// </remarks>
    public void Kill()
    {
        lock (_reaping)
        {
            while (Find().Where(id => ProcessSignals.Send(id, ProcessSignals.Kill) == 0).ToList() is [_, ..] killed)
            {
                killed.ForEach(id => _ = Wait(id, status: 0, options: 0));
            }
        }
    }

    /// <summary>Lazy and newest first, so that a signal reaches even a process that only forks and exits.</summary>
    private static IEnumerable<int> Children() =>
        Directory
            .GetDirectories("/proc")
            .Reverse()
            .Where(directory => ChildProcess.ReadParentId(directory) == $"{Environment.ProcessId}")
            .Select(directory => int.Parse(Path.GetFileName(directory)));

    [LibraryImport("libc", EntryPoint = "prctl")]
    private static partial int Control(int option, nint value);

    [LibraryImport("libc", EntryPoint = "waitpid")]
    private static partial int Wait(int processId, nint status, int options);
}
