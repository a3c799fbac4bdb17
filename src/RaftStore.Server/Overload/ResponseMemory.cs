using RaftStore.Cluster.Overload;
using RaftStore.Kv.Mvcc;
using RaftStore.Server.Requests;
using RaftStore.Services.Overload;

namespace RaftStore.Server.Overload;

/// <summary>
/// Reserves memory for long responses of either API, so that they take turns. A reservation lasts until its request
/// ends.
/// </summary>
/// <remarks>
/// What a handler writes without one is still charged, by <see cref="ConnectionMemory"/>, but it can no longer wait.
/// </remarks>
internal static class ResponseMemory
{
    /// <summary>
    /// How many bytes of a long response are copied out of the store at a time. A chunk may be larger if it holds a
    /// single long item.
    /// </summary>
    public const int ChunkBytes = 64 << 10;

    /// <summary>The number of bytes between flushes, which is half of Kestrel's response buffer.</summary>
    private const int SendBytes = 32 << 10;

    /// <summary>About the length of an item's field names and numbers in JSON.</summary>
    private const int ItemOverheadBytes = 100;

    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(5);

    private static readonly Problem TooLarge = new(
        ProblemType.RangeTooLarge,
        "The response does not fit into this node's memory budget (--max-memory). Read in pages, in the order of keys."
    );

    private static readonly Problem NoMemory = new(
        ProblemType.Overloaded,
        "This node's memory budget for responses is in use (--max-memory). Try again, with fewer long reads at once."
    );

    /// <summary>Reserves memory for a response before the response is built, and waits if necessary.</summary>
    /// <returns>Null, or the error to respond with.</returns>
    public static async ValueTask<Problem?> HoldResponseAsync(this HttpContext context, long bytes)
    {
        if (bytes == 0)
        {
            return null;
        }

        // A transaction reserves for each of its ranges. With a permit for each, it would end up waiting for its own
        // memory.
        ConnectionMemory memory = ApiRequest.Of(context).Memory;
        MemoryPermit permit = PermitOf(context);
        long totalBytes = permit.Bytes + bytes;

        // The memory may be held by this connection's earlier responses. So a wait that has timed out is repeated if
        // the client has read one of them meanwhile: this response's turn will come.
        long releases = -1;
        while (releases != memory.Releases)
        {
            releases = memory.Releases;
            if (await permit.GrowToAsync(totalBytes, Timeout, context.RequestAborted))
            {
                return null;
            }
        }

        return Refuse(context, totalBytes);
    }

    /// <summary>
    /// Charges already allocated response memory to the budget. If the budget is exhausted, the request fails at once,
    /// because waiting would keep the allocated memory in use.
    /// </summary>
    /// <returns>Null, or the error to respond with.</returns>
    public static Problem? HoldResponseOrRefuse(this HttpContext context, long bytes)
    {
        // The largest transaction leaves the smallest node no room for a second permit, and is applied by now.
        bytes -= context.Features.Get<RequestMemory>()?.PartsBytes ?? 0;
        if (bytes <= 0)
        {
            return null;
        }

        MemoryPermit permit = PermitOf(context);
        return permit.TryGrowTo(permit.Bytes + bytes, mayEvict: true) ? null : Refuse(context, permit.Bytes + bytes);
    }

    /// <summary>
    /// The memory to reserve for streaming items over the HTTP API: one item, and the bytes between two flushes. It is
    /// 0 for a short response.
    /// </summary>
    public static long BytesFor(int longestItemBytes, int items)
    {
        long responseBytes = (long)items * (longestItemBytes + ItemOverheadBytes);
        return responseBytes <= MemoryBudget.FreeBytes ? 0 : longestItemBytes + Math.Min(responseBytes, ChunkBytes);
    }

