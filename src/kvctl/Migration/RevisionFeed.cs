using System.Threading.Channels;
using Grpc.Core;
using RaftStore.Etcd;

namespace RaftStore.Kvctl.Migration;

/// <summary>The revisions of a watch, in order. For one reader.</summary>
internal interface IRevisionFeed : IAsyncDisposable
{
    /// <summary>The next revision; null if none has arrived.</summary>
    /// <exception cref="EtcdException">The watch has failed, and no received revisions are left.</exception>
    RevisionEventBatch? Peek();

    /// <summary>Removes the revision that <see cref="Peek"/> returned.</summary>
    void Pop();

    /// <summary>Waits until <see cref="Peek"/> returns a revision or throws.</summary>
    Task WaitAsync(CancellationToken cancellationToken);

    /// <summary>Tells the feed that the store has reached a revision. The feed then reports progress up to that revision, even if no watched key has
    /// changed.</summary>
    void Expect(long revision);
}

/// <summary>Watches a range in the background. The feed resumes on the next endpoint if its watch breaks, or stalls before reaching an expected
/// revision.</summary>
internal sealed class RevisionFeed : IRevisionFeed
{
    /// <summary>The queue size at which the watch pauses. A full queue holds enough changes for the consumer's next few transactions.</summary>
    private const long MaxQueuedBytes = 4 << 20;

    /// <summary>The memory that a queued revision needs besides its events, in bytes.</summary>
    private const int RevisionBytes = 128;

    /// <summary>How often the feed asks for progress while it is behind an expected revision.</summary>
    private static readonly TimeSpan ProgressPeriod = TimeSpan.FromMilliseconds(200);

    private readonly Channel<RevisionEventBatch> _revisions = Channel.CreateUnbounded<RevisionEventBatch>();
    private readonly CancellationTokenSource _end = new();
    private readonly SemaphoreSlim _popped = new(0);
    private readonly EtcdClient _store;
    private readonly EtcdKeyRange _range;
    private readonly RevisionAssembler _assembler;
    private readonly Task _watching;
    private volatile EtcdException? _failure;
    private volatile bool _hasResponded;
    private long _queuedBytes;
    private long _expected;
    private long _heardAtMs;

    public RevisionFeed(EtcdClient store, EtcdKeyRange range, RevisionAssembler assembler)
    {
        (_store, _range, _assembler) = (store, range, assembler);
        _watching = Task.Run(WatchAsync);
    }

    private bool IsFull => Volatile.Read(ref _queuedBytes) > MaxQueuedBytes;

    /// <inheritdoc/>
    public RevisionEventBatch? Peek()
    {
        EtcdException? failure = _failure;
        return _revisions.Reader.TryPeek(out RevisionEventBatch? next) || failure is null ? next : throw failure;
    }

    /// <inheritdoc/>
    public void Pop()
    {
        if (_revisions.Reader.TryRead(out RevisionEventBatch? taken))
        {
            Interlocked.Add(ref _queuedBytes, -RevisionBytes - taken.Bytes);
        }

        if (_popped.CurrentCount == 0)
        {
            _popped.Release();
        }
    }

    /// <inheritdoc/>
    public async Task WaitAsync(CancellationToken cancellationToken) => await _revisions.Reader.WaitToReadAsync(cancellationToken);

    /// <inheritdoc/>
    public void Expect(long revision) => Volatile.Write(ref _expected, revision);

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        await _end.CancelAsync();
#pragma warning disable VSTHRD003 // This object started it.
        await _watching.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
#pragma warning restore VSTHRD003
        _end.Dispose();
        _popped.Dispose();
    }

    private async Task WatchAsync()
    {
        try
        {
            while (await _store.StreamAsync<WatchRequest, WatchResponse, bool>(EtcdMethods.Watch, ReadAsync, _end.Token))
            {
                _store.FailOver();
                await Task.Delay(ProgressPeriod, _end.Token);
            }
        }
        catch (Exception e) when (!_end.IsCancellationRequested)
        {
            _failure = e as EtcdException ?? new EtcdException($"the watch at {_store.Name} failed: {e.Message}", StatusCode.Unavailable);
        }
        finally
        {
            _revisions.Writer.Complete();
        }
    }

    /// <returns>True if the watch must be opened again.</returns>
    private async Task<bool> ReadAsync(AsyncDuplexStreamingCall<WatchRequest, WatchResponse> call)
    {
        (_hasResponded, _heardAtMs) = (false, Environment.TickCount64);
        using var broken = CancellationTokenSource.CreateLinkedTokenSource(_end.Token);
        Task monitoring = MonitorAsync(call.RequestStream, broken);
        try
        {
            WatchCreateRequest create = new() { Key = _range.Key, RangeEnd = _range.End, StartRevision = _assembler.Restart(), Fragment = true };
            await call.RequestStream.WriteAsync(new WatchRequest { CreateRequest = create with { PrevKv = _assembler.WantsPrevious } }, broken.Token);
            while (await call.ResponseStream.MoveNext(broken.Token))
            {
                if (!await AcceptAsync(call.ResponseStream.Current))
                {
                    return false;
                }
            }
        }
        catch (RpcException e) when (_hasResponded && e.StatusCode != StatusCode.Unauthenticated)
        {
            // The watch was working before it broke, so reopen it without counting a failed attempt.
        }
        finally
        {
            await broken.CancelAsync();
            await monitoring.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        return true;
    }

    /// <returns>False if the store has compacted the revisions that the watch needs next.</returns>
    private async Task<bool> AcceptAsync(WatchResponse response)
    {
        _store.CheckCluster(response.Header);
        if (response is { Canceled: true, CompactRevision: 0 })
        {
            // The watch's cancel reason is the text of a gRPC error. After an Unauthenticated error, the client logs in again.
            string reason = response.CancelReason ?? "";
            bool Is(StatusCode code) => reason.Contains(code.ToString());
            throw Is(StatusCode.Unauthenticated) ? new RpcException(new Status(StatusCode.Unauthenticated, reason)) : new EtcdException(
                $"{_store.Name} ended the watch: {reason}", Is(StatusCode.PermissionDenied) ? StatusCode.PermissionDenied : StatusCode.Cancelled);
        }

        foreach (RevisionEventBatch revision in _assembler.Add(response))
        {
            Interlocked.Add(ref _queuedBytes, RevisionBytes + revision.Bytes);
            await _revisions.Writer.WriteAsync(revision, _end.Token);
        }

        _hasResponded = true;
        Volatile.Write(ref _heardAtMs, Environment.TickCount64);
        while (IsFull)
        {
            await _popped.WaitAsync(_end.Token);
        }

        return response.CompactRevision == 0;
    }

    /// <summary>Requests progress notifications until the feed reaches the expected revision. Cancels the watch if the member stops responding, for example
    /// because it has lost its quorum.</summary>
    private async Task MonitorAsync(IClientStreamWriter<WatchRequest> requests, CancellationTokenSource broken)
    {
        using PeriodicTimer ticks = new(ProgressPeriod);
        while (await ticks.WaitForNextTickAsync(broken.Token))
        {
            if (_hasResponded && (IsFull || _assembler.Revision >= Volatile.Read(ref _expected)))
            {
                Volatile.Write(ref _heardAtMs, Environment.TickCount64);
            }
            else if (Environment.TickCount64 - Volatile.Read(ref _heardAtMs) > _store.Timeout.TotalMilliseconds)
            {
                await broken.CancelAsync();
            }
            else if (_hasResponded)
            {
                await requests.WriteAsync(new WatchRequest { ProgressRequest = new WatchProgressRequest() }, broken.Token);
            }
        }
    }
}
