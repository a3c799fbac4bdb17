using System.Diagnostics;
using System.Net;
using System.Net.Http.Headers;
using System.Net.Security;
using System.Net.Sockets;
using System.Text.Json.Serialization.Metadata;
using RaftStore.Client;
using RaftStore.Contracts;
using RaftStore.Verification.Operations;

namespace RaftStore.Kvctl.Check;

/// <summary>
/// Sends operations to one node and records its exact responses. Never retries and never fails over, because the check
/// needs the outcome of each individual request. Thread-safe.
/// </summary>
internal sealed class NodeConnection : IDisposable
{
    private const long RefusedBackoffUs = 200_000;
    private const long NoResponseBackoffUs = 500_000;

    private readonly HttpClient _http;
    private readonly Stopwatch _clock;
    private int _inFlight;

    public NodeConnection(
        CheckTargetNode node,
        Stopwatch clock,
        TimeSpan timeout,
        SslClientAuthenticationOptions? tls = null,
        AuthenticationHeaderValue? authorization = null
    )
    {
        Node = node;
        _clock = clock;
        SocketsHttpHandler handler = DirectHandler.Create(tls);
        handler.ConnectTimeout = timeout;
        _http = new HttpClient(handler) { BaseAddress = node.Endpoint, Timeout = timeout };
        _http.DefaultRequestHeaders.Authorization = authorization;
    }

    public CheckTargetNode Node { get; }

    /// <summary>Records the leader that each response names; null to record nothing.</summary>
    public LeaderHistory? Leaders { get; init; }

    /// <summary>Whether the reads of <see cref="RunAsync"/> ask for the node's own state.</summary>
    public bool ReadsStale { get; init; }

    /// <summary>The number of running requests.</summary>
    public int InFlight => Volatile.Read(ref _inFlight);

    /// <summary>The end of the backoff after a failed request, in microseconds since the run began.</summary>
    public long BackoffUntilUs { get; private set; }

    /// <summary>The stopwatch's elapsed time in microseconds.</summary>
    public static long NowUs(Stopwatch clock) => clock.Elapsed.Ticks / TimeSpan.TicksPerMicrosecond;

    /// <summary>
    /// Sends an operation and returns it with its timestamps and outcome. The outcome of a cancelled request is
    /// unknown.
    /// </summary>
    public async Task<Operation> RunAsync(Operation operation, CancellationToken stop = default)
    {
        using HttpRequestMessage request = Build(operation);
        Interlocked.Increment(ref _inFlight);
        operation = operation with { InvokedAt = NowUs(_clock) };
        Operation ended;
        try
        {
            using HttpResponseMessage response = await _http.SendAsync(
                request,
                HttpCompletionOption.ResponseContentRead,
                stop
            );
            byte[] body = await response.Content.ReadAsByteArrayAsync(stop);
            Leaders?.Learn(HeaderOf(response, "RaftStore-Leader"), HeaderOf(response, "RaftStore-Term"), NowUs(_clock));
            ended = Read(operation, response, body);
        }
        catch (HttpRequestException exception) when (exception.HttpRequestError is HttpRequestError.ConnectionError)
        {
            // The node refused the connection, so nothing was sent.
            BackoffUntilUs = NowUs(_clock) + RefusedBackoffUs;
            ended = operation with { Outcome = OperationOutcome.NotApplied };
        }
        catch (Exception exception)
            when (exception is HttpRequestException or SocketException or OperationCanceledException or IOException)
        {
            BackoffUntilUs = NowUs(_clock) + NoResponseBackoffUs;
            ended = operation with { Outcome = OperationOutcome.Unknown };
        }
        finally
        {
            Interlocked.Decrement(ref _inFlight);
        }

        return ended with
        {
            CompletedAt = NowUs(_clock),
        };
    }

    /// <summary>
    /// Sends an arbitrary request. Returns a success flag and the response body, or null if there is no response.
    /// </summary>
    public async Task<(bool IsOk, byte[] Body)?> SendAsync(HttpRequestMessage request)
    {
        try
        {
            using HttpResponseMessage response = await _http.SendAsync(request);
            return (response.StatusCode == HttpStatusCode.OK, await response.Content.ReadAsByteArrayAsync());
        }
        catch (Exception exception)
            when (exception is HttpRequestException or SocketException or OperationCanceledException or IOException)
        {
            return null;
        }
    }

