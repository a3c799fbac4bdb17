using System.Diagnostics;
using RaftStore.Contracts;

namespace RaftStore.Cluster.Diagnostics;

/// <summary>
/// Asks the nodes of a cluster about themselves. kvctl asks them directly, and the dashboard through its node.
/// </summary>
/// <remarks>
/// A survey has three steps: ask each endpoint for its status, ask one node for the member list, and ask the members
/// that no endpoint covered. The responses are then merged into one row per member. An endpoint that belongs to another
/// cluster is "foreign", and gets no row.
/// </remarks>
internal abstract class Surveyor
{
    /// <summary>After a longer survey, its first responses are out of date.</summary>
    private static readonly TimeSpan MaxDuration = TimeSpan.FromSeconds(1);

    /// <summary>The nodes that have just failed to respond. They are not asked again.</summary>
    private MemberRow[] _failed = [];

    /// <param name="clusterId">The cluster that is meant; null for that of most endpoints.</param>
    /// <param name="listsSilentEndpoints">
    /// False if some endpoints are usually unused, so that a silent one gets a row only if it is a member's.
    /// </param>
    public async Task<ClusterSurvey> TakeAsync(IEnumerable<Uri> endpoints, string? clusterId, bool listsSilentEndpoints)
    {
        long start = Stopwatch.GetTimestamp();
        ClusterSurvey survey = await TakeOnceAsync(endpoints, clusterId, listsSilentEndpoints);
        _failed = [.. survey.Rows.Where(row => row.Failure is not null)];

        // During the wait for a frozen node, the others may have elected a leader, or lost theirs.
        return survey.HasReachableNode && _failed.Length > 0 && Stopwatch.GetElapsedTime(start) > MaxDuration
            ? await TakeOnceAsync(endpoints, clusterId, listsSilentEndpoints)
            : survey;
    }

    /// <summary>Returns a node's status, or else why it is unknown.</summary>
    protected abstract Task<(NodeStatus? Status, QueryFailure? Failure)> GetStatusAsync(Uri endpoint);

    /// <summary>Returns a node's member list; null if the request fails.</summary>
    protected abstract Task<ClusterStatus?> GetClusterAsync(Uri endpoint);

    /// <summary>Where to ask a member; null if it has no usable client URL.</summary>
    protected abstract Uri? AddressOf(ClusterMember member);

    /// <summary>The cluster that most endpoints belong to; in a tie, the cluster of the earliest endpoint.</summary>
    private static string? MostCommonCluster(StatusResponse[] responses) =>
        responses
            .Select(response => response.Status?.ClusterId)
            .OfType<string>()
            .GroupBy(id => id)
            .MaxBy(group => group.Count())
            ?.Key;

    /// <summary>
    /// How far a node's clock is ahead of this machine's. The node read its clock between the request and now, so only
    /// a time outside that span proves an offset.
    /// </summary>
    private static TimeSpan OffsetOf(DateTime reported, DateTime sent)
    {
        if (reported < sent)
        {
            return reported - sent;
        }

        DateTime now = DateTime.UtcNow;
        return reported > now ? reported - now : TimeSpan.Zero;
    }

    private async Task<ClusterSurvey> TakeOnceAsync(
        IEnumerable<Uri> endpoints,
        string? clusterId,
        bool listsSilentEndpoints
    )
    {
        StatusResponse[] initial = await Task.WhenAll(endpoints.Select(AskAsync));
        clusterId ??= MostCommonCluster(initial);
        StatusResponse[] responses = [.. initial.Where(response => !IsForeign(response))];
        (ClusterStatus? cluster, bool isFromLeader) = await ClusterOfAsync(responses);
        StatusResponse[] further = await Task.WhenAll(UnqueriedMembers(cluster, responses).Select(AskAsync));
        responses = [.. responses, .. further.Where(response => !IsForeign(response))];

        // The first node may be cut off from the leader, which only now has responded.
        if (further.Any(response => response.Status?.Role == "leader"))
        {
            (cluster, isFromLeader) = await ClusterOfAsync(responses);
        }

        ClusterSurvey survey = new(
            clusterId ?? cluster?.ClusterId,
            cluster,
            Merge(cluster, isFromLeader, responses, listsSilentEndpoints),
            [
                .. initial
                    .Where(IsForeign)
                    .Select(response => new ForeignNode(response.Endpoint.Authority, response.Status!.ClusterId!)),
            ]
        );
        return Resilience.WithZones(survey);

        bool IsForeign(StatusResponse response) => response.Status?.ClusterId is { } id && id != clusterId;
    }

