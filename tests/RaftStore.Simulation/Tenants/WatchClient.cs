using RaftStore.Etcd;
using RaftStore.Node.Watches;
using RaftStore.Simulation.Machines;
using RaftStore.Simulation.Time;
using RaftStore.Simulation.Tracing;

namespace RaftStore.Simulation.Tenants;

/// <summary>
/// Keeps a few watches on one stream for a whole run, and now and then resumes them on another. It must get exactly the
/// committed changes, and a progress notification must never skip one.
/// </summary>
/// <param name="prefixes">The keys of the watches, one prefix each.</param>
/// <param name="isPrompt">True for a well-behaved client. Otherwise the client pauses between responses.</param>
internal sealed class WatchClient(ClientContext context, ServiceClient client, string[] prefixes, bool isPrompt)
{
    private const int ProgressEveryMs = 200;

    /// <summary>After this long without a progress notification, the client moves to another machine.</summary>
    private const int TimeoutMs = 4_000;

    private readonly RandomStream _random = context.RandomFor($"watcher of {client.User}, {isPrompt}");
    private Watch[] _watches = [];
    private SimulatedServices? _host;
    private long? _lastRevision;
    private bool _hasCaughtUp;

    /// <summary>When the pending progress request was sent, and the revision that was committed then.</summary>
    private (long SentMs, long Revision)? _progress;

    /// <summary>True once the client has every change that was committed when the faults ended.</summary>
    private bool IsFinished =>
        context.IsEnding
        && _watches.Min(watch => watch.Revision) >= (_lastRevision ??= context.Reference.View.Revision);

    public async Task RunAsync()
    {
        _watches =
        [
            .. prefixes.Select(
                (prefix, place) => new Watch(DrawRequest(prefix, id: place + 1), context.Reference.View.Revision)
            ),
        ];
        while (!IsFinished)
        {
            // Leave out finished watches. They would start at a revision that may never come, and so hold up progress
            // notifications.
            _watches = Array.FindAll(_watches, watch => !(watch.Revision >= _lastRevision));
            WatchConnection connection = client.Watch(isGrpc: false);
            await FollowAsync(connection);

            // A failed dispatch ends all streams of its node (ADR 60).
            ExpectProgress(
                connection.Problem is null || JobFailures.AreOnIn(context.World),
                $"loses its stream: {connection.Problem?.Detail}"
            );
            connection.Close();
            await context.DelayAsync(_random.Between(1, 100));
        }
    }

    private static string Describe(IEnumerable<(ReadOnlyMemory<byte> Key, long Revision)> changes) =>
        string.Join(
            ", ",
            changes.Take(10).Select(change => $"{Encoding.ASCII.GetString(change.Key.Span)}@{change.Revision}")
        );

    private static bool IsSame(KeyValue? got, StoredItem? expected) =>
        got is null || expected is not { } item
            ? got is null && expected is null
            : got.Key.Span.SequenceEqual(item.Key.Span)
                && got.Value.Span.SequenceEqual(item.Value.Span)
                && (got.ModRevision, got.Version) == (item.ModRevision, item.Version);

    private WatchCreateRequest DrawRequest(string prefix, long id)
    {
        KvRange keys = KvRange.Prefix(Encoding.ASCII.GetBytes(prefix));
        List<FilterType>? filters = _random.OneIn(4) ? [(FilterType)_random.Below(2)] : null;
        (bool wantsPrevious, bool wantsProgress) = (_random.OneIn(2), _random.OneIn(2));
        return new()
        {
            Key = keys.Start,
            RangeEnd = keys.End!.Value,
            WatchId = id,
            Filters = filters,
            PrevKv = wantsPrevious,
            ProgressNotify = wantsProgress,
        };
    }

    private async Task FollowAsync(WatchConnection connection)
    {
        foreach (Watch watch in _watches)
        {
            // A client that asks for no progress notifications resumes from its last event.
            if (!context.IsEnding && _random.OneIn(2))
            {
                watch.Revision = watch.LastEvent;
            }

            watch.IsCreated = false;
            connection.Send(
                new WatchRequest { CreateRequest = watch.Request with { StartRevision = watch.Revision + 1 } }
            );
        }

        (_progress, _hasCaughtUp) = (null, false);
        long leaveMs = context.NowMs + _random.Between(0, 6_000);
        for (
            long askMs = context.NowMs;
            !IsFinished
                && !connection.IsClosed
                && context.NowMs < leaveMs
                && !(context.NowMs - _progress?.SentMs > TimeoutMs);

        )
        {
            if (_progress is null && context.NowMs >= askMs)
            {
                (_progress, askMs) = (
                    (context.NowMs, context.Reference.View.Revision),
                    context.NowMs + ProgressEveryMs
                );
                connection.Send(new WatchRequest { ProgressRequest = new() });
            }

            if (await connection.ReadAsync(ProgressEveryMs) is { } response && !Take(response, connection.Host!))
            {
                return;
            }

            long waitedMs = context.NowMs - _progress?.SentMs ?? 0;
            ExpectProgress(
                waitedMs <= ClientContext.MaxLatencyMs,
                $"has waited {waitedMs} ms for a progress notification"
            );
            if (!isPrompt && !context.IsEnding && _random.OneIn(100))
            {
                await context.DelayAsync(_random.Between(0, 3_000));
            }
        }
    }

