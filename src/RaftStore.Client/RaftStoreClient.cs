using System.Text.Json;

namespace RaftStore.Client;

/// <inheritdoc cref="IRaftStoreClient"/>
public sealed class RaftStoreClient : IRaftStoreClient
{
    private readonly ClientContext _context;
    private readonly RequestRunner _runner;
    private readonly GetBatcher _gets;
    private readonly LeaseKeeper _keeper;

    // WithMessage makes a copy with other values for these.
    private HistoryClient _history;
    private Lazy<Task> _closing;
    private string? _message;

    /// <summary>
    /// Creates a client from a connection string; see <see cref="RaftStoreClientOptions.Parse"/>. The client does not
    /// connect until the first call.
    /// </summary>
    /// <exception cref="ArgumentException">The connection string is invalid.</exception>
    public RaftStoreClient(string connectionString)
        : this(RaftStoreClientOptions.Parse(connectionString)) { }

    /// <summary>Creates a client. The client does not connect until the first call.</summary>
    /// <exception cref="ArgumentException">An option is invalid.</exception>
    public RaftStoreClient(RaftStoreClientOptions options)
    {
        ArgumentNullException.ThrowIfNull(options);
        options = options.Clone();
        options.Validate();
        _context = new ClientContext(options);
        _runner = new RequestRunner(_context);

        // Call each handler separately, so that one handler's exception does not keep the event from the others.
        _runner.Endpoints.StateChanged += change =>
            StateChanged
                ?.GetInvocationList()
                .Cast<EventHandler<RaftStoreStateChangedEventArgs>>()
                .ToList()
                .ForEach(handler => _context.RunCallback(nameof(StateChanged), () => handler(this, change)));
        _gets = new GetBatcher(_context, _runner, (key, timeout, caller) =>
            SendGetAsync(key, options: null, timeout, caller)
        );
        _keeper = new LeaseKeeper(_context, _runner);
        _runner.Restores.Superseded += _keeper.LoseAll;
        _history = new HistoryClient(_context, _runner);
        _closing = new Lazy<Task>(CloseAsync);
        Leases = new LeaseClient(_runner, _keeper, _context.Options.Fence);
        Locks = new LockClient(_context, _runner, _keeper);
        Elections = new ElectionClient(this);
        Members = new MembersClient(_runner);
        Auth = new AuthClient(_runner);
        Maintenance = new MaintenanceClient(_runner);
        Faults = new FaultsClient(_runner);
    }

    /// <inheritdoc/>
    public event EventHandler<RaftStoreStateChangedEventArgs>? StateChanged;

    /// <inheritdoc/>
    public RaftStoreConnectionState State => _runner.Endpoints.State;

    /// <inheritdoc/>
    public RaftStoreSerializer Serializer => _context.Options.Serializer;

    /// <inheritdoc/>
    public ClusterPosition? Cluster => _context.Cluster.Position;

    /// <inheritdoc/>
    public ILockClient Locks { get; }

    /// <inheritdoc/>
    public ILeaseClient Leases { get; private set; }

    /// <inheritdoc/>
    public IElectionClient Elections { get; }

    /// <inheritdoc/>
    public IHistoryClient History => _history;

    /// <inheritdoc cref="HistoryClient.CountAsync"/>
    internal Task<DiffCounts> CountDifferencesAsync(
        KeyRange range,
        (long From, long To) revisions,
        ReadConsistency consistency,
        CancellationToken cancellationToken
    ) => _history.CountAsync(range, revisions, consistency, cancellationToken);

    /// <inheritdoc cref="RaftStoreClientExtensions.WithMessage"/>
    public RaftStoreClient WithMessage(string? message)
    {
        var copy = (RaftStoreClient)MemberwiseClone();
        copy._message = message;
        copy._history = new HistoryClient(_context, _runner, message);
        copy.Leases = new LeaseClient(_runner, _keeper, _context.Options.Fence, message);
        copy._closing = new Lazy<Task>(Task.CompletedTask);
        return copy;
    }

