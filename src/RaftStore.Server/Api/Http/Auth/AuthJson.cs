using System.Buffers.Text;
using System.Text;
using System.Text.Json;
using RaftStore.Kv.Auth;
using RaftStore.Services.Accounts;
using RaftStore.Services.Audit;
using RaftStore.Services.Errors;

namespace RaftStore.Server.Api.Http.Auth;

/// <summary>Users, roles and tokens as JSON. Passwords and tokens are never written, but for a new token, once.</summary>
internal static class AuthJson
{
    private static readonly string[] Bounds = ["key", "prefix", "start", "end"];

    /// <summary>What the rights over the cluster are called.</summary>
    public static IEnumerable<string> AdminNames => Rights.Select(right => NameOf(right));

    private static IEnumerable<AdminPermissions> Rights => Enum.GetValues<AdminPermissions>().Where(right => int.IsPow2((int)right));

    /// <summary>The right with that name, or null.</summary>
    public static AdminPermissions? FindAdminRight(string name) => Rights.Cast<AdminPermissions?>().FirstOrDefault(right => NameOf(right!.Value) == name);

    /// <summary>Checks the name of a user, a role or a token.</summary>
    /// <returns>What is wrong with it, or null.</returns>
    public static Problem? CheckName(string name) => AuthRecord.IsPlainName(name) ? null
        : new Problem(ProblemType.InvalidRequest, $"A name has 1 to {AuthRecord.MaxPlainNameLength} letters, digits, '.', '_' or '-'; '{name}' does not.");

    /// <summary>Reads one of the bounds of a range.</summary>
    /// <param name="field">Its field, which may end in <c>64</c>.</param>
    /// <param name="name">The field without that.</param>
    /// <returns>False if it is none, or malformed.</returns>
    public static bool TryReadBytes(string field, string text, out string name, out byte[] bytes)
    {
        bool isEncoded = field.EndsWith(KeysJson.BytesSuffix, StringComparison.Ordinal);
        name = isEncoded ? field[..^KeysJson.BytesSuffix.Length] : field;
        bytes = [];
        if (!Bounds.Contains(name) || (isEncoded && !Base64Url.IsValid(text)))
        {
            return false;
        }

        bytes = isEncoded ? Base64Url.DecodeFromChars(text) : Encoding.UTF8.GetBytes(text);
        return true;
    }

    /// <summary>Writes a list of records.</summary>
    public static void WriteAll(Utf8JsonWriter json, ReadOnlySpan<byte> name, IEnumerable<AuthRecord> records)
    {
        json.WriteStartArray(name);
        foreach (AuthRecord record in records)
        {
            json.WriteStartObject();
            Write(json, record);
            json.WriteEndObject();
        }

        json.WriteEndArray();
    }

    /// <summary>Writes the fields of a user, a role or a token.</summary>
    public static void Write(Utf8JsonWriter json, AuthRecord record)
    {
        json.WriteString("name"u8, record.Name);
        if (record is AuthAccount account)
        {
            WriteTexts(json, "roles"u8, account.Roles);
            if (account.IsToken)
            {
                WriteTime(json, account.ExpiresMs);
            }
            else
            {
                json.WriteBoolean("hasPassword"u8, account.Secret.Length > 0);
            }
        }
        else if (record is AuthRole role)
        {
            json.WriteStartArray("permissions"u8);
            foreach (KeyPermission permission in role.Permissions)
            {
                json.WriteStartObject();
                KeysJson.Write(json, permission.Keys);
                json.WriteString("access"u8, AuthBody.NameOf(permission.Access));
                json.WriteEndObject();
            }

            json.WriteEndArray();
            WriteTexts(json, "admin"u8, Rights.Where(right => role.Admin.HasFlag(right)).Select(NameOf));
        }
    }

    /// <summary>Writes a new token.</summary>
    public static void Write(Utf8JsonWriter json, NewToken made)
    {
        json.WriteString("token"u8, made.Token);
        WriteTime(json, made.ExpiresMs);
    }

    private static string NameOf(AdminPermissions right) => right.ToString().ToLowerInvariant();

    private static void WriteTexts(Utf8JsonWriter json, ReadOnlySpan<byte> name, IEnumerable<string> texts)
    {
        json.WriteStartArray(name);
        foreach (string text in texts)
        {
            json.WriteStringValue(text);
        }

        json.WriteEndArray();
    }

    private static void WriteTime(Utf8JsonWriter json, long ms)
    {
        if (ms == 0)
        {
            json.WriteNull("expires"u8);
        }
        else
        {
            json.WriteString("expires"u8, DateTimeOffset.FromUnixTimeMilliseconds(ms).UtcDateTime);
        }
    }
}
