using RaftStore.Verification.Keys;

namespace RaftStore.Verification.Search;

/// <summary>An operation that must be linearized.</summary>
/// <param name="Event">Its observation and its effect.</param>
/// <param name="From">The earliest time of its effect: when it was sent, or when the write that it saw was sent.</param>
/// <param name="To">The latest time of its effect: its response, or the first response that shows its effect.</param>
/// <param name="Requirement">What the operation requires of the key's state before it takes effect.</param>
/// <param name="RequiredValue">For <see cref="Requirement.Value"/> and <see cref="Requirement.NotRevision"/>: the number of the value, from 1.</param>
/// <param name="Writes">The number of the value it writes; 0 for a deletion and for an operation without effect.</param>
/// <param name="Revision">The revision it created, or, if it has no effect, the revision of its response; -1 if unknown.</param>
internal readonly record struct Placed(KeyEvent Event, long From, long To, Requirement Requirement, int RequiredValue, int Writes, long Revision)
{
    public Effect Effect => Event.Effect;
}

/// <summary>A write that may take effect once, at any time after it was sent, or never.</summary>
internal enum OptionalKind
{
    Delete,
    Put,
    PutIfAbsent,
    PutIfExists,
}

/// <summary>The search problem for one key: the operations for which the search must find an order. Immutable once built.</summary>
/// <remarks>
/// <para> <b>What is left out, and why that is safe.</b> A write with an unknown outcome whose value some client saw did happen. It becomes an ordinary
/// operation that ends when its value was first seen. A write that nobody saw is optional. Take any order that explains all responses and in which an optional
/// write u takes effect. If the operation directly after u does not depend on the state, it overwrites u's effect unseen (only unconditional writes are like
/// that, and they replace the whole state), and the order without u explains everything as well. So u is needed only if the very next operation depends on u's
/// effect. Nobody saw a put's value, so that operation can only learn that the key exists, or is no longer at some revision: <see cref="Requirement.Present"/>,
/// <see cref="Requirement.NotRevision"/>, or a revision that no known write has. A put is dropped unless such an operation ends after it was sent. In the same
/// way a deletion is needed only before an operation that found the key absent (or no longer at some revision), or before an optional put that is conditional
/// on absence and itself needed. </para>
/// <para> <b>Optional writes of one kind are interchangeable</b>: a deletion leaves nothing and an unseen put leaves some unseen value, so they differ only in
/// the time from which they are possible. If an order uses a later write before or instead of an earlier write of the same kind, the two can be swapped. So
/// each kind is a queue that is used from its front, and a position of the search only counts how many were used. A write conditional on a revision can take
/// effect only while the key is at that revision, which happens once, so it needs no count. </para> </remarks>
internal sealed class SearchProblem
{
    private readonly long[] _revisionOfValue;

    private SearchProblem(Placed[] operations, long[] revisionOfValue, int[] known, KeyEvent[][] optional, Dictionary<int, KeyEvent[]> conditional, int pruned)
    {
        Operations = operations;
        _revisionOfValue = revisionOfValue;
        Known = known;
        Optional = optional;
        Conditional = conditional;
        Pruned = pruned;
        HasOptional = conditional.Count > 0 || Array.Exists(optional, queue => queue.Length > 0);
        HasPutOfUnknownRevision = Array.Exists(operations, placed => placed is { Effect: Effect.Write, Revision: < 0 })
            || Array.Exists(optional, queue => Array.Exists(queue, entry => entry.Effect == Effect.Write))
            || conditional.Values.Any(list => Array.Exists(list, entry => entry.Effect == Effect.Write));
    }

    /// <summary>The operations that must be placed, ordered by <see cref="Placed.From"/>.</summary>
    public Placed[] Operations { get; }

    /// <summary>The required operations that write at a known revision, ordered by revision.</summary>
    public int[] Known { get; }

    /// <summary>The usable writes of each <see cref="OptionalKind"/>, ordered by the time they were sent.</summary>
    public KeyEvent[][] Optional { get; }

    /// <summary>Optional writes conditional on a revision, keyed by the number of the value that this revision wrote.</summary>
    public Dictionary<int, KeyEvent[]> Conditional { get; }

    /// <summary>Whether there is any optional write.</summary>
    public bool HasOptional { get; }

    /// <summary>Whether some put, certain or optional, has an unknown revision.</summary>
    public bool HasPutOfUnknownRevision { get; }

    /// <summary>The number of writes with an unknown outcome that were left out.</summary>
    public int Pruned { get; }

    /// <summary>A response shows the effect of an operation that had not been sent yet: no order can explain that.</summary>
    public bool ShowsTheFuture => Array.Exists(Operations, placed => placed.To < placed.From);

    /// <summary>The number of written values; they are numbered from 1.</summary>
    public int Values => _revisionOfValue.Length - 1;

    /// <summary>The revision that wrote a value; -1 if unknown, and for the value of an optional write.</summary>
    public long RevisionOf(int value) => value > 0 ? _revisionOfValue[value] : -1;

