using System.Buffers;
using RaftStore.Storage.Encryption;
using RaftStore.Storage.Files;

namespace RaftStore.Storage.Wal;

/// <summary>Reads a segment sequentially through a buffer (the window). The reader never changes the file.</summary>
internal sealed class SegmentReader : IDisposable
{
    private const int WindowBytes = 256 << 10;

    private readonly IFile _file;
    private readonly int _windowBytes;
    private readonly byte[] _window;
    private long _windowStart;
    private int _windowCount;
    private bool _isDisposed;

    /// <summary>Opens a segment.</summary>
    /// <param name="windowBytes">
    /// How much to read at a time; use less than the default if only the start is needed.
    /// </param>
    internal SegmentReader(
        IFileSystem files,
        string directory,
        long sequence,
        DataKeys keys,
        int windowBytes = WindowBytes
    )
    {
        Cipher = new RecordCipher(keys);
        _windowBytes = windowBytes;
        _window = ArrayPool<byte>.Shared.Rent(windowBytes);
        Path = WalDirectory.SegmentPath(directory, sequence);
        Sequence = sequence;
        _file = files.Open(Path, FileOpenMode.Read);
        LengthBytes = _file.LengthBytes;
    }

    internal string Path { get; }

    internal RecordCipher Cipher { get; }

    /// <summary>The sequence number in the segment's file name.</summary>
    internal long Sequence { get; }

    internal long LengthBytes { get; }

    /// <summary>
    /// Returns <paramref name="count"/> bytes, or fewer at the end of the file. The result is never larger than the
    /// read buffer, and is valid until the next call.
    /// </summary>
    internal ReadOnlySpan<byte> Peek(long offsetBytes, int count)
    {
        if (offsetBytes < _windowStart || offsetBytes + count > _windowStart + _windowCount)
        {
            _windowStart = offsetBytes;
            _windowCount = _file.Read(offsetBytes, _window.AsSpan(0, _windowBytes));
        }

        int start = (int)(offsetBytes - _windowStart);
        return _window.AsSpan(start, Math.Clamp(_windowCount - start, 0, count));
    }

    /// <summary>
    /// Returns <paramref name="count"/> bytes, or fewer at the end of the file. The result may be larger than the read
    /// buffer, and is valid until the next call.
    /// </summary>
    internal ReadOnlySpan<byte> PeekAll(long offsetBytes, int count)
    {
        if (count <= _windowBytes)
        {
            return Peek(offsetBytes, count);
        }

        byte[] whole = GC.AllocateUninitializedArray<byte>(count);
        return whole.AsSpan(0, _file.Read(offsetBytes, whole));
    }

    /// <inheritdoc/>
    public void Dispose()
    {
        _file.Dispose();
        Cipher.Dispose();
        if (!_isDisposed)
        {
            _isDisposed = true;
            ArrayPool<byte>.Shared.Return(_window);
        }
    }
}
