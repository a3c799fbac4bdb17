using System.Runtime.InteropServices;
using RaftStore.Cluster.Overload;
using RaftStore.Node.Watches;

namespace RaftStore.Services.Watches;

/// <summary>
/// All watches that share one query. The group keeps a message until every watch has read it. Each change is looked up
/// and encoded only once per group. A watch that falls too far behind reads from history instead. Thread-safe.
/// </summary>
/// <remarks>
/// A message holds one revision's matching changes. A watch is woken only once: it then leaves the list of those that
/// have caught up, and returns to it when it has read everything.
/// </remarks>
/// <param name="client">The account or address that opened the first watch.</param>
/// <param name="after">The revision after which the group starts to collect messages.</param>
/// <param name="backlog">Counts the messages that the group keeps.</param>
internal sealed class WatchGroup(WatchQuery query, ClientId client, long after, WatchBacklog backlog)
{
    /// <summary>About how many bytes of messages a watch reads at a time.</summary>
    private const long ReadBytes = 1 << 20;

    /// <summary>
    /// The watches that have read every message. All fields are guarded by locking this list, which saves allocating a
    /// lock object.
    /// </summary>
    private readonly LinkedList<WatchStream> _caughtUp = [];

    /// <summary>The messages that some watch may still need, oldest first; null if there are none.</summary>
    private List<WatchedRevision>? _unread;
    private long _unreadBytes;

    /// <summary>
    /// The group has every message after this revision. It is <see cref="long.MaxValue"/> once abandoned.
    /// </summary>
    private long _after = after;

    /// <summary>
    /// While <see cref="_caughtUp"/> waits for a <see cref="FanOut"/>: the revision up to which those watches have read
    /// everything. Otherwise null.
    /// </summary>
    private long? _dueAfter;
    private bool _isInFanOut;

    /// <summary>The key range and filters that the group's watches share.</summary>
    public WatchQuery Query => query;

    /// <summary>The client that is responsible for the group's cost.</summary>
    public ClientId Client => client;

    /// <summary>The number of watches in the group.</summary>
    public int Members { get; private set; }

    /// <summary>True after <see cref="Abandon"/>.</summary>
    public bool IsAbandoned => Volatile.Read(ref _after) == long.MaxValue;

    /// <summary>Counts a new watch.</summary>
    public void Join()
    {
        lock (_caughtUp)
        {
            Members++;
        }
    }

    /// <summary>Removes a watch.</summary>
    public void Leave(LinkedListNode<WatchStream> member)
    {
        lock (_caughtUp)
        {
            member.List?.Remove(member);
            Members--;
            ForgetIfRead();
        }
    }

    /// <summary>Adds a message and wakes the watches.</summary>
    public void Publish(WatchedRevision message)
    {
        lock (_caughtUp)
        {
            Add(message);
            Wake(quietUpTo: message.Revision - 1);
        }
    }

    /// <summary>Adds a message, and leaves it to a <see cref="FanOut"/> to wake the watches.</summary>
    /// <returns>True if the caller must start one.</returns>
    public bool PublishToMany(WatchedRevision message)
    {
        lock (_caughtUp)
        {
            Add(message);
            _dueAfter ??= message.Revision - 1;
            bool wasInFanOut = _isInFanOut;
            _isInFanOut = true;
            return !wasInFanOut;
        }
    }

    /// <summary>Hands over the watches that wait for a fan-out. The caller must wake their listeners.</summary>
    public void BeginRound(List<WatchStream> into)
    {
        lock (_caughtUp)
        {
            if (_dueAfter is { } quietUpTo)
            {
                foreach (WatchStream watch in _caughtUp)
                {
                    watch.NoteQuiet(quietUpTo);
                    into.Add(watch);
                }

                _caughtUp.Clear();
                _dueAfter = null;
            }
        }
    }

    /// <returns>False if the group needs another round, because a message has come since the last one began.</returns>
    public bool TryEndFanOut()
    {
        lock (_caughtUp)
        {
            _isInFanOut = _dueAfter is not null;
            return !_isInFanOut;
        }
    }

    /// <summary>
    /// Discards the oldest messages. A watch that missed a discarded message reads from history instead.
    /// </summary>
    /// <param name="keptBytes">The memory for the messages that stay.</param>
    /// <param name="before">Messages from this revision on stay in any case.</param>
    public void Trim(long keptBytes, long before)
    {
        lock (_caughtUp)
        {
            long upTo = 0;
            long bytes = _unreadBytes;
            for (int i = 0; bytes > keptBytes && _unread![i].Revision < before; i++)
            {
                upTo = _unread[i].Revision;
                bytes -= _unread[i].MemoryBytes;
            }

            // A watch that waits for a fan-out must know how far it may skip, before it reads history.
            if (upTo > 0 && _dueAfter is { } quietUpTo)
            {
                Wake(quietUpTo);
            }

            Discard(upTo);
        }
    }

