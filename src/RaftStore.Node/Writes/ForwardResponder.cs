using System.Runtime.InteropServices;
using RaftStore.Node.Codec;
using RaftStore.Node.Loop;
using RaftStore.Node.Messages;

namespace RaftStore.Node.Writes;

/// <summary>
/// Collects responses to other members' writes during an iteration, and sends them in as few frames as possible. If a
/// response is lost, the member asks for it again. Event loop only.
/// </summary>
internal sealed class ForwardResponder(LoopContext context)
{
    /// <summary>
    /// The maximum bytes to encode in one iteration. Even small forwarded commands can have results that add up to
    /// gigabytes. Encoding all results at once would delay heartbeats and overflow the send queue.
    /// </summary>
    private const int MaxBytesPerIteration = 64 << 20;

    private readonly List<PeerResponseBatch> _peers = [];
    private long _iterationBytes;

    public void Add(NodeId to, ulong id, ForwardOutcome outcome, in KvResult result = default)
    {
        ForwardedResult entry = new(id, outcome, result);
        PeerResponseBatch peer = PeerOf(to);
        int bytes = ForwardCodec.BytesOf(entry);

        // Beyond this iteration's limit, a large result is dropped, and its outcome is reported as unknown.
        if (_iterationBytes > MaxBytesPerIteration && bytes > ForwardResponseCache.MaxResponseBytes)
        {
            entry = new ForwardedResult(id, ForwardOutcome.Unknown, default);
            bytes = ForwardCodec.BytesOf(entry);
        }

        _iterationBytes += bytes;
        if (peer.Bytes > 0 && peer.Bytes + bytes > ForwardCodec.FrameBytes)
        {
            Flush(peer);
        }

        peer.Results.Add(entry);
        peer.Bytes += bytes;
        peer.Recent.Add(entry);
    }

    /// <summary>The response to a member's write; null if none is known.</summary>
    public ForwardedResult? Find(NodeId to, ulong id) => PeerOf(to).Recent.Find(id);

    /// <summary>Caches a response without sending it, for a later query.</summary>
    public void Remember(NodeId to, in ForwardedResult response) => PeerOf(to).Recent.Add(response);

    /// <summary>
    /// Resends the cached responses that a member has requested. The responses use the control channel, because the
    /// bulk channel may be broken or full. A response with an unknown outcome is sent on the bulk channel, so that it
    /// cannot overtake the original response if that is merely delayed.
    /// </summary>
    public void Resend(ForwardStatusRequest query)
    {
        ForwardResponseCache recent = PeerOf(query.From).Recent;
        List<ForwardedResult> responses = [.. query.Ids.Select(recent.Find).OfType<ForwardedResult>()];
        foreach (ForwardedResult unknown in responses.Where(IsUnknown))
        {
            Add(query.From, unknown.Id, ForwardOutcome.Unknown);
        }

        responses.RemoveAll(IsUnknown);
        if (responses.Count > 0)
        {
            Send(query.From, PeerChannel.Control, FrameKind.ForwardQueryResponse, responses);
        }

        static bool IsUnknown(ForwardedResult response) => response.Outcome == ForwardOutcome.Unknown;
    }

    /// <summary>Sends all collected responses. If a response gets lost, the member asks for it again.</summary>
    public void Flush()
    {
        _iterationBytes = 0;
        foreach (PeerResponseBatch peer in _peers)
        {
            if (peer.Bytes > 0)
            {
                Flush(peer);
            }
        }
    }

    private void Flush(PeerResponseBatch peer)
    {
        Send(peer.To, PeerChannel.Bulk, FrameKind.ForwardResponse, peer.Results);
        peer.Results.Clear();
        peer.Bytes = 0;
    }

    private void Send(NodeId to, PeerChannel channel, FrameKind kind, List<ForwardedResult> results)
    {
        long appliedIndex = context.Core.AppliedIndex;
        FrameEnvelope envelope = context.Outbox.EnvelopeFor(context.Core, to);
        if (
            context.Outbox.Send(
                to,
                channel,
                ForwardCodec.Encode(envelope, CollectionsMarshal.AsSpan(results), kind, appliedIndex)
            )
        )
        {
            // The member learns a commit from the frame's applied index, so it needs no separate announcement.
            context.Outbox.CommitSent(to, appliedIndex);
        }
    }

    private PeerResponseBatch PeerOf(NodeId id)
    {
        foreach (PeerResponseBatch peer in _peers)
        {
            if (peer.To == id)
            {
                return peer;
            }
        }

        // Forget members that have left.
        _peers.RemoveAll(peer => peer.Bytes == 0 && !context.Core.Knows(peer.To));
        PeerResponseBatch added = new(id);
        _peers.Add(added);
        return added;
    }

    private sealed class PeerResponseBatch(NodeId to)
    {
        public NodeId To { get; } = to;

        public List<ForwardedResult> Results { get; } = [];

        public int Bytes { get; set; }

        public ForwardResponseCache Recent { get; } = new();
    }
}
