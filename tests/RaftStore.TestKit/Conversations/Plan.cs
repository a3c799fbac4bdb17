namespace RaftStore.TestKit.Conversations;

internal enum Protocol
{
    Http1,
    Http2,
    Grpc,
}

internal enum Credentials
{
    None,
    Invalid,
    User,
    Root,
}

/// <summary>Where a client stalls.</summary>
internal enum Stage
{
    /// <summary>In the first bytes below TLS: the handshake, or a record.</summary>
    Transport,

    /// <summary>In the first bytes above TLS: the preface, the headers, or a frame.</summary>
    Head,

    /// <summary>In the body's first few bytes, which are the prefix of a gRPC message.</summary>
    BodyStart,
    Body,

    /// <summary>After a whole message, but before the end of the body.</summary>
    BodyEnd,
    Response,
}

/// <summary>What a client does after its stall. In HTTP/1.1, those that only HTTP/2 has close the connection.</summary>
internal enum Ending
{
    Finish,
    EndBodyEarly,
    ResetStream,
    GoAway,
    HalfClose,
    Close,
    ResetConnection,
}

/// <summary>What a client requests, and how it misbehaves.</summary>
internal sealed record Plan
{
    /// <summary>How long a reactive client waits for the server, beyond its timeout.</summary>
    private const int MaxReactionMs = 5000;

    /// <summary>
    /// The server's timeouts, and who has them. One that several share is listed, and so chosen, several times.
    /// </summary>
    private static readonly int[] TimeoutsMs =
    [
        0, // None: the client races with the handler itself.
        100, // RequestRateLimiter.PeriodMs, WatchHub.RetryMs
        250, // LockService.RetryMs, WatchHub.MaxGatherMs
        400, // Two of MemoryPool.SweepInterval, and of RequestMemory.CheckInterval
        500, // WatchHub.CheckMs, LeaseService.QueryTimeoutMs
        1000, // RequestMemory.MaxWait
        1000, // ClientTls.IdleMs, ConnectionLimiter.MinIdleMs, Http2FrameCountingReader.PauseMs
        2000, // MemberProxy.Timeout, Authorizer.CatchUpTimeoutMs
        3000, // MemoryPool.StillSweeps
        5000, // RequestMemory.MaxSilentChecks, ServerApp.SlowestRate
        5000, // --request-timeout, ResponseMemory.Timeout
        10_000, // ServerApp.HeadersTimeout, HandshakeQueue.Timeout
        10_000, // MessageMemoryLimiter.PublicTimeout, SnapshotEndpoint.SlowestRate, WatchEndpoint.ProgressMs
        20_000, // ClientSocketOptions.StallTimeout
    ];

    /// <summary>Draws a plan.</summary>
    /// <param name="parent">A plan to inherit from; null for none.</param>
    /// <param name="variation">The probability that a property is drawn, and not inherited.</param>
    public Plan(Random random, Plan? parent = null, double variation = 1)
    {
        T Draw<T>(Func<Plan, T> property, params T[] choices) =>
            parent is null || random.NextDouble() < variation ? random.Pick(choices) : property(parent);

        Endpoint = Draw(plan => plan.Endpoint, Endpoints.Pick(random));
        PrefersHttp1 = Draw(plan => plan.PrefersHttp1, true, false, false);
        Credentials = Draw(
            plan => plan.Credentials,
            [.. Enum.GetValues<Credentials>(), Credentials.User, Credentials.Root]
        );
        Key = Draw(plan => plan.Key, random.Next(Endpoints.ValueBytes.Length));
        PayloadBytes = Draw(plan => plan.PayloadBytes, 0, 0, 100, 3000, 12_000, 40_000, 200_000, 1_000_000, 2_000_000);
        AnnouncesLength = Draw(plan => plan.AnnouncesLength, true, false);
        HasDeadline = Draw(plan => plan.HasDeadline, true, false, false, false);
        Requests = Draw(plan => plan.Requests, 1, 4, 30, 100, 250);
        Stage = Draw(
            plan => plan.Stage,
            [.. Enum.GetValues<Stage>(), Stage.Body, Stage.Body, Stage.Response, Stage.Response]
        );
        Position = Draw(plan => plan.Position, random.NextDouble());
        TimeoutMs = Draw(plan => plan.TimeoutMs, [.. TimeoutsMs, random.Next(7000)]);
        JitterMs = Draw(plan => plan.JitterMs, 0, 3, 10, 30, 300);
        IsReactive = Draw(plan => plan.IsReactive, true, false);
        Ending = Draw(
            plan => plan.Ending,
            [.. Enum.GetValues<Ending>(), Ending.Finish, Ending.ResetStream, Ending.ResetStream]
        );
        ReadBytes = Draw(
            plan => plan.ReadBytes,
            0,
            100_000,
            Connection.MaxBytes,
            Connection.MaxBytes,
            Connection.MaxBytes
        );
        WindowBytes = Draw(plan => plan.WindowBytes, 0, 100, Http2Frame.DefaultWindowBytes, Connection.MaxBytes);
        LingerMs = Draw(plan => plan.LingerMs, 0, 200, 200, random.Pick(TimeoutsMs));
    }

