using System.Globalization;
using System.Text.Json;
using RaftStore.Cluster.Hosting;
using RaftStore.Cluster.Settings;
using RaftStore.Cluster.Tls;
using RaftStore.Kv;
using RaftStore.Kv.Reads;
using RaftStore.Kv.Tables;
using RaftStore.Node;
using RaftStore.Raft;
using RaftStore.Server.Middleware;
using RaftStore.Services.Auth;
using RaftStore.Services.Errors;
using RaftStore.Services.Memory;
using RaftStore.Services.Status;

namespace RaftStore.Server.Api.Http;

/// <summary><c>/v1/cluster</c> and <c>/v1/status</c>.</summary>
internal sealed class ClusterEndpoints(NodeService host, ServerSettings settings, CommonHeaders common, MemoryService memoryUse, BodyReader bodies)
{
    private readonly long _startedMs = Environment.TickCount64;

    /// <summary>Answers <c>GET /v1/cluster</c>: the leader's view of every member, or this node's view if there is no leader.</summary>
    public async ValueTask<Problem?> ClusterAsync(HttpContext context, ApiRequest request)
    {
        if (new QueryReader(request.Target.Query) is var query && query.Next())
        {
            return KvParameterNames.Unknown(query.Name);
        }

        ClusterView view = await host.DescribeClusterAsync();
        common.Apply(context.Response);
        WholeBody.WriteJson(context.Response, json => WriteCluster(json, view));
        return null;
    }

    /// <summary>Answers <c>GET /v1/status</c>: the status of this node.</summary>
    public ValueTask<Problem?> StatusAsync(HttpContext context, ApiRequest request) => ValueTask.FromResult(Status(context, request));

    private Problem? Status(HttpContext context, ApiRequest request)
    {
        long at = -1;
        QueryReader query = new(request.Target.Query);
        while (query.Next())
        {
            if (query.Name is not "at")
            {
                return KvParameterNames.Unknown(query.Name);
            }

            if (at >= 0 || !long.TryParse(query.Value, NumberStyles.None, CultureInfo.InvariantCulture, out at))
            {
                return new Problem(ProblemType.InvalidParameter, "'at' must be an applied index, given once.");
            }
        }

        if (host.StatusOrNull is not { } status)
        {
            common.Apply(context.Response);
            WholeBody.WriteJson(context.Response, WriteForming);
            return null;
        }

        KvView? view = host.View;
        StateHash? hash = view is null ? null : FindHash(view, at);
        if (at >= 0 && hash is null)
        {
            return new Problem(ProblemType.HashNotRecorded,
                $"This node has no state hash for index {at}: it records one at every 1,000th applied index and keeps the last few.");
        }

        common.Apply(context.Response, view?.Revision ?? 0);
        WholeBody.WriteJson(context.Response, json => WriteStatus(json, status, view, hash, request.Call.Caller));
        return null;
    }

    private static StateHash? FindHash(KvView view, long at)
    {
        IReadOnlyList<StateHash> recorded = view.RecordedHashes;
        if (at < 0)
        {
            return recorded.Count == 0 ? null : recorded[^1];
        }

        foreach (StateHash hash in recorded)
        {
            if (hash.Index == at)
            {
                return hash;
            }
        }

        return at == view.AppliedIndex ? new StateHash(at, view.Hash) : null;
    }

    private void WriteCluster(Utf8JsonWriter json, ClusterView view)
    {
        json.WriteString("clusterId"u8, host.Cluster.ToString());
        json.WriteString("leader"u8, view.Members.FirstOrDefault(member => !view.Leader.IsNone && member.Member.Id == view.Leader)?.Member.Name);
        json.WriteNumber("term"u8, view.Term);
        json.WriteNumber("commitIndex"u8, view.CommitIndex);
        json.WriteStartArray("members"u8);
        foreach (ClusterMemberView member in view.Members)
        {
            WriteMember(json, view, member);
        }

        json.WriteEndArray();
    }

