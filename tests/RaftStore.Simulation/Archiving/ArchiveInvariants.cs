using RaftStore.Backup;
using RaftStore.Kv.Store;
using RaftStore.Simulation.Machines;
using RaftStore.Simulation.Time;
using RaftStore.Simulation.Tracing;

namespace RaftStore.Simulation.Archiving;

/// <summary>
/// Restores from the bucket with the product's code, and compares each result with the model. A restore is exact or
/// refuses, and what a node reports as archived can be restored.
/// </summary>
internal sealed class ArchiveInvariants(SimulatedWorld world, SimulatedBucket bucket, ArchiveModel model) : IDisposable
{
    /// <summary>
    /// How wrong a change's time may be although all clocks are right. A leader ignores a drift of 100 ms.
    /// </summary>
    private const int ToleranceMs = 150;

    private readonly RandomStream _random = new(world.Seed, "restores");
    private readonly BackupArchive _archive = new(
        new BucketClient(world, bucket, "a restore", thread: null),
        "the bucket",
        keyFile: null
    );

    // The highest revision that any node has reported as archived.
    private long _reported;

    /// <summary>True if neither the manifest nor a listing need show that a file is missing.</summary>
    private bool MayLackEvidence =>
        (bucket.HasLostManifest || bucket.Find($"{world.Cluster}/manifest") is null)
        && (bucket.HasLostObjects || bucket.Faults.HasIncompleteListings);

    /// <summary>
    /// True if the archive can tell which clocks were wrong: it must hold a later revision with a right time.
    /// </summary>
    private bool AreTimesKnown =>
        model.WrongClockRevision == 0
        || (model.WrongClockRevision < _reported && !bucket.HasLostObjects && !MayLackEvidence);

    public void NoteReported(long revision) => _reported = Math.Max(_reported, revision);

    /// <summary>Restores the newest state, a random revision and a random time.</summary>
    /// <param name="reported">A revision that a node reports as archived now; 0 for none.</param>
    public void CheckRandomPoints(long reported)
    {
        NoteReported(reported);
        BackupCatalog catalog = _archive.List(world.Cluster);
        Restore(catalog, new RestorePoint());

        // Half of the revisions are ones after which users changed.
        long[] revisions =
        [
            .. model
                .States.CountBy(state => state.Content.Revision)
                .Where(count => count.Value > 1)
                .Select(count => count.Key),
        ];
        bool isAny = revisions.Length == 0 || _random.OneIn(2);
        Restore(
            catalog,
            new RestorePoint(
                isAny ? _random.Between(1, model.Newest.Revision + 1) : revisions[_random.Below(revisions.Length)]
            )
        );
        Restore(catalog, At(_random.Between(0, world.Events.NowMs)));
        if (
            reported > 0
            && !bucket.HasLostObjects
            && !MayLackEvidence
            && Restore(catalog, new RestorePoint(reported) { KeysOnly = true }).Refusal is { } why
        )
        {
            // The node may not know yet that another has taken a backup, and has pruned that revision.
            SimAssert.That(
                Restore(catalog, new RestorePoint { AllowsInexact = true }).Content?.Revision > reported,
                $"a node reports revision {reported} as archived, and the bucket has lost nothing, but: {why}"
            );
        }
    }

    /// <summary>Restores a point that must not be refused.</summary>
    public void Require(RestorePoint point)
    {
        BackupCatalog catalog = _archive.List(world.Cluster);
        string? refusal = Restore(catalog, point).Refusal;

        // A restore to a time never starts from a backup with a later date, which a clock that was ahead may have set.
        SimAssert.That(
            refusal is null || (catalog.Ranges() is [.., var newest] && newest.FirstTime > point.Time),
            $"long after the last fault, a restore of {Describe(point)} is refused: {refusal}"
        );
    }

    /// <summary>The revisions that the archive offers, as text.</summary>
    public string Ranges() =>
        string.Join(
            ", ",
            _archive.List(world.Cluster).Ranges().Select(range => (range.FirstRevision, range.LastRevision))
        );

