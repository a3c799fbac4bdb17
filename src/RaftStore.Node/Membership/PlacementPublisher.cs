using RaftStore.Node.Loop;
using RaftStore.Node.Messages;

namespace RaftStore.Node.Membership;

/// <summary>
/// Publishes this node's zone, its leader priority and whether it is stopping, if the cluster configuration has other
/// values. Event loop only.
/// </summary>
/// <remarks>
/// The node checks on every tick, because a configuration that looks correct may be replaced by one with other values.
/// For example, a restarted node may see an old configuration at first. An update from before a restart may also commit
/// after the restart.
/// </remarks>
internal sealed class PlacementPublisher(LoopContext context, AdminRouter router) : LoopComponent
{
    private Task? _attempt;
    private long _nextAttemptMs = long.MinValue;

    public override void Tick()
    {
        NodeOptions own = context.Options;
        bool isStopping = own.HandsOverVote && context.Core.IsDraining;
        Member? listed = context.Core.Configuration.Find(context.Self);
        if (listed is null || (listed.Placement == own.Placement && listed.IsStopped == isStopping))
        {
            return;
        }

        if (context.Core.Leader.IsNone || context.NowMs < _nextAttemptMs || _attempt is { IsCompleted: false })
        {
            return;
        }

        _nextAttemptMs = context.NowMs + own.Raft.MinElectionTimeoutMs;
        MemberUpdate update = new(context.Self, PeerAddress: null, ClientAddress: null, Instance: null)
        {
            Placement = own.Placement,
            IsStopped = isStopping,
        };
        TaskCompletionSource<AdminOutcome> completion = new();
        _attempt = completion.Task;
        router.Handle(
            new AdminInput(new MembershipAction(update), completion, context.NowMs + own.Raft.MaxElectionTimeoutMs)
        );
    }
}
