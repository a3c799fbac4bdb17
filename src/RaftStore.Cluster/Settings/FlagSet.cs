using System.Collections.Immutable;
using System.Globalization;
using RaftStore.Contracts;

namespace RaftStore.Cluster.Settings;

/// <summary>A setting is invalid. The message is one line that names the setting and says what to do.</summary>
public sealed class SettingsException(string message) : Exception(message);

/// <summary>The sections of <c>--help</c> and of the reference page, in their order.</summary>
internal enum FlagGroup
{
    Essentials,
    Tls,
    Addresses,
    Joining,
    Placement,
    Backups,
    Monitoring,
    Storage,
    Timeouts,
    Overload,
    Etcd,
    Testing,
}

/// <summary>Describes a flag for the parser, the help and the reference page.</summary>
/// <param name="Name">The flag without its dashes, which is also its key in <c>appsettings.json</c>.</param>
/// <param name="Placeholder">
/// The word that represents the flag's value in the help text; empty if the flag takes no value.
/// </param>
/// <param name="Range">The allowed values; empty if <paramref name="Description"/> already explains them.</param>
internal sealed record FlagDefinition(
    FlagGroup Group,
    string Name,
    string Placeholder,
    string Description,
    string Default,
    string Range = ""
)
{
    /// <summary>True if the flag takes no value.</summary>
    public bool IsSwitch => Placeholder.Length == 0;

    /// <summary>The flag's text in <c>--help</c>.</summary>
    public string Help => $"{Description}{(Range.Length > 0 ? $" Range: {Range}." : "")} Default: {Default}.";
}

/// <summary>
/// Holds the values that were given for flags. Each typed method declares a flag and returns its value, or the default
/// if no value was given.
/// </summary>
/// <remarks>
/// An invalid value throws a <see cref="SettingsException"/> that names the value's source and the allowed values. Not
/// thread-safe.
/// </remarks>
internal sealed class FlagSet
{
    private readonly Dictionary<string, (string Text, string Source)> _values = [];
    private readonly List<FlagDefinition> _declared = [];

    /// <summary>
    /// Every flag, in the order of <see cref="ServerSettings"/>, whose property initializers declare them.
    /// </summary>
    public static IReadOnlyList<FlagDefinition> All { get; } = new ServerSettings().Flags._declared;

    /// <summary>Every name that <see cref="TrySet"/> accepts.</summary>
    public static IEnumerable<string> Names => All.Select(flag => flag.Name);

    /// <summary>Sets a flag's value, replacing any earlier value.</summary>
    /// <param name="source">
    /// Where the value came from, for messages: the flag, the variable, or the key in the file.
    /// </param>
    /// <returns>False if no flag has that name.</returns>
    public bool TrySet(string name, string text, string source)
    {
        if (!Names.Contains(name))
        {
            return false;
        }

        _values[name] = (text, source);
        return true;
    }

    /// <summary>True if the flag was given.</summary>
    public bool Has(string name) => _values.ContainsKey(name);

    /// <summary>Where the flag's value came from: the command line, a variable or the file.</summary>
    public string SourceOf(string name) => _values[name].Source;

    /// <summary>
    /// Creates the exception for an invalid flag. The exception message says where the flag was set, what its value is,
    /// and why the value is invalid.
    /// </summary>
    public SettingsException Invalid(string name, string reason)
    {
        (string text, string source) = _values[name];
        return new SettingsException(text.Length == 0 ? $"{source} {reason}" : $"{source} '{text}' {reason}");
    }

    /// <summary>Declares a text flag and returns its value; null if the flag was not given.</summary>
    /// <param name="shownDefault">Describes the default in the help.</param>
    public string? Text(
        FlagGroup group,
        string name,
        string placeholder,
        string description,
        string shownDefault = "none"
    ) => Declare(new FlagDefinition(group, name, placeholder, description, shownDefault));

    /// <summary>
    /// Declares a text flag that defaults to empty. An empty value is allowed, so that a deployment template can pass
    /// the flag even when it has no value for it.
    /// </summary>
    public string TextOrEmpty(FlagGroup group, string name, string placeholder, string description)
    {
        _declared.Add(new FlagDefinition(group, name, placeholder, description, "none"));
        return _values.GetValueOrDefault(name).Text?.Trim() ?? "";
    }

    /// <summary>A comma-separated list without empty entries; empty if the flag was not given.</summary>
    public ImmutableArray<string> List(
        FlagGroup group,
        string name,
        string placeholder,
        string description,
        string shownDefault = "none"
    )
    {
        string[] entries = Text(group, name, placeholder, description, shownDefault)
            ?.Split(',', StringSplitOptions.TrimEntries)
            ?? [];
        if (entries.Contains(""))
        {
            throw Invalid(name, "has an empty entry: remove the extra comma.");
        }

        return [.. entries];
    }

    /// <summary>A flag without a value, off by default.</summary>
    public bool Switch(FlagGroup group, string name, string description) =>
        Text(group, name, "", description, "off") switch
        {
            // .NET configuration turns JSON Booleans into "True" and "False".
            null or "false" or "False" => false,
            "true" or "True" => true,
            _ => throw Invalid(name, "must be true or false."),
        };