    /// <summary>Asks whether the deletion of a prefix could be undone.</summary>
    internal Task<DeletionResponse> PreviewDeletionAsync(ByteSequence prefix, CancellationToken cancellationToken)
    {
        RequestTarget target = new RequestTarget("/v1/deletion").AddBytes("prefix", prefix.Span);
        return _runner.RunAsync(ApiRequest.Get(target.ToString()), ApiJson.Default.DeletionResponse, cancellationToken);
    }

    /// <summary>Changes the members and the leader.</summary>
    public MembersClient Members { get; }

    /// <summary>Users, roles and tokens.</summary>
    public AuthClient Auth { get; }

    /// <summary>Status, settings, compaction and snapshots.</summary>
    public MaintenanceClient Maintenance { get; }

    /// <summary>Injects faults, for tests.</summary>
    public FaultsClient Faults { get; }

    /// <inheritdoc cref="EndpointSet.OutageCause"/>
    internal string? OutageCause => _runner.Endpoints.OutageCause;

    /// <summary>
    /// Ends running calls and watches, cancels the <c>Lost</c> token of every lock and lease, releases them, and closes
    /// the connections. If the cluster does not respond, disposal takes about 5 seconds at most, and the locks expire
    /// after their TTL.
    /// </summary>
    public ValueTask DisposeAsync() => new(_closing.Value);

    /// <summary>Does the same as <see cref="DisposeAsync"/>, and blocks until it is done.</summary>
    public void Dispose() => _closing.Value.GetAwaiter().GetResult();

    /// <inheritdoc/>
    public Task<StoreEntry?> GetAsync(
        ByteSequence key,
        ReadOptions? options = null,
        CancellationToken cancellationToken = default
    ) =>
        // Only plain gets can share a batch. A traced get needs a span of its own.
        options is null
        && !RaftStoreTelemetry.IsTraced
            ? _gets.GetAsync(key, cancellationToken)
            : SendGetAsync(key, options, TimeSpan.MaxValue, cancellationToken);

    /// <summary>
    /// Reads one key, like <see cref="GetAsync"/>, and also returns the store's revision and the staleness of the
    /// response.
    /// </summary>
    public async Task<GetResult> ReadAsync(
        ByteSequence key,
        ReadOptions? options = null,
        CancellationToken cancellationToken = default
    )
    {
        ApiResponse response = await _runner
            .RunAsync(GetRequest(key, options), cancellationToken)
            .ConfigureAwait(false);
        StoreEntry? entry = ToEntry(key, options, response);
        TimeSpan? staleness = response.Number("RaftStore-Staleness-Ms") is { } ms
            ? TimeSpan.FromMilliseconds(ms)
            : null;
        return new GetResult(entry, response.Revision, response.Header("RaftStore-Node"), staleness)
        {
            DeletedRevision = entry is null ? response.Number("RaftStore-Deleted-Revision") : null,
        };
    }

    /// <inheritdoc/>
    public async Task<PutResult> PutAsync(
        ByteSequence key,
        ByteSequence value,
        PutOptions? options = null,
        CancellationToken cancellationToken = default
    )
    {
        string target = options is null
            ? KeyEncoding.Target(key.Span)
            : RequestTarget.Of(key.Span).Add(options).ToString();
        ApiRequest request = WriteRequest(
            "put",
            HttpMethod.Put,
            target,
            value,
            options?.Condition ?? default,
            options?.IdempotencyKey,
            options?.Fence
        );
        ApiResponse response = await _runner.RunAsync(request, cancellationToken).ConfigureAwait(false);
        if (IsFailedCondition(request, response))
        {
            return new PutResult
            {
                Applied = false,
                Revision = response.RevisionOrZero,
                CurrentModRevision = response.TaggedRevision(),
            };
        }

        PutKeyResponse result = response.Read(ApiJson.Default.PutKeyResponse);
        return new PutResult
        {
            Applied = true,
            Revision = result.Revision,
            Version = result.Version,
            Previous = StoreEntry.OrNull(result.Prev),
        };
    }

