using RaftStore.Verification.Operations;

namespace RaftStore.Verification.Keys;

/// <summary>What an operation proves about its key at the moment it takes effect.</summary>
internal enum RequiredKeyState
{
    /// <summary>The operation requires nothing of the key.</summary>
    Any,

    /// <summary>The key does not exist.</summary>
    Absent,

    /// <summary>The key exists.</summary>
    Present,

    /// <summary>The key holds the observed value.</summary>
    Value,

    /// <summary>The key was last written at the observed revision.</summary>
    Revision,

    /// <summary>
    /// The key's modification revision differs from the revision that the request's condition expects.
    /// </summary>
    NotRevision,
}

/// <summary>What an operation does to its key.</summary>
internal enum KeyWriteEffect
{
    /// <summary>The key is unchanged.</summary>
    None,

    /// <summary>Writes a value.</summary>
    Write,

    /// <summary>Deletes the key.</summary>
    Delete,
}

/// <summary>
/// An operation as seen from one key: what it proves about the key's state, and how it changes that state. Immutable.
/// </summary>
internal sealed record KeyEvent
{
    /// <summary>The operation; a range operation has one event for each of its keys.</summary>
    public required Operation Source { get; init; }

    public RequiredKeyState Requirement { get; init; }

    public KeyWriteEffect Effect { get; init; }

    /// <summary>The observed value.</summary>
    public string? Seen { get; init; }

    /// <summary>The key's revision that the operation observed, or that its condition requires; -1 for none.</summary>
    public long SeenRevision { get; init; } = -1;

    /// <summary>The written value.</summary>
    public string? Written { get; init; }

    /// <summary>
    /// The revision that the write created, or the store's revision if the event changed nothing; -1 if unknown.
    /// </summary>
    public long Revision { get; init; } = -1;

    /// <summary>The highest revision in any response that arrived before this operation was sent.</summary>
    public RevisionLowerBound Floor { get; init; } = RevisionLowerBound.None;

    /// <summary>When the request was sent.</summary>
    public required long From { get; init; }

    /// <summary>When the response arrived; the maximum if the outcome is unknown.</summary>
    public long To { get; init; } = long.MaxValue;

    /// <summary>True if the operation certainly took effect; false if its outcome is unknown.</summary>
    public bool IsCertain { get; init; } = true;

    /// <summary>
    /// True if the operation reads a past revision. A historical read is ordered by the revision it reads, not by its
    /// send time. A historical read can only read a revision that existed before its response arrived.
    /// </summary>
    public bool IsPast { get; init; }

    /// <summary>
    /// Returns a copy of the event with an unknown outcome. A write with an unknown outcome may or may not have
    /// happened.
    /// </summary>
    /// <returns>Null if the event is only a read, because a read with an unknown outcome proves nothing.</returns>
    public KeyEvent? Weakened() =>
        Effect == KeyWriteEffect.None
            ? null
            : this with
            {
                IsCertain = false,
                To = long.MaxValue,
                Revision = -1,
                Floor = RevisionLowerBound.None,
                // If the outcome is unknown, only the request's own condition says anything about the key's state. A
                // delete without a response, for example, does not prove that the key existed.
                Requirement = Source.Condition switch
                {
                    { IsAbsent: true } => RequiredKeyState.Absent,
                    { IsExists: true } => RequiredKeyState.Present,
                    { IsRevision: true } => RequiredKeyState.Revision,
                    _ => RequiredKeyState.Any,
                },
            };
}
