using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.Migration;

/// <summary>
/// Turns a document such as <c>appsettings.json</c> into keys: <c>{"Limits":{"Max":5}}</c> becomes <c>Limits/Max</c>.
/// RaftStore.Configuration reads from these keys the values that .NET's JSON provider reads from the file.
/// </summary>
internal sealed class NestedJsonReader(JsonFile file)
{
    /// <summary>The .NET configuration paths so far, such as <c>Limits:Max</c>, to detect duplicates.</summary>
    private readonly HashSet<string> _paths = new(StringComparer.OrdinalIgnoreCase);

    private readonly List<ImportChange> _puts = [];
    private readonly List<string> _keysWithoutValue = [];

    /// <summary>Reads the keys, without a prefix.</summary>
    /// <param name="warn">Called once if settings have no value.</param>
    /// <exception cref="UsageException">The document cannot be stored as keys.</exception>
    public List<ImportChange> Read(Action<string> warn)
    {
        if (file.Root.ValueKind != JsonValueKind.Object)
        {
            throw file.ErrorAt(
                file.Root,
                "is not a JSON object; for the output of consul kv export, use --format consul"
            );
        }

        AddMembers("", file.Root);
        if (_keysWithoutValue is [var first, ..])
        {
            warn(
                $"warning: skipping {TextFormat.Count(_keysWithoutValue.Count, "setting")} with null or {{}}, because a key must have a value. "
                    + $"The first is '{TerminalEscaper.Line(first)}'"
            );
        }

        return _puts;
    }

    private void AddMembers(string parent, JsonElement members)
    {
        foreach (JsonProperty member in members.EnumerateObject())
        {
            try
            {
                // A slash in a key always means nesting, so the application would see a different name than the file
                // has.
                if (member.Name.Length == 0 || member.Name.Contains('/'))
                {
                    throw file.ErrorAt(
                        member.Value,
                        $"has the name '{TerminalEscaper.Line(member.Name)}', but a name cannot be empty or contain '/'; rename it, or nest it"
                    );
                }

                Add(parent + member.Name, member.Value);
            }
            catch (InvalidOperationException)
            {
                throw file.ErrorAt(member.Value, "has a name or a string that is not UTF-8 text");
            }
        }
    }

    private void Add(string key, JsonElement value)
    {
        if (value.ValueKind == JsonValueKind.Object && value.GetPropertyCount() > 0)
        {
            AddMembers(key + "/", value);
        }
        else if (value.ValueKind == JsonValueKind.Array && value.GetArrayLength() > 0)
        {
            foreach ((int index, JsonElement item) in value.EnumerateArray().Index())
            {
                Add($"{key}/{index}", item);
            }
        }
        else if (!_paths.Add(key.Replace('/', ':')))
        {
            throw file.ErrorAt(
                value,
                $"sets '{TerminalEscaper.Line(key)}' a second time; names ignore case, and ':' means nesting"
            );
        }
        else if (value.ValueKind is JsonValueKind.Null or JsonValueKind.Object)
        {
            _keysWithoutValue.Add(key);
        }
        else
        {
            // As in .NET 10, an empty array is an empty string, a number keeps its digits, and true is "True".
            ImportChange put = new(
                key,
                value.ValueKind == JsonValueKind.Array ? [] : Encoding.UTF8.GetBytes(value.ToString())
            );
            if (put.Fault is { } fault)
            {
                throw file.ErrorAt(value, fault);
            }

            _puts.Add(put);
        }
    }
}
