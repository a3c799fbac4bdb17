using RaftStore.Node.Loop;
using RaftStore.Node.Messages;

namespace RaftStore.Node.Jobs;

/// <summary>
/// On the leader: asks the members for their memory and disk limits, and keeps each one's last report. A missed poll
/// says nothing about a member's limits, so it changes nothing. Event loop only.
/// </summary>
internal sealed class MemberPoller(LoopContext context, PeerRpc rpc, Func<ClusterStatusResponse> ownReport)
    : LoopComponent
{
    private const int IntervalMs = 1000;

    /// <summary>
    /// A member counts as down after this many rounds without a response, which is longer than a restart takes.
    /// </summary>
    private const int SilentRounds = 30;

    private readonly Dictionary<NodeId, (ClusterStatusResponse Report, long Round)> _reports = [];

    // The term in which polling was started.
    private long _term;

    // A round asks every member once. These are the current round's number and start, and the next round's start.
    private long _round;
    private long _roundMs;
    private long _nextRoundMs;

    /// <summary>Raised for each report, including the leader's own.</summary>
    public event Action<ClusterStatusResponse>? Reported;

    private bool IsRunning => context.IsLeader && _term == context.Core.Term;

    /// <summary>Polls for the rest of this leader's term.</summary>
    public void Start()
    {
        if (!IsRunning)
        {
            _term = context.Core.Term;
            _round = 0;
            _nextRoundMs = context.NowMs;
            _reports.Clear();
        }
    }

    /// <summary>Starts the next round early.</summary>
    public void Hurry() => _nextRoundMs = Math.Min(_nextRoundMs, _roundMs + context.Options.Raft.HeartbeatIntervalMs);

    /// <summary>The member's last report; null if it has sent none yet, or is down.</summary>
    public ClusterStatusResponse? LastOf(NodeId member) => IsRunning ? _reports.GetValueOrDefault(member).Report : null;

    /// <summary>The member's report from this round or the one before; otherwise null.</summary>
    public ClusterStatusResponse? RecentOf(NodeId member) =>
        _reports.GetValueOrDefault(member).Round >= _round - 1 ? LastOf(member) : null;

    public bool IsDown(NodeId member) => IsRunning && _round > SilentRounds && !_reports.ContainsKey(member);

    public override void Submit()
    {
        // Normally a background job starts the polling. A leader that cannot commit runs no jobs, but must still learn
        // that a voter is waiting for a snapshot.
        if (!context.Core.HasCapacityOnMajority)
        {
            Start();
        }

        if (!IsRunning || context.NowMs < _nextRoundMs)
        {
            return;
        }

        _round++;
        _roundMs = context.NowMs;
        _nextRoundMs = context.NowMs + IntervalMs;
        foreach (NodeId silent in _reports.Keys.Where(id => _reports[id].Round < _round - SilentRounds).ToArray())
        {
            _reports.Remove(silent);
        }

        Record(ownReport());
        foreach (MemberProgress member in context.Core.Progress.Where(IsPolled))
        {
            rpc.AskStatus(member.Id, _nextRoundMs, Record);
        }
    }

    /// <summary>
    /// A read replica does not limit the cluster's quotas. It is polled only while a snapshot could help it: it lacks
    /// memory, but has disk space.
    /// </summary>
    private bool IsPolled(MemberProgress member)
    {
        if (member.Id == context.Self || context.Core.Configuration.Find(member.Id) is not { } known)
        {
            return false;
        }

        return !known.IsReadReplica || member.Capacity is { InMemory: false, InLog: true };
    }

    private void Record(ClusterStatusResponse? report)
    {
        if (report is not null && IsRunning)
        {
            _reports[report.From] = (report, _round);
            Reported?.Invoke(report);
        }
    }
}
