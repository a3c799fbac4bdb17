using System.Globalization;
using System.Numerics;

namespace RaftStore.Contracts;

/// <summary>
/// Whole numbers as the API and the command lines spell them: decimal digits, without a sign, spaces or separators.
/// </summary>
public static class Digits
{
    /// <summary>Parses a number, in any culture.</summary>
    /// <returns>
    /// False if the text is empty, has another character, or is too large for <typeparamref name="T"/>.
    /// </returns>
    public static bool TryParse<T>(ReadOnlySpan<char> text, out T number)
        where T : struct, IBinaryInteger<T> =>
        T.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out number);
}
