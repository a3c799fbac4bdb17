using System.Buffers;

namespace RaftStore.Kvctl.Terminal;

/// <summary>
/// Makes bytes safe to print, so that a stored value cannot send control sequences to the user's terminal.
/// </summary>
internal static class TerminalEscaper
{
    /// <summary>For a terminal: keeps newlines and tabs, and escapes all other control characters.</summary>
    public static string Terminal(ReadOnlySpan<byte> bytes) => Write(bytes, keepsLines: true);

    /// <summary>Escapes text for a terminal. Escaping twice changes nothing.</summary>
    public static string Terminal(string text) => Write(Encoding.UTF8.GetBytes(text), keepsLines: true);

    /// <summary>
    /// Escapes bytes for output with one item per line: every control character and the backslash are escaped, so that
    /// no two values look alike.
    /// </summary>
    public static string Line(ReadOnlySpan<byte> bytes) => Write(bytes, keepsLines: false);

    /// <summary>Escapes text for output with one item per line.</summary>
    public static string Line(string text) => Write(Encoding.UTF8.GetBytes(text), keepsLines: false);

    /// <summary>True for printable ASCII that needs no escapes.</summary>
    public static bool IsPlain(ReadOnlySpan<byte> bytes) =>
        !bytes.ContainsAnyExceptInRange((byte)' ', (byte)'~') && !bytes.Contains((byte)'\\');

    private static string Write(ReadOnlySpan<byte> bytes, bool keepsLines)
    {
        // Most keys need no escapes, and decoding each of their characters would slow a long list.
        if (IsPlain(bytes))
        {
            return Encoding.ASCII.GetString(bytes);
        }

        var text = new StringBuilder(bytes.Length);
        while (!bytes.IsEmpty)
        {
            if (Rune.DecodeFromUtf8(bytes, out Rune rune, out int length) != OperationStatus.Done)
            {
                foreach (byte b in bytes[..length])
                {
                    text.Append($"\\x{b:x2}");
                }
            }
            else
            {
                text.Append(Escape(rune, keepsLines));
            }

            bytes = bytes[length..];
        }

        return text.ToString();
    }

    private static string Escape(Rune rune, bool keepsLines) =>
        rune.Value switch
        {
            '\n' or '\t' when keepsLines => rune.ToString(),
            '\n' => "\\n",
            '\r' => "\\r",
            '\t' => "\\t",
            '\\' when !keepsLines => "\\\\",
            _ when IsUnsafe(rune) => $"\\u{{{rune.Value:x}}}",
            _ => rune.ToString(),
        };

    /// <summary>Control characters (C0, DEL, C1), and Unicode bidirectional formatting characters.</summary>
    private static bool IsUnsafe(Rune rune) =>
        Rune.IsControl(rune)
        || rune.Value is (>= 0x202A and <= 0x202E) or (>= 0x2066 and <= 0x2069) or 0x200E or 0x200F or 0x2028 or 0x2029;
}
