using System.Buffers.Text;
using System.Security.Cryptography;
using System.Text;
using System.Text.Json.Nodes;

namespace RaftStore.TestKit.Fakes;

/// <summary>
/// Signs JSON Web Tokens, and publishes its keys as in OpenID Connect Discovery. It shares no code with the product,
/// and none with IdentityModel.
/// </summary>
public sealed class FakeIssuer : IDisposable
{
    /// <summary>The audience of its tokens.</summary>
    public const string Audience = "raftstore";

    /// <summary>Making an RSA key is slow, so all share one.</summary>
    private static readonly Lazy<RSAParameters> RsaKey = new(() =>
    {
        using RSA rsa = RSA.Create(2048);
        return rsa.ExportParameters(includePrivateParameters: true);
    });

    private readonly List<AsymmetricAlgorithm> _made = [];
    private ScriptedServer? _server;
    private volatile (string Id, AsymmetricAlgorithm Key)[] _published = [];
    private string _algorithm = "";

    /// <summary>Creates an issuer with one key.</summary>
    public FakeIssuer(string algorithm = "ES256") => Rotate(algorithm);

    /// <summary>The claim <c>iss</c>.</summary>
    public string Url { get; private set; } = "https://issuer.example";

    /// <summary>True while it responds to no request.</summary>
    public bool IsDown { get; set; }

    /// <summary>What it publishes in place of <see cref="KeySet"/>; null for that.</summary>
    public string? OddKeySet { get; set; }

    /// <summary>How often its keys were asked for.</summary>
    public int Fetches { get; private set; }

    /// <summary>Its public keys, as a JSON Web Key Set.</summary>
    public string KeySet =>
        new JsonObject { ["keys"] = new JsonArray([.. _published.Select(PublicPartOf)]) }.ToJsonString();

    /// <summary>Serves the issuer on loopback, which changes its <see cref="Url"/>.</summary>
    public FakeIssuer Listen()
    {
        _server = new ScriptedServer(request =>
            Get(Url + request.Target) is { } body ? Reply.Json(200, body) : Reply.Empty(503)
        );
        Url = _server.Endpoint.GetLeftPart(UriPartial.Authority);
        return this;
    }

    /// <summary>The body at a URL; null while the issuer is down.</summary>
    public string? Get(string url)
    {
        bool isForKeys = url == $"{Url}/keys";
        Fetches += isForKeys ? 1 : 0;
        if (IsDown)
        {
            return null;
        }

        return isForKeys
            ? OddKeySet ?? KeySet
            : $$"""
                {"issuer":"{{Url}}","jwks_uri":"{{Url}}/keys","authorization_endpoint":"{{Url}}/authorize","token_endpoint":"{{Url}}/token"}
                """;
    }

    /// <summary>Publishes another key, and signs with it from now on.</summary>
    public void Rotate(string algorithm = "ES256")
    {
        _algorithm = algorithm;
        _made.Add(
            algorithm switch
            {
                "ES256" => ECDsa.Create(ECCurve.NamedCurves.nistP256),
                "ES384" => ECDsa.Create(ECCurve.NamedCurves.nistP384),
                "ES512" => ECDsa.Create(ECCurve.NamedCurves.nistP521),
                _ => RSA.Create(RsaKey.Value),
            }
        );
        _published = [.. _published, ($"key-{_made.Count}", _made[^1])];
    }

    /// <summary>Publishes only the newest key.</summary>
    public void WithdrawOldKeys() => _published = [_published[^1]];

    /// <summary>Signs a token with the newest key.</summary>
    /// <param name="change">May change the header and the claims before they are signed.</param>
    public string Sign(string subject, DateTimeOffset expires, Action<JsonObject, JsonObject>? change = null)
    {
        (string id, AsymmetricAlgorithm key) = _published[^1];
        JsonObject header = new() { ["alg"] = _algorithm, ["kid"] = id };
        JsonObject claims = new()
        {
            ["iss"] = Url,
            ["aud"] = Audience,
            ["sub"] = subject,
            ["exp"] = expires.ToUnixTimeSeconds(),
        };
        change?.Invoke(header, claims);
        string signed = $"{Encode(header)}.{Encode(claims)}";
        byte[] bytes = Encoding.ASCII.GetBytes(signed);
        HashAlgorithmName hash = new($"SHA{_algorithm[2..]}");
        RSASignaturePadding padding = _algorithm[0] == 'P' ? RSASignaturePadding.Pss : RSASignaturePadding.Pkcs1;
        byte[] signature = key is ECDsa curve ? curve.SignData(bytes, hash) : ((RSA)key).SignData(bytes, hash, padding);
        return $"{signed}.{Base64Url.EncodeToString(signature)}";
    }

    public void Dispose()
    {
        _server?.Dispose();
        _made.ForEach(key => key.Dispose());
    }

    private static string Encode(JsonObject json) =>
        Base64Url.EncodeToString(Encoding.UTF8.GetBytes(json.ToJsonString()));

    private static JsonNode PublicPartOf((string Id, AsymmetricAlgorithm Key) published)
    {
        if (published.Key is ECDsa curve)
        {
            ECPoint point = curve.ExportParameters(includePrivateParameters: false).Q;
            return new JsonObject
            {
                ["kty"] = "EC",
                ["kid"] = published.Id,
                ["crv"] = $"P-{curve.KeySize}",
                ["x"] = Base64Url.EncodeToString(point.X),
                ["y"] = Base64Url.EncodeToString(point.Y),
            };
        }

        return new JsonObject
        {
            ["kty"] = "RSA",
            ["kid"] = published.Id,
            ["n"] = Base64Url.EncodeToString(RsaKey.Value.Modulus),
            ["e"] = Base64Url.EncodeToString(RsaKey.Value.Exponent),
        };
    }
}
