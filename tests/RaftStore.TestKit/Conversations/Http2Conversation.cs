using System.Buffers.Binary;
using System.Collections.Concurrent;
using System.Net.Security;

namespace RaftStore.TestKit.Conversations;

/// <summary>
/// Opens many streams of HTTP/2, and each follows the plan of its request. It obeys flow control, or the server would
/// just hang up.
/// </summary>
/// <param name="requests">Each stream sends one of them. The first one's plan also governs the connection.</param>
internal sealed class Http2Conversation(Connection connection, Request[] requests, Oracle oracle) : IConversation
{
    // Entries of HPACK's static table.
    private const byte Status200 = 0x88;
    private const byte Status500 = 0x8E;

    /// <summary>A stream that ends sooner was refused or served, and has not timed out.</summary>
    private const int MinReactionMs = 80;

    private readonly ConcurrentDictionary<int, Exchange> _streams = [];
    private readonly TaskCompletionSource _timedOut = new();
    private readonly Lock _windows = new();
    private TaskCompletionSource _windowsChanged = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private long _connectionWindow = Http2Frame.DefaultWindowBytes;
    private long _initialWindow = Http2Frame.DefaultWindowBytes;

    public async Task TalkAsync(Random random)
    {
        Plan plan = requests[0].Plan;
        byte[] preface =
        [
            .. Http2Frame.Preface,
            .. Http2Frame.InitialWindow(plan.WindowBytes),
            .. Http2Frame.WindowUpdate(0, Connection.MaxBytes),
        ];
        await connection.SendAsync(preface);
        List<Task> running = [];
        try
        {
            for (int index = 0; index < plan.Requests; index++)
            {
                Exchange stream = new((2 * index) + 1, random.Pick<Request>(requests));
                await OpenAsync(stream);
                running.Add(
                    Connection.UntilClosedAsync(FollowPlanAsync(stream, stream.Request.Plan.DrawStallMs(random)))
                );
            }
        }
        finally
        {
            await Task.WhenAll(running);
        }
    }

    public async Task ListenAsync()
    {
        long receivedBytes = 0;
        while (true)
        {
            await connection.WaitToReadAsync(receivedBytes);
            Http2Frame frame = await Http2Frame.ReadAsync(connection.Stream, connection.Closed);
            receivedBytes += frame.Payload.Length;
            Exchange? stream = _streams.GetValueOrDefault(frame.Stream);
            if (frame is { Type: Http2FrameType.Settings, Flags: not Http2Frame.Ack })
            {
                UpdateWindows(frame, stream);
                await connection.SendAsync(Http2Frame.SettingsAck());
            }
            else if (frame.Type == Http2FrameType.WindowUpdate)
            {
                UpdateWindows(frame, stream);
            }
            else if (stream is not null)
            {
                Observe(frame, stream);
            }
        }
    }

    private Task OpenAsync(Exchange stream)
    {
        oracle.CountRequest();
        _streams[stream.Id] = stream;
        Request request = stream.Request;
        (string, string)[] headers =
        [
            (":method", request.Plan.Endpoint.Method),
            (":scheme", connection.Stream is SslStream ? "https" : "http"),
            (":path", request.Target),
            (":authority", "localhost"),
            .. request.Headers,
        ];
        stream.IsSendingOver = request.Body.Length == 0 && request.Plan.Stage != Stage.BodyEnd;
        return connection.SendAsync(Http2Frame.Headers(stream.Id, headers, ends: stream.IsSendingOver));
    }

    private async Task FollowPlanAsync(Exchange stream, int stallMs)
    {
        Plan plan = stream.Request.Plan;
        int bodyBytes = stream.Request.Body.Length;
        int? offset = plan.StallOffset(bodyBytes);

        // The stall begins now, like most of the server's timers, and ends on time even if flow control holds up the
        // body.
        Task stall = connection.PauseAsync(stallMs, plan.IsReactive ? _timedOut.Task : null);
        await SendBodyAsync(stream, offset ?? bodyBytes, ends: offset is null, giveUp: stall);
        await stall;
        switch (plan.Ending)
        {
            case Ending.Finish:
                await connection.EndAsync(Ending.Finish);
                await connection.SendAsync(Http2Frame.WindowUpdate(stream.Id, Connection.MaxBytes));
                await SendBodyAsync(stream, bodyBytes, ends: true, giveUp: connection.PauseAsync(1000));
                break;
            case Ending.EndBodyEarly:
                await SendBodyAsync(stream, stream.SentBytes, ends: true, giveUp: stall);
                break;
            case Ending.ResetStream:
                await connection.SendAsync(Http2Frame.Cancel(stream.Id));
                break;
            case Ending.GoAway:
                await connection.SendAsync(Http2Frame.GoAway());
                break;
            default:
                await connection.EndAsync(plan.Ending);
                break;
        }
    }

