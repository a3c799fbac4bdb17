using System.Runtime.ExceptionServices;
using Grpc.Core;
using RaftStore.Etcd;
using RaftStore.Node;
using RaftStore.Node.Watches;
using RaftStore.Services.Errors;
using RaftStore.Services.Keys;
using RaftStore.Services.Watches;
using AsyncExclusiveLock = DotNext.Threading.AsyncExclusiveLock;

namespace RaftStore.Services.Etcd;

/// <summary>
/// One gRPC stream of watches. An idle watch is only an entry in a table. A watch with new changes joins a queue, and
/// the responses of all queued watches are sent together. A watch that must wait for history or memory moves to a
/// second queue, so that it does not hold up the others.
/// </summary>
/// <remarks>
/// Four tasks work on a stream, and each holds <see cref="_sendLock"/> while it changes watches or sends:
/// <see cref="ServeAsync"/> handles the requests, <see cref="ServeWokenAsync"/> and <see cref="CatchUpAsync"/> serve
/// the two queues, and <see cref="ServeProgressRequestsAsync"/> answers progress requests. A failure in any of them
/// ends the whole stream.
/// <para>
/// A watch that catches up reads without the lock. If it ends meanwhile, it cannot be closed yet, and waits in
/// <see cref="_ending"/> until that read returns.
/// </para>
/// </remarks>
internal sealed class WatchSession : IAsyncDisposable
{
    /// <summary>The watch id in responses that concern either no watch or all watches.</summary>
    private const long NoWatch = -1;

    /// <summary>
    /// The memory limit for past changes in one response, in bytes. A response may exceed this memory limit if it
    /// contains only one revision.
    /// </summary>
    private const long MaxHistoryBytes = 32 << 20;

    /// <summary>
    /// For how long further watches of the stream may rely on a quorum's confirmation, in milliseconds.
    /// </summary>
    private const int ConfirmReuseMs = 100;

    /// <summary>
    /// How many watches are read or closed before other work gets a turn. That takes about a millisecond.
    /// </summary>
    private const int WatchesPerTurn = 256;

    /// <summary>
    /// The maximum number of ids to remember for watches that a compaction has ended. Some clients never cancel a
    /// compacted watch.
    /// </summary>
    private const int MaxCompacted = 10_000;

    /// <summary>
    /// How long the stream of an unauthenticated client stays open. An unauthenticated client cannot create watches.
    /// </summary>
    private static readonly TimeSpan UnauthenticatedLifetime = TimeSpan.FromSeconds(8);

    private readonly LocalNode _host;
    private readonly KvService _store;
    private readonly WatchService _service;
    private readonly WatchCall _call;
    private readonly IServerStreamWriter<WatchResponse> _responses;
    private readonly WatchOwner _owner;

    /// <summary>Cancelled when the stream ends, for any reason.</summary>
    private readonly CancellationTokenSource _end;

    /// <summary>Guards the response stream and the watches.</summary>
    private readonly AsyncExclusiveLock _sendLock = new();

    /// <summary>The watches that may have something to send.</summary>
    private readonly WorkQueue<EtcdWatcher> _woken;

    /// <summary>
    /// The watches that read history or wait for memory. They take turns, because only one could send its messages
    /// anyway.
    /// </summary>
    private readonly WorkQueue<EtcdWatcher> _catchingUp;

    private readonly Dictionary<long, EtcdWatcher> _watches = [];

    /// <summary>
    /// As in etcd, a watch that was ended by a compaction keeps its id until the client cancels the watch.
    /// </summary>
    private readonly HashSet<long> _compacted = [];

    /// <summary>
    /// The watches that have ended while they were catching up. They are closed when that read returns.
    /// </summary>
    private readonly HashSet<EtcdWatcher> _ending = [];

    private readonly List<Task> _tasks = [];

    /// <summary>
    /// Ends waits for memory. It is cancelled while <see cref="_ending"/> has watches, so that they soon release their
    /// permits.
    /// </summary>
    private volatile CancellationTokenSource _interrupt = new();

    /// <summary>
    /// Wakes a progress request when a watch may have caught up: its changes were sent, or the hub found none for it.
    /// </summary>
    private readonly WakeSignal _caughtUp = new();