    public Endpoint Endpoint { get; }

    public bool PrefersHttp1 { get; }

    public Credentials Credentials { get; }

    /// <summary>The number of its key or lock. There are few, so that clients meet.</summary>
    public int Key { get; }

    /// <summary>The length of the value in its body, or else of padding.</summary>
    public int PayloadBytes { get; init; }

    /// <summary>Whether it sends Content-Length.</summary>
    public bool AnnouncesLength { get; }

    /// <summary>Whether it sends <see cref="TimeoutMs"/> as grpc-timeout.</summary>
    public bool HasDeadline { get; }

    /// <summary>The streams of a connection in HTTP/2.</summary>
    public int Requests { get; }

    public Stage Stage { get; }

    /// <summary>How far into its stage it stalls, from 0 to 1.</summary>
    public double Position { get; }

    /// <summary>The timeout that its stall aims at. Where a request can set a timeout, it sets this one.</summary>
    public int TimeoutMs { get; }

    public int JitterMs { get; }

    /// <summary>
    /// Whether it stalls until the server ends one of its requests, at about <see cref="TimeoutMs"/> or later. The
    /// timers of the other requests are then about to fire, so this hits them more exactly than any clock, even those
    /// that the table lacks.
    /// </summary>
    public bool IsReactive { get; }

    public Ending Ending { get; }

    /// <summary>How much it reads from its socket before it stops reading.</summary>
    public int ReadBytes { get; }

    /// <summary>The flow-control window of each response.</summary>
    public int WindowBytes { get; }

    /// <summary>How long it keeps the connection after its last action.</summary>
    public int LingerMs { get; }

    public bool UsesHttp1 => PrefersHttp1 && !Endpoint.IsGrpc;

    /// <summary>How long it stalls if the server does nothing, without the jitter.</summary>
    public int StallMs => IsReactive ? TimeoutMs + MaxReactionMs : TimeoutMs;

    public int DrawStallMs(Random random) => Math.Max(0, StallMs + random.Next(-JitterMs, JitterMs + 1));

    /// <summary>How much of a body it sends before it stalls; null if it does not stall in the body.</summary>
    public int? StallOffset(int bodyBytes) =>
        Stage switch
        {
            Stage.BodyStart => Math.Min(bodyBytes, (int)(Position * 10)),

            // Early in a long body, because that holds the node's memory at little cost to us.
            Stage.Body => (int)(Position * Math.Min(bodyBytes, 100_000)),
            Stage.BodyEnd => bodyBytes,
            _ => null,
        };
}

internal static class RandomChoices
{
    public static T Pick<T>(this Random random, params IReadOnlyList<T> choices) => choices[random.Next(choices.Count)];

    /// <summary>A generator for a concurrent task, so that its choices do not depend on scheduling.</summary>
    public static Random Fork(this Random random) => new(random.Next());
}
