using System.Globalization;
using System.Text;

namespace RaftStore.Verification.Pages;

/// <summary>
/// Formats and escapes text for HTML and SVG. All external text must go through <see cref="Escape"/>.
/// </summary>
public static class Html
{
    /// <summary>
    /// Escapes text so that an element or a quoted attribute shows it unchanged. Control characters, which are not
    /// allowed in a page, become U+FFFD.
    /// </summary>
    public static string Escape(string text)
    {
        ArgumentNullException.ThrowIfNull(text);
        StringBuilder escaped = new(text.Length + 16);
        foreach (Rune rune in text.EnumerateRunes())
        {
            _ = rune.Value switch
            {
                '&' => escaped.Append("&amp;"),
                '<' => escaped.Append("&lt;"),
                '>' => escaped.Append("&gt;"),
                '"' => escaped.Append("&quot;"),
                '\'' => escaped.Append("&#39;"),
                < 0x20 and not '\n' and not '\t' => escaped.Append('\uFFFD'),
                _ => escaped.Append(rune),
            };
        }

        return escaped.ToString();
    }

    /// <summary>Formats a coordinate with at most two decimals, independent of the culture.</summary>
    public static string Number(double value) => Math.Round(value, 2).ToString(CultureInfo.InvariantCulture);
}
