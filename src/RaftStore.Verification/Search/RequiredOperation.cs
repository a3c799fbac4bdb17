using RaftStore.Verification.Keys;

namespace RaftStore.Verification.Search;

/// <summary>An operation that must be linearized.</summary>
/// <param name="Event">What the operation observed and changed.</param>
/// <param name="From">
/// The earliest time the operation can take effect: when it was sent or, if later, when the write that it observed was
/// sent.
/// </param>
/// <param name="To">
/// The latest time the operation can take effect: its response, or the first response that shows its effect.
/// </param>
/// <param name="Requirement">What the operation requires of the key's state before it takes effect.</param>
/// <param name="RequiredValue">
/// The number of the value that the key must hold (<see cref="RequiredKeyState.Value"/>) or must not hold
/// (<see cref="RequiredKeyState.NotRevision"/>). Values are numbered from 1.
/// </param>
/// <param name="Writes">
/// The number that identifies the written value; 0 for a deletion and for an operation without effect.
/// </param>
/// <param name="Revision">
/// The revision that a write created, or the revision in the response of any other operation; -1 if unknown.
/// </param>
internal readonly record struct RequiredOperation(
    KeyEvent Event,
    long From,
    long To,
    RequiredKeyState Requirement,
    int RequiredValue,
    int Writes,
    long Revision
)
{
    public KeyWriteEffect Effect => Event.Effect;

    /// <summary>Describes an event that certainly happened.</summary>
    /// <param name="valueNumbers">The number of each value that was certainly written.</param>
    public static RequiredOperation Of(KeyEvent entry, KeyObservations facts, Dictionary<string, int> valueNumbers)
    {
        (RequiredKeyState requirement, string? value) = RequirementOf(entry, facts);
        long from = entry.From;
        if (entry.IsPast)
        {
            // A historical read is ordered by the revision it reads, not by its send time: it follows the last write at
            // or before that revision.
            from = facts.NewestUpTo(entry.Revision)?.Event.From ?? long.MinValue;
        }

        if (requirement == RequiredKeyState.Value)
        {
            from = Math.Max(from, facts.WriterOf(value!).From);
        }

        return new RequiredOperation(
            entry,
            from,
            entry.To,
            requirement,
            RequiredValue: value is null ? 0 : valueNumbers[value],
            Writes: entry.Written is null ? 0 : valueNumbers[entry.Written],
            Revision: entry.Effect == KeyWriteEffect.None ? entry.Revision : facts.RevisionOf(entry)
        );
    }

    /// <summary>
    /// The search tracks the key's value. So a requirement that names a revision is restated with the value that was
    /// written at that revision, if that value is known.
    /// </summary>
    private static (RequiredKeyState Requirement, string? Value) RequirementOf(KeyEvent entry, KeyObservations facts)
    {
        if (entry.Requirement is not (RequiredKeyState.Revision or RequiredKeyState.NotRevision))
        {
            return (entry.Requirement, entry.Seen);
        }

        string? value = facts.ValueOf(entry.SeenRevision);
        if (entry.Requirement == RequiredKeyState.Revision)
        {
            return (value is null ? RequiredKeyState.Revision : RequiredKeyState.Value, value);
        }

        // If no known value has the revision, there is no value to rule out.
        return (value is null ? RequiredKeyState.Any : RequiredKeyState.NotRevision, value);
    }
}
