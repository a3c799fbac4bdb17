using Grpc.Core;
using RaftStore.Etcd;
using RaftStore.Kvctl.Migration;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.Mirroring;

/// <summary>The result of comparing a mirror with its source.</summary>
/// <param name="Revision">The source revision at which the keys were compared.</param>
/// <param name="Examples">Describes the first differences.</param>
internal sealed record MirrorComparison(long Revision, long Keys, long Different, List<string> Examples);

/// <summary>Ends mirroring: waits for the mirror to catch up, compares the clusters, and stops all mirrors from writing.</summary>
internal static class MirrorCutover
{
    private const int MaxExamples = 10;
    private const int KeysPerProgress = 10_000;

    private static readonly TimeSpan PollPeriod = TimeSpan.FromMilliseconds(100);

    /// <summary>The source counts as idle after this long without a change.</summary>
    private static readonly TimeSpan QuietTime = TimeSpan.FromSeconds(2);

    /// <summary>Reads the destination's checkpoint.</summary>
    /// <exception cref="MirrorException">The prefix has no checkpoint.</exception>
    public static async Task<(MirrorCheckpoint Checkpoint, ResponseHeader Header)> RequireAsync(
        MirrorDestination destination, CancellationToken cancellationToken) =>
        await destination.ReadAsync(revision: 0, cancellationToken) is { Checkpoint.ModRevision: not 0 } found ? found : throw new MirrorException(
            $"{destination.Store.Name} has no mirror of this prefix. Name the destination with --endpoints or --context, and give the mirror's --prefix",
            ExitCode.NotFound);

    /// <summary>Waits until the destination has every write that the source has acknowledged so far.</summary>
    /// <exception cref="MirrorException">The mirror has not caught up in time.</exception>
    public static async Task CatchUpAsync(MirroredPrefix source, MirrorDestination destination, TimeSpan timeout, CancellationToken cancellationToken)
    {
        ResponseHeader target = await source.ProbeAsync(cancellationToken);
        for (long endMs = Environment.TickCount64 + (long)timeout.TotalMilliseconds; ; await Task.Delay(PollPeriod, cancellationToken))
        {
            MirrorCheckpoint checkpoint = (await destination.ReadAsync(revision: 0, cancellationToken)).Checkpoint;
            MirrorStatus.CheckSource(checkpoint, target with { Revision = long.MaxValue });
            MirrorStatus status = new(destination.Prefix, checkpoint, TimeProvider.System.GetUtcNow().ToUnixTimeMilliseconds());
            if (status.IsConsistent && checkpoint.Revision >= target.Revision)
            {
                return;
            }

            if (status.HasDiverged)
            {
                throw new MirrorException($"{checkpoint.ForeignWrite}. {PrefixMirror.ChooseASide}", ExitCode.CheckFailed);
            }

            if (Environment.TickCount64 >= endMs || checkpoint.IsPromoted)
            {
                throw new MirrorException($"the mirror has not reached the source's revision {target.Revision}. It is {status.ToText()}", ExitCode.CheckFailed);
            }
        }
    }

    /// <summary>Compares the destination with the source at the checkpoint's revision. Both clusters are read at fixed revisions, so clients and the mirror may
    /// keep writing. If the destination has been promoted, the comparison reads the source's current revision, which reveals writes that were never
    /// mirrored.</summary>
    /// <param name="isIdle">True if no client writes to the source's prefix. If the source is idle, it is read at its current revision, so the comparison works
    /// even if old revisions were compacted.</param>
    /// <exception cref="MirrorException">The copy is incomplete, or the checkpoint belongs to a different source cluster.</exception>
    /// <exception cref="EtcdException">A revision was compacted while it was being read (<see cref="StatusCode.OutOfRange"/>).</exception>
    public static async Task<MirrorComparison> CompareAsync(
        MirroredPrefix source, MirrorDestination destination, bool isIdle, CancellationToken cancellationToken)
    {
        (MirrorCheckpoint checkpoint, ResponseHeader here) = await RequireAsync(destination, cancellationToken);
        ResponseHeader there = await source.ProbeAsync(cancellationToken);
        MirrorStatus.CheckSource(checkpoint, there);
        if (checkpoint.State is MirrorState.Reset or MirrorState.Copying)
        {
            throw new MirrorException("the copy is not complete yet; kvctl mirror status shows its progress", ExitCode.CheckFailed);
        }

        long revision = isIdle || checkpoint.IsPromoted ? there.Revision : checkpoint.Revision;
        (long keys, long different, List<string> examples) = (0, 0, []);
        await foreach (ComparedKey pair in StoreKeyComparison.PairAsync(
            source.ListAsync(source.Range.ToRequest() with { Revision = isIdle ? 0 : revision }, cancellationToken),
            destination.ListAsync(destination.Range.ToRequest() with { Revision = here.Revision }, cancellationToken), cancellationToken))
        {
            keys++;
            string? how = pair.Left is null ? "only the destination has it" : pair.Right is null ? "only the source has it"
                : !pair.HaveSameValue ? "its value differs" : (pair.Left.Lease == 0) != (pair.Right.Lease == 0) ? "it has a lease in only one cluster" : null;
            if (how is not null && ++different <= MaxExamples)
            {
                examples.Add($"'{TerminalEscaper.Line(pair.Key.Span)}': {how}");
            }
        }

        return new MirrorComparison(revision, keys, different, examples);
    }

