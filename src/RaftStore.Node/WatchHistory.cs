using RaftStore.Kv;

namespace RaftStore.Node;

/// <summary>Reads what a watch missed from the store's history.</summary>
public static class WatchHistory
{
    /// <summary>How many bytes of keys and values are usually read at a time. Between two reads the watch keeps no reference to the state, so that a slow
    /// client does not keep old versions alive.</summary>
    public const long PieceBytes = 64 << 10;

    /// <summary>How many changes are looked at in one read, whether or not the watch reports them.</summary>
    private const int PieceChanges = 100_000;

    /// <summary>Reads the messages after a revision.</summary>
    /// <param name="after">At least the revision before the view's first change.</param>
    /// <param name="into">Receives the messages.</param>
    /// <param name="bytesMax">How many bytes of keys and values to read, unless one revision has more.</param>
    /// <returns>The revision up to which nothing is missing now.</returns>
    public static long Read(KvView view, WatchQuery query, long after, List<WatchMessage> into, long bytesMax = PieceBytes)
    {
        WatchMessage? message = null;
        long bytes = 0;
        long seen = after;
        int changes = 0;
        foreach (KvItem change in view.ChangesAfter(after))
        {
            if (change.ModRevision != seen)
            {
                bytes += message?.Bytes ?? 0;
                message = null;
                if (bytes >= bytesMax || changes >= PieceChanges)
                {
                    return seen;
                }

                seen = change.ModRevision;
            }

            changes++;
            if (query.Wants(change))
            {
                if (message is null)
                {
                    into.Add(message = new WatchMessage(seen));
                }

                message.Add(Describe(view, query, change));
            }
        }

        return view.Revision;
    }

    private static WatchedChange Describe(KvView view, WatchQuery query, KvItem change)
        => new(change, query.WantsPrevious && view.TryGetReplaced(change, out KvItem previous) ? previous : null);
}