    private void WriteMember(Utf8JsonWriter json, ClusterView view, ClusterMemberView member)
    {
        string client = host.Members?.Find(member.Member.Id)?.ClientAddress is { Length: > 0 } told ? told : member.Member.ClientAddress;
        json.WriteStartObject();
        json.WriteString("id"u8, member.Member.Id.ToString());
        json.WriteString("name"u8, member.Member.Name);
        json.WriteString("role"u8, member.IsVoter ? "voter"u8 : "learner"u8);
        json.WriteString("peer"u8, member.Member.PeerAddress);
        json.WriteString("client"u8, client);
        WriteKnown(json, "matchIndex"u8, member.MatchIndex);
        WriteKnown(json, "appliedIndex"u8, member.AppliedIndex);
        WriteKnown(json, "lag"u8, member.MatchIndex < 0 ? -1 : Math.Max(0, view.CommitIndex - member.MatchIndex));
        json.WriteBoolean("healthy"u8, IsHealthy(view, member));
        WriteKnown(json, "lastContactMs"u8, member.LastContactMs);
        json.WriteBoolean("hasLogSpace"u8, member.Capacity.InLog);
        json.WriteBoolean("hasMemory"u8, member.Capacity.InMemory);
        if (member.Snapshot is { } snapshot)
        {
            json.WriteStartObject("snapshot"u8);
            json.WriteNumber("heldBytes"u8, snapshot.HeldBytes);
            json.WriteNumber("bytes"u8, snapshot.LengthBytes);
            json.WriteEndObject();
        }

        if (!member.IsVoter)
        {
            json.WriteBoolean("caughtUp"u8, member.IsCaughtUp);
            json.WriteBoolean("promotesItself"u8, member.Member.AutoPromote);
            json.WriteString("replaces"u8, member.Member.Replaces.IsNone ? null : member.Member.Replaces.ToString());
        }

        json.WriteEndObject();
    }

    /// <summary>A member is healthy if it answered the leader within an election timeout.</summary>
    private bool IsHealthy(ClusterView view, ClusterMemberView member) =>
        view.FromLeader && (member.Member.Id == view.Leader || (member.LastContactMs >= 0 && member.LastContactMs <= settings.MinElectionTimeoutMs));

    private void WriteForming(Utf8JsonWriter json)
    {
        json.WriteString("name"u8, settings.Name);
        json.WriteString("phase"u8, host.WaitsFor is null ? "starting"u8 : "forming"u8);
        json.WriteString("detail"u8, host.PhaseDetail);
        json.WriteNumber("uptimeMs"u8, Environment.TickCount64 - _startedMs);
        json.WriteString("version"u8, ServerVersion.Text);
    }

    private void WriteCertificates(Utf8JsonWriter json)
    {
        json.WriteStartArray("certificates"u8);
        foreach (TlsFiles files in host.Certificates)
        {
            json.WriteStartObject();
            json.WriteString("for"u8, files.Purpose);
            json.WriteString("notAfter"u8, files.Current.NotAfter);
            json.WriteEndObject();
        }

        json.WriteEndArray();
    }

    /// <summary>Exact totals would tell when a key of somebody else is created, and how long its value is.</summary>
    private static bool ShowsTotals(KvView view, Caller caller) => Permissions.Check(new ServiceCall(caller, RequiredPermission.Metrics), view.Table<AuthView>()) is null;

    private void WriteMemory(Utf8JsonWriter json, bool showsParts)
    {
        MemoryUsage memory = memoryUse.Measure(bodies.ArrivingBytes);
        json.WriteStartObject("memory"u8);
        json.WriteNumber("usedBytes"u8, memory.ResidentBytes);
        json.WriteNumber("limitBytes"u8, memory.LimitBytes);
        if (showsParts)
        {
            json.WriteStartObject("parts"u8);
            Array.ForEach(memory.Parts, part => json.WriteNumber(part.Name, part.Bytes));
            json.WriteEndObject();
        }

        json.WriteEndObject();
    }

    private void WriteStore(Utf8JsonWriter json, KvView view, Caller caller)
    {
        bool showsTotals = ShowsTotals(view, caller);
        json.WriteNumber("revision"u8, view.Revision);
        json.WriteNumber("compactedRevision"u8, view.CompactedRevision);
        json.WriteNumber("rulesVersion"u8, (int)view.Rules);
        json.WriteNumber("maxRulesVersion"u8, (int)RulesVersion.Latest);
        if (showsTotals)
        {
            json.WriteNumber("keys"u8, view.KeyCount);
            json.WriteNumber("bytes"u8, view.StoredBytes);
        }

        QuotaUse quota = QuotaUse.Of(view, settings.QuotaBytes);
        json.WriteStartObject("quota"u8);
        if (showsTotals)
        {
            json.WriteNumber("usedBytes"u8, view.UsedBytes);
            json.WriteNumber("historyBytes"u8, view.HistoryBytes);
        }

        json.WriteNumber("limitBytes"u8, quota.LimitBytes);
        json.WriteBoolean("alarm"u8, quota.HasAlarm);
        json.WriteBoolean("readOnly"u8, quota.IsReadOnly);
        json.WriteEndObject();
    }

