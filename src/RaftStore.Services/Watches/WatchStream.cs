using System.Diagnostics.CodeAnalysis;
using RaftStore.Cluster.Overload;
using RaftStore.Kv;
using RaftStore.Node.Runtime;
using RaftStore.Node.Watches;
using RaftStore.Services.Overload;

namespace RaftStore.Services.Watches;

/// <summary>The reader of a <see cref="WatchStream"/>.</summary>
internal interface IWatchListener
{
    /// <summary>
    /// Asks the reader to read again soon. Called on any thread and under locks, so it must neither block nor read.
    /// </summary>
    void Wake();
}

/// <summary>
/// A stream of changes for one watch, independent of the API that opened it. Returns each change to the watched keys
/// once, in order. Only one caller may use the stream at a time, and the stream must be disposed of.
/// </summary>
/// <remarks>
/// The caller sets a <see cref="Listener"/> and reads once, and again whenever it is woken. An idle stream has no task
/// and no timer.
/// <para>
/// Normally the stream takes new changes from its <see cref="WatchGroup"/>. If the group no longer has the next ones,
/// it reads the store's history in pieces until it has caught up. Either way, it first needs a memory permit for the
/// messages, which it holds until the caller releases them. So <see cref="Revision"/>, up to which it has read, runs
/// ahead of the revision that the caller has handled.
/// </para>
/// </remarks>
internal sealed class WatchStream : IDisposable
{
    private readonly WatchGroup _group;
    private readonly MemoryPermit _idlePermit;
    private readonly LinkedListNode<WatchStream> _member;
    private readonly int _stallsAtStart;
    private AuthView _rules;

    // The permissions that passed the last check.
    private AccountPermissions? _granted;

    // The caller has sent or dropped everything up to this revision.
    private long _handled;

    // The group has reported that this watch has no unread changes up to this revision.
    private long _quietUpTo;

    // A watch may start at a revision that the store has not reached yet. Until the store reaches it, EndIfSkipped
    // looks for revision bumps, which show as a growing WatchHub.RevisionLead.
    private bool _isInFuture;
    private long _revisionLead;

    // The permit reserves memory for messages that the caller still holds or is about to receive.
    private MemoryPermit? _permit;

    /// <summary>Begins a watch. The stream releases the permit.</summary>
    /// <param name="after">The watch reports the changes after this revision.</param>
    /// <param name="view">The node's latest state, in which the caller may read the keys.</param>
    /// <param name="idlePermit">The permit for the memory of the watch itself.</param>
    public WatchStream(WatchOwner owner, WatchQuery query, long after, KvView view, MemoryPermit idlePermit)
    {
        Owner = owner;
        _idlePermit = idlePermit;
        _rules = view.Table<AuthView>();
        _member = new LinkedListNode<WatchStream>(this);
        _group = owner.Hub.Join(query, view, owner.Caller.Client);
        _stallsAtStart = owner.Hub.Stalls;
        _revisionLead = WatchHub.RevisionLead(view);
        _isInFuture = after > view.Revision;
        ReadsHistory = after < view.Revision;
        Revision = after;
        _handled = after;
    }

    /// <summary>When a watch must read again.</summary>
    private enum NextRead
    {
        /// <summary>When its group wakes it.</summary>
        OnChange,

        /// <summary>At once, because there is more to read.</summary>
        Now,

        /// <summary>After <see cref="WatchHub.RetryMs"/>, because the node has no state to read from.</summary>
        AfterPause,
    }

    /// <summary>The request that the watch belongs to.</summary>
    public WatchOwner Owner { get; }

    /// <summary>Is woken when there may be something to read. Set it before the first read.</summary>
    public IWatchListener? Listener { get; set; }

    /// <summary>The watch's key range and filters.</summary>
    public WatchQuery Query => _group.Query;

    /// <summary>Everything up to this revision has been read.</summary>
    public long Revision { get; private set; }

    /// <summary>The memory that is reserved for the messages of the last read, in bytes.</summary>
    public long PermitBytes => _permit?.Bytes ?? 0;

    /// <summary>True if the watch is behind its group, and so reads from history.</summary>
    public bool ReadsHistory { get; private set; }

