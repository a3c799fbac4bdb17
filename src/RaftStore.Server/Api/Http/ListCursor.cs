using System.Buffers.Binary;
using System.Buffers.Text;
using System.IO.Hashing;
using System.Security.Cryptography;
using RaftStore.Kv;
using RaftStore.Raft.Log;
using RaftStore.Server.Overload;
using RaftStore.Server.Requests;
using RaftStore.Services.Overload;

namespace RaftStore.Server.Api.Http;

/// <summary>The position at which a list continues. Clients treat the cursor as an opaque string.</summary>
/// <remarks>
/// Numbers are little-endian, and the whole cursor is base64url-encoded:
/// <code>
///  0  u8   version, 1
///  1  i64  revision of the list's first page
///  9  u64  digest of the query that the cursor belongs to
/// 17  the last key returned; a key over 4,096 bytes is cut to that length and followed by its XXH128,
///     so that the cursor fits into a URL
///  n  u32  CRC-32C of everything before it
/// </code>
/// The checksum detects only accidental corruption. Forging a cursor does not give a client access to any more data.
/// </remarks>
internal readonly record struct ListCursor(long Revision, ulong QueryDigest, ReadOnlyMemory<byte> LastKey)
{
    private const byte Version = 1;
    private const int RevisionOffset = 1;
    private const int DigestOffset = 9;
    private const int HeadBytes = 17;
    private const int ChecksumBytes = 4;
    private const int WholeKeyBytes = 4096;
    private const int KeyHashBytes = 16;
    private const int MaxKeyBytes = WholeKeyBytes + KeyHashBytes;

    /// <summary>Base64 takes four characters for every three bytes, rounded up.</summary>
    private const int MaxTextLength = (HeadBytes + MaxKeyBytes + ChecksumBytes + 2) / 3 * 4;

    /// <summary>
    /// A digest of the query that a cursor belongs to: range, direction, and whether values are included.
    /// </summary>
    public static ulong Digest(KvRange range, bool reverse, bool keysOnly)
    {
        // A byte of flags, the version, and the start key's length, which separates the start from the end.
        Span<byte> head = stackalloc byte[6];
        head[0] = reverse ? (byte)1 : (byte)0;
        head[0] |= keysOnly ? (byte)2 : (byte)0;
        head[0] |= range.End is null ? (byte)4 : (byte)0;
        head[1] = Version;
        BinaryPrimitives.WriteInt32LittleEndian(head[2..], range.Start.Length);
        byte[] digest = SHA256.HashData([.. head, .. range.Start.Span, .. range.End.GetValueOrDefault().Span]);
        return BinaryPrimitives.ReadUInt64LittleEndian(digest);
    }

    /// <summary>Writes the cursor as text.</summary>
    public string Encode()
    {
        ReadOnlySpan<byte> key = Shorten(LastKey.Span);
        byte[] bytes = new byte[HeadBytes + key.Length + ChecksumBytes];
        bytes[0] = Version;
        BinaryPrimitives.WriteInt64LittleEndian(bytes.AsSpan(RevisionOffset), Revision);
        BinaryPrimitives.WriteUInt64LittleEndian(bytes.AsSpan(DigestOffset), QueryDigest);
        key.CopyTo(bytes.AsSpan(HeadBytes));
        BinaryPrimitives.WriteUInt32LittleEndian(
            bytes.AsSpan(bytes.Length - ChecksumBytes),
            Crc32C.Compute(bytes.AsSpan(0, bytes.Length - ChecksumBytes))
        );
        return Base64Url.EncodeToString(bytes);
    }

    /// <summary>Decodes a cursor and checks that it matches the query's digest.</summary>
    /// <returns>The error, or null if the cursor is valid.</returns>
    public static Problem? TryDecode(string text, ulong queryDigest, out ListCursor cursor)
    {
        cursor = default;
        byte[] bytes = new byte[HeadBytes + MaxKeyBytes + ChecksumBytes];
        if (
            text.Length > MaxTextLength
            || KeyCodec.DecodeBase64(text, bytes, out int length) != KeyDecodeResult.Done
            || length <= HeadBytes + ChecksumBytes
            || bytes[0] != Version
            || BinaryPrimitives.ReadUInt32LittleEndian(bytes.AsSpan(length - ChecksumBytes))
                != Crc32C.Compute(bytes.AsSpan(0, length - ChecksumBytes))
        )
        {
            return new Problem(
                ProblemType.InvalidCursor,
                "The cursor is damaged. Use it exactly as the last page gave it, or start again without it."
            );
        }

        cursor = new ListCursor(
            BinaryPrimitives.ReadInt64LittleEndian(bytes.AsSpan(RevisionOffset)),
            BinaryPrimitives.ReadUInt64LittleEndian(bytes.AsSpan(DigestOffset)),
            bytes.AsMemory(HeadBytes, length - HeadBytes - ChecksumBytes)
        );
        return cursor.QueryDigest == queryDigest && cursor.Revision >= 0
            ? null
            : new Problem(
                ProblemType.InvalidCursor,
                "The cursor belongs to another query. Keep bounds, reverse and keys_only as they were, or start again without it."
            );
    }

    /// <summary>
    /// Returns a copy of this cursor that has the complete last key. If the key was shortened to fit into a URL, the
    /// full key is looked up in the store.
    /// </summary>
    /// <param name="range">The key range being listed.</param>
    public async ValueTask<ListCursor> ResolveAsync(KvReader reader, KvRange range, HttpContext context)
    {
        if (LastKey.Length <= WholeKeyBytes)
        {
            return this;
        }

        // The cursor has the key's first bytes and its hash. Search the keys that begin with those bytes.
        KvRange alike = KvRange.Prefix(LastKey[..WholeKeyBytes]);
        RangeQuery query = new(range.Contains(alike) ? alike : range) { Revision = Revision, KeysOnly = true };
        await foreach (StoredItem item in reader.Read(query).ItemsAsync(context.NextTimeSlice))
        {
            if (Shorten(item.Key.Span).SequenceEqual(LastKey.Span))
            {
                return this with { LastKey = item.Key };
            }
        }

        return this;
    }

    /// <summary>The part of the range after the cursor.</summary>
    public KvRange Rest(KvRange range, bool reverse)
    {
        if (reverse)
        {
            return range with { End = LastKey };
        }

        // The range of one key ends at the next key in byte order.
        return range with
        {
            Start = KvRange.Only(LastKey).End!.Value,
        };
    }

    private static ReadOnlySpan<byte> Shorten(ReadOnlySpan<byte> key) =>
        key.Length <= WholeKeyBytes ? key : (byte[])[.. key[..WholeKeyBytes], .. XxHash128.Hash(key)];
}
