using System.Text;
using System.Text.Json;
using System.Text.Unicode;
using Microsoft.Extensions.Configuration.Json;
using Microsoft.Extensions.Logging;
using RaftStore.Client;
using RaftStore.Contracts;

namespace RaftStore.Configuration;

/// <summary>
/// Turns the keys of a prefix into configuration values. Remembers the last valid text of each JSON key. Not
/// thread-safe.
/// </summary>
internal sealed class ConfigurationMapper(string prefix, RaftStoreConfigurationOptions options, ILogger log)
{
    private readonly string[] _documentKeys = [.. options.JsonDocuments];
    private Dictionary<string, ParsedJson> _parsed = [];
    private StoreView? _previous;

    /// <summary>The last valid text of each JSON key, without the prefix.</summary>
    public Dictionary<string, string> ValidJson => _parsed.ToDictionary(pair => pair.Key, pair => pair.Value.Text);

    /// <summary>Takes over the <see cref="ValidJson"/> of an earlier process.</summary>
    public void Remember(Dictionary<string, string> validJson) =>
        _parsed = validJson.ToDictionary(pair => pair.Key, pair => new ParsedJson(pair.Value));

    /// <summary>
    /// Returns the values by path. A document is a JSON key that fills the root of the configuration; a JSON section
    /// fills the section that its key names. Documents come first, then JSON sections in key order, then single keys;
    /// each overrides the earlier ones.
    /// </summary>
    /// <param name="view">The keys.</param>
    /// <param name="isStrict">
    /// Whether to throw for invalid JSON that has no earlier valid text, instead of leaving it out.
    /// </param>
    /// <exception cref="FormatException">See <paramref name="isStrict"/>.</exception>
    public Dictionary<string, string?> Map(StoreView view, bool isStrict)
    {
        Dictionary<string, ParsedJson> parsed = [];
        List<StoreEntry> singles = [];
        foreach (StoreEntry entry in view.Values.Where(entry => !SettingKey.IsFolder(entry.Key.Span, entry.Value.Span)))
        {
            string name = NameOf(entry);
            if (!_documentKeys.Contains(name) && options.IsJsonSection?.Invoke(name) is not true)
            {
                singles.Add(entry);
            }
            else if (Parse(entry, _parsed.GetValueOrDefault(name), isStrict) is { } json)
            {
                parsed[name] = json;
            }
        }

        Dictionary<string, string?> values = new(view.Count, StringComparer.OrdinalIgnoreCase);
        IEnumerable<string> documents = _documentKeys.Where(parsed.ContainsKey);
        IEnumerable<string> sections = parsed.Keys.Except(_documentKeys).Order(StringComparer.Ordinal);
        foreach (string name in documents.Concat(sections))
        {
            string section = name.Length == 0 || _documentKeys.Contains(name) ? "" : SettingKey.ToPath(name) + ':';
            foreach ((string path, string? value) in parsed[name].Values)
            {
                values[section + path] = value;
            }
        }

        foreach ((string path, StoreEntry entry) in ByPath(singles))
        {
            values[path] = entry.Value.ToString();
        }

        _parsed = parsed;
        _previous = view;
        return values;
    }

    private string NameOf(StoreEntry entry) => entry.Key.ToString()[prefix.Length..];

    /// <summary>
    /// True if the previous view lacked this version of the key. Each version is parsed, and its problems are logged,
    /// only once.
    /// </summary>
    private bool IsNew(StoreEntry entry) => _previous?.GetValueOrDefault(entry.Key) != entry;

    /// <summary>
    /// Maps keys to paths, ignoring case and treating '/' as ':'. If two keys map to the same path, the last one
    /// written wins.
    /// </summary>
    private Dictionary<string, StoreEntry> ByPath(List<StoreEntry> entries)
    {
        Dictionary<string, StoreEntry> winners = new(entries.Count, StringComparer.OrdinalIgnoreCase);
        foreach (StoreEntry entry in entries.OrderByDescending(entry => entry.ModRevision))
        {
            if (!Utf8.IsValid(entry.Key.Span) || !Utf8.IsValid(entry.Value.Span))
            {
                if (IsNew(entry))
                {
                    ConfigurationLog.NotText(log, entry.Key.ToString());
                }

                continue;
            }

            string path = SettingKey.ToPath(NameOf(entry));
            if (path.Length == 0)
            {
                // The key is the prefix itself.
                continue;
            }

            if (!winners.TryGetValue(path, out StoreEntry? winner))
            {
                winners.Add(path, entry);
            }
            else if (IsNew(winner))
            {
                ConfigurationLog.Shadowed(log, entry.Key.ToString(), winner.Key.ToString());
            }
        }

        return winners;
    }

    /// <returns>The entry's values, or <paramref name="last"/> if the entry is unchanged or invalid.</returns>
    private ParsedJson? Parse(StoreEntry entry, ParsedJson? last, bool isStrict)
    {
        try
        {
            if (!IsNew(entry))
            {
                return last;
            }

            if (!Utf8.IsValid(entry.Value.Span))
            {
                throw new FormatException("Use UTF-8.");
            }

            return new ParsedJson(entry.Value.ToString());
        }
        catch (Exception e) when (e is JsonException or FormatException or InvalidOperationException)
        {
            // The message of a JsonException may quote a secret.
            string reason = e is JsonException { LineNumber: var line }
                ? FormattableString.Invariant($"See line {line + 1}.")
                : e.Message;
            if (isStrict && last is null)
            {
                throw new FormatException($"The key '{entry.Key}' is not a valid JSON object. {reason}");
            }

            ConfigurationLog.InvalidJson(log, entry.Key.ToString(), reason);
            return last;
        }
    }

    /// <summary>A document, flattened by the framework's own JSON provider.</summary>
    private sealed class ParsedJson : JsonStreamConfigurationProvider
    {
        public ParsedJson(string text)
            : base(new JsonStreamConfigurationSource())
        {
            Text = text;
            using MemoryStream stream = new(Encoding.UTF8.GetBytes(text));
            Load(stream);
        }

        public string Text { get; }

        public IDictionary<string, string?> Values => Data;
    }
}
