namespace RaftStore.Kv;

/// <summary>
/// When a change was made, and by whom. The default value means unknown, as for keys that were restored from a snapshot
/// of etcd.
/// </summary>
/// <param name="TimeMs">
/// The leader's time of day, in milliseconds since 1970; 0 if unknown. It is information only, and may go backwards.
/// </param>
/// <param name="Account">The author's account number, 0 for an anonymous caller, or <see cref="LeaseExpiry"/>.</param>
public readonly record struct Attribution(long TimeMs, long Account)
{
    /// <summary>Stands for the account if a lease's expiry made the change.</summary>
    public const long LeaseExpiry = -1;

    /// <summary>The end of the year 9999. It fits into 48 bits.</summary>
    public const long MaxTimeMs = 253_402_300_799_999;

    /// <summary>The length in snapshots and archives: the time and the account, each an i64.</summary>
    internal const int EncodedBytes = 16;

    /// <summary>True if the time and the author were recorded.</summary>
    public bool IsKnown => TimeMs != 0;

    /// <summary>Decodes a known attribution.</summary>
    /// <exception cref="FormatException">A field is out of range.</exception>
    internal static Attribution Read(ReadOnlySpan<byte> source)
    {
        Attribution read = new(source.FieldAt(0), source.FieldAt(1));
        return read is { TimeMs: > 0 and <= MaxTimeMs, Account: >= LeaseExpiry }
            ? read
            : throw new FormatException($"A change has the impossible time {read.TimeMs} or author {read.Account}.");
    }

    internal void Write(Span<byte> target) => target.WriteFields(TimeMs, Account);
}
