using Grpc.Core;
using Microsoft.AspNetCore.Http.Features;

namespace RaftStore.Server.Api.Etcd;

/// <summary>Writes the responses of a gRPC stream, one at a time.</summary>
/// <param name="deadline">The call's timeout, which cancels any write.</param>
internal sealed class GrpcResponseWriter<T>(HttpContext context, CancellationToken deadline) : IServerStreamWriter<T>
    where T : class, new()
{
    /// <summary>HTTP/2's CANCEL (RFC 9113 §7).</summary>
    private const int Cancel = 8;

    /// <inheritdoc/>
    public WriteOptions? WriteOptions { get; set; }

    /// <inheritdoc/>
    public Task WriteAsync(T message) => WriteAsync(message, CancellationToken.None);

    /// <summary>Writes a message, and waits while the client does not read.</summary>
    /// <param name="cancellationToken">
    /// Ends that wait. Half a message cannot be taken back, so it resets the stream.
    /// </param>
    /// <exception cref="OperationCanceledException">The write was cancelled, or the client has left.</exception>
    public async Task WriteAsync(T message, CancellationToken cancellationToken)
    {
        cancellationToken.ThrowIfCancellationRequested();
        HttpResponse response = context.Response;
        if (!response.HasStarted)
        {
            response.ContentType = EtcdErrorFormat.GrpcMediaType;
            await response.StartAsync(CancellationToken.None);
        }

        GrpcFrame.Write(response.BodyWriter, message);
        if (WriteOptions?.Flags.HasFlag(WriteFlags.BufferHint) == true)
        {
            return;
        }

        ValueTask<FlushResult> flushing = response.BodyWriter.FlushAsync(CancellationToken.None);
        try
        {
            FlushResult flushed = flushing.IsCompleted
                ? await flushing
                : await flushing.AsTask().WaitAsync(cancellationToken).WaitAsync(deadline);
            if (flushed.IsCompleted)
            {
                throw new OperationCanceledException();
            }
        }
        catch (OperationCanceledException)
            when (cancellationToken.IsCancellationRequested || deadline.IsCancellationRequested)
        {
            context.Features.GetRequiredFeature<IHttpResetFeature>().Reset(Cancel);
            throw;
        }
    }
}
