namespace RaftStore.Client;

/// <summary>
/// The body of a streamed response. A read fails if the node sends nothing for <see cref="IdleTimeout"/>, or if the
/// request is cancelled. The time between reads does not count, so the caller may be slow.
/// </summary>
internal sealed class ResponseStream(
    ClientContext context,
    CallAttempt attempt,
    HttpResponseMessage message,
    Stream body
) : SequentialStream(FileAccess.Read)
{
    public TimeSpan IdleTimeout { get; set; } = context.Options.Timeout;

    /// <summary>Whether the client ended the stream.</summary>
    public bool IsCancelled => attempt.IsCancellationRequested;

    /// <summary>
    /// Reads from the body. <paramref name="cancellationToken"/> is ignored, because the caller's token already cancels
    /// the whole attempt.
    /// </summary>
    /// <exception cref="IOException">The stream is broken or cancelled.</exception>
    public override async ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default)
    {
        attempt.Limit = context.Now + IdleTimeout;
        try
        {
            return await body.ReadAsync(buffer, attempt.Token).ConfigureAwait(false);
        }
        catch (Exception e) when (e is HttpRequestException or OperationCanceledException or ObjectDisposedException)
        {
            throw new IOException(e.Message, e);
        }
        finally
        {
            attempt.Limit = TimeSpan.MaxValue;
        }
    }

    protected override void Dispose(bool disposing)
    {
        message.Dispose();
        attempt.End();
        base.Dispose(disposing);
    }
}
