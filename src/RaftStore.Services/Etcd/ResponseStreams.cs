using Grpc.Core;

namespace RaftStore.Services.Etcd;

/// <summary>Writes to the streams that clients resume.</summary>
internal static class ResponseStreams
{
    /// <summary>
    /// Writes a message, unless the stream is ending. A write that has begun lasts until the client has read it, or has
    /// disconnected.
    /// </summary>
    /// <remarks>
    /// A cancelled write resets its stream with CANCEL, which etcd's clients take as final. A stream that
    /// ends between two messages can still report <c>Unavailable</c>.
    /// </remarks>
    public static Task WriteWholeAsync<T>(this IServerStreamWriter<T> stream, T message, CancellationToken ending)
    {
        ending.ThrowIfCancellationRequested();
        return stream.WriteAsync(message, CancellationToken.None);
    }
}
