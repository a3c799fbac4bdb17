using System.Text.Json;
using System.Text.Json.Serialization.Metadata;

namespace RaftStore.Client;

/// <summary>One API request. Every attempt sends it unchanged.</summary>
internal sealed record ApiRequest
{
    public const string Json = "application/json";

    public required HttpMethod Method { get; init; }

    /// <summary>The request target, exactly as it goes on the wire.</summary>
    public required string Target { get; init; }

    /// <summary>Whether the request may change the store. Such a request is retried only if the last attempt certainly changed nothing.</summary>
    public bool IsWrite { get; init; }

    /// <summary>Whether to try the leader first.</summary>
    public bool PrefersLeader { get; init; }

    /// <summary>Makes the cluster apply a write at most once, even if it is retried; null for an ordinary write.</summary>
    public string? IdempotencyKey { get; init; }

    /// <summary>The lock that must still be held; null for none.</summary>
    public Fence? Fence { get; init; }

    /// <summary>Whether the request is idempotent.</summary>
    public bool IsRepeatable { get; init; }

    /// <summary>Whether a retry is unsafe after an attempt with an unknown outcome.</summary>
    public bool MustNotRepeat => IsWrite && !IsRepeatable && IdempotencyKey is null;

    /// <summary>How long the node may wait before it begins to respond, in addition to the client's timeout.</summary>
    public TimeSpan Wait { get; init; }

    /// <summary>The body. A write always has one, even if empty.</summary>
    public ReadOnlyMemory<byte> Body { get; init; }

    /// <summary>The value of the Content-Type header; null to omit the header.</summary>
    public string? ContentType { get; init; }

    /// <summary>The value of the Accept header; null to omit the header.</summary>
    public string? Accept { get; init; }

    /// <summary>A conditional header, if any.</summary>
    public (string Name, string Value)? Condition { get; init; }

    /// <summary>The endpoint for a request about one specific node; null if any node may respond.</summary>
    public Uri? OnlyEndpoint { get; init; }

    /// <summary>A read that goes to the leader first.</summary>
    public static ApiRequest Get(string target) => new() { Method = HttpMethod.Get, Target = target, PrefersLeader = true };

    /// <summary>A write that goes to the leader first.</summary>
    public static ApiRequest Write(HttpMethod method, string target) => new() { Method = method, Target = target, IsWrite = true, PrefersLeader = true };

    /// <summary>The same request with a JSON body.</summary>
    public ApiRequest WithJson<T>(T body, JsonTypeInfo<T> type) => this with { Body = JsonSerializer.SerializeToUtf8Bytes(body, type), ContentType = Json };
}
