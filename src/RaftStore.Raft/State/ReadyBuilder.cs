using RaftStore.Raft.Log;
using RaftStore.Raft.Protocol;

namespace RaftStore.Raft.State;

/// <summary>
/// Builds the next <see cref="Ready"/>. Only this class decides whether a message is sent at once or held until a disk
/// write completes. No message is sent before its sender's term and vote are durable (Figure 2: "updated on stable
/// storage before responding to RPCs").
/// </summary>
internal sealed class ReadyBuilder(DurabilityTracker durability, long lastIndex)
{
    private List<EntryBatch> _batches = [];
    private HardState? _hardState;
    private EntryId? _resetTo;
    private long? _truncateFrom;

    // The last index of the log on disk, once all pending requests are done.
    private long _requestedIndex = lastIndex;

    // The builder alternates between two Ready objects, so that inputs can arrive while the caller is still working on
    // the previous Ready.
    private Ready _taken = new();

    /// <summary>The work gathered so far.</summary>
    public Ready Pending { get; private set; } = new();

    /// <summary>True if the next <see cref="Ready"/> has work for the disk.</summary>
    public bool NeedsDisk =>
        _hardState is not null || _resetTo is not null || _truncateFrom is not null || _batches.Count > 0;

    /// <summary>True if the newest term and vote are durable.</summary>
    public bool IsHardStateDurable => _hardState is null && durability.IsHardStateDurable;

    /// <summary>
    /// Sends a message as soon as its sender's term and vote are durable, which is nearly always at once. Pending
    /// writes of log entries do not delay the message.
    /// </summary>
    public void Send(Message message)
    {
        if (IsHardStateDurable)
        {
            Pending.Messages.Add(message);
        }
        else
        {
            // Wait for the write that holds the term and vote. It is either in progress, or in the next request.
            PersistToken write = _hardState is null ? durability.HardStateToken : durability.NextToken;
            Pending.MessagesAfterPersist.Add(new HeldMessage(write, message));
        }
    }

    /// <summary>
    /// Sends a message once the next persist request is durable. Only allowed if <see cref="NeedsDisk"/>.
    /// </summary>
    public void SendAfterPersist(Message message)
    {
        Invariant.Check(NeedsDisk, $"{message} waits for the disk, but nothing is to be written");
        Pending.MessagesAfterPersist.Add(new HeldMessage(durability.NextToken, message));
    }

    /// <summary>Records that the term or vote has changed.</summary>
    public void Persist(HardState hardState) => _hardState = hardState;

    /// <summary>Records that a batch was appended to the log.</summary>
    public void Persist(EntryBatch batch) => _batches.Add(batch);

    /// <summary>
    /// Records that the entries from <paramref name="index"/> onwards were removed from the log. A truncation must
    /// begin at the first entry of a batch.
    /// </summary>
    public void Truncate(long index)
    {
        int keep = _batches.Count;
        while (keep > 0 && _batches[keep - 1].FirstIndex >= index)
        {
            keep--;
        }

        _batches.RemoveRange(keep, _batches.Count - keep);

        // Batches that were not requested yet are simply dropped, as above. Only older ones are in the log on disk.
        if (index <= _requestedIndex)
        {
            _truncateFrom = Math.Min(index, _truncateFrom ?? index);
            _requestedIndex = index - 1;
        }
    }

    /// <summary>Records that the log was replaced by a snapshot whose last entry is <paramref name="entry"/>.</summary>
    public void Reset(EntryId entry)
    {
        _batches.Clear();
        _truncateFrom = null;
        _resetTo = entry;
        _requestedIndex = entry.Index;
    }

    /// <summary>Builds the request for the disk, if there is anything to write.</summary>
    public void Seal(long commitIndex, long nowMs)
    {
        if (!NeedsDisk)
        {
            return;
        }

        long last = _batches.Count > 0 ? _batches[^1].LastIndex : _requestedIndex;
        Pending.Persist = new PersistRequest
        {
            Token = durability.Requested(last, _hardState is not null, nowMs),
            HardState = _hardState,
            ResetTo = _resetTo,
            TruncateFrom = _truncateFrom,
            Batches = _batches.Count > 0 ? _batches : [],
            CommitIndex = commitIndex,
        };
        _requestedIndex = last;
        _hardState = null;
        _resetTo = null;
        _truncateFrom = null;
        if (_batches.Count > 0)
        {
            // The persist request now owns the list of batches, so start a new list.
            _batches = [];
        }
    }

    /// <summary>Returns the gathered work, which stays valid until the next call.</summary>
    public Ready Take()
    {
        Ready ready = Pending;
        Pending = _taken;
        Pending.Clear();
        _taken = ready;
        return ready;
    }
}
