using RaftStore.Etcd;
using RaftStore.Kvctl.Migration;

namespace RaftStore.Kvctl.Mirroring;

/// <summary>The operations that make the destination's keys equal to the source's.</summary>
/// <param name="Rest">The first key that was left out because of the size limit; null if no key was left out.</param>
internal sealed record KeyDiff(List<RequestOp> Changes, byte[]? Rest)
{
    /// <summary>Computes the operations. Deletions of adjacent keys are merged, so a range delete in the source needs only one operation.</summary>
    /// <param name="pairs">All keys of a range, as pairs in which <c>Left</c> is from the source and <c>Right</c> is from the destination. The source's leases
    /// must already be mapped to placeholders.</param>
    /// <param name="maxBytes">The maximum total size of the operations. The first operation is always returned, even if it alone exceeds the size
    /// limit.</param>
    public static async Task<KeyDiff> OfAsync(IAsyncEnumerable<ComparedKey> pairs, long maxBytes)
    {
        List<RequestOp> changes = [];
        long bytes = 0;
        DeleteRangeRequest? run = null;
        await foreach (ComparedKey pair in pairs)
        {
            if (pair.Left is null && run is not null && PrecedesCheckpoints(run.Key) == PrecedesCheckpoints(pair.Key))
            {
                bytes += run.RangeEnd.IsEmpty ? 3 * RevisionEventBatch.SizeOf(new KeyValue { Key = pair.Key }) : 0;
                run = run with { RangeEnd = EtcdKeyRange.Successor(pair.Key) };
                changes[^1] = new RequestOp { RequestDeleteRange = run };
                continue;
            }

            run = pair.Left is null ? new DeleteRangeRequest { Key = pair.Key } : null;
            if (pair.AreEqual)
            {
                continue;
            }

            if ((bytes += RevisionEventBatch.SizeOf(pair.Left ?? new KeyValue { Key = pair.Key })) > maxBytes && changes.Count > 0)
            {
                return new KeyDiff(changes, pair.Key.ToArray());
            }

            changes.Add(pair.Left is { } item ? Put(item, item.Lease) : new RequestOp { RequestDeleteRange = run });
        }

        return new KeyDiff(changes, Rest: null);
    }

    public static RequestOp Put(KeyValue item, long lease) => new() { RequestPut = new PutRequest { Key = item.Key, Value = item.Value, Lease = lease } };

    /// <summary>True if the key sorts before the reserved keys in which mirrors store their checkpoints. Checkpoint keys are hidden from listings, so a range
    /// delete across them would remove them by accident.</summary>
    private static bool PrecedesCheckpoints(ReadOnlyMemory<byte> key) => key.Span.SequenceCompareTo(MirrorKeys.Prefix) < 0;
}
