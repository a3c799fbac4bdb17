using RaftStore.Verification.Keys;

namespace RaftStore.Verification.Search;

/// <summary>
/// The search problem for one key: the operations that the search must put in order, and the optional writes that it
/// may insert between them. Immutable.
/// </summary>
internal sealed class LinearizationProblem
{
    private readonly long[] _revisionOfValue;

    public LinearizationProblem(KeyObservations facts)
    {
        KeyEvent[] certain = [.. facts.Events.Where(entry => HasHappened(entry, facts))];
        KeyEvent[] uncertain = [.. facts.Events.Where(entry => !HasHappened(entry, facts))];
        Dictionary<string, int> valueNumbers = NumberValues(certain);

        Operations = [.. certain.Select(entry => RequiredOperation.Of(entry, facts, valueNumbers))];
        EndWritesWhenSeen(Operations, facts, valueNumbers);
        Array.Sort(Operations, ByStartThenEnd);

        _revisionOfValue = RevisionsOfValues(Operations, valueNumbers.Count);
        Known = KnownWrites(Operations);
        Optional = new OptionalWrites(uncertain, Operations, facts, valueNumbers);
        Pruned = uncertain.Length - Optional.Count;
        HasPutOfUnknownRevision =
            Optional.HasPut
            || Array.Exists(Operations, operation => operation is { Effect: KeyWriteEffect.Write, Revision: < 0 });
    }

    /// <summary>The operations that must be linearized, ordered by <see cref="RequiredOperation.From"/>.</summary>
    public RequiredOperation[] Operations { get; }

    /// <summary>
    /// The indexes in <see cref="Operations"/> of the writes with a known revision, ordered by revision.
    /// </summary>
    public int[] Known { get; }

    /// <summary>The writes that may or may not have happened.</summary>
    public OptionalWrites Optional { get; }

    /// <summary>True if any required or optional put has an unknown revision.</summary>
    public bool HasPutOfUnknownRevision { get; }

    /// <summary>The number of writes with an unknown outcome that were left out.</summary>
    public int Pruned { get; }

    /// <summary>
    /// True if a response shows the effect of an operation that was not sent yet. A history in which an effect precedes
    /// its request is never linearizable.
    /// </summary>
    public bool ShowsTheFuture => Array.Exists(Operations, operation => operation.To < operation.From);

    /// <summary>The number of written values; they are numbered from 1.</summary>
    public int Values => _revisionOfValue.Length - 1;

    /// <summary>The revision that wrote a value; -1 if the revision is unknown or no client saw the value.</summary>
    public long RevisionOf(int value) => value > 0 ? _revisionOfValue[value] : -1;

    /// <summary>A write with an unknown outcome has certainly happened if a client saw its value.</summary>
    private static bool HasHappened(KeyEvent entry, KeyObservations facts) =>
        entry.IsCertain || (entry.Written is not null && facts.HasSeen(entry.Written));

    /// <summary>Numbers the written values from 1, so that the search compares numbers instead of strings.</summary>
    private static Dictionary<string, int> NumberValues(KeyEvent[] events)
    {
        Dictionary<string, int> valueNumbers = [];
        foreach (KeyEvent put in events.Where(entry => entry.Effect == KeyWriteEffect.Write))
        {
            valueNumbers.Add(put.Written!, valueNumbers.Count + 1);
        }

        return valueNumbers;
    }

    /// <summary>
    /// Narrows the time interval in which each write can take effect. A write must take effect before the first
    /// response that shows its value.
    /// </summary>
    private static void EndWritesWhenSeen(
        RequiredOperation[] operations,
        KeyObservations facts,
        Dictionary<string, int> valueNumbers
    )
    {
        long[] firstSeenAt = new long[valueNumbers.Count + 1];
        foreach ((string value, int number) in valueNumbers)
        {
            firstSeenAt[number] = facts.SeenAt(value);
        }

        // A response can also show a value indirectly, through its revision.
        foreach (RequiredOperation observer in operations)
        {
            if (observer.Requirement == RequiredKeyState.Value)
            {
                firstSeenAt[observer.RequiredValue] = Math.Min(firstSeenAt[observer.RequiredValue], observer.To);
            }
        }

        for (int i = 0; i < operations.Length; i++)
        {
            int value = operations[i].Writes;
            if (value > 0 && firstSeenAt[value] < operations[i].To)
            {
                operations[i] = operations[i] with { To = firstSeenAt[value] };
            }
        }
    }

    private static int ByStartThenEnd(RequiredOperation left, RequiredOperation right) =>
        left.From != right.From ? left.From.CompareTo(right.From) : left.To.CompareTo(right.To);

    private static long[] RevisionsOfValues(RequiredOperation[] operations, int valueCount)
    {
        long[] revisions = new long[valueCount + 1];
        Array.Fill(revisions, -1);
        foreach (RequiredOperation put in operations.Where(operation => operation.Writes > 0))
        {
            revisions[put.Writes] = put.Revision;
        }

        return revisions;
    }

    private static int[] KnownWrites(RequiredOperation[] operations) =>
        [
            .. Enumerable
                .Range(0, operations.Length)
                .Where(i => operations[i].Effect != KeyWriteEffect.None && operations[i].Revision >= 0)
                .OrderBy(i => operations[i].Revision),
        ];
}
