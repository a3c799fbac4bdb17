namespace RaftStore.Client;

/// <summary>
/// Moves the client to a cluster that was restored from its own, once its own cluster has stopped serving (ADR 46).
/// </summary>
/// <remarks>Thread-safe.</remarks>
internal sealed class RestoreFollower(
    ClientContext context,
    HttpTransport transport,
    EndpointSet endpoints,
    AttemptTimeoutMonitor monitor
)
{
    private static readonly TimeSpan ProbeInterval = TimeSpan.FromMilliseconds(250);

    private readonly object _gate = new();
    private Task _check = Task.CompletedTask;
    private volatile bool _isSwitching;

    /// <summary>
    /// Raised when a restored cluster serves and the client's cluster does not, and again just before the switch. From
    /// then on, the leases and the session of the client's cluster guarantee nothing.
    /// </summary>
    public event Action? Superseded;

    /// <summary>Whether requests must call <see cref="WaitAsync"/> first.</summary>
    public bool IsSwitching => _isSwitching;

    /// <summary>
    /// Takes note of a response. If it comes from a restored cluster, this starts a check of all endpoints.
    /// </summary>
    public void Observe(ApiResponse response)
    {
        bool isOwnCluster = context.Cluster.Observe(response);
        if (isOwnCluster || !context.Options.FollowsRestores)
        {
            return;
        }

        response.Advice = context.Cluster.WhyNotFollow(response);
        if (response.Advice is not null)
        {
            return;
        }

        response.Advice =
            "That cluster was restored from a backup. This client switches to it once its own cluster has no leader";
        lock (_gate)
        {
            if (_check.IsCompleted)
            {
                _check = ClientRuntime.Run(CheckAsync);
            }
        }
    }

    /// <summary>Waits until the client has switched, or has decided to stay.</summary>
    /// <exception cref="RaftStoreException">The call's time is up.</exception>
    public async Task WaitAsync(ClientCall call, CancellationToken cancellationToken)
    {
        try
        {
            await (_isSwitching ? Volatile.Read(ref _check) : Task.CompletedTask)
                .WaitAsync(cancellationToken)
                .ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (context.Now >= call.Deadline)
        {
            throw Unavailable(call, "the cluster was restored from a backup, and the client is still switching to it");
        }
    }

    /// <summary>Binds the call's next attempt to the client's present cluster.</summary>
    /// <exception cref="RaftStoreException">
    /// The previous cluster may have applied this write. A restore to a point in time keeps a write but not its
    /// idempotency key, so a retry could apply the write twice.
    /// </exception>
    public void Bind(ClientCall call)
    {
        string? id = call.Request.OnlyEndpoint is null ? context.Cluster.Id : null;
        bool hasSwitched = call.ClusterId is not null && call.ClusterId != id;
        if (hasSwitched && call.Outcome != WriteOutcome.NotApplied && !call.Request.IsRepeatable)
        {
            throw Unavailable(
                call,
                "the cluster was restored during this write, and the backup may or may not contain the write"
            );
        }

        call.ClusterId = id;
    }

    private static RaftStoreException Unavailable(ClientCall call, string why) =>
        new(RaftStoreErrorCode.Unavailable, call.Outcome, why) { Detail = why, Attempts = call.Attempts };

    /// <summary>
    /// Probes all endpoints repeatedly. Switches once a restored cluster has been the only one that serves for
    /// <see cref="RaftStoreClientOptions.RestoreDelay"/>, and gives up as soon as that is no longer so.
    /// </summary>
    private async Task CheckAsync()
    {
        try
        {
            TimeSpan? supersededAt = null;
            while (!monitor.IsClosing)
            {
                NodeEndpoint[] nodes = endpoints.All;
                AttemptResult[] results = await Task.WhenAll(nodes.Select(ProbeAsync)).ConfigureAwait(false);
                ApiResponse[] responses = [.. results.Select(result => result.Response).OfType<ApiResponse>()];
                if (FindSuccessor(responses) is not { } successor)
                {
                    return;
                }

                if (supersededAt is null)
                {
                    supersededAt = context.Now;
                    _isSwitching = true;
                    Superseded?.Invoke();
                }

                if (context.Now - supersededAt >= context.Options.RestoreDelay)
                {
                    Switch(successor, nodes, results);
                    return;
                }

                await ClientRuntime
                    .Delay(ProbeInterval, context.Options.TimeProvider, CancellationToken.None)
                    .ConfigureAwait(false);
            }
        }
        finally
        {
            _isSwitching = false;
        }
    }

    /// <returns>
    /// A response of the newest restored cluster that serves; null if there is none, or if the client's own cluster
    /// serves.
    /// </returns>
    private ApiResponse? FindSuccessor(ApiResponse[] responses)
    {
        foreach (ApiResponse response in responses)
        {
            bool isOwnCluster = context.Cluster.Observe(response);
            if (isOwnCluster && response.HasLeader)
            {
                return null;
            }
        }

        return responses
            .Where(response => response.HasLeader && context.Cluster.WhyNotFollow(response) is null)
            .MaxBy(response => response.RevisionOrZero);
    }

    private void Switch(ApiResponse successor, NodeEndpoint[] nodes, AttemptResult[] results)
    {
        ClientLog.Restored(context.Log, context.Cluster.Id, successor.ClusterId);
        Superseded?.Invoke();
        context.Cluster.MoveTo(successor);
        foreach ((NodeEndpoint node, AttemptResult result) in nodes.Zip(results))
        {
            if (result.Response is { } response && response.ClusterId == successor.ClusterId)
            {
                endpoints.Observe(node, response);
            }
            else
            {
                endpoints.Failed(node, result.Describe(), result.IsAboutCertificate);
            }
        }
    }

    private Task<AttemptResult> ProbeAsync(NodeEndpoint node)
    {
        ClientCall call = NodeProber.CreateProbe(node, context.Now);
        return transport.SendAsync(node, monitor.Begin(call, node: null, call.Deadline)).AsTask();
    }
}
