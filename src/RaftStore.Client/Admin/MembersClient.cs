namespace RaftStore.Client;

/// <summary>Changes the members and the leader of the cluster. Thread-safe.</summary>
/// <remarks>
/// Specify a member by its id or its name. All methods wait until the change is complete. A refused call throws
/// <see cref="RaftStoreException"/> with status 404 or 409 and the reason, and changes nothing. The response has the
/// member's id. The response also has a warning if the loss of one zone would now cost the cluster its quorum.
/// </remarks>
public sealed class MembersClient
{
    private const string MembersTarget = "/v1/cluster/members";

    private readonly RequestRunner _runner;

    internal MembersClient(RequestRunner runner) => _runner = runner;

    /// <summary>
    /// Adds a member. The new member becomes a voter once it has caught up. The new member's process must be running,
    /// because the cluster probes it.
    /// </summary>
    /// <param name="name">The new member's name.</param>
    /// <param name="peer">The host:port that other members dial.</param>
    /// <param name="client">The URL that clients use, if known.</param>
    /// <param name="promote">If false, the member remains a learner until <see cref="PromoteAsync"/> is called.</param>
    /// <param name="force">Adds the member even if its peer address is unreachable or belongs to another node.</param>
    /// <param name="zone">The new member's zone, until the node reports its own <c>--zone</c>.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    public Task<MemberChangeResponse> AddAsync(
        string name,
        string peer,
        string? client = null,
        bool promote = true,
        bool force = false,
        string? zone = null,
        CancellationToken cancellationToken = default
    ) =>
        AddAsync(
            MembersTarget + Forced(force),
            new AddMemberRequest(name, peer, client, promote, Zone: zone),
            cancellationToken
        );

    /// <summary>Promotes a learner to a voter, once it has caught up.</summary>
    /// <param name="member">The member's id or name.</param>
    /// <param name="force">Promotes the learner even if it has too little memory for the store.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    public Task<MemberChangeResponse> PromoteAsync(
        string member,
        bool force = false,
        CancellationToken cancellationToken = default
    ) => ChangeAsync(ApiRequest.Write(HttpMethod.Post, $"{Target(member)}/promote{Forced(force)}"), cancellationToken);

    /// <summary>Changes a member's addresses. Pass null to leave an address unchanged.</summary>
    /// <param name="member">The member's id or name.</param>
    /// <param name="peer">The host:port that other members dial.</param>
    /// <param name="client">The URL that clients use.</param>
    /// <param name="force">Changes the addresses even if another node responds at the new peer address.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    public Task<MemberChangeResponse> UpdateAsync(
        string member,
        string? peer,
        string? client,
        bool force = false,
        CancellationToken cancellationToken = default
    ) =>
        ChangeAsync(
            ApiRequest
                .Write(HttpMethod.Patch, Target(member) + Forced(force))
                .WithJson(new(peer, client), ApiJson.Default.UpdateMemberRequest),
            cancellationToken
        );

    /// <summary>Removes a member. The removed member's process exits by itself.</summary>
    /// <param name="member">The member's id or name.</param>
    /// <param name="force">Removes the member even if the remaining members may be left without a quorum.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    public Task<MemberChangeResponse> RemoveAsync(
        string member,
        bool force = false,
        CancellationToken cancellationToken = default
    ) => ChangeAsync(ApiRequest.Write(HttpMethod.Delete, Target(member) + Forced(force)), cancellationToken);

    /// <summary>
    /// Replaces a member. Once the new member has caught up, one membership change promotes it and removes the old
    /// member. The new member's process may be started after this call.
    /// </summary>
    /// <param name="member">The id or name of the member that leaves.</param>
    /// <param name="name">The new member's name.</param>
    /// <param name="peer">The host:port at which other members reach the new member.</param>
    /// <param name="force">Replaces the member even if an unrelated node responds at the new peer address.</param>
    /// <param name="zone">
    /// The new member's zone, until the node reports its own <c>--zone</c>. If null, the old member's zone is used.
    /// </param>
    /// <param name="cancellationToken">Cancels the call.</param>
    public Task<MemberChangeResponse> ReplaceAsync(
        string member,
        string name,
        string peer,
        bool force = false,
        string? zone = null,
        CancellationToken cancellationToken = default
    ) =>
        AddAsync(
            $"{Target(member)}/replace{Forced(force)}",
            new AddMemberRequest(name, peer, Zone: zone),
            cancellationToken
        );

    /// <summary>Transfers leadership to another voter.</summary>
    /// <param name="to">The next leader; null for the most up-to-date voter.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    /// <returns>The name of the leader.</returns>
    public async Task<string> TransferAsync(string? to, CancellationToken cancellationToken = default)
    {
        ApiRequest call = ApiRequest
            .Write(HttpMethod.Post, "/v1/cluster/transfer")
            .WithJson(new(to), ApiJson.Default.TransferLeadershipRequest);
        return (await _runner.RunAsync(call, cancellationToken).ConfigureAwait(false))
            .Read(ApiJson.Default.TransferLeadershipResponse)
            .Leader
            ?? "";
    }

    /// <summary>
    /// Finalizes a rolling upgrade: raises the rules version to the newest that the members support. After
    /// finalization, older builds can no longer run in the cluster. Repeating the call changes nothing.
    /// </summary>
    /// <exception cref="RaftStoreException">Status 409: a member is down or not upgraded.</exception>
    public Task<FinalizeUpgradeResponse> FinalizeUpgradeAsync(CancellationToken cancellationToken = default)
    {
        ApiRequest call = ApiRequest
            .Write(HttpMethod.Post, "/v1/cluster/finalize")
            .WithJson(new(), ApiJson.Default.FinalizeUpgradeRequest);
        return _runner.RunAsync(
            call with
            {
                IsRepeatable = true,
            },
            ApiJson.Default.FinalizeUpgradeResponse,
            cancellationToken
        );
    }

    private static string Forced(bool force) => force ? "?force=true" : "";

    private static string Target(string member) => $"{MembersTarget}/{Uri.EscapeDataString(member)}";

    private Task<MemberChangeResponse> AddAsync(
        string target,
        AddMemberRequest body,
        CancellationToken cancellationToken
    ) =>
        ChangeAsync(
            ApiRequest.Write(HttpMethod.Post, target).WithJson(body, ApiJson.Default.AddMemberRequest),
            cancellationToken
        );

    private Task<MemberChangeResponse> ChangeAsync(ApiRequest call, CancellationToken cancellationToken) =>
        _runner.RunAsync(call, ApiJson.Default.MemberChangeResponse, cancellationToken);
}
