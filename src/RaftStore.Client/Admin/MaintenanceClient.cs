using System.Text.Json.Serialization.Metadata;

namespace RaftStore.Client;

/// <summary>Reads the cluster's status, and manages its settings, quotas, history and snapshots. Thread-safe.</summary>
public sealed class MaintenanceClient
{
    private const string SettingsTarget = "/v1/cluster/settings";
    private const string RetentionsTarget = "/v1/retentions";

    private readonly RequestRunner _runner;

    internal MaintenanceClient(RequestRunner runner) => _runner = runner;

    /// <summary>Gets the status of one node. The request is never sent to another endpoint.</summary>
    public Task<NodeStatus> StatusAsync(Uri endpoint, CancellationToken cancellationToken = default) =>
        ReportAsync(endpoint, "/v1/status", ApiJson.Default.NodeStatus, cancellationToken);

    /// <summary>Gets what one node reports about itself.</summary>
    internal Task<T> ReportAsync<T>(
        Uri endpoint,
        string path,
        JsonTypeInfo<T> type,
        CancellationToken cancellationToken
    )
        where T : class =>
        _runner.RunAsync(ApiRequest.Get(path) with { OnlyEndpoint = endpoint }, type, cancellationToken);

    /// <summary>
    /// Gets the members and the leader. The request goes to the leader first, because only the leader knows the
    /// members' health.
    /// </summary>
    /// <param name="endpoint">The node to query; null if any node may respond.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    public Task<ClusterStatus> ClusterAsync(Uri? endpoint = null, CancellationToken cancellationToken = default) =>
        _runner.RunAsync(
            ApiRequest.Get("/v1/cluster") with
            {
                OnlyEndpoint = endpoint,
            },
            ApiJson.Default.ClusterStatus,
            cancellationToken
        );

    /// <summary>Lists the held locks whose names begin with a prefix, and that the caller may read.</summary>
    internal Task<LockList> LocksAsync(
        ByteSequence prefix,
        ReadConsistency consistency,
        CancellationToken cancellationToken
    )
    {
        RequestTarget target = new RequestTarget("/v1/locks")
            .AddBytes("prefix", prefix.Span)
            .Add("limit", ListOptions.MaxPageSize)
            .Add(consistency);
        return _runner.RunAsync(
            ApiRequest.Read(target.ToString(), "locks", consistency),
            ApiJson.Default.LockList,
            cancellationToken
        );
    }

    /// <summary>
    /// Gets the state of the automatic backups. The request goes to the leader first, because the leader writes the
    /// backups.
    /// </summary>
    /// <param name="endpoint">The node to query; null if any node may respond.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    public Task<BackupStatus> BackupsAsync(Uri? endpoint = null, CancellationToken cancellationToken = default) =>
        _runner.RunAsync(
            ApiRequest.Get("/v1/backups") with
            {
                OnlyEndpoint = endpoint,
            },
            ApiJson.Default.BackupStatus,
            cancellationToken
        );

    /// <summary>Drops the shared history before a revision. Current values and retentions are kept.</summary>
    /// <returns>The store's revision.</returns>
    /// <exception cref="RaftStoreException">
    /// <see cref="RaftStoreErrorCode.Compacted"/> or <see cref="RaftStoreErrorCode.FutureRevision"/>.
    /// </exception>
    public Task<long> CompactAsync(long revision, CancellationToken cancellationToken = default) =>
        CompactPrefixAsync(prefix: null, revision, cancellationToken);

    /// <summary>
    /// Erases a prefix's history before a revision, including what a retention keeps. Other keys keep theirs.
    /// </summary>
    /// <param name="prefix">At most 256 bytes; null to do what <see cref="CompactAsync"/> does.</param>
    /// <param name="revision">The oldest revision that stays readable.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    /// <returns>The store's revision.</returns>
    public async Task<long> CompactPrefixAsync(
        string? prefix,
        long revision,
        CancellationToken cancellationToken = default
    )
    {
        ArgumentOutOfRangeException.ThrowIfNegative(revision);
        ApiRequest call = ApiRequest
            .Write(HttpMethod.Post, "/v1/compact")
            .WithJson(new(revision) { Prefix = prefix }, ApiJson.Default.CompactRequest);
        return (
            await _runner
                .RunAsync(call with { UsesSession = true }, ApiJson.Default.CompactResponse, cancellationToken)
                .ConfigureAwait(false)
        ).Revision;
    }

