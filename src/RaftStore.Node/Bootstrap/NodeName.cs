using System.Buffers;

namespace RaftStore.Node.Bootstrap;

/// <summary>The rules for node names, which appear in command lines, addresses and file names.</summary>
public static class NodeName
{
    /// <summary>The longest name, in characters.</summary>
    public const int MaxLength = 63;

    /// <summary>The naming rule, worded to be appended to an error message.</summary>
    public const string Rule = "use 1 to 63 letters, digits, '.', '_' or '-', starting with a letter or a digit";

    private static readonly SearchValues<char> Alphabet = SearchValues.Create(
        "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789._-"
    );

    /// <summary>True if the text is a valid name.</summary>
    public static bool IsValid(ReadOnlySpan<char> text) =>
        text.Length is >= 1 and <= MaxLength && char.IsAsciiLetterOrDigit(text[0]) && !text.ContainsAnyExcept(Alphabet);
}
