using System.Buffers.Text;
using System.Text;
using System.Text.Json;
using System.Text.Json.Serialization;
using Grpc.Core;
using RaftStore.Etcd;
using static RaftStore.TestKit.EtcdCaller;

namespace RaftStore.Integration.Costs;

/// <summary>The request that a scenario describes, for either API.</summary>
internal sealed class GeneratedRequest(Scenario scenario, GeneratedStore store)
{
    private static readonly JsonSerializerOptions WithoutNulls = new()
    {
        DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull,
    };

    public long RequestBytes { get; private set; }

    public long ResponseBytes { get; private set; }

    /// <summary>
    /// The watches. They are the request of <see cref="Call.Watch"/>, and are open during the other calls.
    /// </summary>
    public IEnumerable<WatchCreateRequest> Watches =>
        Enumerable
            .Range(0, scenario[Factor.Watches])
            .Select(index =>
            {
                string prefix = store.PrefixOf(index),
                    end = scenario.Has(Factor.DistinctWatches) ? $"~~{index}" : "~~";
                return new WatchCreateRequest
                {
                    Key = Bytes(scenario.Has(Factor.WatchElsewhere) ? prefix + "~" : prefix),
                    RangeEnd = Bytes(prefix + end),
                    StartRevision =
                        scenario.Call == Call.Watch && scenario.Has(Factor.InThePast) ? store.EmptyRevision + 1 : 0,
                    PrevKv = scenario.Has(Factor.Previous),
                    Filters = scenario.Has(Factor.Filtered) ? [FilterType.Noput] : null,
                };
            });

    public Task SendAsync(AccountClient client, AccountClient root, WatchStream watches)
    {
        (RequestBytes, ResponseBytes) = (0, 0);
        string lease = $"/v1/leases/{store.Lease}";
        return (scenario.Call, scenario.Has(Factor.Http)) switch
        {
            (Call.Txn, false) => GrpcAsync(client, EtcdMethods.Txn, Transaction()),
            (Call.Txn, true) => HttpAsync(client, HttpMethod.Post, "/v1/txn", JsonOf(Transaction())),
            (Call.List, false) => GrpcAsync(client, EtcdMethods.Range, Read(0)),
            (Call.List, true) => HttpAsync(client, HttpMethod.Get, PathOf(Read(0))),
            (Call.Delete, false) => GrpcAsync(client, EtcdMethods.DeleteRange, Delete(0)),
            (Call.Delete, true) => HttpAsync(client, HttpMethod.Delete, PathOf(Delete(0).Key, Delete(0).RangeEnd)),
            (Call.ReadLease, false) => GrpcAsync(
                client,
                EtcdMethods.LeaseTimeToLive,
                new LeaseTimeToLiveRequest { Id = store.Lease, Keys = true }
            ),
            (Call.ReadLease, true) => HttpAsync(client, HttpMethod.Get, $"{lease}?keys=true"),
            (Call.RenewLease, false) => GrpcAsync(
                client,
                EtcdMethods.LeaseKeepAlive,
                new LeaseKeepAliveRequest { Id = store.Lease }
            ),
            (Call.RenewLease, true) => HttpAsync(client, HttpMethod.Post, $"{lease}/keepalive"),
            (Call.RevokeLease, false) => GrpcAsync(
                client,
                EtcdMethods.LeaseRevoke,
                new LeaseRevokeRequest { Id = store.Lease }
            ),
            (Call.RevokeLease, true) => HttpAsync(client, HttpMethod.Delete, lease),
            (Call.ListLeases, false) => GrpcAsync(client, EtcdMethods.LeaseLeases, new LeaseLeasesRequest()),
            (Call.ListLeases, true) => HttpAsync(client, HttpMethod.Get, "/v1/leases"),
            (Call.Watch, _) => WatchAsync(watches),
            (Call.ChangeRole, _) => ChangeRoleAsync(client, root),
            _ => throw new InvalidOperationException($"There is no call {scenario.Call}."),
        };
    }

    private static string PathOf(ReadOnlyMemory<byte> start, ReadOnlyMemory<byte> end) =>
        end.IsEmpty
            ? $"/v1/kv?key64={Base64Url.EncodeToString(start.Span)}"
            : $"/v1/kv?start64={Base64Url.EncodeToString(start.Span)}&end64={Base64Url.EncodeToString(end.Span)}";

