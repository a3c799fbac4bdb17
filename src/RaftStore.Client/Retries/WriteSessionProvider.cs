namespace RaftStore.Client;

/// <summary>
/// Opens the client's <see cref="WriteSession"/> at its first write, and a new one after a long pause or a refusal. The
/// server refuses a session that was revoked, or that belongs to another account because the credentials have changed.
/// </summary>
/// <remarks>Thread-safe.</remarks>
internal sealed class WriteSessionProvider(ClientContext context, RequestRunner runner)
{
    /// <summary>How long to wait before requesting a session again after the server has refused one.</summary>
    private static readonly TimeSpan RefusalTime = TimeSpan.FromSeconds(5);

    /// <summary>
    /// How long disposal waits for the session to end. A session that is left behind only costs a little memory, until
    /// it expires.
    /// </summary>
    private static readonly TimeSpan CloseTimeout = TimeSpan.FromMilliseconds(500);

    /// <summary>
    /// A session expires after 10 minutes without a write. The client replaces an idle session before it expires,
    /// because a write cannot be retried in an expired session.
    /// </summary>
    private static readonly TimeSpan MaxIdleTime = TimeSpan.FromMinutes(9);

    /// <summary>
    /// The maximum number of random idempotency keys to use. Writes use random keys while the server refuses to open a
    /// session. The server stores each write's result for 10 minutes, and the result counts towards the quota. If a
    /// user deletes keys to free space, the stored results of those deletions must not fill the space again. The server
    /// can also store only a limited number of idempotency keys.
    /// </summary>
    private const int MaxSpareKeys = 256;

    private readonly object _gate = new();

    /// <summary>The latest request for a session, running or finished.</summary>
    private Task<WriteSession?>? _opening;

    private volatile WriteSession? _current;
    private TimeSpan _refusedUntil;
    private long _spareKeys;

    /// <summary>The open session; null if there is none.</summary>
    public WriteSession? Current =>
        _current is { } session && context.Now - session.RenewedAt < MaxIdleTime ? session : null;

    /// <summary>Returns the session. Concurrent callers share one request to open the session.</summary>
    /// <param name="isShared">
    /// True if this call shares an earlier caller's request for a session. A shared request may time out before this
    /// call's own deadline.
    /// </param>
    /// <returns>
    /// Null if the server refuses the session, because the store is full or the account has too many leases.
    /// </returns>
    public Task<WriteSession?> OpenAsync(out bool isShared)
    {
        lock (_gate)
        {
            // The latest request is shared while it runs, while its session is open, and for a while after a refusal.
            isShared = _opening is { IsCompleted: false } || Current is not null || context.Now < _refusedUntil;
            if (!isShared)
            {
                _opening = ClientRuntime.Run(RequestAsync);
            }

            return _opening!;
        }
    }

    /// <summary>
    /// Returns a random idempotency key for a write that has no session. Returns null once <see cref="MaxSpareKeys"/>
    /// keys have been used. A write without an idempotency key is not retried if its outcome is unknown.
    /// </summary>
    public string? TakeSpareKey() =>
        Interlocked.Increment(ref _spareKeys) <= MaxSpareKeys ? ClientRuntime.UniqueHex(digits: 32) : null;

    /// <summary>Stops using a session that the server has refused.</summary>
    public void Forget(WriteSession session)
    {
        lock (_gate)
        {
            if (_current == session)
            {
                _current = null;
            }
        }
    }

    /// <summary>Makes the next write open a new session.</summary>
    public void Reset() => _current = null;

    public async Task CloseAsync()
    {
        if (_current is { } session && runner.Endpoints.State == RaftStoreConnectionState.Connected)
        {
            using CancellationTokenSource limit = new(CloseTimeout, ClientRuntime.SystemClock);
            Task revoking = runner
                .RunAsync(LeaseClient.Release(session.Id) with { IsBackground = true }, limit.Token)
                .AsTask();
            await revoking.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    private async Task<WriteSession?> RequestAsync()
    {
        // This request is safe to retry, because opening an extra session is harmless.
        ApiRequest request = new()
        {
            Operation = "session",
            Method = HttpMethod.Post,
            Target = "/v1/sessions",
            PrefersLeader = true,
        };
        ApiResponse response = await runner
            .RunAsync(request with { Lane = CallLane.Housekeeping }, CancellationToken.None)
            .ConfigureAwait(false);
        if (response.Code != RaftStoreErrorCode.QuotaReached)
        {
            Interlocked.Exchange(ref _spareKeys, 0);
            return _current = new WriteSession(response.Read(ApiJson.Default.LeaseInfo).Id) { RenewedAt = context.Now };
        }

        ClientLog.NoSession(context.Log, response.Problem.Detail);
        lock (_gate)
        {
            _refusedUntil = context.Now + RefusalTime;
        }

        return null;
    }
}
