using RaftStore.Server.Requests;

namespace RaftStore.Server.Api.Http;

/// <summary>A request for a key or a range.</summary>
/// <param name="Received">The request as received from the middleware.</param>
/// <param name="Key">The decoded key; empty if the request is for a range.</param>
internal readonly record struct KvRequest(ApiRequest Received, ReadOnlyMemory<byte> Key)
{
    /// <summary>The caller and the permission that the request needs.</summary>
    public ServiceCallContext Call => Received.Call;

    /// <summary>The raw target, from which <see cref="Parameters"/> read their values.</summary>
    public RequestTarget Target => Received.Target;

    /// <summary>Checks the values in the query, and decodes the key from the path or the query.</summary>
    /// <remarks>An empty key is an error, so the key is empty only if the target names none.</remarks>
    /// <returns>The error, or null.</returns>
    public static Problem? Parse(RequestTarget target, out ReadOnlyMemory<byte> key)
    {
        key = default;
        if (KeyQuery.CheckValues(target) is { } malformed)
        {
            return malformed;
        }

        if (!target.HasKey)
        {
            key = Parameters.Key.Of(target);
            return null;
        }

        // The decoded key is never longer than the encoded one.
        byte[] buffer = new byte[Math.Min(target.EncodedKey.Length, Kv.HardLimits.MaxKeyBytes)];
        KeyDecodeResult decoding = KeyCodec.DecodePercent(
            target.EncodedKey,
            plusIsSpace: false,
            buffer,
            out int length
        );
        if (Parameters.Key.Complaint(decoding, length) is { } complaint)
        {
            return new Problem(ProblemType.InvalidKey, $"The key in the path {complaint}");
        }

        key = buffer.AsMemory(0, length);
        if (key.Span.Contains((byte)0))
        {
            return new Problem(
                ProblemType.InvalidKey,
                "A key with a zero byte cannot be in the path. Use ?key64= with the key in base64url."
            );
        }

        return null;
    }
}
