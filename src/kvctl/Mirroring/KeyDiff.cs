using RaftStore.Etcd;
using RaftStore.Kvctl.Migration;

namespace RaftStore.Kvctl.Mirroring;

/// <summary>The operations that make the destination's keys equal to the source's.</summary>
/// <param name="Rest">The first key that did not fit; null if the operations are complete.</param>
internal sealed record KeyDiff(List<RequestOp> Changes, byte[]? Rest)
{
    /// <summary>Computes the operations. Adjacent keys are deleted as one range, so a range delete of any size becomes one operation again.</summary>
    /// <param name="pairs">All keys of a range, with the source on the left. Its leases must be placeholders already.</param>
    /// <param name="maxBytes">The limit for the operations. The first operation may exceed it.</param>
    public static async Task<KeyDiff> OfAsync(IAsyncEnumerable<ComparedKey> pairs, long maxBytes)
    {
        List<RequestOp> changes = [];
        long bytes = 0;
        DeleteRangeRequest? run = null;
        await foreach (ComparedKey pair in pairs)
        {
            if (pair.Left is null && run is not null && PrecedesCheckpoints(run.Key) == PrecedesCheckpoints(pair.Key))
            {
                bytes += run.RangeEnd.IsEmpty ? 3 * WatchedRevision.SizeOf(new KeyValue { Key = pair.Key }) : 0;
                run = run with { RangeEnd = EtcdKeyRange.Successor(pair.Key) };
                changes[^1] = new RequestOp { RequestDeleteRange = run };
                continue;
            }

            run = pair.Left is null ? new DeleteRangeRequest { Key = pair.Key } : null;
            if (pair.AreEqual)
            {
                continue;
            }

            if ((bytes += WatchedRevision.SizeOf(pair.Left ?? new KeyValue { Key = pair.Key })) > maxBytes && changes.Count > 0)
            {
                return new KeyDiff(changes, pair.Key.ToArray());
            }

            changes.Add(pair.Left is { } item ? Put(item, item.Lease) : new RequestOp { RequestDeleteRange = run });
        }

        return new KeyDiff(changes, Rest: null);
    }

    public static RequestOp Put(KeyValue item, long lease) => new() { RequestPut = new PutRequest { Key = item.Key, Value = item.Value, Lease = lease } };

    /// <summary>The listings leave out the checkpoints, so a range must not extend across them.</summary>
    private static bool PrecedesCheckpoints(ReadOnlyMemory<byte> key) => key.Span.SequenceCompareTo(MirrorKeys.Prefix) < 0;
}
