using RaftStore.Etcd;
using RaftStore.Kv;
using RaftStore.Node;
using RaftStore.Server.Service;
using RaftStore.Server.Startup;

namespace RaftStore.Server.Etcd;

/// <summary>Reads and writes of keys: etcd's service <c>KV</c>.</summary>
internal sealed class KvCalls(NodeHost host, StoreService store)
{
    /// <summary>The longest value that is sent from whatever thread has it.</summary>
    private const int ShortBytesMax = 16 << 10;

    /// <summary>Reads a range.</summary>
    public async Task<RangeResponse> RangeAsync(EtcdCall call, RangeRequest request)
    {
        RangeQuery query = EtcdMessages.ToQuery(request);
        bool isShort = request.RangeEnd.IsEmpty && query is { IsSimple: true, CountOnly: false, KeysOnly: false };
        ReadTerms terms = new(request.Serializable, Revision: query.Revision == 0 ? null : query.Revision);
        ReadOutcome read = await store.ReadAsync(call.Service, terms, isShort ? ResumeOn.Pump : ResumeOn.ThreadPool);
        if (read.Problem is { } refused)
        {
            throw EtcdErrors.Of(refused);
        }

        KvView view = read.View!;
        if (isShort)
        {
            if (!view.TryGet(request.Key.Span, view.Revision, out KvItem item))
            {
                return new RangeResponse { Header = host.HeaderAt(view.Revision) };
            }

            if (item.Value.Length > ShortBytesMax)
            {
                // Copying and sending takes too long for the pump's thread.
                await Task.CompletedTask.ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
            }

            return new RangeResponse { Header = host.HeaderAt(view.Revision), Kvs = [item.ToMessage()], Count = 1 };
        }

        return ToResponse(view.Answer(query)) with { Header = host.HeaderAt(view.Revision) };
    }

    /// <summary>Writes a key.</summary>
    public async Task<PutResponse> PutAsync(EtcdCall call, PutRequest request)
    {
        PutLease lease = CheckPut(request);
        ChangeOutcome outcome = await store.WriteAsync(call.Service, ToCommand(request, lease), request.PrevKv ? ResumeOn.ThreadPool : ResumeOn.Pump);
        return outcome.Problem is { } refused
            ? throw EtcdErrors.Of(refused)
            : new PutResponse { Header = host.HeaderAt(outcome.Result.Revision), PrevKv = outcome.Result.Previous.ToMessage() };
    }

    /// <summary>Deletes a range.</summary>
    public async Task<DeleteRangeResponse> DeleteRangeAsync(EtcdCall call, DeleteRangeRequest request)
    {
        KeyRange range = EtcdMessages.ToRange(request.Key, request.RangeEnd);
        ChangeOutcome outcome = await (request.RangeEnd.IsEmpty
            ? store.WriteAsync(call.Service, new DeleteCommand(request.Key.Span, wantsPrevious: request.PrevKv))
            : store.WriteAsync(call.Service, new DeleteRangeCommand(range, request.PrevKv)));
        return outcome.Problem is { } refused
            ? throw EtcdErrors.Of(refused)
            : TxnCalls.ToDeleteResponse(outcome.Result) with { Header = host.HeaderAt(outcome.Result.Revision) };
    }

    /// <summary>Drops the history before a revision.</summary>
    public async Task<CompactionResponse> CompactAsync(EtcdCall call, CompactionRequest request)
    {
        ChangeOutcome outcome = await store.WriteAsync(call.Service, new CompactCommand(Math.Max(0, request.Revision)));
        return outcome.Problem is { } refused ? throw EtcdErrors.Of(refused) : new CompactionResponse { Header = host.HeaderAt(outcome.Result.Revision) };
    }

    /// <summary>The command for a put that has passed <see cref="CheckPut"/>.</summary>
    public static PutCommand ToCommand(PutRequest request, PutLease lease) =>
        new(request.Key.Span, request.Value.Span, wantsPrevious: request.PrevKv, lease: lease) { KeepsValue = request.IgnoreValue };

    /// <summary>Checks a put.</summary>
    /// <returns>The key's lease.</returns>
    public static PutLease CheckPut(PutRequest request)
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

        return request.IgnoreLease ? PutLease.Kept : request.Lease == 0 ? PutLease.None : PutLease.Of(request.Lease);
    }

    /// <summary>The answer to a query, without its header.</summary>
    public static RangeResponse ToResponse(in RangeAnswer answer) => new()
    {
        Kvs = [.. answer.Items.Select(item => item.ToMessage())],
        Count = answer.Count,
        More = answer.More,
    };
}
