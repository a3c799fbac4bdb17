using RaftStore.Cluster.Diagnostics;
using RaftStore.Contracts;
using RaftStore.Raft.Membership;

namespace RaftStore.Server.Api.Http.Dashboard;

/// <summary>Asks the members for one request of the dashboard, with that request's credentials.</summary>
/// <param name="own">
/// This node's status. It is not asked over HTTP, which a caller with only a certificate could not.
/// </param>
internal sealed class MemberSurveyor(
    HttpContext context,
    LocalNode node,
    MemberClient client,
    NodeStatus own,
    Uri ownUrl,
    Func<Task<ClusterStatus>> describeCluster
) : Surveyor
{
    protected override async Task<(NodeStatus? Status, QueryFailure? Failure)> GetStatusAsync(Uri endpoint) =>
        endpoint == ownUrl ? (own, null) : await GetAsync<NodeStatus>(endpoint, "v1/status");

    protected override async Task<ClusterStatus?> GetClusterAsync(Uri endpoint)
    {
        if (endpoint != ownUrl)
        {
            return (await GetAsync<ClusterStatus>(endpoint, "v1/cluster")).Body;
        }

        return own.Role is null ? null : await describeCluster();
    }

    protected override Uri? AddressOf(ClusterMember member) => client.UrlOf(member.Client);

    private Task<(T? Body, QueryFailure? Failure)> GetAsync<T>(Uri endpoint, string path)
        where T : class
    {
        // The leader may know a member that this node has not heard of.
        Member? member = node.Members?.Members.LastOrDefault(one => client.UrlOf(one.ClientAddress) == endpoint);
        return member is null
            ? Task.FromResult<(T?, QueryFailure?)>((null, new($"{own.Name} does not know it yet", IsDenied: true)))
            : client.GetAsync<T>(context, member, path);
    }
}
