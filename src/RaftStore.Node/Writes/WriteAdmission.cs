using RaftStore.Node.Loop;
using RaftStore.Node.Waiters;

namespace RaftStore.Node.Writes;

/// <summary>
/// Admission control on the leader: a write is proposed only if it fits in memory, on this node's disk, and on the
/// disks of a majority. Event loop only.
/// </summary>
internal sealed class WriteAdmission(LoopContext context, LogState log)
{
    // The core counts entries as they are in the log, but the work of applying them depends on their uncompressed size.
    // These are the differences of the unapplied entries, and their sum.
    private readonly Queue<(long Index, long Bytes)> _savings = new();
    private long _savedBytes;

    // For the current proposal: the bytes that it may still add, the log space that it needs so far, and whether it is
    // still empty.
    private long _bytesLeft;
    private long _logCost;
    private bool _isFirst;

    /// <summary>Starts a new proposal.</summary>
    public void Begin()
    {
        // Entries that another leader has replaced are never applied, but then the log runs empty.
        RaftNode core = context.Core;
        while (_savings.Count > 0 && (_savings.Peek().Index <= core.AppliedIndex || core.UnappliedBytes == 0))
        {
            _savedBytes -= _savings.Dequeue().Bytes;
        }

        // Limit the unwritten bytes as well as the unapplied bytes. Entries commit once a majority has them, so a
        // leader with a slow disk can apply entries that it has not written yet. PendingBytes is halved because it
        // counts each large log record at twice its size.
        long usedBytes = Math.Max(core.UnappliedBytes + _savedBytes, log.PendingBytes / 2);
        _bytesLeft = context.Options.Raft.MaxUnappliedBytes - usedBytes;
        _logCost = 0;
        _isFirst = true;
    }

    /// <summary>Records that an admitted write is in the log at the given index.</summary>
    public void Proposed(WriteWaiter write, long index)
    {
        long savedBytes = write.UncompressedBytes - write.Command.Length;
        if (savedBytes > 0)
        {
            _savings.Enqueue((index, savedBytes));
            _savedBytes += savedBytes;
        }
    }

    /// <summary>Reserves capacity for one more write.</summary>
    /// <returns>
    /// <see cref="RefusalReason.None"/> if the write is admitted, null if it must wait for the disk, or else the reason
    /// for refusing it.
    /// </returns>
    public RefusalReason? TryAdmit(WriteWaiter write)
    {
        // Commands that free space are accepted even if memory or disk space is low: deletions, compactions, and
        // settings that shorten the history.
        bool freesSpace = !KvCommand.MayGrow(write.Command.Span);
        if (context.IsLowOnMemory && !freesSpace)
        {
            return RefusalReason.LowOnMemory;
        }

        long headerBytes = EntryBatch.EntryHeaderBytes + (write.RecordsOrigin ? EntryOrigin.LengthBytes : 0);
        long bytes = headerBytes + write.Command.Length;
        long uncompressedBytes = headerBytes + write.UncompressedBytes;

        // A write above the limit is admitted only if nothing else is pending.
        if (uncompressedBytes > _bytesLeft && (context.Core.UnappliedBytes > 0 || !log.IsIdle || !_isFirst))
        {
            return RefusalReason.Overloaded;
        }

        // CostOf is a pessimistic estimate, so a write that is alone is checked by its plain size. If even that does
        // not fit, and no space is being preallocated, waiting will not help.
        bool isAlone = _isFirst && log.IsIdle;
        long costWithIt = _logCost + log.CostOf(bytes);
        bool fits = log.HasSpaceFor(isAlone ? bytes : costWithIt, freesSpace);
        bool neverFits = !fits && isAlone && !log.IsPreallocating;
        if (neverFits && !freesSpace)
        {
            log.RecordShortfall(costWithIt);
        }

        // While this disk is full, or too many of the voters' disks are, only commands that free space may pass.
        if (neverFits || (!freesSpace && !(log.HasSpace && context.Core.HasCapacityOnMajority)))
        {
            // A leader with a full disk transfers leadership if a majority has capacity. Refuse a forwarded write as
            // Overloaded rather than NoLeader, because NoLeader would make the follower retry too soon.
            bool transfersLeadership =
                !freesSpace
                && !log.HasSpace
                && context.Core.HasCapacityOnMajority
                && !context.Core.Configuration.IsSoleVoter(context.Self);
            if (!transfersLeadership)
            {
                return RefusalReason.DiskFull;
            }

            return write.IsLocal ? RefusalReason.NoLeader : RefusalReason.Overloaded;
        }

        if (!fits)
        {
            return null;
        }

        _bytesLeft -= uncompressedBytes;
        _logCost = costWithIt;
        _isFirst = false;
        return RefusalReason.None;
    }
}
