using System.Buffers.Binary;
using RaftStore.Storage.Snapshots;

namespace RaftStore.Server.Api.Etcd.Bolt;

/// <summary>Writes the pages of a bbolt file (etcd's database format) sequentially.</summary>
/// <remarks>Numbers are little-endian. Content that does not fit into one page continues in overflow pages, which have no header.
/// <code>
/// page  u64 number | u16 kind | u16 elements | u32 further pages | body
/// meta  u32 magic | u32 version | u32 page size | u32 0 | u64 root page | u64 0 | u64 free list's page | u64 pages | u64 transaction | u64 FNV-1a
/// </code></remarks>
internal sealed class BoltPageWriter(IBufferWriter<byte> target)
{
    /// <summary>The type code of a branch page, which points to child pages.</summary>
    public const ushort Branch = 1;

    /// <summary>The type code of a leaf page, which holds keys and values.</summary>
    public const ushort Leaf = 2;

    /// <summary>How many bytes fit into a page after its header.</summary>
    public const int BodyBytes = PageBytes - HeaderBytes;

    private const ushort Meta = 4;
    private const ushort FreeList = 16;
    private const int PageBytes = 4096;
    private const int HeaderBytes = 16;
    private const int Version = 2;
    private const int MetaPages = 2;
    private const int ChecksumAt = 56;

    private int _startRevision;

    /// <summary>The number of pages written so far.</summary>
    public long Count { get; private set; }

    /// <summary>Writes the start of the file: both meta pages, and an empty list of free pages.</summary>
    /// <param name="pageCount">How many pages the file will have. The last page must be the file's root page.</param>
    public void WriteStart(long pageCount)
    {
        for (int transaction = 0; transaction < MetaPages; transaction++)
        {
            Span<byte> meta = Begin(Meta, elements: 0, BodyBytes);
            BinaryPrimitives.WriteUInt32LittleEndian(meta, EmbeddedSnapshot.DatabaseMagic);
            BinaryPrimitives.WriteInt32LittleEndian(meta[4..], Version);
            BinaryPrimitives.WriteInt32LittleEndian(meta[8..], PageBytes);
            BinaryPrimitives.WriteInt64LittleEndian(meta[16..], pageCount - 1);
            BinaryPrimitives.WriteInt64LittleEndian(meta[32..], MetaPages);
            BinaryPrimitives.WriteInt64LittleEndian(meta[40..], pageCount);
            BinaryPrimitives.WriteInt64LittleEndian(meta[48..], transaction);
            BinaryPrimitives.WriteUInt64LittleEndian(meta[ChecksumAt..], Fnv1a(meta[..ChecksumAt]));
            End();
        }

        Begin(FreeList, elements: 0, bodyBytes: 0);
        End();
    }

    /// <summary>Begins a page.</summary>
    /// <returns>The page's body, filled with zeros. Write the body before you call <see cref="End"/>.</returns>
    public Span<byte> Begin(ushort kind, int elements, int bodyBytes)
    {
        _startRevision = (HeaderBytes + bodyBytes + PageBytes - 1) / PageBytes;
        Span<byte> page = target.GetSpan(_startRevision * PageBytes)[..(_startRevision * PageBytes)];
        page.Clear();
        BinaryPrimitives.WriteInt64LittleEndian(page, Count);
        BinaryPrimitives.WriteUInt16LittleEndian(page[8..], kind);
        BinaryPrimitives.WriteUInt16LittleEndian(page[10..], (ushort)elements);
        BinaryPrimitives.WriteInt32LittleEndian(page[12..], _startRevision - 1);
        return page[HeaderBytes..];
    }

    /// <summary>Ends the page, and returns its number.</summary>
    public long End()
    {
        target.Advance(_startRevision * PageBytes);
        Count += _startRevision;
        return Count - _startRevision;
    }

    private static ulong Fnv1a(ReadOnlySpan<byte> bytes)
    {
        ulong hash = 0xCBF29CE484222325;
        foreach (byte next in bytes)
        {
            hash = unchecked((hash ^ next) * 0x100000001B3);
        }

        return hash;
    }
}
