using RaftStore.Kv;
using RaftStore.Server.Middleware;

namespace RaftStore.Server.Api.Http;

/// <summary>A parsed, pooled key-value request. The handler disposes of the request after responding, which returns the request to the pool. Do not use the
/// request or its buffers afterwards.</summary>
internal sealed class KvRequest(BodyBuffer body, Action<KvRequest>? returnToPool = null) : IDisposable
{
    /// <summary>The maximum and default number of items on a page of a list.</summary>
    public const int MaxLimit = 1000;

    /// <summary>A buffer size that fits most keys. The buffer is small because thousands of requests may be waiting for their bodies at once.</summary>
    private const int ShortKeyBytes = 256;

    private byte[] _key = new byte[ShortKeyBytes];
    private int _keyLength;

    /// <summary>The request as received from the middleware.</summary>
    public ApiRequest Received { get; set; } = null!;

    /// <summary>The caller and the permission that the request needs.</summary>
    public ServiceCallContext Call => Received.Call;

    /// <summary>The parameters in the query.</summary>
    public KvParameters Given { get; set; }

    /// <summary>True if the request is for one key.</summary>
    public bool HasKey => _keyLength > 0;

    /// <summary>The key; empty if the request is for a range.</summary>
    public ReadOnlySpan<byte> Key => _key.AsSpan(0, _keyLength);

    /// <summary><c>prefix</c>, or null.</summary>
    public byte[]? Prefix { get; set; }

    /// <summary><c>start</c>, or null.</summary>
    public byte[]? Start { get; set; }

    /// <summary><c>end</c>, or null.</summary>
    public byte[]? End { get; set; }

    /// <summary>The <c>limit</c> parameter; 0 if not given.</summary>
    public int Limit { get; set; }

    /// <summary>The <c>cursor</c> parameter; null if not given.</summary>
    public string? Cursor { get; set; }

    /// <summary><c>reverse</c>.</summary>
    public bool Reverse { get; set; }

    /// <summary><c>keys_only</c>.</summary>
    public bool KeysOnly { get; set; }

    /// <summary><c>count_only</c>.</summary>
    public bool CountOnly { get; set; }

    /// <summary><c>encoding=utf8</c>.</summary>
    public bool Utf8 { get; set; }

    /// <summary><c>consistency=stale</c>.</summary>
    public bool Stale { get; set; }

    /// <summary>The <c>min_revision</c> parameter; 0 if not given. The read waits until this node has reached the minimum revision.</summary>
    public long MinRevision { get; set; }

    /// <summary>The <c>revision</c> parameter; null to read the latest revision.</summary>
    public long? Revision { get; set; }

    /// <summary>The <c>max_staleness</c> parameter, in milliseconds; null if not given.</summary>
    public long? MaxStalenessMs { get; set; }

    /// <summary><c>prev</c>.</summary>
    public bool WantsPrevious { get; set; }

    /// <summary>The key's lease, from the <c>ttl</c> or <c>lease</c> parameter.</summary>
    public LeaseBinding Lease { get; set; }

    /// <summary>The <c>from_revision</c> parameter; null if not given.</summary>
    public long? FromRevision { get; set; }

    /// <summary>The <c>filter</c> parameter, which is <c>put</c> or <c>delete</c>; null for both kinds of change.</summary>
    public string? Filter { get; set; }

    /// <summary>The <c>progress</c> parameter, in milliseconds; null if not given.</summary>
    public long? ProgressMs { get; set; }

    /// <summary>The read's freshness requirements and requested revision.</summary>
    public ReadConstraints Constraints => new(Stale, MinRevision, MaxStalenessMs, Revision);

    /// <summary>The value of a put. The buffer leaves free space before the value, so that the put command can be encoded in place.</summary>
    public BodyBuffer Value => body;

    /// <summary>The range, for a request without a key.</summary>
    public KeyRange Range => Prefix is { Length: > 0 } prefix
        ? KeyRange.Prefix(prefix) : new KeyRange(Start ?? [], End is null ? null : (ReadOnlyMemory<byte>?)End);

    /// <summary>Returns a buffer to decode the key into. Call <see cref="SetKeyLength"/> after decoding the key.</summary>
    /// <param name="encodedLength">The length of the encoded key. The decoded key is never longer than the encoded key.</param>
    public Span<byte> KeyBuffer(int encodedLength)
    {
        if (encodedLength > _key.Length)
        {
            _key = new byte[Math.Min(encodedLength, HardLimits.MaxKeyBytes)];
        }

        return _key;
    }

    /// <summary>Records the length of the key that was decoded into the key buffer.</summary>
    public void SetKeyLength(int length) => _keyLength = length;

    /// <summary>Clears the request and returns it to its pool.</summary>
    public void Dispose()
    {
        Reset();
        returnToPool?.Invoke(this);
    }

    /// <summary>Clears everything for the next request.</summary>
    public void Reset()
    {
        Value.Dispose();
        (_key, _keyLength) = (_key.Length > ShortKeyBytes ? new byte[ShortKeyBytes] : _key, 0);
        Received = null!;
        Given = KvParameters.None;
        Prefix = null;
        Start = null;
        End = null;
        Limit = 0;
        Cursor = null;
        Reverse = false;
        KeysOnly = false;
        CountOnly = false;
        Utf8 = false;
        Stale = false;
        MinRevision = 0;
        Revision = null;
        MaxStalenessMs = null;
        WantsPrevious = false;
        Lease = LeaseBinding.None;
        FromRevision = null;
        Filter = null;
        ProgressMs = null;
    }
}
