using System.Text.Encodings.Web;
using System.Text.Json.Nodes;
using System.Text.Unicode;
using RaftStore.Client;
using RaftStore.Contracts;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.Migration;

/// <summary>
/// Collects the keys of a prefix in memory, and writes a document from which <see cref="NestedJsonReader"/> reads the
/// same settings.
/// </summary>
/// <param name="prefixBytes">The length of the prefix, which the document leaves out.</param>
internal sealed class NestedJsonWriter(int prefixBytes)
{
    private static readonly JsonWriterOptions Options = new()
    {
        Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping,
        Indented = true,
        NewLine = "\n",
    };

    /// <summary>The keys by their .NET configuration path, such as <c>Limits:Max</c>, which ignores case.</summary>
    private readonly Dictionary<string, ByteSequence> _keysByPath = new(StringComparer.OrdinalIgnoreCase);

    private readonly Section _root = new();

    /// <summary>Adds a key.</summary>
    /// <exception cref="UsageException">A JSON document cannot hold this key.</exception>
    public void Add(StoreEntry entry)
    {
        if (SettingKey.IsFolder(entry.Key.Span, entry.Value.Span))
        {
            return;
        }

        string rest = Encoding.UTF8.GetString(entry.Key.Span[prefixBytes..]);
        string[] names = rest.Split('/');
        if (!Utf8.IsValid(entry.Key.Span) || !Utf8.IsValid(entry.Value.Span))
        {
            throw Refusal(entry.Key, "or its value is not UTF-8 text");
        }

        if (Array.Exists(names, name => name.Length == 0))
        {
            throw Refusal(entry.Key, "has an empty name before or after a '/'");
        }

        if (names.Length > SettingList.MaxDepth)
        {
            throw Refusal(entry.Key, $"is nested more than {SettingList.MaxDepth} deep");
        }

        string path = SettingKey.ToPath(rest);
        if (!_keysByPath.TryAdd(path, entry.Key))
        {
            throw Refusal(entry.Key, $"names the same setting as '{TerminalEscaper.Line(_keysByPath[path].Span)}'");
        }

        Section section = _root;
        foreach (string name in names)
        {
            section.Children ??= [];
            ref Section? child = ref CollectionsMarshal.GetValueRefOrAddDefault(
                section.Children,
                SettingKey.ToPath(name),
                out _
            );
            child ??= new Section();
            section = child;
        }

        section.Value = entry.Value.ToString();
    }

    public JsonObject ToDocument() => new(MembersOf(_root));

    /// <summary>Writes the document, followed by a line break.</summary>
    public void WriteTo(Stream output)
    {
        using (Utf8JsonWriter json = new(output, Options))
        {
            ToDocument().WriteTo(json);
        }

        output.Write("\n"u8);
    }

    private static UsageException Refusal(ByteSequence key, string fault) =>
        new(
            $"the key '{TerminalEscaper.Line(key.Span)}' {fault}, so these keys cannot be one document. Use --format ndjson"
        );

    /// <summary>
    /// A name cannot have both a value and children. An empty value then gives way, because that is how <c>[]</c> is
    /// stored. Otherwise the children stand beside it, under names such as <c>Level:Default</c>.
    /// </summary>
    private static IEnumerable<KeyValuePair<string, JsonNode?>> MembersOf(Section section)
    {
        foreach (
            (string name, Section child) in (section.Children ?? []).OrderBy(child => child.Key, StringComparer.Ordinal)
        )
        {
            if (child is { Children: not null, Value: null or "" })
            {
                yield return new(name, Nest(new(MembersOf(child))));
                continue;
            }

            yield return new(name, ToValue(child.Value!));
            foreach ((string rest, JsonNode? node) in MembersOf(child))
            {
                yield return new($"{name}:{rest}", node);
            }
        }
    }

    /// <summary>Children that are named 0, 1, 2 and so on become an array.</summary>
    private static JsonNode Nest(Dictionary<string, JsonNode?> members)
    {
        IEnumerable<string> indexes = Enumerable.Range(0, members.Count).Select(index => index.ToString());
        return indexes.All(members.ContainsKey)
            ? new JsonArray([.. indexes.Select(index => members[index])])
            : new JsonObject(members);
    }

    /// <summary>
    /// The store has no types. A value becomes a number only if a double gives back the same text, so that no JSON tool
    /// changes its digits.
    /// </summary>
    private static JsonNode ToValue(string value) =>
        value switch
        {
            "True" or "False" => value == "True",
            _ when double.TryParse(value, out double number) && double.IsFinite(number) && number.ToString() == value =>
                number,
            _ => value,
        };

    /// <summary>A node of the document.</summary>
    private sealed class Section
    {
        public string? Value { get; set; }

        public Dictionary<string, Section>? Children { get; set; }
    }
}
