using System.Buffers;
using System.IO.Pipelines;
using System.Net;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;

namespace RaftStore.Simulation.Http;

/// <summary>
/// What Kestrel provides for one response. The client is never slow to read, so a flush does not wait.
/// </summary>
/// <param name="send">Receives the bytes of each flush. The first call also sends the status and the headers.</param>
/// <param name="abort">Resets the request's stream.</param>
internal sealed class ServerResponse(Action<ServerResponse, byte[]> send, Action abort)
    : HttpResponseFeature,
        IHttpResponseBodyFeature,
        IHttpRequestLifetimeFeature,
        IHttpRequestBodyDetectionFeature,
        IHttpResponseTrailersFeature
{
    private readonly Stack<Func<Task>> _completed = [];
    private bool _hasStarted;

    public override bool HasStarted => _hasStarted;

    public bool CanHaveBody { get; init; }

    public CancellationToken RequestAborted { get; set; }

    public IHeaderDictionary Trailers { get; set; } = new HeaderDictionary();

    public PipeWriter Writer => field ??= new BodyWriter(this);

    public Stream Stream => Writer.AsStream();

    /// <summary>The features of a request that gets this response.</summary>
    public FeatureCollection CreateFeatures(HttpRequestFeature head, IPAddress client)
    {
        FeatureCollection features = new();
        features.Set<IHttpRequestFeature>(head);
        features.Set<IHttpConnectionFeature>(new HttpConnectionFeature { RemoteIpAddress = client });
        features.Set<IHttpResponseFeature>(this);
        features.Set<IHttpResponseBodyFeature>(this);
        features.Set<IHttpRequestLifetimeFeature>(this);
        features.Set<IHttpRequestBodyDetectionFeature>(this);
        features.Set<IHttpResponseTrailersFeature>(this);
        return features;
    }

    public override void OnCompleted(Func<object, Task> callback, object state) =>
        _completed.Push(() => callback(state));

    public void Abort() => abort();

    public async Task StartAsync(CancellationToken cancellationToken = default) =>
        await Writer.FlushAsync(cancellationToken);

    /// <summary>Sends the rest of the response, and releases what the request has held.</summary>
    public async Task CompleteAsync()
    {
        await Writer.FlushAsync(CancellationToken.None);
        while (_completed.TryPop(out Func<Task>? callback))
        {
            await callback();
        }
    }

    public void DisableBuffering()
    {
        // Every flush is sent at once.
    }

    public Task SendFileAsync(string path, long offset, long? count, CancellationToken cancellationToken = default) =>
        throw new NotSupportedException();

    private void Send(byte[] bytes)
    {
        send(this, bytes);
        _hasStarted = true;
    }

    private sealed class BodyWriter(ServerResponse response) : PipeWriter
    {
        private readonly ArrayBufferWriter<byte> _buffer = new();

        public override bool CanGetUnflushedBytes => true;

        public override long UnflushedBytes => _buffer.WrittenCount;

        public override void Advance(int bytes) => _buffer.Advance(bytes);

        public override Memory<byte> GetMemory(int sizeHint = 0) => _buffer.GetMemory(sizeHint);

        public override Span<byte> GetSpan(int sizeHint = 0) => _buffer.GetSpan(sizeHint);

        public override ValueTask<FlushResult> FlushAsync(CancellationToken cancellationToken = default)
        {
            response.Send(_buffer.WrittenSpan.ToArray());
            _buffer.ResetWrittenCount();
            return new(
                new FlushResult(isCanceled: false, isCompleted: response.RequestAborted.IsCancellationRequested)
            );
        }

        public override void CancelPendingFlush() => throw new NotSupportedException();

        public override void Complete(Exception? exception = null) => throw new NotSupportedException();
    }
}
