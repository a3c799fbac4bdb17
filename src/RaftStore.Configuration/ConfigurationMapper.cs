using System.Text;
using System.Text.Json;
using System.Text.Unicode;
using Microsoft.Extensions.Configuration.Json;
using Microsoft.Extensions.Logging;
using RaftStore.Client;
using RaftStore.Contracts;

namespace RaftStore.Configuration;

/// <summary>
/// Turns the keys of a prefix into configuration values. It maps only the keys that have changed, and remembers the
/// last valid text of each JSON key. Not thread-safe.
/// </summary>
internal sealed class ConfigurationMapper(string prefix, RaftStoreConfigurationOptions options, ILogger log)
{
    private readonly string[] _documentKeys = [.. options.JsonDocuments];
    private Dictionary<string, ParsedJson> _parsed = [];
    private StoreView? _previous;
    private ConfigurationSnapshot _snapshot = ConfigurationSnapshot.Copy([]);

    /// <summary>What the JSON keys set, by path. Each setting overrides those before it.</summary>
    private readonly Dictionary<string, JsonSetting[]> _fromJson = new(StringComparer.OrdinalIgnoreCase);

    /// <summary>The other keys by path. Several may map to one path, and the last one written comes first.</summary>
    private readonly Dictionary<string, StoreEntry[]> _singles = new(StringComparer.OrdinalIgnoreCase);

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
    /// <param name="changed">All keys that may have changed since the last call that returned; null for any.</param>
    /// <param name="isStrict">
    /// Whether to throw for invalid JSON that has no earlier valid text, instead of leaving it out.
    /// </param>
    /// <exception cref="FormatException">See <paramref name="isStrict"/>.</exception>
    public ConfigurationSnapshot Map(StoreView view, IEnumerable<ByteSequence>? changed, bool isStrict)
    {
        // Only this loop can throw, so it changes no field.
        Dictionary<string, ParsedJson?> parsed = [];
        List<ByteSequence> singles = [];
        foreach (ByteSequence key in changed ?? view.Keys.Union(_previous?.Keys ?? []))
        {
            StoreEntry? entry = SettingOf(view, key);
            if (entry == SettingOf(_previous, key))
            {
                continue;
            }

            string name = NameOf(key);
            if (_documentKeys.Contains(name) || options.IsJsonSection?.Invoke(name) is true)
            {
                parsed[name] = entry is null ? null : Parse(entry, _parsed.GetValueOrDefault(name), isStrict);
            }
            else
            {
                singles.Add(key);
            }
        }

        if (_previous is null)
        {
            // What an earlier process remembered has set no path here.
            _parsed.Clear();
        }

        List<string> paths =
        [
            .. singles.Select(key => Replace(key, SettingOf(view, key))),
            .. parsed.SelectMany(json => ReplaceJson(json.Key, json.Value)),
        ];
        _previous = view;
        _snapshot = _snapshot.With(paths, Find);
        return _snapshot;
    }

    private static StoreEntry? SettingOf(StoreView? view, ByteSequence key) =>
        view?.GetValueOrDefault(key) is { } entry && !SettingKey.IsFolder(key.Span, entry.Value.Span) ? entry : null;

    private string NameOf(ByteSequence key) => key.ToString()[prefix.Length..];

    private string PathOf(ByteSequence key) => SettingKey.ToPath(NameOf(key));

    /// <returns>A path and its value; null if nothing sets it. As in .NET, an override keeps the spelling.</returns>
    private KeyValuePair<string, string?>? Find(string path)
    {
        JsonSetting[]? layers = _fromJson.GetValueOrDefault(path);
        if (_singles.TryGetValue(path, out StoreEntry[]? entries))
        {
            return new(layers?[0].Path ?? PathOf(entries[0].Key), entries[0].Value.ToString());
        }

        return layers is null ? null : new(layers[0].Path, layers[^1].Value);
    }

    /// <summary>Replaces what a JSON key sets in <see cref="_fromJson"/>.</summary>
    /// <param name="json">Null if the key is gone.</param>
    /// <returns>The paths that it sets, or did set.</returns>
    private List<string> ReplaceJson(string name, ParsedJson? json)
    {
        int document = Array.LastIndexOf(_documentKeys, name);
        int layer = document < 0 ? _documentKeys.Length : document;
        string section = name.Length == 0 || document >= 0 ? "" : SettingKey.ToPath(name) + ':';
        List<string> paths = [];
        if (_parsed.Remove(name, out ParsedJson? old))
        {
            foreach (string path in old.Values.Keys)
            {
                Update(section + path, settings => settings.Where(setting => setting.Key != name));
            }
        }

        if (json is not null)
        {
            _parsed.Add(name, json);
            foreach ((string path, string? value) in json.Values)
            {
                JsonSetting added = new(layer, name, section + path, value);
                Update(added.Path, settings =>
                    settings.Append(added).OrderBy(one => one.Layer).ThenBy(one => one.Key, StringComparer.Ordinal)
                );
            }
        }

        return paths;

        void Update(string path, Func<JsonSetting[], IEnumerable<JsonSetting>> change)
        {
            paths.Add(path);
            _fromJson.Remove(path, out JsonSetting[]? before);
            if (change(before ?? []).ToArray() is [_, ..] after)
            {
                _fromJson.Add(path, after);
            }
        }
    }

    /// <summary>
    /// Replaces a key's version in <see cref="_singles"/>. Paths ignore case, and treat '/' as ':'.
    /// </summary>
    /// <param name="entry">Null if the key is gone.</param>
    /// <returns>The key's path.</returns>
    private string Replace(ByteSequence key, StoreEntry? entry)
    {
        string path = PathOf(key);
        if (entry is not null && !(Utf8.IsValid(key.Span) && Utf8.IsValid(entry.Value.Span)))
        {
            ConfigurationLog.NotText(log, key.ToString());
            entry = null;
        }

        // The prefix itself is no setting.
        StoreEntry[] entries = entry is null || path.Length == 0 ? [] : [entry];
        if (_singles.Remove(path, out StoreEntry[]? rivals))
        {
            entries =
            [
                .. entries
                    .Concat(rivals.Where(rival => rival.Key != key))
                    .OrderByDescending(one => one.ModRevision)
                    .ThenBy(one => one.Key),
            ];
        }

        if (entry is not null && entries is [var winner, var loser, ..])
        {
            ConfigurationLog.Shadowed(log, (winner == entry ? loser : entry).Key.ToString(), winner.Key.ToString());
        }

        if (entries is not [])
        {
            _singles.Add(path, entries);
        }

        return path;
    }

    /// <returns>The entry's values, or <paramref name="last"/> if the entry is invalid.</returns>
    private ParsedJson? Parse(StoreEntry entry, ParsedJson? last, bool isStrict)
    {
        try
        {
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

    /// <param name="Layer">The position of a document. All JSON sections come after the last one.</param>
    /// <param name="Key">The JSON key, without the prefix.</param>
    private sealed record JsonSetting(int Layer, string Key, string Path, string? Value);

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
