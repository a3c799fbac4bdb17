using System.Text;
using System.Text.Json;

namespace RaftStore.Client;

/// <summary>A client of one RaftStore cluster. The client tries the leader first, and fails over to the other endpoints. It retries reads, and writes that
/// certainly changed nothing. If a write got no response but may have reached a node, the write is not retried and fails with
/// <see cref="Outcome.Unknown"/>.</summary>
/// <remarks>Thread-safe; create one client and reuse it. Keys and values are not copied, so do not change them during a call. Every method may throw
/// <see cref="RaftStoreException"/>. A cancelled write may have been applied.
/// </remarks>
public sealed class RaftStoreClient : IDisposable
{
    private const string SettingsTarget = "/v1/cluster/settings";

    private readonly RequestRunner _runner;
    private readonly Fence? _fence;

    /// <summary>Creates a client. It connects at the first call.</summary>
    /// <exception cref="ArgumentException">There is no endpoint, or an endpoint is not of the form <c>http://host:port</c>.</exception>
    public RaftStoreClient(RaftStoreClientOptions options)
    {
        ArgumentNullException.ThrowIfNull(options);
        options.Validate();
        _runner = new RequestRunner(options);
        _fence = options.Fence;
        Members = new MembersClient(_runner);
        Leases = new LeasesClient(_runner);
        Locks = new LocksClient(_runner, Leases);
        Auth = new AuthClient(_runner);
        Faults = new FaultsClient(_runner);
    }

    /// <summary>Closes the connections. Running calls fail.</summary>
    public void Dispose() => _runner.Dispose();

    /// <summary>Changes the members and the leader.</summary>
    public MembersClient Members { get; }

    /// <summary>Leases: keys that live only as long as they are renewed.</summary>
    public LeasesClient Leases { get; }

    /// <summary>Locks, for work that only one process may do at a time.</summary>
    public LocksClient Locks { get; }

    /// <summary>Users, roles and tokens.</summary>
    public AuthClient Auth { get; }

    /// <summary>Injects faults, for tests.</summary>
    public FaultsClient Faults { get; }

    /// <summary>Reads one key.</summary>
    public Task<GetResult> GetAsync(string key, ReadConsistency consistency = ReadConsistency.Linearizable, CancellationToken cancellationToken = default) =>
        GetAsync(Encoding.UTF8.GetBytes(key), consistency, cancellationToken);

    /// <summary>Reads one key.</summary>
    public Task<GetResult> GetAsync(ReadOnlyMemory<byte> key, ReadConsistency consistency = ReadConsistency.Linearizable,
        CancellationToken cancellationToken = default) =>
        GetAsync(key, new ReadOptions { Consistency = consistency }, cancellationToken);

    /// <summary>Reads one key.</summary>
    /// <exception cref="RaftStoreException">Status 410: the revision is compacted. Status 400: the revision is in the future.</exception>
    /// <exception cref="ArgumentException">A maximum staleness was specified for a linearizable read.</exception>
    public async Task<GetResult> GetAsync(ReadOnlyMemory<byte> key, ReadOptions options, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(options);
        ArgumentOutOfRangeException.ThrowIfNegative(options.MinRevision, nameof(options));
        if (options.MaxStaleness is not null && options.Consistency != ReadConsistency.Stale)
        {
            throw new ArgumentException("Only a stale read can have a limit on its staleness.", nameof(options));
        }

        RequestTarget target = RequestTarget.Of(key.Span).Add(options);
        ApiResponse response = await _runner.RunAsync(Read(target, options.Consistency), cancellationToken);
        if (response.Status != 200 && (response.Status != 404 || response.Number("RaftStore-Revision") is null))
        {
            throw response.ToException();
        }

        KvItem? item = response.Status == 404 ? null : new KvItem
        {
            Key = key,
            Value = response.Body,
            CreateRevision = Required(response, "RaftStore-Create-Revision"),
            ModRevision = Required(response, "RaftStore-Mod-Revision"),
            Version = Required(response, "RaftStore-Version"),
            Lease = response.Number("RaftStore-Lease") ?? 0,
        };
        TimeSpan? staleness = response.Number("RaftStore-Staleness-Ms") is { } ms ? TimeSpan.FromMilliseconds(ms) : null;
        return new GetResult(item, Required(response, "RaftStore-Revision"), response.Header("RaftStore-Node"), staleness)
        {
            DeletedRevision = item is null ? response.Number("RaftStore-Deleted-Revision") : null,
        };
    }