    private async Task<StatusResponse> AskAsync(Uri endpoint)
    {
        if (Array.Find(_failed, row => row.Endpoint == endpoint) is { } known)
        {
            return new StatusResponse(endpoint, Status: null, known.Failure, ClockAhead: default);
        }

        DateTime sent = DateTime.UtcNow;
        (NodeStatus? status, QueryFailure? failure) = await GetStatusAsync(endpoint);
        return new StatusResponse(endpoint, status, failure, OffsetOf(status?.Time?.ToUniversalTime() ?? sent, sent));
    }

    /// <summary>Queries the leader first, because only the leader knows the members' health.</summary>
    private async Task<(ClusterStatus? Cluster, bool IsFromLeader)> ClusterOfAsync(StatusResponse[] responses)
    {
        foreach (
            StatusResponse response in responses
                .Where(response => response.Status is not null)
                .OrderByDescending(response => (response.Status!.Role == "leader", response.Status.Term))
        )
        {
            if (await GetClusterAsync(response.Endpoint) is { } cluster)
            {
                return (cluster, response.Status!.Role == "leader" || cluster.Members.Any(one => one.Healthy == true));
            }
        }

        return (null, false);
    }

    private IEnumerable<Uri> UnqueriedMembers(ClusterStatus? cluster, StatusResponse[] responses)
    {
        var asked = responses
            .Select(response => response.Endpoint.Authority)
            .ToHashSet(StringComparer.OrdinalIgnoreCase);
        foreach (ClusterMember member in cluster?.Members ?? [])
        {
            if (
                !Array.Exists(responses, response => response.Is(member))
                && AddressOf(member) is { } address
                && !asked.Contains(address.Authority)
            )
            {
                yield return address;
            }
        }
    }

    /// <summary>
    /// Makes a row for each member, with its response, and then rows for the responses that are left.
    /// </summary>
    private List<MemberRow> Merge(
        ClusterStatus? cluster,
        bool isFromLeader,
        StatusResponse[] responses,
        bool listsSilentEndpoints
    )
    {
        var rows = new List<MemberRow>();
        var left = responses.ToList();
        foreach (ClusterMember member in cluster?.Members ?? [])
        {
            // An endpoint that did not respond has not said who it is, so it is matched by its address.
            StatusResponse? response = left.Find(candidate => candidate.Is(member))
                ?? left.Find(candidate =>
                    candidate.Status is null && AddressOf(member)?.Authority == candidate.Endpoint.Authority
                );
            left.RemoveAll(candidate => candidate == response || candidate.Is(member));
            rows.Add(
                new MemberRow(
                    member.Name,
                    response?.Endpoint ?? AddressOf(member),
                    response?.Status,
                    member,
                    isFromLeader,
                    response?.Failure
                )
                {
                    ClockAhead = response?.ClockAhead ?? default,
                }
            );
        }

        foreach (StatusResponse response in left)
        {
            if (response.Status is not null || listsSilentEndpoints)
            {
                rows.Add(
                    new MemberRow(
                        response.Status?.Name,
                        response.Endpoint,
                        response.Status,
                        Member: null,
                        IsFromLeader: false,
                        response.Failure
                    )
                );
            }
        }

        return
        [
            .. rows.OrderBy(row => row.Name is null).ThenBy(row => row.Name ?? row.Address, StringComparer.Ordinal),
        ];
    }

    private sealed record StatusResponse(Uri Endpoint, NodeStatus? Status, QueryFailure? Failure, TimeSpan ClockAhead)
    {
        /// <summary>
        /// Whether this response came from the given member. A node that is still starting is matched by name, because
        /// it does not report its id yet.
        /// </summary>
        public bool Is(ClusterMember member) =>
            Status is not null && (Status.Id is null ? Status.Name == member.Name : Status.Id == member.Id);
    }
}
