using RaftStore.Node.Loop;
using RaftStore.Node.Messages;
using RaftStore.Node.StateMachine;

namespace RaftStore.Node.Corruption;

/// <summary>
/// Detects a corrupt state by comparing state hashes with the other members at equal applied indexes. If this node's
/// state is corrupt, the node quarantines itself. Event loop only.
/// </summary>
/// <remarks>
/// A read replica checks its state against the other members' hashes, but the other members ignore the replica's hash.
/// If replicas' hashes counted, corrupt replicas could outvote the voters, and unresponsive replicas would delay every
/// decision.
/// </remarks>
internal sealed class CorruptionChecker(LoopContext context, Applier applier) : LoopComponent
{
    /// <summary>
    /// How often each member reports its hash, even if the hash has not changed. Periodic reports ensure that hashes
    /// are compared even after a lost message or a reconnect, and while the cluster is idle. Hash reports cost a few
    /// dozen bytes per second per member.
    /// </summary>
    private const int ReportMs = 1000;

    /// <summary>
    /// The maximum number of applied indexes for which reported hashes are kept. The limit is twice the number of a
    /// node's own recorded hashes, because other members may report indexes that this node has not reached yet.
    /// </summary>
    private const int MaxIndexes = 2 * KvStore.MaxRecordedHashes;

    // The hashes that the members have reported, by applied index.
    private readonly SortedDictionary<long, HashVotes> _votes = [];
    private long _nextReportMs;

    // The index of the newest recorded hash that was reported at once.
    private long _broadcastIndex;

    // The applied index at the last periodic report.
    private long _appliedAtReport;

    // A dispute is the comparison of all members' hashes at an index where one differs. There is one at a time; -1
    // means none.
    private long _disputedIndex = -1;
    private long _disputeEndsMs;

    /// <summary>
    /// Null while quarantined or loading, and before the first command: the hash of the empty state depends on the
    /// build.
    /// </summary>
    private KvStore? ComparableStore =>
        context.Divergence is null && applier.Store is { Current.Rules: not RulesVersion.None } store ? store : null;

    public override void Register(InputRouter inputs) => inputs.Add<StateHashReport>(Handle);

    /// <summary>
    /// The store records its hash at regular indexes, the same on all members. This reports a new one at once.
    /// </summary>
    public override void Applied()
    {
        KvStore store = applier.Store!;
        if (
            context.Divergence is null
            && store.RecordedHashes is { Count: > 0 } recorded
            && recorded[^1].Index > _broadcastIndex
        )
        {
            _broadcastIndex = recorded[^1].Index;
            Broadcast(recorded[^1], wantsResponse: false);
        }
    }

    public override void Tick()
    {
        if (ComparableStore is not { } store)
        {
            return;
        }

        if (_disputedIndex >= 0)
        {
            Decide(_disputedIndex);
        }

        if (context.NowMs < _nextReportMs)
        {
            return;
        }

        _nextReportMs = context.NowMs + ReportMs;
        KvView view = store.Current;
        if (view.AppliedIndex > 0 && view.AppliedIndex == _appliedAtReport)
        {
            // Report the current hash: the cluster is idle, so up-to-date members are at the same applied index and can
            // compare it.
            Broadcast(new StateHash(view.AppliedIndex, view.Hash), wantsResponse: false);
        }
        else if (store.RecordedHashes is { Count: > 0 } recorded)
        {
            Broadcast(recorded[^1], wantsResponse: false);
        }

        _appliedAtReport = view.AppliedIndex;
    }

    private void Handle(StateHashReport report)
    {
        if (ComparableStore is not { } store || !context.Core.Configuration.IsMember(report.From))
        {
            return;
        }

        // A read replica gets this node's hash if it asks, but its own hash is no vote.
        if (context.Core.Configuration.IsReadReplica(report.From))
        {
            if (report.WantsResponse && OwnHashAt(report.State.Index, store) is { } hash)
            {
                Send(report.From, new StateHash(report.State.Index, hash), wantsResponse: false);
            }

            return;
        }

        HashVotes votes = VotesAt(report.State.Index);
        votes.Own ??= OwnHashAt(report.State.Index, store);
        votes.Add(report.From, report.State.Hash);
        if (report.WantsResponse && votes.Own is { } own)
        {
            Send(report.From, new StateHash(report.State.Index, own), wantsResponse: false);
        }

        CheckForDispute(report.State.Index, votes);
    }

    private static string? OwnHashAt(long index, KvStore store)
    {
        foreach (StateHash recorded in store.RecordedHashes)
        {
            if (recorded.Index == index)
            {
                return recorded.Hash;
            }
        }

        return store.Current.AppliedIndex == index ? store.Current.Hash : null;
    }

    private HashVotes VotesAt(long index)
    {
        if (!_votes.TryGetValue(index, out HashVotes? votes))
        {
            votes = new HashVotes();
            _votes.Add(index, votes);
            if (_votes.Count > MaxIndexes)
            {
                _votes.Remove(_votes.Keys.First(key => key != _disputedIndex && key != index));
            }
        }

        return votes;
    }

    private void Broadcast(StateHash state, bool wantsResponse)
    {
        HashVotes votes = VotesAt(state.Index);
        votes.Own = state.Hash;
        bool isReadReplica = context.Core.Configuration.IsReadReplica(context.Self);
        foreach (Member member in context.Core.Configuration.Members)
        {
            // A read replica's hash does not count, so a read replica sends it only to ask the other members for
            // theirs.
            if (member.Id != context.Self && (!isReadReplica || (wantsResponse && !member.IsReadReplica)))
            {
                Send(member.Id, state, wantsResponse);
            }
        }

        CheckForDispute(state.Index, votes);
    }

    private void Send(NodeId to, StateHash state, bool wantsResponse) =>
        context.Outbox.Send(new StateHashReport(context.Self, to, context.Core.Term, state, wantsResponse));

    /// <summary>
    /// If a member's hash differs, requests every member's hash at that index, to find out which state is corrupt.
    /// </summary>
    private void CheckForDispute(long index, HashVotes votes)
    {
        if (!votes.IsDisputed)
        {
            return;
        }

        if (_disputedIndex < 0)
        {
            _disputedIndex = index;
            _disputeEndsMs = context.NowMs + context.Options.Raft.MaxElectionTimeoutMs;

            // Broadcast calls this method again, which then finds the dispute already open.
            Broadcast(new StateHash(index, votes.Own!), wantsResponse: true);
        }

        Decide(_disputedIndex);
    }

    /// <summary>Quarantines this node if the reported hashes show that its own state is corrupt.</summary>
    private void Decide(long index)
    {
        bool hasTimedOut = context.NowMs >= _disputeEndsMs;
        int members = context.Core.Configuration.Members.Count(member =>
            !member.IsReadReplica || member.Id == context.Self
        );
        if (
            context.Divergence is not null
            || !VotesAt(index).TryDecide(index, members, hasTimedOut, out QuarantineInfo? verdict)
        )
        {
            return;
        }

        if (verdict is not null)
        {
            context.Divergence = verdict;
            context.Core.ForbidLeading();
            return;
        }

        // Corrupt members quarantine themselves. Keep the votes until the timeout, so that a repeated report does not
        // start a new dispute.
        if (hasTimedOut)
        {
            _votes.Remove(index);
            _disputedIndex = -1;
        }
    }
}