    /// <summary>Writes one key. When this returns, a majority has the write on disk.</summary>
    public Task<PutResult> PutAsync(string key, string value, PutOptions? options = null, CancellationToken cancellationToken = default) =>
        PutAsync(Encoding.UTF8.GetBytes(key), Encoding.UTF8.GetBytes(value), options, cancellationToken);

    /// <summary>Writes one key. When this returns, a majority has the write on disk.</summary>
    /// <returns>What was written. If the condition did not hold, <see cref="PutResult.Applied"/> is false; this does not throw.</returns>
    public async Task<PutResult> PutAsync(ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> value, PutOptions? options = null,
        CancellationToken cancellationToken = default)
    {
        options ??= new PutOptions();
        RequestTarget target = RequestTarget.Of(key.Span).Add(options);
        ApiResponse response = await _runner.RunAsync(Write(HttpMethod.Put, target, value, options.Condition, options), cancellationToken);
        if (IsFailedCondition(response, options.Condition))
        {
            return new PutResult { Applied = false, Revision = response.Number("RaftStore-Revision") ?? 0, CurrentModRevision = response.TaggedRevision() };
        }

        PutKeyResponse result = response.Read(ApiJson.Default.PutKeyResponse);
        return new PutResult { Applied = true, Revision = result.Revision, Version = result.Version, Previous = result.Prev };
    }

    /// <summary>Deletes one key. Deleting a missing key succeeds, with 0 deleted.</summary>
    public Task<DeleteResult> DeleteAsync(string key, WriteCondition condition = default, CancellationToken cancellationToken = default) =>
        DeleteAsync(Encoding.UTF8.GetBytes(key), condition, cancellationToken);

    /// <summary>Deletes one key. Deleting a missing key succeeds, with 0 deleted.</summary>
    /// <returns>What was deleted. If the condition did not hold, <see cref="DeleteResult.Applied"/> is false; this does not throw.</returns>
    public async Task<DeleteResult> DeleteAsync(ReadOnlyMemory<byte> key, WriteCondition condition = default, CancellationToken cancellationToken = default)
    {
        RequestTarget target = RequestTarget.Of(key.Span);
        ApiResponse response = await _runner.RunAsync(Write(HttpMethod.Delete, target, default, condition), cancellationToken);
        if (IsFailedCondition(response, condition))
        {
            return new DeleteResult { Applied = false, Revision = response.Number("RaftStore-Revision") ?? 0, CurrentModRevision = response.TaggedRevision() };
        }

        return Deleted(response);
    }

    /// <summary>Deletes every key of a range in one revision.</summary>
    /// <exception cref="RaftStoreException">Status 413: the range has more keys than the setting <c>rangeKeysMax</c> allows. Nothing was deleted.</exception>
    /// <exception cref="ArgumentException">The range is <see cref="KeyRange.All"/>.</exception>
    public async Task<DeleteResult> DeleteRangeAsync(KeyRange range, CancellationToken cancellationToken = default)
    {
        if (range.IsEverything)
        {
            throw new ArgumentException("A range deletion needs a prefix, a start or an end.", nameof(range));
        }

        return Deleted(await _runner.RunAsync(Write(HttpMethod.Delete, RequestTarget.Of(range), default, WriteCondition.None), cancellationToken));
    }

    /// <summary>Evaluates the comparisons, then runs one of two branches in one revision. When this returns, a majority has the writes on disk.</summary>
    /// <exception cref="RaftStoreException">Status 400 or 413: the transaction is invalid or exceeds a limit. Nothing was changed.</exception>
    public async Task<TransactionResult> TransactAsync(Transaction transaction, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(transaction);
        byte[] json = JsonSerializer.SerializeToUtf8Bytes(transaction.ToRequest(), ApiJson.Default.TransactionRequest);
        ApiResponse response = await _runner.RunAsync(Transact(json, isWrite: !transaction.OnlyReads, transaction), cancellationToken);
        return TransactionResult.Of(response.Read(ApiJson.Default.TransactionResponse));
    }

