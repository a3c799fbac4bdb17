using System.Runtime.CompilerServices;
using Grpc.Core;
using RaftStore.Etcd;
using RaftStore.Kvctl.Migration;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.Mirroring;

/// <summary>The options of a mirror.</summary>
/// <param name="Owner">An id that no other mirror process has.</param>
/// <param name="AllowsSplit">True to use several transactions if the changes do not fit into one. If changes are split across transactions, the destination is
/// an incomplete copy until the mirror has caught up.</param>
internal sealed record MirrorOptions(string Owner, bool AllowsSplit)
{
    /// <summary>Revisions are merged into transactions of up to this many bytes. Larger transactions would delay other writes to the destination
    /// cluster.</summary>
    public long BatchBytes { get; init; } = 2 * KeyPager.PageBytes;

    /// <summary>The maximum size of a transaction, in bytes. A transaction must fit into one log entry.</summary>
    public long MaxTransactionBytes { get; init; } = Kv.HardLimits.MaxValueBytes;

    public TimeProvider Clock { get; init; } = TimeProvider.System;

    /// <summary>Receives messages for the operator.</summary>
    public Action<string> Note { get; init; } = _ => { };
}

/// <summary>Continuously replicates a prefix to another cluster (ADR 36). Invariant: the keys before the checkpoint's cursor equal the source's keys at the
/// checkpoint's revision. Once the copy is complete, the checkpoint has no cursor, and the whole prefix equals the source at the checkpoint's
/// revision.</summary>
/// <remarks>After any error, the mirror discards its in-memory state and resumes from the stored checkpoint, as it does after a crash.</remarks>
internal sealed class PrefixMirror(MirroredPrefix source, MirrorDestination destination, MirrorOptions options) : IAsyncDisposable
{
    /// <summary>The advice that error messages give when the source and the destination have diverged.</summary>
    public const string ChooseASide =
        "To keep the destination's keys, run kvctl mirror promote without a source. To replace them with the source's, run kvctl mirror reset";

    private const string RaiseTheLimits = "Give the destination the source's limits, such as valueBytesMax, with kvctl settings";

    /// <summary>The interval between probes of the source's revision. If the prefix is idle, the checkpoint is written once per probe interval.</summary>
    private const long ProbePeriodMs = 1000;

    /// <summary>The maximum number of queued probes (readings of the source's revision, used to compute the lag). If the queue is full, new readings are
    /// dropped, so the reported lag may be too high but never too low.</summary>
    private const int MaxProbes = 3600;

    /// <summary>How often to compare the protection of both clusters. An operator may turn authentication on or off at any time.</summary>
    private const long ProtectionPeriodMs = 60_000;

    private static readonly TimeSpan IdleWait = TimeSpan.FromMilliseconds(250);

    /// <summary>The pause after an error. While the mirror pauses, another command has time to update the checkpoint
    /// (<see cref="MirrorDestination.UpdateAsync"/>), even from another region.</summary>
    private static readonly TimeSpan RetryDelay = TimeSpan.FromSeconds(1);

    private readonly KeyPager _pager = new(source.Store);
    private readonly Queue<SourceRevisionSample> _probes = [];

    /// <summary>The destination revisions that this process wrote and that <see cref="AuditAsync"/> has not checked yet.</summary>
    private readonly Queue<long> _written = [];

    private readonly MirroredLeases _leases = new(source, destination);

    private IRevisionFeed? _changes;
    private IRevisionFeed? _audit;
    private Task<SourceRevisionSample>? _probing;
    private volatile SourceRevisionSample _probe = new(0, 0);
    private volatile MirrorCheckpoint _checkpoint = MirrorCheckpoint.None;
    private bool _isOwner;

    /// <summary>True if the audit's changes include the previous versions. They double its traffic, so they are requested only when needed.</summary>
    private bool _auditsPrevious;
    private Protections _sourceProtections;
    private long _protectionCheckedAtMs;
    private List<string> _warnings = [];

