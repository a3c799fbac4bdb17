namespace RaftStore.Backup.Bolt;

/// <summary>The file format of bbolt, etcd's database: named buckets, each a B+tree of pages.</summary>
/// <remarks>Numbers are little-endian. Content that does not fit into one page continues in overflow pages, which have
/// no header. An element's offset is the distance from the element to its key, which the value follows.
/// <code>
/// page    u64 number | u16 kind | u16 elements | u32 overflow pages | body
/// meta    u32 magic | u32 version | u32 page size | u32 0 | the root bucket | u64 free list's page | u64 pages |
///         u64 transaction | u64 FNV-1a
/// leaf    for each element: u32 1 for a bucket, else 0 | u32 offset | u32 key's length | u32 value's length
/// branch  for each element: u32 offset | u32 key's length | u64 child's page
/// bucket  u64 root page | u64 sequence | a leaf page, if the root page is 0
/// </code>
/// Pages 0 and 1 are meta pages, and the one with the higher transaction counts. The root bucket holds the other
/// buckets.</remarks>
internal static class BoltFormat
{
    public const ushort Branch = 1;
    public const ushort Leaf = 2;
    public const ushort Meta = 4;
    public const ushort FreeList = 16;
    public const int Version = 2;
    public const int MetaPages = 2;
    public const int HeaderBytes = 16;
    public const int ElementBytes = 16;
    public const int BucketBytes = 16;
    public const int MetaBytes = ChecksumAt + sizeof(ulong);
    public const int ChecksumAt = 56;

    /// <summary>The checksum of a meta page's body.</summary>
    public static ulong ChecksumOf(ReadOnlySpan<byte> meta)
    {
        ulong hash = 0xCBF29CE484222325;
        foreach (byte next in meta[..ChecksumAt])
        {
            hash = unchecked((hash ^ next) * 0x100000001B3);
        }

        return hash;
    }
}