    /// <summary>Declares a flag whose value is one of several words. The first choice is the default.</summary>
    public string Choice(FlagGroup group, string name, string[] choices, string description)
    {
        string choice = Text(group, name, string.Join('|', choices), description, choices[0]) ?? choices[0];
        if (!choices.Contains(choice))
        {
            throw Invalid(name, $"must be {string.Join(" or ", choices)}.");
        }

        return choice;
    }

    /// <summary>A version in the form major.minor.patch.</summary>
    public Version Version(FlagGroup group, string name, Version fallback, string description)
    {
        string text = Text(group, name, "X.Y.Z", description, fallback.ToString()) ?? fallback.ToString();
        // A part that the text lacks is -1. Build is the third part, and Revision the fourth.
        if (System.Version.TryParse(text, out Version? version) && version is { Build: >= 0, Revision: < 0 })
        {
            return version;
        }

        throw Invalid(name, $"must be three numbers, such as {fallback}.");
    }

    /// <summary>A duration in milliseconds, from <paramref name="min"/> to <paramref name="max"/>.</summary>
    public int Duration(
        FlagGroup group,
        string name,
        int fallback,
        int min,
        int max,
        string description,
        string? shownDefault = null
    )
    {
        string? text = Declare(
            group,
            name,
            "DURATION",
            description,
            (fallback, min, max),
            ApiDuration.Format,
            shownDefault
        );
        return text is null ? fallback : ParseDuration(name, text, min, max);
    }

    /// <summary>Like <see cref="Duration"/>, but the word "none" is allowed too, and returns null.</summary>
    public int? DurationOrNone(FlagGroup group, string name, int fallback, int min, int max, string description) =>
        Declare(
            group,
            name,
            "DURATION",
            description,
            (fallback, min, max),
            ApiDuration.Format,
            shownDefault: null
        ) switch
        {
            null => fallback,
            "none" => null,
            string text => ParseDuration(name, text, min, max),
        };

    /// <summary>A size in bytes, from <paramref name="min"/> to <paramref name="max"/>.</summary>
    public long Size(
        FlagGroup group,
        string name,
        long fallback,
        long min,
        long max,
        string description,
        string? shownDefault = null
    )
    {
        string? text = Declare(
            group,
            name,
            "SIZE",
            description,
            (fallback, min, max),
            ByteSizes.FormatSize,
            shownDefault
        );
        if (text is null)
        {
            return fallback;
        }

        if (!ByteSizes.TryParseSize(text, out long bytes))
        {
            throw Invalid(
                name,
                "is not a size: write a whole number of bytes, or one with KiB, MiB or GiB, such as 1MiB."
            );
        }

        if (bytes < min || bytes > max)
        {
            throw Invalid(name, $"must be from {min} to {max} bytes.");
        }

        return bytes;
    }

    /// <summary>A whole number from <paramref name="min"/> to <paramref name="max"/>.</summary>
    public int Number(
        FlagGroup group,
        string name,
        int fallback,
        int min,
        int max,
        string description,
        string? shownDefault = null
    )
    {
        string? text = Declare(
            group,
            name,
            "NUMBER",
            description,
            (fallback, min, max),
            number => number.ToString(CultureInfo.InvariantCulture),
            shownDefault
        );
        if (text is null)
        {
            return fallback;
        }

        NumberStyles style = min < 0 ? NumberStyles.AllowLeadingSign : NumberStyles.None;
        if (!int.TryParse(text, style, CultureInfo.InvariantCulture, out int value) || value < min || value > max)
        {
            throw Invalid(name, $"must be a whole number from {min} to {max}.");
        }

        return value;
    }

    private int ParseDuration(string name, string text, int min, int max)
    {
        if (!ApiDuration.TryParse(text, out long milliseconds))
        {
            throw Invalid(name, "is not a duration: write a whole number with ms, s, m or h, such as 100ms.");
        }

        if (milliseconds < min || milliseconds > max)
        {
            throw Invalid(name, $"must be from {min}ms to {max}ms.");
        }

        return (int)milliseconds;
    }

    /// <summary>Declares a numeric flag. A default of 0 is shown as "none".</summary>
    private string? Declare(
        FlagGroup group,
        string name,
        string placeholder,
        string description,
        (long Default, long Min, long Max) values,
        Func<long, string> format,
        string? shownDefault
    ) =>
        Declare(
            new FlagDefinition(
                group,
                name,
                placeholder,
                description,
                shownDefault ?? (values.Default == 0 ? "none" : format(values.Default)),
                $"{format(values.Min)} to {format(values.Max)}"
            )
        );

    /// <summary>Declares a flag, and returns the text that was given for it; null if none was given.</summary>
    private string? Declare(FlagDefinition flag)
    {
        _declared.Add(flag);
        if (!_values.TryGetValue(flag.Name, out (string Text, string Source) value))
        {
            return null;
        }

        string text = value.Text.Trim();
        if (text.Length == 0)
        {
            throw Invalid(flag.Name, "is empty: give it a value, or leave it out for the default.");
        }

        return text;
    }
}
