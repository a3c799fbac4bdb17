using RaftStore.Node.Watches;

namespace RaftStore.Services.Watches;

/// <summary>
/// Counts the memory of all messages that wait in a <see cref="WatchGroup"/>. A change that several groups share counts
/// once. Thread-safe.
/// </summary>
internal sealed class WatchBacklog
{
    /// <summary>The estimated size of a message without its changes: the object, its list and its lock.</summary>
    private const int MessageBytes = 192;

    private long _bytes;

    /// <summary>The estimated memory of the waiting messages, in bytes.</summary>
    public long Bytes => Volatile.Read(ref _bytes);

    /// <summary>Counts a message that a group has queued.</summary>
    public void Add(WatchedRevision message) =>
        Interlocked.Add(ref _bytes, Measure(message, references: 1, boundary: 1));

    /// <summary>Stops counting a message.</summary>
    public void Remove(WatchedRevision message) =>
        Interlocked.Add(ref _bytes, -Measure(message, references: -1, boundary: 0));

    /// <param name="boundary">
    /// The count that a change has after its first reference was added, or after its last one was removed.
    /// </param>
    private static long Measure(WatchedRevision message, int references, int boundary)
    {
        long bytes = MessageBytes;
        for (int i = 0; i < message.Changes.Count; i++)
        {
            WatchedChange change = message.Changes[i];
            bytes +=
                sizeof(long)
                + (change.AddReferences(references) == boundary ? WatchedChange.MemoryOf(1, change.Bytes) : 0);
        }

        return bytes;
    }
}
