using RaftStore.Raft.Core;
using RaftStore.Raft.Log;
using RaftStore.Raft.Membership;
using RaftStore.Raft.Protocol;
using RaftStore.Raft.State;

namespace RaftStore.Raft.Tests.Cluster;

/// <summary>
/// Checks the five properties of Figure 3.2 of the thesis over everything that ever happened in a run.
/// </summary>
internal sealed class SafetyChecker(IReadOnlyList<TestMember> members, Configuration initialMembers)
{
    private readonly SortedDictionary<long, Configuration> _configurations = new() { [0] = initialMembers };

    private readonly Dictionary<long, NodeId> _leaders = [];
    private readonly Dictionary<long, (long FirstIndex, long Term, uint Crc)> _committed = [];
    private readonly Dictionary<(long FirstIndex, long Term), (uint Crc, EntryId Before)> _batches = [];
    private readonly Dictionary<NodeId, (long Life, long Term, long Commit)> _lastSeen = [];

    private readonly List<(long AtMs, long Index)> _history = [];

    public long HighestTerm { get; private set; }

    public long CommittedIndex { get; private set; }

    /// <summary>Called after every event, with the member concerned.</summary>
    public void Check(TestMember member)
    {
        if (member.Raft is not { } raft)
        {
            return;
        }

        HighestTerm = Math.Max(HighestTerm, raft.Term);
        CheckNothingGoesBack(member, raft);
        CheckElectionSafety(member, raft);
        Assert.True(
            raft.CommitIndex <= raft.LastEntry.Index,
            $"node {member.Id} commits {raft.CommitIndex} past {raft.LastEntry}"
        );
        Assert.True(raft.AppliedIndex <= raft.CommitIndex, $"node {member.Id} applied {raft.AppliedIndex}");
        Assert.True(
            raft.DurableIndex <= member.Disk.Last.Index
                || raft.DurableIndex <= member.Disk.Snapshot?.Metadata.LastIncluded.Index,
            $"node {member.Id} claims {raft.DurableIndex} durable; its disk ends in {member.Disk.Last}"
        );
        Assert.True(raft.UnappliedBytes >= 0, $"node {member.Id} counts {raft.UnappliedBytes} unapplied bytes");
    }

    /// <summary>No message claims more than is durable.</summary>
    public void Sent(Message message)
    {
        TestDisk disk = members.Single(member => member.Id == message.From).Disk;
        switch (message)
        {
            case AppendEntriesResponse { Success: true } response:
                Assert.True(
                    response.MatchIndex <= disk.Last.Index
                        || response.MatchIndex <= disk.Snapshot?.Metadata.LastIncluded.Index,
                    $"{response} while the disk ends in {disk.Last}"
                );
                break;
            case VoteResponse { VoteGranted: true } response:
                Assert.True(
                    disk.HardState == new HardState(response.Term, response.To) || disk.HardState.Term > response.Term,
                    $"{response} while the disk holds {disk.HardState}"
                );
                break;
            case VoteRequest request:
                Assert.True(
                    disk.HardState == new HardState(request.Term, request.From) || disk.HardState.Term > request.Term,
                    $"{request} while the disk holds {disk.HardState}"
                );
                break;
        }
    }

    /// <summary>
    /// State Machine Safety: the same entry is at the same index everywhere, and durable on a majority.
    /// </summary>
    public void Applied(TestMember member, EntryBatch batch, long nowMs)
    {
        if (_committed.TryGetValue(batch.FirstIndex, out (long FirstIndex, long Term, uint Crc) known))
        {
            Assert.True(
                known == (batch.FirstIndex, batch.Term, batch.Crc),
                $"node {member.Id} applies {batch.Term} at {batch.FirstIndex}, another applied {known.Term}"
            );
            return;
        }

        _committed.Add(batch.FirstIndex, (batch.FirstIndex, batch.Term, batch.Crc));
        CommittedIndex = Math.Max(CommittedIndex, batch.LastIndex);
        _history.Add((nowMs, CommittedIndex));
        NodeId[] holders =
        [
            .. members
                .Where(other =>
                    other.Disk.Holds(batch.Last) || other.Disk.Snapshot?.Metadata.LastIncluded.Index >= batch.LastIndex
                )
                .Select(other => other.Id),
        ];
        Assert.True(
            MayCommit(batch.LastIndex, member, holders),
            $"{batch.Last} is applied on node {member.Id} but durable on {string.Join(',', holders)} alone"
        );
        if (batch.Kind == EntryKind.Configuration)
        {
            foreach (Entry entry in batch)
            {
                _configurations[entry.Id.Index] = ConfigurationCodec.TryDecode(entry.Payload)!;
            }
        }
    }

