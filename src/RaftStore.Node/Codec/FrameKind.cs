namespace RaftStore.Node.Codec;

/// <summary>What a frame contains. The numbers are part of the wire format and never change their meaning.</summary>
internal enum FrameKind : byte
{
    PreVoteRequest = 1,
    PreVoteResponse = 2,
    VoteRequest = 3,
    VoteResponse = 4,
    AppendEntries = 5,
    AppendEntriesResponse = 6,
    Heartbeat = 7,
    HeartbeatResponse = 8,
    ReadIndexRequest = 9,
    ReadIndexResponse = 10,
    InstallSnapshot = 11,
    InstallSnapshotResponse = 12,
    TimeoutNow = 13,
    RoundTripProbe = 20,
    RoundTripResponse = 21,
    ForwardRequest = 32,
    ForwardResponse = 33,
    ForwardStatusRequest = 34,
    ForwardQueryResponse = 35,
    ClusterStatusRequest = 48,
    ClusterStatusResponse = 49,
    AdminRequest = 50,
    AdminResponse = 51,
    StateHash = 52,
    LeaseRequest = 54,
    LeaseResponse = 55,
}

/// <summary>The channel of each kind of frame.</summary>
internal static class FrameKinds
{
    /// <summary>The channel for a kind; null if this version does not know the kind.</summary>
    public static PeerChannel? ChannelOf(FrameKind kind) =>
        kind switch
        {
            FrameKind.AppendEntries
            or FrameKind.ForwardRequest
            or FrameKind.ForwardResponse
            or FrameKind.ForwardStatusRequest => PeerChannel.Bulk,
            FrameKind.InstallSnapshot => PeerChannel.Snapshot,
            >= FrameKind.PreVoteRequest and <= FrameKind.TimeoutNow => PeerChannel.Control,
            FrameKind.RoundTripProbe or FrameKind.RoundTripResponse => PeerChannel.Control,
            FrameKind.ClusterStatusRequest
            or FrameKind.ClusterStatusResponse
            or FrameKind.AdminRequest
            or FrameKind.AdminResponse
            or FrameKind.StateHash
            or FrameKind.ForwardQueryResponse
            or FrameKind.LeaseRequest
            or FrameKind.LeaseResponse => PeerChannel.Control,
            _ => null,
        };
}
