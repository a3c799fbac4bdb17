using RaftStore.Contracts;
using RaftStore.Kv;
using RaftStore.Node;
using RaftStore.Node.Membership;
using RaftStore.Raft.Membership;
using RaftStore.Server.Connections;
using RaftStore.Server.Requests;
using RaftStore.Server.Responses;
using RaftStore.Services.Health;
using RaftStore.Services.Memory;
using RaftStore.Services.Overload;

namespace RaftStore.Server.Api.Http;

/// <summary><c>/v1/cluster</c> and <c>/v1/status</c>.</summary>
internal sealed class ClusterEndpoints(
    LocalNode host,
    ServerSettings settings,
    CommonHeaders common,
    MemoryUsageService memoryUse,
    ClientConnections connections,
    FairQueuing fairness,
    HealthService health,
    KeyFileMonitor? keyFiles = null
)
{
    /// <summary>The maximum number of clients listed in the <c>queued</c> field of the status response.</summary>
    private const int MaxQueuedClients = 5;

    private readonly long _startedMs = Environment.TickCount64;

    public void Map(IEndpointRouteBuilder app)
    {
        // Callers with the Members permission can read the status without a rate limit, because changing the members
        // requires listing them first.
        RouteGroupBuilder routes = app.MapApiGroup("Cluster", "cluster", RequiredPermission.Authenticated)
            .WithPolicy(policy => policy with { RateLimitExemption = RequiredPermission.Members });
        routes
            .MapGetAndHead("/v1/cluster", ClusterAsync)
            .Needs(RequestKind.ClusterStatus)
            .Describe<ClusterStatus>("Show the members and the leader");
        routes
            .MapGetAndHead("/v1/status", StatusAsync)
            .Needs(kind: null)
            .WithMetricName("status")
            .Describe<NodeStatus>("Show this node's status", [Parameters.At]);
    }

    /// <summary>A node's role in the API.</summary>
    public static string RoleName(ReplicaStatus status) =>
        status.Configuration.IsLearner(status.Id)
            ? "learner"
            : JsonNamingPolicy.KebabCaseLower.ConvertName(status.Role.ToString());

    /// <summary>The leader's view of every member, or this node's view if there is no leader.</summary>
    public async Task<ClusterStatus> DescribeClusterAsync()
    {
        ClusterView view = await host.StartedReplica.DescribeClusterAsync(host.DefaultDeadlineMs);
        string? leader = view
            .Members.FirstOrDefault(member => !view.Leader.IsNone && member.Member.Id == view.Leader)
            ?.Member.Name;

        // The new and the old voters differ only during a membership change.
        ZoneFailureTolerance zones = new(Voters(member => !member.IsOutgoing), Voters(member => !member.IsIncoming));

        // Only the leader knows which members are up.
        Func<NodeId, bool>? isUp = view.FromLeader
            ? id => view.Members.Any(member => member.Member.Id == id && IsHealthy(view, member))
            : null;
        return new ClusterStatus(host.Cluster.ToString(), leader, view.Term, view.CommitIndex)
        {
            Members = [.. view.Members.Select(member => Describe(view, member))],
            Zones = zones
                .Zones.Select(zone => new ZoneStatus(
                    zone,
                    zones.VotersIn(zone),
                    zones.Survives(zone),
                    isUp is null ? null : zones.Survives(zone, isUp)
                ))
                .NullIfEmpty(),
            ZoneSummary = zones.Describe(isUp),
        };

        Member[] Voters(Func<ClusterMemberView, bool> isIncluded) =>
            [.. view.Members.Where(one => one.IsVoter && isIncluded(one)).Select(one => one.Member)];
    }

    /// <summary>
    /// This node's status; that of a node that has not started has only a <see cref="StartupStatus"/>.
    /// </summary>
    /// <param name="at">The applied index whose state hash the caller wants; -1 for the newest recorded hash.</param>
    public async Task<NodeStatus> DescribeNodeAsync(Caller caller, long at = -1)
    {
        NodeState state = host.State;
        if (state.Status is not { } status)
        {
            return new NodeStatus
            {
                Name = settings.Name,
                Phase = PhaseName(state),
                Detail = state.Obstacle,
                UptimeMs = Environment.TickCount64 - _startedMs,
                Version = ServerVersion.Text,
                Problems = health.FindProblems(showsDetails: false),
            };
        }

        // This also brings the health check key_files up to date, so it comes before the problems are collected.
        TimeSpan keysTimeout = TimeSpan.FromMilliseconds(HealthService.ProbeTimeoutMs / 2);
        DataKeyStatus? dataKeys = keyFiles is null ? null : await keyFiles.CheckAsync(keysTimeout);
        KvView? view = host.View;
        StateHash? hash = view is null ? null : FindHash(view, at);

        // Only callers with the Metrics permission see the store's exact totals. Changes in the totals would reveal
        // when another user creates a key, and how long its value is.
        bool showsTotals =
            view is not null
            && caller.PermissionsBy(view.Table<AuthView>(), host).Admin.HasFlag(AdminPermissions.Metrics);
        NodeStatus body = Describe(status, hash, showsTotals) with { DataKeys = dataKeys };
        if (view is not null)
        {
            body = WithStore(body, view, showsTotals);
        }

        return body with
        {
            Advice = health.FindAdvice(body, showsTotals).NullIfEmpty(),
        };
    }

    /// <summary>Handles <c>GET /v1/cluster</c>.</summary>
    private async ValueTask<Problem?> ClusterAsync(HttpContext context, ApiRequest request) =>
        common.WriteJson(context.Response, await DescribeClusterAsync());

    /// <summary>Handles <c>GET /v1/status</c>.</summary>
    private async ValueTask<Problem?> StatusAsync(HttpContext context, ApiRequest request)
    {
        long at = Parameters.At.Of(request.Target) ?? -1;
        NodeStatus body = await DescribeNodeAsync(request.Caller, at);
        if (body.Role is null)
        {
            return common.WriteJson(
                context.Response,
                new StartupStatus(
                    body.Name!,
                    body.Phase!,
                    body.Detail!,
                    body.UptimeMs!.Value,
                    body.Version!,
                    body.Problems!
                )
            );
        }

        return at >= 0 && body.StateHash is null
            ? new Problem(
                ProblemType.HashNotRecorded,
                $"This node has no state hash for index {at}: it records one at every 1,000th applied index and keeps the last few."
            )
            : common.WriteJson(context.Response, body, body.Revision);
    }

    /// <summary>The state hash at an applied index, or the newest recorded one if the index is -1.</summary>
    private static StateHash? FindHash(KvView view, long at)
    {
        StateHash[] recorded = [.. view.RecordedHashes.Where(hash => at < 0 || hash.Index == at)];
        if (recorded.Length > 0)
        {
            return recorded[^1];
        }

        return at == view.AppliedIndex ? new StateHash(at, view.Hash) : null;
    }

    private static long? KnownOrNull(long value) => value < 0 ? null : value;

    private ClusterMember Describe(ClusterView view, ClusterMemberView member) =>
        new(
            member.Member.Id.ToString(),
            member.Member.Name,
            Role: member.IsVoter ? "voter" : "learner",
            Peer: member.Member.PeerAddress,
            Client: host.Members?.Find(member.Member.Id)?.ClientAddress is { Length: > 0 } published
                ? published
                : member.Member.ClientAddress,
            MatchIndex: KnownOrNull(member.MatchIndex),
            AppliedIndex: KnownOrNull(member.AppliedIndex),
            Lag: member.MatchIndex < 0 ? null : Math.Max(0, view.CommitIndex - member.MatchIndex),
            Healthy: IsHealthy(view, member),
            LastContactMs: KnownOrNull(member.LastContactMs),
            HasLogSpace: member.Capacity.InLog,
            HasMemory: member.Capacity.InMemory,
            Snapshot: member.Snapshot is { } snapshot ? new(snapshot.HeldBytes, snapshot.LengthBytes) : null,
            CaughtUp: member.IsVoter ? null : member.IsCaughtUp,
            AutoPromote: member.IsVoter ? null : member.Member.AutoPromote,
            Replaces: member.Member.Replaces.IsNone ? null : member.Member.Replaces.ToString(),
            Version: host.Running!.Transport.Peers.VersionOf(member.Member.Id),
            Zone: member.Member.Zone.NullIfEmpty(),
            LeaderPriority: member.Member.LeaderPriority == 0 ? null : member.Member.LeaderPriority,
            ReadReplica: member.Member.IsReadReplica ? true : null,
            Stalled: member.IsStalled ? true : null,
            TooSmall: member.IsTooSmall ? true : null,
            WaitsFor: view.FromLeader ? WaitOf(member) : null,
            Spare: member is { IsVoter: false, Member.IsSpare: true } ? true : null
        );

    private static string? WaitOf(ClusterMemberView member) =>
        member switch
        {
            { IsVoter: true } or { Member.IsReadReplica: true } => null,
            { IsTooSmall: true } => "memory",
            { IsCaughtUp: false } => "catch-up",
            { Member.AutoPromote: false } => "promote",
            { Member.IsSpare: true } => "vacancy",
            _ => null,
        };

    /// <summary>A member is healthy if it responded to the leader within an election timeout.</summary>
    private bool IsHealthy(ClusterView view, ClusterMemberView member) =>
        view.FromLeader
        && (
            member.Member.Id == view.Leader
            || (member.LastContactMs >= 0 && member.LastContactMs <= settings.MinElectionTimeoutMs)
        );

    private IEnumerable<QueuedClient> QueuedClients() =>
        fairness
            .Levels.SelectMany(level =>
                level.WaitingClients().Select(one => new QueuedClient($"{one.Key}", level.Name, one.Value))
            )
            .OrderByDescending(one => one.Waiting)
            .Take(MaxQueuedClients);

    private NodeStatus Describe(ReplicaStatus status, StateHash? hash, bool showsTotals)
    {
        MemoryUsage memory = memoryUse.Measure();
        return new()
        {
            Id = status.Id.ToString(),
            Name = settings.Name,
            ClusterId = host.Cluster.ToString(),
            Phase = PhaseName(host.State),
            Role = RoleName(status),
            Term = status.Term,
            Leader = status.Leader.IsNone ? null : status.Configuration.Find(status.Leader)?.Name,
            CommitIndex = status.CommitIndex,
            AppliedIndex = status.AppliedIndex,
            DurableIndex = status.DurableIndex,
            FirstIndex = status.FirstIndex,
            SnapshotIndex = status.SnapshotIndex,
            UptimeMs = Environment.TickCount64 - _startedMs,
            Version = ServerVersion.Text,
            HasLogSpace = status.HasLogSpace,
            HasMemory = status.HasMemory,
            Disk = status.DiskShortage is { } shortage ? new(shortage.FreeBytes, shortage.NeededBytes) : null,
            Certificates =
            [
                .. host.Machine.Certificates.Select(files => new CertificateInfo(
                    files.Purpose,
                    files.Current.NotAfter,
                    files.Current.CaNotAfter
                )),
            ],
            Memory = new(
                memory.ResidentBytes,
                memory.LimitBytes,
                showsTotals ? memory.Parts.ToDictionary() : null,
                host.Budget.Shares.Quota
            ),
            DisconnectedPeers = host.Running!.DisconnectedPeers.Select(member => member.Name).NullIfEmpty(),
            DuplicatePeers = host
                .Running.Transport.Duplicates.Recent.Select(one => new DuplicatePeer(
                    one.Name,
                    one.Address,
                    one.RefusedAddress
                ))
                .NullIfEmpty(),
            OlderCopyPeers = host.Running.OlderCopyPeers.Select(member => member.Name).NullIfEmpty(),
            Problems = health.FindProblems(showsDetails: showsTotals).NullIfEmpty(),
            Queued = showsTotals ? QueuedClients().NullIfEmpty() : null,
            SyncLatency = new(
                status.SyncLatency.P50Microseconds,
                status.SyncLatency.P99Microseconds,
                status.SyncLatency.MaxMicroseconds
            ),
            Loading = status.Loading is { } loading
                ? new(loading.LastIncluded.Index, loading.LoadedBytes, loading.LengthBytes)
                : null,
            Divergence = status.Divergence is { } found
                ? new(found.Index, found.OwnHash, found.OtherHash, found.HasMajority)
                : null,
            StateHash = hash is { } recorded ? new(recorded.Index, recorded.Hash) : null,
            Time = DateTime.UtcNow,
            Connections = new(connections.Limiter.Count, connections.Limit.Count, connections.Limit.Source),
            Zone = settings.Zone.NullIfEmpty(),
            LeaderPriority = settings.LeaderPriority == 0 ? null : settings.LeaderPriority,
            Timeouts = new(settings.HeartbeatMs, settings.MinElectionTimeoutMs),
            Faults = host.Machine.Faults is { } faults
                ? FaultsJson.From(faults.Plan, faults.FramesDropped, faults.FramesDelayed)
                : null,
        };
    }

    private NodeStatus WithStore(NodeStatus status, KvView view, bool showsTotals)
    {
        QuotaUsage quota = QuotaUsage.Of(view, settings.QuotaBytes);
        return status with
        {
            Revision = view.Revision,
            CompactedRevision = view.CompactedRevision,
            RulesVersion = view.Rules == RulesVersion.None ? null : (int)view.Rules,
            MaxRulesVersion = (int)RulesVersion.Latest,
            Keys = showsTotals ? view.KeyCount : null,
            Bytes = showsTotals ? view.StoredBytes : null,
            Quota = new(
                showsTotals ? view.UsedBytes : null,
                showsTotals ? view.HistoryBytes : null,
                quota.LimitBytes,
                quota.HasAlarm,
                quota.IsReadOnly
            ),
        };
    }

    private static string PhaseName(NodeState state) =>
        state switch
        {
            { Standing: Storage.Standing.Held } => "held",
            { Standing: Storage.Standing.Superseded, Status: null } => "superseded",
            { Phase: NodePhase.Forming } => "forming",
            { Phase: NodePhase.Starting } => "starting",
            { IsStopping: true } => "stopping",
            { Status.Divergence: not null } => "quarantined",
            { Status.Loading: not null } => "loading",
            _ => "running",
        };
}
