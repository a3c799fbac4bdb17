using System.Numerics;
using RaftStore.Storage.Files;

namespace RaftStore.Storage.Wal;

/// <summary>
/// Gathers records for a segment and writes them in as few calls as possible. Records are copied to one buffer that
/// grows as needed; a body too large for the buffer is written directly from its own memory.
/// </summary>
internal sealed class SegmentWriter
{
    /// <summary>
    /// Maximum buffer size. Records are combined into single writes of up to this size. The buffer fits four full-size
    /// batches.
    /// </summary>
    private const int MaxBufferBytes = 1 << 20;

    /// <summary>The size of a page in the kernel's file cache.</summary>
    private const int PageBytes = 4 << 10;

    private readonly int _maxBufferBytes;
    private byte[] _buffer = [];
    private IFile? _file;
    private long _fileBytes;

    /// <summary>The file offset of the buffer's first byte.</summary>
    private long _bufferStart;

    /// <summary>The file offset up to which this writer has written records or zeros.</summary>
    private long _paddedBytes;

    private int _bufferedBytes;

    /// <param name="segmentBytes">The size of a segment; the buffer never grows beyond this size.</param>
    internal SegmentWriter(long segmentBytes) => _maxBufferBytes = (int)Math.Min(MaxBufferBytes, segmentBytes);

    /// <summary>The file offset of the next record.</summary>
    internal long EndBytes { get; private set; }

    /// <summary>True if an appended record is not durable yet.</summary>
    internal bool IsDirty { get; private set; }

    /// <summary>True if a segment is open.</summary>
    internal bool HasFile => _file is not null;

    /// <summary>Switches to another segment. The caller must sync the previous segment first.</summary>
    internal void Use(IFile file, long endBytes)
    {
        _file?.Dispose();
        _file = file;
        _fileBytes = file.LengthBytes;
        _bufferStart = endBytes;
        _paddedBytes = 0;
        EndBytes = endBytes;
        _bufferedBytes = 0;
    }

    /// <summary>Reserves space for a header, which must be filled in before the next call.</summary>
    internal Span<byte> Reserve(int count)
    {
        if (_bufferedBytes + count > _maxBufferBytes)
        {
            Flush();
        }

        // Keep one page free for the zeros that Flush adds.
        if (_bufferedBytes + count + PageBytes > _buffer.Length)
        {
            Array.Resize(
                ref _buffer,
                PageBytes
                    + Math.Min(_maxBufferBytes, (int)BitOperations.RoundUpToPowerOf2((uint)(_bufferedBytes + count)))
            );
        }

        Span<byte> space = _buffer.AsSpan(_bufferedBytes, count);
        _bufferedBytes += count;
        EndBytes += count;
        IsDirty = true;
        return space;
    }

    /// <summary>Appends a body, and zeros to align the next record.</summary>
    internal void AppendBody(ReadOnlySpan<byte> body)
    {
        if (body.Length > _maxBufferBytes - _bufferedBytes)
        {
            Flush();
        }

        if (body.Length > _maxBufferBytes)
        {
            _file!.Write(_bufferStart, body);
            _bufferStart += body.Length;
            EndBytes += body.Length;
        }
        else
        {
            body.CopyTo(Reserve(body.Length));
        }

        // For a power of two n, -x & (n - 1) is the distance from x up to a multiple of n.
        int padding = (int)(-EndBytes & (RecordHeader.Alignment - 1));
        Reserve(padding).Clear();
    }

    /// <summary>Writes the gathered records and makes them durable.</summary>
    internal void DataSync()
    {
        if (IsDirty)
        {
            Flush();
            _file!.DataSync();
            IsDirty = false;
        }
    }

    /// <summary>Closes the file; records that are not durable are lost.</summary>
    internal void Close()
    {
        _file?.Dispose();
        _file = null;
    }

    /// <summary>
    /// Writes the buffer. The first write to a page fills the rest of that page with zeros. A partial write to an
    /// uncached page would make the kernel read the page from the disk first, and the commit would wait for that read.
    /// </summary>
    private void Flush()
    {
        long end = _bufferStart + _bufferedBytes;
        long bytesToPageEnd = -end & (PageBytes - 1);
        bool reachesNewPage = _bufferedBytes > 0 && end > _paddedBytes;
        int padding = reachesNewPage ? (int)Math.Clamp(_fileBytes - end, 0, bytesToPageEnd) : 0;
        _buffer.AsSpan(_bufferedBytes, padding).Clear();
        _file!.Write(_bufferStart, _buffer.AsSpan(0, _bufferedBytes + padding));
        _paddedBytes = Math.Max(_paddedBytes, end + padding);
        _bufferStart = end;
        _bufferedBytes = 0;
    }
}
