using System.Buffers;
using System.Buffers.Binary;
using System.Text;
using static RaftStore.Backup.Bolt.BoltFormat;

namespace RaftStore.Backup.Bolt;

/// <summary>
/// Streams a file in <see cref="BoltFormat"/>. Buckets and their keys must come in byte order. Keeps one leaf in
/// memory, and the first key of each other leaf. Not thread-safe.
/// </summary>
internal sealed class BoltWriter
{
    private const int PageBytes = 4096;

    /// <summary>
    /// A leaf is padded to whole pages, which wastes 3 percent of this size on average. bbolt splits a large leaf when
    /// it first changes it.
    /// </summary>
    private const int LeafBytes = 64 << 10;

    /// <summary>So many children with etcd's revisions as keys fit into one page.</summary>
    private const int MaxChildren = 120;

    private static readonly byte[] Zeros = new byte[PageBytes];

    private readonly SnapshotSink _sink;

    // The page that is being built: its elements, their keys and values, and the space for its header and table.
    private readonly List<(int KeyBytes, long ValueBytesOrChild)> _elements = [];
    private readonly ArrayBufferWriter<byte> _content = new();
    private readonly ArrayBufferWriter<byte> _table = new();

    private readonly List<(string Name, long Root)> _buckets = [];

    /// <summary>The written pages of the current bucket that have no parent yet.</summary>
    private List<(byte[] FirstKey, long Page)> _children = [];

    private long _pages;

    /// <summary>Writes the meta pages, and an empty list of free pages.</summary>
    /// <param name="pageCount">
    /// What <see cref="Complete"/> will return. To find out, first write the same keys and lengths to nowhere.
    /// </param>
    public BoltWriter(SnapshotSink sink, long pageCount)
    {
        _sink = sink;
        for (int transaction = 0; transaction < MetaPages; transaction++)
        {
            Span<byte> meta = new byte[MetaBytes];

            // BoltFormat has the diagram of all offsets in this class.
            BinaryPrimitives.WriteUInt32LittleEndian(meta, EmbeddedSnapshot.DatabaseMagic);
            BinaryPrimitives.WriteInt32LittleEndian(meta[4..], BoltFormat.Version);
            BinaryPrimitives.WriteInt32LittleEndian(meta[8..], PageBytes);
            BinaryPrimitives.WriteInt64LittleEndian(meta[16..], pageCount - 1); // the root bucket's page
            BinaryPrimitives.WriteInt64LittleEndian(meta[32..], MetaPages); // the free list's page
            BinaryPrimitives.WriteInt64LittleEndian(meta[40..], pageCount);
            BinaryPrimitives.WriteInt64LittleEndian(meta[48..], transaction);
            BinaryPrimitives.WriteUInt64LittleEndian(meta[ChecksumAt..], ChecksumOf(meta));
            _content.Write(meta);
            WritePage(Meta);
        }

        WritePage(FreeList);
    }

    /// <summary>Adds a key to the current bucket.</summary>
    /// <returns>The space for the value, which the caller fills before the next call.</returns>
    public Span<byte> Add(scoped ReadOnlySpan<byte> key, int valueBytes)
    {
        int bytes = key.Length + valueBytes;
        if (
            _elements.Count > 0
            && HeaderBytes + ((_elements.Count + 1) * ElementBytes) + _content.WrittenCount + bytes > LeafBytes
        )
        {
            WriteChild(Leaf);
        }

        Span<byte> element = _content.GetSpan(bytes)[..bytes];
        key.CopyTo(element);
        _content.Advance(bytes);
        _elements.Add((key.Length, valueBytes));
        return element[key.Length..];
    }

    /// <summary>Adds a key and its value to the current bucket.</summary>
    public void Add(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value) => value.CopyTo(Add(key, value.Length));

    /// <summary>Makes a bucket of the keys that were added since the last call.</summary>
    public void EndBucket(string name)
    {
        WriteChild(Leaf);
        while (_children.Count > 1)
        {
            // Spread the children evenly, because bbolt needs at least two in each branch.
            List<(byte[] FirstKey, long Page)> level = _children;
            _children = [];
            long branches = (level.Count + MaxChildren - 1) / MaxChildren;
            for (int i = 0; i < level.Count; i++)
            {
                _content.Write(level[i].FirstKey);
                _elements.Add((level[i].FirstKey.Length, level[i].Page));
                long branchesDue = (i + 1) * branches / level.Count;
                if (branchesDue > _children.Count)
                {
                    WriteChild(Branch);
                }
            }
        }

        _buckets.Add((name, _children[0].Page));
        _children.Clear();
    }

    /// <summary>Writes the root bucket as the last page.</summary>
    /// <returns>The number of pages in the file.</returns>
    public long Complete()
    {
        foreach ((string name, long root) in _buckets)
        {
            Span<byte> bucket = Add(Encoding.ASCII.GetBytes(name), BucketBytes);
            bucket.Clear();
            BinaryPrimitives.WriteInt64LittleEndian(bucket, root);
        }

        WritePage(Leaf, holdsBuckets: true);
        return _pages;
    }

    private void WriteChild(ushort kind)
    {
        _children.Add((_content.WrittenSpan[..(_elements.Count == 0 ? 0 : _elements[0].KeyBytes)].ToArray(), _pages));
        WritePage(kind);
    }

    private void WritePage(ushort kind, bool holdsBuckets = false)
    {
        int tableBytes = HeaderBytes + (_elements.Count * ElementBytes);
        int pages = (tableBytes + _content.WrittenCount + PageBytes - 1) / PageBytes;
        Span<byte> table = _table.GetSpan(tableBytes)[..tableBytes];
        BinaryPrimitives.WriteInt64LittleEndian(table, _pages);
        BinaryPrimitives.WriteUInt16LittleEndian(table[8..], kind);
        BinaryPrimitives.WriteUInt16LittleEndian(table[10..], (ushort)_elements.Count);
        BinaryPrimitives.WriteInt32LittleEndian(table[12..], pages - 1); // overflow pages
        int elementAt = HeaderBytes;
        int keyAt = tableBytes;
        foreach ((int keyBytes, long valueBytesOrChild) in _elements)
        {
            Span<byte> element = table[elementAt..];
            if (kind == Branch)
            {
                BinaryPrimitives.WriteInt64LittleEndian(element[8..], valueBytesOrChild);
            }
            else
            {
                BinaryPrimitives.WriteInt32LittleEndian(element, holdsBuckets ? 1 : 0);
                BinaryPrimitives.WriteInt32LittleEndian(element[12..], (int)valueBytesOrChild);

                // After its flag, a leaf's element continues like a branch's: the offset, then the key's length.
                element = element[4..];
            }

            BinaryPrimitives.WriteInt32LittleEndian(element, keyAt - elementAt);
            BinaryPrimitives.WriteInt32LittleEndian(element[4..], keyBytes);
            elementAt += ElementBytes;
            keyAt += keyBytes + (kind == Branch ? 0 : (int)valueBytesOrChild);
        }

        _sink(table);
        _sink(_content.WrittenSpan);
        _sink(Zeros.AsSpan(0, (pages * PageBytes) - tableBytes - _content.WrittenCount));
        _pages += pages;
        _elements.Clear();
        _content.ResetWrittenCount();
    }
}
