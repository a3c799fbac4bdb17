using System.Buffers;
using System.Globalization;
using System.Text.Json;
using RaftStore.Cluster.Settings;
using RaftStore.Kv;
using RaftStore.Services.Errors;

namespace RaftStore.Server.Api.Http;

/// <summary>The cluster's settings as JSON. Bytes, counts and percentages are integers; times are strings such as "5s". A limit that is
/// not set is 0, or "none" for a time. <c>quotaBytes</c> shows the quota in force.</summary>
internal static class SettingsJson
{
    /// <summary>No setting is a nested object, so deeper documents are refused early.</summary>
    private const int MaxDepth = 4;

    private const string NoDuration = "none";

    private static IEnumerable<KvSetting> Settable => KvSetting.All.Where(setting => !setting.IsAutomatic);

    /// <summary>Formats all settings.</summary>
    public static byte[] Format(KvLimits limits)
    {
        ArrayBufferWriter<byte> buffer = new(256);
        using Utf8JsonWriter json = new(buffer);
        json.WriteStartObject();
        foreach (KvSetting setting in Settable)
        {
            long value = setting.ValueIn(limits);
            if (setting.Unit == KvSettingUnit.Milliseconds)
            {
                json.WriteString(setting.Name, value == KvLimits.None ? NoDuration : Quantities.FormatDuration(value));
            }
            else
            {
                json.WriteNumber(setting.Name, setting.Name == "quotaBytes" ? limits.EffectiveQuotaBytes : value == KvLimits.None ? 0 : value);
            }
        }

        json.WriteEndObject();
        json.Flush();
        return buffer.WrittenSpan.ToArray();
    }

    /// <summary>Parses the settings to change.</summary>
    /// <returns>The error, or null.</returns>
    public static Problem? Parse(ReadOnlyMemory<byte> body, out List<KvSettingChange> changes)
    {
        List<KvSettingChange> read = [];
        changes = read;
        if (JsonBody.ReadObject(body, MaxDepth, property => Add(property, read), ProblemType.InvalidSetting) is { } problem)
        {
            return problem;
        }

        return changes.Count > 0 ? null : new Problem(ProblemType.InvalidSetting, $"The body has no setting. The settings are {Names()}.");
    }

    private static Problem? Add(JsonProperty property, List<KvSettingChange> changes)
    {
        if (KvSetting.Find(property.Name) is not { } setting)
        {
            return new Problem(ProblemType.InvalidSetting, $"'{Shown(property.Name)}' is not a setting. GET /v1/cluster/settings lists them.");
        }

        if (setting.IsAutomatic)
        {
            return new Problem(ProblemType.InvalidSetting, $"'{setting.Name}' follows --max-memory of the smallest voter. Set quotaBytes for a lower quota.");
        }

        if (!TryRead(setting, property.Value, out long value) || !setting.Allows(value))
        {
            string none = !setting.AllowsNone ? "" : setting.Unit == KvSettingUnit.Milliseconds ? $", or \"{NoDuration}\"" : ", or 0 for no limit";
            return new Problem(ProblemType.InvalidSetting, $"'{setting.Name}' must be {RangeOf(setting)}{none}.");
        }

        changes.Add(new KvSettingChange(setting, value));
        return null;
    }

    private static bool TryRead(KvSetting setting, JsonElement element, out long value)
    {
        value = KvLimits.None;
        bool isDuration = setting.Unit == KvSettingUnit.Milliseconds;
        if (setting.AllowsNone && element.GetRawText() == (isDuration ? $"\"{NoDuration}\"" : "0"))
        {
            return true;
        }

        return isDuration
            ? element.ValueKind == JsonValueKind.String && Quantities.TryParseDuration(element.GetString(), out value)
            : element.ValueKind == JsonValueKind.Number && element.TryGetInt64(out value);
    }

    private static string RangeOf(KvSetting setting) => setting.Unit switch
    {
        KvSettingUnit.Bytes => string.Create(CultureInfo.InvariantCulture, $"a number of bytes from {setting.Min} to {setting.Max}"),
        KvSettingUnit.Percent => string.Create(CultureInfo.InvariantCulture, $"a whole number from {setting.Min} to {setting.Max}, in percent"),
        KvSettingUnit.Count => string.Create(CultureInfo.InvariantCulture, $"a whole number from {setting.Min} to {setting.Max}"),
        KvSettingUnit.Milliseconds => $"a duration from \"{Quantities.FormatDuration(setting.Min)}\" to "
            + $"\"{Quantities.FormatDuration(setting.Max)}\", such as \"500ms\", \"10s\", \"5m\" or \"1h\"",
        _ => throw new ArgumentOutOfRangeException(nameof(setting), setting.Unit, "Not a unit."),
    };

    private static string Names() => string.Join(", ", Settable.Select(setting => setting.Name));

    private static string Shown(string name) => name.Length <= 64 ? name : string.Concat(name.AsSpan(0, 64), "…");
}