    /// <summary>Gets a resource; null if the request fails or the body is invalid.</summary>
    public async Task<T?> GetAsync<T>(string path, JsonTypeInfo<T> type, CancellationToken cancellationToken = default)
        where T : class
    {
        try
        {
            using HttpResponseMessage response = await _http.GetAsync(
                new Uri(path, UriKind.Relative),
                cancellationToken
            );
            return response.IsSuccessStatusCode
                ? Parse(await response.Content.ReadAsByteArrayAsync(cancellationToken), type)
                : null;
        }
        catch (Exception exception)
            when (exception is HttpRequestException or SocketException or IOException or JsonException
                || (exception is OperationCanceledException && !cancellationToken.IsCancellationRequested)
            )
        {
            return null;
        }
    }

    public void Dispose() => _http.Dispose();

    private HttpRequestMessage Build(Operation operation)
    {
        if (IsTransaction(operation))
        {
            return BuildTransaction(operation);
        }

        string key = "/v1/kv/" + Uri.EscapeDataString(operation.Key);
        string at = operation.AtRevision >= 0 ? $"revision={operation.AtRevision.ToString()}" : string.Empty;
        string query = ReadsStale ? $"consistency=stale&{at}" : at;
        HttpRequestMessage request = operation.Kind switch
        {
            OperationKind.Get => new HttpRequestMessage(HttpMethod.Get, $"{key}?{query}"),
            OperationKind.Range => new HttpRequestMessage(
                HttpMethod.Get,
                $"/v1/kv?start={Uri.EscapeDataString(operation.Key)}&end={Uri.EscapeDataString(operation.End!)}&{query}"
            ),
            OperationKind.Put => new HttpRequestMessage(HttpMethod.Put, key)
            {
                Content = new ByteArrayContent(Encoding.UTF8.GetBytes(operation.Value!)),
            },
            // If a pooled connection is dead, the handler automatically resends a request that has no content. Empty
            // content prevents that.
            OperationKind.Delete => new HttpRequestMessage(HttpMethod.Delete, key)
            {
                Content = new ByteArrayContent([]),
            },
            _ => throw new ArgumentOutOfRangeException(nameof(operation), operation.Kind, "Not sent by a check."),
        };
        Precondition condition = operation.Condition;
        if (condition.IsAbsent)
        {
            request.Headers.IfNoneMatch.Add(EntityTagHeaderValue.Any);
        }
        else if (!condition.IsNone)
        {
            request.Headers.IfMatch.Add(
                condition.IsExists
                    ? EntityTagHeaderValue.Any
                    : new EntityTagHeaderValue($"\"{condition.Revision.ToString()}\"")
            );
        }

        return request;
    }

    /// <summary>
    /// Half of the conditional puts, those whose value ends in an even digit, are sent as equivalent transactions, to
    /// test both APIs.
    /// </summary>
    private static bool IsTransaction(Operation operation) =>
        operation.Kind == OperationKind.Put && !operation.Condition.IsNone && (operation.Value![^1] - '0') % 2 == 0;

    /// <summary>
    /// Builds a transaction for a conditional put. The condition becomes a comparison, and the failure branch reads the
    /// key.
    /// </summary>
    private static HttpRequestMessage BuildTransaction(Operation operation)
    {
        byte[] key = Encoding.UTF8.GetBytes(operation.Key);
        TransactionCompare compare = operation.Condition.IsRevision
            ? new("modRevision", "=", JsonElement.Parse(operation.Condition.Revision.ToString())) { Key = key }
            : new("exists", "=", JsonElement.Parse(operation.Condition.IsExists ? "true" : "false")) { Key = key };
        var transaction = new TransactionRequest(
            [compare],
            Success: [new(Put: new(key, Encoding.UTF8.GetBytes(operation.Value!)))],
            Failure: [new(Get: new() { Key = key })]
        );
        string body = JsonSerializer.Serialize(transaction, ApiJson.Default.TransactionRequest);
        return new HttpRequestMessage(HttpMethod.Post, "/v1/txn")
        {
            Content = new StringContent(body, new MediaTypeHeaderValue("application/json")),
        };
    }

