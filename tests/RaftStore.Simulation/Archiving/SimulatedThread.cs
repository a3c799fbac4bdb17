using System.Runtime.ExceptionServices;
using RaftStore.Services.Backup;
using RaftStore.Simulation.Time;

namespace RaftStore.Simulation.Archiving;

/// <summary>
/// A real thread that runs strictly in turn with the simulator. An event resumes it, and lasts until the thread waits
/// again. So blocking code runs in virtual time, and a seed replays exactly.
/// </summary>
/// <param name="clock">Schedules the turns.</param>
internal sealed class SimulatedThread(VirtualTimeProvider clock) : BlockingThread, IDisposable
{
    private static readonly Task Never = new TaskCompletionSource().Task;

    private readonly SemaphoreSlim _ownTurn = new(0),
        _simulatorsTurn = new(0);
    private Thread? _thread;
    private Task? _awaited;
    private ExceptionDispatchInfo? _failure;

    // A wait may have two events, for its task and its timeout. The first one increments this number, which cancels the
    // second.
    private long _turn;

    /// <summary>True once the process has ended. From then on every wait throws, which unwinds the thread.</summary>
    public bool HasEnded { get; private set; }

    /// <summary>True from the start until the real thread has exited.</summary>
    public bool IsAlive => _thread?.IsAlive == true;

    public override void Start(Supervisor supervisor, Action run)
    {
        _thread = new Thread(() => Run(run)) { IsBackground = true };
        _thread.UnsafeStart();
        ResumeAfter(delayUs: 1);
    }

    public override bool Wait(Task task, TimeSpan timeout)
    {
        ObjectDisposedException.ThrowIf(HasEnded, this);
        if (!task.IsCompleted)
        {
            _awaited = task;
            if (timeout != Timeout.InfiniteTimeSpan)
            {
                ResumeAfter((long)timeout.TotalMicroseconds);
            }

            _simulatorsTurn.Release();
            _ownTurn.Wait();
            ObjectDisposedException.ThrowIf(HasEnded, this);
        }

        return task.IsCompleted;
    }

    /// <summary>Blocks for some virtual milliseconds. Call this method only on the thread.</summary>
    public void Block(long durationMs) => Wait(Never, TimeSpan.FromMilliseconds(durationMs));

    /// <summary>
    /// Resumes the thread if its task has ended. A continuation could not do that, because it may run on the thread
    /// pool.
    /// </summary>
    public void Poll()
    {
        if (_awaited is { IsCompleted: true })
        {
            _awaited = null;
            ResumeAfter(delayUs: 1);
        }
    }

    /// <summary>Unwinds the thread, and returns when it has exited.</summary>
    public void Dispose()
    {
        HasEnded = true;
        _ownTurn.Release();
        _thread?.Join();
        _ownTurn.Dispose();
        _simulatorsTurn.Dispose();
    }

    private void ResumeAfter(long delayUs)
    {
        long turn = _turn;
        clock.After(delayUs, () =>
        {
            if (turn == _turn)
            {
                (_turn, _awaited) = (turn + 1, null);
                _ownTurn.Release();
                _simulatorsTurn.Wait();
                _failure?.Throw();
            }
        });
    }

    private void Run(Action run)
    {
        _ownTurn.Wait();
        try
        {
            ObjectDisposedException.ThrowIf(HasEnded, this);
            run();
        }
        catch (Exception failure)
        {
            // The event that resumed the thread throws this. After the end of the process, there is no such event.
            _failure = ExceptionDispatchInfo.Capture(failure);
        }

        _simulatorsTurn.Release();
    }
}