    private async Task SendBodyAsync(Exchange stream, int upTo, bool ends, Task giveUp)
    {
        while (stream.SentBytes < upTo && !stream.IsSendingOver)
        {
            int length = TakeWindow(stream, upTo - stream.SentBytes, out Task changed);
            if (length > 0)
            {
                await connection.SendAsync(
                    Http2Frame.Data(stream.Id, stream.Request.Body.AsSpan(stream.SentBytes, length), ends: false)
                );
                stream.SentBytes += length;
            }
            else if (await Task.WhenAny(giveUp, changed) == giveUp)
            {
                return;
            }
        }

        if (ends && !stream.IsSendingOver)
        {
            stream.IsSendingOver = true;
            await connection.SendAsync(Http2Frame.Data(stream.Id, [], ends: true));
        }
    }

    /// <summary>Returns how much the stream may send now.</summary>
    /// <param name="changed">Completes when that may be more.</param>
    private int TakeWindow(Exchange stream, int wantedBytes, out Task changed)
    {
        lock (_windows)
        {
            changed = _windowsChanged.Task;
            if (!connection.HasBudget)
            {
                return 0;
            }

            long window = Math.Min(_connectionWindow, _initialWindow + stream.GrantedBytes - stream.SentBytes);
            int length = (int)Math.Clamp(window, 0, Math.Min(wantedBytes, Http2Frame.MaxPayloadBytes));
            _connectionWindow -= length;
            return length;
        }
    }

    private void UpdateWindows(Http2Frame frame, Exchange? stream)
    {
        lock (_windows)
        {
            if (frame.Type == Http2FrameType.Settings)
            {
                _initialWindow = frame.InitialWindowBytes;
            }
            else if (stream is null)
            {
                _connectionWindow += BinaryPrimitives.ReadInt32BigEndian(frame.Payload);
            }
            else
            {
                stream.GrantedBytes += BinaryPrimitives.ReadInt32BigEndian(frame.Payload);
            }

            _windowsChanged.SetResult();
            _windowsChanged = new(TaskCreationOptions.RunContinuationsAsynchronously);
        }
    }

    private void Observe(Http2Frame frame, Exchange stream)
    {
        if (frame.Type == Http2FrameType.Reset)
        {
            stream.IsSendingOver = true;
        }

        long ageMs = Environment.TickCount64 - stream.OpenedMs;
        if (frame.Type != Http2FrameType.Data && ageMs >= Math.Max(MinReactionMs, 0.9 * stream.Request.Plan.TimeoutMs))
        {
            _timedOut.TrySetResult();
        }

        if (frame.Type != Http2FrameType.Headers)
        {
            return;
        }

        // The server does not compress headers, so they need no decoder. The status comes first.
        ReadOnlySpan<byte> fields = frame.Payload;
        Plan plan = stream.Request.Plan;
        if (plan.Endpoint.IsGrpc)
        {
            // The code INTERNAL alone proves nothing: gRPC prescribes it for a truncated message too.
            bool isInternalError = fields is [Status500, ..] || fields.IndexOf("Unexpected error"u8) >= 0;
            oracle.Observe(Protocol.Grpc, plan, isOk: fields.IndexOf("grpc-status\u00010"u8) >= 0, isInternalError);
        }
        else
        {
            oracle.Observe(
                Protocol.Http2,
                plan,
                isOk: fields is [Status200, ..],
                isInternalError: fields is [Status500, ..]
            );
        }
    }

    /// <summary>The state of one stream.</summary>
    private sealed record Exchange(int Id, Request Request)
    {
        public long OpenedMs { get; } = Environment.TickCount64;

        public int SentBytes { get; set; }

        public long GrantedBytes { get; set; }

        public bool IsSendingOver { get; set; }
    }
}
