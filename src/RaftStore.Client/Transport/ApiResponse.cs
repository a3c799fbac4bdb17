using System.Net.Http.Headers;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;

namespace RaftStore.Client;

/// <summary>The response of one node.</summary>
internal sealed class ApiResponse(ClientCall call, NodeEndpoint node, HttpResponseMessage message, byte[] body)
{
    /// <summary>
    /// In a response, this header holds the node's cluster id. In a request, this header holds the id of the cluster
    /// that the client expects.
    /// </summary>
    public const string ClusterHeader = "RaftStore-Cluster";

    /// <summary>A Retry-After of an hour or more is ignored.</summary>
    private const long RetryAfterLimitSeconds = 3600;

    private ProblemResponse? _problem;

    public int Status => (int)message.StatusCode;

    /// <summary>The whole body; empty if the response is a <see cref="Stream"/>.</summary>
    public byte[] Body => body;

    /// <summary>The body of a streamed response, which the caller must dispose of; otherwise null.</summary>
    public ResponseStream? Stream { get; init; }

    public NodeEndpoint Node => node;

    /// <summary>Whether the response came over HTTP/2.</summary>
    public bool IsMultiplexed => message.Version.Major >= 2;

    public Uri Endpoint => node.Address;

    /// <summary>How long the node took to respond.</summary>
    public TimeSpan Elapsed { get; init; }

    /// <summary>The store's revision at the time of the response.</summary>
    public long Revision => Required("RaftStore-Revision");

    /// <summary>Like <see cref="Revision"/>, but 0 if the response has no revision.</summary>
    public long RevisionOrZero => Number("RaftStore-Revision") ?? 0;

    /// <summary>The error; null if the request succeeded.</summary>
    public RaftStoreErrorCode? Code => IsSuccess ? null : ErrorCodes.Of(Status, Problem.Type);

    /// <summary>Whether the response comes from a proxy that cannot reach the node behind it.</summary>
    public bool IsFromFailedProxy =>
        Status is 502 or 503 or 504 && Problem.Type is null && Header("RaftStore-Node") is null;

    /// <summary>
    /// Whether the state machine evaluated the request, which makes the response conclusive. If a write has an
    /// idempotency key, a conclusive response settles the outcome of its earlier attempts too.
    /// </summary>
    public bool IsConclusive =>
        IsSuccess
        || (
            Status is 404 or 409 or 410 or 412 && Problem.Type is not null && Code != RaftStoreErrorCode.SessionExpired
        );

    /// <summary>The id of the responding node's cluster; null if the node has no cluster id yet.</summary>
    public string? ClusterId => Header(ClusterHeader);

    /// <summary>Whether the responding node knows a leader.</summary>
    public bool HasLeader => Header("RaftStore-Leader") is not null;

    /// <summary>
    /// For a response of another cluster: how that cluster relates to the client's, and what to do. Error messages end
    /// with this text.
    /// </summary>
    public string? Advice { get; set; }

    /// <summary>
    /// Whether the node refused the request because the request's cluster id does not match the node's.
    /// </summary>
    public bool IsOfAnotherCluster => Status == 421;

    public bool IsSuccess => Status is >= 200 and < 300;

    /// <summary>
    /// The error body; empty if it is missing or unreadable. Kestrel's own error responses have no body.
    /// </summary>
    public ProblemResponse Problem => _problem ??= ReadProblem();

    /// <summary>
    /// Whether this failed attempt changed the store. The body of an error response says whether a write was applied.
    /// If there is no error body, a 4xx status means "not applied". A 5xx status without an error body means "unknown",
    /// because the response may come from a proxy.
    /// </summary>
    public WriteOutcome Outcome =>
        !call.Request.IsWrite
            ? WriteOutcome.NotApplied
            : Problem.Outcome switch
            {
                _ when Code == RaftStoreErrorCode.ResultForgotten => WriteOutcome.Applied,
                "not-applied" => WriteOutcome.NotApplied,

                // The server refused this attempt. The server's "unknown" refers only to earlier attempts, which the
                // client tracks itself.
                "unknown"
                    when call.OwnsKey
                        && ((Status is 429 or 503 or 507 && !IsProxied) || Code == RaftStoreErrorCode.SessionExpired) =>
                    WriteOutcome.NotApplied,
                "unknown" => WriteOutcome.Unknown,
                _ => Status is >= 300 and < 500 ? WriteOutcome.NotApplied : WriteOutcome.Unknown,
            };

