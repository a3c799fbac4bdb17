using System.Net;

namespace RaftStore.Server.Middleware;

/// <summary>The state that <see cref="RequestBodyBudget"/> keeps for one body. A <see cref="BodyBuffer"/> owns this object and reuses it for the next body. The
/// lock of <see cref="RequestBodyBudget"/> guards all properties except <see cref="Reader"/> and <see cref="Client"/>.</summary>
internal sealed class PendingRequestBody
{
    public PendingRequestBody() => Node = new LinkedListNode<PendingRequestBody>(this);

    /// <summary>This body's entry in the linked list of arriving bodies. A body is in the list only while it has memory reserved.</summary>
    public LinkedListNode<PendingRequestBody> Node { get; }

    /// <summary>The reader of the request body. Aborting the body cancels the pending read, which wakes the request.</summary>
    public PipeReader Reader { get; private set; } = PipeReader.Create(System.Buffers.ReadOnlySequence<byte>.Empty);

    /// <summary>The address of the client that sends the body.</summary>
    public IPAddress Client { get; private set; } = IPAddress.None;

    /// <summary>The error to respond with if the body was aborted; otherwise null.</summary>
    public Problem? AbortReason { get; set; }

    /// <summary>The bytes reserved for the body.</summary>
    public long ReservedBytes { get; set; }

    /// <summary>When the body last made progress, as a <see cref="TimeProvider.GetTimestamp"/>.</summary>
    public long ProgressTimestamp { get; set; }

    /// <summary>How many bytes had arrived when the body last made progress.</summary>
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
