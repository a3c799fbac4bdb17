using DotNext.Buffers;
using RaftStore.Kv;
using RaftStore.Node.Watches;
using RaftStore.Server.Overload;
using RaftStore.Services.Watches;

namespace RaftStore.Server.Api.Http.Watches;

/// <summary>
/// Writes a watch as server-sent events. The JSON contains no line breaks, so each event's data is one line.
/// </summary>
/// <param name="writer">The response's body.</param>
/// <param name="stream">The watch.</param>
internal sealed class WatchWriter(PipeWriter writer, WatchStream stream)
{
    /// <summary>
    /// A message with at most this many bytes of keys and values is encoded once for all watches. A longer message is
    /// written piece by piece, as fast as the client reads.
    /// </summary>
    private const int MaxSharedBytes = 16 << 10;

    /// <summary>About how many bytes of encoded messages to write at a time.</summary>
    private const int BatchBytes = 32 << 10;

    private static readonly StreamPipeWriterOptions LeaveOpen = new(leaveOpen: true);

    /// <summary>
    /// True if the server has had to wait for the client to read, and the client has not caught up since. If the watch
    /// then loses its history, it ends as "lagging" instead of "compacted".
    /// </summary>
    private bool _isSlow;

    /// <summary>
    /// Sends the messages that the watch has just read. If there are no messages, sends a progress event or reports
    /// that the watch has ended.
    /// </summary>
    /// <returns>False if the watch has ended, or the client has disconnected.</returns>
    public async ValueTask<bool> SendAsync(List<WatchedRevision> messages, CancellationToken cancellationToken)
    {
        if (stream.ResumeAt > 0)
        {
            WriteEnd(stream.ResumeAt);
            return false;
        }

        if (messages.Count == 0)
        {
            _isSlow = false;
            WriteProgress(stream.Revision);
        }
        else if (!await NoteIfSlowAsync(WriteAsync(messages)))
        {
            return false;
        }

        return !(await NoteIfSlowAsync(writer.FlushAsync(cancellationToken))).IsCompleted;
    }

    private ValueTask<T> NoteIfSlowAsync<T>(ValueTask<T> sending)
    {
        _isSlow |= !sending.IsCompleted;
        return sending;
    }

    /// <summary>Writes a progress event: every change up to the revision was sent.</summary>
    private void WriteProgress(long revision)
    {
        writer.WriteNumber("event: progress\nid: "u8, revision);
        writer.WriteNumber("\ndata: {\"revision\":"u8, revision);
        writer.Write("}\n\n"u8);
    }

    /// <summary>Reports that the next changes are no longer in history.</summary>
    /// <param name="resumeAt">The first revision at which a new watch can start.</param>
    private void WriteEnd(long resumeAt)
    {
        writer.WriteNumber(
            _isSlow ? "event: lagging\ndata: {\"resume\":"u8 : "event: compacted\ndata: {\"resume\":"u8,
            resumeAt
        );
        writer.Write("}\n\n"u8);
    }

    /// <summary>
    /// Writes messages. Short messages are batched, because each call to Kestrel's writer takes a lock.
    /// </summary>
    /// <returns>False if the client has disconnected.</returns>
    private async ValueTask<bool> WriteAsync(List<WatchedRevision> messages)
    {
        Func<WatchedRevision, Task<byte[]>> encode = EncodeAsync;
        using PoolingArrayBufferWriter<byte> batch = new();
        foreach (WatchedRevision message in messages)
        {
            bool isLong = message.Bytes > MaxSharedBytes;
            if (!isLong)
            {
                byte[] encoded = await message.EncodeOnceAsync(encode);
                batch.Write(encoded);
            }

            // Before a long message, the batch is written too, so that the messages stay in order.
            if (isLong || batch.WrittenCount >= BatchBytes)
            {
                writer.Write(batch.WrittenMemory.Span);
                batch.Clear(reuseBuffer: true);
                if (!await (isLong ? WriteAsync(writer, message) : writer.SendAsync()))
                {
                    return false;
                }
            }
        }

        writer.Write(batch.WrittenMemory.Span);
        return true;
    }

    private async Task<byte[]> EncodeAsync(WatchedRevision message)
    {
        MemoryStream bytes = new();
        PipeWriter target = PipeWriter.Create(bytes, LeaveOpen);
        await WriteAsync(target, message);
        await target.CompleteAsync();
        return bytes.ToArray();
    }

    private async ValueTask<bool> WriteAsync(PipeWriter target, WatchedRevision message)
    {
        target.WriteNumber("event: change\nid: "u8, message.Revision);
        target.WriteNumber("\ndata: {\"revision\":"u8, message.Revision);
        target.Write(",\"events\":["u8);
        for (int i = 0; i < message.Changes.Count; i++)
        {
            (StoredItem item, StoredItem? previous) = message.Changes[i];

            // A deleted key has version 0. It also has a lease if it was deleted because that lease expired.
            bool isDelete = item.Version == 0;
            target.Write(i == 0 ? "{\"type\":"u8 : ",{\"type\":"u8);
            ReadOnlySpan<byte> deletion = item.Lease == 0 ? "\"delete\",\"item\":"u8 : "\"expire\",\"item\":"u8;
            target.Write(isDelete ? deletion : "\"put\",\"item\":"u8);
            if (
                !await target.WriteItemAsync(item, stream.Query.KeysOnly || isDelete, stream.Query.Utf8)
                || !await WritePreviousAsync(target, previous)
            )
            {
                return false;
            }

            target.Write("}"u8);
        }

        target.Write("]}\n\n"u8);
        return await target.SendAsync();
    }

    private async ValueTask<bool> WritePreviousAsync(PipeWriter target, StoredItem? previous)
    {
        if (stream.Query.WantsPrevious)
        {
            target.Write(",\"prev\":"u8);
            if (previous is not { } item)
            {
                target.Write("null"u8);
            }
            else if (!await target.WriteItemAsync(item, stream.Query.KeysOnly, stream.Query.Utf8))
            {
                return false;
            }
        }

        return await target.SendAsync();
    }
}
