using RaftStore.Node.Loop;
using RaftStore.Node.Messages;

namespace RaftStore.Node.Leases;

/// <summary>
/// Takes requests about leases to the leader's <see cref="LeaseRenewals"/>, and their responses back. It never retries.
/// Event loop only.
/// </summary>
internal sealed class LeaseRouter(LoopContext context, PeerRpc rpc, LeaseRenewals renewals) : LoopComponent
{
    // Requests wait for Submit. While inputs are handled, the loop's clock may be older than they are.
    private readonly List<LeasesInput> _local = [];
    private readonly List<LeaseRequest> _remote = [];

    public override void Register(InputRouter inputs)
    {
        inputs.Add<LeasesInput>(_local.Add);
        inputs.Add<LeaseRequest>(_remote.Add);
        inputs.Add<LeaseResponse>(rpc.Handle);
    }

    public override void Submit()
    {
        foreach (LeasesInput input in _local)
        {
            Route(input);
        }

        foreach (LeaseRequest request in _remote)
        {
            if (context.Core.Configuration.Find(request.From) is not null)
            {
                LeaseTime[] leases = renewals.Handle(request.Term, request.Leases, request.Renews);
                context.Outbox.Send(
                    new LeaseResponse(context.Self, request.From, context.Core.Term, request.Id, leases)
                );
            }
        }

        _local.Clear();
        _remote.Clear();
    }

    public override void Stop()
    {
        _local.ForEach(input => context.Respond(input.Completion, null));
        _local.Clear();
    }

    private void Route(LeasesInput input)
    {
        NodeId leader = context.Core.Leader;
        long term = context.Core.Term;
        if (leader.IsNone || leader == context.Self)
        {
            Complete(renewals.Handle(term, input.Leases, input.Renews));
            return;
        }

        LeaseRequest request = new(context.Self, leader, term, context.Ids.Next(), input.Leases, input.Renews);
        if (!rpc.TrySend<LeaseResponse>(request, input.DeadlineMs, response => Complete(response?.Leases)))
        {
            Complete(leases: null);
        }

        void Complete(LeaseTime[]? leases) =>
            context.Respond(
                input.Completion,
                leases?.Length == input.Leases.Length ? new LeaseReport(term, leases) : null
            );
    }
}
