using System.Text.Unicode;

namespace RaftStore.Kv.Auth;

/// <summary>
/// Writes and reads the fields of a record. Numbers take eight bytes; strings and keys are length-prefixed. After a
/// read error, all later reads return empty values and <see cref="IsAtEnd"/> stays false.
/// </summary>
internal ref struct AuthCodec(ReadOnlySpan<byte> source)
{
    private ReadOnlySpan<byte> _rest = source;
    private bool _isBroken;

    /// <summary>True if everything was read, without an error.</summary>
    internal readonly bool IsAtEnd => _rest.IsEmpty && !_isBroken;

    internal static void Write(IBufferWriter<byte> target, ReadOnlySpan<byte> bytes)
    {
        target.WriteFields(bytes.Length);
        target.Write(bytes);
    }

    internal static void Write(IBufferWriter<byte> target, string text) => Write(target, Encoding.UTF8.GetBytes(text));

    internal static void Write(IBufferWriter<byte> target, IReadOnlyList<string> texts)
    {
        target.WriteFields(texts.Count);
        foreach (string text in texts)
        {
            Write(target, text);
        }
    }

    internal long ReadNumber() =>
        Take(sizeof(long)) is { IsEmpty: false } bytes ? BinaryPrimitives.ReadInt64LittleEndian(bytes) : 0;

    internal byte[] ReadBytes() => Take(ReadNumber()).ToArray();

    /// <summary>
    /// Reads UTF-8 and rejects invalid bytes. Replacing invalid bytes with U+FFFD could make the record too long for a
    /// snapshot.
    /// </summary>
    internal string ReadText()
    {
        ReadOnlySpan<byte> text = Take(ReadNumber());
        _isBroken |= !Utf8.IsValid(text);
        return Encoding.UTF8.GetString(text);
    }

    internal string[] ReadTexts()
    {
        string[] texts = new string[ReadCount()];
        for (int i = 0; i < texts.Length; i++)
        {
            texts[i] = ReadText();
        }

        return texts;
    }

    /// <summary>
    /// Reads the number of elements that follow. The count is invalid unless at least eight bytes remain for each
    /// element.
    /// </summary>
    internal int ReadCount()
    {
        long count = ReadNumber();
        _isBroken |= count < 0 || count > _rest.Length / sizeof(long);
        return _isBroken ? 0 : (int)count;
    }

    private ReadOnlySpan<byte> Take(long length)
    {
        if (_isBroken || length < 0 || length > _rest.Length)
        {
            _isBroken = true;
            return [];
        }

        ReadOnlySpan<byte> taken = _rest[..(int)length];
        _rest = _rest[(int)length..];
        return taken;
    }
}
