using RaftStore.Node.Loop;
using RaftStore.Node.Messages;

namespace RaftStore.Node.Membership;

/// <summary>
/// Routes local admin requests: to <see cref="AdminExecutor"/> if this node leads, otherwise to the leader. A request
/// that has to wait for a leader is retried until its deadline. Event loop only.
/// </summary>
/// <remarks>
/// If the leader is lost, the change is retried with the next leader. Retrying is safe because a request is valid for
/// only one term. Once the new leader commits its first entry, no further entry of an earlier term can commit. A change
/// cannot take effect twice, because the retry starts only after the first attempt's outcome is final.
/// </remarks>
internal sealed class AdminRouter(LoopContext context, LeaderlessTimer leaderless, PeerRpc rpc, AdminExecutor executor)
    : LoopComponent
{
    /// <summary>The maximum number of pending requests. Admin requests are rare, so a low limit is enough.</summary>
    private const int MaxRequests = 64;

    private readonly List<PendingAdminRequest> _requests = [];

    public override long DueMs => _requests.Count > 0 ? NextTick : Never;

    public override void Register(InputRouter inputs)
    {
        inputs.Add<AdminInput>(Handle);
        inputs.Add<AdminResponse>(rpc.Handle);
    }

    /// <summary>Accepts a request. The request completes no later than its deadline.</summary>
    public void Handle(AdminInput input)
    {
        if (_requests.Count == MaxRequests)
        {
            context.Respond(input.Completion, new AdminOutcome(AdminResult.Overloaded, NodeId.None));
            return;
        }

        _requests.Add(new PendingAdminRequest(input));
    }

    /// <summary>Fails waiting requests that have timed out or can no longer start.</summary>
    public override void Tick()
    {
        for (int i = _requests.Count - 1; i >= 0; i--)
        {
            PendingAdminRequest pending = _requests[i];
            if (pending.IsInProgress)
            {
                continue;
            }

            if (pending.DeadlineMs <= context.NowMs)
            {
                End(pending, NotStarted(pending));
            }
            else if (leaderless.HasExpired && !pending.IsRepeated)
            {
                End(pending, new AdminOutcome(AdminResult.NoLeader, pending.Member));
            }
        }
    }

    /// <summary>Starts every request that can be started.</summary>
    public override void Submit()
    {
        for (int i = _requests.Count - 1; i >= 0; i--)
        {
            if (!_requests[i].IsInProgress && context.NowMs >= _requests[i].NotBeforeMs)
            {
                Begin(_requests[i]);
            }
        }
    }

    /// <summary>Stops waiting for responses from a leader that no longer leads.</summary>
    public override void EndIteration()
    {
        for (int i = _requests.Count - 1; i >= 0; i--)
        {
            PendingAdminRequest pending = _requests[i];
            if (pending.Sent is not { } sent || sent.Term == context.Core.Term)
            {
                continue;
            }

            NodeId leader = context.Core.Leader;
            if (pending.Action is MembershipAction)
            {
                rpc.Cancel(sent);
                Retry(pending);
            }
            else if (pending.Action is TransferAction transfer && !leader.IsNone)
            {
                bool isDone = transfer.Target.IsNone ? leader != sent.To : leader == transfer.Target;
                rpc.Cancel(sent);
                End(pending, new AdminOutcome(isDone ? AdminResult.Done : AdminResult.TransferFailed, leader));
            }
        }
    }

    /// <summary>
    /// Ends the waiting requests. Requests in progress have already been ended by <see cref="PeerRpc"/> and
    /// <see cref="AdminExecutor"/>, which stop before this component.
    /// </summary>
    public override void Stop()
    {
        while (_requests.Count > 0)
        {
            End(_requests[0], NotStarted(_requests[0]));
        }
    }

    private static AdminOutcome NotStarted(PendingAdminRequest pending) =>
        new(pending.IsRepeated ? AdminResult.Unknown : AdminResult.TimedOut, pending.Member);

    private void Begin(PendingAdminRequest pending)
    {
        RaftNode core = context.Core;
        pending.Term = core.Term;
        if (context.IsLeader)
        {
            pending.IsInProgress = true;
            executor.Begin(pending.Action, pending.IsRepeated, pending.DeadlineMs, outcome =>
                HandleOutcome(pending, outcome)
            );
        }
        else if (!core.Leader.IsNone && core.Term > pending.LostTerm)
        {
            SendToLeader(pending);
        }
    }

    private void SendToLeader(PendingAdminRequest pending)
    {
        long timeoutMs = pending.DeadlineMs - context.NowMs;
        AdminRequest request = new(
            context.Self,
            context.Core.Leader,
            context.Core.Term,
            context.Ids.Next(),
            timeoutMs,
            pending.IsRepeated,
            pending.Action
        );
        AdminOutcome unknown = new(AdminResult.Unknown, pending.Member);
        if (
            rpc.TrySend<AdminResponse>(request, pending.DeadlineMs, response =>
                HandleOutcome(pending, response is null ? unknown : response.Outcome)
            )
        )
        {
            pending.IsInProgress = true;
            pending.Sent = request;
        }
    }

    /// <summary>
    /// Handles a response. A null outcome means that the receiver is not the leader and did not execute the request.
    /// </summary>
    private void HandleOutcome(PendingAdminRequest pending, AdminOutcome? outcome)
    {
        if (outcome is not { } known)
        {
            // The receiver was not the leader, so retry the request after one heartbeat interval.
            pending.IsInProgress = false;
            pending.Sent = null;
            pending.NotBeforeMs = context.NowMs + context.Options.Raft.HeartbeatIntervalMs;
            return;
        }

        // Only membership changes are retried. A leadership transfer is over once the old leader's term ends, whether
        // or not it succeeded.
        pending.Member = known.Member;
        if (
            known.Result == AdminResult.Unknown
            && pending.Action is MembershipAction
            && pending.DeadlineMs > context.NowMs
        )
        {
            Retry(pending);
        }
        else
        {
            End(pending, known);
        }
    }

    private void Retry(PendingAdminRequest pending)
    {
        pending.LostTerm = pending.Term;
        pending.IsRepeated = true;
        pending.IsInProgress = false;
        pending.Sent = null;
        pending.NotBeforeMs = context.NowMs;
    }

    private void End(PendingAdminRequest pending, AdminOutcome outcome)
    {
        _requests.Remove(pending);
        context.Respond(pending.Completion, outcome);
    }
}

/// <summary>A local admin request that has not completed. Event loop only.</summary>
internal sealed class PendingAdminRequest(AdminInput input)
{
    public AdminAction Action => input.Action;

    public long DeadlineMs => input.DeadlineMs;

    public TaskCompletionSource<AdminOutcome> Completion => input.Completion;

    /// <summary>The affected member, if known.</summary>
    public NodeId Member { get; set; }

    /// <summary>True while a node is executing the request.</summary>
    public bool IsInProgress { get; set; }

    /// <summary>The message that forwarded this request to another member; null if there is none.</summary>
    public AdminRequest? Sent { get; set; }

    /// <summary>The term in which this request was last attempted.</summary>
    public long Term { get; set; }

    public long NotBeforeMs { get; set; }

    /// <summary>
    /// The most recent term whose leader was lost before it responded to this request; 0 if that has not happened. The
    /// request is resent only to the leader of a later term.
    /// </summary>
    public long LostTerm { get; set; }

    /// <summary>True if a former leader may have executed the request.</summary>
    public bool IsRepeated { get; set; }
}