    private void WriteStatus(Utf8JsonWriter json, NodeStatus status, KvView? view, StateHash? hash, Caller caller)
    {
        json.WriteString("id"u8, status.Id.ToString());
        json.WriteString("name"u8, settings.Name);
        json.WriteString("clusterId"u8, host.Cluster.ToString());
        json.WriteString("phase"u8, PhaseName(status));
        json.WriteString("role"u8, status.Configuration.IsLearner(status.Id) ? "learner" : RoleName(status.Role));
        json.WriteNumber("term"u8, status.Term);
        json.WriteString("leader"u8, status.Leader.IsNone ? null : status.Configuration.Find(status.Leader)?.Name);
        json.WriteNumber("commitIndex"u8, status.CommitIndex);
        json.WriteNumber("appliedIndex"u8, status.AppliedIndex);
        json.WriteNumber("durableIndex"u8, status.DurableIndex);
        json.WriteNumber("firstIndex"u8, status.FirstIndex);
        json.WriteNumber("snapshotIndex"u8, status.SnapshotIndex);
        if (view is not null)
        {
            WriteStore(json, view, caller);
        }

        json.WriteNumber("uptimeMs"u8, Environment.TickCount64 - _startedMs);
        json.WriteString("version"u8, ServerVersion.Text);
        json.WriteBoolean("hasLogSpace"u8, status.HasLogSpace);
        json.WriteBoolean("hasMemory"u8, status.HasMemory);
        if (status.DiskShortage is { } shortage)
        {
            json.WriteStartObject("disk"u8);
            json.WriteNumber("freeBytes"u8, shortage.FreeBytes);
            json.WriteNumber("neededBytes"u8, shortage.NeededBytes);
            json.WriteEndObject();
        }

        WriteCertificates(json);
        WriteMemory(json, showsParts: view is not null && ShowsTotals(view, caller));
        json.WriteStartObject("syncLatency"u8);
        json.WriteNumber("p50Us"u8, status.SyncLatency.P50Microseconds);
        json.WriteNumber("p99Us"u8, status.SyncLatency.P99Microseconds);
        json.WriteNumber("maxUs"u8, status.SyncLatency.MaxMicroseconds);
        json.WriteEndObject();
        WriteTroubles(json, status);
        if (hash is { } recorded)
        {
            json.WriteStartObject("stateHash"u8);
            json.WriteNumber("index"u8, recorded.Index);
            json.WriteString("hash"u8, recorded.Hash);
            json.WriteEndObject();
        }
        else
        {
            json.WriteNull("stateHash"u8);
        }
    }

    /// <summary>If the node serves no data, writes the reason.</summary>
    private static void WriteTroubles(Utf8JsonWriter json, NodeStatus status)
    {
        if (status.Loading is { } loading)
        {
            json.WriteStartObject("loading"u8);
            json.WriteNumber("snapshotIndex"u8, loading.LastIncluded.Index);
            json.WriteNumber("loadedBytes"u8, loading.LoadedBytes);
            json.WriteNumber("lengthBytes"u8, loading.LengthBytes);
            json.WriteEndObject();
        }

        if (status.Divergence is { } divergence)
        {
            json.WriteStartObject("divergence"u8);
            json.WriteNumber("index"u8, divergence.Index);
            json.WriteString("ownHash"u8, divergence.OwnHash);
            json.WriteString("otherHash"u8, divergence.OtherHash);
            json.WriteBoolean("hasMajority"u8, divergence.HasMajority);
            json.WriteEndObject();
        }

        if (status.Divergence is not null && status.Repair is { Stage: not RepairStage.None } repair)
        {
            json.WriteStartObject("repair"u8);
            json.WriteString("stage"u8, StageName(repair.Stage));
            json.WriteNumber("snapshotIndex"u8, repair.Index);
            json.WriteNumber("receivedBytes"u8, repair.ReceivedBytes);
            json.WriteNumber("lengthBytes"u8, repair.LengthBytes);
            json.WriteEndObject();
        }
    }

    private ReadOnlySpan<byte> PhaseName(NodeStatus status)
        => host.Phase == NodePhase.Stopping ? "stopping"u8 : status.Divergence is not null ? "quarantined"u8 : status.Loading is not null
            ? "loading"u8 : "running"u8;

    /// <summary>The role's name in status and metrics.</summary>
    public static string RoleName(RaftRole role) => role switch
    {
        RaftRole.Follower => "follower",
        RaftRole.PreCandidate => "pre-candidate",
        RaftRole.Candidate => "candidate",
        RaftRole.Leader => "leader",
        _ => throw new ArgumentOutOfRangeException(nameof(role), role, "Not a role."),
    };

    /// <summary>The repair stage's name in the answers of status and repair.</summary>
    public static ReadOnlySpan<byte> StageName(RepairStage stage) => stage switch
    {
        RepairStage.None or RepairStage.Waiting => "waiting"u8,
        RepairStage.Receiving => "receiving"u8,
        RepairStage.Loading => "loading"u8,
        RepairStage.Lifting => "lifting"u8,
        _ => throw new ArgumentOutOfRangeException(nameof(stage), stage, "Not a stage."),
    };

    private static void WriteKnown(Utf8JsonWriter json, ReadOnlySpan<byte> name, long value)
    {
        if (value < 0)
        {
            json.WriteNull(name);
        }
        else
        {
            json.WriteNumber(name, value);
        }
    }
}