    /// <summary>Until this time, a new watch may reuse the last confirmation by a quorum.</summary>
    private long _confirmedUntilMs = long.MinValue;
    private long _nextId;

    /// <summary>
    /// The progress requests that have no response yet. The first one starts the task that serves them.
    /// </summary>
    private int _progressRequests;

    /// <summary>The highest revision from which the client may resume one of its watches.</summary>
    private long _sentRevision;

    /// <summary>The revision of the latest progress notification for all watches.</summary>
    private long _notifiedRevision;
    private volatile ExceptionDispatchInfo? _failure;

    public WatchSession(
        LocalNode host,
        KvService store,
        WatchService watches,
        WatchCall call,
        IServerStreamWriter<WatchResponse> responses
    )
    {
        _host = host;
        _store = store;
        _service = watches;
        _call = call;
        _responses = responses;
        _end = CancellationTokenSource.CreateLinkedTokenSource(call.Cancelled);
        _woken = new(host.Supervisor, ServeWokenAsync, Fail);
        _catchingUp = new(host.Supervisor, CatchUpAsync, Fail);

        // When a watch starts at a past revision, etcd's clients expect all the past changes in one response.
        _owner = watches.NewOwner(call.Service);
        _owner.PieceBytes = MaxHistoryBytes;
        _owner.NeedsLeader = false;

        // etcd compacts only when it is asked to, so some of its clients cannot cope with a compaction.
        _owner.ResumesUnchangedKeys = true;
    }

    /// <summary>The open watches, for the simulator's checks. Not thread-safe.</summary>
    internal IReadOnlyCollection<EtcdWatcher> Watches => _watches.Values;

    private bool IsLeaderless => _host.StartedReplica.Status.IsLeaderless;

    /// <summary>Handles the client's requests until it disconnects.</summary>
    /// <exception cref="RpcException">This node cannot serve the stream any more.</exception>
    public async Task RunAsync(IAsyncStreamReader<WatchRequest> requests)
    {
        if (_call.Service.Caller.Refusal is { } unauthenticated)
        {
            // Keep the stream open for a while, so that each request for a watch gets its own refusal.
            _failure = ExceptionDispatchInfo.Capture(EtcdErrors.Of(unauthenticated));
            _tasks.Add(EndLaterAsync());
        }

        try
        {
            await ServeAsync(requests);
        }
        catch (OperationCanceledException) when (_failure is not null)
        {
            // A failed watch has ended the stream, and the watch's error is thrown below.
        }

        _failure?.Throw();
    }

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        _end.Cancel();
        _interrupt.Cancel();
        await Task.WhenAll(_tasks).SuppressThrowing();
        await _woken.DrainAsync();
        await _catchingUp.DrainAsync();
        foreach ((int i, EtcdWatcher watch) in _watches.Values.Concat(_ending).Index())
        {
            Close(watch);
            if (i % WatchesPerTurn == WatchesPerTurn - 1)
            {
                await Task.Yield();
            }
        }