    /// <summary>Restores the newest state, and enough offered revisions to need every backup and all changes.</summary>
    /// <returns>What is refused or outdated; null if nothing is.</returns>
    public string? FindDefect()
    {
        BackupCatalog catalog = _archive.List(world.Cluster);
        (StoreContent? newest, string? refusal) = Restore(catalog, new RestorePoint());
        IEnumerable<long> revisions = catalog
            .Ranges()
            .SelectMany(range =>
                catalog
                    .Backups.Select(backup => backup.Revision - 1)
                    .Append(range.FirstRevision)
                    .Append(range.LastRevision)
                    .Where(revision => revision >= range.FirstRevision && revision <= range.LastRevision)
            );
        return refusal
            ?? (
                newest != model.Newest
                    ? $"a restore gives {newest}, but the cluster has {model.Newest}"
                    : revisions
                        .Distinct()
                        .Select(revision => Restore(catalog, new RestorePoint(revision) { KeysOnly = true }).Refusal)
                        .FirstOrDefault(why => why is not null)
            );
    }

    /// <summary>The restore point for a virtual time, by a clock that is right.</summary>
    public RestorePoint At(long timeMs) =>
        new(Time: world.TimeOfDay.UtcDateTime.AddMilliseconds(timeMs - world.Events.NowMs))
        {
            Now = world.TimeOfDay.UtcDateTime,
        };

    public void Dispose() => _archive.Dispose();

    private static bool Warns(RestoredStore restored, string text) =>
        restored.Warnings.Any(warning => warning.Contains(text));

    private long VirtualMsOf(DateTime time) =>
        world.Events.NowMs - (long)(world.TimeOfDay.UtcDateTime - time).TotalMilliseconds;

    private string Describe(RestorePoint point) =>
        point.Time is { } time ? $"the state at {VirtualMsOf(time)} ms"
        : point.Revision == long.MaxValue ? "the newest state"
        : $"revision {point.Revision}";

    private (StoreContent? Content, string? Refusal) Restore(BackupCatalog catalog, RestorePoint point)
    {
        RestoredStore restored;
        try
        {
            restored = _archive.Restore(catalog, point, _ => { });
        }
        catch (BackupException refusal)
        {
            world.Trace.Note((long)refusal.Error);
            world.Coverage.Hit(
                refusal.Error == BackupError.InDoubt ? "restore refused as in doubt" : "restore refused"
            );
            return (null, refusal.Message);
        }

        using KvStore store = restored.Store;
        StoreContent content = StoreContent.Of(store.Current);
        world.Trace.Note(content.Revision);
        if (!IsRight(point, content, restored))
        {
            PastState? same = model.States.FirstOrDefault(state => state.Content == content);
            throw new SimulationFailureException(
                $"a restore of {Describe(point)} gives {content}, which "
                    + (same is null ? "the cluster never had" : $"the cluster got at {same.CommittedMs} ms")
                    + $". Revision {_reported} was reported as archived. Warnings: [{string.Join("; ", restored.Warnings)}]"
            );
        }

        world.Coverage.Hit(
            point.Time is not null ? "time restored"
            : point.Revision == long.MaxValue ? "newest state restored"
            : "revision restored"
        );
        world.Coverage.Hit(
            "time restored after a wrong clock",
            point.Time is not null && model.WrongClockRevision > 0 && AreTimesKnown ? 1 : 0
        );
        return (content, null);
    }

    private bool IsComplete(StoreContent content) => content.Revision >= _reported || MayLackEvidence;

    private bool IsRight(RestorePoint point, StoreContent content, RestoredStore restored)
    {
        IReadOnlyList<PastState> states = model.States;
        if (point.Time is { } time)
        {
            // A revision that changes no key has no time, so the restored revision may be too low.
            long timeMs = VirtualMsOf(time);
            bool isAtEnd = Warns(restored, "the archive ends");
            return states
                .Where(
                    (state, i) =>
                        !AreTimesKnown
                        || (
                            state.ProposedMs <= timeMs + ToleranceMs
                            && (
                                (isAtEnd && IsComplete(state.Content))
                                || i == states.Count - 1
                                || states[i + 1].CommittedMs >= timeMs - ToleranceMs
                            )
                        )
                )
                .Any(state => state.Content == content with { Revision = state.Content.Revision });
        }

        // Users that changed later have the same revision, so the first state of a revision is the one that its write
        // left.
        StoreContent? written = states.FirstOrDefault(state => state.Content.Revision == content.Revision)?.Content;
        bool hasExisted = states.Any(state => state.Content == content);
        return point.AllowsInexact ? written?.Keys == content.Keys
            : point.Revision == long.MaxValue ? hasExisted && IsComplete(content)
            : content.Revision == point.Revision
                && (
                    point.KeysOnly
                        ? written?.Keys == content.Keys
                        : written == content || (hasExisted && Warns(restored, "users and settings"))
                );
    }
}
