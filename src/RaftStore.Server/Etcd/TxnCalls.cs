using RaftStore.Etcd;
using RaftStore.Kv;
using RaftStore.Server.Service;
using RaftStore.Server.Startup;

namespace RaftStore.Server.Etcd;

/// <summary>Transactions: etcd's method <c>Txn</c>.</summary>
internal sealed class TxnCalls(NodeHost host, StoreService store)
{
    /// <summary>Carries out a transaction.</summary>
    public async Task<TxnResponse> TxnAsync(EtcdCall call, TxnRequest request)
    {
        KvTransaction transaction = ToTransaction(request);
        if (transaction.HasValidKeys && transaction.Check() is not null)
        {
            // Everything else that a transaction may not do has been checked.
            throw EtcdErrors.DuplicateKey();
        }

        ChangeOutcome outcome = await store.TransactAsync(call.Service, transaction, IsSerializable(request));
        return outcome.Problem is { } refused
            ? throw EtcdErrors.Of(refused)
            : ToResponse(request, outcome.Result) with { Header = host.HeaderAt(outcome.Result.Revision) };
    }

    /// <summary>The answer to a delete, without its header.</summary>
    public static DeleteRangeResponse ToDeleteResponse(in KvResult result) => new()
    {
        Deleted = result.Deleted,
        PrevKvs = result.Previous is { } one ? [one.ToMessage()] : [.. result.Parts.Select(part => part.Previous!.Value.ToMessage())],
    };

    /// <summary>True if it has operations, and all are reads that may be stale. etcd also lets bare comparisons be stale, but nobody asked for that.</summary>
    private static bool IsSerializable(TxnRequest request)
    {
        return (request.Success is [_, ..] || request.Failure is [_, ..]) && AreStaleReads(request.Success) && AreStaleReads(request.Failure);

        static bool AreStaleReads(List<RequestOp>? branch) => branch?.TrueForAll(operation => operation.RequestRange is { Serializable: true }) != false;
    }

    private static KvTransaction ToTransaction(TxnRequest request)
    {
        (List<Compare> compares, List<RequestOp> success, List<RequestOp> failure) = (request.Compare ?? [], request.Success ?? [], request.Failure ?? []);
        return Math.Max(compares.Count, Math.Max(success.Count, failure.Count)) > KvTransaction.OperationsMax
            ? throw EtcdErrors.TooManyOperations()
            : new KvTransaction([.. compares.Select(ToCompare)], ToOperations(success), ToOperations(failure));
    }

    /// <param name="compare">JSON can say null here.</param>
    private static KvCompare ToCompare(Compare? compare)
    {
        KeyRange range = EtcdMessages.ToRange((compare ?? throw EtcdErrors.EmptyKey()).Key, compare.RangeEnd);
        (KvCompareTarget target, long number) = compare.Target switch
        {
            CompareTarget.Version => (KvCompareTarget.Version, compare.Version),
            CompareTarget.Create => (KvCompareTarget.CreateRevision, compare.CreateRevision),
            CompareTarget.Mod => (KvCompareTarget.ModRevision, compare.ModRevision),
            CompareTarget.Lease => (KvCompareTarget.Lease, compare.Lease),
            _ => (KvCompareTarget.Value, 0),
        };
        KvCompareOperator how = compare.Result switch
        {
            CompareResult.Equal => KvCompareOperator.Equal,
            CompareResult.Greater => KvCompareOperator.Greater,
            CompareResult.Less => KvCompareOperator.Less,
            _ => KvCompareOperator.NotEqual,
        };
        return new KvCompare(
            compare.Key, compare.RangeEnd.IsEmpty ? null : range, target, how, number, target == KvCompareTarget.Value ? compare.Value : default);
    }

    private static KvOperations ToOperations(List<RequestOp> requests)
    {
        KvOperations operations = new();
        foreach (RequestOp request in requests)
        {
            if ((request ?? throw EtcdErrors.EmptyKey()).RequestRange is { } read)
            {
                operations.Read(EtcdMessages.ToQuery(read));
            }
            else if (request.RequestPut is { } put)
            {
                operations.Put(KvCalls.ToCommand(put, KvCalls.CheckPut(put)));
            }
            else if (request.RequestDeleteRange is { } delete)
            {
                KeyRange range = EtcdMessages.ToRange(delete.Key, delete.RangeEnd);
                if (delete.RangeEnd.IsEmpty)
                {
                    operations.Delete(new DeleteCommand(delete.Key.Span, wantsPrevious: delete.PrevKv));
                }
                else
                {
                    operations.Delete(new DeleteRangeCommand(range, delete.PrevKv));
                }
            }
            else if (request.RequestTxn is { } nested)
            {
                operations.Transact(ToTransaction(nested));
            }
            else
            {
                throw EtcdErrors.EmptyKey();
            }
        }

        return operations;
    }

    private static TxnResponse ToResponse(TxnRequest request, in KvResult result)
    {
        bool succeeded = result.Status == KvStatus.Done;
        long revision = result.Revision;
        List<RequestOp> requests = (succeeded ? request.Success : request.Failure) ?? [];
        return new TxnResponse
        {
            Succeeded = succeeded,
            Responses = [.. requests.Zip(result.Parts, (operation, part) => ToResponse(operation, part, new ResponseHeader { Revision = revision }))],
        };
    }

    private static ResponseOp ToResponse(RequestOp request, KvResult result, ResponseHeader header)
    {
        if (request.RequestRange is not null)
        {
            RangeAnswer answer = new([.. result.Parts.Select(part => part.Previous!.Value)], result.Deleted, More: result.Version != 0);
            return new ResponseOp { ResponseRange = KvCalls.ToResponse(answer) with { Header = header } };
        }

        if (request.RequestPut is not null)
        {
            return new ResponseOp { ResponsePut = new PutResponse { Header = header, PrevKv = result.Previous.ToMessage() } };
        }

        return request.RequestTxn is { } nested
            ? new ResponseOp { ResponseTxn = ToResponse(nested, result) with { Header = header } }
            : new ResponseOp { ResponseDeleteRange = ToDeleteResponse(result) with { Header = header } };
    }
}
