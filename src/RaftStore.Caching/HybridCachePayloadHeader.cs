using System.Buffers.Binary;
using System.Runtime.InteropServices;

namespace RaftStore.Caching;

/// <summary>The header of a value that HybridCache wrote.</summary>
/// <param name="CreatedTicks">When the call that produced the value began, in UTC ticks.</param>
/// <remarks>HybridCache's payload format has a version number, but is undocumented. A value in any other format is treated as plain bytes.
/// <code>
///  0  03 01, then two random bytes
///  4  i64  the creation time, little-endian
/// 12  varints: flags, the value's length, its lifetime, the number of tags
///     strings with a varint length: the key, the tags
///     the value, then 03 01
/// </code></remarks>
internal sealed record HybridCachePayloadHeader(long CreatedTicks, IReadOnlyList<string> Tags)
{
    /// <summary>The prefix of the keys that record tag removals. To remove a tag, HybridCache writes the current time to that tag's key.</summary>
    public const string TagKeyPrefix = "__MSFT_HCT__";

    /// <summary>The tag that implicitly matches every cached value.</summary>
    public const string WildcardTag = "*";

    /// <summary>Parses the header; returns null if the bytes are not a HybridCache payload for this key.</summary>
    public static HybridCachePayloadHeader? Parse(string key, ReadOnlyMemory<byte> bytes)
    {
        if (bytes.Span is not [3, 1, _, _, .., 3, 1] || !MemoryMarshal.TryGetArray(bytes[4..], out ArraySegment<byte> rest))
        {
            return null;
        }

        try
        {
            using BinaryReader reader = new(new MemoryStream(rest.Array!, rest.Offset, rest.Count));
            long createdTicks = reader.ReadInt64();
            _ = (reader.Read7BitEncodedInt64(), reader.Read7BitEncodedInt64(), reader.Read7BitEncodedInt64());
            long tagCount = reader.Read7BitEncodedInt64();
            if (reader.ReadString() != key)
            {
                return null;
            }

            List<string> tags = [];
            while (tags.Count < tagCount)
            {
                tags.Add(reader.ReadString());
            }

            return new HybridCachePayloadHeader(createdTicks, tags);
        }
        catch (Exception exception) when (exception is IOException or FormatException)
        {
            return null;
        }
    }

    /// <summary>Whether a tag removal invalidates this payload. <paramref name="removal"/> is the value of the tag's key, which holds the time when the tag was
    /// removed.</summary>
    public bool IsRemovedBy(ReadOnlyMemory<byte> removal) => BinaryPrimitives.TryReadInt64LittleEndian(removal.Span, out long ticks) && CreatedTicks <= ticks;
}
