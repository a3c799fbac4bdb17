namespace RaftStore.Client;

/// <summary>Downloads one snapshot from the first node that can send it.</summary>
internal sealed class SnapshotDownload(RaftStoreClientOptions options, ClusterIdGuard cluster, EndpointSet endpoints, string target)
{
    private const int BufferBytes = 256 << 10;

    /// <summary>Writes the snapshot to a stream.</summary>
    /// <exception cref="RaftStoreException">No node sent a snapshot in time, or the download failed midway and the stream holds a partial snapshot.</exception>
    public async Task<SnapshotResult> RunAsync(Stream stream, IProgress<long>? progress, CancellationToken caller)
    {
        using HttpResponseMessage message = await new StreamOpener(options, cluster, endpoints).BeginAsync(target, caller);
        Uri endpoint = new(message.RequestMessage!.RequestUri!.GetLeftPart(UriPartial.Authority));
        ApiResponse head = ApiResponse.HeadOf(message, endpoint);
        long revision = head.Number("RaftStore-Revision") ?? throw head.Malformed("without the header RaftStore-Revision");
        using var idleTimeout = CancellationTokenSource.CreateLinkedTokenSource(caller);
        idleTimeout.CancelAfter(options.Timeout);
        await using Stream content = await message.Content.ReadAsStreamAsync(idleTimeout.Token);
        byte[] buffer = new byte[BufferBytes];
        long lengthBytes = 0;
        for (int count; (count = await ReadAsync(content, buffer)) > 0;)
        {
            await stream.WriteAsync(buffer.AsMemory(0, count), caller);
            lengthBytes += count;
            progress?.Report(lengthBytes);
        }

        return new SnapshotResult(revision, lengthBytes, head.Header("RaftStore-Node"));

        // Only errors from reading the response are translated. Errors from the caller's stream pass through unchanged.
        async ValueTask<int> ReadAsync(Stream source, byte[] target)
        {
            try
            {
                idleTimeout.CancelAfter(options.Timeout);
                return await source.ReadAsync(target, idleTimeout.Token);
            }
            catch (Exception e) when (e is HttpRequestException or IOException || (e is OperationCanceledException && !caller.IsCancellationRequested))
            {
                string what = e is OperationCanceledException ? $"sent nothing for {options.Timeout.TotalSeconds:0.#} s" : "closed the connection";
                throw new RaftStoreException(Outcome.NotApplied, $"{endpoint.Authority} {what} after {lengthBytes} bytes of the snapshot",
                    e)
                { Detail = what, Endpoint = endpoint };
            }
        }
    }
}

/// <summary>A snapshot that was received completely. Use the snapshot's checksums to verify its contents.</summary>
/// <param name="Revision">The revision of the store in the snapshot.</param>
/// <param name="LengthBytes">How many bytes were written.</param>
/// <param name="Node">The name of the node that sent the snapshot, if the response includes it.</param>
public sealed record SnapshotResult(long Revision, long LengthBytes, string? Node);
