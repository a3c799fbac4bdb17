namespace RaftStore.Storage.Wal;

/// <summary>What the scan at startup finds at the expected position of the next record.</summary>
internal enum RecordScanResult
{
    /// <summary>An intact record for this position, chained to the previous one.</summary>
    Record,

    /// <summary>The position holds only zeros, or is at the end of the file.</summary>
    Nothing,

    /// <summary>
    /// Old bytes, left either by the file's previous use or by a write that was interrupted before the log was last
    /// opened.
    /// </summary>
    Stale,

    /// <summary>The record header has the expected position and epoch, but a wrong checksum.</summary>
    DamagedHeader,

    /// <summary>
    /// The header is intact and chained, but the body has a wrong checksum or extends past the end of the file.
    /// </summary>
    DamagedBody,

    /// <summary>An intact, chained record of a kind that this version never writes.</summary>
    Unknown,

    /// <summary>An intact, chained record that its key cannot decrypt.</summary>
    NotAuthentic,
}

/// <summary>The action that startup takes after scanning a record.</summary>
internal enum RecoveryVerdict
{
    /// <summary>Accept the record and continue after it.</summary>
    Accept,

    /// <summary>The log ends here.</summary>
    End,

    /// <summary>The log ends here. The remaining bytes are a torn write, which was never acknowledged.</summary>
    TornTail,

    /// <summary>Durable data is damaged: refuse to start.</summary>
    Corrupt,

    /// <summary>A newer version wrote the record: refuse to start.</summary>
    Unsupported,
}

/// <summary>A row of the decision table.</summary>
/// <param name="Found">What was found.</param>
/// <param name="BelowDurableEnd">
/// The recovery action for a record in the part of the log that is known to be durable.
/// </param>
/// <param name="FromDurableEndOn">The recovery action for a record that is not known to be durable.</param>
/// <param name="What">A description of what the scan found, for error messages.</param>
internal sealed record WalRecoveryTableRow(
    RecordScanResult Found,
    RecoveryVerdict BelowDurableEnd,
    RecoveryVerdict FromDurableEndOn,
    string What
);

/// <summary>
/// Decides whether startup has found the end of the log, a torn tail or corruption. <c>FORMAT.md</c> has the same
/// table, with the reason for each row.
/// </summary>
internal static class WalRecoveryTable
{
    /// <summary>One row for each <see cref="RecordScanResult"/> value, in the order of the enum.</summary>
    internal static readonly WalRecoveryTableRow[] Rules =
    [
        new(RecordScanResult.Record, RecoveryVerdict.Accept, RecoveryVerdict.Accept, "a record"),
        new(RecordScanResult.Nothing, RecoveryVerdict.Corrupt, RecoveryVerdict.End, "a durable record is missing"),
        new(
            RecordScanResult.Stale,
            RecoveryVerdict.Corrupt,
            RecoveryVerdict.End,
            "older or damaged bytes have replaced a durable record"
        ),
        new(
            RecordScanResult.DamagedHeader,
            RecoveryVerdict.Corrupt,
            RecoveryVerdict.TornTail,
            "the header of a durable record is damaged"
        ),
        new(
            RecordScanResult.DamagedBody,
            RecoveryVerdict.Corrupt,
            RecoveryVerdict.TornTail,
            "the body of a durable record is damaged"
        ),
        new(
            RecordScanResult.Unknown,
            RecoveryVerdict.Unsupported,
            RecoveryVerdict.Unsupported,
            "an intact record has a kind that this version does not know"
        ),
        new(
            RecordScanResult.NotAuthentic,
            RecoveryVerdict.Corrupt,
            RecoveryVerdict.Corrupt,
            "an encrypted record was changed together with its checksum"
        ),
    ];

    internal static WalRecoveryTableRow RuleFor(RecordScanResult found) => Rules[(int)found];

    /// <summary>Chooses the recovery action for what was found at a record's position.</summary>
    internal static RecoveryVerdict Decide(RecordScanResult found, bool isBelowDurableEnd) =>
        isBelowDurableEnd ? RuleFor(found).BelowDurableEnd : RuleFor(found).FromDurableEndOn;
}
