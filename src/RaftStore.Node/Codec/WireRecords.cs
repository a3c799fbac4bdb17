using RaftStore.Node.Messages;

namespace RaftStore.Node.Codec;

/// <summary>Converts to and from the protobuf records, and validates incoming records.</summary>
internal static class WireRecords
{
    public static MemberRecord ToRecord(Member member) =>
        new()
        {
            Id = member.Id.Value,
            Name = member.Name,
            PeerAddress = member.PeerAddress,
            ClientAddress = member.ClientAddress,
            Instance = member.Instance,
            AutoPromote = member.AutoPromote,
            Replaces = member.Replaces.Value,
            Zone = member.Zone,
            LeaderPriority = member.LeaderPriority,
            IsReadReplica = member.IsReadReplica,
            IsSpare = member.IsSpare,
        };

    public static SnapshotRecord ToRecord(SnapshotMetadata metadata) =>
        new()
        {
            LastIndex = metadata.LastIncluded.Index,
            LastTerm = metadata.LastIncluded.Term,
            ClusterTimeMs = metadata.ClusterTimeMs,
            LengthBytes = metadata.LengthBytes,
            Configuration = ConfigurationCodec.Encode(metadata.Configuration),
        };

    public static MemberStatusRecord ToRecord(ClusterMemberView member) =>
        new()
        {
            Member = ToRecord(member.Member),
            MatchIndex = member.MatchIndex,
            AppliedIndex = member.AppliedIndex,
            LastContactMs = member.LastContactMs,
            IsVoter = member.IsVoter,
            IsIncoming = member.IsIncoming,
            IsOutgoing = member.IsOutgoing,
            IsCaughtUp = member.IsCaughtUp,
            IsStalled = member.IsStalled,
            IsTooSmall = member.IsTooSmall,
            SnapshotHeldBytes = member.Snapshot?.HeldBytes ?? 0,
            SnapshotBytes = member.Snapshot?.LengthBytes ?? 0,
            LacksLogSpace = !member.Capacity.InLog,
            LacksMemory = !member.Capacity.InMemory,
        };

    /// <summary>Returns null if the record is malformed.</summary>
    public static SnapshotMetadata? FromRecord(SnapshotRecord record)
    {
        bool isValid =
            IsNumber(record.LastIndex, min: 1)
            && IsNumber(record.LastTerm, min: 1)
            && IsNumber(record.ClusterTimeMs, min: 0)
            && IsNumber(record.LengthBytes, min: 1);
        if (!isValid || ConfigurationCodec.TryDecode(record.Configuration.Span) is not Configuration configuration)
        {
            return null;
        }

        return new SnapshotMetadata(
            new EntryId(record.LastIndex, record.LastTerm),
            record.ClusterTimeMs,
            configuration,
            record.LengthBytes
        );
    }

    /// <summary>Returns null if a record is malformed.</summary>
    public static IReadOnlyList<ClusterMemberView>? FromRecords(ImmutableArray<MemberStatusRecord> records)
    {
        if (records.Length > ConfigurationCodec.MaxMembers)
        {
            return null;
        }

        List<ClusterMemberView> members = new(records.Length);

        // In an index or a time, -1 means unknown.
        foreach (MemberStatusRecord record in records)
        {
            bool isValid =
                IsNumber(record.MatchIndex, min: -1)
                && IsNumber(record.AppliedIndex, min: -1)
                && IsNumber(record.LastContactMs, min: -1)
                && IsNumber(record.SnapshotBytes, min: 0)
                && record.SnapshotHeldBytes >= 0
                && record.SnapshotHeldBytes <= record.SnapshotBytes;
            if (!isValid || record.Member is null || FromRecord(record.Member) is not Member member)
            {
                return null;
            }

            members.Add(
                new ClusterMemberView(
                    member,
                    record.IsVoter,
                    record.IsCaughtUp,
                    record.MatchIndex,
                    record.AppliedIndex,
                    record.LastContactMs
                )
                {
                    IsIncoming = record.IsIncoming,
                    IsOutgoing = record.IsOutgoing,
                    IsStalled = record.IsStalled,
                    IsTooSmall = record.IsTooSmall,
                    Snapshot =
                        record.SnapshotBytes > 0
                            ? new SnapshotTransfer(record.SnapshotHeldBytes, record.SnapshotBytes)
                            : null,
                    Capacity = new Capacity(!record.LacksLogSpace, !record.LacksMemory),
                }
            );
        }

        return members;
    }

    private static Member? FromRecord(MemberRecord record)
    {
        bool isValid =
            record.Id != 0
            && record.Name.Length is > 0 and <= ConfigurationCodec.MaxTextLength
            && record.PeerAddress.Length <= ConfigurationCodec.MaxTextLength
            && record.ClientAddress.Length <= ConfigurationCodec.MaxTextLength
            && record.Zone.Length <= ConfigurationCodec.MaxTextLength;
        return isValid
            ? new Member(new NodeId(record.Id), record.Name, record.PeerAddress, record.ClientAddress)
            {
                Instance = record.Instance,
                AutoPromote = record.AutoPromote,
                Replaces = new NodeId(record.Replaces),
                Placement = new Placement(record.Zone, record.LeaderPriority),
                IsReadReplica = record.IsReadReplica,
                IsSpare = record.IsSpare,
            }
            : null;
    }

    private static bool IsNumber(long value, long min) => value >= min && value <= FrameReader.MaxNumber;
}