    /// <summary>
    /// The first revision at which the client can start a new watch after this one has ended. The value is 0 unless the
    /// watch ended because its next changes were compacted or too large for the memory budget.
    /// </summary>
    public long ResumeAt { get; private set; }

    /// <summary>
    /// True if this node no longer gets the cluster's changes, or if the hub has failed. The caller must end the
    /// stream, so that its client resumes it.
    /// </summary>
    /// <remarks>
    /// If the node is already stalled when a watch is opened, the watch reports the stall only after the hub's next
    /// periodic check. Reporting the stall at once would make a client with only one endpoint reconnect in a busy loop.
    /// </remarks>
    public bool IsStalled =>
        _group.IsAbandoned
        || (
            Hub.Stalls != _stallsAtStart
            && (Hub.Stall == WatchStallReason.Behind || (Hub.Stall == WatchStallReason.NoLeader && Owner.NeedsLeader))
        );

    private LocalNode Host => Owner.Host;

    private WatchHub Hub => Owner.Hub;

    private ConnectionMemory Memory => Owner.Memory;

    /// <summary>
    /// Reads the new changes, if there are any, without waiting. If it adds messages, call
    /// <see cref="ReleaseMessages"/> before the next read.
    /// </summary>
    /// <param name="into">An empty list that receives the messages.</param>
    /// <returns>
    /// False if the caller must use <see cref="CatchUpAsync"/>, because the watch has to read history or wait for
    /// memory.
    /// </returns>
    /// <exception cref="AccessDeniedException">The caller has lost permission to read the watched keys.</exception>
    public bool TryReadNew(List<WatchedRevision> into)
    {
        if (ReadsHistory)
        {
            return false;
        }

        // The read may find that the watch has fallen behind its group, and set ReadsHistory.
        NextRead next = Read(into, mayReadHistory: false, out long neededBytes);
        if (ReadsHistory || neededBytes > 0)
        {
            return false;
        }

        EndRead(into, next);
        return true;
    }

    /// <summary>
    /// Reads the next messages, if there are any. Waits for a time slice and for memory, but not for changes. If it
    /// adds messages, call <see cref="ReleaseMessages"/> before the next read.
    /// </summary>
    /// <param name="into">An empty list that receives the messages.</param>
    /// <param name="timeout">How long to wait for memory.</param>
    /// <exception cref="AccessDeniedException">The caller has lost permission to read the watched keys.</exception>
    public async ValueTask CatchUpAsync(
        List<WatchedRevision> into,
        TimeSpan timeout,
        CancellationToken cancellationToken
    )
    {
        await YieldIfBehind();
        NextRead next = Read(into, mayReadHistory: true, out long neededBytes);
        if (neededBytes > 0 && ResumeAt == 0)
        {
            ReleaseMessages();
            _permit = await Memory.AcquireAsync(MemoryUse.Response, neededBytes, timeout, cancellationToken);
            await YieldIfBehind();
            next = Read(into, mayReadHistory: true, out neededBytes);
        }

        EndRead(into, neededBytes > 0 ? NextRead.Now : next);
    }

    /// <summary>Reports that the caller has handled and dropped the messages of the last read.</summary>
    public void ReleaseMessages()
    {
        Volatile.Write(ref _handled, Revision);
        ReleasePermit();
    }

    /// <summary>Called by the watch's group before a wake.</summary>
    /// <param name="upTo">The watch can advance to this revision without missing a change.</param>
    public void NoteQuiet(long upTo) => Volatile.Write(ref _quietUpTo, upTo);

    /// <summary>
    /// True if the caller has handled every change up to this revision; see <see cref="ReleaseMessages"/>. Thread-safe.
    /// </summary>
    public bool IsHandled(long upTo)
    {
        long handled = Volatile.Read(ref _handled);
        return handled >= upTo || (Hub.Seen >= upTo && _group.HasNone(handled, upTo));
    }

    /// <inheritdoc/>
    public void Dispose()
    {
        Hub.Leave(_group, _member);
        ReleasePermit();
        _idlePermit.Dispose();
    }

    private async Task WakeLaterAsync()
    {
        await Host.DelayAsync(WatchHub.RetryMs);
        Listener?.Wake();
    }

    private ScanTimeSlice YieldIfBehind() => ReadsHistory ? Owner.Fairness.NextTimeSlice(Owner.Caller) : default;

