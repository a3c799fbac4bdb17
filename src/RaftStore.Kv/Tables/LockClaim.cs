using RaftStore.Kv.Auth;

namespace RaftStore.Kv.Tables;

/// <summary>A client that holds a lock or waits for it.</summary>
/// <param name="Name">The lock's name.</param>
/// <param name="Owner">A name that the client chooses; may be empty.</param>
/// <param name="Lease">The claim's lease. The claim ends when this lease ends.</param>
/// <param name="Ticket">The id of the last request for this claim. The id is stored as a negative number once the fencing token has been returned to that
/// request. If the same fencing token has been returned to two requests, the ticket is set to 0. A claim with ticket 0 cannot be cancelled, so neither request
/// can release the lock by cancelling.</param>
/// <param name="Token">The fencing token, which is the revision at which the claim acquired the lock; 0 while waiting. Tokens only increase.</param>
/// <remarks>
/// A record in a snapshot:
/// <code>
///  0  i64  lease
///  8  i64  ticket
/// 16  i64  token
/// 24  u16  bytes of the name
/// 26  u16  1 if a time follows, else 0
/// 28  i64  the time, if there is one
///     the name and the owner, as UTF-8
/// </code>
/// </remarks>
public sealed record LockClaim(string Name, string Owner, long Lease, long Ticket, long Token)
{
    /// <summary>The maximum length of a lock name or an owner name, in bytes of UTF-8.</summary>
    public const int MaxTextBytes = 1024;

    private const int HeaderBytes = 28;

    /// <summary>When the claim got the lock, or began to wait, in milliseconds since 1970; 0 if that is unknown.</summary>
    public long SinceMs { get; init; }

    /// <summary>The bytes charged to the quota for this claim.</summary>
    internal long StoredBytes => TableView.RecordHeaderBytes + TextsAt + Encoding.UTF8.GetByteCount(Name) + Encoding.UTF8.GetByteCount(Owner);

    private int TextsAt => HeaderBytes + (SinceMs == 0 ? 0 : sizeof(long));

    /// <summary>True if the text is a valid lock name.</summary>
    public static bool IsName(string text) => text.Length > 0 && !text.Contains('\0', StringComparison.Ordinal) && IsOwner(text);

    /// <summary>True if the text is a valid owner name.</summary>
    public static bool IsOwner(string text) => text.Length <= MaxTextBytes && Encoding.UTF8.GetByteCount(text) <= MaxTextBytes;

    /// <summary>Whether a caller may acquire or release a lock. The lock's name is treated as a key, and the caller needs write permission for that
    /// key.</summary>
    internal static bool IsAllowed(string name, AccountPermissions permissions) => permissions.MayWrite(Encoding.UTF8.GetBytes(name));

    internal byte[] ToRecord()
    {
        int nameBytes = Encoding.UTF8.GetByteCount(Name);
        byte[] record = new byte[TextsAt + nameBytes + Encoding.UTF8.GetByteCount(Owner)];
        BinaryPrimitives.WriteInt64LittleEndian(record, Lease);
        BinaryPrimitives.WriteInt64LittleEndian(record.AsSpan(8), Ticket);
        BinaryPrimitives.WriteInt64LittleEndian(record.AsSpan(16), Token);
        BinaryPrimitives.WriteInt32LittleEndian(record.AsSpan(24), nameBytes);
        if (SinceMs != 0)
        {
            record[26] = 1;
            BinaryPrimitives.WriteInt64LittleEndian(record.AsSpan(HeaderBytes), SinceMs);
        }

        Encoding.UTF8.GetBytes(Name, record.AsSpan(TextsAt));
        Encoding.UTF8.GetBytes(Owner, record.AsSpan(TextsAt + nameBytes));
        return record;
    }

    /// <summary>Reads a record; null if it is invalid.</summary>
    internal static LockClaim? Read(ReadOnlySpan<byte> record)
    {
        int nameBytes = record.Length < HeaderBytes || record[26..28] is not [0 or 1, 0] ? -1 : BinaryPrimitives.ReadUInt16LittleEndian(record[24..]);
        int textsAt = nameBytes >= 0 && record[26] == 1 ? HeaderBytes + sizeof(long) : HeaderBytes;
        if (nameBytes < 0 || nameBytes > record.Length - textsAt)
        {
            return null;
        }

        ReadOnlySpan<byte> texts = record[textsAt..];
        LockClaim claim = new(
            Encoding.UTF8.GetString(texts[..nameBytes]),
            Encoding.UTF8.GetString(texts[nameBytes..]),
            Lease: BinaryPrimitives.ReadInt64LittleEndian(record),
            Ticket: BinaryPrimitives.ReadInt64LittleEndian(record[8..]),
            Token: BinaryPrimitives.ReadInt64LittleEndian(record[16..]))
        {
            SinceMs = textsAt == HeaderBytes ? 0 : BinaryPrimitives.ReadInt64LittleEndian(record[HeaderBytes..]),
        };
        return IsName(claim.Name) && IsOwner(claim.Owner)
            && claim is { Lease: > 0, Ticket: > long.MinValue, Token: >= 0, SinceMs: >= 0 and <= Attribution.MaxTimeMs } ? claim : null;
    }
}