    /// <summary>The last source revision processed. The stored checkpoint may have an older revision, because revisions that change no copied key need not be
    /// written.</summary>
    private long _revision;
    private long _auditedRevision;

    /// <summary>The stored checkpoint, updated with the source revision from the latest probe. Thread-safe.</summary>
    public MirrorCheckpoint Status => (_checkpoint, _probe) is var (stored, probe) && probe.AtMs > stored.ProbedAtMs
        ? stored with { SourceRevision = probe.Revision, ProbedAtMs = probe.AtMs } : stored;

    /// <summary>True if this mirror no longer owns the checkpoint, because of another mirror, a promotion or a reset.</summary>
    public bool IsFenced => _isOwner && _checkpoint.Owner != options.Owner;

    private long NowMs => options.Clock.GetUtcNow().ToUnixTimeMilliseconds();

    /// <summary>True if a retry may succeed without any action by the operator.</summary>
    public static bool IsTransient(EtcdException failure) =>
        failure is { IsDenied: false, IsWrongCluster: false, Code: not (StatusCode.InvalidArgument or StatusCode.Unimplemented) };

    /// <summary>Mirrors until cancellation. Once the prefix has a checkpoint, the mirror retries after outages, overload and quota errors.</summary>
    /// <exception cref="MirrorException">An error needs the operator's attention, or this mirror no longer owns the checkpoint.</exception>
    /// <exception cref="EtcdException">A store returned an error that is not retried.</exception>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        (string, long) reported = default;
        while (true)
        {
            try
            {
                if (!await StepAsync(cancellationToken))
                {
                    using var idle = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
                    idle.CancelAfter(IdleWait);
                    await _changes!.WaitAsync(idle.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                }

                cancellationToken.ThrowIfCancellationRequested();
            }
            catch (EtcdException e) when (IsTransient(e) && (_checkpoint.ModRevision != 0 || e.Code == StatusCode.Aborted))
            {
                if (e.Code != StatusCode.Aborted && reported != (e.Message, _checkpoint.ModRevision))
                {
                    string advice = e.Code == StatusCode.ResourceExhausted ? " (if a quota is full, raise it; do not delete keys of the copy)" : "";
                    options.Note($"retrying{advice}: {e.Message}");
                    reported = (e.Message, _checkpoint.ModRevision);
                }

                await Task.Delay(RetryDelay, options.Clock, cancellationToken);
            }
        }
    }

    /// <summary>Keeps <see cref="Status"/> current while a long step, such as a comparison, delays the regular probes. Runs until cancellation.</summary>
    public async Task RefreshStatusAsync(CancellationToken cancellationToken)
    {
        using PeriodicTimer ticks = new(TimeSpan.FromMilliseconds(ProbePeriodMs), options.Clock);
        while (await ticks.WaitForNextTickAsync(cancellationToken))
        {
            try
            {
                long startMs = NowMs;
                if (_changes is not null && startMs - _probe.AtMs > 2 * ProbePeriodMs)
                {
                    _probe = new SourceRevisionSample((await source.ProbeAsync(cancellationToken)).Revision, startMs);
                }
            }
            catch (EtcdException)
            {
                // Ignore a failed probe here. The status shows the age of the last successful probe, and StepAsync reports the failure.
            }
        }
    }

    /// <summary>Runs one step of the mirror, such as applying a batch or copying a page. A step never waits for new changes in the source.</summary>
    /// <returns>False if the mirror had no work to do.</returns>
    public async Task<bool> StepAsync(CancellationToken cancellationToken)
    {
        try
        {
            if (_changes is not null)
            {
                return await AdvanceAsync(_changes, cancellationToken);
            }

            await LoadAsync(cancellationToken);
            return true;
        }
        catch
        {
            await DisposeAsync();
            throw;
        }
    }