    /// <summary>
    /// Raises the revision above all revisions of another store, and drops shared history. Call this method before
    /// migrating clients to RaftStore. A migrated client gets a "compacted" error if it asks for a revision of the old
    /// store.
    /// </summary>
    /// <param name="aboveRevision">
    /// The last known revision of the store that clients migrate from; 0 if unknown.
    /// </param>
    /// <param name="cancellationToken">Cancels the call.</param>
    /// <returns>The store's new revision.</returns>
    /// <exception cref="RaftStoreException">Status 400: the revision would exceed 2^50.</exception>
    public async Task<long> BumpRevisionAsync(long aboveRevision, CancellationToken cancellationToken = default)
    {
        ArgumentOutOfRangeException.ThrowIfNegative(aboveRevision);
        ApiRequest call = ApiRequest
            .Write(HttpMethod.Post, "/v1/revision/bump")
            .WithJson(new(aboveRevision), ApiJson.Default.BumpRevisionRequest);
        return (
            await _runner.RunAsync(call, ApiJson.Default.CompactResponse, cancellationToken).ConfigureAwait(false)
        ).Revision;
    }

    /// <summary>
    /// Writes a snapshot of the whole store, as of one revision, to a stream.
    /// <see cref="RaftStoreClientOptions.Timeout"/> limits the wait for the first byte, and each later pause in the
    /// download.
    /// </summary>
    /// <param name="stream">Receives the bytes of a snapshot file. The file's checksums are not verified here.</param>
    /// <param name="consistency">How recent the snapshot must be.</param>
    /// <param name="progress">Receives the number of bytes written so far, on the writing thread.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    /// <exception cref="RaftStoreException">
    /// No node sent a snapshot, or the download was interrupted and the stream holds a partial snapshot.
    /// </exception>
    public Task<SnapshotResult> SnapshotAsync(
        Stream stream,
        ReadConsistency consistency = ReadConsistency.Linearizable,
        IProgress<long>? progress = null,
        CancellationToken cancellationToken = default
    )
    {
        ArgumentNullException.ThrowIfNull(stream);
        return SnapshotDownload.RunAsync(
            _runner,
            Read("/v1/snapshot", consistency),
            stream,
            progress,
            cancellationToken
        );
    }

    /// <summary>Reads the cluster's settings.</summary>
    public async Task<ClusterSettings> SettingsAsync(
        ReadConsistency consistency = ReadConsistency.Linearizable,
        CancellationToken cancellationToken = default
    ) =>
        ClusterSettings.Read(
            await _runner.RunAsync(Read(SettingsTarget, consistency), cancellationToken).ConfigureAwait(false)
        );

    /// <summary>Changes one or more settings atomically.</summary>
    /// <param name="changes">
    /// The new values by name. A value that has only digits is sent as a number, any other value as a string.
    /// </param>
    /// <param name="cancellationToken">Cancels the call.</param>
    /// <returns>All settings after the change.</returns>
    /// <exception cref="RaftStoreException">
    /// Status 400: a setting is unknown or out of range, and nothing was changed.
    /// </exception>
    public async Task<ClusterSettings> ChangeSettingsAsync(
        IReadOnlyDictionary<string, string> changes,
        CancellationToken cancellationToken = default
    )
    {
        ApiRequest call = ApiRequest
            .Write(HttpMethod.Patch, SettingsTarget)
            .WithJson(ClusterSettings.ToJson(changes), ApiJson.Default.Settings);
        return ClusterSettings.Read(
            await _runner.RunAsync(call with { UsesSession = true }, cancellationToken).ConfigureAwait(false)
        );
    }

    /// <summary>
    /// Lists the quotas of prefixes with their usage. A caller without the <c>settings</c> or <c>metrics</c> permission
    /// sees a quota only if the caller may read or write the entire prefix.
    /// </summary>
    public Task<PrefixQuotaList> QuotasAsync(
        ReadConsistency consistency = ReadConsistency.Linearizable,
        CancellationToken cancellationToken = default
    ) => _runner.RunAsync(Read("/v1/quotas", consistency), ApiJson.Default.PrefixQuotaList, cancellationToken);

