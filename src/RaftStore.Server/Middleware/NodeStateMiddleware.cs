namespace RaftStore.Server.Middleware;

/// <summary>Responds with 503 unless the node is in the endpoint's <see cref="RequiredNodeState"/>.</summary>
internal sealed class NodeStateMiddleware(RequestDelegate next, NodeService node, ServerSettings settings) : GuardMiddleware(next)
{
    private const int PollIntervalMs = 10;

    /// <inheritdoc/>
    protected override ValueTask<Problem?> CheckAsync(HttpContext context, ApiRequest request) => Check(request.Policy) is { } problem
        ? WaitForStartAsync(request.Policy, problem, context.RequestAborted) : default;

    /// <summary>Delays a request to etcd's API until the node has started and loaded its snapshot, or until the request times out.</summary>
    private async ValueTask<Problem?> WaitForStartAsync(EndpointPolicy policy, Problem? problem, CancellationToken cancellationToken)
    {
        long deadlineMs = node.Clock.NowMs + settings.RequestTimeoutMs;
        while (policy is { IsEtcd: true, NodeState: RequiredNodeState.Serving }
            && (problem?.Type == ProblemType.Forming || problem?.Type == ProblemType.NotCaughtUp)
            && !node.IsSuspended && !node.Stopping.IsCancellationRequested && node.Clock.NowMs < deadlineMs)
        {
            await Task.Delay(PollIntervalMs, cancellationToken);
            problem = Check(policy);
        }

        return problem;
    }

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
