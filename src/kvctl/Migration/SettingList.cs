using RaftStore.Client;
using RaftStore.Contracts;
using RaftStore.Kv;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.Migration;

/// <summary>
/// Collects the settings of one file or directory, whatever its format, under keys without a prefix. A fault is an
/// <see cref="InvalidDataException"/>, whose message ends a sentence that the format's reader begins with the position.
/// </summary>
/// <param name="earlier">The list of the previous input, with which this one shares the limits; null for none.</param>
internal sealed class SettingList(SettingList? earlier)
{
    /// <summary>The deepest nesting that .NET's configuration reads.</summary>
    public const int MaxDepth = 64;

    /// <summary>
    /// A short file can repeat a long name or an alias endlessly, so the result has limits of its own.
    /// </summary>
    public const int MaxCount = 250_000;

    /// <inheritdoc cref="MaxCount"/>
    public const int MaxBytes = 32 << 20;

    /// <summary>Takes keys for equal if they are the same setting in .NET, such as <c>a/b</c> and <c>A:B</c>.</summary>
    public static readonly EqualityComparer<ByteSequence> SameSetting = EqualityComparer<ByteSequence>.Create(
        (left, right) => left == right || StringComparer.OrdinalIgnoreCase.Equals(PathOf(left), PathOf(right)),
        key => StringComparer.OrdinalIgnoreCase.GetHashCode(PathOf(key))
    );

    private readonly HashSet<ByteSequence> _keys = new(SameSetting);
    private int _count = earlier?._count ?? 0;
    private long _bytes = earlier?._bytes ?? 0;

    /// <summary>In the file's order. A null value unsets what an earlier file has set.</summary>
    public List<ImportChange> Items { get; } = [];

    /// <summary>The key of a name within a section.</summary>
    /// <param name="section">The section's key; empty for the root.</param>
    public static string KeyOf(string section, string name)
    {
        if (name.Length == 0)
        {
            throw new InvalidDataException("has an empty name");
        }

        if (section.Length + name.Length > HardLimits.MaxKeyBytes || section.Count('/') + 1 >= MaxDepth)
        {
            throw new InvalidDataException(
                $"has a key longer than {HardLimits.MaxKeyBytes >> 10} KiB, or is nested more than {MaxDepth} deep"
            );
        }

        return section.Length == 0 ? SettingKey.Escape(name) : $"{section}/{SettingKey.Escape(name)}";
    }

    /// <param name="key">From <see cref="KeyOf"/>.</param>
    public void Add(string key, byte[]? value)
    {
        ImportChange setting = new(key, value);
        _bytes += setting.Key.Length + (value?.Length ?? 0);
        _count++;
        if (setting.Fault is { } fault)
        {
            throw new InvalidDataException(fault);
        }

        if (_count > MaxCount || _bytes > MaxBytes)
        {
            throw TooLarge();
        }

        if (!_keys.Add(setting.Key))
        {
            throw new InvalidDataException(
                $"sets '{TerminalEscaper.Line(key)}' a second time; names ignore case, and ':' means nesting"
            );
        }

        Items.Add(setting);
    }

    public static InvalidDataException TooLarge() =>
        new(
            $"passes the limit of {MaxCount} settings and {MaxBytes >> 20} MiB of keys and values for one import; split it, or convert it to ndjson"
        );

    /// <summary>
    /// Refuses a listing of keys. As settings, its fields would replace the keys that they describe.
    /// </summary>
    public void RefuseDump()
    {
        if (Has("header/revision") && Has("header/cluster_id"))
        {
            throw new InvalidDataException(NdjsonFormat.EtcdDump);
        }

        if (Has("revision") && Has("count") && (Has("items") || Has("items/0/key")))
        {
            throw new InvalidDataException(NdjsonFormat.ListDump);
        }

        if (Has("key") && Has("value") && (Has("encoding") || Has("modRevision")))
        {
            throw new InvalidDataException("is a line of kvctl export; use --format ndjson");
        }

        bool Has(ByteSequence key) => _keys.TryGetValue(key, out ByteSequence found) && found == key;
    }

    private static string PathOf(ByteSequence key) => SettingKey.ToPath(key.ToString());
}
