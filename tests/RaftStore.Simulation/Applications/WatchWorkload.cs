using RaftStore.Client;
using RaftStore.Simulation.Tracing;

namespace RaftStore.Simulation.Applications;

/// <summary>
/// Watches and follows the keys of all <see cref="KeyWorkload"/>s. Both must go on until they see the application's
/// last write.
/// </summary>
internal sealed class WatchWorkload(Application app, KeyWorkload writer)
{
    private const string Prefix = KeyWorkload.Prefix;

    private readonly string _lastKey = $"{Prefix}last-{app.Machine.Name}";

    /// <summary>
    /// A watch reports every change once and in order, from the caller's next write on. It ends only if a change was
    /// compacted.
    /// </summary>
    public async Task WatchAsync()
    {
        for (bool hasEnded = false; !hasEnded; await app.Machine.DelayAsync(10))
        {
            (long oldest, long? position) = (app.Keys.Observed, null);
            IAsyncEnumerable<WatchUpdate> updates = app.Client.WatchAsync(
                KeyRange.Prefix(Prefix),
                CancellationToken.None
            );
            long ownRevision = await writer.PutAsync(app.Phase == ApplicationPhase.Ending ? _lastKey : writer.DrawKey())
                ?? long.MaxValue;
            try
            {
                await foreach (WatchUpdate update in updates)
                {
                    SimAssert.That(
                        position is not null || (update.Revision > oldest && update.Revision <= ownRevision),
                        $"a watch that began after revision {oldest} and before {ownRevision} starts with revision {update.Revision}"
                    );
                    Check(update, position ?? update.Revision - 1);
                    position = update.Revision;
                    if (hasEnded = update.Changes.Any(change => change.Entry.Key == _lastKey))
                    {
                        break;
                    }

                    await app.Machine.DelayAsync(app.Random.OneIn(100) ? app.Random.Between(1, 2_000) : 0);
                }
            }
            catch (RaftStoreException e)
                when (e.Code == RaftStoreErrorCode.Compacted || (e.IsTransient && position is null))
            {
                bool isCompacted = app.Keys.View.CompactedRevision > (position ?? oldest);
                SimAssert.That(
                    e.IsTransient || isCompacted,
                    $"a watch at revision {position ?? oldest} ends, although nothing after it was compacted"
                );
                app.Coverage.Hit("watch ended by a compaction", e.IsTransient ? 0 : 1);
            }
        }
    }

    /// <summary>Every view is a state that the keys really had, and is not older than the view before it.</summary>
    public async Task FollowAsync()
    {
        for (long position = 0; ; await app.Machine.DelayAsync(10))
        {
            try
            {
                await foreach (StoreView view in app.Client.FollowAsync(KeyRange.Prefix(Prefix)))
                {
                    SimAssert.That(
                        view.Revision > position,
                        $"a view of revision {view.Revision} follows one of revision {position}"
                    );
                    SimAssert.That(
                        view.Values.Select(KeyVersion.Of).SequenceEqual(app.Keys.AllAt(Prefix, view.Revision)),
                        $"a view of revision {view.Revision} has [{string.Join(", ", view.Values.Select(KeyVersion.Of))}], which is not that revision's state"
                    );
                    app.Coverage.Hit("view followed");
                    position = view.Revision;
                    if (view.ContainsKey(_lastKey))
                    {
                        return;
                    }
                }
            }
            catch (RaftStoreException e) when (e.IsTransient && position == 0)
            {
                // Only the first view may fail.
            }
        }
    }

    public async Task WriteLastAsync()
    {
        await app.RepeatAsync(maxPauseMs: 500, () => Task.CompletedTask);
        await writer.PutAsync(_lastKey);
    }

    private void Check(WatchUpdate update, long after)
    {
        KeyVersion[] reported =
        [
            .. update.Changes.Select(change =>
                change.Kind == KeyChangeKind.Put
                    ? KeyVersion.Of(change.Entry)
                    : KeyVersion.Of(change.Entry) with
                    {
                        Value = null,
                    }
            ),
        ];
        SimAssert.That(
            update.Revision > after && reported.SequenceEqual(app.Keys.Changes(Prefix, after, update.Revision)),
            $"after revision {after}, a watch of {app.Machine.Name} reports [{string.Join(", ", reported.AsEnumerable())}]"
        );
    }
}
