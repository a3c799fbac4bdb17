namespace RaftStore.Client;

/// <inheritdoc cref="ILeaseClient"/>
internal sealed class LeaseClient(RequestRunner runner, LeaseKeeper keeper, Fence? fence, string? message = null)
    : ILeaseClient
{
    private const string LeasesTarget = "/v1/leases";

    /// <summary>A renewal is idempotent, so it is repeated like a read.</summary>
    public static ApiRequest KeepAlive(long id) =>
        new()
        {
            Operation = "keepalive",
            Method = HttpMethod.Post,
            Target = $"{Target(id)}/keepalive",
            PrefersLeader = true,
            Lane = CallLane.Heartbeats,
        };

    /// <summary>
    /// Revokes a lease whose id the cluster chose. Retrying the revocation is safe even without a session, because the
    /// cluster never assigns the same id twice.
    /// </summary>
    public static ApiRequest Release(long id) =>
        ApiRequest.Write(HttpMethod.Delete, Target(id), "release") with
        {
            Lane = CallLane.Housekeeping,
            IsRepeatable = true,
            IsCleanup = true,
        };

    public async Task<LeaseStatus> GrantAsync(
        TimeSpan ttl,
        long? id = null,
        CancellationToken cancellationToken = default
    ) => Read(await runner.RunAsync(GrantRequest(ttl, id), cancellationToken).ConfigureAwait(false));

    public async Task<ILeaseHandle> HoldAsync(TimeSpan ttl, CancellationToken cancellationToken = default)
    {
        ApiRequest request = GrantRequest(ttl, id: null);
        HeldLease lease = (
            await keeper
                .CreateAsync(request, ttl, response => (Read(response).Id, Token: 0), cancellationToken)
                .ConfigureAwait(false)
        ).Lease!;
        try
        {
            if (await lease.TryActivateAsync(cancellationToken).ConfigureAwait(false))
            {
                return lease;
            }

            runner.ThrowIfInterrupted(cancellationToken);
            throw new RaftStoreException(
                RaftStoreErrorCode.Timeout,
                WriteOutcome.NotApplied,
                "The lease expired before its grant was confirmed."
            );
        }
        catch
        {
            await LeaseKeeper.AbandonAsync(lease.DisposeAsync().AsTask()).ConfigureAwait(false);
            throw;
        }
    }

    public async Task<LeaseStatus?> KeepAliveAsync(long id, CancellationToken cancellationToken = default) =>
        ReadOrNull(await runner.RunAsync(KeepAlive(id), cancellationToken).ConfigureAwait(false));

    public async Task<LeaseStatus?> GetAsync(
        long id,
        bool withKeys = false,
        CancellationToken cancellationToken = default
    ) =>
        ReadOrNull(
            await runner
                .RunAsync(ApiRequest.Get(Target(id) + (withKeys ? "?keys=true" : ""), "get-lease"), cancellationToken)
                .ConfigureAwait(false)
        );

    public async Task<IReadOnlyList<LeaseStatus>> ListAsync(CancellationToken cancellationToken = default)
    {
        ApiResponse response = await runner
            .RunAsync(ApiRequest.Get(LeasesTarget, "list-leases"), cancellationToken)
            .ConfigureAwait(false);
        return [.. response.Read(ApiJson.Default.LeaseList).Leases.Select(lease => ToStatus(response, lease))];
    }

    public async Task<long?> RevokeAsync(long id, CancellationToken cancellationToken = default)
    {
        ApiRequest request = ApiRequest.Write(HttpMethod.Delete, Target(id), "revoke") with
        {
            UsesSession = true,
            Fence = fence,
            Message = message,
        };
        ApiResponse response = await runner.RunAsync(request, cancellationToken).ConfigureAwait(false);
        return response.Code == RaftStoreErrorCode.LeaseNotFound
            ? null
            : response.Read(ApiJson.Default.DeleteResponse).Deleted;
    }

    private static string Target(long id) => string.Create(CultureInfo.InvariantCulture, $"{LeasesTarget}/{id}");

    private static ApiRequest GrantRequest(TimeSpan ttl, long? id)
    {
        GrantLeaseRequest body = new(ApiDuration.Format(ttl), id?.ToString(CultureInfo.InvariantCulture));
        return ApiRequest
            .Write(HttpMethod.Post, LeasesTarget, "grant")
            .WithJson(body, ApiJson.Default.GrantLeaseRequest) with
        {
            UsesSession = true,
        };
    }

    private static LeaseStatus? ReadOrNull(ApiResponse response) =>
        response.Code == RaftStoreErrorCode.LeaseNotFound ? null : Read(response);

    private static LeaseStatus Read(ApiResponse response) =>
        ToStatus(response, response.Read(ApiJson.Default.LeaseInfo));

    private static LeaseStatus ToStatus(ApiResponse response, LeaseInfo lease) =>
        new(lease.Id, Duration(response, lease.Ttl))
        {
            Remaining = lease.Remaining is { } remaining ? Duration(response, remaining) : null,
            Keys = lease.Keys?.Select(key => new ByteSequence(key)).ToArray(),
        };

    private static TimeSpan Duration(ApiResponse response, string text) =>
        ApiDuration.TryParse(text, out long milliseconds)
            ? TimeSpan.FromMilliseconds(milliseconds)
            : throw response.Malformed($"'{text}' is not a duration");
}
