using System.IO.Hashing;
using RaftStore.Etcd;
using RaftStore.Kv;

namespace RaftStore.Server.Api.Etcd;

/// <summary>Applies etcd 3.5.30's validation of transactions, which is stricter than our state machine's.</summary>
internal static class EtcdTxnValidator
{
    /// <summary>Checks a transaction.</summary>
    /// <returns>The number of comparisons and operations in the transaction, including nested ones.</returns>
    /// <exception cref="Grpc.Core.RpcException">
    /// There are too many comparisons or operations, one is malformed, or two operations conflict.
    /// </exception>
    public static int Check(TxnRequest request)
    {
        int total = CheckParts(request, KvTransaction.MaxOperations, depth: 0);
        foreach (List<RequestOp>? branch in (ReadOnlySpan<List<RequestOp>?>)[request.Success, request.Failure])
        {
            if (MayConflict(branch ?? []))
            {
                CheckConflicts(branch);
            }
        }

        return total;
    }

    /// <summary>
    /// Quickly rules out conflicts in common cases. A branch cannot conflict if it is a single non-nested operation, or
    /// if it only reads keys and puts distinct keys.
    /// </summary>
    private static bool MayConflict(List<RequestOp> branch)
    {
        if (branch is [] or [{ RequestTxn: null }])
        {
            return false;
        }

        // Two keys with the same hash only cause the exact check to run.
        HashSet<ulong> hashes = new(branch.Count);
        return !branch.TrueForAll(operation =>
            operation.RequestPut is { } put
                ? hashes.Add(XxHash3.HashToUInt64(put.Key.Span))
                : operation.RequestRange is not null
        );
    }

    /// <param name="maxParts">
    /// The maximum length of each of the compare, success and failure lists. For a nested transaction, the maximum is
    /// reduced by the length of the longest of those three lists in the parent.
    /// </param>
    private static int CheckParts(TxnRequest request, int maxParts, int depth)
    {
        List<Compare> compares = request.Compare ?? [];
        List<RequestOp> success = request.Success ?? [];
        List<RequestOp> failure = request.Failure ?? [];
        int maxNestedParts =
            (depth < KvTransaction.MaxDepth ? maxParts : 0)
            - Math.Max(compares.Count, Math.Max(success.Count, failure.Count));
        if (maxNestedParts < 0)
        {
            throw EtcdErrors.TooManyOperations();
        }

        // A list from the JSON gateway may contain null.
        if (compares.Exists(compare => compare is not { Key.IsEmpty: false }))
        {
            throw EtcdErrors.EmptyKey();
        }

        return compares.Count
            + success.Concat(failure).Sum(operation => 1 + CheckOperation(operation, maxNestedParts, depth));
    }

    /// <returns>The number of parts that are nested in the operation.</returns>
    private static int CheckOperation(RequestOp? operation, int maxParts, int depth)
    {
        if (operation is not null && KindsOf(operation) > 1)
        {
            throw EtcdErrors.Invalid("an operation of a txn request has more than one kind");
        }

        switch (operation)
        {
            case { RequestRange.Key.IsEmpty: true } or { RequestDeleteRange.Key.IsEmpty: true }:
                throw EtcdErrors.EmptyKey();
            case { RequestPut: { } put }:
                EtcdKvService.CheckPut(put);
                return 0;
            case { RequestTxn: { } nested }:
                return CheckParts(nested, maxParts, depth + 1);
            case { RequestRange: not null } or { RequestDeleteRange: not null }:
                return 0;
            default:
                throw EtcdErrors.KeyNotFound();
        }
    }

    private static int KindsOf(RequestOp operation) =>
        (operation.RequestRange is null ? 0 : 1)
        + (operation.RequestPut is null ? 0 : 1)
        + (operation.RequestDeleteRange is null ? 0 : 1)
        + (operation.RequestTxn is null ? 0 : 1);

    /// <summary>
    /// Checks that a branch does not put a key twice, or both put and delete a key. Like etcd, the check ignores
    /// open-ended range deletes. A nested transaction is allowed to delete a key that an earlier nested transaction
    /// put.
    /// </summary>
    /// <returns>The keys that the branch may put, and the ranges that it may delete.</returns>
    private static (SortedSet<ReadOnlyMemory<byte>> Puts, List<KvRange> Deletes) CheckConflicts(List<RequestOp>? branch)
    {
        branch ??= [];
        SortedSet<ReadOnlyMemory<byte>> puts = new(KeyOrder.Instance);
        List<KvRange> deletes = [];
        AddPuts(
            branch.Where(operation => operation.RequestPut is not null).Select(operation => operation.RequestPut!.Key)
        );

        // Each nested delete is checked against the branch's own puts and, because of the reverse order, those of later
        // nested transactions.
        foreach (TxnRequest nested in branch.Select(operation => operation.RequestTxn).OfType<TxnRequest>().Reverse())
        {
            var success = CheckConflicts(nested.Success);
            var failure = CheckConflicts(nested.Failure);
            AddDeletes(success.Deletes.Concat(failure.Deletes));

            // Only one of the two branches runs, so both may put the same key.
            AddPuts(success.Puts.Concat(failure.Puts.Where(key => !success.Puts.Contains(key))));
        }

        AddDeletes(
            branch
                .Select(operation => operation.RequestDeleteRange)
                .OfType<DeleteRangeRequest>()
                .Select(delete =>
                    delete.RangeEnd.IsEmpty ? KvRange.Only(delete.Key) : KvRange.Between(delete.Key, delete.RangeEnd)
                )
        );
        return (puts, deletes);

        void AddPuts(IEnumerable<ReadOnlyMemory<byte>> keys)
        {
            if (!keys.All(puts.Add))
            {
                throw EtcdErrors.DuplicateKey();
            }
        }

        void AddDeletes(IEnumerable<KvRange> ranges)
        {
            foreach (KvRange range in ranges)
            {
                // If the range contains any put, it contains the first put at or after its start.
                if (
                    KeyOrder.Instance.Compare(range.Start, puts.Max) <= 0
                    && range.Contains(puts.GetViewBetween(range.Start, puts.Max).Min.Span)
                )
                {
                    throw EtcdErrors.DuplicateKey();
                }

                deletes.Add(range);
            }
        }
    }
}
