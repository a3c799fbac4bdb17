using System.Runtime.InteropServices;
using RaftStore.Node;

namespace RaftStore.Server.Watches;

/// <summary>The watches with one query. It keeps a message until all of them have read it, so that each change is looked up and encoded once, however many
/// watches report it. A watch that falls too far behind reads history. Any thread may use it.</summary>
/// <param name="query">The query.</param>
/// <param name="after">The group has every later message.</param>
internal sealed class WatchGroup(WatchQuery query, long after)
{
    /// <summary>The most bytes of messages that are kept for a watch that is behind; there is always room for one.</summary>
    private const long UnreadBytesMax = 1 << 20;

    /// <summary>What a change takes in memory besides its keys and values, roughly.</summary>
    private const int ChangeBytes = 256;

    /// <summary>The watches that have read every message. It is also the lock for all fields, because an idle watch must be small.</summary>
    private readonly LinkedList<WatchStream> _caughtUp = [];

    private List<WatchMessage>? _unread;
    private long _unreadBytes;
    private long _after = after;

    /// <summary>What its watches report.</summary>
    public WatchQuery Query => query;

    /// <summary>How many watches are in it.</summary>
    public int Members { get; private set; }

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
    public void Publish(WatchMessage message)
    {
        lock (_caughtUp)
        {
            (_unread ??= []).Add(message);
            _unreadBytes += SizeOf(message);
            if (_unreadBytes > UnreadBytesMax)
            {
                ForgetOldest(_unread);
            }

            Wake(quietUpTo: message.Revision - 1);
        }
    }

    /// <summary>Forgets all messages, because some may be missing from now on.</summary>
    /// <param name="revision">The group has every message after this revision.</param>
    public void Restart(long revision)
    {
        lock (_caughtUp)
        {
            (_unread, _unreadBytes, _after) = (null, 0, revision);
            Wake(quietUpTo: 0);
        }
    }

    /// <summary>Finds the messages after a watch's revision. The next message will wake that watch.</summary>
    /// <returns>False if some of them are forgotten. Then nothing wakes the watch.</returns>
    public bool TryRead(LinkedListNode<WatchStream> member, List<WatchMessage> into)
    {
        lock (_caughtUp)
        {
            if (member.Value.Revision < _after)
            {
                return false;
            }

            into.AddRange(MessagesAfter(member.Value.Revision));
            if (member.List is null)
            {
                _caughtUp.AddLast(member);
                ForgetIfRead();
            }

            return true;
        }
    }

    /// <summary>True if there is certainly no message after one revision, up to another.</summary>
    public bool HasNone(long after, long upTo)
    {
        lock (_caughtUp)
        {
            return after >= _after && (MessagesAfter(after) is not [var next, ..] || next.Revision > upTo);
        }
    }

    private static long SizeOf(WatchMessage message) => message.Bytes + (message.Changes.Count * ChangeBytes);

    private ReadOnlySpan<WatchMessage> MessagesAfter(long revision)
    {
        ReadOnlySpan<WatchMessage> all = CollectionsMarshal.AsSpan(_unread);
        int first = all.Length;
        while (first > 0 && all[first - 1].Revision > revision)
        {
            first--;
        }

        return all[first..];
    }

    private void Wake(long quietUpTo)
    {
        foreach (WatchStream watch in _caughtUp)
        {
            watch.Wake(quietUpTo);
        }

        _caughtUp.Clear();
    }

    private void ForgetIfRead()
    {
        if (_caughtUp.Count == Members && _unread is [.., var last])
        {
            (_unread, _unreadBytes, _after) = (null, 0, last.Revision);
        }
    }

    /// <summary>Frees a quarter of the room at once, so that the list seldom has to move.</summary>
    private void ForgetOldest(List<WatchMessage> unread)
    {
        int count = 0;
        for (; _unreadBytes > UnreadBytesMax / 4 * 3 && count < unread.Count - 1; count++)
        {
            _unreadBytes -= SizeOf(unread[count]);
            _after = unread[count].Revision;
        }

        unread.RemoveRange(0, count);
    }
}
