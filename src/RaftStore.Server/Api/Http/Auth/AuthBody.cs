using System.Text.Json;
using RaftStore.Cluster.Settings;
using RaftStore.Kv;
using RaftStore.Kv.Auth;
using RaftStore.Services.Errors;

namespace RaftStore.Server.Api.Http.Auth;

/// <summary>The fields that bodies of requests about users, roles and tokens can have.</summary>
internal sealed class AuthBody
{
    /// <summary>Ten years.</summary>
    private const long MaxLifeMs = 87_600L * 60 * 60 * 1000;

    private static readonly string[] AccessNames = ["", "read", "write", "readwrite"];

    /// <summary>Who logs in.</summary>
    public string? User { get; private set; }

    /// <summary>The name of a token.</summary>
    public string? Name { get; private set; }

    /// <summary>A password.</summary>
    public string? Password { get; private set; }

    /// <summary>Names of roles; null if there is no such field.</summary>
    public IReadOnlyList<string>? Roles { get; private set; }

    /// <summary>What a role may do with keys.</summary>
    public IReadOnlyList<KeyPermission> Permissions { get; private set; } = [];

    /// <summary>What a role may do with the cluster.</summary>
    public AdminPermissions Admin { get; private set; }

    /// <summary>How long a token lasts, in milliseconds; 0 for ever.</summary>
    public long LifeMs { get; private set; }

    /// <summary>What an access is called.</summary>
    public static string NameOf(KeyAccess access) => AccessNames[(int)access];

    /// <summary>Takes a field.</summary>
    /// <param name="allowed">The fields that the request may have.</param>
    /// <returns>What is wrong with it, or null.</returns>
    public Problem? Take(JsonProperty property, string[] allowed)
    {
        if (!allowed.Contains(property.Name))
        {
            return new Problem(ProblemType.InvalidRequest, $"'{property.Name}' is unknown here. There are: {string.Join(", ", allowed)}.");
        }

        string? text = property.Value.ValueKind == JsonValueKind.String ? property.Value.GetString() : null;
        switch (property.Name)
        {
            case "user":
                User = text;
                return Need(text, property.Name);
            case "name":
                Name = text;
                return Need(text, property.Name);
            case "password":
                Password = text;
                return Need(text, property.Name);
            case "ttl":
                bool isDuration = Quantities.TryParseDuration(text, out long lifeMs) && lifeMs is > 0 and <= MaxLifeMs;
                LifeMs = lifeMs;
                return isDuration ? null :
                    new Problem(ProblemType.InvalidRequest, "'ttl' must be a whole number with ms, s, m or h, such as 720h, and at most 87600h.");
            case "roles":
                Roles = ReadTexts(property.Value);
                return Roles is null ? new Problem(ProblemType.InvalidRequest, "'roles' must be a list of names.") : null;
            case "admin":
                return TakeAdmin(property.Value);
            default:
                return TakePermissions(property.Value);
        }
    }

    private static Problem? Need(string? text, string field) =>
        text is null ? new Problem(ProblemType.InvalidRequest, $"'{field}' must be a string.") : null;

    private static string[]? ReadTexts(JsonElement value) =>
        value.ValueKind == JsonValueKind.Array && value.EnumerateArray().All(one => one.ValueKind == JsonValueKind.String)
            ? [.. value.EnumerateArray().Select(one => one.GetString()!)] : null;

    private Problem? TakeAdmin(JsonElement value)
    {
        foreach (string name in ReadTexts(value) ?? [""])
        {
            if (AuthJson.FindAdminRight(name) is not { } right)
            {
                return new Problem(ProblemType.InvalidRequest, $"'admin' must be a list of these: {string.Join(", ", AuthJson.AdminNames)}.");
            }

            Admin |= right;
        }

        return null;
    }

    private Problem? TakePermissions(JsonElement value)
    {
        List<KeyPermission> permissions = [];
        foreach (JsonElement one in value.ValueKind == JsonValueKind.Array ? value.EnumerateArray() : [])
        {
            if (!TryRead(one, out KeyPermission permission))
            {
                return new Problem(ProblemType.InvalidRequest,
                    "Each of the 'permissions' needs \"access\": \"read\", \"write\" or \"readwrite\", and the keys: \"key\", \"prefix\", or \"start\" and "
                    + "\"end\". The forms \"key64\", \"prefix64\", \"start64\" and \"end64\" take base64url.");
            }

            permissions.Add(permission);
        }

        Permissions = permissions;
        return value.ValueKind == JsonValueKind.Array ? null : new Problem(ProblemType.InvalidRequest, "'permissions' must be a list.");
    }

    private static bool TryRead(JsonElement value, out KeyPermission permission)
    {
        permission = default;
        Dictionary<string, byte[]> bounds = [];
        int access = -1;
        foreach (JsonProperty field in value.ValueKind == JsonValueKind.Object ? value.EnumerateObject() : [])
        {
            if (field.Value.ValueKind != JsonValueKind.String || field.Value.GetString() is not { } text)
            {
                return false;
            }

            if (field.Name == "access")
            {
                access = Array.IndexOf(AccessNames, text);
            }
            else if (!AuthJson.TryReadBytes(field.Name, text, out string name, out byte[] bytes) || !bounds.TryAdd(name, bytes))
            {
                return false;
            }
        }

        KeyRange? keys = (bounds.Count, bounds.GetValueOrDefault("key"), bounds.GetValueOrDefault("prefix"), bounds.GetValueOrDefault("start"),
            bounds.GetValueOrDefault("end")) switch
        {
            (1, { Length: > 0 } key, _, _, _) => KeyRange.Only(key),
            (1, _, { } prefix, _, _) => KeyRange.Prefix(prefix),
            (1, _, _, { } start, _) => KeyRange.From(start),
            (1, _, _, _, { } end) => KeyRange.Between(default, end),
            (2, _, _, { } start, { } end) => KeyRange.Between(start, end),
            _ => null,
        };
        permission = new KeyPermission(keys.GetValueOrDefault(), (KeyAccess)Math.Max(0, access));
        return keys is { IsEmpty: false } && access > 0 && bounds.Values.All(bytes => bytes.Length <= HardLimits.MaxKeyBytes);
    }
}
