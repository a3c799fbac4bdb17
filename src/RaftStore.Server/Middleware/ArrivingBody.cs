using System.Net;

namespace RaftStore.Server.Middleware;

/// <summary>The state in <see cref="RequestBodyBudget"/> for one body. A <see cref="BodyBuffer"/> owns it and reuses it for its next body.
/// Everything but <see cref="Reader"/> and <see cref="Client"/> changes under the lock of <see cref="RequestBodyBudget"/>.</summary>
internal sealed class ArrivingBody
{
    /// <summary>Starts without a body.</summary>
    public ArrivingBody() => Node = new LinkedListNode<ArrivingBody>(this);

    /// <summary>Its node in the list of all bodies; in no list while nothing is reserved.</summary>
    public LinkedListNode<ArrivingBody> Node { get; }

    /// <summary>The request's body; cancelling its read wakes the request when the body is aborted.</summary>
    public PipeReader Reader { get; private set; } = PipeReader.Create(System.Buffers.ReadOnlySequence<byte>.Empty);

    /// <summary>The client that sends it.</summary>
    public IPAddress Client { get; private set; } = IPAddress.None;

    /// <summary>The error to respond with if the body was aborted; otherwise null.</summary>
    public Problem? AbortReason { get; set; }

    /// <summary>Bytes reserved for it.</summary>
    public long ReservedBytes { get; set; }

    /// <summary>When it last made progress, as a <see cref="TimeProvider.GetTimestamp"/>.</summary>
    public long ProgressTimestamp { get; set; }

    /// <summary>How many bytes had arrived by then.</summary>
    public int BytesAtProgress { get; set; }

    /// <summary>Starts tracking a new body.</summary>
    public void Begin(PipeReader reader, IPAddress? client)
    {
        Reader = reader;
        Client = client ?? IPAddress.None;
        AbortReason = null;
        BytesAtProgress = 0;
    }
}
