namespace RaftStore.Client;

/// <summary>Downloads one snapshot from the first node that can send it.</summary>
internal static class SnapshotDownload
{
    private const int BufferBytes = 256 << 10;

    /// <summary>Writes the snapshot to a stream.</summary>
    /// <exception cref="RaftStoreException">
    /// No node sent a snapshot in time, or the download failed midway and the stream holds a partial snapshot.
    /// </exception>
    public static async Task<SnapshotResult> RunAsync(
        RequestRunner runner,
        ApiRequest request,
        Stream stream,
        IProgress<long>? progress,
        CancellationToken caller
    )
    {
        ApiResponse head = await runner
            .RunAsync(request with { Stream = StreamKind.Snapshot }, caller)
            .ConfigureAwait(false);
        using ResponseStream content = head.Stream ?? throw head.ToException();
        long revision = head.Revision;
        byte[] buffer = new byte[BufferBytes];
        long lengthBytes = 0;
        for (int count; (count = await ReadAsync().ConfigureAwait(false)) > 0; )
        {
            await stream.WriteAsync(buffer.AsMemory(0, count), caller).ConfigureAwait(false);
            lengthBytes += count;
            progress?.Report(lengthBytes);
        }

        return new SnapshotResult(revision, lengthBytes, head.Header("RaftStore-Node"));

        // I/O errors from the response are wrapped in a RaftStoreException. Errors from the caller's stream pass
        // through unchanged.
        async ValueTask<int> ReadAsync()
        {
            try
            {
                return await content.ReadAsync(buffer, caller).ConfigureAwait(false);
            }
            catch (IOException e)
            {
                runner.ThrowIfInterrupted(caller);
                bool hasTimedOut = content.IsCancelled;
                RaftStoreErrorCode code = hasTimedOut ? RaftStoreErrorCode.Timeout : RaftStoreErrorCode.Unreachable;
                string what = hasTimedOut
                    ? $"sent nothing for {content.IdleTimeout.TotalSeconds:0.#} s"
                    : "closed the connection";
                string message = $"{head.Endpoint.Authority} {what} after {lengthBytes} bytes of the snapshot";
                throw new RaftStoreException(code, WriteOutcome.NotApplied, message, e.InnerException ?? e)
                {
                    Detail = what,
                    Endpoint = head.Endpoint,
                };
            }
        }
    }
}

/// <summary>A snapshot that was received completely. Use the snapshot's checksums to verify its contents.</summary>
/// <param name="Revision">The revision of the store in the snapshot.</param>
/// <param name="LengthBytes">How many bytes were written.</param>
/// <param name="Node">The name of the node that sent the snapshot, if the response includes it.</param>
public sealed record SnapshotResult(long Revision, long LengthBytes, string? Node);
