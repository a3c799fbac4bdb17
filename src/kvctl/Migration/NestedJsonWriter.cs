using System.Text.Encodings.Web;
using System.Text.Unicode;
using RaftStore.Client;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.Migration;

/// <summary>
/// Collects the keys of a prefix in memory, and writes a document from which <see cref="NestedJsonReader"/> reads
/// exactly these keys and values.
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

    private readonly Section _root = new(default);

    /// <summary>Adds a key. Keys must come in byte order, so that a key comes before its children.</summary>
    /// <exception cref="UsageException">A JSON document cannot hold this key.</exception>
    public void Add(StoreEntry entry)
    {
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

        if (names.Length > JsonFile.MaxDepth)
        {
            throw Refusal(entry.Key, $"is nested more than {JsonFile.MaxDepth} deep");
        }

        string path = rest.Replace('/', ':');
        if (!_keysByPath.TryAdd(path, entry.Key))
        {
            throw Refusal(entry.Key, $"names the same setting as '{TerminalEscaper.Line(_keysByPath[path].Span)}'");
        }

        Section section = _root;
        foreach (string name in names)
        {
            if (section.Value is not null)
            {
                throw Refusal(
                    section.FirstKey,
                    $"has a value, and is also the parent of '{TerminalEscaper.Line(entry.Key.Span)}'"
                );
            }

            section.Children ??= [];
            ref Section? child = ref CollectionsMarshal.GetValueRefOrAddDefault(section.Children, name, out _);
            child ??= new Section(entry.Key);
            section = child;
        }

        section.Value = entry.Value.ToString();
    }

    /// <summary>Writes the document, followed by a line break.</summary>
    public void WriteTo(Stream output)
    {
        using (Utf8JsonWriter json = new(output, Options))
        {
            WriteObject(json, _root);
        }

        output.Write("\n"u8);
    }

    private static UsageException Refusal(ByteSequence key, string fault) =>
        new(
            $"the key '{TerminalEscaper.Line(key.Span)}' {fault}, so these keys cannot be one JSON document. Use --format ndjson"
        );

    private static void WriteObject(Utf8JsonWriter json, Section section)
    {
        json.WriteStartObject();
        foreach (
            (string name, Section child) in (section.Children ?? []).OrderBy(child => child.Key, StringComparer.Ordinal)
        )
        {
            json.WritePropertyName(name);
            Write(json, child);
        }

        json.WriteEndObject();
    }

    private static void Write(Utf8JsonWriter json, Section section)
    {
        if (section.Children is not { } children)
        {
            WriteValue(json, section.Value!);
            return;
        }

        // Children that are named 0, 1, 2 and so on become an array.
        IEnumerable<string> indexes = Enumerable.Range(0, children.Count).Select(index => index.ToString());
        if (!indexes.All(children.ContainsKey))
        {
            WriteObject(json, section);
            return;
        }

        json.WriteStartArray();
        foreach (string index in indexes)
        {
            Write(json, children[index]);
        }

        json.WriteEndArray();
    }

    /// <summary>
    /// The store has no types. A value becomes a number only if a double gives back the same text, so that no JSON tool
    /// changes its digits.
    /// </summary>
    private static void WriteValue(Utf8JsonWriter json, string value)
    {
        if (value is "True" or "False")
        {
            json.WriteBooleanValue(value == "True");
        }
        else if (double.TryParse(value, out double number) && double.IsFinite(number) && number.ToString() == value)
        {
            json.WriteNumberValue(number);
        }
        else
        {
            json.WriteStringValue(value);
        }
    }

    /// <summary>A node of the document. It has either a value or children.</summary>
    /// <param name="firstKey">The key that created the node, for error messages.</param>
    private sealed class Section(ByteSequence firstKey)
    {
        public ByteSequence FirstKey => firstKey;

        public string? Value { get; set; }

        public Dictionary<string, Section>? Children { get; set; }
    }
}
