using System.Diagnostics.CodeAnalysis;
using RaftStore.Cluster.Overload;
using RaftStore.Server.Requests;
using RaftStore.Services.Overload;

namespace RaftStore.Server.Overload;

/// <summary>
/// The memory of one long request of either API. It is charged to the request's connection until the request ends.
/// </summary>
/// <remarks>
/// It also ends a body that stalls. That is for the case of a client that sends a value without its last bytes:
/// Kestrel's minimum data rate is an average from the start, and would let it hold a megabyte for 15 minutes.
/// </remarks>
internal sealed class RequestMemory : IDisposable
{
    public static readonly Problem NoMemory = new(
        ProblemType.Overloaded,
        "This node's memory budget for requests is in use (--max-memory). Try again."
    );

    /// <summary>
    /// The bytes allocated for one comparison or operation, from decoding to the response. On the wire, a comparison or
    /// operation can be as short as two bytes.
    /// </summary>
    private const int PartBytes = 512;

    /// <summary>A full branch, as many comparisons, and a short other branch.</summary>
    public const int AdmittedParts = (2 * KvTransaction.MaxOperations) + 128;

    /// <summary>A body makes progress in steps of this size, so that a trickle cannot keep its memory.</summary>
    private const int StepBytes = 4 << 10;

    /// <summary>A body has stalled after this many checks without progress, which take 5 s.</summary>
    private const int MaxSilentChecks = 25;

    /// <summary>The same, if the client's other requests wait for memory. They cannot wait long.</summary>
    private const int MaxSilentChecksIfWanted = 2;

    private static readonly TimeSpan CheckInterval = TimeSpan.FromMilliseconds(200);

    /// <summary>
    /// How long a request waits for memory. A longer wait would hold up the other streams of an HTTP/2 connection,
    /// which share one flow-control window.
    /// </summary>
    private static readonly TimeSpan MaxWait = TimeSpan.FromSeconds(1);

    private static readonly Problem TimedOut = new(
        ProblemType.RequestTimeout,
        $"The body stopped arriving: less than {StepBytes} bytes came in 5 s."
    );

    private readonly HttpContext _context;
    private readonly ConnectionMemory _connection;
    private readonly MemoryPermit _permit;

    [SuppressMessage("Usage", "CA2213", Justification = "It has no timer, and a last check may still cancel it.")]
    private readonly CancellationTokenSource _stalled = new();

    private ITimer? _checker;
    private long _nextStepBytes;
    private int _silentChecks;
    private volatile bool _isReading;

    public RequestMemory(HttpContext context)
    {
        _context = context;
        _connection = ApiRequest.Of(context).Memory;
        _permit = _connection.NewPermit(MemoryUse.Request);
        context.Response.RegisterForDispose(this);
        context.Features.Set(this);
    }

    /// <summary>The error to respond with if the body has stalled; otherwise null.</summary>
    public Problem? Stall { get; private set; }

    /// <summary>What the request holds for a transaction's parts, which includes their responses.</summary>
    public long PartsBytes { get; set; }

    /// <summary>
    /// The memory of a request's body. A second permit would have to leave room for the connection's other requests,
    /// which the smallest node does not have.
    /// </summary>
    public static RequestMemory Of(HttpContext context) => context.Features.Get<RequestMemory>() ?? new(context);

    /// <summary>
    /// The memory to hold for a transaction's comparisons and operations. Even the smallest node must admit a full
    /// branch with as many comparisons, so those take at most what is left of the largest permit, and then run alone.
    /// </summary>
    /// <param name="roomBytes">The largest permit, less the message.</param>
    /// <param name="objectsPerPart">How many of the counted objects one part may have.</param>
    public static long BytesForParts(long objects, long roomBytes, int objectsPerPart = 1) =>
        objects <= AdmittedParts * objectsPerPart ? Math.Clamp(roomBytes, 0, objects * PartBytes) : objects * PartBytes;

    /// <summary>Adds the memory of a transaction's parts to that of its body.</summary>
    public ValueTask<bool> HoldPartsAsync(int parts)
    {
        PartsBytes = BytesForParts(Math.Min(parts, AdmittedParts), _connection.MaxPermitBytes - _permit.Bytes);
        return HoldAsync(_permit.Bytes + PartsBytes);
    }

    /// <summary>Raises the request's memory to the given size, if there is room now.</summary>
    public bool TryHold(long bytes) => _permit.TryGrowTo(bytes, mayEvict: true);

    /// <summary>
    /// Raises the request's memory to the given size. Only a request without memory waits, so that requests never wait
    /// for each other.
    /// </summary>
    public ValueTask<bool> HoldAsync(long bytes) =>
        _permit.Bytes > 0 ? new(TryHold(bytes)) : _permit.GrowToAsync(bytes, MaxWait, _context.RequestAborted);

    /// <summary>
    /// Waits for room to copy a complete message, and keeps it until the response begins. A request that may wait for a
    /// lock takes none, because it would keep it for too long.
    /// </summary>
    /// <returns>Null, or the error to respond with.</returns>
    public static async ValueTask<Problem?> WaitToCopyAsync(HttpContext context, long messageBytes)
    {
        if (
            messageBytes < CopyLimiter.UnitBytes
            || ApiRequest.Of(context) is not { Copies: { } copies, Policy.IsLongRunning: false }
        )
        {
            return null;
        }

        if (await copies.EnterAsync(messageBytes) is not { } room)
        {
            return NoMemory;
        }

        context.Response.RegisterForDispose(room);
        context.Response.OnStarting(async () => room.Dispose());
        return null;
    }

    /// <summary>Begins a wait for more of the body. Call <see cref="EndRead"/> afterwards.</summary>
    /// <param name="arrivedBytes">The length of the body so far.</param>
    /// <returns>The token for the read. It is cancelled once there is a <see cref="Stall"/>.</returns>
    public CancellationToken BeginRead(long arrivedBytes)
    {
        if (arrivedBytes >= _nextStepBytes)
        {
            _nextStepBytes = arrivedBytes + StepBytes;
            Volatile.Write(ref _silentChecks, 0);
        }

        _isReading = true;
        _checker ??= _connection.Supervisor.StartTimer(Job.Request, Check, CheckInterval, CheckInterval);
        return _stalled.Token;
    }

    public void EndRead() => _isReading = false;

    /// <summary>Releases the memory. A stream may use this object again for its next message.</summary>
    public void Dispose()
    {
        _checker?.Dispose();
        _checker = null;
        _nextStepBytes = 0;
        _permit.Dispose();
    }

    /// <summary>
    /// Runs on a timer, so it must not touch the request. Kestrel's reader throws once its client has left, and later
    /// serves another.
    /// </summary>
    private void Check()
    {
        int silentChecks = _isReading ? Interlocked.Increment(ref _silentChecks) : 0;
        bool isTimedOut = silentChecks >= MaxSilentChecks;
        if (isTimedOut || (silentChecks >= MaxSilentChecksIfWanted && _connection.IsClientWaiting))
        {
            Stall = isTimedOut ? TimedOut : NoMemory;
            _stalled.Cancel();
        }
    }
}
