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

    /// <summary>The values of all JSON keys together, by path.</summary>
    private Dictionary<string, string?> _fromJson = [];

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
        Dictionary<string, ParsedJson>? parsed = _previous is null ? [] : null;
        List<ByteSequence> singles = [];
        foreach (ByteSequence key in changed ?? view.Keys.Union(_previous?.Keys ?? []))
        {
            StoreEntry? entry = SettingOf(view, key);
            if (entry == SettingOf(_previous, key))
            {
                continue;
            }

            string name = NameOf(key);
            if (!_documentKeys.Contains(name) && options.IsJsonSection?.Invoke(name) is not true)
            {
                singles.Add(key);
                continue;
            }

            parsed ??= new(_parsed);
            parsed.Remove(name);
            if (entry is not null && Parse(entry, _parsed.GetValueOrDefault(name), isStrict) is { } json)
            {
                parsed[name] = json;
            }
        }

        List<string> paths = [.. singles.Select(key => Replace(key, SettingOf(view, key)))];
        if (parsed is not null)
        {
            paths.AddRange(_fromJson.Keys);
            _parsed = parsed;
            _fromJson = Layer();
            paths.AddRange(_fromJson.Keys);
        }

        _previous = view;
        _snapshot = _snapshot.With(paths, Find);
        return _snapshot;
    }

    private static StoreEntry? SettingOf(StoreView? view, ByteSequence key) =>
        view?.GetValueOrDefault(key) is { } entry && !SettingKey.IsFolder(key.Span, entry.Value.Span) ? entry : null;

    private string NameOf(ByteSequence key) => key.ToString()[prefix.Length..];

    private string PathOf(ByteSequence key) => SettingKey.ToPath(NameOf(key));

    /// <returns>The path as its source spells it, and its value; null if nothing sets it.</returns>
    private KeyValuePair<string, string?>? Find(string path)
    {
        if (_singles.TryGetValue(path, out StoreEntry[]? entries))
        {
            return new(PathOf(entries[0].Key), entries[0].Value.ToString());
        }

        return _fromJson.TryGetValue(path, out string? value) ? new(path, value) : null;
    }

    private Dictionary<string, string?> Layer()
    {
        Dictionary<string, string?> values = new(StringComparer.OrdinalIgnoreCase);
        IEnumerable<string> documents = _documentKeys.Where(_parsed.ContainsKey);
        IEnumerable<string> sections = _parsed.Keys.Except(_documentKeys).Order(StringComparer.Ordinal);
        foreach (string name in documents.Concat(sections))
        {
            string section = name.Length == 0 || _documentKeys.Contains(name) ? "" : SettingKey.ToPath(name) + ':';
            foreach ((string path, string? value) in _parsed[name].Values)
            {
                values[section + path] = value;
            }
        }

        return values;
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
