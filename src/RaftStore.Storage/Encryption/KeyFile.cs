using System.Text;
using System.Text.RegularExpressions;
using System.Text.Unicode;

namespace RaftStore.Storage.Encryption;

/// <summary>A key file cannot be used. The message is a clause that names the file.</summary>
public sealed class KeyFileException(string message) : Exception(message);

/// <summary>
/// The format of <c>--data-key-file</c> and <c>--backup-key-file</c>: text with one key per line and comment lines that
/// start with <c>#</c>, or exactly 32 bytes that are not text. A key is 64 or more hexadecimal digits, or 32 bytes in
/// base64.
/// </summary>
public static partial class KeyFile
{
    private const int BinaryKeyBytes = 32;
    private const int MaxFileBytes = 64 << 10;

    [GeneratedRegex(@"^(?:[0-9a-fA-F]{64,}|[0-9a-zA-Z+/]{43}=)\z")]
    private static partial Regex KeyFormat { get; }

    /// <summary>Reads the secrets in the order of their lines. A secret is its line's text.</summary>
    /// <returns>At least one secret.</returns>
    /// <exception cref="KeyFileException">
    /// The file cannot be read, has no key, or has a line that is neither a key nor a comment.
    /// </exception>
    public static byte[][] Read(string path)
    {
        byte[] content = new byte[MaxFileBytes];
        try
        {
            using FileStream file = File.OpenRead(path);
            content = content[..file.ReadAtLeast(content, content.Length, throwOnEndOfStream: false)];
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException or ArgumentException)
        {
            throw new KeyFileException($"the key file cannot be read: {failure.Message.TrimEnd('.')}");
        }

        if (content.Length == BinaryKeyBytes && !Utf8.IsValid(content))
        {
            return [content];
        }

        // The reader skips a byte order mark, and decodes the UTF-16 that Windows PowerShell writes.
        using StreamReader text = new(new MemoryStream(content));
        string[] lines = text.ReadToEnd()
            .Split('\n', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries);
        string[] keys = Array.FindAll(lines, line => line[0] != '#');
        if (content.Length == MaxFileBytes || keys.Length == 0 || !Array.TrueForAll(keys, KeyFormat.IsMatch))
        {
            throw new KeyFileException(
                $"{path} must hold a key, and each line that is not a # comment must be one: "
                    + "64 hexadecimal digits, or 32 bytes in base64. Create one with: openssl rand -hex 32"
            );
        }

        return Array.ConvertAll(keys, key => Encoding.UTF8.GetBytes(key));
    }
}
