using RaftStore.Cluster.Diagnostics;
using RaftStore.Contracts;
using RaftStore.Raft.Membership;
using RaftStore.Server.Requests;

namespace RaftStore.Server.Api.Http.Dashboard;

/// <summary>Asks the members for one request of the dashboard, with that request's credentials.</summary>
/// <param name="ownUrl">This node is not asked over HTTP, which a caller with only a certificate could not do.</param>
internal sealed class MemberSurveyor(
    HttpContext context,
    LocalNode node,
    MemberClient client,
    ClusterEndpoints own,
    Uri ownUrl
) : Surveyor
{
    protected override async Task<(NodeStatus? Status, QueryFailure? Failure)> GetStatusAsync(Uri endpoint) =>
        endpoint == ownUrl
            ? (await own.DescribeNodeAsync(ApiRequest.Of(context).Caller), null)
            : await GetAsync<NodeStatus>(endpoint, "v1/status");

    protected override async Task<ClusterStatus?> GetClusterAsync(Uri endpoint)
    {
        if (endpoint != ownUrl)
        {
            return (await GetAsync<ClusterStatus>(endpoint, "v1/cluster")).Body;
        }

        return node.State.Status is null ? null : await own.DescribeClusterAsync();
    }

    protected override Uri? AddressOf(ClusterMember member) => client.UrlOf(member.Client);

    private async Task<(T? Body, QueryFailure? Failure)> GetAsync<T>(Uri endpoint, string path)
        where T : class
    {
        // The leader may know a member that this node has not heard of.
        Member? member = node.Members?.Members.LastOrDefault(one => client.UrlOf(one.ClientAddress) == endpoint);
        return member is null
            ? (null, new("the node that serves this page does not know it yet", IsDenied: true))
            : await client.GetAsync<T>(context, member, path);
    }
}