    /// <returns>False if a watch has ended, so that the client must connect again.</returns>
    private bool Take(WatchResponse response, SimulatedServices host)
    {
        Watch? watch = _watches.FirstOrDefault(watch => watch.Request.WatchId == response.WatchId);
        long revision = response.Header!.Revision;
        context.World.Trace.Note(revision);
        if (response.Canceled)
        {
            ExpectProgress(
                response.CompactRevision > 0 && !_hasCaughtUp,
                $"loses a watch: {response.CancelReason ?? "its revision is compacted"}"
            );
            SkipCompacted(watch, response.CompactRevision, host);
        }
        else if (response.Created)
        {
            watch!.IsCreated = true;
            watch.IsBeforeHistory = watch.Revision + 1 < host.Node.Replica?.View?.FirstChange;
        }
        else if (response.Events is { } events)
        {
            Advance(watch!, events[^1].Kv!.ModRevision, events, host);
            watch!.LastEvent = watch.Revision;
            context.World.Coverage.Hit(
                "watch continued on another node",
                _host is not null && _host.Machine != host.Machine ? 1 : 0
            );
            _host = host;
        }
        else if (watch is not null)
        {
            Advance(watch, revision, [], host);
        }
        else
        {
            ExpectProgress(
                revision >= _progress?.Revision,
                $"is notified of revision {revision}, but asked after {_progress?.Revision} was committed"
            );
            Array.ForEach(Array.FindAll(_watches, one => one.IsCreated), one => Advance(one, revision, [], host));
            context.World.Coverage.Hit("progress request served");
            (_progress, _hasCaughtUp) = (null, true);
        }

        return !response.Canceled;
    }

    private void SkipCompacted(Watch? watch, long resumeAt, SimulatedServices host)
    {
        if (watch is not null && resumeAt > 0)
        {
            // A snapshot lacks the changes of its oldest revision.
            long oldest = context.Reference.View.WatchableRevision + 1;
            if (resumeAt > oldest && IsTooLarge(watch, resumeAt - 1, host))
            {
                // Only that one revision may be left out.
                Advance(watch, resumeAt - 2, [], host);
                oldest = resumeAt;
            }

            SimAssert.That(
                resumeAt <= oldest && resumeAt > watch.Revision + 1,
                $"{host.Node.Id} tells a watch at revision {watch.Revision} to resume at {resumeAt}, but history begins at {oldest}"
            );
            context.World.Coverage.Hit("watch ended as compacted");
            watch.Revision = resumeAt - 1;
            watch.LastEvent = watch.Revision;
        }
    }

    /// <summary>True if the watch's changes of a revision can never fit into the node's memory.</summary>
    private bool IsTooLarge(Watch watch, long revision, SimulatedServices host)
    {
        WatchedChange[] changes = ChangesOf(watch, revision - 1, revision);
        long bytes = changes.Sum(change => (watch.Request.PrevKv ? change : change with { Previous = null }).Bytes);
        return WatchedChange.MemoryOf(changes.Length, bytes) > host.Node.Budget.Transfers.MaxPermitBytes;
    }

    private WatchedChange[] ChangesOf(Watch watch, long after, long upTo)
    {
        KvRange keys = KvRange.Between(watch.Request.Key, watch.Request.RangeEnd);
        return
        [
            .. context
                .Reference.Changes(after, upTo)
                .Where(change =>
                    keys.Contains(change.Item.Key.Span)
                    && watch.Request.Filters?.Contains(
                        change.Item.Version == 0 ? FilterType.Nodelete : FilterType.Noput
                    ) != true
                ),
        ];
    }

    /// <summary>Checks that the events are all of the watch's changes up to a revision.</summary>
    private void Advance(Watch watch, long upTo, List<Event> events, SimulatedServices host)
    {
        WatchedChange[] expected = ChangesOf(watch, watch.Revision, upTo);

        // At or below the compacted revision, the previous value of a key may no longer be available.
        bool areSame =
            upTo >= watch.Revision
            && events.Count == expected.Length
            && events
                .Zip(expected)
                .All(pair =>
                    IsSame(pair.First.Kv, pair.Second.Item)
                    && (
                        IsSame(pair.First.PrevKv, watch.Request.PrevKv ? pair.Second.Previous : null)
                        || pair.Second.Item.ModRevision <= context.Reference.View.CompactedRevision
                    )
                );
        SimAssert.That(
            areSame,
            $"{host.Node.Id} takes a watch from revision {watch.Revision} to {upTo} with "
                + $"[{Describe(events.Select(one => (one.Kv!.Key, one.Kv.ModRevision)))}], but the changes are "
                + $"[{Describe(expected.Select(one => (one.Item.Key, one.Item.ModRevision)))}]"
        );
        context.World.Coverage.Hit("watch skipped dropped history", watch.IsBeforeHistory ? 1 : 0);
        watch.IsBeforeHistory = false;
        watch.Revision = upTo;
    }

    private void ExpectProgress(bool holds, string failure) =>
        SimAssert.That(holds || !isPrompt || !context.IsCalm, $"a well-behaved watcher {failure}");

    private sealed class Watch(WatchCreateRequest request, long start)
    {
        public WatchCreateRequest Request => request;

        /// <summary>All changes up to this revision were delivered, or reported as compacted.</summary>
        public long Revision { get; set; } = start;

        /// <summary>The revision of the last event or compaction that the watch has reported.</summary>
        public long LastEvent { get; set; } = start;

        /// <summary>True once the current stream has confirmed the watch.</summary>
        public bool IsCreated { get; set; }

        /// <summary>True from a start before the node's history, until the watch has advanced.</summary>
        public bool IsBeforeHistory { get; set; }
    }
}
