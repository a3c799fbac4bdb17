using System.Net.Http.Headers;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;

namespace RaftStore.Client;

/// <summary>The complete response of one node.</summary>
internal sealed class ApiResponse
{
    /// <summary>In a response, this header holds the node's cluster id. In a request, it holds the id of the intended cluster.</summary>
    public const string ClusterHeader = "RaftStore-Cluster";

    private readonly bool _isWrite;
    private readonly string? _requestedCluster;
    private ProblemResponse? _problem;

    private ApiResponse(bool isWrite, string? requestedCluster, int status, HttpResponseHeaders headers, byte[] body, Uri endpoint)
    {
        _isWrite = isWrite;
        _requestedCluster = requestedCluster;
        Status = status;
        Headers = headers;
        Body = body;
        Endpoint = endpoint;
    }

    public int Status { get; }

    public HttpResponseHeaders Headers { get; }

    public byte[] Body { get; }

    public Uri Endpoint { get; }

    /// <summary>How many attempts it took to get this response.</summary>
    public int Attempts { get; set; } = 1;

    /// <summary>How long the node took to respond.</summary>
    public TimeSpan Elapsed { get; set; }

    /// <summary>The id of the responding node's cluster; null if the node has no cluster id yet.</summary>
    public string? ClusterId => Header(ClusterHeader);

    /// <summary>Whether the node refused the request because the request's cluster id does not match the node's.</summary>
    public bool IsOfAnotherCluster => Status == 421;

    public bool IsSuccess => Status is >= 200 and < 300;

    /// <summary>The error body; empty if it is missing or unreadable. Kestrel's own error responses have no body.</summary>
    public ProblemResponse Problem => _problem ??= ReadProblem();

    /// <summary>Whether the failed request may have changed the store. A read never does. For a write, the error body gives the outcome. Without a body, a 4xx
    /// means "not applied". Any other status means "unknown", because the response may come from a proxy.</summary>
    public Outcome Outcome => !_isWrite ? Outcome.NotApplied : Problem.Outcome switch
    {
        "not-applied" => Outcome.NotApplied,
        "unknown" => Outcome.Unknown,
        _ => Status is >= 300 and < 500 ? Outcome.NotApplied : Outcome.Unknown,
    };

    public static async Task<ApiResponse> ReadAsync(
        HttpResponseMessage message, ApiRequest call, Uri endpoint, long maxBytes, CancellationToken cancellationToken)
    {
        await message.Content.LoadIntoBufferAsync(maxBytes, cancellationToken);
        byte[] body = await message.Content.ReadAsByteArrayAsync(cancellationToken);
        string? asked = message.RequestMessage?.Headers.TryGetValues(ClusterHeader, out IEnumerable<string>? ids) == true ? ids.First() : null;
        return new ApiResponse(call.IsWrite, asked, (int)message.StatusCode, message.Headers, body, endpoint);
    }

    /// <summary>Wraps only the status and headers of a response. The caller reads the body.</summary>
    public static ApiResponse HeadOf(HttpResponseMessage message, Uri endpoint) =>
        new(isWrite: false, requestedCluster: null, (int)message.StatusCode, message.Headers, [], endpoint);

    public string? Header(string name) =>
        Headers.NonValidated.TryGetValues(name, out HeaderStringValues values) ? values.ToString() : null;

    /// <summary>A header that is a decimal number; null when it is missing or malformed.</summary>
    public long? Number(string name) =>
        long.TryParse(Header(name), NumberStyles.None, CultureInfo.InvariantCulture, out long number) ? number : null;

    /// <summary>The mod revision in a strong <c>ETag</c>; null when there is none.</summary>
    public long? TaggedRevision() =>
        Header("ETag") is { Length: > 2 } tag && tag[0] == '"' && tag[^1] == '"'
        && long.TryParse(tag.AsSpan(1, tag.Length - 2), NumberStyles.None, CultureInfo.InvariantCulture, out long revision)
            ? revision
            : null;

    /// <summary>The delay that the server asks for before the next attempt.</summary>
    public TimeSpan? RetryAfter() => Number("Retry-After") is { } seconds and < 3600 ? TimeSpan.FromSeconds(seconds) : null;

    /// <summary>Throws the server's error unless the request succeeded.</summary>
    public ApiResponse EnsureSuccess() => Status is 200 or 202 ? this : throw ToException();

    /// <summary>Reads the JSON body of a successful response.</summary>
    /// <exception cref="RaftStoreException">The request failed, or the body is invalid. After an invalid body, a write's outcome is unknown.</exception>
    public T Read<T>(JsonTypeInfo<T> type)
    {
        EnsureSuccess();
        try
        {
            return JsonSerializer.Deserialize(Body, type) ?? throw new JsonException("the body is null");
        }
        catch (JsonException e)
        {
            throw Malformed("its body cannot be read: " + e.Message, e);
        }
    }

    /// <summary>Creates the exception for a malformed response.</summary>
    public RaftStoreException Malformed(string what, Exception? inner = null) =>
        new(_isWrite ? Outcome.Unknown : Outcome.NotApplied, $"{Endpoint.Authority} returned {Status}, but {what}; is it a RaftStore node?", inner)
        {
            Status = Status,
            Detail = what,
            Endpoint = Endpoint,
            Attempts = Attempts,
        };

    /// <summary>The exception for this error response.</summary>
    public RaftStoreException ToException() =>
        new(Outcome, OtherCluster ?? RaftStoreException.Describe(Status, Problem.Title, Problem.Detail, Endpoint))
        {
            Status = Status,
            Type = Problem.Type,
            Detail = OtherCluster ?? Problem.Detail ?? Problem.Title,
            Leader = Problem.Leader ?? Header("RaftStore-Leader"),
            Endpoint = Endpoint,
            Attempts = Attempts,
        };

    /// <summary>If the node refused because of a cluster id mismatch, a message with both ids; otherwise null.</summary>
    private string? OtherCluster => IsOfAnotherCluster && _requestedCluster is not null && ClusterId is { } own
        ? $"{Endpoint.Authority} is in cluster {own}, not {_requestedCluster}" : null;

    private ProblemResponse ReadProblem()
    {
        var none = new ProblemResponse();
        if (IsSuccess || Body.Length == 0 || Body[0] != (byte)'{')
        {
            return none;
        }

        try
        {
            return JsonSerializer.Deserialize(Body, ApiJson.Default.ProblemResponse) ?? none;
        }
        catch (JsonException)
        {
            return none;
        }
    }
}
