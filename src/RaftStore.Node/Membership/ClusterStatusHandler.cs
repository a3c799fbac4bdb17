using RaftStore.Node.Loop;
using RaftStore.Node.Messages;
using RaftStore.Node.StateMachine;

namespace RaftStore.Node.Membership;

/// <summary>
/// Serves cluster status requests. The leader responds from its own data. A follower asks the leader, and falls back to
/// its own data after a timeout. Event loop only.
/// </summary>
internal sealed class ClusterStatusHandler(LoopContext context, PeerRpc rpc, Applier applier) : LoopComponent
{
    /// <summary>How long to wait for the leader: two round trips on the slowest expected network.</summary>
    private const int TimeoutMs = 500;

    public override void Register(InputRouter inputs)
    {
        inputs.Add<ClusterStatusInput>(Handle);
        inputs.Add<LogEndInput>(Handle);
        inputs.Add<ClusterStatusRequest>(Handle);
        inputs.Add<ClusterStatusResponse>(rpc.Handle);
    }

    /// <summary>This node's limits, addressed to itself.</summary>
    public ClusterStatusResponse Report() =>
        new(context.Self, context.Self, context.Core.Term, Id: 0, View: null)
        {
            MaxRulesVersion = context.Options.MaxRulesVersion,
            MemoryQuotaBytes = context.Options.MemoryQuotaBytes,
            DiskQuotaBytes = context.DiskQuotaBytes,
            NeededSnapshotIndex = context.NeededSnapshotIndex,
            UsedBytes = applier.Store?.Current.UsedBytes ?? 0,
        };

    private void Handle(ClusterStatusInput input)
    {
        if (context.IsLeader || context.Core.Leader.IsNone)
        {
            context.Respond(input.Completion, LocalView());
            return;
        }

        long deadlineMs = Math.Min(input.DeadlineMs, context.NowMs + TimeoutMs);
        rpc.AskStatus(context.Core.Leader, deadlineMs, response =>
            context.Respond(input.Completion, response?.View ?? LocalView())
        );
    }

    private void Handle(LogEndInput input)
    {
        RaftNode core = context.Core;
        context.Respond(
            input.Completion,
            new(
                core.Role,
                core.Term,
                core.CommitIndex,
                core.LastEntry,
                core.LastEntries(input.Count, input.ThroughIndex)
            )
        );
    }

    /// <summary>
    /// Handles another member's request. A status request changes nothing, so duplicates are harmless.
    /// </summary>
    private void Handle(ClusterStatusRequest request) =>
        context.Outbox.Send(
            Report() with
            {
                To = request.From,
                Id = request.Id,
                View = context.IsLeader ? LocalView() : null,
            }
        );

    private ClusterView LocalView()
    {
        RaftNode core = context.Core;
        IReadOnlyList<MemberProgress> progress = core.Progress;
        List<ClusterMemberView> members = new(core.Configuration.Members.Length);
        foreach (Member member in core.Configuration.Members)
        {
            bool votesAfterChange = core.Configuration.KeepsVote(member.Id);
            bool votedBeforeChange = core.Configuration.IsJoint
                ? core.Configuration.OutgoingIds.Contains(member.Id)
                : votesAfterChange;
            bool isTooSmall = context.SmallMembers.Any(small => small.Id == member.Id);
            members.Add(
                ViewOf(member, progress) with
                {
                    IsIncoming = votesAfterChange && !votedBeforeChange,
                    IsOutgoing = votedBeforeChange && !votesAfterChange,
                    IsTooSmall = isTooSmall,
                }
            );
        }

        return new ClusterView(context.IsLeader, core.Leader, core.Term, core.CommitIndex, members);
    }

    /// <summary>Only the leader knows the other members' progress. An unknown value is -1.</summary>
    private ClusterMemberView ViewOf(Member member, IReadOnlyList<MemberProgress> progress)
    {
        bool isVoter = context.Core.Configuration.IsVoter(member.Id);
        if (member.Id == context.Self)
        {
            return new ClusterMemberView(
                member,
                isVoter,
                IsCaughtUp: false,
                MatchIndex: context.Core.DurableIndex,
                context.Core.AppliedIndex,
                LastContactMs: 0
            )
            {
                Capacity = context.Core.Capacity,
            };
        }

        foreach (MemberProgress known in progress)
        {
            if (known.Id == member.Id)
            {
                long appliedIndex = known.LastContactMs < 0 ? -1 : known.AppliedIndex;
                return new ClusterMemberView(
                    member,
                    isVoter,
                    known.IsCaughtUp,
                    known.MatchIndex,
                    appliedIndex,
                    known.LastContactMs
                )
                {
                    Snapshot = context.SnapshotTransfers.TryGetValue(member.Id, out SnapshotTransfer transfer)
                        ? transfer
                        : null,
                    Capacity = known.Capacity,
                    IsStalled = known.IsStalled,
                };
            }
        }

        return new ClusterMemberView(
            member,
            isVoter,
            IsCaughtUp: false,
            MatchIndex: -1,
            AppliedIndex: -1,
            LastContactMs: -1
        );
    }
}
