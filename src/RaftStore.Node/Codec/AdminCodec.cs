using RaftStore.Node.Messages;

namespace RaftStore.Node.Codec;

/// <summary>Converts admin requests and responses to and from their protobuf records.</summary>
internal static class AdminCodec
{
    /// <summary>The result code for "the receiver is not the leader".</summary>
    private const uint NotLeader = uint.MaxValue;

    private const int MaxNameLength = 63;

    public static AdminRequestRecord ToRecord(AdminRequest request)
    {
        AdminRequestRecord record = new()
        {
            RequestId = request.Id,
            TimeoutMs = (uint)Math.Clamp(request.TimeoutMs, 0, uint.MaxValue),
            IsRepeated = request.IsRepeated,
        };
        return request.Action switch
        {
            MembershipAction { Change: LearnerAddition add } => record with { Add = ToRecord(add) },
            MembershipAction { Change: LearnerPromotion promote } => record with
            {
                Promote = promote.Id.Value,
                ForcesPromotion = promote.Force,
            },
            MembershipAction { Change: MemberRemoval remove } => record with
            {
                Remove = new MemberRemovalRecord { Id = remove.Id.Value, Force = remove.Force },
            },
            MembershipAction { Change: MemberUpdate update } => record with { Update = ToRecord(update) },
            MembershipAction { Change: WantedVotersChange wanted } => record with { WantedVoters = (uint)wanted.Count },
            TransferAction transfer => record with { TransferTo = transfer.Target.Value },
            _ => throw new NotSupportedException($"Unknown action {request.Action}."),
        };
    }

    public static AdminResponseRecord ToRecord(AdminResponse response) =>
        new()
        {
            RequestId = response.Id,
            Result = response.Outcome is { } outcome ? (uint)outcome.Result : NotLeader,
            Member = response.Outcome?.Member.Value ?? 0,
        };

    /// <summary>Returns null if the bytes are malformed.</summary>
    public static AdminRequest? FromRequest(FrameEnvelope envelope, ReadOnlyMemory<byte> bytes) =>
        ProtobufMessages.TryParse<AdminRequestRecord>(bytes.Span) is { } record && ActionOf(record) is { } action
            ? new AdminRequest(
                envelope.From,
                envelope.To,
                envelope.Term,
                record.RequestId,
                record.TimeoutMs,
                record.IsRepeated,
                action
            )
            : null;

    /// <summary>Returns null if the bytes are malformed.</summary>
    public static AdminResponse? FromResponse(FrameEnvelope envelope, ReadOnlyMemory<byte> bytes)
    {
        if (ProtobufMessages.TryParse<AdminResponseRecord>(bytes.Span) is not { } record)
        {
            return null;
        }

        if (record.Result == NotLeader)
        {
            return new AdminResponse(envelope.From, envelope.To, envelope.Term, record.RequestId, Outcome: null);
        }

        // TooSmall is the highest result that is sent between nodes.
        return record.Result <= (uint)AdminResult.TooSmall
            ? new AdminResponse(
                envelope.From,
                envelope.To,
                envelope.Term,
                record.RequestId,
                new AdminOutcome((AdminResult)record.Result, new(record.Member))
            )
            : null;
    }

    private static LearnerAdditionRecord ToRecord(LearnerAddition add) =>
        new()
        {
            Name = add.Name,
            PeerAddress = add.PeerAddress,
            ClientAddress = add.ClientAddress,
            AutoPromote = add.AutoPromote,
            Replaces = add.Replaces.Value,
            Instance = add.Instance,
            Zone = add.Placement.Zone,
            LeaderPriority = add.Placement.LeaderPriority,
            IsReadReplica = add.IsReadReplica,
            IsSpare = add.IsSpare,
            ExpectedVoters = (uint)add.ExpectedVoters,
        };

    private static MemberUpdateRecord ToRecord(MemberUpdate update) =>
        new()
        {
            Id = update.Id.Value,
            PeerAddress = update.PeerAddress,
            ClientAddress = update.ClientAddress,
            Instance = update.Instance,
            Name = update.Name,
            Zone = update.Placement?.Zone,
            LeaderPriority = update.Placement?.LeaderPriority,
            MakesReadReplica = update.MakesReadReplica,
            IsStopped = update.IsStopped,
        };

    private static AdminAction? ActionOf(AdminRequestRecord record) =>
        record switch
        {
            { Add: { } add } when IsValid(add) => new MembershipAction(
                new LearnerAddition(
                    add.Name,
                    add.PeerAddress,
                    add.ClientAddress,
                    add.AutoPromote,
                    new NodeId(add.Replaces),
                    add.Instance
                )
                {
                    Placement = new Placement(add.Zone, add.LeaderPriority),
                    IsReadReplica = add.IsReadReplica,
                    IsSpare = add.IsSpare,
                    ExpectedVoters = (int)add.ExpectedVoters,
                }
            ),
            { Promote: { } learner } => new MembershipAction(
                new LearnerPromotion(new NodeId(learner), record.ForcesPromotion)
            ),
            { Remove: { } remove } => new MembershipAction(new MemberRemoval(new NodeId(remove.Id), remove.Force)),
            { Update: { } update } when IsValid(update) => new MembershipAction(
                new MemberUpdate(new NodeId(update.Id), update.PeerAddress, update.ClientAddress, update.Instance)
                {
                    Name = update.Name,
                    Placement = PlacementOf(update),
                    MakesReadReplica = update.MakesReadReplica,
                    IsStopped = update.IsStopped,
                }
            ),
            { WantedVoters: >= 1 and <= Configuration.MaxWantedVoters and uint count } => new MembershipAction(
                new WantedVotersChange((int)count)
            ),
            { TransferTo: { } target } => new TransferAction(new NodeId(target)),
            _ => null,
        };

    private static Placement? PlacementOf(MemberUpdateRecord update) =>
        update is { Zone: null, LeaderPriority: null }
            ? null
            : new Placement(update.Zone ?? "", update.LeaderPriority ?? 0);

    // A member that etcd's API adds is named after its address until it joins.
    private static bool IsValid(LearnerAdditionRecord add) =>
        (add.Name.Length is > 0 and <= MaxNameLength || add.Name == add.PeerAddress)
        && add.Zone.Length <= MaxNameLength
        && add.PeerAddress.Length is > 0 and <= ConfigurationCodec.MaxTextLength
        && add.ClientAddress.Length <= ConfigurationCodec.MaxTextLength
        && add.ExpectedVoters <= Configuration.MaxWantedVoters;

    private static bool IsValid(MemberUpdateRecord update) =>
        update
            is {
                PeerAddress: null or { Length: <= ConfigurationCodec.MaxTextLength },
                ClientAddress: null or { Length: <= ConfigurationCodec.MaxTextLength },
                Name: null or { Length: > 0 and <= MaxNameLength },
                Zone: null or { Length: <= MaxNameLength },
            };
}
