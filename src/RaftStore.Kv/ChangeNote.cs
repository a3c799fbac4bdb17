namespace RaftStore.Kv;

/// <summary>Why a revision was made: its author's message, and what it took back.</summary>
/// <param name="Message">At most <see cref="MaxMessageBytes"/> in UTF-8; null for none.</param>
/// <param name="Undid">The revision that this one undid; 0 for none.</param>
/// <param name="IsPartial">True if the undo left out some keys of that revision.</param>
/// <param name="RevertedTo">The revision to which this one reverted its keys; 0 for none.</param>
/// <remarks>A record is four i64 and the message: the revision, and the other fields in their order.</remarks>
public sealed record ChangeNote(string? Message, long Undid = 0, bool IsPartial = false, long RevertedTo = 0)
{
    /// <summary>The longest message.</summary>
    public const int MaxMessageBytes = 256;

    private const int FieldBytes = 4 * sizeof(long);

    /// <summary>What the note counts towards the quota: its objects, and two bytes for each byte of text.</summary>
    internal int ChargedBytes => 192 + (2 * Encoding.UTF8.GetByteCount(Message ?? ""));

    /// <returns>Null if the record is invalid.</returns>
    internal static ChangeNote? Read(ReadOnlySpan<byte> record) =>
        record.Length is < FieldBytes or > FieldBytes + MaxMessageBytes
            ? null
            : new(
                record.Length == FieldBytes ? null : Encoding.UTF8.GetString(record[FieldBytes..]),
                record.FieldAt(1),
                record.FieldAt(2) == 1,
                record.FieldAt(3)
            );

    internal byte[] ToRecord(long revision) =>
        [
            .. Int64Fields.Encode(revision, Undid, IsPartial ? 1 : 0, RevertedTo),
            .. Encoding.UTF8.GetBytes(Message ?? ""),
        ];
}