    /// <summary>Returns the operation with the outcome and the result that the response reports.</summary>
    private static Operation Read(Operation operation, HttpResponseMessage response, byte[] body)
    {
        // An absent key and an unmet condition are valid results, so the outcome stays Ok. A 404 counts as an absent
        // key only if it has the store's revision.
        bool isKeyAbsent =
            operation.Kind == OperationKind.Get
            && response.StatusCode == HttpStatusCode.NotFound
            && RevisionOf(response) >= 0;
        if (response.StatusCode == HttpStatusCode.PreconditionFailed && operation.IsWrite)
        {
            return operation with
            {
                Changed = false,
                Revision = RevisionOf(response),
                ModRevision = ModRevisionOf(response),
            };
        }

        // A failed read has no effect. A failed write may have been applied, unless the node says otherwise.
        if (response.StatusCode != HttpStatusCode.OK && !isKeyAbsent)
        {
            return operation with
            {
                Outcome =
                    operation.IsWrite && !SaysNotApplied(body) ? OperationOutcome.Unknown : OperationOutcome.NotApplied,
            };
        }

        try
        {
            return operation.Kind switch
            {
                OperationKind.Get => operation with
                {
                    Revision = RevisionOf(response),
                    Value = isKeyAbsent ? null : Encoding.UTF8.GetString(body),
                    ModRevision = isKeyAbsent ? 0 : ModRevisionOf(response),
                },
                OperationKind.Range => ReadRange(operation, response, body),
                OperationKind.Put when IsTransaction(operation) => ReadTransaction(operation, body),
                OperationKind.Put => operation with
                {
                    Changed = true,
                    Revision = Parse(body, ApiJson.Default.PutKeyResponse).Revision,
                },
                _ => ReadDelete(operation, body),
            };
        }
        catch (JsonException)
        {
            // If the body of a successful response is invalid, the outcome is unknown.
            return operation with { Outcome = OperationOutcome.Unknown };
        }
    }

    private static Operation ReadDelete(Operation operation, byte[] body)
    {
        DeleteResponse result = Parse(body, ApiJson.Default.DeleteResponse);
        return operation with { Changed = result.Deleted > 0, Revision = result.Revision };
    }

    private static Operation ReadTransaction(Operation operation, byte[] body) =>
        Parse(body, ApiJson.Default.TransactionResponse) switch
        {
            { Succeeded: true } result => operation with { Changed = true, Revision = result.Revision },

            // The failure branch has read the key, and found either no item or one.
            { Responses: [{ Get.Items: ([] or [not null]) and var items }] } result => operation with
            {
                Changed = false,
                Revision = result.Revision,
                ModRevision = items is [var item] ? item.ModRevision : 0,
            },
            _ => throw new JsonException("The failure branch has no result."),
        };

    private static Operation ReadRange(Operation operation, HttpResponseMessage response, byte[] body)
    {
        ListResponse page = Parse(body, ApiJson.Default.ListResponse);
        if (page.Items is null || page.Items.Any(item => item is null))
        {
            throw new JsonException("Items are missing.");
        }

        RangeReadItem[] items =
        [
            .. page.Items.Select(item => new RangeReadItem(
                Encoding.UTF8.GetString(item.Key.Span),
                Encoding.UTF8.GetString(item.Value.Span),
                item.ModRevision
            )),
        ];

        // A truncated page covers the range only up to its last key.
        string? end = page.More && items.Length > 0 ? items[^1].Key + "\0" : operation.End;

        // The history needs the store's current revision, but the page of a historical read names the past one.
        long revision = operation.AtRevision >= 0 ? RevisionOf(response) : page.Revision;
        return operation with { Items = items, End = end, Revision = revision };
    }

    private static T Parse<T>(byte[] body, JsonTypeInfo<T> type) =>
        JsonSerializer.Deserialize(body, type) ?? throw new JsonException("The body is null.");

    /// <summary>True if the body of an error says that the write was not applied.</summary>
    public static bool SaysNotApplied(byte[] body)
    {
        try
        {
            return Parse(body, ApiJson.Default.ProblemResponse).Outcome == "not-applied";
        }
        catch (JsonException)
        {
            return false;
        }
    }

    private static string? HeaderOf(HttpResponseMessage response, string name) =>
        response.Headers.NonValidated.TryGetValues(name, out HeaderStringValues values) ? values.ToString() : null;

    /// <summary>The store's revision, from the response's header; -1 if it is missing.</summary>
    private static long RevisionOf(HttpResponseMessage response) =>
        Digits.TryParse(HeaderOf(response, "RaftStore-Revision"), out long revision) ? revision : -1;

    /// <summary>The key's mod revision, from the response's ETag; -1 if it is missing.</summary>
    private static long ModRevisionOf(HttpResponseMessage response) =>
        response.Headers.ETag is { } tag
        && long.TryParse(tag.Tag.Trim('"'), NumberStyles.None, CultureInfo.InvariantCulture, out long revision)
            ? revision
            : -1;
}
