using RaftStore.Node;

namespace RaftStore.Cluster.Faults;

/// <summary>
/// Runs actions after a delay, on its own thread. Actions that are due at the same time run in the order in which they
/// were added.
/// </summary>
internal sealed class DelayedActionQueue : IDisposable
{
    /// <summary>
    /// The capacity in bytes. A full queue drops new actions, as a full network buffer drops packets.
    /// </summary>
    public const long MaxBytes = 64 << 20;

    private readonly object _gate = new();
    private readonly PriorityQueue<(Action Action, int Bytes), (long DueMs, long Number)> _waiting = new();
    private readonly Thread _thread;
    private long _nextNumber;
    private long _bytes;
    private bool _isStopped;

    public DelayedActionQueue(Supervisor supervisor) =>
        _thread = supervisor.StartThread(Job.FaultInjection, "raftstore-delays", Run);

    /// <summary>Schedules an action.</summary>
    /// <param name="delayMs">The delay in milliseconds.</param>
    /// <param name="bytes">The memory that the action holds while it waits.</param>
    /// <param name="action">The action; it must not block.</param>
    /// <returns>False if the queue is full.</returns>
    public bool TryAdd(int delayMs, int bytes, Action action)
    {
        lock (_gate)
        {
            if (_isStopped || _bytes + bytes > MaxBytes)
            {
                return false;
            }

            _bytes += bytes;
            _waiting.Enqueue((action, bytes), (NodeClock.SystemMs + delayMs, _nextNumber++));
            Monitor.Pulse(_gate);
            return true;
        }
    }

    /// <summary>Ends the thread. Waiting actions never run.</summary>
    public void Dispose()
    {
        lock (_gate)
        {
            _isStopped = true;
            Monitor.Pulse(_gate);
        }

        _thread.Join();
    }

    private void Run()
    {
        while (Take() is { } action)
        {
            action();
        }
    }

    /// <summary>Waits for the next action that is due. Returns null once the queue is disposed of.</summary>
    private Action? Take()
    {
        lock (_gate)
        {
            while (!_isStopped)
            {
                if (!_waiting.TryPeek(out (Action Action, int Bytes) next, out (long DueMs, long Number) at))
                {
                    Monitor.Wait(_gate);
                    continue;
                }

                long leftMs = at.DueMs - NodeClock.SystemMs;
                if (leftMs > 0)
                {
                    Monitor.Wait(_gate, (int)leftMs);
                    continue;
                }

                _waiting.Dequeue();
                _bytes -= next.Bytes;
                return next.Action;
            }

            return null;
        }
    }
}
