using System.Buffers;
using System.Security.Cryptography;
using System.Text;
using System.Text.Json;
using RaftStore.Services.Issuers;

namespace RaftStore.Services.Audit;

/// <summary>
/// What a change grants and revokes for one record: an account's roles, a role's permissions, or what an issuer is
/// trusted for. Each is kept as JSON, which makes them comparable.
/// </summary>
internal sealed class AuditedGrants
{
    private const long GrantOverheadBytes = 64;

    private readonly SortedSet<string> _granted;
    private readonly SortedSet<string> _revoked;
    private readonly bool _changesPassword;
    private readonly bool _isDeleted;
    private readonly string _kind;

    private AuditedGrants(AuthRecord? before, AuthRecord? after)
    {
        Name = (before ?? after)!.Name;
        _kind = KindOf(before ?? after);
        _isDeleted = after is null;
        _granted = new(GrantsOf(after).Except(GrantsOf(before)), StringComparer.Ordinal);
        _revoked = new(GrantsOf(before).Except(GrantsOf(after)), StringComparer.Ordinal);
        _changesPassword = before is AuthAccount old && after is AuthAccount account && old.Secret != account.Secret;
    }

    /// <summary>The user, token, role or issuer.</summary>
    public string Name { get; }

    /// <summary>One for each record that a change affects.</summary>
    /// <param name="rules">The rules before the change.</param>
    public static AuditedGrants[] Of(AuthView rules, AuthChange change) =>
        [
            .. change.Removals.Select(record => new AuditedGrants(record, after: null)),
            .. change.Puts.Select(record => new AuditedGrants(rules.FindSameAs(record), record)),
        ];

    /// <summary>The approximate memory size, in bytes.</summary>
    public long Bytes => _granted.Concat(_revoked).Sum(grant => GrantOverheadBytes + (sizeof(char) * grant.Length));

    /// <summary>
    /// Writes the fields <c>kind</c>, <c>deleted</c>, <c>granted</c>, <c>revoked</c> and <c>newPassword</c>, unless
    /// they are empty.
    /// </summary>
    public void WriteTo(Utf8JsonWriter json)
    {
        json.WriteString("kind"u8, _kind);
        if (_isDeleted)
        {
            json.WriteBoolean("deleted"u8, true);
        }

        Write(json, "granted", _granted);
        Write(json, "revoked", _revoked);
        if (_changesPassword)
        {
            json.WriteBoolean("newPassword"u8, true);
        }
    }

    private static void Write(Utf8JsonWriter json, string name, SortedSet<string> grants)
    {
        if (grants.Count > 0)
        {
            json.WritePropertyName(name);
            json.WriteRawValue($"[{string.Join(',', grants)}]");
        }
    }

    /// <summary>The word for a record's kind.</summary>
    public static string KindOf(AuthRecord? record) =>
        record switch
        {
            AuthRole => "role",
            AuthIssuer => "issuer",
            AuthAccount { IsToken: true } => "token",
            _ => "user",
        };

    /// <summary>What a record grants, each as JSON; empty for null.</summary>
    public static string[] GrantsOf(AuthRecord? record) =>
        record switch
        {
            AuthAccount account => [.. account.Roles.Select(Quote)],
            AuthRole role => [.. role.Permissions.Select(ToJson), .. ToJson(role.Admin)],
            AuthIssuer issuer =>
            [
                .. SettingsOf(issuer),
                // The order of rules matters, so each gets its number as the first field, after the opening brace.
                .. issuer.Rules.Select((rule, index) => ToJson(rule).Insert(1, $"\"rule\":{index + 1},")),
            ],
            _ => [],
        };

    private static string Quote(string text) => $"\"{JsonEncodedText.Encode(text)}\"";

    private static string FingerprintOf(string text) =>
        text.Length == 0 ? "" : "sha256:" + Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(text)));

    private static IEnumerable<string> SettingsOf(AuthIssuer issuer)
    {
        IEnumerable<string> fixedKeys = issuer.HasFixedKeys
            ? issuer.Keys.Select(key => $"{JwkSet.IdOf(key)} {FingerprintOf(key)}")
            : [];
        (string Name, string Value)[] settings =
        [
            ("issuer", issuer.Url),
            ("jwksUrl", issuer.KeysUrl),
            ("clientId", issuer.ClientId),
            ("ca", FingerprintOf(issuer.Authorities)),
            .. issuer.Audiences.Select(audience => ("audience", audience)),
            .. fixedKeys.Select(key => ("key", key)),
        ];
        return settings
            .Where(setting => setting.Value.Length > 0)
            .Select(setting => $$"""{"{{setting.Name}}":{{Quote(setting.Value)}}}""");
    }

    private static string ToJson(IssuerRule rule)
    {
        string claims = string.Join(',', rule.Claims.Select(claim => $"{Quote(claim.Path)}:{Quote(claim.Value)}"));
        string effect = rule.IsForPeople
            ? $"\"roles\":[{string.Join(',', rule.Roles.Select(Quote))}]"
            : $"\"user\":{Quote(rule.User)}";
        return $"{{\"claims\":{{{claims}}},{effect}}}";
    }

    /// <summary>One object for each single permission. Combinations such as <c>All</c> are skipped.</summary>
    private static IEnumerable<string> ToJson(AdminPermissions admin) =>
        Enum.GetValues<AdminPermissions>()
            .Where(one => byte.IsPow2((byte)one) && admin.HasFlag(one))
            .Select(one => $$"""{"admin":"{{one.ToString().ToLowerInvariant()}}"}""");

    private static string ToJson(KeyPermission permission)
    {
        ArrayBufferWriter<byte> text = new();
        using (Utf8JsonWriter json = new(text))
        {
            json.WriteStartObject();
            KeyRangeJsonWriter.Write(json, permission.Keys);
            json.WriteString(
                "access"u8,
                permission.Access switch
                {
                    KeyAccess.Read => "read",
                    KeyAccess.Write => "write",
                    _ => "readwrite",
                }
            );
            json.WriteEndObject();
        }

        return Encoding.UTF8.GetString(text.WrittenSpan);
    }
}
