using RaftStore.Client;
using RaftStore.Kv.Commands;

namespace RaftStore.Kvctl.Migration;

/// <summary>The changes of an import, and how they are divided into transactions.</summary>
/// <param name="Changes">The puts and then the deletes. They are enumerated more than once.</param>
/// <param name="Unchanged">
/// How many keys already have the file's value; null if the file was not compared with the store.
/// </param>
internal sealed record ImportPlan(IEnumerable<ImportChange> Changes, long Puts, long Deletes, long? Unchanged)
{
    /// <summary>Why an import is not atomic.</summary>
    public const string Limits = "one transaction holds at most 128 changes and 4 MiB, and no key twice";

    /// <summary>The transaction size that every cluster accepts.</summary>
    private const long MaxTransactionBytes = 4 << 20;

    /// <summary>
    /// An import that is not atomic anyway sends smaller transactions, so that other clients wait less.
    /// </summary>
    private const long MaxBatchBytes = 256 << 10;

    /// <summary>True to write a key only if it still is as in <see cref="ImportChange.Before"/>.</summary>
    public bool MustBeUnchanged { get; init; }

    /// <summary>Whether all changes fit into one request.</summary>
    public bool IsAtomic { get; } = !Split(Changes, MaxTransactionBytes).Skip(1).Any();

    /// <summary>The changes of each request, in order.</summary>
    public IEnumerable<List<ImportChange>> Batches => Split(Changes, IsAtomic ? MaxTransactionBytes : MaxBatchBytes);

    /// <summary>
    /// Puts the deletes last, so that a run that stops halfway has not removed a renamed key before writing its other
    /// name.
    /// </summary>
    public static ImportPlan Of(IEnumerable<ImportChange> changes, long? unchanged)
    {
        List<ImportChange> ordered = [.. changes.OrderBy(change => change.Value is null).ThenBy(change => change.Key)];
        int deletes = ordered.Count(change => change.Value is null);
        return new(ordered, ordered.Count - deletes, deletes, unchanged);
    }

    private static IEnumerable<List<ImportChange>> Split(IEnumerable<ImportChange> changes, long maxBytes)
    {
        List<ImportChange> batch = [];
        HashSet<ByteSequence> keys = [];
        long bytes = 0;
        foreach (ImportChange change in changes)
        {
            if (
                batch.Count == KvTransaction.MaxOperations
                || keys.Contains(change.Key)
                || (batch.Count > 0 && bytes + change.Bytes > maxBytes)
            )
            {
                yield return batch;
                batch = [];
                keys = [];
                bytes = 0;
            }

            batch.Add(change);
            keys.Add(change.Key);
            bytes += change.Bytes;
        }

        if (batch.Count > 0)
        {
            yield return batch;
        }
    }
}