    // The node that committed it counted by the active configuration in its log: that of the entry, or a later one it
    // already had.
    private bool MayCommit(long index, TestMember member, NodeId[] holders)
    {
        Configuration atEntry = _configurations.Last(known => known.Key <= index).Value;
        IEnumerable<Configuration> later = members
            .Where(other => other.IsUp && other.Raft!.ConfigurationIndex > index - 1)
            .Select(other => other.Raft!.Configuration);
        return later
            .Append(atEntry)
            .Append(member.Raft!.AppliedConfiguration)
            .Any(configuration => IsQuorum(configuration, holders));
    }

    private static bool IsQuorum(Configuration configuration, NodeId[] holders) =>
        configuration.VoterIds.Count(holders.Contains) * 2 > configuration.VoterIds.Length
        && (
            !configuration.IsJoint
            || configuration.OutgoingIds.Count(holders.Contains) * 2 > configuration.OutgoingIds.Length
        );

    /// <summary>
    /// Log Matching over all durable logs: same index and term mean the same batch and the same entry before it, so the
    /// same prefix. Called for entries that were just written.
    /// </summary>
    public void Wrote(TestMember member, PersistRequest request)
    {
        if (request.Batches.Count == 0)
        {
            return;
        }

        int place = member.Disk.Batches.Count - request.Batches.Count;
        EntryId before = place == 0 ? member.Disk.Base : member.Disk.Batches[place - 1].Last;
        foreach (EntryBatch batch in request.Batches)
        {
            (uint Crc, EntryId Before) found = (batch.Crc, before);
            if (!_batches.TryAdd((batch.FirstIndex, batch.Term), found))
            {
                Assert.True(
                    _batches[(batch.FirstIndex, batch.Term)] == found,
                    $"node {member.Id} holds another batch at {batch.FirstIndex} of term {batch.Term}"
                );
            }

            before = batch.Last;
        }
    }

    /// <summary>The minimum index for a read that begins now.</summary>
    public static void ReadConfirmed(TestMember member, ConfirmedRead read, long floor) =>
        Assert.True(
            read.Index >= floor,
            $"node {member.Id} may read at {read.Index}, but {floor} was applied somewhere before the read began"
        );

    /// <summary>Staleness is an upper bound: every entry applied anywhere before that moment is applied here.</summary>
    public void CheckStaleness(TestMember member, long nowMs)
    {
        long stalenessMs = member.Raft!.StalenessMs(nowMs);
        if (stalenessMs < 0)
        {
            return;
        }

        int place = _history.FindLastIndex(moment => moment.AtMs < nowMs - stalenessMs);
        long index = place < 0 ? 0 : _history[place].Index;
        Assert.True(
            member.Applied.Index >= index,
            $"node {member.Id} applied {member.Applied} and calls that {stalenessMs} ms old, but {index} was applied before"
        );
    }

    /// <summary>Leader Completeness: every committed entry is in the log of each leader of a later term.</summary>
    private void CheckLeaderCompleteness(TestMember member, RaftNode raft) =>
        Assert.True(
            raft.LastEntry.Index >= CommittedIndex,
            $"node {member.Id} leads term {raft.Term} with {raft.LastEntry}, but {CommittedIndex} is committed"
        );

    private void CheckElectionSafety(TestMember member, RaftNode raft)
    {
        if (raft.Role != RaftRole.Leader)
        {
            return;
        }

        if (!_leaders.TryGetValue(raft.Term, out NodeId leader))
        {
            _leaders.Add(raft.Term, member.Id);
            Assert.Equal(new HardState(raft.Term, member.Id), member.Disk.HardState);
            CheckLeaderCompleteness(member, raft);
        }
        else
        {
            Assert.True(leader == member.Id, $"nodes {leader} and {member.Id} both lead term {raft.Term}");
        }
    }

    private void CheckNothingGoesBack(TestMember member, RaftNode raft)
    {
        if (
            _lastSeen.TryGetValue(member.Id, out (long Life, long Term, long Commit) seen)
            && seen.Life == member.LivesLived
        )
        {
            Assert.True(raft.Term >= seen.Term, $"the term of node {member.Id} fell from {seen.Term} to {raft.Term}");
            Assert.True(
                raft.CommitIndex >= seen.Commit,
                $"the commit index of node {member.Id} fell from {seen.Commit} to {raft.CommitIndex}"
            );
        }

        _lastSeen[member.Id] = (member.LivesLived, raft.Term, raft.CommitIndex);
    }
}
