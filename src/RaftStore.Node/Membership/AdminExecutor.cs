using RaftStore.Node.Loop;
using RaftStore.Node.Messages;

namespace RaftStore.Node.Membership;

/// <summary>
/// Executes admin requests on the leader, from this node and from other members. If an earlier change is in progress, a
/// new change is retried until its deadline. Event loop only.
/// </summary>
internal sealed class AdminExecutor(LoopContext context, PeerRpc rpc) : LoopComponent
{
    /// <summary>
    /// The maximum number of admin tasks in progress. While this many tasks are in progress, requests from other
    /// members are refused. Admin requests are rare, so a low limit is enough.
    /// </summary>
    private const int MaxTasks = 64;

    private readonly List<AdminTask> _tasks = [];

    // The term in which this process started.
    private readonly long _termAtStart = context.Core.Term;

    public override long DueMs => _tasks.Count > 0 ? NextTick : Never;

    public override void Register(InputRouter inputs) => inputs.Add<AdminRequest>(Handle);

    /// <summary>
    /// Executes an action as soon as possible. <paramref name="callback"/> receives the outcome, or null if nothing was
    /// done because this node no longer leads.
    /// </summary>
    /// <param name="isRepeated">
    /// True if the request is a retry, and the leader of an earlier term may have executed it.
    /// </param>
    public void Begin(AdminAction action, bool isRepeated, long deadlineMs, Action<AdminOutcome?> callback)
    {
        AdminTask task = new(action, isRepeated, deadlineMs, callback) { Term = context.Core.Term };
        _tasks.Add(task);
        Begin(task);
    }

    /// <summary>Times out the admin tasks whose deadline has passed.</summary>
    public override void Tick()
    {
        for (int i = _tasks.Count - 1; i >= 0; i--)
        {
            if (_tasks[i].DeadlineMs <= context.NowMs)
            {
                End(_tasks[i], OutcomeAtDeadline(_tasks[i]));
            }
        }
    }

    /// <summary>Retries tasks that had to wait.</summary>
    public override void Submit()
    {
        for (int i = _tasks.Count - 1; i >= 0; i--)
        {
            if (_tasks[i].Stage == AdminStage.Waiting && context.NowMs >= _tasks[i].NotBeforeMs)
            {
                Begin(_tasks[i]);
            }
        }
    }

    /// <summary>Ends finished tasks.</summary>
    public override void EndIteration()
    {
        for (int i = _tasks.Count - 1; i >= 0; i--)
        {
            if (OutcomeOf(_tasks[i]) is { } outcome)
            {
                End(_tasks[i], outcome);
            }
        }
    }

    public override void Stop()
    {
        while (_tasks.Count > 0)
        {
            End(_tasks[0], OutcomeAtDeadline(_tasks[0]));
        }
    }

    /// <summary>
    /// Executes another member's request if this node is the leader of the request's term. A request from an earlier
    /// term is not executed, because the sender may already have resent it to another leader.
    /// </summary>
    private void Handle(AdminRequest request)
    {
        if (!rpc.TryAccept(request))
        {
            return;
        }

        if (request.Action is MembershipAction && request.Term <= _termAtStart)
        {
            // This node may have started the membership change as leader before it restarted, so the outcome is
            // unknown.
            Respond(request, new AdminOutcome(AdminResult.Unknown, NodeId.None));
            return;
        }

        bool isOurs = context.IsLeader && request.Term == context.Core.Term;
        if (!isOurs || !context.Core.Knows(request.From) || _tasks.Count >= MaxTasks)
        {
            Respond(request, outcome: null);
            return;
        }

        Begin(request.Action, request.IsRepeated, context.NowMs + request.TimeoutMs, outcome =>
            Respond(request, outcome)
        );
    }

    private void Respond(AdminRequest request, AdminOutcome? outcome) =>
        rpc.Respond(
            new AdminResponse(context.Self, request.From, context.Core.Term, request.Id, outcome),
            remember: outcome is not null
        );

