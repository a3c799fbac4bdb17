using RaftStore.Client;
using RaftStore.Simulation.Tracing;

namespace RaftStore.Simulation.Applications;

/// <summary>
/// Writes and reads a few keys that all applications share. Every put has a unique value, so the committed changes show
/// how often it took effect.
/// </summary>
internal sealed class KeyWorkload
{
    public const string Prefix = Application.Prefix + "key/";

    private const int KeyCount = 4;

    /// <summary>
    /// More writes than the client sends at once over HTTP/1.1, and enough to exhaust its retry budget.
    /// </summary>
    private const int BurstSize = 40;

    private readonly Application _app;
    private readonly Dictionary<string, Write> _writes = [];

    public KeyWorkload(Application app)
    {
        _app = app;
        app.Keys.Changed += OnChanged;
    }

    public Task WriteAsync() => _app.RepeatAsync(maxPauseMs: 300, () => _app.Random.Below(5) switch
            {
                0 => PutAsync(DrawKey()),
                1 or 2 => CompareAndSwapAsync(DrawKey()),
                3 => TransactAsync(),
                _ => PutAndDeleteAsync(),
            });

    /// <summary>Starts many puts at once. Some bursts overload a proxy, so all their puts need retries.</summary>
    public Task BurstAsync() => _app.RepeatAsync(maxPauseMs: 6_000, () =>
        {
            if (_app.Phase == ApplicationPhase.Faulty && _app.Random.OneIn(5))
            {
                _app.Machine.ResetRequests(durationMs: _app.Random.Between(100, 1_000));
            }

            return Task.WhenAll([.. Enumerable.Range(0, BurstSize).Select(_ => PutAsync(DrawKey()))]);
        });

    /// <summary>Starts gets while others are running, so that the client sends them together.</summary>
    public Task ReadAsync() => _app.RepeatAsync(maxPauseMs: 300, () => Task.WhenAll([
                .. Enumerable
                    .Range(0, 4)
                    .Select(async _ =>
                    {
                        await _app.Machine.DelayAsync(_app.Random.Between(0, 2));
                        await GetAsync(DrawKey());
                    }),
            ]));

    /// <returns>The put's revision; null unless it is known to have been applied.</returns>
    public Task<long?> PutAsync(string key, PutOptions? options = null) =>
        WriteOnceAsync(options?.Fence, async (value, cancellationToken) =>
            await _app.Client.PutAsync(key, value, options, cancellationToken) is { Applied: true } put
                ? put.Revision
                : null
        );

    public string DrawKey() => $"{Prefix}{_app.Random.Below(KeyCount)}";

    /// <summary>A read returns a state that the key had at some time during the call.</summary>
    private async Task<CallResult<StoreEntry?>> GetAsync(string key)
    {
        CommittedKeys keys = _app.Keys;
        long oldest = keys.Observed;
        CallResult<StoreEntry?> read = await _app.CallAsync($"get {key}", cancellationToken =>
            _app.Client.GetAsync(key, cancellationToken)
        );
        if (read.Failure is null)
        {
            KeyVersion? got = read.Value is null ? null : KeyVersion.Of(read.Value);
            long revision = Math.Max(oldest, got?.Revision ?? 0);
            while (got is null && revision < keys.View.Revision && keys.At(key, revision) is not null)
            {
                revision++;
            }

            SimAssert.That(
                keys.At(key, revision) == got,
                $"{_app.Machine.Name} reads {key} as '{got}' after revision {oldest} had '{keys.At(key, oldest)}'"
            );
            keys.Observe(revision);
        }

        return read;
    }

    private async Task CompareAndSwapAsync(string key)
    {
        if (await GetAsync(key) is { Failure: null } read)
        {
            await _app.Machine.DelayAsync(_app.Random.Between(0, 50));
            long expected = read.Value?.ModRevision ?? 0;
            long? revision = await PutAsync(key, new PutOptions { Condition = WriteCondition.IfRevision(expected) });
            SimAssert.That(
                revision is null || (_app.Keys.At(key, revision.Value - 1)?.Revision ?? 0) == expected,
                $"revision {revision ?? 0} changes {key}, which was not at revision {expected}"
            );
        }
    }