    /// <inheritdoc/>
    public async Task<long> IncrementAsync(
        ByteSequence key,
        long amount = 1,
        IncrementOptions? options = null,
        CancellationToken cancellationToken = default
    )
    {
        string? ttl = null;
        if (options?.InitialTtl is { } initialTtl)
        {
            ArgumentOutOfRangeException.ThrowIfLessThan(initialTtl, TimeSpan.FromSeconds(1), nameof(options));
            ttl = ApiDuration.Format(initialTtl);
        }

        string target = RequestTarget.Of("/v1/increment", KeyRange.Only(key)).ToString();
        ApiRequest request = WriteRequest(
                "increment",
                HttpMethod.Post,
                target,
                body: default,
                WriteCondition.None,
                idempotencyKey: null,
                options?.Fence
            )
            .WithJson(new IncrementRequest(amount, ttl), ApiJson.Default.IncrementRequest);
        ApiResponse response = await _runner.RunAsync(request, cancellationToken).ConfigureAwait(false);
        return response.Read(ApiJson.Default.IncrementResponse).Value;
    }

    /// <inheritdoc/>
    public async Task<DeleteResult> DeleteAsync(
        ByteSequence key,
        DeleteOptions? options = null,
        CancellationToken cancellationToken = default
    ) => await SendDeleteAsync(KeyEncoding.Target(key.Span), options, cancellationToken).ConfigureAwait(false);

    /// <inheritdoc/>
    public async Task<DeleteResult> DeleteRangeAsync(
        KeyRange range,
        DeleteOptions? options = null,
        CancellationToken cancellationToken = default
    )
    {
        if (options?.Condition.Header is not null)
        {
            throw new ArgumentException(
                "A range deletion cannot have a condition. Use a transaction.",
                nameof(options)
            );
        }

        string target = RequestTarget.Of(range.ForDeletion(nameof(range))).ToString();
        return await SendDeleteAsync(target, options, cancellationToken).ConfigureAwait(false);
    }

    /// <inheritdoc/>
    public async Task<TxnResult> CommitAsync(TxnBuilder transaction, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(transaction);
        byte[] json = JsonSerializer.SerializeToUtf8Bytes(transaction.ToRequest(), ApiJson.Default.TransactionRequest);
        ApiRequest request = TxnRequest(json, transaction.IdempotencyKey, transaction.Fence) with
        {
            IsWrite = transaction.Writes,
        };
        return TxnResult.Of(
            (await _runner.RunAsync(request, cancellationToken).ConfigureAwait(false)).Read(
                ApiJson.Default.TransactionResponse
            )
        );
    }

    /// <summary>Runs a transaction given in the JSON format of the HTTP API.</summary>
    /// <returns>Whether all conditions held, and the response's JSON.</returns>
    public async Task<(bool Succeeded, ByteSequence Response)> CommitJsonAsync(
        ByteSequence json,
        CancellationToken cancellationToken = default
    )
    {
        ApiResponse response = await _runner
            .RunAsync(TxnRequest(json, idempotencyKey: null, fence: null), cancellationToken)
            .ConfigureAwait(false);
        return (response.Read(ApiJson.Default.TransactionSummary).Succeeded, response.Body);
    }