    private static AdminOutcome OutcomeAtDeadline(AdminTask task) =>
        new(
            task is { Stage: AdminStage.Waiting, IsRepeated: false } ? AdminResult.TimedOut : AdminResult.Unknown,
            task.Member
        );

    private void Begin(AdminTask task)
    {
        if (!context.IsLeader || context.Core.Term != task.Term)
        {
            End(task, outcome: null);
            return;
        }

        switch (task.Action)
        {
            case MembershipAction { Change: MemberRemoval { Force: false } removal }:
                // A voter that has only just frozen, or whose disk hangs, still looks well. A new entry shows it.
                if (task.ProbeIndex == 0)
                {
                    task.ProbeIndex = context.Core.AppendNoOp();
                }

                HandleStart(task, context.Core.ChangeMembership(removal with { ProbeIndex = task.ProbeIndex }));
                break;
            case MembershipAction change:
                HandleStart(task, context.Core.ChangeMembership(change.Change));
                break;
            case TransferAction transfer:
                HandleStart(task, context.Core.TransferLeadership(transfer.Target));
                break;
            default:
                throw new NotSupportedException($"Unknown action {task.Action}.");
        }
    }

    private void HandleStart(AdminTask task, MembershipResult result)
    {
        task.Member = result.Member;
        switch (result.Status)
        {
            case MembershipStatus.Appended:
                task.Stage = AdminStage.Changing;
                task.Index = result.Index;
                break;
            case MembershipStatus.TermNotCommitted or MembershipStatus.ChangePending or MembershipStatus.NotLeader:
                RetryLater(task);
                break;
            default:
                AdminOutcome refused = new(AdminResults.Of(result.Status), result.Member);
                End(task, task.IsRepeated ? FindEarlierSuccess(task.Action) ?? refused : refused);
                break;
        }
    }

    private void HandleStart(AdminTask task, TransferStatus status)
    {
        switch (status)
        {
            case TransferStatus.Started:
                task.Stage = AdminStage.Transferring;
                task.Member = context.Core.TransferTarget;
                break;
            case TransferStatus.Pending or TransferStatus.NotLeader:
                RetryLater(task);
                break;
            default:
                End(task, new AdminOutcome(AdminResults.Of(status), NodeId.None));
                break;
        }
    }

    private void RetryLater(AdminTask task) =>
        task.NotBeforeMs = context.NowMs + context.Options.Raft.HeartbeatIntervalMs;

    // The core may refuse a retried change because an earlier attempt succeeded; this method detects that case. The
    // method is called only when no membership change is pending, so the current configuration is committed.
    private AdminOutcome? FindEarlierSuccess(AdminAction action)
    {
        Configuration members = context.Core.Configuration;
        MembershipChange? change = (action as MembershipAction)?.Change;
        NodeId done = change switch
        {
            LearnerAddition add => FindAdded(add, members)?.Id ?? NodeId.None,
            LearnerPromotion promote when members.IsVoter(promote.Id) => promote.Id,
            MemberRemoval remove when members.WasRemoved(remove.Id) => remove.Id,
            _ => NodeId.None,
        };
        return done.IsNone ? null : new AdminOutcome(AdminResult.Done, done);
    }

    private static Member? FindAdded(LearnerAddition add, Configuration members) =>
        members.Members.LastOrDefault(member =>
            member.Id != add.Replaces
            && member.Name == add.Name
            && member.PeerAddress == add.PeerAddress
            && member.Instance == add.Instance
        );

    /// <summary>A task's outcome; null if it is not finished.</summary>
    private AdminOutcome? OutcomeOf(AdminTask task) =>
        task.Stage switch
        {
            AdminStage.Waiting => null,
            AdminStage.Changing => OutcomeOfChange(task),
            AdminStage.Transferring => OutcomeOfTransfer(task),
            _ => throw new NotSupportedException($"Unknown stage {task.Stage}."),
        };