    /// <summary>Makes sure that the reader is woken for its next read.</summary>
    private void EndRead(List<WatchedRevision> read, NextRead next)
    {
        if (read.Count == 0)
        {
            ReleaseMessages();
        }

        if (next == NextRead.Now)
        {
            Listener?.Wake();
        }
        else if (next == NextRead.AfterPause)
        {
            Host.Supervisor.Start(Job.Request, WakeLaterAsync);
        }
    }

    /// <summary>
    /// Reads the available messages without waiting: from the watch's group, or from history if the watch is behind its
    /// group.
    /// </summary>
    /// <param name="neededBytes">
    /// If not 0, nothing was read, because the watch first needs a permit of this size.
    /// </param>
    private NextRead Read(List<WatchedRevision> into, bool mayReadHistory, out long neededBytes)
    {
        // Without a permit, the first attempt only finds out how large the messages are.
        GroupRead read = ReadGroup(into);
        if (read.NeededBytes > 0 && TryReserveForNewChanges(read.NeededBytes))
        {
            read = ReadGroup(into);
        }

        if (EndIfSkipped())
        {
            into.Clear();
            neededBytes = 0;
            return NextRead.OnChange;
        }

        neededBytes = read.NeededBytes;
        if (ReadsHistory)
        {
            return mayReadHistory ? ReadHistory(into, out neededBytes) : NextRead.Now;
        }

        CheckPermissions(Host.StartedReplica.View);
        Revision = Math.Max(Revision, read.UpTo);
        return read.HasAll ? NextRead.OnChange : NextRead.Now;
    }

    /// <summary>
    /// Takes as many of the group's messages as the permit covers. Sets <see cref="ReadsHistory"/> if the group no
    /// longer has the next messages, and clears it otherwise.
    /// </summary>
    private GroupRead ReadGroup(List<WatchedRevision> into)
    {
        // Read the hub's revision before reading the group's messages. A message that is published in the meantime is
        // not missed: either the group returns the message, or the message wakes this watch.
        long seen = Hub.Seen;
        ReadsHistory = !_group.TryRead(_member, into, _permit?.Bytes, out bool hasAll, out long neededBytes);
        long lastRevision = into.Count > 0 ? into[^1].Revision : 0;
        long upTo = hasAll ? Math.Max(lastRevision, seen) : lastRevision;
        return new GroupRead(upTo, hasAll, neededBytes);
    }

    /// <summary>
    /// Ends the watch if it waits for a future revision, and a revision bump has raised the store's revision past that
    /// one. Such a start revision comes from another store, whose data is being imported into this cluster.
    /// </summary>
    /// <returns>True if the watch has ended. <see cref="ResumeAt"/> is then set.</returns>
    private bool EndIfSkipped()
    {
        if (!_isInFuture || Host.StartedReplica.View is not { } latest)
        {
            return false;
        }

        long lead = WatchHub.RevisionLead(latest);
        bool wasBumped = lead > _revisionLead;
        _revisionLead = lead;
        _isInFuture = latest.Revision < Revision;
        if (wasBumped && Revision < latest.WatchableRevision - 1)
        {
            ResumeAt = latest.WatchableRevision;
            return true;
        }

        return false;
    }

    private NextRead ReadHistory(List<WatchedRevision> into, out long neededBytes)
    {
        // Skip ahead over revisions with no changes for this watch. Without this skip, the watch could fail on a
        // compacted revision that has no changes for it.
        Revision = Math.Max(Revision, Volatile.Read(ref _quietUpTo));
        neededBytes = 0;
        Replica replica = Host.StartedReplica;
        using KvReader? reader = replica.OpenReader();
        if (reader?.View is not { } view || replica.Status.Divergence is not null || Revision > view.Revision)
        {
            return NextRead.AfterPause;
        }

        if (
            Revision < view.Past.ErasedBefore(Query.Keys)
            || (Revision < view.FirstChange - 1 && !TrySkipDroppedHistory(reader))
        )
        {
            // A quiet watch may be here only because the hub has failed, and its client may know a later revision. So
            // it just ends, and the client's next request shows whether changes are missing.
            ResumeAt = _group.IsAbandoned ? 0 : view.WatchableRevisionOf(Query.Keys);
            return NextRead.OnChange;
        }

        CheckPermissions(view);
        long before = Revision;
        neededBytes = ReadPiece(reader, into);

        // Pause only if the read has made no progress although there is more history.
        return Revision > before || Revision == view.Revision ? NextRead.Now : NextRead.AfterPause;
    }

