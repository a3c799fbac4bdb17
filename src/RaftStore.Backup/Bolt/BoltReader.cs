using System.Buffers.Binary;
using System.Numerics;
using System.Text;
using static RaftStore.Backup.Bolt.BoltFormat;

namespace RaftStore.Backup.Bolt;

/// <summary>
/// Receives a key and its value, which are valid until it returns. It may throw <see cref="FormatException"/> to refuse
/// them.
/// </summary>
internal delegate void BoltVisitor(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value);

/// <summary>
/// Reads a file in <see cref="BoltFormat"/> that may be damaged. Keeps one path through a tree in memory, and reads no
/// more of it than the file's length. Damage causes a <see cref="DataDirectoryException"/> with the offset. Not
/// thread-safe.
/// </summary>
internal sealed class BoltReader
{
    /// <summary>
    /// bbolt leaves up to four values in a leaf however large they are, and RaftStore's largest value has 16 MiB.
    /// </summary>
    private const int MaxNodeBytes = 128 << 20;

    /// <summary>A branch has at least two children, so no real tree is deeper.</summary>
    private const int MaxDepth = 40;

    private readonly IReadableFile _file;
    private readonly string _path;
    private readonly Action<int>? _progress;
    private readonly int _pageBytes;
    private readonly long _pageCount;
    private readonly (long Page, long At) _root;
    private readonly byte[]?[] _buffers = new byte[MaxDepth][];
    private byte[] _lastKey = new byte[32];
    private int _lastKeyBytes;
    private long _pagesLeft;
    private long _valueAt;

    /// <summary>Reads the meta pages.</summary>
    /// <param name="progress">Receives the length of each page that was read.</param>
    public BoltReader(IReadableFile file, string path, Action<int>? progress)
    {
        _file = file;
        _path = path;
        _progress = progress;
        byte[] first = ReadMeta(0);
        _pageBytes = BinaryPrimitives.ReadInt32LittleEndian(first.AsSpan(8));
        if (_pageBytes is < 512 or > 64 << 10 || !BitOperations.IsPow2(_pageBytes))
        {
            throw Damaged(HeaderBytes + 8, $"it claims pages of {_pageBytes} bytes");
        }

        byte[] second = ReadMeta(_pageBytes);
        bool isSecondNewer = NumberAt(second, 48) > NumberAt(first, 48);
        byte[] meta = isSecondNewer ? second : first;
        int at = isSecondNewer ? _pageBytes + HeaderBytes : HeaderBytes;
        _root = (NumberAt(meta, 16), at + 16);
        _pageCount = NumberAt(meta, 40);
        if (_pageCount < 0 || _pageCount > file.LengthBytes / _pageBytes)
        {
            throw Damaged(file.LengthBytes, $"it ends here, but should have {_pageCount} pages of {_pageBytes} bytes");
        }
    }

    /// <summary>The offset after the last page.</summary>
    public long EndBytes => _pageCount * _pageBytes;

    /// <summary>Passes a bucket's keys to a visitor, from the last to the first.</summary>
    /// <returns>False if there is no such bucket.</returns>
    public bool VisitBackwards(string bucket, BoltVisitor visitor)
    {
        byte[] name = Encoding.ASCII.GetBytes(bucket);
        byte[]? found = null;
        long at = 0;
        _pagesLeft = _pageCount;
        _lastKeyBytes = 0;
        VisitPage(_root.Page, _root.At, depth: 0, holdsBuckets: true, (key, value) =>
        {
            if (key.SequenceEqual(name))
            {
                found = value.ToArray();
                at = _valueAt;
            }
        });
        if (found is null)
        {
            return false;
        }

        _lastKeyBytes = 0;
        long root = found.Length >= BucketBytes ? NumberAt(found, 0) : 0;
        if (root != 0)
        {
            VisitPage(root, at, depth: 0, holdsBuckets: false, visitor);
        }
        else if (found.Length >= BucketBytes + HeaderBytes)
        {
            VisitNode(found.AsSpan(BucketBytes), at + BucketBytes, depth: 0, holdsBuckets: false, visitor);
        }
        else
        {
            throw Damaged(at, $"the bucket {bucket} has only {found.Length} bytes");
        }

        return true;
    }

    private static long NumberAt(ReadOnlySpan<byte> bytes, int at) =>
        BinaryPrimitives.ReadInt64LittleEndian(bytes[at..]);

    private static long LengthAt(ReadOnlySpan<byte> bytes, int at) =>
        BinaryPrimitives.ReadUInt32LittleEndian(bytes[at..]);

    private DataDirectoryException Damaged(long at, string what) => new(_path, at, $"the snapshot is damaged: {what}");

