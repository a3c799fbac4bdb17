using System.Buffers.Text;
using System.Net;
using System.Security.Cryptography;
using System.Text;

namespace RaftStore.Integration.Backups;

/// <summary>
/// Signs tokens like those of a Kubernetes service account, and publishes its key through OpenID Connect discovery.
/// </summary>
internal sealed class TokenIssuer : IDisposable
{
    private const string Audience = "sts.amazonaws.com";

    private readonly RSA _key = RSA.Create(2048);
    private readonly HttpListener _listener = new();
    private readonly string _url = $"http://127.0.0.1:{Ports.Next()}";

    public TokenIssuer()
    {
        _listener.Prefixes.Add(_url + "/");
        _listener.Start();
        _ = ServeAsync();
    }

    /// <summary>Makes MinIO give a role to anybody with a token.</summary>
    public string[] MinioVariables =>
        [
            $"MINIO_IDENTITY_OPENID_CONFIG_URL={_url}/.well-known/openid-configuration",
            $"MINIO_IDENTITY_OPENID_CLIENT_ID={Audience}",
            "MINIO_IDENTITY_OPENID_ROLE_POLICY=readwrite",
        ];

    public string Issue(string audience = Audience)
    {
        long expiry = DateTimeOffset.UtcNow.AddHours(1).ToUnixTimeSeconds();
        string signed =
            Encode("""{"alg":"RS256","kid":"1"}""")
            + "."
            + Encode(
                $$"""{"iss":"{{_url}}","sub":"system:serviceaccount:default:raftstore","aud":["{{audience}}"],"exp":{{expiry}}}"""
            );
        return $"{signed}.{Base64Url.EncodeToString(_key.SignData(Encoding.UTF8.GetBytes(signed), HashAlgorithmName.SHA256, RSASignaturePadding.Pkcs1))}";

        static string Encode(string json) => Base64Url.EncodeToString(Encoding.UTF8.GetBytes(json));
    }

    public void Dispose()
    {
        _listener.Close();
        _key.Dispose();
    }

    // One document serves as both the configuration and the key set. The loop ends when the listener is closed.
    private async Task ServeAsync()
    {
        string modulus = Base64Url.EncodeToString(_key.ExportParameters(includePrivateParameters: false).Modulus);
        byte[] document = Encoding.UTF8.GetBytes(
            $$"""{"issuer":"{{_url}}","jwks_uri":"{{_url}}/keys","keys":[{"kty":"RSA","kid":"1","alg":"RS256","e":"AQAB","n":"{{modulus}}"}]}"""
        );
        while (_listener.IsListening)
        {
            (await _listener.GetContextAsync()).Response.Close(document, willBlock: false);
        }
    }
}