        // The locks have no waiters left, and hold no resource. Disposing of one formats a stack trace, which costs
        // more than the rest of a stream.
        _end.Dispose();
        _interrupt.Dispose();
    }

    private async Task EndLaterAsync()
    {
        await Task.Delay(UnauthenticatedLifetime, _host.Time, _end.Token);
        _end.Cancel();
    }

    private async Task ServeAsync(IAsyncStreamReader<WatchRequest> requests)
    {
        while (await requests.MoveNext(_end.Token))
        {
            WatchRequest request = requests.Current;
            if (request.CreateRequest is { } create)
            {
                await CreateAsync(create);
            }
            else if (request.CancelRequest is { } cancel)
            {
                await SendAsync(batch => End(batch, new WatchResponse { WatchId = cancel.WatchId, Canceled = true }));
            }
            else if (request.ProgressRequest is not null && _call.Service.Caller.Refusal is null)
            {
                int pending = Interlocked.Increment(ref _progressRequests);
                if (pending == 1)
                {
                    _tasks.RemoveAll(task => task.IsCompletedSuccessfully);
                    _tasks.Add(ServeProgressRequestsAsync());
                }
            }
        }

        // The client has half-closed the stream, and keeps reading.
        await _host.DelayAsync(Timeout.Infinite, _end.Token).SuppressThrowing();
    }

    /// <summary>
    /// Creates a watch. A refusal concerns only this watch. Any other problem ends the stream, except for a compacted
    /// start revision: that watch is created and then cancelled, as in etcd.
    /// </summary>
    private async Task CreateAsync(WatchCreateRequest request)
    {
        WatchQuery? query = EtcdWatcher.ToQuery(request);
        WatchStream? stream = null;
        Problem? problem = null;
        string? refusal = CheckRequest(request, query);
        try
        {
            if (refusal is null)
            {
                (stream, problem) = await OpenAsync(query!, request.StartRevision);
            }
        }
        catch (AccessDeniedException denied) when (EndsOnlyTheWatch(denied))
        {
            refusal = ReasonOf(EtcdErrors.Of(denied));
        }

        if (problem?.Type == ProblemType.Unauthenticated && !_call.Service.Caller.IsAuthenticated)
        {
            refusal = ReasonOf(EtcdErrors.Of(problem));
        }
        else if (problem?.Type == ProblemType.Overloaded)
        {
            refusal = $"{ReasonOf(EtcdErrors.Of(problem))}: {problem.Detail}";
        }

        if (refusal is not null)
        {
            // The other watches of the stream continue.
            await SendAsync(batch => batch.Add(Refusal(refusal)));
            return;
        }

        if (problem is not null && problem.Type != ProblemType.Compacted)
        {
            throw EtcdErrors.Of(problem);
        }

        try
        {
            await SendAsync(batch => Add(batch, request, stream));
        }
        finally
        {
            // A stream with a listener belongs to its watch.
            if (stream is { Listener: null })
            {
                stream.Dispose();
            }
        }
    }

    /// <returns>Why the watch is refused, or null.</returns>
    private string? CheckRequest(WatchCreateRequest request, WatchQuery? query)
    {
        if (request.StartRevision < 0)
        {
            return EtcdErrors.Compacted().Status.Detail;
        }

        if (_call.Service.Caller.Refusal is { } unauthenticated)
        {
            return ReasonOf(EtcdErrors.Of(unauthenticated));
        }

        return query is null ? "mvcc: watcher range is empty" : null;
    }

    /// <summary>
    /// Opens a watch. By default, the watch starts after all acknowledged writes. If no quorum is reachable, the watch
    /// starts at this node's local revision, as in etcd.
    /// </summary>
    private async ValueTask<(WatchStream?, Problem?)> OpenAsync(WatchQuery query, long startRevision)
    {
        // A watch with a start revision need not catch up for its data, but must for the caller's newest permissions.
        if (
            (startRevision == 0 || _call.Service.Caller.IsAuthenticated)
            && NeedsConfirmation(_host.StartedReplica.Status)
        )
        {
            bool isConfirmed = await _service.TryCatchUpAsync();
            _confirmedUntilMs = isConfirmed ? _host.Clock.NowMs + ConfirmReuseMs : long.MinValue;
        }

        long after = startRevision == 0 ? _host.StartedReplica.View?.Revision ?? 0 : startRevision - 1;
        return await _service.WatchAsync(_call.Service, query, after, _owner);
    }

    /// <summary>
    /// True if a new watch needs a ReadIndex round. This confirmation by a quorum costs more than the rest of a new
    /// watch. So a burst of watches shares one, while this node has applied every entry that it knows of. At worst,
    /// such a watch also reports a write that another node had just acknowledged, as any watch in etcd may.
    /// </summary>
    private bool NeedsConfirmation(ReplicaStatus status) =>
        !status.IsLeaderless
        && (
            _host.Clock.NowMs >= _confirmedUntilMs
            || status.AppliedIndex < Math.Max(status.DurableIndex, status.CommitIndex)
        );

    /// <summary>
    /// Formats an error as Go's gRPC library does. jetcd relies on this format to detect an invalid token and log in
    /// again.
    /// </summary>
    private static string ReasonOf(RpcException error) =>
        $"rpc error: code = {error.StatusCode} desc = {error.Status.Detail}";

    /// <summary>Assigns a watch its id, confirms it to the client, and reads for the first time.</summary>
    /// <param name="stream">
    /// The source of the watch's events; null if the watch's start revision has been compacted.
    /// </param>
    private void Add(WatchBatch batch, WatchCreateRequest request, WatchStream? stream)
    {
        if (request.WatchId != 0 && IsInUse(request.WatchId))
        {
            batch.Add(Refusal("mvcc: duplicate watch ID provided on the WatchStream"));
            return;
        }

        long id = request.WatchId != 0 ? request.WatchId : TakeNextId();
        ResponseHeader header =
            request.StartRevision == 0 && stream is not null ? _host.HeaderAt(stream.Revision) : _host.Header();
        batch.Add(
            new WatchResponse
            {
                Header = header,
                WatchId = id,
                Created = true,
            }
        );
        if (stream is null)
        {
            ReserveCompactedId(id);
            batch.Add(
                new WatchResponse
                {
                    Header = header,
                    WatchId = id,
                    Canceled = true,
                    CompactRevision = _host.StartedReplica.View!.WatchableRevisionOf(
                        EtcdWatcher.ToQuery(request)!.Keys
                    ),
                }
            );
            return;
        }

        EtcdWatcher watch = new(id, request, stream, header.Revision, _woken);
        watch.Progress = request.ProgressNotify ? _service.Progress.Subscribe(watch) : null;
        _watches.Add(id, watch);
        Read(batch, watch, waitingWatches: 1);
    }

    private bool IsInUse(long id) => _watches.ContainsKey(id) || _compacted.Contains(id);

    private void ReserveCompactedId(long id)
    {
        if (_compacted.Count < MaxCompacted)
        {
            _compacted.Add(id);
        }
    }

    private long TakeNextId()
    {
        while (IsInUse(_nextId))
        {
            _nextId++;
        }

        return _nextId++;
    }

    private static WatchResponse Denial(EtcdWatcher watch, AccessDeniedException denied) =>
        new()
        {
            WatchId = watch.Id,
            Canceled = true,
            CancelReason = ReasonOf(EtcdErrors.Of(denied)),
        };

    /// <summary>
    /// True if a denial cancels only one watch. If the caller's login has ended, the whole stream ends instead: clients
    /// resume a broken stream, but never a cancelled watch.
    /// </summary>
    private bool EndsOnlyTheWatch(AccessDeniedException denied) =>
        denied.IsAuthenticated || !_call.Service.Caller.IsAuthenticated;

    private WatchResponse Refusal(string reason) =>
        new()
        {
            Header = _host.Header(),
            WatchId = NoWatch,
            Created = true,
            Canceled = true,
            CancelReason = reason,
        };

    /// <summary>Sends one batch for the watches that were woken.</summary>
    private async Task ServeWokenAsync()
    {
        try
        {
            // The stream may have ended, and a watch may have been woken just before it was closed.
            if (!_end.IsCancellationRequested)
            {
                await SendAsync(ReadWoken);
                return;
            }
        }
        catch (Exception failure)
        {
            Fail(failure);
        }

        // The stream has ended. Empty the queue, which would otherwise call this method again and again.
        while (_woken.Count > 0)
        {
            _woken.Take();
        }
    }

    private void ReadWoken(WatchBatch batch)
    {
        // Count first: a watch that is woken again must not read before its messages have been sent.
        int count = _woken.Count;
        for (int i = 0; i < Math.Min(count, WatchesPerTurn) && !batch.IsFull; i++)
        {
            EtcdWatcher watch = _woken.Take();
            watch.NoteDequeued();

            // A watch that is catching up cannot read now. EndCatchUp wakes it again.
            watch.HasMissedWake = watch.IsCatchingUp;
            if (!watch.IsCatchingUp && !watch.IsEnded)
            {
                Read(batch, watch, waitingWatches: count);
            }
        }
    }

    /// <summary>Adds a watch's new changes to a batch, or leaves the watch to <see cref="CatchUpAsync"/>.</summary>
    private void Read(WatchBatch batch, EtcdWatcher watch, int waitingWatches)
    {
        try
        {
            watch.Unsent = [];
            watch.IsCatchingUp = !watch.Stream.TryReadNew(watch.Unsent);
        }
        catch (AccessDeniedException denied) when (EndsOnlyTheWatch(denied))
        {
            End(batch, Denial(watch, denied));
            return;
        }

        if (watch.IsCatchingUp)
        {
            _catchingUp.Add(watch);
        }
        else
        {
            Respond(batch, watch, waitingWatches);
        }
    }

    /// <summary>Reads for one watch without the lock, and sends the result.</summary>
    private async Task CatchUpAsync()
    {
        EtcdWatcher watch = _catchingUp.Take();
        try
        {
            WatchResponse? denial = null;
            try
            {
                if (!watch.IsEnded && !_end.IsCancellationRequested)
                {
                    await watch.Stream.CatchUpAsync(watch.Unsent!, Timeout.InfiniteTimeSpan, _interrupt.Token);
                }
            }
            catch (AccessDeniedException denied) when (EndsOnlyTheWatch(denied))
            {
                denial = Denial(watch, denied);
            }
            catch (OperationCanceledException)
            {
                // The interrupt may have been meant for another watch, so this one must read again.
                watch.Wake();
            }

            if (!_end.IsCancellationRequested)
            {
                await SendAsync(batch => EndCatchUp(batch, watch, denial));
            }
        }
        catch (Exception failure)
        {
            Fail(failure);
        }
    }

    private void EndCatchUp(WatchBatch batch, EtcdWatcher watch, WatchResponse? denial)
    {
        watch.IsCatchingUp = false;
        if (_ending.Remove(watch))
        {
            if (_ending.Count == 0)
            {
                // No ended watch is left, so waits for memory need no longer be interrupted.
                _interrupt = new();
            }

            Close(watch);
        }
        else if (denial is not null)
        {
            End(batch, denial);
        }
        else
        {
            Respond(batch, watch, waitingWatches: 1);
            if (watch.HasMissedWake)
            {
                watch.Wake();
            }
        }
    }

    /// <summary>Adds the result of a watch's last read to a batch.</summary>
    /// <exception cref="RpcException">This node no longer gets the cluster's changes.</exception>
    private void Respond(WatchBatch batch, EtcdWatcher watch, int waitingWatches)
    {
        if (watch.Unsent is [_, ..])
        {
            watch.AddEvents(batch, waitingWatches, _call.IsGrpc);
            return;
        }

        watch.Unsent = null;
        if (watch.Stream.ResumeAt > 0)
        {
            End(
                batch,
                new WatchResponse
                {
                    WatchId = watch.Id,
                    Canceled = true,
                    CompactRevision = watch.Stream.ResumeAt,
                }
            );
        }
        else if (watch.Stream.IsStalled)
        {
            throw EtcdErrors.Stalled();
        }
        else if (watch.Progress is { IsDue: true } progress)
        {
            progress.IsDue = false;

            // A client's revision must not go back.
            if (watch.Stream.Revision >= Math.Max(watch.StartRevision, _notifiedRevision))
            {
                batch.Add(new WatchResponse { Header = _host.HeaderAt(watch.Stream.Revision), WatchId = watch.Id });
            }
        }
    }

    /// <summary>Ends the stream, or the client would mistake the lack of events for a lack of changes.</summary>
    private void Fail(Exception failure)
    {
        if (!_end.IsCancellationRequested)
        {
            _failure = ExceptionDispatchInfo.Capture(failure);
            _end.Cancel();
        }
    }

    /// <summary>
    /// Sends progress notifications until every request has one. Requests that arrive while a notification is pending
    /// share the next one, because the pending one may have an older revision.
    /// </summary>
    private async Task ServeProgressRequestsAsync()
    {
        try
        {
            int pending = 1;
            while (pending > 0)
            {
                await SendProgressAsync();
                pending = Interlocked.Add(ref _progressRequests, -pending);
            }
        }
        catch (Exception failure)
        {
            Fail(failure);
        }
    }

    /// <summary>
    /// Sends a progress notification. A progress notification tells the client that every watch on the stream has sent
    /// all changes up to the given revision.
    /// </summary>
    private async Task SendProgressAsync()
    {
        // Read only once, because the watches of a busy node may never be at the newest revision.
        long requested = await ReadRevisionAsync();

        // Wait until no watch is behind that revision. Each round checks under the lock, and then sleeps until a batch
        // was sent or the hub has dispatched changes.
        long revision = requested;
        EtcdWatcher? behind = null;
        while (true)
        {
            _caughtUp.Reset();
            await _sendLock.AcquireAsync(_end.Token);
            try
            {
                _end.Token.ThrowIfCancellationRequested();
                if (_watches.Count > 0)
                {
                    _owner.Hub.WakeAfterDispatch(_caughtUp);
                }

                // With many watches, only the one that was behind is checked until it has caught up.
                if (behind is null || behind.IsEnded || behind.Stream.IsHandled(revision))
                {
                    // Clients resume after the revision of a notification. A revision below a watch's start or last
                    // event would make them repeat events.
                    revision = _watches.Values.Aggregate(Math.Max(requested, _sentRevision), (highest, watch) =>
                        Math.Max(highest, watch.StartRevision)
                    );
                    behind = _watches.Values.FirstOrDefault(watch => !watch.Stream.IsHandled(revision));
                }

                if (behind is null)
                {
                    _notifiedRevision = revision;
                    await _responses.WriteWholeAsync(
                        new WatchResponse { Header = _host.HeaderAt(revision), WatchId = NoWatch },
                        _end.Token
                    );
                    return;
                }
            }
            finally
            {
                _sendLock.Release();
            }

            await _caughtUp.WaitAsync(_end.Token);
        }
    }

    /// <summary>
    /// Reads the store's revision, and retries until that succeeds. The read is linearizable while there is a leader,
    /// because the client may know of writes that this node has not applied yet.
    /// </summary>
    private async Task<long> ReadRevisionAsync()
    {
        while (true)
        {
            ReadOutcome read = await _store.ReadAsync(
                _call.Service with
                {
                    Audit = null,
                },
                new ReadConstraints(IsStale: IsLeaderless)
            );
            if (read.View is { } view)
            {
                return view.Revision;
            }

            await _host.DelayAsync(WatchHub.RetryMs, _end.Token);
        }
    }

    /// <summary>Ends the watch that a response names, if its id is in use.</summary>
    /// <param name="last">The watch's last response, without a header.</param>
    private void End(WatchBatch batch, WatchResponse last)
    {
        if (!_watches.Remove(last.WatchId, out EtcdWatcher? watch) && !_compacted.Remove(last.WatchId))
        {
            return;
        }

        if (watch is { IsCatchingUp: true })
        {
            watch.IsEnded = true;
            _ending.Add(watch);
            _interrupt.Cancel();
        }
        else if (watch is not null)
        {
            Close(watch);
        }

        if (last.CompactRevision != 0)
        {
            ReserveCompactedId(last.WatchId);
        }

        batch.Add(last with { Header = _host.Header() });
    }

    private void Close(EtcdWatcher watch)
    {
        watch.IsEnded = true;
        watch.Unsent = null;
        watch.Stream.Dispose();
        if (watch.Progress is { } progress)
        {
            _service.Progress.Unsubscribe(progress);
        }
    }

    /// <summary>Fills a batch and sends it, both under the lock.</summary>
    private async ValueTask SendAsync(Action<WatchBatch> fill)
    {
        await _sendLock.AcquireAsync(_end.Token);
        try
        {
            _end.Token.ThrowIfCancellationRequested();
            WatchBatch batch = new();
            fill(batch);
            _sentRevision = Math.Max(_sentRevision, batch.Revision);
            await batch.SendAsync(_responses, _end.Token);
            _caughtUp.Wake();
        }
        catch (Exception failure)
        {
            // The next holder of the lock must not continue after responses that were lost.
            Fail(failure);
            throw;
        }
        finally
        {
            _sendLock.Release();
        }
    }
}
