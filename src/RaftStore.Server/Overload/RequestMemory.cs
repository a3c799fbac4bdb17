using System.Diagnostics.CodeAnalysis;
using RaftStore.Cluster.Limits;

namespace RaftStore.Server.Overload;

/// <summary>
/// The memory of one long request of either API. It is charged to the request's connection until the request ends.
/// </summary>
[SuppressMessage(
    "Design",
    "CA1001",
    Justification = "The token source has no timer, and an eviction may still cancel it after the request has ended."
)]
internal sealed class RequestMemory(MemoryLimiter requests, HttpContext context) : IEvictable
{
    public static readonly Problem NoMemory = new(
        ProblemType.Overloaded,
        "This node's memory budget for requests is in use (--max-memory). Try again."
    );

    private static readonly Problem TooSlow = new(
        ProblemType.Overloaded,
        "This request arrived too slowly while others needed the node's memory (--max-memory). Try again."
    );

    /// <summary>
    /// How long a request waits for memory. That is long enough to evict stalled requests. A longer wait would hold up
    /// the other streams of an HTTP/2 connection, which share one flow-control window.
    /// </summary>
    private static readonly TimeSpan MaxWait = TimeSpan.FromSeconds(1);

    private readonly CancellationTokenSource _aborted = new();
    private MemoryLimiter.Permit? _permit;

    /// <inheritdoc/>
    public long SentBytes { get; set; }

    /// <inheritdoc/>
    public bool WaitsForClient { get; set; }

    /// <summary>The error to respond with if the request was aborted; otherwise null.</summary>
    public Problem? AbortReason { get; private set; }

    /// <summary>Cancelled once there is an <see cref="AbortReason"/>. Pass it to every read of the body.</summary>
    public CancellationToken Aborted => _aborted.Token;

    /// <summary>Raises the request's memory to the given size, if there is capacity now.</summary>
    public bool TryHold(long bytes) =>
        _permit?.TryGrowTo(bytes) ?? Keep(requests.TryAcquire(ResponseMemoryLimiter.OwnerOf(context), bytes, this));

    /// <summary>
    /// Raises the request's memory to the given size. Only a request without memory waits, so that requests never wait
    /// for each other.
    /// </summary>
    public async ValueTask<bool> HoldAsync(long bytes) =>
        bytes <= requests.MaxPermitBytes
        && (
            _permit?.TryGrowTo(bytes)
            ?? Keep(
                await requests.AcquireAsync(
                    ResponseMemoryLimiter.OwnerOf(context),
                    bytes,
                    this,
                    MaxWait,
                    context.RequestAborted
                )
            )
        );

    /// <summary>Releases the memory before the request ends.</summary>
    public void Release() => _permit?.ShrinkTo(0);

    /// <inheritdoc/>
    public void Evict() => Abort(TooSlow);

    /// <summary>Ends the wait for the rest of the body. Does nothing if the body has arrived.</summary>
    /// <remarks>
    /// Timers call this, so it must not touch the request. Kestrel's reader throws once its client has left, and later
    /// serves another.
    /// </remarks>
    public void Abort(Problem reason)
    {
        if (WaitsForClient)
        {
            AbortReason = reason;
            _aborted.Cancel();
        }
    }

    private bool Keep(MemoryLimiter.Permit? permit)
    {
        _permit = permit;
        if (permit is not null)
        {
            context.Response.RegisterForDispose(permit);
        }

        return permit is not null;
    }
}
