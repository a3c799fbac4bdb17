using System.Runtime.ExceptionServices;
using Grpc.Core;
using RaftStore.Etcd;
using RaftStore.Node.Watches;
using RaftStore.Services.Errors;
using RaftStore.Services.Keys;
using RaftStore.Services.Watches;
using AsyncExclusiveLock = DotNext.Threading.AsyncExclusiveLock;

namespace RaftStore.Services.Etcd;

/// <summary>One gRPC stream of watches. Each watch reads its changes in its own task; a lock serializes their responses.</summary>
internal sealed class WatchSession(
    ReplicaHost host, KvService store, WatchService watches, ServerSettings settings, WatchCall call, IServerStreamWriter<WatchResponse> responses)
    : IAsyncDisposable
{
    /// <summary>The watch id in responses that concern either no watch or all watches.</summary>
    private const long NoWatch = -1;

    /// <summary>The memory limit for past changes in one response, in bytes. A response may exceed this memory limit if it contains only one
    /// revision.</summary>
    private const long MaxHistoryBytes = 32 << 20;

    /// <summary>How long a new watch waits for this node to catch up, in milliseconds.</summary>
    private const int ConfirmTimeoutMs = 2000;

    /// <summary>The maximum number of ids to remember for watches that a compaction has ended. Some clients never cancel a compacted watch.</summary>
    private const int MaxCompacted = 10_000;

    /// <summary>The polling delay grows by this factor, so that polling adds about an eighth to the time that a progress request waits.</summary>
    private const double ProgressBackoff = 1.125;

    /// <summary>How long the stream of an unauthenticated client stays open. An unauthenticated client cannot create watches.</summary>
    private static readonly TimeSpan UnauthenticatedLifetime = TimeSpan.FromSeconds(8);

    private static readonly TimeSpan LongTime = TimeSpan.FromHours(1);

    /// <summary>The initial polling delay while a progress request waits for all changes to be sent.</summary>
    private static readonly TimeSpan ProgressDelay = TimeSpan.FromMilliseconds(5);

    private static readonly TimeSpan MaxProgressDelay = TimeSpan.FromSeconds(1);

    private readonly CancellationTokenSource _end = CancellationTokenSource.CreateLinkedTokenSource(call.Cancelled);

    /// <summary>Guards the response stream and the set of watches.</summary>
    private readonly AsyncExclusiveLock _sendLock = new();

    /// <inheritdoc cref="WatchStream.Turn"/>
    private readonly AsyncExclusiveLock _turn = new();

    private readonly Dictionary<long, EtcdWatcher> _watches = [];

    /// <summary>As in etcd, a watch that was ended by a compaction keeps its id until the client cancels the watch.</summary>
    private readonly HashSet<long> _compacted = [];

    private readonly List<Task> _tasks = [];
    private long _nextId;
    private int _progressRequests;

    /// <summary>The highest revision from which the client may resume one of its watches.</summary>
    private long _sentRevision;

    /// <summary>The revision of the latest progress notification for all watches.</summary>
    private long _notifiedRevision;
    private volatile ExceptionDispatchInfo? _failure;

    /// <summary>The open watches, for the simulator's checks. Not thread-safe.</summary>
    internal IReadOnlyCollection<EtcdWatcher> Watches => _watches.Values;

    private bool IsLeaderless => host.StartedReplica.Status.IsLeaderless;

    /// <summary>Handles the client's requests until it disconnects.</summary>
    /// <exception cref="RpcException">This node cannot serve the stream any more.</exception>
    public async Task RunAsync(IAsyncStreamReader<WatchRequest> requests)
    {
        if (call.Service.Caller.Refusal is { } unauthenticated)
        {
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
        await Task.WhenAll(_tasks).SuppressThrowing();

        // The locks have no waiters left, and hold no resource. Disposing of one formats a stack trace, which costs more than the rest of a stream.
        _end.Dispose();
    }

    private async Task EndLaterAsync()
    {
        await Task.Delay(UnauthenticatedLifetime, host.Time, _end.Token);
        _end.Cancel();
    }

    private async Task ServeAsync(IAsyncStreamReader<WatchRequest> requests)
    {
        while (await requests.MoveNext(_end.Token))
        {
            if (_tasks.Count > 2 * _watches.Count)
            {
                _tasks.RemoveAll(task => task.IsCompletedSuccessfully);
            }

            WatchRequest request = requests.Current;
            if (request.CreateRequest is { } create)
            {
                await CreateAsync(create);
            }
            else if (request.CancelRequest is { } cancel)
            {
                await EndAsync(cancel.WatchId, new WatchResponse { WatchId = cancel.WatchId, Canceled = true });
            }
            else if (request.ProgressRequest is not null && call.Service.Caller.Refusal is null && Interlocked.Increment(ref _progressRequests) == 1)
            {
                _tasks.Add(ServeProgressRequestsAsync());
            }
        }

        // The client has half-closed the stream, and keeps reading.
        await host.DelayAsync(Timeout.Infinite, _end.Token).SuppressThrowing();
    }

    private async Task CreateAsync(WatchCreateRequest request)
    {
        WatchQuery? query = EtcdWatcher.ToQuery(request);
        string? refusal = request.StartRevision < 0 ? EtcdErrors.Compacted().Status.Detail
            : call.Service.Caller.Refusal is { } unauthenticated ? ReasonOf(EtcdErrors.Of(unauthenticated))
            : query is null ? "mvcc: watcher range is empty" : null;
        (WatchStream? stream, Problem? problem) = (null, null);
        try
        {
            (stream, problem) = refusal is null ? await OpenAsync(query!, request.StartRevision) : default;
            refusal ??= problem?.Type == ProblemType.Unauthenticated ? ReasonOf(EtcdErrors.Of(problem)) : null;
            refusal ??= problem?.Type == ProblemType.Overloaded ? $"{ReasonOf(EtcdErrors.Of(problem))}: {problem.Detail}" : null;
        }
        catch (AccessDeniedException denied)
        {
            refusal = ReasonOf(EtcdErrors.Of(denied));
        }

        if (refusal is not null)
        {
            // The other watches of the stream continue.
            await SendAsync(Refusal(refusal));
            return;
        }

        if (problem is not null && problem.Type != ProblemType.Compacted)
        {
            throw EtcdErrors.Of(problem);
        }

        try
        {
            await AddAsync(request, stream);
        }
        catch (Exception)
        {
            stream?.Dispose();
            throw;
        }
    }

    /// <summary>Opens a watch. By default, the watch starts after all acknowledged writes. If no quorum is reachable, the watch starts at this node's local
    /// revision, as in etcd.</summary>
    private async Task<(WatchStream?, Problem?)> OpenAsync(WatchQuery query, long startRevision)
    {
        long after = startRevision - 1;
        if (startRevision == 0)
        {
            if (!IsLeaderless)
            {
                await host.StartedReplica.ConfirmReadAsync(host.Clock.NowMs + ConfirmTimeoutMs);
            }

            after = host.Header().Revision;
        }

        return await watches.WatchAsync(call.Service, query, after);
    }

    /// <summary>Formats an error as Go's gRPC library does. jetcd relies on this format to detect an invalid token and log in again.</summary>
    private static string ReasonOf(RpcException error) => $"rpc error: code = {error.StatusCode} desc = {error.Status.Detail}";

    /// <summary>Assigns a watch its id, confirms it to the client, and starts sending its events.</summary>
    /// <param name="stream">The source of the watch's events; null if the watch's start revision has been compacted. If this method throws, the caller must
    /// dispose of the <see cref="WatchStream"/>.</param>
    private async Task AddAsync(WatchCreateRequest request, WatchStream? stream)
    {
        await _sendLock.AcquireAsync(_end.Token);
        try
        {
            if (request.WatchId != 0 && IsInUse(request.WatchId))
            {
                await responses.WriteAsync(Refusal("mvcc: duplicate watch ID provided on the WatchStream"), _end.Token);
                stream?.Dispose();
                return;
            }

            long id = request.WatchId != 0 ? request.WatchId : FreeId();
            ResponseHeader header = request.StartRevision == 0 && stream is not null ? host.HeaderAt(stream.Revision) : host.Header();
            _sentRevision = Math.Max(_sentRevision, header.Revision);
            await responses.WriteAsync(new WatchResponse { Header = header, WatchId = id, Created = true }, _end.Token);
            if (stream is null)
            {
                KeepId(id);
                long watchable = host.StartedReplica.View!.WatchableRevision;
                await responses.WriteAsync(new WatchResponse { Header = header, WatchId = id, Canceled = true, CompactRevision = watchable }, _end.Token);
                return;
            }

            // When a watch starts at a past revision, etcd's clients expect all the past changes in one response.
            stream.PieceBytes = MaxHistoryBytes;
            stream.NeedsLeader = false;
            stream.MemoryOwner = call.MemoryOwner;
            stream.Turn = _turn;
            EtcdWatcher watch = new(id, request, stream, header.Revision, _end.Token);
            _watches.Add(id, watch);
            _tasks.Add(FollowAsync(watch));
        }
        finally
        {
            _sendLock.Release();
        }
    }

    private bool IsInUse(long id) => _watches.ContainsKey(id) || _compacted.Contains(id);

    private void KeepId(long id)
    {
        if (_compacted.Count < MaxCompacted)
        {
            _compacted.Add(id);
        }
    }

    private long FreeId()
    {
        while (IsInUse(_nextId))
        {
            _nextId++;
        }

        return _nextId++;
    }

    private WatchResponse Refusal(string reason) =>
        new() { Header = host.Header(), WatchId = NoWatch, Created = true, Canceled = true, CancelReason = reason };

    private async Task FollowAsync(EtcdWatcher watch)
    {
        try
        {
            List<WatchMessage> messages = watch.Unsent;
            TimeSpan timeout = watch.Request.ProgressNotify ? TimeSpan.FromMilliseconds(settings.EtcdProgressMs) : LongTime;
            while (watch.Stream.ResumeAt == 0)
            {
                messages.Clear();
                await watch.Stream.ReadAsync(messages, timeout, watch.Ended);
                long revision = watch.Stream.Revision;
                if (messages.Count > 0)
                {
                    foreach ((WatchResponse response, long last) in watch.ToResponses(messages, isEncoded: call.IsGrpc))
                    {
                        // The watch's permit covers the response. If it waited for a second one here, two watches could wait for each other.
                        await SendAsync(response with { Header = host.HeaderAt(last) }, watch);
                    }
                }
                else if (watch.Stream.IsStalled)
                {
                    throw EtcdErrors.Stalled();
                }
                else if (watch.Request.ProgressNotify && watch.Stream.ResumeAt == 0 && revision >= watch.Request.StartRevision)
                {
                    await SendAsync(new WatchResponse { Header = host.HeaderAt(revision), WatchId = watch.Id }, watch);
                }
            }

            await EndAsync(watch.Id, new WatchResponse { WatchId = watch.Id, Canceled = true, CompactRevision = watch.Stream.ResumeAt });
        }
        catch (AccessDeniedException denied)
        {
            await EndAsync(watch.Id, new WatchResponse { WatchId = watch.Id, Canceled = true, CancelReason = ReasonOf(EtcdErrors.Of(denied)) });
        }
        catch (OperationCanceledException) when (watch.Ended.IsCancellationRequested)
        {
            // The client has ended the watch, or the whole stream.
        }
        catch (Exception failure)
        {
            // End the stream, or the client would mistake the lack of events for a lack of changes.
            _failure = ExceptionDispatchInfo.Capture(failure);
            _end.Cancel();
        }
        finally
        {
            watch.Dispose();
        }
    }

    /// <summary>Requests that arrive while a notification is pending share the next one, because the pending one may have an older revision.</summary>
    private async Task ServeProgressRequestsAsync()
    {
        for (int count = 1; count > 0; count = Interlocked.Add(ref _progressRequests, -count))
        {
            await SendProgressAsync();
        }
    }

    /// <summary>Sends a progress notification. A progress notification tells the client that every watch on the stream has sent all changes up to the given
    /// revision.</summary>
    private async Task SendProgressAsync()
    {
        // Poll with exponential backoff, because a watch that starts at a future revision can delay the notification for a long time.
        TimeSpan pause = ProgressDelay;
        long? requested = null;
        for (bool isSent = false; !isSent; pause = pause < MaxProgressDelay ? pause * ProgressBackoff : pause)
        {
            await Task.Delay(pause, host.Time, _end.Token);

            // The read is linearizable while there is a leader, because the client may know of writes that this node has not applied yet. Read only once,
            // because the watches of a busy node may never be at the newest revision.
            requested ??= (await store.ReadAsync(call.Service, new ReadConstraints(IsStale: IsLeaderless))).View?.Revision;
            if (requested is not { } revision)
            {
                continue;
            }

            await _sendLock.AcquireAsync(_end.Token);
            try
            {
                // Clients resume after the revision of a notification. A revision below a watch's start or last event would make them repeat events.
                revision = _watches.Values.Aggregate(Math.Max(revision, _sentRevision), (highest, watch) => Math.Max(highest, watch.Request.StartRevision));
                isSent = _watches.Values.All(watch => watch.Stream.IsHandled(revision));
                if (isSent)
                {
                    _notifiedRevision = revision;
                    await responses.WriteAsync(new WatchResponse { Header = host.HeaderAt(revision), WatchId = NoWatch }, _end.Token);
                }
            }
            finally
            {
                _sendLock.Release();
            }
        }
    }

    private async Task EndAsync(long id, WatchResponse last)
    {
        await _sendLock.AcquireAsync(_end.Token);
        try
        {
            if (_watches.Remove(id, out EtcdWatcher? watch) || _compacted.Remove(id))
            {
                watch?.End();
                if (last.CompactRevision != 0)
                {
                    KeepId(id);
                }

                await responses.WriteAsync(last with { Header = host.Header() }, _end.Token);
            }
        }
        finally
        {
            _sendLock.Release();
        }
    }

    /// <summary>Sends a response under the lock.</summary>
    /// <param name="watch">The watch that the response belongs to. If the watch has ended, nothing is sent.</param>
    private async Task SendAsync(WatchResponse response, EtcdWatcher? watch = null)
    {
        await _sendLock.AcquireAsync(watch?.Ended ?? _end.Token);
        try
        {
            watch?.Ended.ThrowIfCancellationRequested();
            if (watch is not null && response is { Events: null, EncodedEvents: null } && response.Header!.Revision < _notifiedRevision)
            {
                // A newer notification has overtaken this one, and a client's revision must not go back.
                return;
            }

            _sentRevision = Math.Max(_sentRevision, response.Header!.Revision);
            await responses.WriteAsync(response, _end.Token);
        }
        finally
        {
            _sendLock.Release();
        }
    }
}
