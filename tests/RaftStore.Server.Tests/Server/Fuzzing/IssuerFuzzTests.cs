using System.Buffers.Text;
using System.Text;
using System.Text.Json.Nodes;
using RaftStore.Kv.Auth;
using RaftStore.Services.Issuers;

namespace RaftStore.Server.Tests.Fuzzing;

/// <summary>
/// Anybody can send a token, and an issuer can send any key set. Neither reader may throw anything else than its own
/// error, and no changed token may pass.
/// </summary>
[Trait("Category", "Fuzz")]
public sealed class IssuerFuzzTests : IDisposable
{
    private readonly FakeIssuer _issuer = new("RS256");

    public void Dispose() => _issuer.Dispose();

    // An input is the header and the claims on a line each. Changing their base64 would seldom leave any JSON.
    [Theory]
    [InlineData(true, 71)]
    [InlineData(false, 72)]
    public void Tokens_AnyBytes_PassOnlyUnchanged(bool isDecoded, int seed)
    {
        string[] keys = JwkSet.Read(Encoding.UTF8.GetBytes(_issuer.KeySet));
        string token = _issuer.Sign("ada", DateTimeOffset.UnixEpoch.AddYears(60), (_, claims) =>
            claims["groups"] = new JsonArray("a", 1)
        );
        string[] parts = token.Split('.');
        byte[] decoded = [.. Base64Url.DecodeFromChars(parts[0]), (byte)'\n', .. Base64Url.DecodeFromChars(parts[1])];
        byte[] sample = isDecoded ? decoded : Encoding.ASCII.GetBytes(token);

        Fuzzer.Of(seed, [sample], Describe, inputs: 5_000, maxAllocatedBytes: 256 << 10).Run(minPaths: 3);

        string Describe(byte[] input)
        {
            int end = Math.Max(0, Array.IndexOf(input, (byte)'\n'));
            string text = isDecoded
                ? $"{Base64Url.EncodeToString(input.AsSpan(..end))}.{Base64Url.EncodeToString(input.AsSpan(end).TrimStart((byte)'\n'))}.{parts[2]}"
                : Encoding.Latin1.GetString(input);
            if (Jwt.Read(text) is not { } read)
            {
                return "malformed";
            }

            bool passes = JwkSet.Supports(read.Algorithm) && JwkSet.FindSigner(keys, read) is not null;
            Assert.Equal(text == token, passes);
            bool matches = Jwt.Matches(new ClaimPattern("/groups/0", "a*"), read.Claims);
            return $"{passes} {matches} {read.Issuer is null} {read.Audiences.Any()} {read.TimeMs("exp") is null}";
        }
    }

    [Fact]
    public void KeySets_AnyBytes_AreReadOrRefused()
    {
        Jwt rsa = Jwt.Read(_issuer.Sign("ada", DateTimeOffset.UnixEpoch))!;
        _issuer.Rotate("ES256");
        Jwt curve = Jwt.Read(_issuer.Sign("ada", DateTimeOffset.UnixEpoch))!;

        Fuzzer
            .Of(73, [Encoding.UTF8.GetBytes(_issuer.KeySet)], Describe, inputs: 5_000, maxAllocatedBytes: 512 << 10)
            .Run(minPaths: 5);

        string Describe(byte[] input)
        {
            try
            {
                string[] keys = JwkSet.Read(input);
                Assert.Equal(keys, JwkSet.Read(Encoding.UTF8.GetBytes(JwkSet.Write(keys).GetRawText())));
                return $"{keys.Length} keys, {JwkSet.FindSigner(keys, rsa) is null}, {JwkSet.FindSigner(keys, curve) is null}";
            }
            catch (IssuerException)
            {
                return "refused";
            }
        }
    }
}
