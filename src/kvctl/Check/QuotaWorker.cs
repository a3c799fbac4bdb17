using RaftStore.Contracts;
using RaftStore.Verification.Coordination;

namespace RaftStore.Kvctl.Check;

/// <summary>
/// A client that writes, moves and deletes keys under a prefix. The prefix's quota is too small to hold all the keys.
/// After each write, the worker reads the quota's usage, and lists the prefix at the same revision.
/// </summary>
/// <param name="number">The client's number, which gives each client its own range of sequence numbers.</param>
internal sealed class QuotaWorker(CheckContext load, int seed, string prefix, int number)
    : CoordinationWorker(load, seed)
{
    private const int Keys = 8;
    private const int MaxValueBytes = 400;

    /// <summary>The number of the latest write. Each value is its write's number, padded with zeros.</summary>
    private long _sequence = (long)number << 32;

    public List<CoordinationCall> Calls { get; } = [];

    /// <summary>The size of the quota: enough for about half of the keys.</summary>
    public static long MaxBytesOf(string prefix) =>
        Keys / 2 * (Encoding.UTF8.GetByteCount(prefix) + (MaxValueBytes / 2));

    protected override async Task UseOneAsync(CancellationToken stop)
    {
        CoordinationCall write = await SendAsync(NextWrite() with { GoneErrors = ["prefix-quota-reached"] }, stop);
        Calls.Add(write with { Sequence = _sequence });

        long? reportedBytes = null;
        CoordinationCall usage = await SendAsync(
            new(CallKind.Read, HttpMethod.Get, "/v1/quotas")
            {
                Read = (done, json) =>
                {
                    PrefixQuotaList list = json.Deserialize(ApiJson.Default.PrefixQuotaList)!;
                    reportedBytes = list.Quotas.FirstOrDefault(quota => quota.Prefix == prefix)?.UsedBytes;
                    return done with { Revision = list.Revision };
                },
            },
            stop
        );
        if (usage.IsDone)
        {
            Calls.Add(
                await SendAsync(
                    new(
                        CallKind.Read,
                        HttpMethod.Get,
                        $"/v1/kv?prefix={Uri.EscapeDataString(prefix)}&revision={usage.Revision}"
                    )
                    {
                        Read = (done, json) =>
                            done with
                            {
                                Revision = usage.Revision,
                                Quota = ReadingOf(reportedBytes, json.GetProperty("items")),
                            },
                    },
                    stop
                )
            );
        }
    }

    private static QuotaUsageObservation ReadingOf(long? reportedBytes, JsonElement items)
    {
        (byte[] Key, byte[] Value)[] listed =
        [
            .. items
                .EnumerateArray()
                .Select(item =>
                    (item.GetProperty("key").GetBytesFromBase64(), item.GetProperty("value").GetBytesFromBase64())
                ),
        ];
        return new QuotaUsageObservation(
            reportedBytes,
            listed.Sum(item => item.Key.Length + item.Value.Length),
            [.. listed.Select(item => long.Parse(item.Value))]
        );
    }

    /// <summary>Picks a delete, a put with or without a TTL, a move to another key, or a put of two keys.</summary>
    private Request NextWrite()
    {
        string value = $"{++_sequence}".PadLeft(Random.Next(MaxValueBytes), '0');
        int key = Random.Next(Keys);
        string other = $"{prefix}{(key + Random.Next(1, Keys)) % Keys}";
        string path = Uri.EscapeDataString($"{prefix}{key}");
        string put = $$$"""{"put":{"key":"{{{prefix}}}{{{key}}}","value":"{{{value}}}"}}""";
        return Random.Next(6) switch
        {
            0 => new(CallKind.Write, HttpMethod.Delete, $"/v1/kv/{path}"),
            1 => new(CallKind.Write, HttpMethod.Put, $"/v1/kv/{path}?ttl=1s", value),
            2 => Transaction($$$"""{{{put}}},{"delete":{"key":"{{{other}}}"}}"""),
            3 => Transaction($$$"""{{{put}}},{"put":{"key":"{{{other}}}","value":"{{{value}}}"}}"""),
            _ => new(CallKind.Write, HttpMethod.Put, $"/v1/kv/{path}", value),
        };

        static Request Transaction(string operations) =>
            new(CallKind.Write, HttpMethod.Post, "/v1/txn", $$"""{"encoding":"utf8","success":[{{operations}}]}""");
    }
}