    /// <summary>Ends the watches. The mirror's next step starts again from the stored checkpoint.</summary>
    public async ValueTask DisposeAsync()
    {
        await (_changes?.DisposeAsync() ?? default);
        await (_audit?.DisposeAsync() ?? default);
        (_changes, _audit, _probing) = (null, null, null);
        _probes.Clear();
        _written.Clear();
    }

    /// <summary>Reads the checkpoint, makes this mirror its owner, and starts the watches.</summary>
    private async Task LoadAsync(CancellationToken cancellationToken)
    {
        (MirrorCheckpoint stored, ResponseHeader here) = await destination.ReadAsync(revision: 0, cancellationToken);
        _checkpoint = stored;
        CheckOwnership(stored);
        long startMs = NowMs;
        ResponseHeader there = await source.ProbeAsync(cancellationToken);
        CheckSource(stored, there, here);

        // Look for foreign writes by listing the keys. Unlike AuditAsync, a listing works even if the destination's history was compacted.
        RangeRequest newer = destination.Range.ToRequest(keysOnly: true) with { Revision = here.Revision, MinModRevision = stored.ModRevision + 1 };
        bool mayOverwrite = stored is { State: MirrorState.Reset, ModRevision: not 0 };
        if (!mayOverwrite && await destination.ListAsync(newer, cancellationToken).FirstOrDefaultAsync(cancellationToken) is { } foreign)
        {
            throw stored.ModRevision != 0 ? await StopAtAsync(foreign, cancellationToken) : new MirrorException(
                $"{destination.Store.Name} already has keys with this prefix, such as '{TerminalEscaper.Line(foreign.Key.Span)}'. "
                + "To replace them with the source's, run kvctl mirror reset first", ExitCode.Usage);
        }

        Record(new SourceRevisionSample(there.Revision, startMs));
        if (!_isOwner)
        {
            await CheckProtectionAsync(cancellationToken);
        }

        if (stored.Owner != options.Owner)
        {
            _checkpoint = await destination.UpdateAsync(Claim, cancellationToken);
        }

        (_isOwner, _revision, _auditedRevision) = (true, _checkpoint.Revision, _checkpoint.AuditedRevision);
        _leases.Load(_checkpoint);
        (_audit, _auditsPrevious) = (destination.Watch(after: _auditedRevision, maxBytes: 0), false);
        _changes = source.Watch(after: _revision, options.MaxTransactionBytes);
        _changes.Expect(there.Revision);

        MirrorCheckpoint Claim(MirrorCheckpoint current, long revision)
        {
            CheckOwnership(current);
            CheckSource(current, there with { Revision = long.MaxValue }, here);
            current = current with
            {
                Owner = options.Owner,
                Destination = $"{here.ClusterId:x16}",
                SourceProtections = _sourceProtections,
            };
            return current.State != MirrorState.Reset ? current : StartCopy(current) with
            {
                Source = $"{there.ClusterId:x16}",
                Revision = there.Revision,
                SyncedAtMs = startMs,
                AuditedRevision = mayOverwrite ? revision : here.Revision,
            };
        }
    }

    private void CheckOwnership(MirrorCheckpoint stored)
    {
        if (stored.IsPromoted)
        {
            throw _isOwner
                ? new MirrorException("the destination has been promoted, so this mirror is done", ExitCode.Ok)
                : new MirrorException("the destination has been promoted, and its clients may have changed the keys. Check the direction. "
                    + "To replace the destination's keys with the source's, run kvctl mirror reset");
        }

        if (IsFenced)
        {
            throw new MirrorException(stored.Owner is null ? "the checkpoint was reset or deleted, so this mirror stops" : "another mirror has taken over");
        }

        if (stored.ForeignWrite is { } write)
        {
            throw new MirrorException($"{write}. {ChooseASide}");
        }
    }

