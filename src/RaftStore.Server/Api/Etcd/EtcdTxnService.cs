using RaftStore.Etcd;
using RaftStore.Kv;

namespace RaftStore.Server.Api.Etcd;

/// <summary>Transactions: etcd's method <c>Txn</c>.</summary>
internal sealed class EtcdTxnService(LocalNode node, KvService store)
{
    /// <summary>
    /// The maximum overhead per comparison or operation, in bytes, when a transaction is encoded as a command.
    /// </summary>
    private const int PartOverheadBytes = 64;

    /// <summary>Executes a transaction.</summary>
    public async Task<TxnResponse> TxnAsync(EtcdCall call, TxnRequest request)
    {
        int parts = EtcdTxnValidator.Check(request);
        KvTransaction transaction = ToTransaction(request);

        // The size limit should not count what our own encoding adds to the request.
        int uncountedBytes = parts * PartOverheadBytes;
        ChangeOutcome outcome = await store.TransactAsync(
            call.Service with
            {
                Aborted = call.Cancelled,
            },
            transaction,
            IsSerializable(request),
            uncountedBytes
        );
        return await EtcdKvService.RespondAsync(call, outcome, !transaction.OnlyReads, async () =>
            await ToResponseAsync(call, request, outcome.Result, outcome.Reader) with
            {
                Header = node.HeaderAt(outcome.Result.Revision),
            }
        );
    }

    /// <summary>The response to a delete, without its header.</summary>
    public static async ValueTask<DeleteRangeResponse> ToDeleteResponseAsync(
        EtcdCall call,
        KvResult result,
        KvReader? reader
    ) =>
        new()
        {
            Deleted = result.Deleted,
            PrevKvs = result.Deferred is { } query
                ? (await DeferredKeyValueList.ReadAsync(call, reader!.Read(query))).Items
                : ItemsOf(result),
        };

    private static List<KeyValue> ItemsOf(in KvResult result) =>
        result.Previous is { } one
            ? [one.ToMessage()]
            : [.. result.Parts.Select(part => part.Previous!.Value.ToMessage())];

    /// <summary>
    /// True if the transaction has operations, and all of them are serializable reads. A transaction with only
    /// comparisons is serializable in etcd, but linearizable here.
    /// </summary>
    private static bool IsSerializable(TxnRequest request)
    {
        return (request.Success is [_, ..] || request.Failure is [_, ..])
            && AreStaleReads(request.Success)
            && AreStaleReads(request.Failure);

        static bool AreStaleReads(List<RequestOp>? branch) =>
            branch?.TrueForAll(operation => operation.RequestRange is { Serializable: true }) != false;
    }

    private static KvTransaction ToTransaction(TxnRequest request) =>
        new(
            request.Compare?.ConvertAll(ToCompare) ?? [],
            ToOperations(request.Success ?? []),
            ToOperations(request.Failure ?? [])
        );

    private static KvCompare ToCompare(Compare compare)
    {
        KvRange range = EtcdMessages.ToRange(compare.Key, compare.RangeEnd);
        (KvCompareTarget target, long number) = compare.Target switch
        {
            CompareTarget.Version => (KvCompareTarget.Version, compare.Version),
            CompareTarget.Create => (KvCompareTarget.CreateRevision, compare.CreateRevision),
            CompareTarget.Mod => (KvCompareTarget.ModRevision, compare.ModRevision),
            CompareTarget.Lease => (KvCompareTarget.Lease, compare.Lease),
            CompareTarget.Value => (KvCompareTarget.Value, 0),
            _ => throw EtcdErrors.Invalid("invalid compare target"),
        };
        KvCompareOperator how = compare.Result switch
        {
            CompareResult.Equal => KvCompareOperator.Equal,
            CompareResult.Greater => KvCompareOperator.Greater,
            CompareResult.Less => KvCompareOperator.Less,
            CompareResult.NotEqual => KvCompareOperator.NotEqual,
            _ => throw EtcdErrors.Invalid("invalid compare result"),
        };
        return new KvCompare(
            compare.Key,
            compare.RangeEnd.IsEmpty ? null : range,
            target,
            how,
            number,
            target == KvCompareTarget.Value ? compare.Value : default
        );
    }

    private static KvOperations ToOperations(List<RequestOp> requests)
    {
        KvOperations operations = new();
        foreach (RequestOp request in requests)
        {
            if (request.RequestRange is { } read)
            {
                operations.Read(EtcdMessages.ToQuery(read));
            }
            else if (request.RequestPut is { } put)
            {
                operations.Put(EtcdKvService.ToCommand(put, EtcdKvService.CheckPut(put)));
            }
            else if (request.RequestDeleteRange is { } delete)
            {
                KvRange range = EtcdMessages.ToRange(delete.Key, delete.RangeEnd);
                if (delete.RangeEnd.IsEmpty)
                {
                    operations.Delete(new DeleteCommand(delete.Key.Span, wantsPrevious: delete.PrevKv));
                }
                else
                {
                    operations.Delete(new DeleteRangeCommand(range, delete.PrevKv));
                }
            }
            else
            {
                operations.Transact(ToTransaction(request.RequestTxn!));
            }
        }

        return operations;
    }

    private static async ValueTask<TxnResponse> ToResponseAsync(
        EtcdCall call,
        TxnRequest request,
        KvResult result,
        KvReader? reader
    )
    {
        bool succeeded = result.Status == KvStatus.Done;
        List<RequestOp> requests = (succeeded ? request.Success : request.Failure) ?? [];
        ResponseHeader header = new();
        List<ResponseOp> responses = new(requests.Count);
        for (int i = 0; i < requests.Count; i++)
        {
            if (requests[i].RequestRange is { Revision: > 0 } past)
            {
                call.Service.Audit?.NotePastRead(EtcdMessages.ToRange(past.Key, past.RangeEnd), past.Revision);
            }

            // Operations that precede the transaction's first write report the revision from before the transaction.
            KvResult part = result.Parts[i];
            if (header.Revision != part.Revision)
            {
                header = new ResponseHeader { Revision = part.Revision };
            }

            responses.Add(
                requests[i] switch
                {
                    { RequestRange: not null } when part.Deferred is { } query => new ResponseOp
                    {
                        ResponseRange = await EtcdKvService.ReadAsync(call, reader!.Read(query)) with
                        {
                            Header = header,
                        },
                    },
                    // The result of a read reuses two fields: Deleted is the count, and Version is not 0 if there are
                    // more items.
                    { RequestRange: not null } => new ResponseOp
                    {
                        ResponseRange = new()
                        {
                            Header = header,
                            Kvs = ItemsOf(part),
                            Count = part.Deleted,
                            More = part.Version != 0,
                        },
                    },

                    // Consecutive puts that return no previous value share one response object, so the serializer
                    // computes the size only once.
                    { RequestPut: not null }
                        when part.Previous is null
                            && responses is [.., { ResponsePut: { PrevKv: null } put } same]
                            && put.Header == header => same,
                    { RequestPut: not null } => new ResponseOp
                    {
                        ResponsePut = new PutResponse { Header = header, PrevKv = part.Previous.ToMessage() },
                    },
                    { RequestTxn: { } nested } => new ResponseOp
                    {
                        ResponseTxn = await ToResponseAsync(call, nested, part, reader) with
                        {
                            Header = new ResponseHeader(),
                        },
                    },
                    _ => new ResponseOp
                    {
                        ResponseDeleteRange = await ToDeleteResponseAsync(call, part, reader) with { Header = header },
                    },
                }
            );
        }

        return new TxnResponse { Succeeded = succeeded, Responses = responses };
    }
}
