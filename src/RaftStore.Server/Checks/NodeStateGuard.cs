using RaftStore.Server.Requests;

namespace RaftStore.Server.Checks;

/// <summary>Responds with 503 unless the node is in the endpoint's <see cref="RequiredNodeState"/>.</summary>
internal sealed class NodeStateGuard(NodeService node)
{
    /// <returns>Null if the request may proceed; otherwise the error to respond with.</returns>
    public ValueTask<Problem?> CheckAsync(HttpContext context, ApiRequest request)
    {
        Problem? problem = Check(request.Policy);
        if (problem is not null && MustWait(request.Policy, problem))
        {
            return WaitForStartAsync(request.Policy, context.RequestAborted);
        }

        return new(problem);
    }

    /// <summary>
    /// Delays a request to etcd's API until the node has started and loaded its snapshot, or until the request times
    /// out.
    /// </summary>
    private async ValueTask<Problem?> WaitForStartAsync(EndpointPolicy policy, CancellationToken cancellationToken)
    {
        await node.WaitUntilAsync(() => !MustWait(policy, Check(policy)), cancellationToken);
        return Check(policy);
    }

    private bool MustWait(EndpointPolicy policy, Problem? problem) =>
        policy is { IsEtcd: true, NodeState: RequiredNodeState.Serving }
        && (problem?.Type == ProblemType.Forming || problem?.Type == ProblemType.NotCaughtUp)
        && !node.IsSuspended;

    private Problem? Check(EndpointPolicy policy)
    {
        if (policy.NodeState == RequiredNodeState.None)
        {
            return null;
        }

        bool isStopping = policy.NodeState >= RequiredNodeState.Running && node.Stopping.IsCancellationRequested;
        return (node.StatusOrNull, policy.NodeState) switch
        {
            (null, _) => isStopping ? OutcomeMapper.ShuttingDown() : new Problem(ProblemType.Forming, node.PhaseDetail),
            ({ Divergence: not null }, RequiredNodeState.Serving) => OutcomeMapper.Diverged(),
            ({ Loading: not null }, RequiredNodeState.Serving) => OutcomeMapper.Loading(),
            (_, RequiredNodeState.Serving) when node.ReadReplicaProblem is { } problem => problem,
            (_, RequiredNodeState.Running) when node.IsSuspended => node.ReadReplicaProblem,
            _ => isStopping && !policy.IsEtcd ? OutcomeMapper.ShuttingDown() : null,
        };
    }
}