    // A change is finished once this node has applied its entry and the configuration is no longer joint. If the term
    // ends before the change is finished, the outcome is unknown: a later leader may or may not keep the change's
    // entry.
    private AdminOutcome? OutcomeOfChange(AdminTask task)
    {
        RaftNode core = context.Core;
        if (core.Term != task.Term)
        {
            return new AdminOutcome(AdminResult.Unknown, task.Member);
        }

        bool isApplied =
            core.AppliedIndex >= task.Index
            && core.AppliedIndex >= core.ConfigurationIndex
            && !core.Configuration.IsJoint;
        return isApplied ? new AdminOutcome(AdminResult.Done, task.Member) : null;
    }

    private AdminOutcome? OutcomeOfTransfer(AdminTask task)
    {
        RaftNode core = context.Core;
        if (core.Term != task.Term)
        {
            return core.Leader.IsNone
                ? null
                : new AdminOutcome(
                    core.Leader == task.Member ? AdminResult.Done : AdminResult.TransferFailed,
                    core.Leader
                );
        }

        return context.IsLeader && core.TransferTarget.IsNone
            ? new AdminOutcome(AdminResult.TransferFailed, task.Member)
            : null;
    }

    private void End(AdminTask task, AdminOutcome? outcome)
    {
        _tasks.Remove(task);
        task.Callback(outcome);
    }
}

/// <summary>An admin action that this node is executing. Event loop only.</summary>
/// <param name="isRepeated">
/// True if the request is a retry, and the leader of an earlier term may have executed it.
/// </param>
/// <param name="deadlineMs">The time at which the caller stops waiting.</param>
/// <param name="callback">
/// Called with the outcome, or with null if the action was not executed because this node is not the leader of the
/// task's term.
/// </param>
internal sealed class AdminTask(AdminAction action, bool isRepeated, long deadlineMs, Action<AdminOutcome?> callback)
{
    public AdminAction Action { get; } = action;

    public bool IsRepeated { get; } = isRepeated;

    public long DeadlineMs { get; } = deadlineMs;

    public Action<AdminOutcome?> Callback { get; } = callback;

    public AdminStage Stage { get; set; }

    public long NotBeforeMs { get; set; }

    /// <summary>The affected member.</summary>
    public NodeId Member { get; set; }

    /// <summary>The term in which this node must lead to execute the action.</summary>
    public required long Term { get; init; }

    /// <summary>The index of the change's entry.</summary>
    public long Index { get; set; }

    /// <inheritdoc cref="MemberRemoval.ProbeIndex"/>
    public long ProbeIndex { get; set; }
}

internal enum AdminStage
{
    /// <summary>Not started yet.</summary>
    Waiting,

    /// <summary>The change is in this leader's log.</summary>
    Changing,

    /// <summary>This leader is transferring leadership.</summary>
    Transferring,
}

/// <summary>Translates the core's refusals into results for callers.</summary>
internal static class AdminResults
{
    public static AdminResult Of(MembershipStatus status) =>
        status switch
        {
            MembershipStatus.Unchanged => AdminResult.Unchanged,
            MembershipStatus.NoSuchMember => AdminResult.NoSuchMember,
            MembershipStatus.NameOrAddressTaken => AdminResult.NameOrAddressTaken,
            MembershipStatus.ClaimedByAnother => AdminResult.ClaimedByAnother,
            MembershipStatus.NotALearner => AdminResult.NotALearner,
            MembershipStatus.NotCaughtUp => AdminResult.NotCaughtUp,
            MembershipStatus.WouldLoseQuorum => AdminResult.WouldLoseQuorum,
            MembershipStatus.NoVoterLeft => AdminResult.NoVoterLeft,
            MembershipStatus.TooManyMembers => AdminResult.TooManyMembers,
            MembershipStatus.TooSmall => AdminResult.TooSmall,
            _ => throw new NotSupportedException($"Unknown status {status}."),
        };

    public static AdminResult Of(TransferStatus status) =>
        status switch
        {
            TransferStatus.AlreadyLeader => AdminResult.Unchanged,
            TransferStatus.NoSuchVoter => AdminResult.NoSuchVoter,
            TransferStatus.Lagging => AdminResult.Lagging,
            _ => throw new NotSupportedException($"Unknown status {status}."),
        };
}