    private void CheckSource(MirrorCheckpoint stored, ResponseHeader there, ResponseHeader here)
    {
        if (there.ClusterId == here.ClusterId)
        {
            throw new MirrorException(
                $"{source.Store.Name} and {destination.Store.Name} are the same cluster; name the destination with --endpoints or --context", ExitCode.Usage);
        }

        MirrorStatus.CheckSource(stored, there);
    }

    /// <summary>Warns if the copy is less protected than the source, and again if that changes.</summary>
    private async Task CheckProtectionAsync(CancellationToken cancellationToken)
    {
        _protectionCheckedAtMs = NowMs;
        _sourceProtections = await ProtectionCheck.ReadAsync(source.Store, cancellationToken);
        List<string> warnings = await ProtectionCheck.WarningsAsync(_sourceProtections, destination.Store, cancellationToken);
        foreach (string warning in warnings.Except(_warnings))
        {
            options.Note($"{warning}. A mirror copies only keys, not users, roles or settings");
        }

        _warnings = warnings;
    }

    /// <summary>Does the periodic work that can wait if a cluster fails. The changes that have arrived must be applied even if the source is lost.</summary>
    private async Task MaintainAsync(CancellationToken cancellationToken)
    {
        try
        {
            if (Math.Abs(NowMs - _protectionCheckedAtMs) >= ProtectionPeriodMs)
            {
                await CheckProtectionAsync(cancellationToken);
            }

            // An unchanged checkpoint fits even into a destination that the placeholders have filled.
            await _leases.SweepAsync(NowMs, () => WriteAsync(_checkpoint, [], cancellationToken), cancellationToken);
        }
        catch (EtcdException e) when (IsTransient(e) && e.Code != StatusCode.Aborted)
        {
            // The next probe or write reports a failure that lasts.
        }
    }

    private async Task<bool> AdvanceAsync(IRevisionFeed changes, CancellationToken cancellationToken)
    {
        await ProbeAsync(changes, cancellationToken);
        if (!await AuditAsync(_audit!, cancellationToken))
        {
            // Resynchronize with the source as of the last mirrored revision, not as of its current revision. The watch delivers the newer changes later,
            // because they might not fit into the resynchronization's single transaction.
            await ResyncAsync(_revision, "the destination's history was compacted", hasLostAudit: true, cancellationToken);
            return true;
        }

        await MaintainAsync(cancellationToken);
        if (changes.Peek() is { IsIncomplete: true } gap)
        {
            string reason = gap.Events.Count > 0 ? $"revision {gap.Number} is too large" : $"the source cannot replay the changes after revision {_revision}";
            await ResyncAsync(gap.Number, reason, hasLostAudit: false, cancellationToken);
            return true;
        }

        (Dictionary<ReadOnlyMemory<byte>, Event> batch, long last, bool isFull) = TakeBatch(changes);
        if (batch.Count > 0)
        {
            await ApplyAsync(batch.Values, last, cancellationToken);
        }
        else
        {
            _revision = last;
        }

        // Pending changes take priority over copying, because the source may compact them.
        if (_checkpoint.Cursor is { } cursor && !isFull && _changes == changes && await TryCopyPageAsync(cursor, cancellationToken))
        {
            return true;
        }

        if (_probes.TryPeek(out SourceRevisionSample? reached) && reached.Revision <= _revision)
        {
            await CommitAsync(_checkpoint with { Revision = _revision }, [], cancellationToken);
        }

        return batch.Count > 0 || isFull;
    }

