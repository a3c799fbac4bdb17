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

    // Offsets in a page's header, in a meta page's body, and in an element. BoltFormat has the diagram.
    private const int PageKindAt = 8;
    private const int PageElementsAt = 10;
    private const int PageOverflowAt = 12;
    private const int MetaVersionAt = 4;
    private const int MetaPageSizeAt = 8;
    private const int MetaRootAt = 16;
    private const int MetaPageCountAt = 40;
    private const int MetaTransactionAt = 48;
    private const int BranchChildAt = 8;
    private const int LeafOffsetAt = 4;
    private const int LeafKeyLengthAt = 8;
    private const int LeafValueLengthAt = 12;

    private readonly IReadableFile _file;
    private readonly string _path;
    private readonly Action<int>? _progress;
    private readonly int _pageBytes;
    private readonly long _pageCount;
    private readonly (long Page, long At) _root;
    private readonly byte[]?[] _buffers = new byte[MaxDepth][];

    // The previous key of this visit, to check that the keys descend. Its length is 0 before the first key.
    private byte[] _lastKey = new byte[32];
    private int _lastKeyBytes;

    /// <summary>How many more pages this visit may read. If they run out, the tree uses a page twice.</summary>
    private long _pagesLeft;

    /// <summary>The file offset of the value that is being visited.</summary>
    private long _valueAt;

    /// <summary>Reads the meta pages.</summary>
    /// <param name="progress">Receives the length of each page that was read.</param>
    public BoltReader(IReadableFile file, string path, Action<int>? progress)
    {
        _file = file;
        _path = path;
        _progress = progress;
        byte[] first = ReadMeta(0);
        _pageBytes = BinaryPrimitives.ReadInt32LittleEndian(first.AsSpan(MetaPageSizeAt));
        if (_pageBytes is < 512 or > 64 << 10 || !BitOperations.IsPow2(_pageBytes))
        {
            throw Damaged(HeaderBytes + MetaPageSizeAt, $"it claims pages of {_pageBytes} bytes");
        }

        byte[] second = ReadMeta(_pageBytes);
        bool isSecondNewer = Int64At(second, MetaTransactionAt) > Int64At(first, MetaTransactionAt);
        byte[] meta = isSecondNewer ? second : first;
        int at = isSecondNewer ? _pageBytes + HeaderBytes : HeaderBytes;
        _root = (Int64At(meta, MetaRootAt), at + MetaRootAt);
        _pageCount = Int64At(meta, MetaPageCountAt);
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

        // The root tree maps each bucket's name to its header. Find the header first, and then visit the bucket's own
        // tree.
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

        // A small bucket has no root page: its only leaf follows its header.
        long root = found.Length >= BucketBytes ? Int64At(found, 0) : 0;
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

    private static long Int64At(ReadOnlySpan<byte> bytes, int at) =>
        BinaryPrimitives.ReadInt64LittleEndian(bytes[at..]);

    private static long UInt32At(ReadOnlySpan<byte> bytes, int at) =>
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
            UInt32At(meta, 0) == EmbeddedSnapshot.DatabaseMagic
            && UInt32At(meta, MetaVersionAt) == BoltFormat.Version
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
        long pages = 1 + UInt32At(buffer, PageOverflowAt);
        if (Int64At(buffer, 0) != page || pages > _pageCount - page || pages * _pageBytes > MaxNodeBytes)
        {
            throw Damaged(at, $"page {page} claims the number {Int64At(buffer, 0)} and a length of {pages} pages");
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
        int kind = BinaryPrimitives.ReadUInt16LittleEndian(node[PageKindAt..]);
        int count = BinaryPrimitives.ReadUInt16LittleEndian(node[PageElementsAt..]);
        int tableBytes = HeaderBytes + (count * ElementBytes);
        if (kind is not (Branch or Leaf) || tableBytes > node.Length || (kind == Branch && count == 0))
        {
            throw Damaged(at + PageKindAt, $"a page claims the kind {kind} and {count} elements");
        }

        // Keys and values lie in the order of their elements. Requiring that keeps a small file from yielding the same
        // bytes many times.
        long end = node.Length;
        for (int element = tableBytes - ElementBytes; element >= HeaderBytes; element -= ElementBytes)
        {
            if (kind == Branch)
            {
                VisitPage(
                    Int64At(node, element + BranchChildAt),
                    at + element + BranchChildAt,
                    depth + 1,
                    holdsBuckets,
                    visitor
                );
                continue;
            }

            long keyAt = element + UInt32At(node, element + LeafOffsetAt);
            long keyBytes = UInt32At(node, element + LeafKeyLengthAt);
            long valueBytes = UInt32At(node, element + LeafValueLengthAt);

            // An element starts with its flags: 1 for a bucket, and 0 for a plain value.
            if (
                UInt32At(node, element) != (holdsBuckets ? 1 : 0)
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