    private void Read(long at, Span<byte> target)
    {
        if (_file.Read(at, target) < target.Length)
        {
            throw Damaged(_file.LengthBytes, "it ends here, within a page");
        }
    }

    private byte[] ReadMeta(long pageAt)
    {
        byte[] meta = new byte[MetaBytes];
        Read(pageAt + HeaderBytes, meta);
        return
            LengthAt(meta, 0) == EmbeddedSnapshot.DatabaseMagic
            && LengthAt(meta, 4) == BoltFormat.Version
            && BinaryPrimitives.ReadUInt64LittleEndian(meta.AsSpan(ChecksumAt)) == ChecksumOf(meta)
            ? meta
            : throw Damaged(pageAt + HeaderBytes, "a meta page has a wrong magic number, version or checksum");
    }

    /// <param name="fromAt">The offset of the reference to the page.</param>
    private void VisitPage(long page, long fromAt, int depth, bool holdsBuckets, BoltVisitor visitor)
    {
        if (page < MetaPages || page >= _pageCount || depth == MaxDepth)
        {
            throw Damaged(fromAt, $"it refers to page {page} of {_pageCount}, at depth {depth}");
        }

        long at = page * _pageBytes;
        byte[] buffer = _buffers[depth] ??= new byte[_pageBytes];
        Read(at, buffer.AsSpan(0, _pageBytes));
        long pages = 1 + LengthAt(buffer, 12);
        if (NumberAt(buffer, 0) != page || pages > _pageCount - page || pages * _pageBytes > MaxNodeBytes)
        {
            throw Damaged(at, $"page {page} claims the number {NumberAt(buffer, 0)} and a length of {pages} pages");
        }

        _pagesLeft -= pages;
        if (_pagesLeft < 0)
        {
            throw Damaged(fromAt, "its tree uses a page twice");
        }

        int length = (int)pages * _pageBytes;
        if (buffer.Length < length)
        {
            Array.Resize(ref buffer, length);
            _buffers[depth] = buffer;
        }

        if (pages > 1)
        {
            Read(at + _pageBytes, buffer.AsSpan(_pageBytes..length));
        }

        _progress?.Invoke(length);
        VisitNode(buffer.AsSpan(0, length), at, depth, holdsBuckets, visitor);
    }

    private void VisitNode(ReadOnlySpan<byte> node, long at, int depth, bool holdsBuckets, BoltVisitor visitor)
    {
        int kind = BinaryPrimitives.ReadUInt16LittleEndian(node[8..]);
        int count = BinaryPrimitives.ReadUInt16LittleEndian(node[10..]);
        int tableBytes = HeaderBytes + (count * ElementBytes);
        if (kind is not (Branch or Leaf) || tableBytes > node.Length || (kind == Branch && count == 0))
        {
            throw Damaged(at + 8, $"a page claims the kind {kind} and {count} elements");
        }

        // Keys and values lie in the order of their elements. Requiring that keeps a small file from yielding the same
        // bytes many times.
        long end = node.Length;
        for (int element = tableBytes - ElementBytes; element >= HeaderBytes; element -= ElementBytes)
        {
            if (kind == Branch)
            {
                VisitPage(NumberAt(node, element + 8), at + element + 8, depth + 1, holdsBuckets, visitor);
                continue;
            }

            long keyAt = element + LengthAt(node, element + 4);
            long keyBytes = LengthAt(node, element + 8);
            long valueBytes = LengthAt(node, element + 12);
            if (
                LengthAt(node, element) != (holdsBuckets ? 1 : 0)
                || keyBytes == 0
                || keyAt < tableBytes
                || keyAt + keyBytes + valueBytes > end
            )
            {
                throw Damaged(at + element, "an element has a wrong kind, position or length");
            }

            end = keyAt;
            _valueAt = at + keyAt + keyBytes;
            Visit(
                node.Slice((int)keyAt, (int)keyBytes),
                node.Slice((int)(keyAt + keyBytes), (int)valueBytes),
                at + keyAt,
                visitor
            );
        }
    }

    private void Visit(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, long at, BoltVisitor visitor)
    {
        if (_lastKeyBytes > 0 && key.SequenceCompareTo(_lastKey.AsSpan(0, _lastKeyBytes)) >= 0)
        {
            throw Damaged(at, "its keys are not in order");
        }

        if (_lastKey.Length < key.Length)
        {
            _lastKey = new byte[key.Length];
        }

        _lastKeyBytes = key.Length;
        key.CopyTo(_lastKey);
        try
        {
            visitor(key, value);
        }
        catch (FormatException refused)
        {
            throw new DataDirectoryException(_path, at, $"the snapshot cannot be restored: {refused.Message}");
        }
    }
}