    /// <summary>Merges the next revisions into one batch, with the last change of each key. Skips changes to keys that the initial copy has not reached
    /// yet.</summary>
    private (Dictionary<ReadOnlyMemory<byte>, Event> Batch, long Revision, bool IsFull) TakeBatch(IRevisionFeed changes)
    {
        Dictionary<ReadOnlyMemory<byte>, Event> batch = new(KeyComparer.Instance);
        (long last, long bytes, byte[]? cursor) = (_revision, 0, _checkpoint.Cursor);
        for (; PeekUnlessFailed() is { } next; changes.Pop())
        {
            if (next.IsIncomplete || (bytes > 0 && bytes + next.Bytes > options.BatchBytes))
            {
                return (batch, last, IsFull: true);
            }

            foreach (Event change in next.Events.Where(change => cursor is null || change.Kv!.Key.Span.SequenceCompareTo(cursor) < 0))
            {
                batch[change.Kv!.Key] = change;
            }

            (last, bytes) = (next.Number, bytes + next.Bytes);
        }

        return (batch, last, IsFull: false);

        // If the watch has failed, first apply the revisions that it delivered. The watch's error is thrown in the mirror's next step.
        RevisionEventBatch? PeekUnlessFailed()
        {
            try
            {
                return changes.Peek();
            }
            catch (EtcdException)
            {
                return null;
            }
        }
    }

    private async Task ApplyAsync(IReadOnlyCollection<Event> batch, long revision, CancellationToken cancellationToken)
    {
        Dictionary<long, long> leases = await _leases.MapAsync(batch.Select(change => change.Kv!), cancellationToken);
        List<RequestOp> operations = [.. batch.Select(change => change.Type == EventType.Delete
            ? new RequestOp { RequestDeleteRange = new DeleteRangeRequest { Key = change.Kv!.Key } }
            : KeyDiff.Put(change.Kv!, leases[change.Kv!.Lease]))];
        if (await TryCommitAsync(_checkpoint with { Revision = revision }, operations, cancellationToken) is { } refusal)
        {
            await ResyncAsync(revision, refusal, hasLostAudit: false, cancellationToken);
        }
    }

    /// <summary>Copies the next page of keys, as of the last revision processed. Each page is read at a recent revision, so even a slow copy does not depend on
    /// old revisions that may be compacted.</summary>
    /// <returns>False if the last revision processed has been compacted. If the source has compacted the revision, the watch will either deliver a newer
    /// revision or report that changes are missing.</returns>
    private async Task<bool> TryCopyPageAsync(byte[] cursor, CancellationToken cancellationToken)
    {
        EtcdKeyRange range = source.Range with { Key = cursor };
        RangeResponse page;
        try
        {
            page = await _pager.ReadAsync(range.ToRequest() with { Revision = _revision }, cancellationToken);
        }
        catch (EtcdException e) when (e.Code == StatusCode.OutOfRange)
        {
            return false;
        }

        List<KeyValue> items = page.Kvs ?? [];
        byte[]? end = page.More ? EtcdKeyRange.Successor(items[^1].Key) : null;
        range = end is null ? range : range with { End = end };
        KeyDiff diff = await DiffAsync(new[] { items }.ToAsyncEnumerable(), _revision, range, options.BatchBytes, cancellationToken);
        MirrorCheckpoint next = (diff.Rest ?? end) is { } rest
            ? _checkpoint with { Cursor = rest, KeysLeft = page.Count - items.Count(item => item.Key.Span.SequenceCompareTo(rest) < 0) }
            : _checkpoint with { Cursor = null, KeysLeft = null, State = MirrorState.Following };
        if (await TryCommitAsync(next with { Revision = _revision }, diff.Changes, cancellationToken) is { } refusal)
        {
            throw new MirrorException($"{refusal}. {RaiseTheLimits}");
        }

        return true;
    }