    /// <summary>Wakes the watches so that they check whether the node is stalled. No message is added.</summary>
    public void Wake()
    {
        lock (_caughtUp)
        {
            Wake(quietUpTo: 0);
        }
    }

    /// <summary>Discards all messages, because the sequence of messages may have a gap.</summary>
    /// <param name="revision">The group has every message after this revision.</param>
    /// <param name="quietUpTo">
    /// A watch that has read all the group's messages can skip ahead to this revision without missing a change.
    /// </param>
    public void Restart(long revision, long quietUpTo = 0)
    {
        lock (_caughtUp)
        {
            Discard(upTo: long.MaxValue);
            _after = revision;
            Wake(quietUpTo);
        }
    }

    /// <summary>
    /// Tells the watches that the group gets no more messages. They read what history still has, and then end.
    /// </summary>
    public void Abandon() => Restart(long.MaxValue);

    /// <summary>Finds the messages after a watch's revision.</summary>
    /// <param name="permitBytes">The size of the watch's memory permit; null if it has none.</param>
    /// <param name="hasAll">
    /// True if the watch has now read all messages. A watch that has read all messages is woken when the next one is
    /// published.
    /// </param>
    /// <param name="neededBytes">
    /// If not 0, nothing was read, because the watch first needs a permit of this size.
    /// </param>
    /// <returns>False if some of the messages were already discarded.</returns>
    public bool TryRead(
        LinkedListNode<WatchStream> member,
        List<WatchedRevision> into,
        long? permitBytes,
        out bool hasAll,
        out long neededBytes
    )
    {
        lock (_caughtUp)
        {
            hasAll = false;
            neededBytes = 0;
            if (member.Value.Revision < _after)
            {
                return false;
            }

            // Take as many messages as fit, but at least one, so that a large message reports the permit that it needs.
            ReadOnlySpan<WatchedRevision> rest = MessagesAfter(member.Value.Revision);
            int count = 0;
            long bytes = 0;
            long maxBytes = Math.Min(permitBytes ?? ReadBytes, ReadBytes);
            for (; count < rest.Length && (count == 0 || bytes + rest[count].MemoryBytes <= maxBytes); count++)
            {
                bytes += rest[count].MemoryBytes;
            }

            if (bytes > (permitBytes ?? 0))
            {
                neededBytes = bytes;
                return true;
            }

            into.AddRange(rest[..count]);
            hasAll = count == rest.Length;

            // A member that is in no list is not yet among those that have caught up.
            if (hasAll && member.List is null)
            {
                _caughtUp.AddLast(member);
                ForgetIfRead();
            }

            return true;
        }
    }

    /// <summary>
    /// True if the group is known to have no messages in the revision range (<c>after</c>, <c>upTo</c>].
    /// </summary>
    public bool HasNone(long after, long upTo)
    {
        lock (_caughtUp)
        {
            return after >= _after && (MessagesAfter(after) is not [var next, ..] || next.Revision > upTo);
        }
    }

    private ReadOnlySpan<WatchedRevision> MessagesAfter(long revision)
    {
        ReadOnlySpan<WatchedRevision> all = CollectionsMarshal.AsSpan(_unread);
        int first = all.Length;
        while (first > 0 && all[first - 1].Revision > revision)
        {
            first--;
        }

        return all[first..];
    }

    private void Add(WatchedRevision message)
    {
        (_unread ??= []).Add(message);
        _unreadBytes += message.MemoryBytes;
        backlog.Add(message);
    }

    private void Wake(long quietUpTo)
    {
        foreach (WatchStream watch in _caughtUp)
        {
            watch.NoteQuiet(_dueAfter ?? quietUpTo);
            watch.Listener?.Wake();
        }

        _caughtUp.Clear();
        _dueAfter = null;
    }

    private void ForgetIfRead()
    {
        if (_caughtUp.Count == Members && (_dueAfter is null || Members == 0))
        {
            Discard(upTo: long.MaxValue);
        }
    }

    private void Discard(long upTo)
    {
        int count = 0;
        for (; _unread is not null && count < _unread.Count && _unread[count].Revision <= upTo; count++)
        {
            backlog.Remove(_unread[count]);
            _unreadBytes -= _unread[count].MemoryBytes;
            _after = _unread[count].Revision;
        }

        _unread?.RemoveRange(0, count);
        if (_unread is [])
        {
            _unread = null;
        }
    }
}
