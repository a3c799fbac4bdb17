using RaftStore.Node.Loop;
using RaftStore.Node.Messages;

namespace RaftStore.Node.Membership;

/// <summary>
/// Publishes this node's zone and leader priority if the cluster configuration has other values. Event loop only.
/// </summary>
/// <remarks>
/// The node checks its zone and priority on every tick, because a configuration that looks correct may be replaced by
/// one with other values. For example, a restarted node may see an old configuration at first. A zone or priority
/// update from before a restart may also commit after the restart.
/// </remarks>
internal sealed class PlacementPublisher(LoopContext context, AdminRouter router) : LoopComponent
{
    private Task? _attempt;
    private long _nextAttemptMs = long.MinValue;

    public override void Tick()
    {
        NodeOptions own = context.Options;
        if (context.Core.Configuration.Find(context.Self) is not { } listed || listed.Placement == own.Placement)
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
        };
        TaskCompletionSource<AdminOutcome> completion = new();
        _attempt = completion.Task;
        router.Handle(
            new AdminInput(new MembershipAction(update), completion, context.NowMs + own.Raft.MaxElectionTimeoutMs)
        );
    }
}
