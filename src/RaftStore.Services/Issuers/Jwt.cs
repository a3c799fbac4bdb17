using System.Globalization;
using System.Text;
using System.Text.Json;
using RaftStore.Kv;

namespace RaftStore.Services.Issuers;

/// <summary>
/// A JSON Web Token in the compact form of RFC 7515, parsed but not verified. IdentityModel's accessors turn lists,
/// numbers and null into text or exceptions, so the claims are read as JSON.
/// </summary>
/// <param name="Algorithm">The header's <c>alg</c>.</param>
/// <param name="KeyId">The header's <c>kid</c>; null if it has none.</param>
/// <param name="SignedBytes">The header and the payload, as they were sent.</param>
internal sealed record Jwt(string Algorithm, string? KeyId, JsonElement Claims, byte[] SignedBytes, byte[] Signature)
{
    /// <summary>The longest token, in characters. One with 200 groups has 11,000.</summary>
    public const int MaxLength = 16_000;

    /// <summary>The claim <c>iss</c>, or null.</summary>
    public string? Issuer => Claims.Text("iss");

    /// <summary>The claim <c>sub</c>, or null.</summary>
    public string? Subject => Claims.Text("sub");

    /// <summary>The claim <c>aud</c>, which may be a string or a list.</summary>
    public IEnumerable<string> Audiences =>
        Claims
            .Member("aud")
            .OneOrMany()
            .Where(one => one.ValueKind == JsonValueKind.String)
            .Select(one => one.GetString()!);

    /// <summary>True if the text has three parts, which none of the cluster's own tokens has.</summary>
    public static bool HasForm(ReadOnlySpan<char> token) => token.Count('.') == 2;

    /// <returns>
    /// Null if the token is malformed or too long, or if its header has critical extensions, none of which we know.
    /// </returns>
    public static Jwt? Read(string token)
    {
        if (token.Length > MaxLength || token.Split('.') is not [string head, string payload, string tail])
        {
            return null;
        }

        if (
            UntrustedJson.ParseObject(UntrustedJson.DecodeBase64Url(head)) is not { } header
            || UntrustedJson.ParseObject(UntrustedJson.DecodeBase64Url(payload)) is not { } claims
            || UntrustedJson.DecodeBase64Url(tail) is not { } signature
        )
        {
            return null;
        }

        if (header.Text("alg") is not { } algorithm || header.Member("crit").ValueKind != JsonValueKind.Undefined)
        {
            return null;
        }

        return new Jwt(
            algorithm,
            header.Text("kid"),
            claims,
            Encoding.ASCII.GetBytes(token, 0, head.Length + 1 + payload.Length),
            signature
        );
    }

    /// <summary>The rule that names the user of a bearer token with these claims; null if none matches.</summary>
    public static IssuerRule? FindRule(AuthIssuer issuer, JsonElement claims) =>
        issuer.Rules.FirstOrDefault(rule => !rule.IsForPeople && rule.Claims.All(pattern => Matches(pattern, claims)));

    /// <summary>
    /// True if one of the sets of claims matches the pattern. Numbers, true and false match as they are written.
    /// </summary>
    public static bool Matches(ClaimPattern pattern, params IEnumerable<JsonElement> claims)
    {
        IEnumerable<string> values = claims
            .SelectMany(set => Resolve(set, pattern.Path).OneOrMany())
            .Select(TextOf)
            .OfType<string>();
        if (pattern.Value.EndsWith('*'))
        {
            return values.Any(value => value.StartsWith(pattern.Value[..^1], StringComparison.Ordinal));
        }

        return values.Contains(pattern.Value);
    }

    /// <summary>
    /// A claim such as <c>exp</c>, in milliseconds since 1970, between 1 and the year 9999; null unless it is a number.
    /// </summary>
    public long? TimeMs(string claim) =>
        Claims.Member(claim) is { ValueKind: JsonValueKind.Number } time && time.TryGetDouble(out double seconds)
            ? (long)Math.Clamp(seconds * 1000, 1, Attribution.MaxTimeMs)
            : null;

    private static string? TextOf(JsonElement value) =>
        value.ValueKind switch
        {
            JsonValueKind.String => value.GetString(),
            JsonValueKind.Number or JsonValueKind.True or JsonValueKind.False => value.GetRawText(),
            _ => null,
        };

    /// <summary>Follows a JSON Pointer (RFC 6901). The result is undefined if it leads nowhere.</summary>
    private static JsonElement Resolve(JsonElement json, string path)
    {
        foreach (string step in path.Split('/').Skip(1))
        {
            if (
                json.ValueKind == JsonValueKind.Array
                && int.TryParse(step, NumberStyles.None, CultureInfo.InvariantCulture, out int index)
            )
            {
                json = json.EnumerateArray().ElementAtOrDefault(index);
            }
            else
            {
                json = json.Member(step.Replace("~1", "/").Replace("~0", "~"));
            }
        }

        return json;
    }
}
