using RaftStore.Kv;
using RaftStore.Server.Middleware;

namespace RaftStore.Server.Api.Http;

/// <summary>A pooled key-value request, with the buffers for its key and its value. The handler disposes of the request after responding, which returns the
/// request to the pool. Do not use the request or its buffers afterwards.</summary>
internal sealed class KvRequest(BodyBuffer body, Action<KvRequest>? returnToPool = null) : IDisposable
{
    /// <summary>A buffer size that fits most keys. The buffer is small because thousands of requests may be waiting for their bodies at once.</summary>
    private const int ShortKeyBytes = 256;

    private byte[] _key = new byte[ShortKeyBytes];
    private int _keyLength;

    /// <summary>The request as received from the middleware.</summary>
    public ApiRequest Received { get; set; } = null!;

    /// <summary>The caller and the permission that the request needs.</summary>
    public ServiceCallContext Call => Received.Call;

    /// <summary>The raw target, from which <see cref="Parameters"/> read their values.</summary>
    public RequestTarget Target => Received.Target;

    /// <summary>True if the request is for one key.</summary>
    public bool HasKey => _keyLength > 0;

    /// <summary>The key; empty if the request is for a range.</summary>
    public ReadOnlySpan<byte> Key => _key.AsSpan(0, _keyLength);

    /// <summary>The key's lease, from the <c>ttl</c> or <c>lease</c> parameter.</summary>
    public LeaseBinding Lease => Parameters.Ttl.Of(Target) is { } ttlMs ? LeaseBinding.WithTtl(ttlMs)
        : Parameters.Lease.Of(Target) is { } id ? LeaseBinding.Of(id) : LeaseBinding.None;

    /// <summary>The value of a put. The buffer leaves free space before the value, so that the put command can be encoded in place.</summary>
    public BodyBuffer Value => body;

    /// <summary>Checks the values in the query, and decodes the key from the path or the query.</summary>
    /// <returns>The error, or null.</returns>
    public Problem? Parse(RequestTarget target)
    {
        Problem? malformed = KeyQuery.CheckValues(target) ?? (target.HasKey ? DecodePathKey(target.EncodedKey) : null);
        if (malformed is null && Parameters.Key.TryFind(target, out QueryReader given))
        {
            Parameters.Key.Decode(given, KeyBuffer(given.Value.Length), out _keyLength);
        }

        return malformed;
    }

    /// <summary>Clears the request and returns it to its pool.</summary>
    public void Dispose()
    {
        Value.Dispose();
        _key = _key.Length > ShortKeyBytes ? new byte[ShortKeyBytes] : _key;
        _keyLength = 0;
        Received = null!;
        returnToPool?.Invoke(this);
    }

    private Problem? DecodePathKey(ReadOnlySpan<char> encoded)
    {
        KeyDecodeResult decoding = KeyCodec.DecodePercent(encoded, plusIsSpace: false, KeyBuffer(encoded.Length), out _keyLength);
        return Parameters.Key.Complaint(decoding, _keyLength) is { } complaint ? new Problem(ProblemType.InvalidKey, $"The key in the path {complaint}")
            : Key.Contains((byte)0)
                ? new Problem(ProblemType.InvalidKey, "A key with a zero byte cannot be in the path. Use ?key64= with the key in base64url.") : null;
    }

    /// <param name="encodedLength">The length of the encoded key. The decoded key is never longer.</param>
    private Span<byte> KeyBuffer(int encodedLength)
    {
        if (encodedLength > _key.Length)
        {
            _key = new byte[Math.Min(encodedLength, HardLimits.MaxKeyBytes)];
        }

        return _key;
    }
}
