using System.Runtime.CompilerServices;

namespace RaftStore.Server.Connections;

/// <summary>
/// Runs the steps of TLS handshakes on the thread pool, a few at a time. A step is the work that follows a read, about
/// a millisecond of CPU time. After a restart, thousands of clients connect at once. In the pool's own queue, they
/// would delay each lease renewal by seconds. Thread-safe.
/// </summary>
/// <remarks>
/// The oldest handshake goes first. In order of arrival, every handshake would begin before any ends, and all could
/// time out together. No step waits for the network, so a slow client holds up nobody.
/// </remarks>
/// <param name="maxThreads">How many steps may run at once.</param>
/// <param name="time">The clock.</param>
internal sealed class HandshakeQueue(int maxThreads, TimeProvider time) : IThreadPoolWorkItem
{
    /// <summary>How long a whole handshake may take.</summary>
    public static readonly TimeSpan Timeout = TimeSpan.FromSeconds(10);

    /// <summary>
    /// A step that has waited this long is dropped, because its handshake would probably time out after the work is
    /// done.
    /// </summary>
    public static readonly TimeSpan MaxWait = Timeout * 0.8;

    /// <summary>
    /// After this many steps, a thread queues behind the pool's other work. With fewer, a busy node would accept few
    /// connections.
    /// </summary>
    private const int StepsPerTurn = 8;

    private readonly Lock _gate = new();

    /// <summary>Holds at most one step for each connection.</summary>
    private readonly PriorityQueue<Action, long> _steps = new();

    private long _handshakes;
    private int _threads;

    /// <summary>Begins a handshake, which ranks behind all earlier ones.</summary>
    /// <param name="slot">
    /// The connection counts as busy while a step waits. Otherwise newer connections would evict it as idle, and at the
    /// limit of connections no handshake might end.
    /// </param>
    public Handshake Begin(ConnectionLimiter.ConnectionSlot slot) =>
        new(this, Interlocked.Increment(ref _handshakes), slot, time);

    /// <inheritdoc/>
    void IThreadPoolWorkItem.Execute()
    {
        for (int done = 0; done < StepsPerTurn; done++)
        {
            Action? step;
            lock (_gate)
            {
                if (!_steps.TryDequeue(out step, out _))
                {
                    _threads--;
                    return;
                }
            }

            step();
        }

        Offload.Resume(this);
    }

    private void Enqueue(Action step, long rank)
    {
        lock (_gate)
        {
            _steps.Enqueue(step, rank);
            if (_threads == maxThreads)
            {
                return;
            }

            _threads++;
        }

        Offload.Resume(this);
    }

    /// <summary>One connection's handshake. Await it before each step.</summary>
    internal sealed class Handshake(
        HandshakeQueue queue,
        long rank,
        ConnectionLimiter.ConnectionSlot slot,
        TimeProvider time
    ) : ICriticalNotifyCompletion
    {
        private long _queuedAt;

        /// <summary>Used by <c>await</c>.</summary>
        public bool IsCompleted => false;

        /// <summary>Used by <c>await</c>.</summary>
        public Handshake GetAwaiter() => this;

        /// <summary>Used by <c>await</c>.</summary>
        /// <exception cref="OperationCanceledException">
        /// The step has waited for more than <see cref="MaxWait"/>.
        /// </exception>
        public void GetResult()
        {
            slot.CountRequests(-1);
            if (time.GetElapsedTime(_queuedAt) > MaxWait)
            {
                throw new OperationCanceledException("Too many TLS handshakes are waiting.");
            }
        }

        /// <inheritdoc/>
        public void OnCompleted(Action continuation) => UnsafeOnCompleted(continuation);

        /// <inheritdoc/>
        public void UnsafeOnCompleted(Action continuation)
        {
            slot.CountRequests(1);
            _queuedAt = time.GetTimestamp();
            queue.Enqueue(continuation, rank);
        }
    }
}
