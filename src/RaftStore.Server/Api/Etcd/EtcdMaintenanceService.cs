using System.Buffers.Binary;
using System.IO.Hashing;
using RaftStore.Etcd;
using RaftStore.Kv;
using RaftStore.Kv.Mvcc;
using RaftStore.Node;
using RaftStore.Server.Requests;
using RaftStore.Server.Responses;
using RaftStore.Server.Telemetry;
using RaftStore.Services.Health;
using RaftStore.Services.Limits;
using RaftStore.Services.Members;
using RaftStore.Services.Overload;

namespace RaftStore.Server.Api.Etcd;

/// <summary>etcd's service <c>Maintenance</c>. Responses describe only the node that handles the call.</summary>
internal sealed class EtcdMaintenanceService(
    LocalNode node,
    KvService store,
    MemberService members,
    HealthService health,
    ServerSettings settings
)
{
    /// <summary>The cluster version reported to clients. As in etcd, the cluster version's patch number is 0.</summary>
    public string ClusterVersion { get; } = $"{settings.EtcdVersion.ToString(2)}.0";

    private ulong Self => node.Id.Value;

    /// <summary>Always fails: there is no older etcd version to downgrade to.</summary>
    public static Task<HeaderResponse> DowngradeAsync(EtcdCall call, DowngradeRequest request) =>
        throw (
            request.Action == DowngradeAction.Cancel
                ? EtcdErrors.Precondition("no inflight downgrade job")
                : EtcdErrors.Invalid(
                    Version.TryParse(request.Version, out _)
                        ? "invalid downgrade target version"
                        : "wrong downgrade target version format"
                )
        );

    /// <summary>Responds to <c>GET /version</c>.</summary>
    public ValueTask<Problem?> VersionAsync(HttpContext context, ApiRequest request)
    {
        FixedLengthBody.WriteJson(context.Response, json =>
        {
            json.WriteString("etcdserver"u8, settings.EtcdVersion.ToString());
            json.WriteString("etcdcluster"u8, ClusterVersion);
            json.WriteString("storage"u8, ClusterVersion);
        });
        return default;
    }

    /// <summary>Reports the node's status.</summary>
    public Task<StatusResponse> StatusAsync(EtcdCall call, EmptyRequest request)
    {
        ReplicaStatus status = node.Status;
        long size = PublicSize();
        return Task.FromResult(
            new StatusResponse
            {
                Header = node.Header(),
                Version = settings.EtcdVersion.ToString(),
                DbSize = size,
                DbSizeInUse = size,
                Leader = status.Leader.Value,
                RaftIndex = (ulong)status.CommitIndex,
                RaftTerm = (ulong)status.Term,
                RaftAppliedIndex = (ulong)status.AppliedIndex,
                IsLearner = status.Configuration.IsLearner(node.Id),
                Errors =
                [
                    .. status.IsLeaderless ? [EtcdErrors.NoLeader().Status.Detail] : Array.Empty<string>(),
                    .. Alarms.Of(node).Select(alarm => $"memberID:{Self} alarm:{Alarms.NameOf(alarm)} "),
                ],
                StorageVersion = ClusterVersion,
                DbSizeQuota = node.View is { } view ? QuotaUsage.Of(view, settings.QuotaBytes).LimitBytes : 0,
                DowngradeInfo = new DowngradeInfo(),
            }
        );
    }

    /// <summary>
    /// Lists, raises or clears alarms. An alarm means that the store or a disk is full, or that this node's data is
    /// corrupt. Alarms normally clear when their cause is gone. The NOSPACE alarm stays active if an operator or
    /// <see cref="NodeQuota"/> has made the store read-only. As in etcd, the response names the alarm that the request
    /// raised or cleared, with the request's member id.
    /// </summary>
    public async Task<AlarmResponse> AlarmAsync(EtcdCall call, AlarmRequest request)
    {
        bool activates = request.Action == AlarmAction.Activate;
        ulong member = request.Action == AlarmAction.Get ? Self : request.MemberId;
        if (request.Action == AlarmAction.Get)
        {
            return ToResponse(
                Alarms.Of(node).Where(alarm => request.Alarm == AlarmType.None || request.Alarm == alarm)
            );
        }

        if (!activates && request.Alarm == AlarmType.Corrupt && node.Status.Divergence is not null)
        {
            throw EtcdErrors.Precondition(
                "the alarm CORRUPT cannot be disarmed, because this member's state differs; replace it with kvctl member replace"
            );
        }

        // Only NOSPACE can be raised or cleared, and it may already be in the requested state.
        if (request.Alarm != AlarmType.Nospace || activates == (await call.ReadViewAsync(store)).Limits.IsReadOnly)
        {
            return ToResponse(activates && request.Alarm == AlarmType.Nospace ? [request.Alarm] : []);
        }

        KvSettingChange change = new(KvSetting.Find("readOnly")!, activates ? 1 : 0);
        ReadOutcome outcome = await store.ChangeSettingsAsync(
            call.Service with
            {
                Permission = RequiredPermission.Settings,
            },
            [change]
        );
        EtcdErrors.ThrowIfAny(outcome.Problem);
        return ToResponse([request.Alarm]);

        AlarmResponse ToResponse(IEnumerable<AlarmType> alarms) =>
            new()
            {
                Header = node.Header(),
                Alarms = [.. alarms.Select(alarm => new AlarmMember { MemberId = member, Alarm = alarm })],
            };
    }

    /// <summary>Does nothing: the store needs no defragmentation.</summary>
    public Task<HeaderResponse> DefragmentAsync(EtcdCall call, EmptyRequest request) =>
        Task.FromResult(new HeaderResponse { Header = node.Header() });

    /// <summary>Returns a hash of this node's current data.</summary>
    public async Task<HashResponse> HashAsync(EtcdCall call, EmptyRequest request) =>
        await HashKvAsync(call, new HashKvRequest()) with
        {
            CompactRevision = 0,
            HashRevision = 0,
        };

    /// <summary>Returns a hash of the keys at a revision. The hash is the same on all members.</summary>
    public async Task<HashResponse> HashKvAsync(EtcdCall call, HashKvRequest request)
    {
        long? revision = request.Revision <= 0 ? null : request.Revision;
        using ReadOutcome read = await store.ReadAsync(
            call.Service,
            new ReadConstraints(IsStale: true, Revision: revision) { ReadsKeys = true, IsShared = true }
        );
        EtcdErrors.ThrowIfAny(read.Problem);
        KvView view = read.View!;
        XxHash32 hash = new();
        byte[] numbers = new byte[2 * sizeof(long)];
        await read.Reader!.Read(new RangeQuery(KvRange.From(default)) { Revision = revision ?? 0 })
            .VisitAsync(call.NextTimeSlice, (in KvItemSpan item) =>
            {
                BinaryPrimitives.WriteInt64LittleEndian(numbers, item.ModRevision);
                BinaryPrimitives.WriteInt64LittleEndian(numbers.AsSpan(sizeof(long)), item.Version);
                hash.Append(numbers);
                hash.Append(item.KeyAndValue);
                return true;
            });
        return new HashResponse
        {
            Header = node.HeaderAt(view.Revision),
            Hash = hash.GetCurrentHashAsUInt32(),
            CompactRevision = view.IsCompacted ? view.CompactedRevision : -1,
            HashRevision = revision ?? view.Revision,
        };
    }

    /// <summary>Transfers leadership to another member. Only the leader accepts this request.</summary>
    public async Task<HeaderResponse> MoveLeaderAsync(EtcdCall call, MoveLeaderRequest request)
    {
        ReplicaStatus status = node.Status;
        if (status.Leader != node.Id)
        {
            throw EtcdErrors.NotLeader();
        }

        // etcd's ids have 64 bits, and ours have 32. An id that does not fit belongs to no member.
        NodeId target = new(unchecked((uint)request.TargetId));
        if (target.Value != request.TargetId || !status.Configuration.IsVoter(target))
        {
            throw EtcdErrors.BadTransferee();
        }

        MemberChangeOutcome outcome = await members.TransferAsync(call.Service, target);
        EtcdErrors.ThrowIfAny(outcome.Problem);
        return new HeaderResponse { Header = node.Header() };
    }

    /// <summary>Responds to <c>grpc.health.v1.Health</c>.</summary>
    public Task<HealthCheckResponse> CheckHealthAsync(EtcdCall call, HealthCheckRequest request) =>
        Task.FromResult(
            new HealthCheckResponse { Status = health.IsInService() ? ServingStatus.Serving : ServingStatus.NotServing }
        );

    /// <summary>
    /// The store's size, in a form that is safe to show to any caller. With authentication enabled, the size is rounded
    /// up to whole MiB to hide the lengths of values.
    /// </summary>
    private long PublicSize()
    {
        if (node.View is not { } view)
        {
            return 0;
        }

        const long MiB = 1 << 20;
        return view.Table<AuthView>().IsEnabled ? ((view.UsedBytes / MiB) + 1) * MiB : view.UsedBytes;
    }
}