    /// <summary>
    /// Whether the response passed through an HTTP proxy. A proxy such as nginx retries on its own, so another node may
    /// have received the request too.
    /// </summary>
    private bool IsProxied => (Header("Server") ?? Header("Via")) is not null;

    public string? Header(string name) =>
        message.Headers.NonValidated.TryGetValues(name, out HeaderStringValues values) ? values.ToString() : null;

    /// <summary>Reads a header as a decimal number; null if the header is missing or malformed.</summary>
    public long? Number(string name, NumberStyles style = NumberStyles.None) =>
        long.TryParse(Header(name), style, CultureInfo.InvariantCulture, out long number) ? number : null;

    /// <summary>Reads a header as a decimal number, and throws if it is missing or malformed.</summary>
    public long Required(string name) => Number(name) ?? throw Malformed($"without the header {name}");

    /// <summary>
    /// The key's modification revision, parsed from the <c>ETag</c> header; null if there is no strong ETag.
    /// </summary>
    public long? TaggedRevision() =>
        Header("ETag") is ['"', .. var digits, '"'] && Digits.TryParse(digits, out long revision) ? revision : null;

    /// <summary>The delay that the server asks for before the next attempt.</summary>
    public TimeSpan? RetryAfter() =>
        Number("Retry-After") is { } seconds and < RetryAfterLimitSeconds ? TimeSpan.FromSeconds(seconds) : null;

    /// <summary>Throws the server's error unless the request succeeded.</summary>
    public ApiResponse EnsureSuccess() => Status is 200 or 202 ? this : throw ToException();

    /// <summary>Reads the JSON body of a successful response.</summary>
    /// <exception cref="RaftStoreException">
    /// The request failed, or the body is invalid. If the response to a write has an invalid body, the write's outcome
    /// is unknown.
    /// </exception>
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
        new(
            RaftStoreErrorCode.InvalidResponse,
            call.Request.IsWrite ? WriteOutcome.Unknown : WriteOutcome.NotApplied,
            $"{Endpoint.Authority} returned {Status}, but {what}; is it a RaftStore node?",
            inner
        )
        {
            Status = Status,
            Detail = what,
            Endpoint = Endpoint,
            Attempts = call.Attempts,
        };

    /// <summary>
    /// Creates the exception for this error. The exception reports an unknown outcome if an earlier attempt may have
    /// been applied and this response is not conclusive (see <see cref="IsConclusive"/>).
    /// </summary>
    public RaftStoreException ToException() =>
        new(
            ErrorCodes.Of(Status, Problem.Type),
            call.Outcome == WriteOutcome.Unknown && !IsConclusive ? WriteOutcome.Unknown : Outcome,
            OtherCluster ?? RaftStoreException.Describe(Status, Problem.Title, Problem.Detail, Endpoint)
        )
        {
            Status = Status,
            Type = Problem.Type,
            AwaitsCredentials = call.AwaitsCredentials,
            Detail = OtherCluster ?? Problem.Detail ?? Problem.Title,
            Leader = Problem.Leader ?? Header("RaftStore-Leader"),
            Revision = Problem.Revision,
            Endpoint = Endpoint,
            Attempts = call.Attempts,
        };

    /// <summary>
    /// If the node refused because of a cluster id mismatch, a message with both ids; otherwise null.
    /// </summary>
    private string? OtherCluster =>
        IsOfAnotherCluster
        && ClusterId is { } own
        && message.RequestMessage?.Headers.NonValidated.TryGetValues(ClusterHeader, out HeaderStringValues asked)
            == true
            ? $"{Endpoint.Authority} is in cluster {own}, not {asked}{(Advice is null ? "" : $". {Advice}")}"
            : null;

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
