namespace RaftStore.Client;

/// <summary>Changes the members and the leader of the cluster. Thread-safe.</summary>
/// <remarks>A member is given by its id or its name. Every call except a repair returns when the change is done. A refused call throws
/// <see cref="RaftStoreException"/> with status 404 or 409 and the reason, and changes nothing.</remarks>
public sealed class MembersClient
{
    private const string MembersTarget = "/v1/cluster/members";

    private readonly RequestRunner _runner;

    internal MembersClient(RequestRunner runner) => _runner = runner;

    /// <summary>Adds a member. It gets a vote once it has caught up. Its process must be running: the cluster checks that it responds.</summary>
    /// <param name="name">Its name.</param>
    /// <param name="peer">The host:port that other members dial.</param>
    /// <param name="client">The URL that clients use, if known.</param>
    /// <param name="promote">False gives it no vote until <see cref="PromoteAsync"/>.</param>
    /// <param name="force">Adds it even if no node, or another one, responds at <paramref name="peer"/>.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    /// <returns>The new member's id.</returns>
    public Task<string> AddAsync(string name, string peer, string? client = null, bool promote = true, bool force = false,
        CancellationToken cancellationToken = default)
        => AddAsync(MembersTarget + Forced(force), new AddMemberRequest(name, peer, client, promote), cancellationToken);

    /// <summary>Gives a learner a vote, once it has caught up.</summary>
    public Task<string> PromoteAsync(string member, CancellationToken cancellationToken = default)
        => ChangeAsync(ApiRequest.Write(HttpMethod.Post, $"{Target(member)}/promote"), cancellationToken);

    /// <summary>Changes a member's addresses; null keeps one as it is.</summary>
    /// <param name="member">Its id or name.</param>
    /// <param name="peer">The host:port that other members dial.</param>
    /// <param name="client">The URL that clients use.</param>
    /// <param name="force">Changes them even if another node responds at <paramref name="peer"/>.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    public Task<string> UpdateAsync(string member, string? peer, string? client, bool force = false, CancellationToken cancellationToken = default)
        => ChangeAsync(
            ApiRequest.Write(HttpMethod.Patch, Target(member) + Forced(force)).WithJson(new(peer, client), ApiJson.Default.UpdateMemberRequest),
            cancellationToken);

    /// <summary>Removes a member. Its process then exits by itself.</summary>
    /// <param name="member">Its id or name.</param>
    /// <param name="force">Removes it even if the rest may be left without a quorum.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    public Task<string> RemoveAsync(string member, bool force = false, CancellationToken cancellationToken = default)
        => ChangeAsync(ApiRequest.Write(HttpMethod.Delete, Target(member) + Forced(force)), cancellationToken);

    /// <summary>Replaces a member. Once the new one has caught up, it gets a vote and the old one leaves, in one change. Its process may be started
    /// later.</summary>
    /// <param name="member">The id or name of the member that leaves.</param>
    /// <param name="name">The new member's name.</param>
    /// <param name="peer">The host:port of the new member that others dial.</param>
    /// <param name="force">Replaces it even if a third node responds at <paramref name="peer"/>.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    /// <returns>The new member's id.</returns>
    public Task<string> ReplaceAsync(string member, string name, string peer, bool force = false, CancellationToken cancellationToken = default)
        => AddAsync($"{Target(member)}/replace{Forced(force)}", new AddMemberRequest(name, peer), cancellationToken);

    /// <summary>Replaces a quarantined member's state with the leader's, and waits briefly for it. The repair continues by itself; call again to see
    /// its progress.</summary>
    /// <param name="member">Its id or name.</param>
    /// <param name="trustState">True declares the member's own state correct, unless a majority disagrees.</param>
    /// <param name="cancellationToken">Cancels the call, not the repair.</param>
    public async Task<RepairProgress> RepairAsync(string member, bool trustState = false, CancellationToken cancellationToken = default)
    {
        ApiRequest call = ApiRequest.Write(HttpMethod.Post, $"{Target(member)}/repair" + (trustState ? "?trust=true" : ""));
        return (await _runner.RunAsync(call, cancellationToken)).Read(ApiJson.Default.RepairProgress);
    }

    /// <summary>Transfers leadership to another voter.</summary>
    /// <param name="to">The next leader; null for the most up-to-date voter.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    /// <returns>The name of the leader.</returns>
    public async Task<string> TransferAsync(string? to, CancellationToken cancellationToken = default)
    {
        ApiRequest call = ApiRequest.Write(HttpMethod.Post, "/v1/cluster/transfer").WithJson(new(to), ApiJson.Default.TransferLeadershipRequest);
        return (await _runner.RunAsync(call, cancellationToken)).Read(ApiJson.Default.TransferLeadershipResponse).Leader ?? "";
    }

    private static string Forced(bool force) => force ? "?force=true" : "";

    private static string Target(string member) => $"{MembersTarget}/{Uri.EscapeDataString(member)}";

    private Task<string> AddAsync(string target, AddMemberRequest body, CancellationToken cancellationToken)
        => ChangeAsync(ApiRequest.Write(HttpMethod.Post, target).WithJson(body, ApiJson.Default.AddMemberRequest), cancellationToken);

    private async Task<string> ChangeAsync(ApiRequest call, CancellationToken cancellationToken)
        => (await _runner.RunAsync(call, cancellationToken)).Read(ApiJson.Default.MemberChangeResponse).Id;
}