    /// <summary>Recovers from missed changes by comparing both stores and applying all differences in one transaction. If the differences do not fit into one
    /// transaction and splitting is allowed, the mirror copies the prefix again.</summary>
    /// <param name="revision">The source's revision to continue from. If the source does not have the requested revision, its current revision is used.</param>
    /// <param name="hasLostAudit">True if the search for writes that no mirror made must restart at the destination's current revision.</param>
    private async Task ResyncAsync(long revision, string reason, bool hasLostAudit, CancellationToken cancellationToken)
    {
        options.Note($"{reason}; comparing both clusters");
        _auditedRevision = hasLostAudit ? (await destination.ProbeAsync(cancellationToken)).Revision : _auditedRevision;
        long current = (await source.ProbeAsync(cancellationToken)).Revision;
        bool isComplete = _checkpoint.State == MirrorState.Following;
        string? refusal = isComplete ? await TryJumpAsync(Math.Min(revision, current)) : null;
        if (refusal is not null && !options.AllowsSplit)
        {
            throw new MirrorException($"{reason}, and the difference cannot be applied atomically: {refusal}. The destination is still consistent at revision "
                + $"{_checkpoint.Revision}. Add --allow-split to continue; the destination is then marked incomplete until it has caught up");
        }

        if (refusal is not null || !isComplete)
        {
            options.Note($"{(refusal is null ? reason : $"the difference cannot be applied atomically: {refusal}")}. "
                + "The destination is incomplete until all keys are compared and copied");
            await CommitAsync(StartCopy(_checkpoint) with { Revision = current }, [], cancellationToken);
        }

        await DisposeAsync();

        async Task<string?> TryJumpAsync(long target)
        {
            KeyDiff diff;
            try
            {
                IAsyncEnumerable<List<KeyValue>> pages = _pager.PagesAsync(source.Range.ToRequest() with { Revision = target }, cancellationToken);
                diff = await DiffAsync(pages, target, source.Range, options.MaxTransactionBytes, cancellationToken);
            }
            catch (EtcdException e) when (e.Code == StatusCode.OutOfRange && target < current)
            {
                return await TryJumpAsync(current);
            }

            return diff.Rest is not null ? $"it exceeds {options.MaxTransactionBytes >> 20} MiB"
                : await TryCommitAsync(_checkpoint with { Revision = target }, diff.Changes, cancellationToken);
        }
    }

    private MirrorCheckpoint StartCopy(MirrorCheckpoint checkpoint) => checkpoint with { State = MirrorState.Copying, Cursor = source.Range.Key.ToArray() };

    /// <summary>Compares a key range of the destination with pages of source keys. All pages must have been read at the same revision.</summary>
    /// <exception cref="MirrorException">The copy is complete, but a key differs between the clusters even though the source has not changed it.</exception>
    private Task<KeyDiff> DiffAsync(
        IAsyncEnumerable<List<KeyValue>> pages, long revision, EtcdKeyRange range, long maxBytes, CancellationToken cancellationToken)
    {
        return KeyDiff.OfAsync(CheckedPairsAsync(), maxBytes);

        async IAsyncEnumerable<ComparedKey> CheckedPairsAsync()
        {
            IAsyncEnumerable<KeyValue> copies = destination.ListAsync(range.ToRequest(), cancellationToken);
            await foreach (ComparedKey pair in StoreKeyComparison.PairAsync(ToCopiesAsync(pages, cancellationToken), copies, cancellationToken))
            {
                // If the source lacks a key, the revision of its deletion is unknown. Assume the latest possible deletion: at the revision at which the source
                // is being read.
                bool isUnchanged = _checkpoint.State == MirrorState.Following && (pair.Left?.ModRevision ?? revision) <= _revision;
                yield return isUnchanged && !pair.HaveSameValue
                    ? throw await StopAtAsync(pair.Key, "or the source has lost writes", cancellationToken) : pair;
            }
        }
    }

    /// <summary>Returns the source's keys as the destination should store them: checkpoint keys are left out, and each lease is replaced by its placeholder
    /// lease.</summary>
    private async IAsyncEnumerable<KeyValue> ToCopiesAsync(IAsyncEnumerable<List<KeyValue>> pages, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        await foreach (List<KeyValue> page in pages.WithCancellation(cancellationToken))
        {
            Dictionary<long, long> leases = await _leases.MapAsync(page, cancellationToken);
            foreach (KeyValue item in page.Where(item => !MirrorKeys.Contains(item.Key.Span)))
            {
                yield return item.Lease == 0 ? item : item with { Lease = leases[item.Lease] };
            }
        }
    }

