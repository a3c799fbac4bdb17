using System.Runtime.CompilerServices;
using System.Text.Json;

namespace RaftStore.Client;

/// <summary>
/// Reads one listing as a stream. If the connection breaks, the listing continues after the last key, at the same
/// revision, on any node.
/// </summary>
/// <remarks>
/// The node retains the listing's revision until the request ends, so streaming works even if the store keeps no
/// history.
/// </remarks>
internal static class ListStream
{
    /// <summary>The total size of keys and values, in bytes, at which a page is full.</summary>
    private const int MaxPageBytes = 4 << 20;

    /// <summary>Maximum number of consecutive connections that break before delivering an entry.</summary>
    private const int MaxEmptyAttempts = 3;

    /// <summary>Returns the entries in pages. There is always at least one page, which may be empty.</summary>
    /// <exception cref="RaftStoreException">
    /// The listing timed out before its end, or its revision has been compacted.
    /// </exception>
    public static async IAsyncEnumerable<ListPage> RunAsync(
        RequestRunner runner,
        HistoryClient history,
        KeyRange range,
        ListOptions options,
        [EnumeratorCancellation] CancellationToken caller
    )
    {
        List<StoreEntry> page = [];
        long pageBytes = 0;
        long count = 0;
        long? revision = options.Revision;
        if (history.MomentOf(options.At, revision) is { } at)
        {
            revision = at.Revision
                ?? (await history.ResolveAsync(at, options.Consistency, caller).ConfigureAwait(false)).Revision;
        }

        StoreEntry? last = null;
        NodeEndpoint? broken = null;

        // Each pass reads from one connection. It counts as an empty attempt until it delivers an entry.
        for (int emptyAttempts = 1; ; emptyAttempts++)
        {
            KeyRange rest = last is null ? range : range.After(last.Key, options.Reverse);
            ApiRequest request = Request(rest, options, revision, count) with { Avoids = broken };
            ApiResponse head = await runner.RunAsync(request, caller).ConfigureAwait(false);
            using LineReader body = new(head.Stream ?? throw head.ToException());
            revision ??= head.Revision;
            (ReadOnlyMemory<byte>? Text, bool IsBroken) line = default;

            // If the node behind a proxy dies, the response may end in the middle of a line without any error. So count
            // down the entries that the node has announced, if it has.
            long? missing = head.Number("RaftStore-Count");
            while (count != options.Limit)
            {
                line = await ReadLineAsync(runner, body, caller).ConfigureAwait(false);

                // A line without its closing brace was cut off.
                if (line.Text is not { } text || (missing is not null && !text.Span.EndsWith((byte)'}')))
                {
                    break;
                }

                missing--;
                last = Parse(text.Span, head);
                page.Add(last);
                count++;
                emptyAttempts = 0;
                pageBytes += last.Key.Length + last.Value.Length;
                if (page.Count == options.PageSize || pageBytes >= MaxPageBytes)
                {
                    yield return new ListPage { Revision = revision.Value, Entries = page };
                    page = [];
                    pageBytes = 0;
                }
            }

            bool wasCutShort = line.IsBroken || missing > 0;
            if (count == options.Limit || !wasCutShort)
            {
                break;
            }

            if (emptyAttempts >= MaxEmptyAttempts)
            {
                string why = $"{head.Endpoint.Authority} stopped sending after {count} keys";
                throw new RaftStoreException(RaftStoreErrorCode.Unreachable, WriteOutcome.NotApplied, why)
                {
                    Endpoint = head.Endpoint,
                };
            }

            broken = head.Node;
        }

        if (page.Count > 0 || count == 0)
        {
            yield return new ListPage { Revision = revision.Value, Entries = page };
        }
    }

    private static StoreEntry Parse(ReadOnlySpan<byte> line, ApiResponse head)
    {
        try
        {
            if (
                line.StartsWith("{\"error\":"u8)
                && JsonSerializer.Deserialize(line, ApiJson.Default.ErrorLine) is { Error: var error }
            )
            {
                throw new RaftStoreException(
                    ErrorCodes.Of(error.Status, error.Type),
                    WriteOutcome.NotApplied,
                    RaftStoreException.Describe(error.Status, error.Title, error.Detail, head.Endpoint)
                )
                {
                    Status = error.Status,
                    Type = error.Type,
                    Detail = error.Detail,
                    Endpoint = head.Endpoint,
                };
            }

            Utf8JsonReader json = new(line);
            json.Read();
            return StoreEntryConverter.Read(ref json);
        }
        catch (JsonException e)
        {
            throw head.Malformed("a line of its body cannot be read: " + e.Message, e);
        }
    }

    /// <param name="count">How many entries have been read.</param>
    private static ApiRequest Request(KeyRange rest, ListOptions options, long? revision, long count)
    {
        RequestTarget target = RequestTarget
            .Of(rest)
            .AddFlag("keys_only", options.KeysOnly)
            .AddFlag("reverse", options.Reverse)
            .Add(
                new ReadOptions
                {
                    Consistency = options.Consistency,
                    Revision = revision,
                    // A continued listing may go to a node that has not reached the listing's revision yet.
                    MinRevision = count == 0 ? 0 : revision!.Value,
                }
            );
        if (options.Limit - count is { } left and <= ListOptions.MaxPageSize)
        {
            target.Add("limit", left);
        }

        return ApiRequest.Read(target.ToString(), "list", options.Consistency) with
        {
            Accept = "application/x-ndjson",
            Stream = StreamKind.List,
        };
    }

    /// <returns>The line. The text is null at the end of the body, or if the connection is broken.</returns>
    private static async ValueTask<(ReadOnlyMemory<byte>? Text, bool IsBroken)> ReadLineAsync(
        RequestRunner runner,
        LineReader body,
        CancellationToken caller
    )
    {
        runner.ThrowIfInterrupted(caller);
        try
        {
            return (await body.ReadAsync().ConfigureAwait(false), false);
        }
        catch (IOException)
        {
            runner.ThrowIfInterrupted(caller);
            return (null, true);
        }
    }
}
