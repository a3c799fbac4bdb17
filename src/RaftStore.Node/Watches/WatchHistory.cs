using RaftStore.Kv.Mvcc;

namespace RaftStore.Node.Watches;

/// <summary>Reads the changes that a watch has missed, using the store's history.</summary>
public static class WatchHistory
{
    /// <summary>
    /// The default memory limit for the messages of one read, in bytes. Between two reads of the history, a watch keeps
    /// no key versions in the store's memory.
    /// </summary>
    public const long PieceBytes = 256 << 10;

    /// <summary>
    /// The maximum number of changes that one read scans, whether or not the watch reports them. A revision is never
    /// split, so one large revision may exceed the limit.
    /// </summary>
    private const int PieceChanges = 100_000;

    /// <summary>Reads the watch messages for the changes made after the given revision.</summary>
    /// <param name="after">
    /// The revision after which to start. The changes after the starting revision must not have been compacted.
    /// </param>
    /// <param name="into">An empty list that receives the messages.</param>
    /// <param name="maxBytes">
    /// The limit for the total <see cref="WatchedRevision.MemoryBytes"/> of the messages.
    /// </param>
    /// <returns>
    /// The last revision that was read, and the size of the first message if that message exceeded the memory limit.
    /// The size is 0 if the first message fit.
    /// </returns>
    /// <exception cref="RevisionCompactedException">The changes were compacted.</exception>
    public static (long Revision, long NeededBytes) Read(
        KvReader reader,
        WatchQuery query,
        long after,
        List<WatchedRevision> into,
        long maxBytes = PieceBytes
    )
    {
        // A message holds the wanted changes of one revision. doneBytes counts the messages that are in the list, and
        // messageBytes the one that is being built.
        WatchedRevision message = new(after);
        long doneBytes = 0;
        long messageBytes = 0;
        int changes = 0;

        // Moves the current message to the list, unless it is empty. Returns false if the message does not fit.
        bool TryEndMessage()
        {
            bool fits = doneBytes + messageBytes <= maxBytes;
            if (fits && messageBytes > 0)
            {
                into.Add(message);
                doneBytes += messageBytes;
                messageBytes = 0;
            }

            return fits;
        }

        bool isComplete = reader.VisitChanges(after, (in KvChangeSpan change) =>
        {
            if (change.Item.ModRevision != message.Revision)
            {
                if (!TryEndMessage() || changes >= PieceChanges)
                {
                    return false;
                }

                message = new WatchedRevision(change.Item.ModRevision);
            }

            changes++;
            if (query.Wants(change.Item))
            {
                // As in etcd, a change at a compacted revision is reported without its previous value.
                bool withPrevious = query.WantsPrevious && message.Revision > reader.View.CompactedRevision;
                int previousBytes =
                    withPrevious && change.TryGetPrevious(out KvItemSpan previous) ? previous.Length : 0;
                messageBytes += WatchedChange.MemoryOf(1, change.Item.Length + previousBytes);
                if (doneBytes + messageBytes <= maxBytes)
                {
                    message.Add(WatchedChange.Copy(change, withPrevious));
                }
            }

            // Scan the first message to its end even if it exceeds maxBytes, so that the caller learns its full size.
            return doneBytes + messageBytes <= maxBytes || into.Count == 0;
        });

        if (!TryEndMessage())
        {
            // The last message does not fit, so the next read must start with its revision.
            return (message.Revision - 1, into.Count == 0 ? messageBytes : 0);
        }

        return (isComplete ? reader.View.Revision : message.Revision, 0);
    }
}
