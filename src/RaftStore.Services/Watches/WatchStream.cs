using System.Diagnostics.CodeAnalysis;
using RaftStore.Cluster.Limits;
using RaftStore.Kv;
using RaftStore.Node.Runtime;
using RaftStore.Node.Watches;
using RaftStore.Services.Auth;
using RaftStore.Services.Fairness;
using AsyncExclusiveLock = DotNext.Threading.AsyncExclusiveLock;

namespace RaftStore.Services.Watches;

/// <summary>A stream of changes for one watch, independent of the API that opened it. Returns each change to the watched keys once, in order. Only one caller
/// may use the stream at a time, and the stream must be disposed of.</summary>
internal sealed class WatchStream : IDisposable
{
    /// <summary>How often a watch that starts at a future revision checks whether a revision bump has skipped that revision.</summary>
    private const int FutureCheckIntervalMs = 1000;

    /// <summary>An idle watch keeps a list for at most this many messages. Otherwise one burst would leave every watch with a long, empty list.</summary>
    private const int MaxIdleCapacity = 16;

    private readonly ReplicaHost _host;
    private readonly WatchHub _hub;
    private readonly WatchGroup _group;
    private readonly Caller _caller;
    private readonly IDisposable _watchPermit;
    private readonly LinkedListNode<WatchStream> _member;
    private readonly ITimer _timer;
    private readonly int _stallsAtStart;
    private readonly long _revisionLeadAtStart;
    private bool _isInFuture;
    private bool _hasTurn;
    private TaskCompletionSource _woken = NewSignal();
    private AuthView _rules;
    private long _handled;
    private long _quietUpTo;
    private bool _isCancelled;

    // The permit reserves memory for messages that the caller still holds or is about to receive.
    private MemoryLimiter.Permit? _permit;

