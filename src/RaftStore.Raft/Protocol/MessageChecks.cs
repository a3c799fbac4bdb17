using RaftStore.Raft.Log;

namespace RaftStore.Raft.Protocol;

/// <summary>
/// Checks whether an honest member could have sent a message. Peers may have bugs, so a message that fails these checks
/// is dropped and counted. The checks also reject numbers that are large enough to cause an overflow in the Raft core.
/// </summary>
internal static class MessageChecks
{
    /// <summary>
    /// The highest valid term, index or time. The limit ensures that adding two valid numbers cannot overflow.
    /// </summary>
    private const long Highest = 1L << 60;

    /// <summary>True if the message is well-formed, regardless of this node's state.</summary>
    public static bool IsValid(Message message) =>
        IsTerm(message)
        && message switch
        {
            PreVoteRequest request => IsEntry(request.LastLog),
            VoteRequest request => IsEntry(request.LastLog),
            PreVoteResponse or VoteResponse or ReadIndexRequest or TimeoutNow => true,
            AppendEntries append => IsValid(append),
            AppendEntriesResponse response => IsNumber(response.PrevLogIndex)
                && IsNumber(response.MatchIndex)
                && IsEntry(response.Hint),
            Heartbeat heartbeat => IsNumber(heartbeat.LeaderCommit)
                && IsNumber(heartbeat.ReadRound)
                && IsNumberOrNone(heartbeat.EchoedStampMs)
                && IsNumber(heartbeat.QuorumAgeMs)
                && IsNumber(heartbeat.CommitAtEcho),
            HeartbeatResponse response => IsNumber(response.ReadRound)
                && IsNumberOrNone(response.StampMs)
                && IsNumber(response.AppliedIndex),
            ReadIndexResponse response => IsNumberOrNone(response.Index),
            RoundTripProbe probe => IsNumber(probe.StampMs),
            RoundTripResponse response => IsNumber(response.StampMs) && IsValid(response.Report),
            InstallSnapshot chunk => IsValid(chunk),
            InstallSnapshotResponse response => IsEntry(response.LastIncluded) && IsNumber(response.NextOffsetBytes),
            _ => false,
        };

    // Term 0 comes from a node that has never seen an election. A node in term 0 can send only pre-vote rejections,
    // round-trip probes and round-trip responses.
    private static bool IsTerm(Message message) =>
        message.Term <= Highest
        && message.Term >= (message is PreVoteResponse or RoundTripProbe or RoundTripResponse ? 0 : 1);

    private static bool IsValid(AppendEntries append)
    {
        if (!IsEntry(append.PrevLog) || append.PrevLog.Term > append.Term || !IsNumber(append.LeaderCommit))
        {
            return false;
        }

        if (append.Batches.IsDefaultOrEmpty)
        {
            return true;
        }

        EntryId previous = append.PrevLog;
        long clusterTimeMs = 0;
        foreach (EntryBatch batch in append.Batches)
        {
            if (
                batch.FirstIndex != previous.Index + 1
                || batch.Term < previous.Term
                || batch.ClusterTimeMs < clusterTimeMs
            )
            {
                return false;
            }

            previous = batch.Last;
            clusterTimeMs = batch.ClusterTimeMs;
        }

        return previous.Term <= append.Term && IsNumber(previous.Index);
    }

    private static bool IsValid(VoterHealthReport report) =>
        (report.IsHealthy ? IsNumber(report.RoundTripMs) : IsNumberOrNone(report.RoundTripMs))
        && IsNumberOrNone(report.BaselineMs)
        && IsNumber(report.ReachedVoters)
        && IsNumber(report.ReturnDelayMs);

    private static bool IsValid(InstallSnapshot chunk)
    {
        SnapshotMetadata snapshot = chunk.Snapshot;
        return snapshot.LastIncluded.Index > 0
            && IsEntry(snapshot.LastIncluded)
            && snapshot.LastIncluded.Term <= chunk.Term
            && IsNumber(snapshot.ClusterTimeMs)
            && IsNumber(snapshot.LengthBytes)
            && IsNumber(chunk.OffsetBytes)
            && chunk.OffsetBytes + chunk.Data.Length <= snapshot.LengthBytes;
    }

    // Index 0 is the position before the first entry. Only index 0 has term 0.
    private static bool IsEntry(EntryId entry) =>
        IsNumber(entry.Index) && IsNumber(entry.Term) && (entry.Index == 0) == (entry.Term == 0);

    private static bool IsNumber(long value) => value is >= 0 and <= Highest;

    private static bool IsNumberOrNone(long value) => value == -1 || IsNumber(value);
}
