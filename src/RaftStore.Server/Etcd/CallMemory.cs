using System.IO.Pipelines;
using Microsoft.AspNetCore.Http.Features;
using RaftStore.Etcd;
using RaftStore.Server.Service;

namespace RaftStore.Server.Etcd;

/// <summary>Limits the memory of calls whose clients are slow: long requests that have not arrived yet, and long answers that nobody has read yet. What does
/// not fit is refused.</summary>
internal sealed class CallMemory(long bytesMax)
{
    /// <summary>Less than this is not counted. The number of calls limits it.</summary>
    private const int FreeBytes = 4 << 10;

    /// <summary>A response is encoded into one array, which holds less than 2 GiB. The rest is for the encoding.</summary>
    private const long MaxResponseBytes = 3L << 29;

    private static readonly TimeSpan WatchPause = TimeSpan.FromMilliseconds(50);

    private static readonly TimeSpan PublicPatience = TimeSpan.FromSeconds(10);

    private static readonly Problem TooLongForPublic = new(ProblemType.ValueTooLarge, $"This request may have at most {FreeBytes} bytes.");

    private long _taken;

    /// <summary>For this process: an eighth of its memory.</summary>
    public static CallMemory OfProcess() => new(GC.GetGCMemoryInfo().TotalAvailableMemoryBytes / 8);

    /// <summary>Checks the length of a request that anybody may send.</summary>
    public static ValueTask<Problem?> CheckPublicAsync(long bytes) => new(bytes > FreeBytes ? TooLongForPublic : null);

    /// <summary>Counts a request while it arrives.</summary>
    /// <param name="isPublic">True if anybody may send it. Then it must be short and arrive soon, so that strangers take nothing of the shared memory.</param>
    public void Watch(HttpContext context, bool isPublic = false)
    {
        if (context.Features.Get<IHttpMaxRequestBodySizeFeature>() is { IsReadOnly: false } server)
        {
            // gRPC has a limit of its own, for each message.
            server.MaxRequestBodySize = null;
        }

        ArrivingRequest request = new(this, context.Request.BodyReader, isPublic ? new CancellationTokenSource(PublicPatience) : null);
        context.Features.Set<IRequestBodyPipeFeature>(request);
        context.Response.RegisterForDispose(request);
    }

    /// <summary>Counts an answer until the client has it.</summary>
    /// <param name="context">The request.</param>
    /// <param name="answer">The answer, which is not encoded yet.</param>
    /// <param name="copies">How often its keys and values are in memory until it is sent.</param>
    /// <exception cref="Grpc.Core.RpcException">There is no memory for it now.</exception>
    public T Count<T>(HttpContext context, T answer, int copies = 1)
    {
        long bytes = copies * SizeOf(answer);
        if (bytes > FreeBytes)
        {
            bool isTooLarge = bytes > Math.Min(2 * bytesMax, MaxResponseBytes);
            if (isTooLarge || !TryTake(bytes))
            {
                throw HasWritten(answer) ? EtcdErrors.ResponseDropped() : isTooLarge ? EtcdErrors.ResponseTooLarge() : EtcdErrors.TooManyRequests();
            }

            context.Response.RegisterForDispose(new Share(this, bytes));
        }

        return answer;
    }

    /// <summary>Waits until there is memory for changes of a watch. Give it back when the client has them.</summary>
    public async Task<IDisposable?> CountAsync(List<Event> changes, CancellationToken cancellationToken)
    {
        long bytes = changes.Sum(change => (long)change.Kv!.Value.Length + (change.PrevKv?.Value.Length ?? 0));
        while (bytes > FreeBytes && !TryTake(bytes))
        {
            await Task.Delay(WatchPause, cancellationToken);
        }

        return bytes > FreeBytes ? new Share(this, bytes) : null;
    }

    /// <summary>A plain refusal would tell the client that nothing has happened.</summary>
    private static bool HasWritten(object? response) => response is DeleteRangeResponse or PutResponse
        || (response is TxnResponse { Responses: { } parts }
            && parts.Exists(part => part.ResponsePut is not null || part.ResponseDeleteRange is not null || HasWritten(part.ResponseTxn)));

    private static long SizeOf<T>(T answer) => answer switch
    {
        RangeResponse { Kvs: { } items } => SizeOf(items),
        DeleteRangeResponse { PrevKvs: { } items } => SizeOf(items),
        PutResponse { PrevKv: { } item } => item.Key.Length + item.Value.Length,
        TxnResponse { Responses: { } parts } => parts.Sum(
            part => SizeOf(part.ResponseRange) + SizeOf(part.ResponseDeleteRange) + SizeOf(part.ResponsePut) + SizeOf(part.ResponseTxn)),
        LeaseTimeToLiveResponse { Keys: { } keys } => keys.Sum(key => (long)key.Length),
        LeaseLeasesResponse { Leases: { } leases } => (long)leases.Count * sizeof(long),
        _ => 0,
    };

    private static long SizeOf(List<KeyValue> items)
    {
        long bytes = 0;
        foreach (KeyValue item in items)
        {
            bytes += item.Key.Length + item.Value.Length;
        }

        return bytes;
    }

    private void Take(long bytes)
    {
        if (!TryTake(bytes))
        {
            throw EtcdErrors.TooManyRequests();
        }
    }

    private bool TryTake(long bytes)
    {
        // If nothing else needs memory, one call may be longer than the limit.
        long taken = Interlocked.Add(ref _taken, bytes);
        bool fits = taken <= bytesMax || taken == bytes;
        if (!fits)
        {
            GiveBack(bytes);
        }

        return fits;
    }

    private void GiveBack(long bytes) => Interlocked.Add(ref _taken, -bytes);

    private sealed class Share(CallMemory memory, long bytes) : IDisposable
    {
        public void Dispose() => memory.GiveBack(bytes);
    }

    /// <summary>The body of a request, which counts what is held of it.</summary>
    /// <param name="publicDeadline">Null unless anybody may send the request.</param>
    private sealed class ArrivingRequest(CallMemory memory, PipeReader body, CancellationTokenSource? publicDeadline)
        : PipeReader, IRequestBodyPipeFeature, IDisposable
    {
        private long _taken;

        public PipeReader Reader => this;

        public override async ValueTask<ReadResult> ReadAsync(CancellationToken cancellationToken = default)
        {
            ReadResult read = await body.ReadAsync(publicDeadline?.Token ?? cancellationToken);
            Hold(read.Buffer.Length);
            return read;
        }

        public override bool TryRead(out ReadResult result)
        {
            bool isThere = body.TryRead(out result);
            Hold(isThere ? result.Buffer.Length : 0);
            return isThere;
        }

        public override void AdvanceTo(SequencePosition consumed) => body.AdvanceTo(consumed);

        public override void AdvanceTo(SequencePosition consumed, SequencePosition examined) => body.AdvanceTo(consumed, examined);

        public override void CancelPendingRead() => body.CancelPendingRead();

        public override void Complete(Exception? exception = null) => body.Complete(exception);

        public void Dispose()
        {
            publicDeadline?.Dispose();
            memory.GiveBack(Interlocked.Exchange(ref _taken, 0));
        }

        private void Hold(long bytes)
        {
            long more = bytes - _taken;
            if (more > 0 && bytes > FreeBytes)
            {
                if (publicDeadline is not null)
                {
                    throw EtcdErrors.Of(TooLongForPublic);
                }

                memory.Take(more);
                _taken = bytes;
            }
        }
    }
}
