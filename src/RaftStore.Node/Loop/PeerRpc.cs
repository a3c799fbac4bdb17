using RaftStore.Node.Messages;
using RaftStore.Node.Writes;
using RaftStore.Raft;

namespace RaftStore.Node.Loop;

/// <summary>Sends requests to other members and waits for the responses, and remembers this node's own responses for a while. Meant for rare requests: each
/// request has its own task. Forwarded writes travel in batches (<see cref="Forwarder"/>), and a state as a snapshot (<see cref="Corruption.StateRepair"/>).
/// Event loop only.</summary>
internal sealed class PeerRpc(LoopContext context) : LoopComponent
{
    /// <summary>Maximum number of pending requests. They come from callers, and the input queue admits no more than this
    /// (<see cref="InputQueue.MaxControlRequests"/>).</summary>
    public const int MaxPending = InputQueue.MaxControlRequests;

    /// <summary>Maximum number of responses to remember. Only operators' requests must not be carried out twice, and few of them come while a frame is on its
    /// way.</summary>
    private const int MaxResponses = 64;

    private readonly List<Call> _pending = [];
    private readonly List<PeerRpcRequest> _accepted = [];
    private readonly Queue<PeerRpcResponse> _responses = new(MaxResponses);

    /// <summary>The number of pending requests.</summary>
    public int Count => _pending.Count;

    /// <summary>Asks a member, then calls <paramref name="callback"/> once: with the response, or with null at the deadline or when the node stops.</summary>
    /// <returns>False if the request certainly did not leave; <paramref name="callback"/> is not called then.</returns>
    public bool TrySend<TResponse>(PeerRpcRequest request, long deadlineMs, Action<TResponse?> callback)
        where TResponse : PeerRpcResponse
    {
        if (_pending.Count == MaxPending || !context.Outbox.Send(request))
        {
            return false;
        }

        _pending.Add(new Call(request, deadlineMs, typeof(TResponse), response => callback((TResponse?)response)));
        return true;
    }

    /// <summary>Stops waiting for a response.</summary>
    public void Cancel(PeerRpcRequest request) => _pending.RemoveAll(call => call.Request.Id == request.Id);

    /// <summary>Handles a response. A part that asks requests registers this method in <see cref="LoopComponent.Register"/> for the type of its
    /// answers.</summary>
    public void Handle(PeerRpcResponse response)
    {
        int index = _pending.FindIndex(call => call.Request.Id == response.Id && call.Request.To == response.From && call.ResponseType == response.GetType());
        if (index >= 0)
        {
            Complete(index, response);
        }
    }

    /// <summary>Accepts a request that must not be carried out twice. A frame may arrive twice, and the second attempt would fail because of the
    /// first.</summary>
    /// <returns>False if the request came before. Its response is then sent again, or will follow.</returns>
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

    /// <summary>Answers an accepted request.</summary>
    /// <param name="remember">False if nothing was done, so that the request counts as new if it arrives again.</param>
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

    private static bool IsSame(PeerRpcRequest request, NodeId from, ulong id) => request.From == from && request.Id == id;

    private void Complete(int index, PeerRpcResponse? response)
    {
        Call call = _pending[index];
        _pending.RemoveAt(index);
        call.Callback(response);
    }

    private readonly record struct Call(PeerRpcRequest Request, long DeadlineMs, Type ResponseType, Action<PeerRpcResponse?> Callback);
}