    private static string PathOf(RangeRequest read) =>
        PathOf(read.Key, read.RangeEnd)
        + (read.Revision > 0 ? $"&revision={read.Revision}" : "")
        + (
            read.RangeEnd.IsEmpty ? ""
            : read.CountOnly ? "&count_only"
            : (read.KeysOnly ? "&keys_only" : "")
                + (read.SortOrder == SortOrder.Descend ? "&reverse" : "")
                + (read.Limit > 0 ? $"&limit={Math.Min(read.Limit, 1000)}" : "")
        );

    /// <summary>The same transaction for the HTTP API, which has no sorts and filters.</summary>
    private static object JsonOf(TxnRequest transaction) =>
        new
        {
            compare = transaction.Compare?.Select(compare =>
                JsonOf(
                    compare.Key,
                    compare.RangeEnd,
                    compare.Target == CompareTarget.Value
                        ? [("target", "value"), ("op", "!="), ("value", compare.Value)]
                        : [("target", "version"), ("op", ">"), ("value", 0)]
                )
            ),
            success = transaction.Success?.Select(operation =>
                operation switch
                {
                    { RequestPut: { } put } => new
                    {
                        put = JsonOf(
                            put.Key,
                            default,
                            [
                                ("value", put.Value),
                                ("prev", put.PrevKv),
                                ("lease", put.Lease == 0 ? null : $"{put.Lease}"),
                            ]
                        ),
                    },
                    { RequestRange: { } read } => new
                    {
                        get = JsonOf(read.Key, read.RangeEnd, [("limit", read.Limit == 0 ? null : read.Limit)]),
                    },
                    { RequestDeleteRange: { } delete } => new
                    {
                        delete = JsonOf(delete.Key, delete.RangeEnd, [("prev", delete.PrevKv)]),
                    },
                    _ => (object)new { txn = JsonOf(operation.RequestTxn!) },
                }
            ),
        };

    private static Dictionary<string, object?> JsonOf(
        ReadOnlyMemory<byte> start,
        ReadOnlyMemory<byte> end,
        (string Name, object? Value)[] more
    )
    {
        (string Name, object? Value)[] keys = end.IsEmpty ? [("key", start)] : [("start", start), ("end", end)];
        return keys.Concat(more)
            .Where(member => member.Value is not null)
            .ToDictionary(member => member.Name, member => member.Value);
    }

    private TxnRequest Transaction()
    {
        byte[] operand = [.. store.Value.Span[..Math.Min(store.Value.Length, scenario[Factor.OperandBytes])]];
        Array.Resize(
            ref operand,
            scenario[Factor.OperandBytes] + (scenario[Factor.OperandBytes] == store.Value.Length ? 1 : 0)
        );

        // Every comparison holds, so that none ends early.
        IEnumerable<RequestOp> compares = Times(Factor.Compares, RangeOf)
            .Select(range =>
                scenario.Has(Factor.OperandBytes)
                    ? new Compare
                    {
                        Key = range.Start,
                        RangeEnd = range.End,
                        Target = CompareTarget.Value,
                        Result = CompareResult.NotEqual,
                        Value = operand,
                    }
                    : new Compare
                    {
                        Key = range.Start,
                        RangeEnd = range.End,
                        Target = CompareTarget.Version,
                        Result = CompareResult.Greater,
                    }
            )
            .Chunk(Operations.PerLevel)
            .Select(some => new RequestOp { RequestTxn = new TxnRequest { Compare = [.. some] } });
        TxnRequest transaction = new()
        {
            Success = Operations.Nest([
                .. compares,
                .. Times(Factor.Puts, index => new RequestOp { RequestPut = Put(index) }),
                .. Times(Factor.Deletes, index => new RequestOp { RequestDeleteRange = Delete(index) }),
                .. Times(Factor.Reads, index => new RequestOp { RequestRange = Read(index) }),
            ]),
        };
        return Enumerable
            .Range(0, scenario[Factor.Depth])
            .Aggregate(transaction, (inner, _) => new TxnRequest { Success = [new() { RequestTxn = inner }] });
    }