    /// <summary>
    /// Measures the page that a cursor will return, without copying values. Resets the cursor afterwards.
    /// </summary>
    /// <param name="maxBytes">
    /// The limit for the keys and values together. The page always includes its first item, even if that item alone
    /// exceeds the size limit.
    /// </param>
    public static async ValueTask<PageBounds> MeasureAsync(
        this RangeCursor cursor,
        HttpContext context,
        long maxBytes = long.MaxValue
    )
    {
        int items = 0;
        int longest = 0;
        long bytes = 0;
        int lastKeyBytes = 0;
        byte[] lastKey = [];
        bool isWhole = await cursor.VisitAsync(context.NextTimeSlice, (in KvItemSpan item) =>
        {
            bytes += item.Length;
            if (bytes > maxBytes && items > 0)
            {
                return false;
            }

            items++;
            longest = Math.Max(longest, item.Length);

            // Any item may be the last, and its span is valid only during this call. So copy each key, into one buffer.
            lastKeyBytes = item.Key.Length;
            if (lastKey.Length < lastKeyBytes)
            {
                lastKey = new byte[2 * lastKeyBytes];
            }

            item.Key.CopyTo(lastKey);
            return true;
        });
        PageBounds extent = new(items, longest, lastKey.AsMemory(0, lastKeyBytes), More: !isWhole || cursor.More);
        cursor.Reset();
        return extent;
    }

    /// <summary>Flushes once enough bytes are buffered, and waits if the client is slow to read.</summary>
    /// <returns>False if the client has disconnected.</returns>
    public static ValueTask<bool> SendAsync(this PipeWriter writer) =>
        writer.UnflushedBytes < SendBytes ? ValueTask.FromResult(true) : FlushAsync(writer);

    /// <summary>
    /// Like <see cref="SendAsync(PipeWriter)"/>, but yields to other requests after each flush (fair queuing). Call it
    /// after each item.
    /// </summary>
    /// <exception cref="AccessDeniedException">The caller has lost its access since the response began.</exception>
    public static ValueTask<bool> SendAndYieldAsync(this HttpResponse response)
    {
        // A long item flushes by itself, so the client may have made us wait even if nothing is left to flush.
        if (response.HasStarted)
        {
            response.HttpContext.Features.Get<ApiRequest>()?.DemandAccess();
        }

        return response.BodyWriter.UnflushedBytes < SendBytes
            ? ValueTask.FromResult(true)
            : FlushAndYieldAsync(response);
    }

    /// <inheritdoc cref="FairQueuing.NextTimeSlice(in ServiceCallContext)"/>
    public static ScanTimeSlice NextTimeSlice(this HttpContext context) =>
        context.Features.Get<ApiRequest>() is { Fairness: { } fairness }
            ? fairness.NextTimeSlice(context.ScanCall())
            : default;

    /// <summary>The context for a call that may read for long, and so must end when the client leaves.</summary>
    public static ServiceCallContext ScanCall(this HttpContext context) =>
        ApiRequest.Of(context).Call with
        {
            Aborted = context.RequestAborted,
        };

    /// <summary>
    /// Waits for the request's turn (fair queuing) before a large JSON body is parsed. Parsing a large body is
    /// CPU-intensive, so it takes turns with other expensive work, such as long range scans.
    /// </summary>
    /// <returns>Null, or the error to respond with.</returns>
    public static ValueTask<Problem?> WaitToParseAsync(this ApiRequest request, int bodyBytes) =>
        bodyBytes > ChunkBytes && request.Fairness is { } fairness
            ? fairness.FirstTimeSliceAsync(request.Call)
            : default;

    private static async ValueTask<bool> FlushAndYieldAsync(HttpResponse response)
    {
        bool isOpen = await FlushAsync(response.BodyWriter);
        await response.HttpContext.NextTimeSlice();
        return isOpen;
    }

    private static async ValueTask<bool> FlushAsync(PipeWriter writer) => !(await writer.FlushAsync()).IsCompleted;

    private static Problem Refuse(HttpContext context, long bytes) =>
        bytes > ApiRequest.Of(context).Memory.MaxPermitBytes ? TooLarge : NoMemory;

    /// <summary>The permit of a request's response. It is released when the request ends.</summary>
    private static MemoryPermit PermitOf(HttpContext context)
    {
        if (context.Features.Get<MemoryPermit>() is not { } permit)
        {
            permit = ApiRequest.Of(context).Memory.NewPermit(MemoryUse.Response);
            context.Response.RegisterForDispose(permit);
            context.Features.Set(permit);
        }

        return permit;
    }
}

/// <summary>The size of the page that a cursor will return.</summary>
/// <param name="Items">The number of items.</param>
/// <param name="LongestBytes">The length of the longest item's key and value, in bytes.</param>
/// <param name="LastKey">The last item's key.</param>
/// <param name="More">True if the range has more items.</param>
internal readonly record struct PageBounds(int Items, int LongestBytes, ReadOnlyMemory<byte> LastKey, bool More);
