namespace RaftStore.Client;

/// <summary>Grants, renews, shows and revokes leases. Thread-safe. Write keys under a lease with <see cref="PutOptions.Lease"/>.</summary>
public sealed class LeasesClient
{
    private const string LeasesTarget = "/v1/leases";

    private readonly RequestRunner _runner;

    internal LeasesClient(RequestRunner runner) => _runner = runner;

    /// <summary>Creates a lease.</summary>
    /// <param name="ttl">How long the lease lives after each renewal; at least a second.</param>
    /// <param name="id">Its id; null to let the cluster choose one.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    /// <exception cref="RaftStoreException">Status 409: a lease with this id exists.</exception>
    public async Task<Lease> GrantAsync(TimeSpan ttl, long? id = null, CancellationToken cancellationToken = default)
    {
        GrantLeaseRequest body = new(ApiDuration.Format(ttl), id is { } chosen ? Text(chosen) : null);
        ApiRequest call = ApiRequest.Write(HttpMethod.Post, LeasesTarget).WithJson(body, ApiJson.Default.GrantLeaseRequest);
        return Read(await _runner.RunAsync(call, cancellationToken));
    }

    /// <summary>Creates a lease and keeps renewing it. Disposing of the result revokes the lease. <see cref="HeldLease.Lost"/> signals a lost lease.</summary>
    /// <param name="ttl">How long the lease's keys survive if this process dies; at least a second.</param>
    /// <param name="cancellationToken">Cancels the call, not the lease.</param>
    public async Task<HeldLease> HoldAsync(TimeSpan ttl, CancellationToken cancellationToken = default)
    {
        long sentAt = TimeProvider.System.GetTimestamp();
        return new HeldLease(this, await GrantAsync(ttl, id: null, cancellationToken), sentAt);
    }

    /// <summary>Renews a lease.</summary>
    /// <returns>Null if the lease does not exist or has ended.</returns>
    public async Task<Lease?> KeepAliveAsync(long id, CancellationToken cancellationToken = default)
    {
        // Renewal is idempotent, so the request is treated as a read and is retried on another node if a node fails.
        ApiResponse response = await _runner.RunAsync(
            new ApiRequest { Method = HttpMethod.Post, Target = $"{LeasesTarget}/{Text(id)}/keepalive", PrefersLeader = true }, cancellationToken);
        return ReadOrNull(response);
    }

    /// <summary>Reads one lease.</summary>
    /// <returns>Null if it does not exist.</returns>
    public async Task<Lease?> GetAsync(long id, bool withKeys = false, CancellationToken cancellationToken = default)
    {
        string target = $"{LeasesTarget}/{Text(id)}" + (withKeys ? "?keys=true" : "");
        return ReadOrNull(await _runner.RunAsync(ApiRequest.Get(target), cancellationToken));
    }

    /// <summary>Reads all leases, in the order of their ids.</summary>
    public async Task<IReadOnlyList<Lease>> ListAsync(CancellationToken cancellationToken = default)
    {
        ApiResponse response = await _runner.RunAsync(ApiRequest.Get(LeasesTarget), cancellationToken);
        return [.. response.Read(ApiJson.Default.LeaseList).Leases.Select(lease => ToLease(response, lease))];
    }

    /// <summary>Ends a lease now, and deletes its keys in one revision.</summary>
    /// <returns>How many keys it deleted; null if there is no such lease.</returns>
    public async Task<long?> RevokeAsync(long id, CancellationToken cancellationToken = default)
    {
        ApiResponse response = await _runner.RunAsync(ApiRequest.Write(HttpMethod.Delete, $"{LeasesTarget}/{Text(id)}"), cancellationToken);
        return IsMissing(response) ? null : response.Read(ApiJson.Default.DeleteResponse).Deleted;
    }

    private static string Text(long id) => id.ToString(CultureInfo.InvariantCulture);

    private static bool IsMissing(ApiResponse response) => response.Status == 404 && response.Problem.Type == ErrorTypes.LeaseNotFound;

    private static Lease? ReadOrNull(ApiResponse response) => IsMissing(response) ? null : Read(response);

    private static Lease Read(ApiResponse response) => ToLease(response, response.Read(ApiJson.Default.LeaseInfo));

    private static Lease ToLease(ApiResponse response, LeaseInfo lease) => new()
    {
        Id = lease.Id,
        Ttl = Duration(response, lease.Ttl),
        Remaining = lease.Remaining is { } remaining ? Duration(response, remaining) : null,
        Keys = lease.Keys,
    };

    private static TimeSpan Duration(ApiResponse response, string text) => ApiDuration.TryParse(text, out long milliseconds)
        ? TimeSpan.FromMilliseconds(milliseconds) : throw response.Malformed($"'{text}' is not a duration");
}

/// <summary>A lease. It expires one TTL after its last renewal. When the lease ends, all keys attached to it are deleted together.</summary>
public sealed class Lease
{
    /// <summary>The lease's id.</summary>
    public required long Id { get; init; }

    /// <summary>How long the lease lives after each renewal.</summary>
    public required TimeSpan Ttl { get; init; }

    /// <summary>The remaining time to live; null if the response does not include it.</summary>
    public TimeSpan? Remaining { get; init; }

    /// <summary>The lease's keys, in byte order; null unless they were requested.</summary>
    public IReadOnlyList<ReadOnlyMemory<byte>>? Keys { get; init; }
}
