using System.Runtime.CompilerServices;
using System.Text.Json;

namespace RaftStore.Client;

/// <summary>Reads one listing as a stream. If the connection breaks, the listing continues after the last key, at the same revision, on any node.</summary>
/// <remarks>A node keeps the listed revision readable until the request ends, so streaming works even if the store keeps no history.</remarks>
internal sealed class ListStream(RaftStoreClientOptions client, ClusterIdGuard cluster, EndpointSet endpoints, KeyRange range, ListOptions options)
{
    private const string MediaType = "application/x-ndjson";

    /// <summary>A page ends at this many bytes of keys and values.</summary>
    private const int MaxPageBytes = 4 << 20;

    /// <summary>Maximum number of consecutive connections that break before delivering an item.</summary>
    private const int MaxEmptyAttempts = 3;

    private long? _revision = options.Revision;
    private ReadOnlyMemory<byte> _lastKey;
    private long _count;

    /// <summary>Returns the items in pages. There is always at least one page, which may be empty.</summary>
    /// <exception cref="RaftStoreException">No node sent the remaining items in time, or the revision is compacted (status 410).</exception>
    public async IAsyncEnumerable<ListPage> RunAsync([EnumeratorCancellation] CancellationToken caller)
    {
        (List<KvItem> page, long pageBytes) = ([], 0);
        for (int emptyAttempts = 1; ; emptyAttempts++)
        {
            using HttpResponseMessage message = await new StreamOpener(client, cluster, endpoints) { Accept = MediaType }.BeginAsync(Target(), caller);
            ApiResponse head = ApiResponse.HeadOf(message, new Uri(message.RequestMessage!.RequestUri!.GetLeftPart(UriPartial.Authority)));
            _revision ??= head.Number("RaftStore-Revision") ?? throw head.Malformed("without the header RaftStore-Revision");
            using StreamReader body = new(await message.Content.ReadAsStreamAsync(caller));
            (string? Text, bool IsBroken) line = default;
            while (_count != options.Limit && (line = await ReadLineAsync(body, caller)).Text is { } text)
            {
                KvItem item = Parse(text, head);
                page.Add(item);
                (_lastKey, _count, emptyAttempts, pageBytes) = (item.Key, _count + 1, 0, pageBytes + item.Key.Length + item.Value.Length);
                if (page.Count == options.PageSize || pageBytes >= MaxPageBytes)
                {
                    yield return new ListPage { Revision = _revision.Value, Items = page };
                    (page, pageBytes) = ([], 0);
                }
            }

            if (!line.IsBroken)
            {
                break;
            }

            if (emptyAttempts == MaxEmptyAttempts)
            {
                throw new RaftStoreException(Outcome.NotApplied, $"{head.Endpoint.Authority} stopped sending after {_count} keys") { Endpoint = head.Endpoint };
            }

            endpoints.Failed(endpoints.First(prefersLeader: true));
        }

        if (page.Count > 0 || _count == 0)
        {
            yield return new ListPage { Revision = _revision.Value, Items = page };
        }
    }

    private static KvItem Parse(string line, ApiResponse head)
    {
        try
        {
            return line.StartsWith("{\"error\":", StringComparison.Ordinal)
                && JsonSerializer.Deserialize(line, ApiJson.Default.ErrorLine) is { Error: var error }
                ? throw new RaftStoreException(Outcome.NotApplied, RaftStoreException.Describe(error.Status, error.Title, error.Detail, head.Endpoint))
                {
                    Status = error.Status,
                    Type = error.Type,
                    Detail = error.Detail,
                    Endpoint = head.Endpoint,
                }
                : JsonSerializer.Deserialize(line, ApiJson.Default.KvItem) ?? throw new JsonException("an item is null");
        }
        catch (JsonException e)
        {
            throw head.Malformed("a line of its body cannot be read: " + e.Message, e);
        }
    }

    private string Target()
    {
        RequestTarget target = RequestTarget.Of(_count == 0 ? range : range.After(_lastKey, options.Reverse))
            .AddFlag("keys_only", options.KeysOnly)
            .AddFlag("reverse", options.Reverse)
            .Add(new ReadOptions { Consistency = options.Consistency, Revision = _revision, MinRevision = _count == 0 ? 0 : _revision!.Value });
        long? left = options.Limit - _count;
        return (left <= ListOptions.MaxPageSize ? target.Add("limit", left.Value.ToString(CultureInfo.InvariantCulture)) : target).ToString();
    }

    /// <returns>The line. The text is null at the end of the body, or if the connection is broken.</returns>
    private async ValueTask<(string? Text, bool IsBroken)> ReadLineAsync(StreamReader body, CancellationToken caller)
    {
        using var idleTimeout = CancellationTokenSource.CreateLinkedTokenSource(caller);
        try
        {
            ValueTask<string?> reading = body.ReadLineAsync(idleTimeout.Token);
            if (!reading.IsCompleted)
            {
                idleTimeout.CancelAfter(client.Timeout);
            }

            return (await reading, false);
        }
        catch (Exception e) when (e is HttpRequestException or IOException || (e is OperationCanceledException && !caller.IsCancellationRequested))
        {
            return (null, true);
        }
    }
}
