using System.Security.Cryptography;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using Microsoft.IdentityModel.Tokens;

namespace RaftStore.Services.Issuers;

/// <summary>
/// Reads an issuer's public keys (RFC 7517), and checks signatures with them. Only the asymmetric algorithms of RFC
/// 7518 are accepted, so that nothing in the cluster can sign a token.
/// </summary>
internal static class JwkSet
{
    /// <summary>
    /// What the keys may take of an issuer's record: about fifty RSA keys of 2,048 bits. The settings and rules may
    /// take the rest.
    /// </summary>
    public const int MaxBytes = 24 << 10;

    /// <summary>
    /// RFC 7518 §3.3 requires 2,048 bits. The upper limit bounds the time that a stranger's token can cost.
    /// </summary>
    private const int MinModulusBytes = 256,
        MaxModulusBytes = 1024;

    private const string Rsa = "RSA";

    /// <summary>The fields that are kept. A private key's are not among them.</summary>
    private static readonly string[] PublicFields = ["kty", "kid", "alg", "n", "e", "crv", "x", "y"];

    /// <summary>Creates the verifiers. Its cache is off, because it would keep withdrawn keys.</summary>
    private static readonly CryptoProviderFactory Providers = new() { CacheSignatureProviders = false };

    /// <summary>True for the algorithms that a token may name.</summary>
    public static bool Supports(string algorithm) => KindFor(algorithm) is not null;

    /// <summary>Reads a key set. Keys that cannot check one of our algorithms are left out.</summary>
    /// <returns>The keys as they are stored, in a fixed order.</returns>
    /// <exception cref="IssuerException">This is not a key set, or it is too large.</exception>
    public static string[] Read(ReadOnlySpan<byte> json)
    {
        if (UntrustedJson.ParseObject(json)?.Member("keys") is not { ValueKind: JsonValueKind.Array } listed)
        {
            throw new IssuerException("the key set is not a JSON object with the list \"keys\"");
        }

        return Normalize(listed.EnumerateArray().Where(IsUsable).Select(PublicPartOf));
    }

    /// <summary>Puts keys into the order in which they are stored, each once.</summary>
    /// <exception cref="IssuerException">They take more than <see cref="MaxBytes"/>.</exception>
    public static string[] Normalize(IEnumerable<string> unordered)
    {
        string[] keys = [.. unordered.Distinct().Order(StringComparer.Ordinal)];
        if (keys.Sum(key => sizeof(long) + Encoding.UTF8.GetByteCount(key)) > MaxBytes)
        {
            throw new IssuerException($"the key set has {keys.Length} keys, which take more than {MaxBytes >> 10} KiB");
        }

        return keys;
    }

    /// <summary>Writes stored keys as a key set.</summary>
    public static JsonElement Write(IEnumerable<string> keys) =>
        JsonElement.Parse($$"""{"keys":[{{string.Join(',', keys)}}]}""");

    /// <summary>The <c>kid</c> of a stored key; empty if it has none.</summary>
    public static string IdOf(string key) => JsonElement.Parse(key).Text("kid") ?? "";

    /// <summary>
    /// Finds the stored key that has signed a token. Several keys may have the same id, and IdentityModel alone would
    /// try only the first.
    /// </summary>
    /// <returns>Null if the signature matches none.</returns>
    public static string? FindSigner(IEnumerable<string> keys, Jwt token) =>
        keys.FirstOrDefault(key => MayHaveSigned(key, token) && HasSigned(key, token));

    /// <summary>The curve of an algorithm, or <see cref="Rsa"/>.</summary>
    private static string? KindFor(string algorithm) =>
        algorithm switch
        {
            "RS256" or "RS384" or "RS512" or "PS256" or "PS384" or "PS512" => Rsa,
            "ES256" => "P-256",
            "ES384" => "P-384",
            "ES512" => "P-521",
            _ => null,
        };

    private static string? KindOf(JsonElement key) => key.Text("kty") == "EC" ? key.Text("crv") : key.Text("kty");

    private static bool IsUsable(JsonElement key)
    {
        // SPIFFE marks its signing keys with a use of its own.
        if (
            key.Text("use") is not (null or "sig" or "jwt-svid")
            || (key.Text("alg") is { } algorithm && KindFor(algorithm) != KindOf(key))
        )
        {
            return false;
        }

        // An RSA modulus may have one extra byte, for a leading zero.
        return KindOf(key) switch
        {
            Rsa => LengthOf(key, "n") is >= MinModulusBytes and <= MaxModulusBytes + 1
                && LengthOf(key, "e") is > 0 and <= sizeof(uint),
            "P-256" or "P-384" or "P-521" => LengthOf(key, "x") > 0 && LengthOf(key, "y") > 0,
            _ => false,
        };
    }

    private static int LengthOf(JsonElement key, string field) =>
        UntrustedJson.DecodeBase64Url(key.Text(field))?.Length ?? 0;

    private static string PublicPartOf(JsonElement key)
    {
        JsonObject kept = [];
        foreach (string field in PublicFields.Where(field => key.Text(field) is not null))
        {
            kept.Add(field, key.Text(field));
        }

        return kept.ToJsonString();
    }

    private static bool MayHaveSigned(string stored, Jwt token)
    {
        JsonElement key = JsonElement.Parse(stored);
        bool hasOtherId = key.Text("kid") is { } id && token.KeyId is not null && id != token.KeyId;
        return !hasOtherId
            && KindOf(key) == KindFor(token.Algorithm)
            && (key.Text("alg") ?? token.Algorithm) == token.Algorithm;
    }

    private static bool HasSigned(string key, Jwt token)
    {
        try
        {
            using SignatureProvider verifier = Providers.CreateForVerifying(
                new JsonWebKey(key) { CryptoProviderFactory = Providers },
                token.Algorithm
            );
            return verifier.Verify(token.SignedBytes, token.Signature);
        }
        catch (Exception invalid)
            when (invalid
                    is ArgumentException
                        or CryptographicException
                        or InvalidOperationException
                        or NotSupportedException
            )
        {
            // The signature is empty, or the key's numbers are impossible.
            return false;
        }
    }
}
