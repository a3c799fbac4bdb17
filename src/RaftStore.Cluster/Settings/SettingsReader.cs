using System.Globalization;

namespace RaftStore.Cluster.Settings;

/// <summary>Reads single settings by name and type. Each refusal names the setting, where it came from, and what would be right.</summary>
internal sealed class SettingsReader(IReadOnlyDictionary<string, SettingValue> values)
{
    /// <summary>True if the setting was given.</summary>
    public bool Has(string name) => values.ContainsKey(name);

    /// <summary>The value, or null if the setting was not given.</summary>
    /// <exception cref="SettingsException">The value is empty.</exception>
    public string? Text(string name)
    {
        if (!values.TryGetValue(name, out SettingValue value))
        {
            return null;
        }

        return value.Text.Trim() is { Length: > 0 } text ? text : throw Refuse(name, "is empty: give it a value, or leave it out for the default.");
    }

    /// <summary>The text of the file that a setting names, without white space around it; null if the setting was not given.</summary>
    /// <exception cref="SettingsException">The file cannot be read, or is empty.</exception>
    public string? FileText(string name)
    {
        if (Text(name) is not { } path)
        {
            return null;
        }

        try
        {
            return File.ReadAllText(path).Trim() is { Length: > 0 } text ? text : throw Refuse(name, "is an empty file.");
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw Refuse(name, $"cannot be read: {e.Message}");
        }
    }

    /// <summary>The values of a comma-separated list, none of them empty; an empty list if the setting was not given.</summary>
    public string[] List(string name)
    {
        if (Text(name) is not { } text)
        {
            return [];
        }

        string[] parts = text.Split(',', StringSplitOptions.TrimEntries);
        return parts.Contains("") ? throw Refuse(name, "has an empty entry: remove the extra comma.") : parts;
    }

    /// <summary>True if a switch is on.</summary>
    public bool Switch(string name) => Text(name) switch
    {
        // true and false in the JSON file arrive with a capital letter.
        null or "false" or "False" => false,
        "true" or "True" => true,
        _ => throw Refuse(name, "must be true or false."),
    };

    /// <summary>True for <c>on</c>, false for <c>off</c>.</summary>
    public bool OnOrOff(string name, bool fallback) => Text(name) switch
    {
        null => fallback,
        "on" => true,
        "off" => false,
        _ => throw Refuse(name, "must be on or off."),
    };

    /// <summary>A duration in milliseconds, within the given range.</summary>
    public int DurationMs(string name, int fallbackMs, int leastMs, int mostMs)
    {
        if (Text(name) is not { } text)
        {
            return fallbackMs;
        }

        if (!Quantities.TryParseDuration(text, out long milliseconds))
        {
            throw Refuse(name, "is not a duration: write a whole number with ms, s, m or h, such as 100ms.");
        }

        return milliseconds >= leastMs && milliseconds <= mostMs
            ? (int)milliseconds
            : throw Refuse(name, $"must be from {leastMs}ms to {mostMs}ms.");
    }

    /// <summary>A size in bytes, within the given range.</summary>
    public long SizeBytes(string name, long fallbackBytes, long leastBytes, long mostBytes)
    {
        if (Text(name) is not { } text)
        {
            return fallbackBytes;
        }

        if (!Quantities.TryParseSize(text, out long bytes))
        {
            throw Refuse(name, "is not a size: write a whole number of bytes, or one with KiB, MiB or GiB, such as 1MiB.");
        }

        return bytes >= leastBytes && bytes <= mostBytes
            ? bytes
            : throw Refuse(name, $"must be from {leastBytes} to {mostBytes} bytes.");
    }

    /// <summary>A whole number, within the given range.</summary>
    public int Number(string name, int fallback, int least, int most)
    {
        if (Text(name) is not { } text)
        {
            return fallback;
        }

        return int.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out int number) && number >= least && number <= most
            ? number
            : throw Refuse(name, $"must be a whole number from {least} to {most}.");
    }

    /// <summary>The flag, the variable or the key in the file that gave a setting.</summary>
    public string SourceOf(string name) => values[name].Source;

    /// <summary>An exception that names the setting's source and value, and says what is wrong with it.</summary>
    public SettingsException Refuse(string name, string reason)
    {
        SettingValue value = values[name];
        return new SettingsException(value.Text.Length == 0 ? $"{value.Source} {reason}" : $"{value.Source} '{value.Text}' {reason}");
    }
}