    /// <summary>Moves the watch to the beginning of history, if it provably misses nothing that way.</summary>
    private bool TrySkipDroppedHistory(KvReader reader)
    {
        try
        {
            if (!reader.HasNoDroppedChange(Query.Keys, Revision))
            {
                return false;
            }
        }
        catch (RevisionCompactedException)
        {
            // The reader has expired.
            return false;
        }

        Revision = reader.View.FirstChange - 1;
        return true;
    }

    /// <summary>Reads as much history as the available memory allows.</summary>
    /// <returns>0, or the size of the permit that the watch needs first.</returns>
    private long ReadPiece(KvReader reader, List<WatchedRevision> into)
    {
        // Halve the piece until it fits, because clients that never read may hold most of the memory.
        long neededBytes = Math.Min(Owner.PieceBytes, Host.Budget.Transfers.CapacityBytes / 8);
        while (!TryReserve(neededBytes))
        {
            if (neededBytes <= MemoryBudget.FreeBytes)
            {
                return neededBytes;
            }

            neededBytes /= 2;
        }

        try
        {
            (Revision, neededBytes) = WatchHistory.Read(reader, Query, Revision, into, _permit.Bytes);
        }
        catch (RevisionCompactedException)
        {
            // The requested revisions were compacted during this read. The next attempt to read will determine the
            // oldest revision that is still available.
            into.Clear();
            neededBytes = 0;
        }

        _permit.ShrinkTo(into.Sum(message => message.MemoryBytes));

        // If the next revision, Revision + 1, can never fit into memory, the client must resume after it.
        ResumeAt = neededBytes > Memory.MaxPermitBytes ? Math.Max(Revision + 2, reader.View.WatchableRevision) : 0;
        return neededBytes;
    }

    /// <summary>Takes a permit for the group's messages, without waiting.</summary>
    /// <returns>False if there is no memory, or if the watch already holds a permit.</returns>
    private bool TryReserveForNewChanges(long bytes)
    {
        if (_permit is not null)
        {
            return false;
        }

        // Small changes count as a part of their watch, so that they do not wait behind long responses.
        if (bytes <= MemoryBudget.FreeBytes)
        {
            _permit = Memory.TryAcquire(MemoryUse.Watch, bytes, mayEvict: false);
        }

        return TryReserve(bytes);
    }

    /// <summary>Takes a permit without waiting, unless the watch already holds one.</summary>
    /// <returns>True if the watch now holds a permit.</returns>
    [MemberNotNullWhen(true, nameof(_permit))]
    private bool TryReserve(long bytes)
    {
        _permit ??= Memory.TryAcquire(MemoryUse.Response, bytes, mayEvict: false);
        return _permit is not null;
    }

    private void ReleasePermit()
    {
        _permit?.Dispose();
        _permit = null;
    }

    /// <summary>Checks the caller's permissions again.</summary>
    /// <param name="view">
    /// The state that holds the permissions; null if the node has no loaded state. The state must be at least as new as
    /// the changes that the watch is about to return.
    /// </param>
    private void CheckPermissions(KvView? view)
    {
        _rules = view?.Table<AuthView>() ?? _rules;
        AccountPermissions granted = Owner.Caller.PermissionsBy(_rules, Host);
        if (granted == _granted)
        {
            return;
        }

        if (!granted.MayRead(Query.Keys))
        {
            throw new AccessDeniedException(granted.IsAuthenticated);
        }

        _granted = granted;
    }

    /// <summary>The result of reading from the group.</summary>
    /// <param name="UpTo">The watch can advance to this revision without missing a change.</param>
    /// <param name="HasAll">True if the group has no further messages, and wakes the watch for the next one.</param>
    /// <param name="NeededBytes">
    /// If not 0, nothing was read, because the watch first needs a permit of this size.
    /// </param>
    private readonly record struct GroupRead(long UpTo, bool HasAll, long NeededBytes);
}
