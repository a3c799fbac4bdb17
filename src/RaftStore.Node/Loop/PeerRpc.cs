using RaftStore.Node.Messages;

namespace RaftStore.Node.Loop;

/// <summary>
/// Request-response calls between members, with deadlines and deduplication. Each call allocates, so use this class
/// only for rare or batched requests. Forwarded writes and snapshots have their own protocols. Event loop only.
/// </summary>
internal sealed class PeerRpc(LoopContext context, Func<long> microseconds) : LoopComponent
{
    /// <summary>
    /// Maximum number of pending requests. The limit matches the input queue's limit on callers' requests
    /// (<see cref="InputQueue.MaxControlRequests"/>).
    /// </summary>
    public const int MaxPending = InputQueue.MaxControlRequests;

    /// <summary>
    /// How many responses are cached for duplicate requests. The cache is small, because only admin requests use it.
    /// </summary>
    private const int MaxResponses = 64;

    private readonly List<PendingCall> _pending = [];
    private readonly List<PeerRpcRequest> _accepted = [];
    private readonly Queue<PeerRpcResponse> _responses = new(MaxResponses);

    public int Count => _pending.Count;

    /// <summary>
    /// Sends a request, then calls <paramref name="callback"/> once. The callback receives the response, or null on
    /// timeout or shutdown.
    /// </summary>
    /// <returns>
    /// False if the request was certainly not sent. The callback is not called if this method returns false.
    /// </returns>
    public bool TrySend<TResponse>(PeerRpcRequest request, long deadlineMs, Action<TResponse?> callback)
        where TResponse : PeerRpcResponse
    {
        if (_pending.Count == MaxPending || !context.Outbox.Send(request))
        {
            return false;
        }

        _pending.Add(
            new PendingCall(request, microseconds(), deadlineMs, typeof(TResponse), response =>
                callback((TResponse?)response)
            )
        );
        return true;
    }

    /// <summary>Asks another member for its status.</summary>
    /// <param name="callback">
    /// Gets null at once if the request cannot be sent, and at the deadline if it has no response.
    /// </param>
    public void AskStatus(NodeId member, long deadlineMs, Action<ClusterStatusResponse?> callback)
    {
        ClusterStatusRequest request = new(context.Self, member, context.Core.Term, context.Ids.Next());
        if (!TrySend(request, deadlineMs, callback))
        {
            callback(null);
        }
    }

    public override long DueMs => _pending.Count == 0 ? Never : _pending.Min(call => call.DeadlineMs);

    /// <summary>Stops waiting for a response.</summary>
    public void Cancel(PeerRpcRequest request) => _pending.RemoveAll(call => call.Request.Id == request.Id);

    /// <summary>
    /// Completes the matching request. A component that sends requests registers this method for its response type.
    /// </summary>
    public void Handle(PeerRpcResponse response)
    {
        int index = _pending.FindIndex(call =>
            call.Request.Id == response.Id
            && call.Request.To == response.From
            && call.ResponseType == response.GetType()
        );
        if (index >= 0)
        {
            Complete(index, response);
        }
    }

    /// <summary>
    /// Deduplicates a request that must not be executed twice. If a duplicate were executed and failed, the sender
    /// might not learn that the original request had succeeded.
    /// </summary>
    /// <returns>
    /// False for a duplicate. A duplicate gets the response to the original request, once that response is ready.
    /// </returns>
    public bool TryAccept(PeerRpcRequest request)
    {
        if (_accepted.Exists(other => IsSame(other, request.From, request.Id)))
        {
            return false;
        }

        foreach (PeerRpcResponse response in _responses)
        {
            if (response.To == request.From && response.Id == request.Id)
            {
                context.Outbox.Send(response with { Term = context.Core.Term });
                return false;
            }
        }

        _accepted.Add(request);
        return true;
    }

    /// <summary>Sends the response to an accepted request.</summary>
    /// <param name="remember">
    /// True to cache the response, so that it can be resent if the request arrives again. Pass false if the request had
    /// no effect and can safely be executed again.
    /// </param>
    public void Respond(PeerRpcResponse response, bool remember)
    {
        if (remember)
        {
            if (_responses.Count == MaxResponses)
            {
                _responses.Dequeue();
            }

            _responses.Enqueue(response);
        }

        _accepted.RemoveAll(request => IsSame(request, response.To, response.Id));
        context.Outbox.Send(response);
    }

    public override void Tick()
    {
        for (int i = _pending.Count - 1; i >= 0; i--)
        {
            if (_pending[i].DeadlineMs <= context.NowMs)
            {
                Complete(i, response: null);
            }
        }
    }

    public override void Stop()
    {
        while (_pending.Count > 0)
        {
            Complete(_pending.Count - 1, response: null);
        }
    }

    private static bool IsSame(PeerRpcRequest request, NodeId from, ulong id) =>
        request.From == from && request.Id == id;

    private void Complete(int index, PeerRpcResponse? response)
    {
        PendingCall call = _pending[index];
        _pending.RemoveAt(index);

        // Measure the round trip only for status requests, because other responses may be delayed.
        if (response is ClusterStatusResponse && context.Core.Configuration.Find(response.From) is { } peer)
        {
            context.Options.Observer?.PeerResponded(peer.Name, TimeSpan.FromMicroseconds(microseconds() - call.SentUs));
        }

        call.Callback(response);
    }

    private readonly record struct PendingCall(
        PeerRpcRequest Request,
        long SentUs,
        long DeadlineMs,
        Type ResponseType,
        Action<PeerRpcResponse?> Callback
    );
}
