using RaftStore.Raft.Protocol;

namespace RaftStore.Raft.State;

/// <summary>Holds <see cref="Ready.MessagesAfterPersist"/> until their writes are durable. Not thread-safe.</summary>
/// <param name="send">Sends a message.</param>
public sealed class HeldMessages(Action<Message> send)
{
    /// <summary>
    /// Maximum number of held messages. This many messages accumulate only if the disk hangs. At the limit, a new
    /// message replaces the newest held message. Replacing a held message loses little: nearly all are
    /// acknowledgements, and each acknowledgement implies the earlier ones.
    /// </summary>
    public const int MaxCount = 256;

    private readonly List<HeldMessage> _held = [];
    private PersistToken _durable;

    /// <summary>The number of messages waiting for the disk.</summary>
    public int Count => _held.Count;

    /// <summary>Sends the message once its write is durable, or at once if the write is already durable.</summary>
    public void Add(HeldMessage held)
    {
        if (held.After.Value <= _durable.Value)
        {
            send(held.Message);
        }
        else if (_held.Count < MaxCount)
        {
            _held.Add(held);
        }
        else
        {
            _held[^1] = held;
        }
    }

    /// <summary>
    /// Sends the messages that waited for this write or an earlier one. Call this once the write is durable. Responses
    /// from earlier terms are dropped, because they may acknowledge entries that were since replaced, or grant a vote
    /// that was never written.
    /// </summary>
    public void Persisted(PersistToken token, long currentTerm)
    {
        if (token.Value <= _durable.Value)
        {
            return;
        }

        _durable = token;
        int kept = 0;
        for (int i = 0; i < _held.Count; i++)
        {
            HeldMessage held = _held[i];
            if (held.After.Value > token.Value)
            {
                _held[kept++] = held;
            }
            else if (held.Message.Term >= currentTerm)
            {
                send(held.Message);
            }
        }

        _held.RemoveRange(kept, _held.Count - kept);
    }
}