    /// <summary>Runs a transaction given in the JSON format of the HTTP API.</summary>
    /// <returns>Whether all comparisons held, and the response's JSON.</returns>
    /// <exception cref="RaftStoreException">Status 400 or 413: the transaction is invalid or exceeds a limit. Nothing was changed.</exception>
    public async Task<(bool Succeeded, ReadOnlyMemory<byte> Response)> TransactAsync(ReadOnlyMemory<byte> json, CancellationToken cancellationToken = default)
    {
        ApiResponse response = await _runner.RunAsync(Transact(json, isWrite: true), cancellationToken);
        return (response.Read(ApiJson.Default.TransactionSummary).Succeeded, response.Body);
    }

    /// <summary>Lists one page of a range, in byte order.</summary>
    /// <param name="range">The keys to list; the same for every page of a listing.</param>
    /// <param name="options">What to list; the same for every page of a listing.</param>
    /// <param name="cursor">The <see cref="ListPage.Cursor"/> of the previous page; null for the first page.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    /// <exception cref="RaftStoreException">Status 410: the revision of the first page was compacted in the meantime.</exception>
    public async Task<ListPage> ListPageAsync(KeyRange range, ListOptions? options = null, string? cursor = null, CancellationToken cancellationToken = default)
    {
        options ??= new ListOptions();
        ArgumentOutOfRangeException.ThrowIfLessThan(options.PageSize, 1, nameof(options));
        ArgumentOutOfRangeException.ThrowIfGreaterThan(options.PageSize, ListOptions.MaxPageSize, nameof(options));
        RequestTarget target = RequestTarget.Of(range)
            .AddFlag("keys_only", options.KeysOnly)
            .AddFlag("reverse", options.Reverse)
            .Add(options.Consistency)
            .AddRevision(options.Revision)
            .Add("limit", options.PageSize.ToString(CultureInfo.InvariantCulture));
        if (cursor is not null)
        {
            target.Add("cursor", Uri.EscapeDataString(cursor));
        }

        ApiResponse response = await _runner.RunAsync(Read(target, options.Consistency), cancellationToken);
        ListResponse page = response.Read(ApiJson.Default.ListResponse);
        if (page.More && string.IsNullOrEmpty(page.Cursor))
        {
            throw response.Malformed("it announces another page without a cursor");
        }

        return new ListPage { Revision = page.Revision, Items = page.Items ?? [], Cursor = page.More ? page.Cursor : null };
    }

    /// <summary>Lists a range in byte order, all as of one revision, in one stream. If a connection breaks, the listing continues on another node.</summary>
    /// <returns>At least one page, which may be empty. Only one page is in memory at a time.</returns>
    /// <exception cref="RaftStoreException">Status 410: the revision was compacted while the caller was paused or the connection was down.</exception>
    public IAsyncEnumerable<ListPage> ListPagesAsync(KeyRange range, ListOptions? options = null, CancellationToken cancellationToken = default)
    {
        options ??= new ListOptions();
        ArgumentOutOfRangeException.ThrowIfLessThan(Math.Min(options.PageSize, options.Limit ?? 1), 1, nameof(options));
        return _runner.ListAsync(range, options, cancellationToken);
    }

    /// <summary>The items of <see cref="ListPagesAsync"/>, one by one.</summary>
    public IAsyncEnumerable<KvItem> ListAsync(KeyRange range, ListOptions? options = null, CancellationToken cancellationToken = default) =>
        ListPagesAsync(range, options, cancellationToken).SelectMany(page => page.Items);

    /// <summary>Watches a range: returns every later change once and in order, until the caller stops. If a connection breaks, the watch continues on another
    /// node without missing a change.</summary>
    /// <exception cref="RaftStoreException">No node responded in time, or the next changes are compacted (<see cref="RaftStoreException.Compacted"/>). After a
    /// compaction, list the keys and watch from the list's revision plus one.</exception>
    public IAsyncEnumerable<WatchUpdate> WatchAsync(KeyRange range, WatchOptions? options = null, CancellationToken cancellationToken = default) =>
        WatchAsync(RequestTarget.OfWatch(options ?? new()).Add(range), options, cancellationToken);

    /// <summary>Watches one key, with the guarantees of a watch of a range.</summary>
    public IAsyncEnumerable<WatchUpdate> WatchAsync(ReadOnlyMemory<byte> key, WatchOptions? options = null, CancellationToken cancellationToken = default) =>
        WatchAsync(RequestTarget.OfWatch(options ?? new()).AddBytes("key", key.Span), options, cancellationToken);

