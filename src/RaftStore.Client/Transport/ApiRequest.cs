using System.Text.Json;
using System.Text.Json.Serialization.Metadata;

namespace RaftStore.Client;

/// <summary>One API request. Every attempt sends the same request.</summary>
internal sealed record ApiRequest
{
    public const string Json = "application/json";

    private const string Admin = "admin";

    private readonly CallLane? _lane;

    public required HttpMethod Method { get; init; }

    /// <summary>The request target, exactly as it goes on the wire.</summary>
    public required string Target { get; init; }

    /// <summary>The request's name in traces, metrics and logs.</summary>
    public string Operation { get; init; } = Admin;

    /// <summary>
    /// Whether the request may change the store. A write is retried only if there is no risk of applying it twice.
    /// </summary>
    public bool IsWrite { get; init; }

    /// <summary>
    /// Whether the request needs a node that has a leader. If true, the client tries the leader first.
    /// </summary>
    public bool PrefersLeader { get; init; }

    /// <summary>
    /// Whether the request reads key-value data. Requests that read keys go first to nodes in the client's zone, even
    /// if <see cref="PrefersLeader"/> is set.
    /// </summary>
    public bool IsKeyRead { get; init; }

    /// <summary>
    /// Whether the write gets a sequence number in the client's session. A write with an <see cref="IdempotencyKey"/>
    /// does not use the session.
    /// </summary>
    public bool UsesSession { get; init; }

    /// <summary>The caller's idempotency key; null for none.</summary>
    public string? IdempotencyKey { get; init; }

    /// <summary>The lock that must still be held; null for none.</summary>
    public Fence? Fence { get; init; }

    /// <summary>The message for the history; null for none.</summary>
    public string? Message { get; init; }

    /// <summary>Whether the write is safe to repeat even without an idempotency key.</summary>
    public bool IsRepeatable { get; init; }

    /// <summary>
    /// How long the node may hold the request before it responds, as in a lock wait. The client adds this time to its
    /// timeout.
    /// </summary>
    public TimeSpan Wait { get; init; }

    /// <summary>
    /// The timeout of the first attempt, used if it is shorter than
    /// <see cref="RaftStoreClientOptions.AttemptTimeout"/>.
    /// </summary>
    public TimeSpan AttemptTimeout { get; init; } = TimeSpan.MaxValue;

    /// <summary>
    /// The size limit of this request's response, used if it is lower than
    /// <see cref="RaftStoreClientOptions.MaxResponseBytes"/>.
    /// </summary>
    public int MaxResponseBytes { get; init; } = int.MaxValue;

    /// <summary>The body; empty for none.</summary>
    public ReadOnlyMemory<byte> Body { get; init; }

    /// <summary>The value of the Content-Type header; null to omit the header.</summary>
    public string? ContentType { get; init; }

    /// <summary>The value of the Accept header; null to omit the header.</summary>
    public string? Accept { get; init; }

    /// <summary>The value of the Prefer header; null to omit the header.</summary>
    public string? Prefer { get; init; }

    /// <summary>A conditional header, if any.</summary>
    public (string Name, string Value)? Condition { get; init; }

    /// <summary>The only endpoint that may receive this request; null if any node may receive it.</summary>
    public Uri? OnlyEndpoint { get; init; }

    /// <summary>True to reach even a node that does not serve, which responds only over HTTP/1.1.</summary>
    public bool UsesHttp1 { get; init; }

    /// <summary>The node on which this stream just broke, which is tried last on reconnecting; null for none.</summary>
    public NodeEndpoint? Avoids { get; init; }

    /// <summary>Whether the caller reads the body of a 200 response as a stream.</summary>
    public StreamKind Stream { get; init; }

    /// <summary>
    /// The queue in which the call waits if too many are running. By default, it follows from the other properties.
    /// </summary>
    public CallLane Lane
    {
        get => _lane ?? DefaultLane();
        init => _lane = value;
    }

    private CallLane DefaultLane()
    {
        if (Wait > TimeSpan.Zero || IsAnonymous || OnlyEndpoint is not null)
        {
            return CallLane.None;
        }

        if (IsWrite)
        {
            return CallLane.Writes;
        }

        return PrefersLeader ? CallLane.Reads : CallLane.StaleReads;
    }

    /// <summary>Whether the request is internal to the client. Internal requests are not traced.</summary>
    public bool IsBackground { get; init; }

    /// <summary>
    /// Whether the request may run while the client is being disposed of. Such requests ensure that disposal leaves no
    /// lock or session behind.
    /// </summary>
    public bool IsCleanup { get; init; }

    /// <summary>Whether the request is sent without credentials.</summary>
    public bool IsAnonymous { get; init; }

    /// <summary>Whether the request is expected to stay open, like a watch or a lock wait.</summary>
    public bool IsLongRunning => Wait > TimeSpan.Zero || Stream == StreamKind.Watch;

    /// <summary>A read. A linearizable read goes to the leader first.</summary>
    public static ApiRequest Get(
        string target,
        string operation = Admin,
        ReadConsistency consistency = ReadConsistency.Linearizable
    ) =>
        new()
        {
            Operation = operation,
            Method = HttpMethod.Get,
            Target = target,
            PrefersLeader = consistency == ReadConsistency.Linearizable,
        };

    /// <summary>Creates a request that reads keys; see <see cref="IsKeyRead"/>.</summary>
    public static ApiRequest Read(
        string target,
        string operation,
        ReadConsistency consistency = ReadConsistency.Linearizable
    ) =>
        new()
        {
            Operation = operation,
            Method = HttpMethod.Get,
            Target = target,
            PrefersLeader = consistency == ReadConsistency.Linearizable,
            IsKeyRead = true,
        };

    /// <summary>Creates a write request, which tries the leader first.</summary>
    public static ApiRequest Write(HttpMethod method, string target, string operation = Admin) =>
        new()
        {
            Operation = operation,
            Method = method,
            Target = target,
            IsWrite = true,
            PrefersLeader = true,
        };

    /// <summary>The same request with a JSON body.</summary>
    public ApiRequest WithJson<T>(T body, JsonTypeInfo<T> type) =>
        this with
        {
            Body = JsonSerializer.SerializeToUtf8Bytes(body, type),
            ContentType = Json,
        };
}

/// <summary>How a streamed response is treated if its node fails.</summary>
internal enum StreamKind
{
    /// <summary>The response is not streamed, but read into memory in full.</summary>
    None,

    /// <summary>A snapshot stream cannot be resumed, so it never moves to another node.</summary>
    Snapshot,

    /// <summary>A list stream moves to another node if its node stops responding.</summary>
    List,

    /// <summary>A watch moves to another node if its node stops responding or is cut off from the leader.</summary>
    Watch,
}
