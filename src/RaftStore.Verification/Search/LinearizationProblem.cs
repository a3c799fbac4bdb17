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
}

/// <summary>A write that may take effect once, at any time after it was sent, or never.</summary>
internal enum OptionalWriteKind
{
    Delete,
    Put,
    PutIfAbsent,
    PutIfExists,
}

/// <summary>
/// The search problem for one key: the operations for which the search must find an order. Immutable once built.
/// </summary>
/// <remarks>
/// <para>
/// <b>The search can safely omit some writes.</b> A write with an unknown outcome has certainly happened if a client
/// saw its value. A write is treated as complete from the moment a client first sees its value. A write with an unknown
/// outcome is called optional if no client saw its value. If an unconditional write directly follows an optional write,
/// the order stays valid without the optional write. The search applies an optional write only if the very next
/// operation depends on that write. Because no client saw an optional put's value, the only visible effect of the put
/// is that the key exists or has changed. An operation can depend on an optional put only if it requires the key to
/// exist (<see cref="RequiredKeyState.Present"/>), to have changed (<see cref="RequiredKeyState.NotRevision"/>), or to
/// have a revision that no known write created. The search omits an optional put if every operation that could depend
/// on it ended before the put was sent. An optional deletion is needed only before an operation that found the key
/// absent or changed, or before an optional put-if-absent.
/// </para>
/// <para>
/// <b>Optional writes of one kind are interchangeable</b>: every deletion removes the key, and every optional put
/// writes a value that no client saw. Optional writes of one kind differ only in their send times. The search misses no
/// valid order by using the optional writes of each kind in the order they were sent. The search keeps one queue for
/// each kind of optional write, and remembers only how many writes it has taken from each queue. A write conditional on
/// a revision can take effect only while the key is at that revision. A key never returns to an earlier revision, so a
/// write that expects a revision cannot be applied twice. The search does not need to count the writes that expect a
/// revision.
/// </para>
/// </remarks>
internal sealed class LinearizationProblem
{
    private readonly long[] _revisionOfValue;

    private LinearizationProblem(
        RequiredOperation[] operations,
        long[] revisionOfValue,
        int[] known,
        KeyEvent[][] optional,
        Dictionary<int, KeyEvent[]> conditional,
        int pruned
    )
    {
        Operations = operations;
        _revisionOfValue = revisionOfValue;
        Known = known;
        Optional = optional;
        Conditional = conditional;
        Pruned = pruned;
        HasOptional = conditional.Count > 0 || Array.Exists(optional, queue => queue.Length > 0);
        HasPutOfUnknownRevision =
            Array.Exists(operations, placed => placed is { Effect: KeyWriteEffect.Write, Revision: < 0 })
            || Array.Exists(optional, queue => Array.Exists(queue, entry => entry.Effect == KeyWriteEffect.Write))
            || conditional.Values.Any(list => Array.Exists(list, entry => entry.Effect == KeyWriteEffect.Write));
    }

    /// <summary>The operations that must be linearized, ordered by <see cref="RequiredOperation.From"/>.</summary>
    public RequiredOperation[] Operations { get; }

    /// <summary>The required operations that write at a known revision, ordered by revision.</summary>
    public int[] Known { get; }

    /// <summary>
    /// The usable writes of each <see cref="OptionalWriteKind"/>, ordered by the time they were sent.
    /// </summary>
    public KeyEvent[][] Optional { get; }

    /// <summary>
    /// The optional writes that are conditional on a revision. The dictionary's key is the number of the value that was
    /// written at the expected revision.
    /// </summary>
    public Dictionary<int, KeyEvent[]> Conditional { get; }

    /// <summary>Whether there is any optional write.</summary>
    public bool HasOptional { get; }

    /// <summary>True if any required or optional put has an unknown revision.</summary>
    public bool HasPutOfUnknownRevision { get; }

    /// <summary>The number of writes with an unknown outcome that were left out.</summary>
    public int Pruned { get; }

    /// <summary>
    /// True if a response shows the effect of an operation that was not sent yet. A history in which an effect precedes
    /// its request is never linearizable.
    /// </summary>
    public bool ShowsTheFuture => Array.Exists(Operations, placed => placed.To < placed.From);

    /// <summary>The number of written values; they are numbered from 1.</summary>
    public int Values => _revisionOfValue.Length - 1;

    /// <summary>The revision that wrote a value; -1 if the revision is unknown or no client saw the value.</summary>
    public long RevisionOf(int value) => value > 0 ? _revisionOfValue[value] : -1;

    public static LinearizationProblem Of(KeyObservations facts, IReadOnlyCollection<KeyEvent> events)
    {
        List<KeyEvent> certain =
        [
            .. events.Where(entry => entry.IsCertain || (entry.Written is not null && facts.HasSeen(entry.Written))),
        ];
        List<KeyEvent> uncertain =
        [
            .. events.Where(entry => !entry.IsCertain && (entry.Written is null || !facts.HasSeen(entry.Written))),
        ];
        Dictionary<string, int> numbers = [];
        foreach (KeyEvent write in certain.Where(entry => entry.Effect == KeyWriteEffect.Write))
        {
            numbers.Add(write.Written!, numbers.Count + 1);
        }

        RequiredOperation[] placed = new RequiredOperation[certain.Count];
        for (int i = 0; i < placed.Length; i++)
        {
            placed[i] = Place(facts, certain[i], numbers);
        }

        TightenEnds(placed, facts, numbers);
        Array.Sort(placed, (left, right) =>
            left.From != right.From ? left.From.CompareTo(right.From) : left.To.CompareTo(right.To)
        );
        long[] revisions = new long[numbers.Count + 1];
        Array.Fill(revisions, -1);
        foreach (RequiredOperation one in placed.Where(one => one.Writes > 0))
        {
            revisions[one.Writes] = one.Revision;
        }

        int[] known =
        [
            .. Enumerable
                .Range(0, placed.Length)
                .Where(i => placed[i].Effect != KeyWriteEffect.None && placed[i].Revision >= 0)
                .OrderBy(i => placed[i].Revision),
        ];
        Sift(placed, uncertain, facts, numbers, out KeyEvent[][] optional, out Dictionary<int, KeyEvent[]> conditional);
        int kept = optional.Sum(queue => queue.Length) + conditional.Values.Sum(list => list.Length);
        return new LinearizationProblem(placed, revisions, known, optional, conditional, uncertain.Count - kept);
    }

