using System.Text.Json;

namespace RaftStore.Client;

/// <summary>
/// The replicated settings of a cluster, in the server's order. A newer server may return settings that this client
/// does not know.
/// </summary>
public sealed class ClusterSettings
{
    private ClusterSettings(List<KeyValuePair<string, string>> all) => All = all;

    /// <summary>Every setting with its value: an integer, or a duration such as <c>10m</c>.</summary>
    public IReadOnlyList<KeyValuePair<string, string>> All { get; }

    /// <summary>A setting's value; null if there is no such setting.</summary>
    public string? this[string name] => All.FirstOrDefault(setting => setting.Key == name).Value;

    internal static ClusterSettings Read(ApiResponse response) =>
        new([
            .. response
                .Read(ApiJson.Default.Settings)
                .Select(setting => KeyValuePair.Create(setting.Key, setting.Value.ToString())),
        ]);

    /// <summary>
    /// Converts the values to JSON. A value that has only digits becomes a number; any other value becomes a string.
    /// </summary>
    internal static Dictionary<string, JsonElement> ToJson(IReadOnlyDictionary<string, string> changes) =>
        changes.ToDictionary(
            change => change.Key,
            change =>
                Digits.TryParse(change.Value, out long number)
                    ? JsonSerializer.SerializeToElement(number, ApiJson.Default.Int64)
                    : JsonSerializer.SerializeToElement(change.Value, ApiJson.Default.String)
        );
}
