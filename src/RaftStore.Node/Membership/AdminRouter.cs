using RaftStore.Node.Loop;
using RaftStore.Node.Messages;
using RaftStore.Raft;
using RaftStore.Raft.Core;
using RaftStore.Raft.Membership;

namespace RaftStore.Node.Membership;

/// <summary>Handles cluster changes requested by callers on this node. Passes each to <see cref="AdminExecutor"/> if this node can do it, otherwise to
/// the leader, or to the member that needs a repair. A request that has to wait for a leader is retried until its deadline. Pump thread.</summary>
/// <remarks>
/// If the leader is lost, the change is retried with the next one. This is safe: a question is valid for one term, and once a later leader's first
/// entry commits, nothing more can come from earlier terms. So that leader either finds the change done, or starts it.
/// </remarks>
internal sealed class AdminRouter(LoopContext context, LeaderlessTimer absence, PeerRpc calls, AdminExecutor work) : LoopComponent
{
    /// <summary>Maximum number of pending requests. A few are enough, because only people change a cluster.</summary>
    private const int MaxWishes = 64;

    private readonly List<PendingAdminRequest> _wishes = [];

    public override void Listen(InputRouter inputs)
    {
        inputs.Add<AdminInput>(Take);
        inputs.Add<AdminResponse>(calls.Take);
    }

    private void Take(AdminInput inquiry)
    {
        if (_wishes.Count == MaxWishes)
        {
            context.Answer(inquiry.Answer, new AdminOutcome(AdminResult.Overloaded, NodeId.None));
            return;
        }

        _wishes.Add(new PendingAdminRequest(inquiry));
    }

    /// <summary>Ends requests that were not started in time, and those that cannot be started any more.</summary>
    public override void Tick()
    {
        for (int i = _wishes.Count - 1; i >= 0; i--)
        {
            PendingAdminRequest wish = _wishes[i];
            if (wish.IsUnderWay)
            {
                continue;
            }

            if (wish.DeadlineMs <= context.NowMs)
            {
                End(wish, NotBegun(wish));
            }
            else if (absence.IsLong && !wish.IsRepeated && wish.Action is not RepairState)
            {
                // Only one node can do a repair, and it knows by itself whether it can.
                End(wish, new AdminOutcome(AdminResult.NoLeader, wish.Member));
            }
        }
    }

    /// <summary>Starts every request that can be started.</summary>
    public override void Push()
    {
        for (int i = _wishes.Count - 1; i >= 0; i--)
        {
            if (!_wishes[i].IsUnderWay && context.NowMs >= _wishes[i].NotBeforeMs)
            {
                Begin(_wishes[i]);
            }
        }
    }

    /// <summary>Stops waiting for answers from a leader that no longer leads.</summary>
    public override void EndPass()
    {
        for (int i = _wishes.Count - 1; i >= 0; i--)
        {
            if (_wishes[i] is { Asked: { } asked, Action: ChangeMembership } wish && asked.Term != context.Core.Term)
            {
                calls.Forget(asked);
                Repeat(wish);
            }
        }
    }

    /// <summary>Nothing is pending any more, because <see cref="PeerRpc"/> and <see cref="AdminExecutor"/> stop first.</summary>
    public override void Stop()
    {
        while (_wishes.Count > 0)
        {
            End(_wishes[0], NotBegun(_wishes[0]));
        }
    }

    private static AdminOutcome NotBegun(PendingAdminRequest wish) => new(wish.IsRepeated ? AdminResult.Unknown : AdminResult.TimedOut, wish.Member);

    private void Begin(PendingAdminRequest wish)
    {
        RaftNode core = context.Core;
        wish.Term = core.Term;
        if (work.IsForThisNode(wish.Action))
        {
            wish.IsUnderWay = true;
            work.Begin(wish.Action, wish.IsRepeated, wish.DeadlineMs, outcome => HaveEnded(wish, outcome));
        }
        else if (wish.Action is RepairState repair)
        {
            // The member answers before this node's own deadline, with its progress.
            Ask(wish, repair.Member, (wish.DeadlineMs - context.NowMs) * 3 / 4);
        }
        else if (!core.Leader.IsNone && core.Term > wish.LostTerm)
        {
            Ask(wish, core.Leader, wish.DeadlineMs - context.NowMs);
        }
    }

    private void Ask(PendingAdminRequest wish, NodeId member, long timeoutMs)
    {
        AdminRequest question = new(context.Self, member, context.Core.Term, context.Ids.Next(), timeoutMs, wish.IsRepeated, wish.Action);
        AdminOutcome unknown = new(AdminResult.Unknown, wish.Member);
        if (calls.Ask<AdminResponse>(question, wish.DeadlineMs, answer => HaveEnded(wish, answer is null ? unknown : answer.Outcome)))
        {
            wish.IsUnderWay = true;
            wish.Asked = question;
        }
    }

    /// <summary>Handles an answer; null if the receiver did nothing because it does not lead.</summary>
    private void HaveEnded(PendingAdminRequest wish, AdminOutcome? outcome)
    {
        if (outcome is not { } known)
        {
            // Ask the next leader.
            wish.IsUnderWay = false;
            wish.Asked = null;
            wish.NotBeforeMs = context.NowMs + context.Options.Raft.HeartbeatIntervalMs;
            return;
        }

        // A transfer ends with its leader's term, successful or not, and is not requested twice.
        wish.Member = known.Member;
        if (known.Result == AdminResult.Unknown && wish.Action is ChangeMembership && wish.DeadlineMs > context.NowMs)
        {
            Repeat(wish);
        }
        else
        {
            End(wish, known);
        }
    }

    private void Repeat(PendingAdminRequest wish)
    {
        wish.LostTerm = wish.Term;
        wish.IsRepeated = true;
        wish.IsUnderWay = false;
        wish.Asked = null;
        wish.NotBeforeMs = context.NowMs;
    }

    private void End(PendingAdminRequest wish, AdminOutcome outcome)
    {
        _wishes.Remove(wish);
        context.Answer(wish.Answer, outcome);
    }
}

/// <summary>A cluster change that a caller on this node has requested. Pump thread.</summary>
internal sealed class PendingAdminRequest(AdminInput inquiry)
{
    public AdminAction Action { get; } = inquiry.Action;

    public long DeadlineMs { get; } = inquiry.DeadlineMs;

    public TaskCompletionSource<AdminOutcome> Answer { get; } = inquiry.Answer;

    /// <summary>The member it is about, if known.</summary>
    public NodeId Member { get; set; } = inquiry.Action is RepairState repair ? repair.Member : NodeId.None;

    /// <summary>True while a node is carrying it out.</summary>
    public bool IsUnderWay { get; set; }

    /// <summary>The question sent to another member; null if there is none.</summary>
    public AdminRequest? Asked { get; set; }

    /// <summary>The term in which it was last started or asked for.</summary>
    public long Term { get; set; }

    public long NotBeforeMs { get; set; }

    /// <summary>The term of the last leader that was lost while it had this request; 0 for none. That leader is not asked again in that term.</summary>
    public long LostTerm { get; set; }

    /// <summary>True if a lost leader may have done it.</summary>
    public bool IsRepeated { get; set; }
}