    private Task<long?> TransactAsync()
    {
        int put = _app.Random.Below(KeyCount);
        return WriteOnceAsync(fence: null, async (value, cancellationToken) =>
            (
                await _app
                    .Client.Txn()
                    .Put($"{Prefix}{put}", value)
                    .Delete($"{Prefix}{(put + 1) % KeyCount}")
                    .CommitAsync(cancellationToken)
            ).Revision
        );
    }

    /// <summary>Nobody else uses this key, so only a deletion that took effect twice would find nothing.</summary>
    private async Task PutAndDeleteAsync()
    {
        string key = $"{Prefix}{_app.Machine.Name}-{_writes.Count}";
        if (
            await PutAsync(key) is not null
            && await _app.CallAsync($"delete {key}", cancellationToken =>
                _app.Client.DeleteAsync(key, cancellationToken)
            )
                is { Value: { } deletion }
        )
        {
            SimAssert.That(
                deletion.Deleted == 1 && _app.Keys.At(key, deletion.Revision) is null,
                $"the only deletion of {key} counts {deletion.Deleted} keys"
            );
            _app.Keys.Observe(deletion.Revision);
        }
    }

    /// <summary>A write takes effect at most once, and its reported outcome is true.</summary>
    /// <param name="send">Writes a value. Returns the write's revision, or null if its condition failed.</param>
    private async Task<long?> WriteOnceAsync(Fence? fence, Func<string, CancellationToken, Task<long?>> send)
    {
        string value = $"{_app.Machine.Name}.{_writes.Count} {fence?.Token}".Trim();
        Write write = _writes[value] = new Write();
        (long? revision, IRaftStoreFailure? failure) = await _app.CallAsync(
            $"put '{value}'",
            cancellationToken => send(value, cancellationToken),
            fence is null ? null : RaftStoreErrorCode.FenceFailed
        );
        write.Reported = failure?.Outcome ?? (revision is null ? WriteOutcome.NotApplied : WriteOutcome.Applied);
        SimAssert.That(
            write.Reported == WriteOutcome.Unknown || write.Revision == revision,
            $"'{value}' is reported as {write.Reported} at revision {revision ?? 0}, but took effect at revision {write.Revision ?? 0}"
        );
        _app.Keys.Observe(revision ?? 0);
        _app.Coverage.Hit("condition of a write failed", failure is null && revision is null ? 1 : 0);
        _app.Coverage.Hit(
            "fenced write of an old holder refused",
            failure is RaftStoreException { Code: RaftStoreErrorCode.FenceFailed } ? 1 : 0
        );
        _app.Coverage.Hit("write reported as not applied", failure?.Outcome == WriteOutcome.NotApplied ? 1 : 0);
        _app.Coverage.Hit(
            "write with an unknown outcome took effect",
            write is { Reported: WriteOutcome.Unknown, Revision: not null } ? 1 : 0
        );
        return revision;
    }

    private void OnChanged(KeyVersion change)
    {
        if (change.Value is not null && _writes.TryGetValue(change.Value, out Write? write))
        {
            SimAssert.That(
                write.Revision is null,
                $"'{change.Value}' takes effect twice, at revisions {write.Revision ?? 0} and {change.Revision}"
            );
            SimAssert.That(
                write.Reported == WriteOutcome.Unknown,
                $"'{change.Value}' takes effect after it was reported as {write.Reported}"
            );
            write.Revision = change.Revision;
        }
    }

    private sealed class Write
    {
        /// <summary>When the write took effect; null if it has not so far.</summary>
        public long? Revision { get; set; }

        public WriteOutcome Reported { get; set; } = WriteOutcome.Unknown;
    }
}
