using System.Buffers.Binary;
using System.IO.Hashing;
using RaftStore.Etcd;
using RaftStore.Kv;
using RaftStore.Kv.Tables;
using RaftStore.Node;
using RaftStore.Raft;
using RaftStore.Server.Service;
using RaftStore.Server.Startup;

namespace RaftStore.Server.Etcd;

/// <summary>etcd's service <c>Maintenance</c>. Its answers are about the node that was asked.</summary>
internal sealed class MaintenanceCalls(NodeHost host, StoreService store, MemberService members)
{
    /// <summary>The version of etcd that this API is equal to. Kubernetes asks watches for their progress from 3.5.13 on.</summary>
    public const string EtcdVersion = "3.5.21";

    private ulong Self => host.Id.Value;

    /// <summary>Tells the node's state.</summary>
    public Task<StatusResponse> StatusAsync(EtcdCall call, EmptyRequest request)
    {
        NodeStatus status = host.Replica!.Status;
        long size = PublicSize();
        return Task.FromResult(new StatusResponse
        {
            Header = host.Header(),
            Version = EtcdVersion,
            DbSize = size,
            DbSizeInUse = size,
            Leader = status.Leader.Value,
            RaftIndex = (ulong)status.CommitIndex,
            RaftTerm = (ulong)status.Term,
            RaftAppliedIndex = (ulong)status.AppliedIndex,
            IsLearner = status.Configuration.IsLearner(host.Id),
            Errors = IsFull() ? ["etcdserver: mvcc: database space exceeded"] : null,
        });
    }

    /// <summary>Lists the alarms: that the store is full, or that this node's data is wrong. They end by themselves when the cause is gone, unless an operator
    /// or <see cref="NodeQuota"/> has made the store read-only. As in etcd, the answer to a change names the alarm that it began or ended.</summary>
    public async Task<AlarmResponse> AlarmAsync(EtcdCall call, AlarmRequest request)
    {
        bool isSet = request.Action == AlarmAction.Activate;
        if (request.Alarm != AlarmType.Corrupt && request.Action != AlarmAction.Get && isSet != await IsReadOnlyAsync(call))
        {
            ServiceCall change = call.Service with { Right = Right.Settings };
            if ((await store.ChangeSettingsAsync(change, [new KvSettingChange(KvSetting.Find("readOnly")!, isSet ? 1 : 0)])).Problem is { } refused)
            {
                throw EtcdErrors.Of(refused);
            }

            return new AlarmResponse { Header = host.Header(), Alarms = [new AlarmMember { MemberId = Self, Alarm = AlarmType.Nospace }] };
        }

        List<AlarmMember> alarms = [];
        if (IsFull() && request.Alarm is AlarmType.None or AlarmType.Nospace)
        {
            alarms.Add(new AlarmMember { MemberId = Self, Alarm = AlarmType.Nospace });
        }

        if (host.Replica!.Status.Divergence is not null && request.Alarm is AlarmType.None or AlarmType.Corrupt)
        {
            alarms.Add(new AlarmMember { MemberId = Self, Alarm = AlarmType.Corrupt });
        }

        return new AlarmResponse { Header = host.Header(), Alarms = alarms };
    }

    /// <summary>Has nothing to do: the store needs no defragmentation.</summary>
    public Task<HeaderResponse> DefragmentAsync(EtcdCall call, EmptyRequest request) => Task.FromResult(new HeaderResponse { Header = host.Header() });

    /// <summary>A hash of this node's data as it is now.</summary>
    public Task<HashResponse> HashAsync(EtcdCall call, EmptyRequest request) => HashKvAsync(call, new HashKvRequest());

    /// <summary>A hash of the keys at a revision. It is the same on all members.</summary>
    public async Task<HashResponse> HashKvAsync(EtcdCall call, HashKvRequest request)
    {
        long? revision = request.Revision == 0 ? null : request.Revision;
        using ReadOutcome read = await store.ReadAsync(call.Service, new ReadTerms(IsStale: true, Revision: revision) { ReadsKeys = true });
        if (read.Problem is { } refused)
        {
            throw EtcdErrors.Of(refused);
        }

        KvView view = read.View!;
        XxHash32 hash = new();
        byte[] numbers = new byte[2 * sizeof(long)];
        read.Reader!.Read(new RangeQuery(KeyRange.From(default)) { Revision = revision ?? 0 }).Visit((in KvItemSpan item) =>
        {
            BinaryPrimitives.WriteInt64LittleEndian(numbers, item.ModRevision);
            BinaryPrimitives.WriteInt64LittleEndian(numbers.AsSpan(sizeof(long)), item.Version);
            hash.Append(numbers);
            hash.Append(item.KeyAndValue);
            return true;
        });
        return new HashResponse { Header = host.HeaderAt(view.Revision), Hash = hash.GetCurrentHashAsUInt32(), CompactRevision = view.CompactedRevision };
    }

    /// <summary>Hands leadership to another member. Only the leader takes this request.</summary>
    public async Task<HeaderResponse> MoveLeaderAsync(EtcdCall call, MoveLeaderRequest request)
    {
        NodeStatus status = host.Replica!.Status;
        if (status.Leader != host.Id)
        {
            throw EtcdErrors.NotLeader();
        }

        NodeId target = new(unchecked((uint)request.TargetId));
        if (target.Value != request.TargetId || !status.Configuration.IsMember(target) || status.Configuration.IsLearner(target))
        {
            throw EtcdErrors.BadTransferee();
        }

        return (await members.TransferAsync(call.Service, target)).Problem is { } refused
            ? throw EtcdErrors.Of(refused) : new HeaderResponse { Header = host.Header() };
    }

    /// <summary>Answers <c>grpc.health.v1.Health</c>.</summary>
    public Task<HealthCheckResponse> CheckHealthAsync(EtcdCall call, HealthCheckRequest request) => Task.FromResult(new HealthCheckResponse
    {
        Status = host.Replica?.Status.Leader.IsNone == false ? ServingStatus.Serving : ServingStatus.NotServing,
    });

    private async Task<bool> IsReadOnlyAsync(EtcdCall call)
    {
        ReadOutcome read = await store.ReadAsync(call.Service, default);
        return read.Problem is { } refused ? throw EtcdErrors.Of(refused) : read.View!.Limits.IsReadOnly;
    }

    /// <summary>Anybody may ask for the size. So if rights are checked, it is rounded up to whole mebibytes, and tells nothing about single values.</summary>
    private long PublicSize() => host.Replica!.View is not { } view ? 0
        : view.Table<AuthView>().IsEnabled ? ((view.UsedBytes >> 20) + 1) << 20 : view.UsedBytes;

    /// <summary>The node's own quota does not count here, because it raises the alarm by making the store read-only.</summary>
    private bool IsFull() => host.Replica!.View is { } view && QuotaUse.Of(view, ownBytes: 0).HasAlarm;
}
