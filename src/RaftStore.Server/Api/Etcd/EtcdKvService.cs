using Grpc.Core;
using RaftStore.Etcd;
using RaftStore.Kv;
using RaftStore.Kv.Mvcc;
using RaftStore.Node;
using RaftStore.Server.Overload;
using RaftStore.Server.Requests;
using RaftStore.Services.Overload;

namespace RaftStore.Server.Api.Etcd;

/// <summary>Reads and writes of keys: etcd's service <c>KV</c>.</summary>
internal sealed class EtcdKvService(LocalNode node, KvService store, FairQueuing fairness)
{
    /// <summary>Reads a range.</summary>
    public async Task<RangeResponse> RangeAsync(EtcdCall call, RangeRequest request)
    {
        RangeQuery query = EtcdMessages.ToQuery(request);
        call.Service.Audit?.Note(query.Range, KeyAccess.Read);

        // A plain get of one key is the common case. It skips the range cursor, and responds on the event loop.
        bool isSingleKey = request.RangeEnd.IsEmpty && query is { IsSimple: true, CountOnly: false, KeysOnly: false };
        ReadOutcome read = isSingleKey
            ? await store.ReadAsync(call.Service, ConstraintsOf(request, query), ContinuationThread.EventLoop)
            : await store.ScanAsync(call.Service, ConstraintsOf(request, query));
        KvReader reader = read.Reader ?? throw ErrorOf(call, query, read.Problem!);
        RangeResponse? response = null;
        try
        {
            ResponseHeader header = node.HeaderAt(reader.View.Revision);
            if (isSingleKey)
            {
                bool exists = reader.TryGet(
                    request.Key.Span,
                    header.Revision,
                    MessageMemoryLimiter.FreeBytes,
                    out StoredItem item,
                    out int valueBytes,
                    out _
                );

                // The lengths differ if TryGet left out a long value. The general path below then reads it.
                if (valueBytes == item.Value.Length)
                {
                    return new RangeResponse
                    {
                        Header = header,
                        Kvs = exists ? [item.ToMessage()] : null,
                        Count = exists ? 1 : 0,
                    };
                }

                // Move to the thread pool, because copying and sending the items would block the event loop.
                await fairness.NextTimeSlice(call.Service.Caller);
            }

            // While a long response is sent, the caller's permission for this range is checked again.
            call.Http?.Features.Get<ApiRequest>()?.ListedRange = query.Range;
            response = await ReadAsync(call, reader.Read(query)) with { Header = header };
            return response;
        }
        finally
        {
            Release(call, reader, response);
        }
    }

    /// <summary>Streams a range as several messages, all at the same revision, as etcd 3.7 does.</summary>
    public async Task RangeStreamAsync(
        EtcdCall call,
        RangeRequest request,
        IServerStreamWriter<RangeStreamResponse> responses
    )
    {
        RangeQuery query = EtcdMessages.ToQuery(request);
        call.Service.Audit?.Note(query.Range, KeyAccess.Read);

        // A stream may read a past revision, but only in ascending key order and without filters.
        if (!(query with { Revision = 0 }).IsSimple)
        {
            string what = query is { Order: RangeSortOrder.Key, IsDescending: false }
                ? "revision filters"
                : "custom sort orders";
            throw new RpcException(new Status(StatusCode.Unimplemented, $"RangeStream does not support {what}"));
        }

        using ReadOutcome read = await store.ScanAsync(call.Service, ConstraintsOf(request, query));
        RangeCursor cursor = (read.Reader ?? throw ErrorOf(call, query, read.Problem!)).Read(query);
        PageBounds all = await cursor.MeasureAsync(call.Http!);
        if (
            await call.Http!.HoldResponseAsync(2 * MessageMemoryLimiter.BytesForChunks(all.LongestBytes)) is { } refused
        )
        {
            throw EtcdErrors.OfMemory(refused);
        }

        ApiRequest.Of(call.Http!).ListedRange = query.Range;
        List<KeyValue> chunk = [];
        long bytes = 0;
        await foreach (StoredItem item in cursor.ItemsAsync(call.NextTimeSlice))
        {
            if (bytes >= ResponseMemory.ChunkBytes)
            {
                await responses.WriteAsync(
                    new RangeStreamResponse { RangeResponse = new RangeResponse { Kvs = chunk } },
                    call.Cancelled
                );
                await fairness.NextTimeSlice(call.Service.Caller);
                ApiRequest.Of(call.Http!).DemandAccess();
                chunk = [];
                bytes = 0;
            }

            chunk.Add(item.ToMessage());
            bytes += item.Key.Length + item.Value.Length + KvLimits.VersionOverheadBytes;
        }

        long count = await cursor.CountAsync(call.NextTimeSlice);
        RangeResponse last = new()
        {
            Header = node.HeaderAt(read.View!.Revision),
            Kvs = chunk,
            More = cursor.More,
            Count = count,
        };
        await responses.WriteAsync(new RangeStreamResponse { RangeResponse = last }, call.Cancelled);
    }

    /// <summary>Writes a key.</summary>
    public async Task<PutResponse> PutAsync(EtcdCall call, PutRequest request)
    {
        LeaseBinding lease = CheckPut(request);
        call.Service.Audit?.Lease = request.Lease;
        ChangeOutcome outcome = await store.WriteAsync(
            call.Service,
            ToCommand(request, lease),
            request.PrevKv ? ContinuationThread.ThreadPool : ContinuationThread.EventLoop
        );
        EtcdErrors.ThrowIfAny(outcome.Problem);
        return new PutResponse
        {
            Header = node.HeaderAt(outcome.Result.Revision),
            PrevKv = outcome.Result.Previous.ToMessage(),
        };
    }

