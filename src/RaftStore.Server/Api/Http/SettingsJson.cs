using RaftStore.Contracts;
using RaftStore.Kv;
using RaftStore.Raft.Membership;

namespace RaftStore.Server.Api.Http;

/// <summary>
/// The cluster's settings as JSON. Bytes, counts and percentages are integers; durations are strings such as "5s". A
/// limit that is not set is 0, or "none" for a duration. <c>quotaBytes</c> shows the effective quota.
/// </summary>
internal static class SettingsJson
{
    public static readonly JsonLimits Limits = new(RepeatedField: ProblemType.InvalidSetting);

    /// <summary>
    /// The wanted number of voters. It belongs to the Raft configuration, not to the store, so that it changes together
    /// with the members.
    /// </summary>
    public const string Voters = "voters";

    private const string NoDuration = "none";

    private static IEnumerable<KvSetting> Settable => KvSetting.All.Where(setting => !setting.IsAutomatic);

    private static IEnumerable<string> Names => Settable.Select(setting => setting.Name).Append(Voters);

    /// <summary>All settings with their values.</summary>
    public static Dictionary<string, JsonElement> From(KvLimits limits, Configuration members)
    {
        Dictionary<string, JsonElement> all = Settable.ToDictionary(
            setting => setting.Name,
            setting => ValueOf(setting, limits)
        );
        all[Voters] = JsonSerializer.SerializeToElement(members.WantedVoters, ApiJson.Default.Int64);
        return all;
    }

    /// <summary>Checks a body that has the setting <see cref="Voters"/>.</summary>
    /// <returns>The error, or null.</returns>
    public static Problem? ValidateVoters(Dictionary<string, JsonElement> body, out int count)
    {
        count = 0;
        if (
            body[Voters].ValueKind != JsonValueKind.Number
            || !body[Voters].TryGetInt32(out count)
            || count is < 1 or > Configuration.MaxWantedVoters
        )
        {
            return new Problem(
                ProblemType.InvalidSetting,
                $"'{Voters}' must be a whole number from 1 to {Configuration.MaxWantedVoters}."
            );
        }

        return body.Count == 1
            ? null
            : new Problem(
                ProblemType.InvalidSetting,
                $"'{Voters}' cannot change atomically with other settings. Set it in a request of its own."
            );
    }

    /// <summary>Checks the names and ranges of new values, and adds them to <paramref name="changes"/>.</summary>
    /// <returns>The first error, or null.</returns>
    public static Problem? Validate(Dictionary<string, JsonElement> body, List<KvSettingChange> changes) =>
        body.Count == 0
            ? new Problem(
                ProblemType.InvalidSetting,
                $"The body has no setting. The settings are {string.Join(", ", Names)}."
            )
            : body.Select(field => Add(field.Key, field.Value, changes)).FirstOrDefault(problem => problem is not null);

    private static JsonElement ValueOf(KvSetting setting, KvLimits limits)
    {
        long value = setting.Name == "quotaBytes" ? limits.EffectiveQuotaBytes : setting.ValueIn(limits);
        return setting.Unit == KvSettingUnit.Milliseconds
            ? JsonSerializer.SerializeToElement(
                value == KvLimits.None ? NoDuration : ApiDuration.Format(value),
                ApiJson.Default.String
            )
            : JsonSerializer.SerializeToElement(value == KvLimits.None ? 0 : value, ApiJson.Default.Int64);
    }

    private static Problem? Add(string name, JsonElement json, List<KvSettingChange> changes)
    {
        if (KvSetting.Find(name) is not { } setting)
        {
            return new Problem(
                ProblemType.InvalidSetting,
                $"'{JsonBody.Truncate(name)}' is not a setting. GET /v1/cluster/settings lists them."
            );
        }

        if (setting.IsAutomatic)
        {
            return new Problem(
                ProblemType.InvalidSetting,
                $"'{setting.Name}' follows --max-memory of the smallest voter. Set quotaBytes for a lower quota."
            );
        }

        if (!TryRead(setting, json, out long value) || !setting.Allows(value))
        {
            string noLimit = setting.Unit == KvSettingUnit.Milliseconds ? $"\"{NoDuration}\"" : "0 for no limit";
            string allowed = setting.AllowsNone ? $"{RangeOf(setting)}, or {noLimit}" : RangeOf(setting);
            return new Problem(ProblemType.InvalidSetting, $"'{setting.Name}' must be {allowed}.");
        }

        changes.Add(new KvSettingChange(setting, value));
        return null;
    }

    private static bool TryRead(KvSetting setting, JsonElement element, out long value)
    {
        value = KvLimits.None;
        if (setting.Unit == KvSettingUnit.Milliseconds)
        {
            return element.ValueKind == JsonValueKind.String
                && (
                    (setting.AllowsNone && element.ValueEquals(NoDuration))
                    || ApiDuration.TryParse(element.GetString(), out value)
                );
        }

        return element.ValueKind == JsonValueKind.Number
            && ((setting.AllowsNone && element.GetRawText() == "0") || element.TryGetInt64(out value));
    }

    private static string RangeOf(KvSetting setting) =>
        setting.Unit switch
        {
            KvSettingUnit.Bytes => $"a number of bytes from {setting.Min} to {setting.Max}",
            KvSettingUnit.Percent => $"a whole number from {setting.Min} to {setting.Max}, in percent",
            KvSettingUnit.Count => $"a whole number from {setting.Min} to {setting.Max}",
            KvSettingUnit.Milliseconds => $"a duration from \"{ApiDuration.Format(setting.Min)}\" to "
                + $"\"{ApiDuration.Format(setting.Max)}\", such as \"500ms\", \"10s\", \"5m\" or \"1h\"",
            _ => throw new ArgumentOutOfRangeException(nameof(setting), setting.Unit, "Not a unit."),
        };
}