    /// <summary>
    /// Lists one page of a range, in byte order. Unlike <see cref="ListPagesAsync"/>, this keeps no connection open
    /// between pages.
    /// </summary>
    /// <param name="range">The keys to list; the same for every page of a listing.</param>
    /// <param name="options">What to list; the same for every page of a listing.</param>
    /// <param name="cursor">The <see cref="ListPage.Cursor"/> of the previous page; null for the first page.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    /// <exception cref="RaftStoreException">
    /// <see cref="RaftStoreErrorCode.Compacted"/>: the revision of the first page was compacted meanwhile.
    /// </exception>
    public async Task<ListPage> ListPageAsync(
        KeyRange range,
        ListOptions? options = null,
        string? cursor = null,
        CancellationToken cancellationToken = default
    )
    {
        options ??= new ListOptions();
        ArgumentOutOfRangeException.ThrowIfLessThan(options.PageSize, 1, nameof(options));
        ArgumentOutOfRangeException.ThrowIfGreaterThan(options.PageSize, ListOptions.MaxPageSize, nameof(options));
        RequestTarget target = RequestTarget
            .Of(range)
            .AddFlag("keys_only", options.KeysOnly)
            .AddFlag("reverse", options.Reverse)
            .Add(options.Consistency)
            .Add("revision", options.Revision)
            .Add("at", _history.MomentOf(options.At, options.Revision))
            .Add("limit", options.PageSize);
        if (cursor is not null)
        {
            target.Add("cursor", Uri.EscapeDataString(cursor));
        }

        ApiRequest request = ApiRequest.Read(target.ToString(), "list", options.Consistency);
        ApiResponse response = await _runner.RunAsync(request, cancellationToken).ConfigureAwait(false);
        ListResponse page = response.Read(ApiJson.Default.ListResponse);
        if (page.More && string.IsNullOrEmpty(page.Cursor))
        {
            throw response.Malformed("it announces another page without a cursor");
        }

        return new ListPage
        {
            Revision = page.Revision,
            Entries = [.. (page.Items ?? []).Select(StoreEntry.Of)],
            Cursor = page.More ? page.Cursor : null,
        };
    }

    /// <inheritdoc/>
    public IAsyncEnumerable<ListPage> ListPagesAsync(
        KeyRange range,
        ListOptions? options = null,
        CancellationToken cancellationToken = default
    )
    {
        options ??= new ListOptions();
        ArgumentOutOfRangeException.ThrowIfLessThan(Math.Min(options.PageSize, options.Limit ?? 1), 1, nameof(options));
        return ListStream.RunAsync(_runner, _history, range, options, cancellationToken);
    }

    /// <inheritdoc/>
    public async Task<long> CountAsync(
        KeyRange range,
        ListOptions? options = null,
        CancellationToken cancellationToken = default
    )
    {
        options ??= new ListOptions();
        RequestTarget target = RequestTarget
            .Of(range)
            .AddFlag("count_only", true)
            .Add(options.Consistency)
            .Add("revision", options.Revision)
            .Add("at", _history.MomentOf(options.At, options.Revision));
        ApiRequest request = ApiRequest.Read(target.ToString(), "count", options.Consistency);
        ApiResponse response = await _runner.RunAsync(request, cancellationToken).ConfigureAwait(false);
        return response.Read(ApiJson.Default.ListResponse).Count;
    }

    /// <inheritdoc/>
    public IAsyncEnumerable<WatchUpdate> WatchAsync(
        KeyRange range,
        WatchOptions? options = null,
        CancellationToken cancellationToken = default
    )
    {
        options ??= new WatchOptions();

        // Without a start revision, the watch begins after the current one. This client's later writes wait until that
        // revision is known, so the watch cannot miss them.
        Task<long>? present = options.FromRevision is null ? GetRevisionAsync(cancellationToken) : null;
        if (present is not null)
        {
            _runner.HoldWritesUntil(present);
        }

        return new Watcher(_context, _runner, range, options).RunAsync(present, cancellationToken);
    }

    /// <inheritdoc/>
    public async Task<long> GetRevisionAsync(CancellationToken cancellationToken = default)
    {
        // Listing one lease is the cheapest linearizable read that needs no permission. Every new watch reads the
        // revision, and later writes wait for that, so it must not queue behind other reads.
        ApiRequest request = ApiRequest.Read("/v1/leases?limit=1", "revision") with { Lane = CallLane.Watches };
        return (await _runner.RunAsync(request, cancellationToken).ConfigureAwait(false)).EnsureSuccess().Revision;
    }

