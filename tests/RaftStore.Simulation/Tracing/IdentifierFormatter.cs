namespace RaftStore.Simulation.Tracing;

/// <summary>Turns C# identifiers into readable words for the trace.</summary>
internal static class IdentifierFormatter
{
    /// <summary>The unit suffixes of identifiers, and how each is printed. Longer suffixes come first.</summary>
    private static readonly (string Name, string Unit)[] Units =
    [
        ("per mille", " of 1000"),
        ("percent", " %"),
        ("bytes", " bytes"),
        ("ms", " ms"),
        ("us", " µs"),
    ];

    /// <summary><c>NotCaughtUp</c> becomes "not caught up".</summary>
    public static string Of(Enum value) => Split(value.ToString());

    /// <summary>
    /// A setting with its unit after the number: <c>CompactEveryMs</c> with 300 becomes "compact every 300 ms".
    /// </summary>
    public static string Of(string setting, long value)
    {
        string name = $" {Split(setting)} ";
        foreach ((string unitName, string unit) in Units)
        {
            int place = name.IndexOf($" {unitName} ");
            if (place >= 0)
            {
                string start = name[1..place];
                string end = name[(place + unitName.Length + 1)..].TrimEnd();
                string number = value.ToString() + unit;
                return end == " max" ? $"{start} up to {number}" : $"{start} {number}{end}";
            }
        }

        return $"{name.Trim()} {value}";
    }

    /// <summary><c>NameShowsHalves</c> becomes "name shows halves".</summary>
    public static string Split(string name)
    {
        StringBuilder words = new();
        foreach (char letter in name)
        {
            words
                .Append(char.IsUpper(letter) && words.Length > 0 && words[^1] != ' ' ? " " : "")
                .Append(char.ToLowerInvariant(letter));
        }

        return words.ToString();
    }
}
