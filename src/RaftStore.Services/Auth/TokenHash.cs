using System.Buffers.Binary;
using System.Globalization;
using System.Security.Cryptography;
using System.Text;

namespace RaftStore.Services.Auth;

/// <summary>
/// The hash that the cluster stores instead of a token. A fast hash is enough, because tokens are long and random and
/// cannot be guessed.
/// </summary>
/// <param name="digest">A hash of the token, of which only the first 16 bytes are used.</param>
internal readonly struct TokenHash(ReadOnlySpan<byte> digest)
{
    private const string Prefix = "rst_";

    /// <summary>The first half of the token's hash.</summary>
    public UInt128 Value { get; } = BinaryPrimitives.ReadUInt128BigEndian(digest);

    /// <summary>Generates a new token.</summary>
    public static string NewToken(LocalNode host)
    {
        Span<byte> secret = stackalloc byte[32];
        host.Machine.FillRandom(secret);
        return Prefix + Convert.ToHexStringLower(secret);
    }

    public static TokenHash Of(string token) => new(SHA256.HashData(Encoding.UTF8.GetBytes(token)));

    /// <inheritdoc/>
    public override string ToString() => Value.ToString("x32", CultureInfo.InvariantCulture);
}