    public static SearchProblem Of(KeyFacts facts, IReadOnlyCollection<KeyEvent> events)
    {
        List<KeyEvent> certain = [.. events.Where(entry => entry.IsCertain || (entry.Written is not null && facts.HasSeen(entry.Written)))];
        List<KeyEvent> uncertain = [.. events.Where(entry => !entry.IsCertain && (entry.Written is null || !facts.HasSeen(entry.Written)))];
        Dictionary<string, int> numbers = new(StringComparer.Ordinal);
        foreach (KeyEvent write in certain.Where(entry => entry.Effect == Effect.Write))
        {
            numbers.Add(write.Written!, numbers.Count + 1);
        }

        Placed[] placed = new Placed[certain.Count];
        for (int i = 0; i < placed.Length; i++)
        {
            placed[i] = Place(facts, certain[i], numbers);
        }

        TightenEnds(placed, facts, numbers);
        Array.Sort(placed, (left, right) => left.From != right.From ? left.From.CompareTo(right.From) : left.To.CompareTo(right.To));
        long[] revisions = new long[numbers.Count + 1];
        Array.Fill(revisions, -1);
        foreach (Placed one in placed.Where(one => one.Writes > 0))
        {
            revisions[one.Writes] = one.Revision;
        }

        int[] known = [.. Enumerable.Range(0, placed.Length).Where(i => placed[i].Effect != Effect.None && placed[i].Revision >= 0)
            .OrderBy(i => placed[i].Revision)];
        Sift(placed, uncertain, facts, numbers, out KeyEvent[][] optional, out Dictionary<int, KeyEvent[]> conditional);
        int kept = optional.Sum(queue => queue.Length) + conditional.Values.Sum(list => list.Length);
        return new SearchProblem(placed, revisions, known, optional, conditional, uncertain.Count - kept);
    }

    private static Placed Place(KeyFacts facts, KeyEvent entry, Dictionary<string, int> numbers)
    {
        Requirement need = entry.Requirement;
        string? value = entry.Seen;
        if (need is Requirement.Revision or Requirement.NotRevision)
        {
            value = facts.ValueOf(entry.SeenRevision);
            need = need == Requirement.Revision ? (value is null ? Requirement.Revision : Requirement.Value) : value is null
                ? Requirement.Any : Requirement.NotRevision;
        }

        int number = value is null ? 0 : numbers[value];
        long revision = entry.Effect == Effect.None ? entry.Revision : facts.RevisionOf(entry);
        long from = entry.From;
        if (entry.IsPast)
        {
            // A read of a past revision may be placed long before it was sent, but not before the last write up to that revision.
            from = facts.NewestUpTo(entry.Revision)?.Event.From ?? long.MinValue;
        }

        if (need == Requirement.Value)
        {
            from = Math.Max(from, facts.WriterOf(value!).From);
        }

        return new Placed(entry, from, entry.To, need, number, entry.Written is null ? 0 : numbers[entry.Written], revision);
    }

    /// <summary>A write took effect before the first response that depends on it. That response gives an end time to a write that had none.</summary>
    private static void TightenEnds(Placed[] placed, KeyFacts facts, Dictionary<string, int> numbers)
    {
        long[] ends = new long[numbers.Count + 1];
        foreach ((string value, int number) in numbers)
        {
            ends[number] = facts.SeenAt(value);
        }

        foreach (Placed one in placed)
        {
            if (one.Requirement == Requirement.Value)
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

    private static void Sift(Placed[] placed, List<KeyEvent> uncertain, KeyFacts facts, Dictionary<string, int> numbers, out KeyEvent[][] optional,
        out Dictionary<int, KeyEvent[]> conditional)
    {
        long presenceUntil =
            placed.Where(one => one.Requirement is Requirement.Present or Requirement.NotRevision or Requirement.Revision).Select(one => one.To)
            .DefaultIfEmpty(long.MinValue).Max();
        long absenceUntil =
            placed.Where(one => one.Requirement is Requirement.Absent or Requirement.NotRevision).Select(one => one.To).DefaultIfEmpty(long.MinValue).Max();
        bool hasPutIfAbsent = uncertain.Exists(entry => entry is { Effect: Effect.Write, Requirement: Requirement.Absent } && entry.From <= presenceUntil);
        absenceUntil = hasPutIfAbsent ? Math.Max(absenceUntil, presenceUntil) : absenceUntil;

        List<KeyEvent> needed = [.. uncertain.Where(entry => entry.From <= (entry.Effect == Effect.Write ? presenceUntil : absenceUntil))
            .OrderBy(entry => entry.From)];
        optional =
        [
            // A deletion conditional on a revision that no known write created may have matched a put that no client saw. Here the deletion counts as
            // unconditional, which can only make the check more lenient.
            [.. needed.Where(entry => entry is { Effect: Effect.Delete }
                && (entry.Requirement != Requirement.Revision || facts.ValueOf(entry.SeenRevision) is null))],
            [.. needed.Where(entry => entry is { Effect: Effect.Write, Requirement: Requirement.Any })],
            [.. needed.Where(entry => entry is { Effect: Effect.Write, Requirement: Requirement.Absent })],
            [.. needed.Where(entry => entry is { Effect: Effect.Write, Requirement: Requirement.Present })],
        ];
        conditional = needed
            .Where(entry => entry.Requirement == Requirement.Revision)
            .Select(entry => (Entry: entry, Value: facts.ValueOf(entry.SeenRevision)))
            .Where(pair => pair.Value is not null && numbers.ContainsKey(pair.Value))
            .GroupBy(pair => numbers[pair.Value!], pair => pair.Entry)
            .ToDictionary(group => group.Key, group => group.ToArray());
    }
}