    /// <returns>The reason if the transaction exceeds a limit of the destination; otherwise null.</returns>
    /// <exception cref="MirrorException">A single key or value exceeds the destination's limit.</exception>
    private async Task<string?> TryCommitAsync(MirrorCheckpoint next, List<RequestOp> changes, CancellationToken cancellationToken)
    {
        try
        {
            await CommitAsync(next, changes, cancellationToken);
            return null;
        }
        catch (EtcdException e) when (e is { Code: StatusCode.InvalidArgument, IsDenied: false })
        {
            int[] lengths = [0, .. changes.Select(change => change.RequestPut?.Value.Length ?? 0)];
            string refusal = $"{e.Message.TrimEnd('.')} ({TextFormat.Count(changes.Count, "operation")}; the longest value has {lengths.Max()} bytes)";

            // Splitting the transaction cannot help if one key or value is too long.
            bool isItem = e.Message.Contains("request is too large") && lengths.Sum() - lengths.Max() <= options.BatchBytes;
            return isItem ? throw new MirrorException($"{refusal}. {RaiseTheLimits}") : refusal;
        }
    }

    private async Task CommitAsync(MirrorCheckpoint next, List<RequestOp> changes, CancellationToken cancellationToken)
    {
        SourceRevisionSample latest = _probe;
        SourceRevisionSample? reached = _probes.LastOrDefault(probe => probe.Revision <= next.Revision);
        next = next with
        {
            SyncedAtMs = next.State == MirrorState.Following && reached is not null ? reached.AtMs : next.SyncedAtMs,
            SourceRevision = latest.Revision,
            ProbedAtMs = latest.AtMs,
            AuditedRevision = _auditedRevision,
            SourceProtections = _sourceProtections,
            Ttls = _leases.SharedTtls,
        };
        await WriteAsync(next, changes, cancellationToken);
        _revision = next.Revision;
        while (_probes.TryPeek(out SourceRevisionSample? probe) && probe.Revision <= _revision)
        {
            _probes.Dequeue();
        }
    }

    private async Task WriteAsync(MirrorCheckpoint next, List<RequestOp> changes, CancellationToken cancellationToken)
    {
        _checkpoint = await destination.CommitAsync(next, changes, cancellationToken);
        _written.Enqueue(_checkpoint.ModRevision);
        _audit!.Expect(_checkpoint.ModRevision);
    }

    /// <summary>Reads the source's revision in the background, so that a slow read never delays the mirroring.</summary>
    private async Task ProbeAsync(IRevisionFeed changes, CancellationToken cancellationToken)
    {
        if (_probing is null && Math.Abs(NowMs - _probe.AtMs) >= ProbePeriodMs)
        {
            _probing = ReadAsync(_checkpoint with { Revision = _revision }, NowMs);
        }

        // A failure to read the source's revision ends the watch. Throw the error only after all received changes have been applied.
        if (_probing is { IsCompleted: true } done && (done.IsCompletedSuccessfully || changes.Peek() is null))
        {
            _probing = null;
#pragma warning disable VSTHRD003 // This object started it, and it is complete.
            Record(await done);
#pragma warning restore VSTHRD003
            changes.Expect(_probe.Revision);
        }

        async Task<SourceRevisionSample> ReadAsync(MirrorCheckpoint reached, long startMs)
        {
            ResponseHeader header = await source.ProbeAsync(cancellationToken);
            MirrorStatus.CheckSource(reached, header);
            return new SourceRevisionSample(header.Revision, startMs);
        }
    }

    private void Record(SourceRevisionSample probe)
    {
        _probe = probe;
        if (_probes.Count < MaxProbes)
        {
            _probes.Enqueue(probe);
        }
    }

