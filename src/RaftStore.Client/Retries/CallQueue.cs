namespace RaftStore.Client;

/// <summary>
/// Limits how many calls of one <see cref="CallLane"/> run at a time. Further calls wait in the order of their arrival.
/// </summary>
/// <remarks>
/// Thread-safe. A waiting call has no node and no sequence number yet, so its wait cannot count against a node. A
/// running call keeps its slot during its retries, so a retry takes the place of a new request instead of adding to the
/// load.
/// </remarks>
/// <param name="maxCalls">The limit over HTTP/2.</param>
internal sealed class CallQueue(ClientContext context, AttemptTimeoutMonitor monitor, int maxCalls)
{
    /// <summary>
    /// The limit is divided by this unless HTTP/2 is known to work. Over HTTP/1.1, each running call needs its own
    /// connection. On a new HTTP/2 connection, the HTTP handler assumes a limit of 100 streams, and opens a second
    /// connection for more.
    /// </summary>
    private const int SlowStartDivisor = 8;

    /// <summary>
    /// The limit of the running calls' bodies together. They share one flow-control window, so more would only delay
    /// each of them.
    /// </summary>
    private const int MaxBodyBytes = 4 << 20;

    /// <summary>
    /// A call waits for at most this many times its timeout. This bounds the queue if calls keep arriving faster than
    /// the cluster serves them.
    /// </summary>
    private const int MaxWaitTimeouts = 6;

    /// <summary>A waiting call gives up when only its timeout divided by this is left.</summary>
    private const int GiveUpDivisor = 8;

    /// <summary>
    /// After this long without a response, the connection may have been closed, so the queue starts slowly again.
    /// </summary>
    private static readonly TimeSpan IdleTime = TimeSpan.FromSeconds(30);

    private readonly Queue<Waiter> _waiters = [];
    private int _calls;
    private long _bodyBytes;
    private bool _isMultiplexed;
    private TimeSpan _servedAt;
    private string? _failure;

    /// <summary>
    /// Takes a slot, which the caller must return with <see cref="Leave"/>. While the calls ahead get responses, the
    /// wait does not count towards the call's timeout: <see cref="ClientCall.Deadline"/> moves.
    /// </summary>
    /// <returns>False if the call timed out or was interrupted. It then has no slot.</returns>
    public ValueTask<bool> EnterAsync(ClientCall call)
    {
        Waiter waiter;
        lock (_waiters)
        {
            int bodyBytes = call.Request.Body.Length;
            if (_waiters.Count == 0 && HasRoomFor(bodyBytes))
            {
                _calls++;
                _bodyBytes += bodyBytes;
                return new(true);
            }

            waiter = new Waiter(bodyBytes);
            _waiters.Enqueue(waiter);
        }

        return new(WaitAsync(call, waiter));
    }

    /// <param name="response">The call's final response; null if the call failed.</param>
    public void Leave(ClientCall call, ApiResponse? response)
    {
        lock (_waiters)
        {
            _calls--;
            _bodyBytes -= call.Request.Body.Length;
            if (response is not null)
            {
                _isMultiplexed = response.IsMultiplexed;
                _servedAt = context.Now;
                _failure = null;
            }

            // Admit waiting calls while there is room. A completed waiter has given up, and is only removed.
            while (_waiters.TryPeek(out Waiter? next) && (next.Task.IsCompleted || HasRoomFor(next.BodyBytes)))
            {
                if (_waiters.Dequeue().TrySetResult(true))
                {
                    _calls++;
                    _bodyBytes += next.BodyBytes;
                }
            }
        }
    }

    /// <summary>Records why a running call's attempt failed, for the errors of the calls that wait behind it.</summary>
    public void NoteFailure(string failure)
    {
        lock (_waiters)
        {
            _failure = failure;
        }
    }

    /// <summary>Creates the exception for a call that timed out in the queue.</summary>
    public RaftStoreException TimedOut()
    {
        lock (_waiters)
        {
            string detail =
                $"The request was not sent, because earlier requests did not finish in time: {_failure ?? "the cluster responds too slowly"}";
            return new RaftStoreException(RaftStoreErrorCode.Timeout, WriteOutcome.NotApplied, detail)
            {
                Detail = detail,
            };
        }
    }

    private bool HasRoomFor(int bodyBytes)
    {
        // A single call may always run, however large its body is.
        if (_calls == 0)
        {
            return true;
        }

        if (_bodyBytes + bodyBytes > MaxBodyBytes)
        {
            return false;
        }

        // The full limit applies only after a recent response over HTTP/2.
        return _calls < maxCalls / SlowStartDivisor
            || (_calls < maxCalls && _isMultiplexed && context.Now - _servedAt < IdleTime);
    }

    private async Task<bool> WaitAsync(ClientCall call, Waiter waiter)
    {
        TimeSpan queuedAt = context.Now;
        TimeSpan timeout = call.Deadline - queuedAt;
        while (!waiter.Task.IsCompleted)
        {
            // Give up a little early. A write that is sent just before its deadline would only end with an unknown
            // outcome.
            TimeSpan limit = call.Deadline - (timeout / GiveUpDivisor);
            if (context.Now >= limit || call.Caller.IsCancellationRequested || monitor.HasEnded(call))
            {
                waiter.TrySetResult(false);
                break;
            }

            // This attempt sends nothing. Its token ends the wait at the limit, on cancellation, or on disposal.
            CallAttempt wait = monitor.Begin(call, node: null, limit);
            await ((Task)waiter.Task.OnPool().WaitAsync(wait.Token)).ConfigureAwait(
                ConfigureAwaitOptions.SuppressThrowing
            );
            wait.End();
            lock (_waiters)
            {
                // The timeout restarts whenever a call ahead gets its response.
                TimeSpan restartedAt = ClientContext.Max(queuedAt, _servedAt);
                TimeSpan lastRestart = queuedAt + (timeout * (MaxWaitTimeouts - 1));
                call.Deadline = ClientContext.Min(restartedAt, lastRestart) + timeout;
            }
        }

        return await waiter.Task.ConfigureAwait(false);
    }

    /// <summary>
    /// Completes with true when the call gets its slot. A call that has given up stays in the queue until it is first.
    /// </summary>
    private sealed class Waiter(int bodyBytes)
        : TaskCompletionSource<bool>(TaskCreationOptions.RunContinuationsAsynchronously)
    {
        public int BodyBytes => bodyBytes;
    }
}
