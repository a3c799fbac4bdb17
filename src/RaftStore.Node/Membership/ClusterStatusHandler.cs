using RaftStore.Node.Loop;
using RaftStore.Node.Messages;
using RaftStore.Raft;
using RaftStore.Raft.Core;
using RaftStore.Raft.Membership;

namespace RaftStore.Node.Membership;

/// <summary>Answers questions about the cluster. If this node leads, it answers from its own data. Otherwise it asks the leader, and falls back to
/// its own data if no answer comes in time. Pump thread.</summary>
internal sealed class ClusterStatusHandler(LoopContext context, PeerRpc calls) : LoopComponent
{
    /// <summary>How long to wait for the leader: two round trips on the slowest network that a cluster is likely to run on.</summary>
    private const int AnswerMs = 500;

    public override void Listen(InputRouter inputs)
    {
        inputs.Add<DescribeClusterInput>(Take);
        inputs.Add<ClusterStatusRequest>(Take);
        inputs.Add<ClusterStatusResponse>(calls.Take);
    }

    private void Take(DescribeClusterInput inquiry)
    {
        if (!TryAskLeader(inquiry))
        {
            context.Answer(inquiry.Answer, OwnView());
        }
    }

    private bool TryAskLeader(DescribeClusterInput inquiry)
    {
        RaftNode core = context.Core;
        if (context.IsLeader || core.Leader.IsNone)
        {
            return false;
        }

        ClusterStatusRequest question = new(context.Self, core.Leader, core.Term, context.Ids.Next());
        long deadlineMs = Math.Min(inquiry.DeadlineMs, context.NowMs + AnswerMs);
        return calls.Ask<ClusterStatusResponse>(question, deadlineMs, answer => context.Answer(inquiry.Answer, answer?.View ?? OwnView()));
    }

    /// <summary>Handles another member's question. It changes nothing, so it may arrive twice.</summary>
    private void Take(ClusterStatusRequest question)
        => context.Outbox.Send(new ClusterStatusResponse(context.Self, question.From, context.Core.Term, question.Id, context.IsLeader ? OwnView() : null)
        {
            MaxRulesVersion = context.Options.MaxRulesVersion,
            MemoryQuotaBytes = context.Options.MemoryQuotaBytes,
        });

    private ClusterView OwnView()
    {
        RaftNode core = context.Core;
        IReadOnlyList<MemberProgress> progress = core.Progress;
        List<ClusterMemberView> members = new(core.Configuration.Members.Length);
        foreach (Member member in core.Configuration.Members)
        {
            members.Add(ViewOf(member, progress));
        }

        return new ClusterView(context.IsLeader, core.Leader, core.Term, core.CommitIndex, members);
    }

    private ClusterMemberView ViewOf(Member member, IReadOnlyList<MemberProgress> progress)
    {
        bool isVoter = context.Core.Configuration.IsVoter(member.Id);
        if (member.Id == context.Self)
        {
            return new ClusterMemberView(member, isVoter, false, context.Core.DurableIndex, context.Core.AppliedIndex, 0) { Capacity = context.Core.Capacity };
        }

        foreach (MemberProgress known in progress)
        {
            if (known.Id == member.Id)
            {
                long appliedIndex = known.LastContactMs < 0 ? -1 : known.AppliedIndex;
                return new ClusterMemberView(member, isVoter, known.IsCaughtUp, known.MatchIndex, appliedIndex, known.LastContactMs)
                {
                    Snapshot = context.SnapshotTransfers.TryGetValue(member.Id, out SnapshotTransfer transfer) ? transfer : null,
                    Capacity = known.Capacity,
                };
            }
        }

        return new ClusterMemberView(member, isVoter, false, -1, -1, -1);
    }
}