    private static RequiredOperation Place(KeyObservations facts, KeyEvent entry, Dictionary<string, int> numbers)
    {
        RequiredKeyState need = entry.Requirement;
        string? value = entry.Seen;
        if (need is RequiredKeyState.Revision or RequiredKeyState.NotRevision)
        {
            value = facts.ValueOf(entry.SeenRevision);
            need =
                need == RequiredKeyState.Revision ? (value is null ? RequiredKeyState.Revision : RequiredKeyState.Value)
                : value is null ? RequiredKeyState.Any
                : RequiredKeyState.NotRevision;
        }

        int number = value is null ? 0 : numbers[value];
        long revision = entry.Effect == KeyWriteEffect.None ? entry.Revision : facts.RevisionOf(entry);
        long from = entry.From;
        if (entry.IsPast)
        {
            // A historical read is ordered by the revision it reads, not by its send time: it follows the last write at
            // or before that revision.
            from = facts.NewestUpTo(entry.Revision)?.Event.From ?? long.MinValue;
        }

        if (need == RequiredKeyState.Value)
        {
            from = Math.Max(from, facts.WriterOf(value!).From);
        }

        return new RequiredOperation(
            entry,
            from,
            entry.To,
            need,
            number,
            entry.Written is null ? 0 : numbers[entry.Written],
            revision
        );
    }

    /// <summary>
    /// Narrows the time interval in which each write can take effect. A write must take effect before the first
    /// response that shows its value.
    /// </summary>
    private static void TightenEnds(RequiredOperation[] placed, KeyObservations facts, Dictionary<string, int> numbers)
    {
        long[] ends = new long[numbers.Count + 1];
        foreach ((string value, int number) in numbers)
        {
            ends[number] = facts.SeenAt(value);
        }

        foreach (RequiredOperation one in placed)
        {
            if (one.Requirement == RequiredKeyState.Value)
            {
                ends[one.RequiredValue] = Math.Min(ends[one.RequiredValue], one.To);
            }
        }

        for (int i = 0; i < placed.Length; i++)
        {
            if (placed[i].Writes > 0 && ends[placed[i].Writes] < placed[i].To)
            {
                placed[i] = placed[i] with { To = ends[placed[i].Writes] };
            }
        }
    }

    private static void Sift(
        RequiredOperation[] placed,
        List<KeyEvent> uncertain,
        KeyObservations facts,
        Dictionary<string, int> numbers,
        out KeyEvent[][] optional,
        out Dictionary<int, KeyEvent[]> conditional
    )
    {
        long presenceUntil = placed
            .Where(one =>
                one.Requirement is RequiredKeyState.Present or RequiredKeyState.NotRevision or RequiredKeyState.Revision
            )
            .Select(one => one.To)
            .DefaultIfEmpty(long.MinValue)
            .Max();
        long absenceUntil = placed
            .Where(one => one.Requirement is RequiredKeyState.Absent or RequiredKeyState.NotRevision)
            .Select(one => one.To)
            .DefaultIfEmpty(long.MinValue)
            .Max();
        bool hasPutIfAbsent = uncertain.Exists(entry =>
            entry is { Effect: KeyWriteEffect.Write, Requirement: RequiredKeyState.Absent }
            && entry.From <= presenceUntil
        );
        absenceUntil = hasPutIfAbsent ? Math.Max(absenceUntil, presenceUntil) : absenceUntil;

        List<KeyEvent> needed =
        [
            .. uncertain
                .Where(entry => entry.From <= (entry.Effect == KeyWriteEffect.Write ? presenceUntil : absenceUntil))
                .OrderBy(entry => entry.From),
        ];
        optional =
        [
            // A conditional deletion may expect the revision of a put whose value no client saw. Treating a deletion
            // that expects an unknown revision as unconditional can only make the check more lenient.
            [
                .. needed.Where(entry =>
                    entry is { Effect: KeyWriteEffect.Delete }
                    && (entry.Requirement != RequiredKeyState.Revision || facts.ValueOf(entry.SeenRevision) is null)
                ),
            ],
            [.. needed.Where(entry => entry is { Effect: KeyWriteEffect.Write, Requirement: RequiredKeyState.Any })],
            [.. needed.Where(entry => entry is { Effect: KeyWriteEffect.Write, Requirement: RequiredKeyState.Absent })],
            [
                .. needed.Where(entry =>
                    entry is { Effect: KeyWriteEffect.Write, Requirement: RequiredKeyState.Present }
                ),
            ],
        ];
        conditional = needed
            .Where(entry => entry.Requirement == RequiredKeyState.Revision)
            .Select(entry => (Entry: entry, Value: facts.ValueOf(entry.SeenRevision)))
            .Where(pair => pair.Value is not null && numbers.ContainsKey(pair.Value))
            .GroupBy(pair => numbers[pair.Value!], pair => pair.Entry)
            .ToDictionary(group => group.Key, group => group.ToArray());
    }
}