    /// <summary>Watches one key, with the guarantees of a watch of a range.</summary>
    public IAsyncEnumerable<WatchUpdate> WatchAsync(string key, WatchOptions? options = null, CancellationToken cancellationToken = default) =>
        WatchAsync(Encoding.UTF8.GetBytes(key), options, cancellationToken);

    /// <summary>Counts the keys of a range.</summary>
    public Task<long> CountAsync(KeyRange range, ReadConsistency consistency = ReadConsistency.Linearizable, CancellationToken cancellationToken = default) =>
        CountAsync(range, new ListOptions { Consistency = consistency }, cancellationToken);

    /// <summary>Counts the keys of a range.</summary>
    /// <param name="range">The keys to count.</param>
    /// <param name="options">Only the revision and the consistency matter here.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    public async Task<long> CountAsync(KeyRange range, ListOptions options, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(options);
        RequestTarget target = RequestTarget.Of(range).AddFlag("count_only", true).Add(options.Consistency).AddRevision(options.Revision);
        ApiResponse response = await _runner.RunAsync(Read(target, options.Consistency), cancellationToken);
        return response.Read(ApiJson.Default.ListResponse).Count;
    }

    /// <summary>Drops the history before a revision. Current values are kept.</summary>
    /// <returns>The store's revision.</returns>
    /// <exception cref="RaftStoreException">Status 410: that history is already compacted. Status 400: the revision is in the future.</exception>
    public async Task<long> CompactAsync(long revision, CancellationToken cancellationToken = default)
    {
        ArgumentOutOfRangeException.ThrowIfNegative(revision);
        return await CompactAsync(ApiRequest.Write(HttpMethod.Post, "/v1/compact").WithJson(new(revision), ApiJson.Default.CompactRequest), cancellationToken);
    }

    /// <summary>Raises the revision above all revisions of another store, and drops all history. Call this method before migrating from the other store, so
    /// that this cluster reports the other store's revisions as compacted.</summary>
    /// <param name="aboveRevision">The other store's last known revision; 0 if unknown.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    /// <returns>The store's new revision.</returns>
    /// <exception cref="RaftStoreException">Status 400: the revision would exceed 2^50. Status 503: a member has not been upgraded.</exception>
    public async Task<long> BumpRevisionAsync(long aboveRevision, CancellationToken cancellationToken = default)
    {
        ArgumentOutOfRangeException.ThrowIfNegative(aboveRevision);
        ApiRequest call = ApiRequest.Write(HttpMethod.Post, "/v1/revision/bump").WithJson(new(aboveRevision), ApiJson.Default.BumpRevisionRequest);
        return await CompactAsync(call, cancellationToken);
    }

    /// <summary>Gets the status of one node. The request is never sent to another endpoint.</summary>
    public async Task<NodeStatus> StatusAsync(Uri endpoint, CancellationToken cancellationToken = default)
    {
        var call = new ApiRequest { Method = HttpMethod.Get, Target = "/v1/status", OnlyEndpoint = endpoint };
        return (await _runner.RunAsync(call, cancellationToken)).Read(ApiJson.Default.NodeStatus);
    }

    /// <summary>Gets the members and the leader. The request goes to the leader first, because only the leader knows the members' health.</summary>
    /// <param name="endpoint">The node to query; null if any node may respond.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    public async Task<ClusterStatus> ClusterAsync(Uri? endpoint = null, CancellationToken cancellationToken = default)
    {
        var call = new ApiRequest { Method = HttpMethod.Get, Target = "/v1/cluster", PrefersLeader = true, OnlyEndpoint = endpoint };
        return (await _runner.RunAsync(call, cancellationToken)).Read(ApiJson.Default.ClusterStatus);
    }

    /// <summary>Writes a snapshot of the whole store, as of one revision, to a stream. <see cref="RaftStoreClientOptions.Timeout"/> limits the wait for the
    /// first byte, and each later pause in the download.</summary>
    /// <param name="stream">Receives the bytes of a snapshot file. The file's checksums are not verified here.</param>
    /// <param name="consistency">How recent the snapshot must be.</param>
    /// <param name="progress">Receives the number of bytes written so far, on the writing thread.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    /// <exception cref="RaftStoreException">No node sent a snapshot, or the download was interrupted and the stream holds a partial snapshot.</exception>
    public Task<SnapshotResult> SnapshotAsync(
        Stream stream, ReadConsistency consistency = ReadConsistency.Linearizable, IProgress<long>? progress = null,
            CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(stream);
        string target = consistency == ReadConsistency.Stale ? "/v1/snapshot?consistency=stale" : "/v1/snapshot";
        return _runner.DownloadAsync(target, stream, progress, cancellationToken);
    }

    /// <summary>Gets the state of the automatic backups. The request goes to the leader first, because the leader writes the backups.</summary>
    /// <param name="endpoint">The node to query; null if any node may respond.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    public async Task<BackupStatus> BackupsAsync(Uri? endpoint = null, CancellationToken cancellationToken = default)
    {
        var call = new ApiRequest { Method = HttpMethod.Get, Target = "/v1/backups", PrefersLeader = true, OnlyEndpoint = endpoint };
        return (await _runner.RunAsync(call, cancellationToken)).Read(ApiJson.Default.BackupStatus);
    }

    /// <summary>Reads the cluster's settings.</summary>
    public async Task<ClusterSettings> SettingsAsync(ReadConsistency consistency = ReadConsistency.Linearizable, CancellationToken cancellationToken = default)
    {
        string target = consistency == ReadConsistency.Stale ? SettingsTarget + "?consistency=stale" : SettingsTarget;
        var call = new ApiRequest { Method = HttpMethod.Get, Target = target, PrefersLeader = consistency == ReadConsistency.Linearizable };
        return ClusterSettings.Read(await _runner.RunAsync(call, cancellationToken));
    }

    /// <summary>Changes one or more settings atomically.</summary>
    /// <param name="changes">The new values by name. A value that has only digits is sent as a number, any other value as a string.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    /// <returns>All settings after the change.</returns>
    /// <exception cref="RaftStoreException">Status 400: a setting is unknown or out of range, and nothing was changed.</exception>
    public async Task<ClusterSettings> ChangeSettingsAsync(IReadOnlyDictionary<string, string> changes, CancellationToken cancellationToken = default)
    {
        ApiRequest call = ApiRequest.Write(HttpMethod.Patch, SettingsTarget).WithJson(ClusterSettings.ToJson(changes), ApiJson.Default.Settings);
        return ClusterSettings.Read(await _runner.RunAsync(call, cancellationToken));
    }

    private static ApiRequest Read(RequestTarget target, ReadConsistency consistency) => new()
    {
        Method = HttpMethod.Get,
        Target = target.ToString(),
        PrefersLeader = consistency == ReadConsistency.Linearizable,
    };

    private ApiRequest Write(HttpMethod method, RequestTarget target, ReadOnlyMemory<byte> body, WriteCondition condition, PutOptions? options = null) => new()
    {
        Method = method,
        Target = target.ToString(),
        IsWrite = true,
        PrefersLeader = true,
        Body = body,
        Condition = condition.Header,
        IdempotencyKey = options?.IdempotencyKey,
        Fence = options?.Fence ?? _fence,
    };

    private ApiRequest Transact(ReadOnlyMemory<byte> json, bool isWrite, Transaction? transaction = null) => new()
    {
        Method = HttpMethod.Post,
        Target = "/v1/txn",
        IsWrite = isWrite,
        PrefersLeader = true,
        Body = json,
        ContentType = ApiRequest.Json,
        IdempotencyKey = transaction?.IdempotencyKey,
        Fence = transaction?.Fence ?? _fence,
    };

    private static DeleteResult Deleted(ApiResponse response)
    {
        DeleteResponse result = response.Read(ApiJson.Default.DeleteResponse);
        return new DeleteResult { Applied = true, Revision = result.Revision, Deleted = result.Deleted };
    }

    private static bool IsFailedCondition(ApiResponse response, WriteCondition condition) => response.Status == 412 && condition != WriteCondition.None
        && response.Problem.Type != ErrorTypes.FenceFailed;

    private static long Required(ApiResponse response, string header) =>
        response.Number(header) ?? throw response.Malformed($"without the header {header}");

    private IAsyncEnumerable<WatchUpdate> WatchAsync(RequestTarget target, WatchOptions? options, CancellationToken cancellationToken) =>
        _runner.WatchAsync(target.Add("progress", Watcher.ProgressInterval).ToString(), options?.FromRevision, cancellationToken);

    private async Task<long> CompactAsync(ApiRequest call, CancellationToken cancellationToken) =>
        (await _runner.RunAsync(call, cancellationToken)).Read(ApiJson.Default.CompactResponse).Revision;
}