    /// <summary>Waits for the mirror to catch up, and compares all keys. A watch verifies that the source's prefix stays unchanged during the wait, during the
    /// comparison, and for two more seconds.</summary>
    /// <remarks>This method reads only the source's current keys, because a cluster that has reached its quota keeps no history.</remarks>
    /// <exception cref="MirrorException">A key under the source's prefix has changed, or the source or the mirror was too slow.</exception>
    public static async Task<MirrorComparison> CompareIdleAsync(
        MirroredPrefix source, MirrorDestination destination, TimeSpan timeout, CancellationToken cancellationToken)
    {
        long after = (await source.ProbeAsync(cancellationToken)).Revision;
        await using IRevisionFeed changes = source.Watch(after, maxBytes: 0);

        // After an interrupted promotion, the mirror is fenced and cannot catch up.
        if (!(await RequireAsync(destination, cancellationToken)).Checkpoint.IsPromoted)
        {
            await CatchUpAsync(source, destination, timeout, cancellationToken);
        }

        MirrorComparison result = await CompareAsync(source, destination, isIdle: true, cancellationToken);
        await Task.Delay(QuietTime, cancellationToken);
        long current = (await source.ProbeAsync(cancellationToken)).Revision;
        changes.Expect(current);
        using var deadline = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        deadline.CancelAfter(timeout);
        for (long seen = after; seen < current; changes.Pop())
        {
            await changes.WaitAsync(deadline.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            cancellationToken.ThrowIfCancellationRequested();
            seen = changes.Peek() switch
            {
                { Events: [var change, ..] } => throw new MirrorException(
                    $"something still writes to the source, such as '{TerminalEscaper.Line(change.Kv!.Key.Span)}'; an expiring lease counts too. "
                    + "Nothing was promoted. Stop the writers, and run the same command again", ExitCode.CheckFailed),
                { IsIncomplete: false } progress => progress.Number,
                _ => throw new MirrorException("the source cannot tell whether its writers have stopped. Run the same command again", ExitCode.Unavailable),
            };
        }

        return result;
    }

    /// <summary>Fences the mirrors, starts the leases, and marks the copy as promoted. After a failure, call it again.</summary>
    /// <param name="acceptsIncomplete">True to promote even if the destination is not a complete copy yet.</param>
    /// <param name="afterFence">Runs once no mirror can write, and before any key can expire.</param>
    /// <param name="note">Receives messages for the operator.</param>
    /// <exception cref="MirrorException">The copy is incomplete, the destination is full, or somebody has reset the checkpoint.</exception>
    public static async Task<MirrorCheckpoint> PromoteAsync(
        MirrorDestination destination, bool acceptsIncomplete, Func<MirrorCheckpoint, Task> afterFence, Action<string> note,
        CancellationToken cancellationToken)
    {
        MirrorCheckpoint fenced = await FenceAsync(destination, acceptsIncomplete, cancellationToken);
        note("the mirror is fenced. If a later step fails, keep the writers stopped and run this command again");
        await afterFence(fenced);
        long shown = 0;
        try
        {
            if (await new LeasePromotion(destination, fenced).RunAsync(ShowProgress, cancellationToken) is > 0 and var leased)
            {
                note($"{TextFormat.Count(leased, "key")} had a lease. Each expires after its time to live, unless a client writes it again");
            }
        }
        catch (EtcdException e) when (e.Code == StatusCode.ResourceExhausted)
        {
            throw new MirrorException("the mirror is fenced, but some keys with a lease do not expire yet, because their new lease was refused: "
                + $"{e.Message.TrimEnd('.')}. The others may have begun to expire. If the destination is full, raise its quota or delete some keys. If the "
                + "user has too many leases, raise clientLeasesMax with kvctl settings. Then run kvctl mirror promote without a source");
        }

        return await destination.UpdateAsync(
            (current, _) => current.IsPromoted
                ? current with { State = MirrorState.Promoted, Ttls = [] } : throw new MirrorException("the checkpoint was reset during the promotion"),
            cancellationToken);

        void ShowProgress(long moved)
        {
            if (moved - shown >= KeysPerProgress)
            {
                shown = moved;
                note($"started the leases of {TextFormat.Count(moved, "key")}");
            }
        }
    }

    /// <summary>Lets the next mirror replace the destination's keys, from any source. A running mirror stops.</summary>
    public static Task<MirrorCheckpoint> ResetAsync(MirrorDestination destination, CancellationToken cancellationToken) => destination.UpdateAsync(
        (current, _) => MirrorCheckpoint.None with { ModRevision = current.ModRevision, Ttls = current.Ttls, SourceProtections = current.SourceProtections },
        cancellationToken);

    /// <summary>Stops every mirror from writing, including one that is paused or cut off. Stopping the mirrors works even if the destination has reached its
    /// quota, because the updated checkpoint is smaller than the old one.</summary>
    /// <param name="acceptsIncomplete">True to stop the mirrors from writing even if the destination is not a complete copy yet.</param>
    /// <exception cref="MirrorException">The copy is incomplete.</exception>
    public static Task<MirrorCheckpoint> FenceAsync(MirrorDestination destination, bool acceptsIncomplete, CancellationToken cancellationToken) =>
        destination.UpdateAsync((current, _) => current.State switch
        {
            MirrorState.Promoted => current,
            MirrorState.Reset or MirrorState.Copying when !acceptsIncomplete => throw new MirrorException(
                "the copy is incomplete: keys are missing or outdated. Let the mirror finish, restore a backup, or add --force to use the keys as they are"),
            _ => current with { State = MirrorState.Promoting, Owner = null, Cursor = null, KeysLeft = null },
        }, cancellationToken);
}