    /// <summary>
    /// Sets the quota of a prefix, and replaces both of its limits. A write that would exceed a limit then fails with
    /// <see cref="RaftStoreErrorCode.QuotaReached"/> and the type <see cref="ErrorTypes.PrefixQuotaReached"/>.
    /// </summary>
    /// <param name="prefix">At most 256 bytes.</param>
    /// <param name="maxBytes">The limit on the bytes of current keys and values; null for none.</param>
    /// <param name="maxKeys">The limit on the number of keys; null for none.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    /// <returns>
    /// The new quota and the prefix's current usage. A prefix may already hold more than its new quota allows.
    /// </returns>
    /// <exception cref="RaftStoreException">
    /// Status 400: neither limit was given, or the prefix is too long. Status 409: the cluster has too many quotas.
    /// </exception>
    public Task<PrefixQuotaInfo> SetQuotaAsync(
        ByteSequence prefix,
        long? maxBytes,
        long? maxKeys = null,
        CancellationToken cancellationToken = default
    ) =>
        _runner.RunAsync(
            WriteQuota(HttpMethod.Put, prefix).WithJson(new(maxBytes, maxKeys), ApiJson.Default.SetQuotaRequest),
            ApiJson.Default.PrefixQuotaInfo,
            cancellationToken
        );

    /// <summary>Deletes the quota of exactly this prefix. Its keys stay.</summary>
    /// <returns>The deleted quota.</returns>
    /// <exception cref="RaftStoreException">
    /// <see cref="RaftStoreErrorCode.NotFound"/>: the prefix has no quota.
    /// </exception>
    public Task<PrefixQuotaInfo> DeleteQuotaAsync(ByteSequence prefix, CancellationToken cancellationToken = default) =>
        _runner.RunAsync(WriteQuota(HttpMethod.Delete, prefix), ApiJson.Default.PrefixQuotaInfo, cancellationToken);

    /// <summary>Lists the prefixes that keep their own history, and of which the caller may read a part.</summary>
    public Task<RetentionList> RetentionsAsync(
        ReadConsistency consistency = ReadConsistency.Linearizable,
        CancellationToken cancellationToken = default
    ) => _runner.RunAsync(Read(RetentionsTarget, consistency), ApiJson.Default.RetentionList, cancellationToken);

    /// <summary>Lets a prefix keep its changes, whatever happens to the history that all keys share.</summary>
    /// <param name="prefix">At most 256 bytes. It must not overlap the prefix of another retention.</param>
    /// <param name="age">How long to keep the changes.</param>
    /// <param name="maxBytes">The size to reserve in the quota; null for the present size, or else 8 MiB.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    /// <returns>All retentions afterwards.</returns>
    public Task<RetentionList> SetRetentionAsync(
        string prefix,
        TimeSpan age,
        long? maxBytes = null,
        CancellationToken cancellationToken = default
    ) =>
        ChangeRetentionAsync(
            ApiRequest
                .Write(HttpMethod.Put, RetentionsTarget)
                .WithJson(new(prefix, (long)age.TotalMilliseconds, maxBytes), ApiJson.Default.SetRetentionRequest),
            cancellationToken
        );

    /// <summary>Deletes the retention of exactly this prefix, and the history that only it keeps.</summary>
    /// <returns>All retentions afterwards.</returns>
    public Task<RetentionList> DeleteRetentionAsync(string prefix, CancellationToken cancellationToken = default) =>
        ChangeRetentionAsync(
            ApiRequest.Write(HttpMethod.Delete, $"{RetentionsTarget}?prefix={Uri.EscapeDataString(prefix)}"),
            cancellationToken
        );

    private Task<RetentionList> ChangeRetentionAsync(ApiRequest request, CancellationToken cancellationToken) =>
        _runner.RunAsync(request with { UsesSession = true }, ApiJson.Default.RetentionList, cancellationToken);

    private static ApiRequest WriteQuota(HttpMethod method, ByteSequence prefix) =>
        ApiRequest.Write(method, new RequestTarget("/v1/quotas").AddBytes("prefix", prefix.Span).ToString()) with
        {
            UsesSession = true,
        };

    private static ApiRequest Read(string path, ReadConsistency consistency) =>
        ApiRequest.Get(new RequestTarget(path).Add(consistency).ToString(), consistency: consistency);
}