    /// <summary>Checks the destination's new revisions for foreign writes, meaning writes that no mirror made. A mirror's own writes are recognizable, because
    /// they update the checkpoint in the same revision.</summary>
    /// <returns>False if the destination has compacted revisions that were not checked yet.</returns>
    private async Task<bool> AuditAsync(IRevisionFeed audit, CancellationToken cancellationToken)
    {
        for (; audit.Peek() is { } next; audit.Pop())
        {
            bool isOwn = false;
            while (_written.TryPeek(out long written) && written <= next.Number)
            {
                isOwn = _written.Dequeue() == next.Number;
            }

            try
            {
                if (next.Events is [var change, ..] && !isOwn
                    && (await destination.ReadAsync(next.Number, cancellationToken)).Checkpoint is var then && then.ModRevision != next.Number)
                {
                    // After a reset, keys that are not copied yet still have the destination's own leases, which may end. The copy overwrites or deletes
                    // every such key anyway. It skips a key without a lease if the values are equal, so it could miss the deletion of that key.
                    bool mayBeExpiry = change.Type == EventType.Delete && IsUncopied(then, change.Kv!.Key.Span);
                    if (mayBeExpiry && change.PrevKv is null)
                    {
                        return await TryAuditPreviousAsync();
                    }

                    if (!mayBeExpiry || change.PrevKv!.Lease == 0 || _leases.HasGranted(change.PrevKv.Lease))
                    {
                        throw await StopAtAsync(change.Kv!, cancellationToken);
                    }
                }
            }
            catch (EtcdException e) when (e.Code == StatusCode.OutOfRange)
            {
                return false;
            }

            if (next is { IsIncomplete: true, Events: [] })
            {
                return false;
            }

            _auditedRevision = next.Number;
        }

        return true;
    }

    private static bool IsUncopied(MirrorCheckpoint checkpoint, ReadOnlySpan<byte> key) =>
        checkpoint.State == MirrorState.Reset || (checkpoint.Cursor is { } cursor && key.SequenceCompareTo(cursor) >= 0);

    /// <summary>Restarts the audit's watch with previous versions.</summary>
    /// <returns>False if the watch has asked for them already, so the destination must have compacted one.</returns>
    private async Task<bool> TryAuditPreviousAsync()
    {
        if (_auditsPrevious)
        {
            return false;
        }

        await _audit!.DisposeAsync();
        (_audit, _auditsPrevious) = (destination.Watch(after: _auditedRevision, maxBytes: 0, wantsPrevious: true), true);
        _audit.Expect(_checkpoint.ModRevision);
        return true;
    }

    /// <summary>Records a foreign write in the checkpoint, so that it appears in the status and survives a restart.</summary>
    private Task<MirrorException> StopAtAsync(KeyValue foreign, CancellationToken cancellationToken) =>
        StopAtAsync(foreign.Key, $"at its revision {foreign.ModRevision}", cancellationToken);

    private async Task<MirrorException> StopAtAsync(ReadOnlyMemory<byte> key, string detail, CancellationToken cancellationToken)
    {
        string write = $"somebody else changed '{TerminalEscaper.Line(key.Span)}' in the destination, {detail}";

        // A full destination accepts only a checkpoint that does not grow, so the second form drops the owner to make space.
        MirrorCheckpoint[] forms = [_checkpoint with { ForeignWrite = write }, _checkpoint with { ForeignWrite = "the copy was changed", Owner = null }];
        foreach (MirrorCheckpoint diverged in forms)
        {
            try
            {
                _checkpoint = await destination.CommitAsync(diverged, [], cancellationToken);
                break;
            }
            catch (EtcdException e) when (e.Code == StatusCode.ResourceExhausted)
            {
                // Retrying would hide the foreign write.
                options.Note($"the checkpoint cannot record '{diverged.ForeignWrite}': {e.Message}");
            }
        }

        return new MirrorException($"{write}. {ChooseASide}");
    }

    /// <summary>The result of reading the source's revision, and the time when the read began.</summary>
    private sealed record SourceRevisionSample(long Revision, long AtMs);
}
