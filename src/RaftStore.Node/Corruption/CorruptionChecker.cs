using RaftStore.Kv;
using RaftStore.Kv.Reads;
using RaftStore.Kv.Store;
using RaftStore.Node.Loop;
using RaftStore.Node.Messages;
using RaftStore.Node.StateMachine;
using RaftStore.Raft;
using RaftStore.Raft.Membership;

namespace RaftStore.Node.Corruption;

/// <summary>Continuously compares this node's state with the others', using the hashes at equal applied indexes. A node that finds itself wrong goes
/// into quarantine. Pump thread.</summary>
internal sealed class CorruptionChecker(LoopContext context, Applier applier) : LoopComponent
{
    /// <summary>How often each member reports its hash, even without news, so that lost messages, new connections and an idle cluster need no special
    /// care. This costs a few dozen bytes per second and member.</summary>
    private const int ReportMs = 1000;

    /// <summary>How many of the newest indexes to remember: twice as many as a node records, because other members may be ahead of this one.</summary>
    private const int MaxBallots = 2 * KvStore.MaxRecordedHashes;

    private readonly SortedDictionary<long, HashVotes> _ballots = [];
    private long _nextReportMs;
    private long _announced;
    private long _appliedAtReport;
    private long _disputed = -1;
    private long _disputeEndsMs;

    public override void Listen(InputRouter inputs) => inputs.Add<StateHashReport>(Take);

    /// <summary>Reports newly recorded hashes at once.</summary>
    public override void Applied()
    {
        KvStore store = applier.Store!;
        if (context.Divergence is null && store.RecordedHashes is { Count: > 0 } recorded && recorded[^1].Index > _announced)
        {
            _announced = recorded[^1].Index;
            Announce(recorded[^1], wantsAnswer: false);
        }
    }

    public override void Tick()
    {
        if (context.Divergence is not null || applier.Store is not { } store)
        {
            return;
        }

        if (_disputed >= 0)
        {
            Judge(_disputed);
        }

        if (context.NowMs < _nextReportMs)
        {
            return;
        }

        _nextReportMs = context.NowMs + ReportMs;
        KvView view = store.Current;
        if (view.AppliedIndex > 0 && view.AppliedIndex == _appliedAtReport)
        {
            // The cluster is idle, so all members that are up to date are at this index.
            Announce(new StateHash(view.AppliedIndex, view.Hash), wantsAnswer: false);
        }
        else if (store.RecordedHashes is { Count: > 0 } recorded)
        {
            Announce(recorded[^1], wantsAnswer: false);
        }

        _appliedAtReport = view.AppliedIndex;
    }

    private void Take(StateHashReport report)
    {
        bool isComparable = report.HashFormat == StateHash.Format && context.Core.Configuration.IsMember(report.From);
        if (context.Divergence is not null || applier.Store is not { } store || !isComparable)
        {
            return;
        }

        HashVotes ballot = BallotAt(report.State.Index);
        ballot.Own ??= OwnAt(report.State.Index, store);
        ballot.Add(report.From, report.State.Hash);
        if (report.WantsAnswer && ballot.Own is { } own)
        {
            Send(report.From, new StateHash(report.State.Index, own), wantsAnswer: false);
        }

        Look(report.State.Index, ballot);
    }

    /// <summary>Forgets everything about the old state, because it was replaced.</summary>
    public void Forget()
    {
        _ballots.Clear();
        _disputed = -1;
        _announced = 0;
        _appliedAtReport = 0;
    }

    private static string? OwnAt(long index, KvStore store)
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

    private HashVotes BallotAt(long index)
    {
        if (!_ballots.TryGetValue(index, out HashVotes? ballot))
        {
            ballot = new HashVotes();
            _ballots.Add(index, ballot);
            if (_ballots.Count > MaxBallots)
            {
                _ballots.Remove(_ballots.Keys.First(key => key != _disputed && key != index));
            }
        }

        return ballot;
    }

    private void Announce(StateHash state, bool wantsAnswer)
    {
        HashVotes ballot = BallotAt(state.Index);
        ballot.Own = state.Hash;
        foreach (Member member in context.Core.Configuration.Members)
        {
            if (member.Id != context.Self)
            {
                Send(member.Id, state, wantsAnswer);
            }
        }

        Look(state.Index, ballot);
    }

    private void Send(NodeId to, StateHash state, bool wantsAnswer)
        => context.Outbox.Send(new StateHashReport(context.Self, to, context.Core.Term, state, StateHash.Format, wantsAnswer));

    /// <summary>If a member differs, asks all members about that index, to find out which one is wrong.</summary>
    private void Look(long index, HashVotes ballot)
    {
        if (!ballot.IsDisputed)
        {
            return;
        }

        if (_disputed < 0)
        {
            _disputed = index;
            _disputeEndsMs = context.NowMs + context.Options.Raft.MaxElectionTimeoutMs;
            Announce(new StateHash(index, ballot.Own!), wantsAnswer: true);
        }

        if (_disputed >= 0)
        {
            Judge(_disputed);
        }
    }

    private void Judge(long index)
    {
        bool isOver = context.NowMs >= _disputeEndsMs;
        int members = context.Core.Configuration.Members.Length;
        if (context.Divergence is not null || !BallotAt(index).TryJudge(index, members, isOver, out DivergenceReport? verdict))
        {
            return;
        }

        if (verdict is not null)
        {
            context.Divergence = verdict;
            context.Core.ForbidLeading();
            return;
        }

        // Members that are wrong will find out by themselves. Until then they may report the same hash again, which is not a new dispute.
        if (isOver)
        {
            _ballots.Remove(index);
            _disputed = -1;
        }
    }
}
