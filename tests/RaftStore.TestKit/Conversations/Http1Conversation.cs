using System.Text;

namespace RaftStore.TestKit.Conversations;

/// <summary>What a client says on one connection. The two methods run concurrently.</summary>
internal interface IConversation
{
    Task TalkAsync(Random random);

    /// <summary>Reads responses until the connection closes.</summary>
    Task ListenAsync();
}

/// <summary>
/// Sends a request in HTTP/1.1 according to its plan. Sometimes a whole one comes first, because the server reuses its
/// objects.
/// </summary>
internal sealed class Http1Conversation(Connection connection, Request request, Oracle oracle) : IConversation
{
    private readonly Plan _plan = request.Plan;
    private readonly TaskCompletionSource _responded = new();

    private bool IsChunked => !_plan.AnnouncesLength && request.Body.Length > 0;

    public async Task TalkAsync(Random random)
    {
        if (random.Next(4) == 0)
        {
            await SendHeadAsync();
            await SendBodyAsync(request.Body, ends: true);
        }

        int? offset = _plan.StallOffset(request.Body.Length);
        await SendHeadAsync();
        await SendBodyAsync(request.Body.AsMemory(0, offset ?? request.Body.Length), ends: offset is null);
        await connection.PauseAsync(_plan.DrawStallMs(random), _plan.IsReactive ? _responded.Task : null);
        if (_plan.Ending == Ending.EndBodyEarly && IsChunked)
        {
            await SendBodyAsync(default, ends: true);
            return;
        }

        await connection.EndAsync(_plan.Ending);
        if (_plan.Ending == Ending.Finish && offset is { } sent)
        {
            await SendBodyAsync(request.Body.AsMemory(sent), ends: true);
        }
    }

    public async Task ListenAsync()
    {
        byte[] buffer = new byte[16 << 10];
        long receivedBytes = 0;
        while (true)
        {
            await connection.WaitToReadAsync(receivedBytes);
            int length = await connection.Stream.ReadAtLeastAsync(buffer, 1, cancellationToken: connection.Closed);
            receivedBytes += length;
            _responded.TrySetResult();

            // No body contains a status line, so there is no need to parse. One that is split between two reads is
            // missed.
            ReadOnlySpan<byte> bytes = buffer.AsSpan(0, length);
            oracle.Observe(
                Protocol.Http1,
                _plan,
                isOk: bytes.IndexOf("HTTP/1.1 200"u8) >= 0,
                isInternalError: bytes.IndexOf("HTTP/1.1 500"u8) >= 0
            );
        }
    }

    private Task SendHeadAsync()
    {
        oracle.CountRequest();
        string headers = string.Concat(request.Headers.Select(header => $"{header.Name}: {header.Value}\r\n"));
        if (IsChunked)
        {
            headers += "transfer-encoding: chunked\r\n";
        }

        return connection.SendAsync(
            Encoding.ASCII.GetBytes(
                $"{_plan.Endpoint.Method} {request.Target} HTTP/1.1\r\nhost: localhost\r\n{headers}\r\n"
            )
        );
    }

    private async Task SendBodyAsync(ReadOnlyMemory<byte> part, bool ends)
    {
        if (IsChunked && !part.IsEmpty)
        {
            part = (byte[])[.. Encoding.ASCII.GetBytes($"{part.Length:x}\r\n"), .. part.Span, .. "\r\n"u8];
        }

        await connection.SendAsync(part);
        if (IsChunked && ends)
        {
            await connection.SendAsync("0\r\n\r\n"u8.ToArray());
        }
    }
}