    private IEnumerable<T> Times<T>(Factor factor, Func<int, T> make) =>
        Enumerable.Range(0, scenario[factor]).Select(make);

    /// <summary>
    /// The first keys under a prefix. The range of all its keys also holds those that the request puts.
    /// </summary>
    private (ReadOnlyMemory<byte> Start, ReadOnlyMemory<byte> End) RangeOf(int index)
    {
        int first = index % scenario.Prefixes,
            after = first + (scenario.RangeKeys * scenario.Prefixes);
        return !scenario.Has(Factor.RangeKeys)
            ? (Bytes(store.KeyOf(index % scenario.Keys)), default)
            : (
                Bytes(store.KeyOf(first)),
                Bytes(after < scenario.Keys ? store.KeyOf(after) : store.PrefixOf(first) + "~")
            );
    }

    private PutRequest Put(int index) =>
        new()
        {
            // A transaction may not put a key that it deletes.
            Key = Bytes(
                scenario.Has(Factor.Overwrite) && !scenario.Has(Factor.Deletes)
                    ? store.KeyOf(index)
                    : $"{store.PrefixOf(index)}y{store.KeyOf(index)}"
            ),
            Value = store.Value,
            Lease = scenario.Has(Factor.WithLease) ? store.Lease : 0,
            PrevKv = scenario.Has(Factor.Previous),
        };

    private DeleteRangeRequest Delete(int index)
    {
        (ReadOnlyMemory<byte> start, ReadOnlyMemory<byte> end) = RangeOf(index);
        return new DeleteRangeRequest
        {
            Key = start,
            RangeEnd = end.Span.EndsWith("~"u8) ? Bytes(store.PrefixOf(index) + "y") : end,
            PrevKv = scenario.Has(Factor.Previous),
        };
    }

    private RangeRequest Read(int index)
    {
        (ReadOnlyMemory<byte> start, ReadOnlyMemory<byte> end) = RangeOf(index);
        return new RangeRequest
        {
            Key = start,
            RangeEnd = end,
            Limit = scenario[Factor.Limit],
            Revision = scenario.Has(Factor.InThePast) ? store.FirstRevision : 0,
            SortTarget =
                scenario.Has(Factor.SortByValue) ? SortTarget.Value
                : scenario.Has(Factor.SortByRevision) ? SortTarget.Mod
                : SortTarget.Key,
            SortOrder = scenario.Has(Factor.Descending) ? SortOrder.Descend : SortOrder.None,
            MaxModRevision = scenario.Has(Factor.Filtered) ? 1 : 0,
            KeysOnly = scenario.Has(Factor.KeysOnly),
            CountOnly = scenario.Has(Factor.CountOnly),
        };
    }

    private async Task GrpcAsync<TRequest, TResponse>(
        AccountClient client,
        Method<TRequest, TResponse> method,
        TRequest request
    )
        where TRequest : class, new()
    {
        byte[] encoded = AccountClient.Encode(request);
        RequestBytes += encoded.Length;
        ResponseBytes += (await client.CallAsync(AccountClient.Raw(method), encoded)).Length;
    }

    private async Task HttpAsync(AccountClient client, HttpMethod method, string path, object? json = null)
    {
        string text = json is null ? "" : JsonSerializer.Serialize(json, WithoutNulls);
        RequestBytes += path.Length + text.Length;
        using StringContent? content = json is null ? null : new(text, Encoding.UTF8, "application/json");
        using HttpResponseMessage response = await client.SendAsync(method, path, content);
        await using Stream body = await response.Content.ReadAsStreamAsync();
        byte[] buffer = new byte[64 << 10];
        while (await body.ReadAsync(buffer) is > 0 and var length)
        {
            ResponseBytes += length;
        }
    }

    private async Task WatchAsync(WatchStream watches) => RequestBytes += await watches.CreateAsync(Watches);

    /// <summary>Includes the account's next request, in case a node derives its permissions only then.</summary>
    private async Task ChangeRoleAsync(AccountClient client, AccountClient root)
    {
        await HttpAsync(root, HttpMethod.Put, "/v1/auth/roles/r0", AccountClient.RoleFor(store.PermissionsOf(0)));
        await GrpcAsync(client, EtcdMethods.Range, Read(0));
    }
}
