using RaftStore.Client;
using RaftStore.Kv.Commands;

namespace RaftStore.Kvctl.Migration;

/// <summary>The changes of an import, and how they are divided into transactions.</summary>
/// <param name="Changes">The puts and then the deletes. They are enumerated more than once.</param>
/// <param name="Unchanged">
/// How many keys already have the file's value; null if the file was not compared with the store.
/// </param>
/// <param name="MustBeUnchanged">
/// True to write a key only if it still is as in <see cref="ImportChange.Before"/>.
/// </param>
internal sealed record ImportPlan(
    IEnumerable<ImportChange> Changes,
    long Puts,
    long Deletes,
    long? Unchanged,
    bool MustBeUnchanged = false
)
{
    /// <summary>Why an import is not atomic.</summary>
    public const string Limits = "one transaction holds at most 16384 changes and 4 MiB, and no key twice";

    /// <summary>The transaction size that every cluster accepts, less room for a guard.</summary>
    private const long MaxTransactionBytes = (4 << 20) - (1 << 10);

    /// <summary>
    /// An import that is not atomic anyway sends smaller transactions, so that other clients wait less.
    /// </summary>
    private const long MaxBatchBytes = 256 << 10;

    /// <inheritdoc cref="MaxBatchBytes"/>
    private const int MaxBatchChanges = 128;

    /// <summary>A range in which nobody else may have written after a revision; null for no such condition.</summary>
    public (KeyRange Range, long Revision)? Guard { get; init; }

    /// <summary>Keys that are not written, but must still have these revisions.</summary>
    public List<(ByteSequence Key, long ModRevision)> Kept { get; init; } = [];

    /// <summary>Whether all changes go into one request.</summary>
    public bool IsAtomic { get; init; } =
        !Split(Changes, KvTransaction.MaxOperations, MaxTransactionBytes, MustBeUnchanged).Skip(1).Any();

    /// <summary>The changes of each request, in order.</summary>
    public IEnumerable<List<ImportChange>> Batches =>
        IsAtomic
            ? Split(Changes, int.MaxValue, long.MaxValue, MustBeUnchanged)
            : Split(Changes, MaxBatchChanges, MaxBatchBytes, MustBeUnchanged);

    /// <summary>The changes in key order, for a preview.</summary>
    public IEnumerable<EntryDifference> Differences =>
        Changes
            .OrderBy(change => change.Key)
            .Select(change => new EntryDifference
            {
                Key = change.Key,
                Before = change.Before,
                After = change.Value is { } value ? new(change.Key, value) : null,
            });

    /// <summary>
    /// Puts the deletes last, so that a run that stops halfway has not removed a renamed key before writing its other
    /// name.
    /// </summary>
    public static ImportPlan Of(IEnumerable<ImportChange> changes, long? unchanged, bool mustBeUnchanged = false)
    {
        List<ImportChange> ordered = [.. changes.OrderBy(change => change.Value is null).ThenBy(change => change.Key)];
        int deletes = ordered.Count(change => change.Value is null);
        return new(ordered, ordered.Count - deletes, deletes, unchanged, mustBeUnchanged);
    }

    private static IEnumerable<List<ImportChange>> Split(
        IEnumerable<ImportChange> changes,
        int maxCount,
        long maxBytes,
        bool comparesPuts
    )
    {
        List<ImportChange> batch = [];
        HashSet<ByteSequence> keys = [];
        long bytes = 0;
        foreach (ImportChange change in changes)
        {
            long changeBytes = change.Bytes + (comparesPuts && change.Value is not null ? change.ComparisonBytes : 0);
            if (
                batch.Count == maxCount
                || keys.Contains(change.Key)
                || (batch.Count > 0 && bytes + changeBytes > maxBytes)
            )
            {
                yield return batch;
                batch = [];
                keys = [];
                bytes = 0;
            }

            batch.Add(change);
            keys.Add(change.Key);
            bytes += changeBytes;
        }

        if (batch.Count > 0)
        {
            yield return batch;
        }
    }
}