    /// <summary>Deletes a range.</summary>
    public async Task<DeleteRangeResponse> DeleteRangeAsync(EtcdCall call, DeleteRangeRequest request)
    {
        KvRange range = EtcdMessages.ToRange(request.Key, request.RangeEnd);
        ChangeOutcome outcome;
        if (request.RangeEnd.IsEmpty)
        {
            outcome = await store.WriteAsync(
                call.Service,
                new DeleteCommand(request.Key.Span, wantsPrevious: request.PrevKv)
            );
        }
        else if (request.PrevKv)
        {
            outcome = await store.DeleteWithPreviousAsync(call.Service, range);
        }
        else
        {
            outcome = await store.WriteAsync(call.Service, new DeleteRangeCommand(range));
        }

        return await RespondAsync(call, outcome, hasWritten: true, async () =>
            await EtcdTxnService.ToDeleteResponseAsync(call, outcome.Result, outcome.Reader) with
            {
                Header = node.HeaderAt(outcome.Result.Revision),
            }
        );
    }

    /// <summary>Drops the history before a revision.</summary>
    public async Task<CompactionResponse> CompactAsync(EtcdCall call, CompactionRequest request)
    {
        long revision = request.Revision;
        if (revision < 0)
        {
            throw EtcdErrors.Compacted();
        }

        call.Service.Audit?.NoteAbout($"compact to {revision}");
        ChangeOutcome outcome = await store.WriteAsync(call.Service, new CompactCommand(revision));
        EtcdErrors.ThrowIfAny(outcome.Problem);
        return new CompactionResponse { Header = node.HeaderAt(outcome.Result.Revision) };
    }

    /// <summary>The command for a put that has passed <see cref="CheckPut"/>.</summary>
    public static PutCommand ToCommand(PutRequest request, LeaseBinding lease) =>
        new(request.Key.Span, request.Value.Span, wantsPrevious: request.PrevKv, lease: lease)
        {
            KeepsValue = request.IgnoreValue,
        };

    /// <summary>Checks a put.</summary>
    /// <returns>The key's lease.</returns>
    public static LeaseBinding CheckPut(PutRequest request)
    {
        if (request.Key.IsEmpty)
        {
            throw EtcdErrors.EmptyKey();
        }

        if (request.IgnoreValue && !request.Value.IsEmpty)
        {
            throw EtcdErrors.ValueProvided();
        }

        if (request.IgnoreLease && request.Lease != 0)
        {
            throw EtcdErrors.LeaseProvided();
        }

        if (request.IgnoreLease)
        {
            return LeaseBinding.Kept;
        }

        return request.Lease == 0 ? LeaseBinding.None : LeaseBinding.Of(request.Lease);
    }

    /// <summary>The response to a query, without its header.</summary>
    public static async ValueTask<RangeResponse> ReadAsync(EtcdCall call, RangeCursor cursor)
    {
        (List<KeyValue> items, bool more) = await DeferredKeyValueList.ReadAsync(call, cursor);
        long count = await cursor.CountAsync(call.NextTimeSlice);
        return new RangeResponse
        {
            Kvs = items,
            More = more,
            Count = count,
        };
    }

    /// <summary>Builds the response to a command, and takes ownership of the outcome's reader.</summary>
    /// <param name="hasWritten">
    /// True if the command was a write. If the response to a write cannot be built, the error tells the client that the
    /// write was still applied.
    /// </param>
    public static async ValueTask<T> RespondAsync<T>(
        EtcdCall call,
        ChangeOutcome outcome,
        bool hasWritten,
        Func<ValueTask<T>> make
    )
        where T : class
    {
        EtcdErrors.ThrowIfAny(outcome.Problem);
        T? response = null;
        try
        {
            response = await make();
            return response;
        }
        catch (Exception lost) when (hasWritten && lost is RevisionCompactedException or RpcException)
        {
            throw EtcdErrors.ResponseDropped();
        }
        finally
        {
            Release(call, outcome.Reader, response);
        }
    }

    /// <summary>
    /// Converts a read error. A caller without read permission must not learn whether the revision was compacted.
    /// </summary>
    private RpcException ErrorOf(EtcdCall call, RangeQuery query, Problem problem)
    {
        bool isSafeToShow =
            problem.Type.Status is StatusCodes.Status401Unauthorized or >= StatusCodes.Status500InternalServerError
            || store.MayStillRead(call.Service, query.Range);
        return EtcdErrors.Of(isSafeToShow ? problem : Authorizer.Refuse(isAuthenticated: true));
    }

    private static ReadConstraints ConstraintsOf(RangeRequest request, in RangeQuery query) =>
        new(request.Serializable, Revision: request.Revision > 0 ? request.Revision : null)
        {
            ReadsKeys = true,
            Range = query.Range,
            IsShared = true,
        };

    /// <summary>
    /// Releases the reader. If the response still has items to read from the store, the reader stays open until the
    /// request ends.
    /// </summary>
    private static void Release(EtcdCall call, KvReader? reader, object? response)
    {
        if (reader is not null && DeferredKeyValueList.In(response).Any())
        {
            call.Http!.Response.RegisterForDispose(reader);
        }
        else
        {
            reader?.Dispose();
        }
    }
}