    /// <summary>Begins a watch.</summary>
    /// <param name="after">The watch reports the changes after this revision.</param>
    /// <param name="view">The node's latest state.</param>
    /// <param name="caller">The caller, who must have permission to read the keys. The stream ends if the caller loses read permission.</param>
    /// <param name="permit">The permit that counts this watch against the client's limit.</param>
    public WatchStream(ReplicaHost host, WatchHub hub, WatchQuery query, long after, KvView view, Caller caller, IDisposable permit)
    {
        _caller = caller;
        _watchPermit = permit;
        _rules = view.Table<AuthView>();
        _host = host;
        _hub = hub;
        _member = new LinkedListNode<WatchStream>(this);
        _timer = host.Time.CreateTimer(Signal, this, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
        _group = hub.Join(query, view, (caller.IsAuthenticated ? caller.Name : (object?)caller.From) ?? hub);
        _stallsAtStart = hub.Stalls;
        _revisionLeadAtStart = RevisionLead(view);
        _isInFuture = after > view.Revision;
        ReadsHistory = after < view.Revision;
        Revision = after;
        _handled = after;
    }

    /// <summary>The fair queuing service that schedules this watch's reads from history.</summary>
    public required FairQueuing Fairness { private get; init; }

    /// <summary>The permit for the memory of the watch itself. It is released with the stream.</summary>
    public required MemoryLimiter.Permit IdlePermit { private get; init; }

    /// <summary>The watch's key range and filters.</summary>
    public WatchQuery Query => _group.Query;

    /// <summary>Everything up to this revision has been returned by <see cref="ReadAsync"/>.</summary>
    public long Revision { get; private set; }

    /// <summary>The memory limit for one read from history, in bytes. A read may exceed the limit if a single revision is larger than the limit.</summary>
    public long PieceBytes { get; set; } = WatchHistory.PieceBytes;

    /// <summary>Watches with the same <c>MemoryOwner</c> count as one consumer of the memory budget. If <c>MemoryOwner</c> is null, the memory budget treats
    /// this watch as a separate consumer.</summary>
    public object? MemoryOwner { get; set; }

    /// <summary>A lock shared by the watches that write to one response; null if this watch has the response to itself. Only the watch that holds it asks
    /// for a large permit. The others could not send their messages anyway, so they leave them in the backlog.</summary>
    public AsyncExclusiveLock? Turn { get; set; }

    /// <summary>True if the last messages came from history, and count against <see cref="MemoryBudget.Watches"/>. New changes count against
    /// <see cref="MemoryBudget.Responses"/> instead, so that they never wait behind watches that catch up.</summary>
    public bool ReadsHistory { get; private set; }

    /// <summary>The first revision at which the client can start a new watch after this one has ended. The value is 0 unless the watch ended because its next
    /// changes were compacted or too large for the memory budget.</summary>
    public long ResumeAt { get; private set; }

    /// <summary>Whether the watch counts as stalled when the node has no leader. If false, the watch keeps waiting for changes even without a leader, as etcd's
    /// watches do.</summary>
    public bool NeedsLeader { get; set; } = true;

    /// <summary>True if this node no longer gets the cluster's changes. The caller must end the stream, so that its client moves to another node.</summary>
    /// <remarks>If the node is already stalled when a watch is opened, the watch reports the stall only after the hub's next periodic check. Reporting the
    /// stall at once would make a client with only one endpoint reconnect in a busy loop.</remarks>
    public bool IsStalled => _hub.Stalls != _stallsAtStart
        && (_hub.Stall == WatchStallReason.Behind || (_hub.Stall == WatchStallReason.NoLeader && NeedsLeader));

    private MemoryLimiter Memory => ReadsHistory ? _host.Budget.Watches : _host.Budget.Responses;

    /// <summary>Waits for changes. The messages count against the memory budget until the next call, so the caller must have dropped them by then.</summary>
    /// <param name="into">Receives the messages. No messages are added if the wait times out, or if the watch has ended (<see cref="ResumeAt"/>,
    /// <see cref="IsStalled"/>).</param>
    /// <param name="timeout">How long to wait.</param>
    /// <exception cref="AccessDeniedException">The caller has lost permission to read the watched keys.</exception>
    public async ValueTask ReadAsync(List<WatchMessage> into, TimeSpan timeout, CancellationToken cancellationToken)
    {
        long waitsUntilMs = _host.Clock.NowMs + (long)timeout.TotalMilliseconds;
        Volatile.Write(ref _handled, Revision);
        ReleasePermit();
        if (into is { Count: 0, Capacity: > MaxIdleCapacity })
        {
            into.Capacity = 0;
        }

        await YieldIfBehind();
        while (!TryRead(into, out int retryMs, out long neededBytes))
        {
            ReleasePermit();
            Volatile.Write(ref _handled, Revision);
            if (Volatile.Read(ref _isCancelled) || cancellationToken.IsCancellationRequested)
            {
                throw new OperationCanceledException(cancellationToken);
            }

            long leftMs = waitsUntilMs - _host.Clock.NowMs;
            if (leftMs <= 0 || IsStalled)
            {
                return;
            }

            if (neededBytes > 0)
            {
                await ReserveAsync(neededBytes, TimeSpan.FromMilliseconds(leftMs), cancellationToken);
            }
            else if (retryMs > 0)
            {
                _timer.Change(TimeSpan.FromMilliseconds(Math.Min(leftMs, retryMs)), Timeout.InfiniteTimeSpan);
                using CancellationTokenRegistration cancelling = cancellationToken.UnsafeRegister(Signal, this);
                await Volatile.Read(ref _woken).Task;

                // Create a new wake-up signal before reading again, so that no event after the read is missed.
                Interlocked.Exchange(ref _woken, NewSignal());
            }

            await YieldIfBehind();
        }
    }

    /// <summary>Called by the watch's group when there is something to read.</summary>
    /// <param name="quietUpTo">The watch can advance to this revision without missing a change.</param>
    public void Wake(long quietUpTo)
    {
        Volatile.Write(ref _quietUpTo, quietUpTo);
        Signal(this);
    }

    /// <summary>Cancels the current wait and all later waits. This method saves callers from creating a linked cancellation token. Thread-safe.</summary>
    public void Cancel()
    {
        Interlocked.Exchange(ref _isCancelled, true);
        Signal(this);
    }

    /// <summary>True if the caller has handled every change up to this revision. Messages from <see cref="ReadAsync"/> count as handled once the caller starts
    /// its next read. Thread-safe.</summary>
    public bool IsHandled(long upTo)
    {
        long handled = Volatile.Read(ref _handled);
        return handled >= upTo || (_hub.Seen >= upTo && _group.HasNone(handled, upTo));
    }

    /// <inheritdoc/>
    public void Dispose()
    {
        _hub.Leave(_group, _member);
        ReleasePermit();
        _timer.Dispose();
        _watchPermit.Dispose();
        IdlePermit.Dispose();
    }

    /// <summary>The store's revision minus its applied log index. An ordinary log entry adds at most one revision, so only a revision bump can make the
    /// revision grow faster than the log index.</summary>
    private static long RevisionLead(KvView view) => view.Revision - view.AppliedIndex;

    private static TaskCompletionSource NewSignal() => new(TaskCreationOptions.RunContinuationsAsynchronously);

    private static void Signal(object? watch) => Volatile.Read(ref ((WatchStream)watch!)._woken).TrySetResult();

    private ScanTimeSlice YieldIfBehind() => ReadsHistory ? Fairness.NextTimeSlice(_caller) : default;

    /// <summary>Reads the available messages without waiting.</summary>
    /// <param name="retryMs">The longest wait before the next read, if there are no messages.</param>
    /// <param name="neededBytes">How many bytes of the memory budget the caller must reserve before the watch can read; 0 for none.</param>
    /// <returns>False if there is nothing new.</returns>
    private bool TryRead(List<WatchMessage> into, out int retryMs, out long neededBytes)
    {
        // Read the hub's revision before reading the group's messages. A message that is published in the meantime is not missed: either TryRead returns the
        // message, or the message wakes this watch.
        retryMs = _isInFuture ? FutureCheckIntervalMs : int.MaxValue;
        long seen = _hub.Seen;
        bool isInGroup = _group.TryRead(_member, into, ReadsHistory ? null : _permit?.Bytes, out bool hasAll, out neededBytes);
        if (ReadsHistory == isInGroup)
        {
            // The watch has caught up or fallen behind, so its permit is from the wrong limiter.
            ReleasePermit();
            ReadsHistory = !isInGroup;
        }

        if (neededBytes > 0 && _permit is null && (TryReserveSmall(neededBytes) || TryReserve(neededBytes)))
        {
            return TryRead(into, out retryMs, out neededBytes);
        }

        if (_isInFuture && _host.StartedReplica.View is { } latest && latest.Revision >= Revision)
        {
            _isInFuture = false;
            if (RevisionLead(latest) > _revisionLeadAtStart && Revision < latest.WatchableRevision - 1)
            {
                // The store's revision was raised past the watch's start revision. The client's start revision comes from another store, whose data is being
                // imported into this cluster.
                into.Clear();
                ResumeAt = latest.WatchableRevision;
                return true;
            }
        }

        if (isInGroup)
        {
            CheckPermissions(_host.StartedReplica.View);
            Revision = Math.Max(Revision, Math.Max(hasAll ? seen : 0, into.Count > 0 ? into[^1].Revision : 0));
            return into.Count > 0;
        }

        // Skip ahead over revisions with no changes for this watch. Without this skip, the watch could fail on a compacted revision that has no changes for it.
        Revision = Math.Max(Revision, Volatile.Read(ref _quietUpTo));
        Replica replica = _host.StartedReplica;
        using KvReader? reader = replica.OpenReader();
        if (reader?.View is not { } view || replica.Status.Divergence is not null || Revision > view.Revision)
        {
            retryMs = WatchHub.RetryMs;
            return false;
        }

        if (Revision < view.FirstChange - 1)
        {
            ResumeAt = view.WatchableRevision;
            return true;
        }

        CheckPermissions(view);
        long before = Revision;
        bool hasRead = TryReadHistory(reader, into, out neededBytes);
        retryMs = Revision > before || Revision == view.Revision ? 0 : WatchHub.RetryMs;
        return hasRead;
    }

    private bool TryReadHistory(KvReader reader, List<WatchMessage> into, out long neededBytes)
    {
        // Settle for a smaller piece, because other clients may hold most of the memory, and never read.
        for (neededBytes = Math.Min(PieceBytes, Memory.CapacityBytes / 4); !TryReserve(neededBytes); neededBytes /= 2)
        {
            if (neededBytes <= MemoryBudget.FreeBytes)
            {
                return false;
            }
        }

        try
        {
            (Revision, neededBytes) = WatchHistory.Read(reader, Query, Revision, into, _permit.Bytes);
        }
        catch (RevisionCompactedException)
        {
            // The requested revisions were compacted during this read. The next attempt to read will determine the oldest revision that is still available.
            into.Clear();
            neededBytes = 0;
        }

        _permit.ShrinkTo(into.Sum(message => message.MemoryBytes));
        ResumeAt = neededBytes > Memory.MaxPermitBytes ? Math.Max(Revision + 2, reader.View.WatchableRevision) : 0;
        return into.Count > 0 || ResumeAt > 0;
    }

    /// <summary>Small changes use their client's share of <see cref="MemoryBudget.Streams"/>, so that they do not wait behind long responses.</summary>
    private bool TryReserveSmall(long bytes) =>
        bytes <= MemoryBudget.FreeBytes && (_permit = _host.Budget.Streams.TryAcquire(IdlePermit.Owner, bytes)) is not null;

    [MemberNotNullWhen(true, nameof(_permit))]
    private bool TryReserve(long bytes)
    {
        _hasTurn = _hasTurn || Turn is null || Turn.TryAcquire();
        _permit ??= _hasTurn ? Memory.TryAcquire(MemoryOwner ?? this, bytes) : null;
        return _permit is not null;
    }

    private async Task ReserveAsync(long bytes, TimeSpan timeout, CancellationToken cancellationToken)
    {
        using CancellationTokenSource timer = new(timeout, _host.Time);
        using CancellationTokenSource end = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, timer.Token);
        try
        {
            await (Turn?.AcquireAsync(end.Token) ?? default);
            _hasTurn = true;
            _permit = await Memory.AcquireAsync(MemoryOwner ?? this, bytes, Timeout.InfiniteTimeSpan, end.Token);
        }
        catch (OperationCanceledException)
        {
            // The caller tells a timeout from a cancellation.
        }
    }

    private void ReleasePermit()
    {
        _permit?.Dispose();
        if (_hasTurn)
        {
            Turn?.Release();
        }

        (_permit, _hasTurn) = (null, false);
    }

    /// <summary>Checks the caller's permissions again if the rules have changed.</summary>
    /// <param name="view">The state that holds the permissions; null if the node has no loaded state. The state must be at least as new as the changes that the
    /// watch is about to return.</param>
    private void CheckPermissions(KvView? view)
    {
        if (_caller.HasExpired(_host.Time))
        {
            throw new AccessDeniedException(isAuthenticated: false);
        }

        if (view?.Table<AuthView>() is not { } rules || rules == _rules)
        {
            return;
        }

        AccountPermissions granted = _caller.PermissionsBy(rules, _host.Time);
        if (!granted.MayRead(Query.Keys))
        {
            throw new AccessDeniedException(granted.IsAuthenticated);
        }

        _rules = rules;
    }
}