    private ApiRequest GetRequest(ByteSequence key, ReadOptions? options)
    {
        if (options is null)
        {
            return ApiRequest.Read(KeyEncoding.Target(key.Span), "get");
        }

        ArgumentOutOfRangeException.ThrowIfNegative(options.MinRevision, nameof(options));
        RequestTarget target = RequestTarget
            .Of(key.Span)
            .Add(options)
            .Add("at", _history.MomentOf(options.At, options.Revision));
        if (options.MaxStaleness is not null && options.Consistency != ReadConsistency.Stale)
        {
            throw new ArgumentException("Only a stale read can have a limit on its staleness.", nameof(options));
        }

        return ApiRequest.Read(target.ToString(), "get", options.Consistency) with
        {
            Prefer = options.WithLastChange ? "author" : null,
        };
    }

    private static StoreEntry? ToEntry(ByteSequence key, ReadOptions? options, ApiResponse response) =>
        response.Status switch
        {
            200 => new StoreEntry(key, response.Body)
            {
                CreateRevision = response.Required("RaftStore-Create-Revision"),
                ModRevision = response.Required("RaftStore-Mod-Revision"),
                Version = response.Required("RaftStore-Version"),
                Lease = response.Number("RaftStore-Lease", NumberStyles.AllowLeadingSign) ?? 0,
                LastChange = options is { WithLastChange: true } ? ChangeInfo.Of(response) : null,
            },
            // Only a node's 404 has a revision, and means that the key is missing. Any other 404 is an error.
            404 when response.Number("RaftStore-Revision") is not null => null,
            _ => throw response.ToException(),
        };

    private static bool IsFailedCondition(ApiRequest request, ApiResponse response) =>
        request.Condition is not null && response.Code == RaftStoreErrorCode.ConditionFailed;

    private ApiRequest WriteRequest(
        string operation,
        HttpMethod method,
        string target,
        ByteSequence body,
        WriteCondition condition,
        string? idempotencyKey,
        Fence? fence
    ) =>
        new()
        {
            Operation = operation,
            Method = method,
            Target = target,
            IsWrite = true,
            UsesSession = true,
            PrefersLeader = true,
            Body = body,
            Condition = condition.Header,
            IdempotencyKey = HeaderValueValidator.IdempotencyKey(idempotencyKey),
            Fence = fence ?? _context.Options.Fence,
            Message = _message,
        };

    private ApiRequest TxnRequest(ByteSequence json, string? idempotencyKey, Fence? fence) =>
        WriteRequest("txn", HttpMethod.Post, "/v1/txn", json, WriteCondition.None, idempotencyKey, fence) with
        {
            ContentType = ApiRequest.Json,
        };

    private async Task<StoreEntry?> SendGetAsync(
        ByteSequence key,
        ReadOptions? options,
        TimeSpan timeout,
        CancellationToken cancellationToken
    ) =>
        ToEntry(
            key,
            options,
            await _runner.RunAsync(GetRequest(key, options), timeout, cancellationToken).ConfigureAwait(false)
        );

    private async Task<DeleteResult> SendDeleteAsync(
        string target,
        DeleteOptions? options,
        CancellationToken cancellationToken
    )
    {
        ApiRequest request = WriteRequest(
            "delete",
            HttpMethod.Delete,
            target,
            body: default,
            options?.Condition ?? default,
            options?.IdempotencyKey,
            options?.Fence
        );
        ApiResponse response = await _runner.RunAsync(request, cancellationToken).ConfigureAwait(false);
        if (IsFailedCondition(request, response))
        {
            return new DeleteResult
            {
                Applied = false,
                Revision = response.RevisionOrZero,
                CurrentModRevision = response.TaggedRevision(),
            };
        }

        DeleteResponse result = response.Read(ApiJson.Default.DeleteResponse);
        return new DeleteResult
        {
            Applied = true,
            Revision = result.Revision,
            Deleted = result.Deleted,
        };
    }

    private async Task CloseAsync()
    {
        _runner.EndCalls();
        await _keeper.CloseAsync().ConfigureAwait(false);
        await _runner.DisposeAsync().ConfigureAwait(false);
    }
}
