using RaftStore.Node.Watches;

namespace RaftStore.Services.Watches;

/// <summary>Reads the stream of a request that has only one watch, and waits for it.</summary>
internal sealed class WatchReader
{
    private readonly WatchStream _stream;
    private readonly WakeSignal _signal = new();

    /// <summary>Sets the listener of a stream. The caller still disposes of the stream.</summary>
    public WatchReader(WatchStream stream)
    {
        _stream = stream;
        stream.Listener = _signal;
    }

    /// <summary>
    /// Waits for changes. The messages count against the memory budget until the next call, so the caller must have
    /// dropped them by then.
    /// </summary>
    /// <param name="into">
    /// A list that is cleared, and receives the messages. It stays empty if the wait times out, or if the watch has
    /// ended (<see cref="WatchStream.ResumeAt"/>, <see cref="WatchStream.IsStalled"/>).
    /// </param>
    /// <exception cref="AccessDeniedException">The caller has lost permission to read the watched keys.</exception>
    public async ValueTask ReadAsync(List<WatchedRevision> into, TimeSpan timeout, CancellationToken cancellationToken)
    {
        // One burst must not leave an idle watch with a long, empty list.
        into.Clear();
        into.Capacity = 0;
        _stream.ReleaseMessages();

        LocalNode host = _stream.Owner.Host;
        long endMs = host.Clock.NowMs + (long)timeout.TotalMilliseconds;
        while (true)
        {
            _signal.Reset();
            await _stream.CatchUpAsync(into, Left(), cancellationToken);
            if (into.Count > 0 || _stream.ResumeAt > 0 || _stream.IsStalled || Left() == TimeSpan.Zero)
            {
                return;
            }

            using ITimer timer = host.Supervisor.StartTimer(
                Job.Request,
                _signal.Wake,
                Left(),
                Timeout.InfiniteTimeSpan
            );
            await _signal.WaitAsync(cancellationToken);
        }

        TimeSpan Left() => TimeSpan.FromMilliseconds(Math.Max(0, endMs - host.Clock.NowMs));
    }
}
