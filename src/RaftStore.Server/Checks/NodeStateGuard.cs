using RaftStore.Server.Requests;

namespace RaftStore.Server.Checks;

/// <summary>Responds with 503 unless the node is in the endpoint's <see cref="RequiredNodeState"/>.</summary>
internal sealed class NodeStateGuard(NodeService node, Authorizer permissions, ServerSettings settings)
{
    /// <returns>Null if the request may proceed; otherwise the error to respond with.</returns>
    public ValueTask<Problem?> CheckAsync(HttpContext context, ApiRequest request)
    {
        Problem? problem = Check(request.Policy);
        if (problem is null)
        {
            return CheckClusterAsync(context, request);
        }

        return MustWait(request.Policy, problem) ? WaitForStartAsync(context, request) : new(problem);
    }

    private static bool IsStaleRead(HttpContext context, ApiRequest request) =>
        HttpMethods.IsGet(context.Request.Method) && Parameters.IsStale(request.Target);

    /// <summary>A node serves only if it is in the right cluster, and knows whether authentication is on.</summary>
    private ValueTask<Problem?> CheckClusterAsync(HttpContext context, ApiRequest request)
    {
        if (request.Policy.NodeState != RequiredNodeState.Serving)
        {
            return default;
        }

        // Stale reads let an operator save the data of a stray node.
        if (node.StrayProblem is { } stray && !IsStaleRead(context, request))
        {
            return new(stray);
        }

        Problem? behind = permissions.CheckCaughtUp();
        return behind is null || IsStaleRead(context, request) ? new(behind) : CatchUpAsync();
    }

    private async ValueTask<Problem?> CatchUpAsync()
    {
        await node.ConfirmReadAsync(settings.RequestTimeoutMs);
        return permissions.CheckCaughtUp();
    }

    /// <summary>
    /// Delays a request to etcd's API until the node has started and loaded its snapshot, or until the request times
    /// out.
    /// </summary>
    private async ValueTask<Problem?> WaitForStartAsync(HttpContext context, ApiRequest request)
    {
        EndpointPolicy policy = request.Policy;
        await node.WaitUntilAsync(() => !MustWait(policy, Check(policy)), context.RequestAborted);
        return Check(policy) ?? await CheckClusterAsync(context, request);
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
