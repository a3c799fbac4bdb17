using RaftStore.Verification.Operations;
using static RaftStore.Verification.Operations.OperationFormatter;

namespace RaftStore.Verification.Keys;

/// <summary>
/// What the responses prove directly about one key: which operation wrote each value, at which revision, and which
/// operations read it.
/// </summary>
/// <remarks>
/// Values are unique, so an observed value identifies its write and has only one revision. Three violations can be
/// found without searching for an order: a dirty read, a write that took effect twice, and a read of a value before its
/// write was sent.
/// </remarks>
internal sealed class KeyObservations
{
    /// <summary>For each value, the put that wrote it or may have written it.</summary>
    private readonly Dictionary<string, KeyEvent> _writers = [];

    /// <summary>The puts that certainly had no effect, by value.</summary>
    private readonly Dictionary<string, Operation> _refused = [];

    /// <summary>For each value, its revision, and the operation whose response showed that revision.</summary>
    private readonly Dictionary<string, (long Revision, Operation By)> _revisions = [];

    /// <summary>For each known revision, the value that it wrote.</summary>
    private readonly Dictionary<long, string> _values = [];

    /// <summary>For each value, the operation with the earliest response that showed it.</summary>
    private readonly Dictionary<string, Operation> _firstSeen = [];

    private KnownWrite[]? _known;

    public KeyObservations(string key) => Key = key;

    public string Key { get; }

    /// <summary>Every event of the key.</summary>
    public List<KeyEvent> Events { get; } = [];

    /// <summary>The first contradiction found; null if there is none.</summary>
    public HistoryContradiction? Contradiction { get; private set; }

    /// <summary>
    /// Describes how a range read or a historical read contradicts the writes with known revisions; null if there is no
    /// contradiction.
    /// </summary>
    public string? Disagreement { get; set; }

    /// <summary>
    /// True if the revision is known for every write that can affect the check. If all write revisions are known, the
    /// key's state at any revision can be looked up without a search. A put with an unknown outcome whose value no
    /// client saw can be ignored, unless some operation may depend on it.
    /// </summary>
    public bool IsSettled =>
        Events.TrueForAll(HasKnownPlace) && !(Events.Exists(IsUnseenWrite) && Events.Exists(MayNeedUnseenWrite));

    /// <summary>Collects what follows directly from a key's events, without searching for a linearization.</summary>
    public static KeyObservations Of(string key, IEnumerable<KeyEvent> events)
    {
        KeyObservations facts = new(key);
        foreach (KeyEvent entry in events)
        {
            facts.Add(entry);
        }

        foreach (KeyEvent entry in facts.Events)
        {
            if (entry.Seen is not null)
            {
                facts.See(new Observation(entry.Source, entry.Seen, entry.SeenRevision));
            }
        }

        return facts;
    }

    /// <summary>Adds an event. All writes must be added before any observed value is recorded.</summary>
    /// <exception cref="ArgumentException">Two writes write the same value to the key.</exception>
    public void Add(KeyEvent entry)
    {
        Events.Add(entry);
        if (entry.Effect != KeyWriteEffect.Write)
        {
            return;
        }

        if (!_writers.TryAdd(entry.Written!, entry))
        {
            throw new ArgumentException(
                $"Two operations write '{entry.Written}' to the key '{Key}'. Written values must be unique, or a read cannot tell whose write it saw."
            );
        }

        if (entry.Revision >= 0)
        {
            Learn(entry.Written!, entry.Revision, entry.Source);
        }
    }

    /// <summary>Remembers a put that certainly had no effect.</summary>
    public void AddRefused(Operation put) => _refused.TryAdd(put.Value!, put);

    /// <summary>Adds an observation of a value.</summary>
    public void See(Observation observation)
    {
        (Operation by, string value, long modRevision) = observation;
        if (!_writers.TryGetValue(value, out KeyEvent? writer))
        {
            Contradict(
                _refused.TryGetValue(value, out Operation? refused)
                    ? new HistoryContradiction(
                        $"'{Short(Key)}' held '{Short(value)}', the value of a write that was reported as not applied",
                        refused,
                        by
                    )
                    : new HistoryContradiction($"'{Short(Key)}' held '{Short(value)}', which no write explains", by)
            );
            return;
        }

        if (by.Outcome == OperationOutcome.Ok && by.CompletedAt < writer.From)
        {
            Contradict(
                new HistoryContradiction(
                    $"'{Short(Key)}' held '{Short(value)}' before any client had begun to write it",
                    by,
                    writer.Source
                )
            );
        }

        if (!_firstSeen.TryGetValue(value, out Operation? first) || by.CompletedAt < first.CompletedAt)
        {
            _firstSeen[value] = by;
        }

        if (modRevision >= 0)
        {
            Learn(value, modRevision, by);

            // The write's floor is the highest revision that any client saw before the write was sent.
            if (writer.Floor.Revision >= modRevision)
            {
                Contradict(
                    new HistoryContradiction(
                        $"'{Short(value)}' was written at revision {modRevision}, although revision {writer.Floor.Revision} had been returned before "
                            + $"that write began",
                        writer.Floor.By!,
                        writer.Source,
                        by
                    )
                );
            }
        }
    }

    /// <summary>Whether any client saw the value.</summary>
    public bool HasSeen(string value) => _firstSeen.ContainsKey(value);

    /// <summary>When the value was first seen; <c>long.MaxValue</c> if no client saw it.</summary>
    public long SeenAt(string value) =>
        _firstSeen.TryGetValue(value, out Operation? first) ? first.CompletedAt : long.MaxValue;

    /// <summary>The value written to this key at the given revision; null if unknown.</summary>
    public string? ValueOf(long revision) => _values.GetValueOrDefault(revision);

    /// <summary>
    /// The write that produced the value. The value must have been seen by a client, or written by an acknowledged
    /// write.
    /// </summary>
    public KeyEvent WriterOf(string value) => _writers[value];

    /// <summary>The revision of a write that took effect; -1 if unknown.</summary>
    public long RevisionOf(KeyEvent write)
    {
        if (write.Revision >= 0)
        {
            return write.Revision;
        }

        if (write.Written is not null && _revisions.TryGetValue(write.Written, out (long Revision, Operation By) told))
        {
            return told.Revision;
        }

        return -1;
    }

    /// <summary>The operation whose response showed at which revision the write took effect.</summary>
    public Operation WitnessOf(KnownWrite write) =>
        write.Value is not null && _revisions.TryGetValue(write.Value, out (long Revision, Operation By) told)
            ? told.By
            : write.Event.Source;

    /// <summary>
    /// The applied writes with known revisions, in order. Read this property only after all events have been added.
    /// </summary>
    public KnownWrite[] Known =>
        _known ??= [
            .. Events
                .Where(entry =>
                    entry.Effect != KeyWriteEffect.None
                    && (entry.IsCertain || (entry.Written is not null && HasSeen(entry.Written)))
                )
                .Select(entry => new KnownWrite(RevisionOf(entry), entry.Written, entry))
                .Where(write => write.Revision >= 0)
                .OrderBy(write => write.Revision),
        ];

    /// <summary>The last write with a known revision at or before the given revision; null if there is none.</summary>
    public KnownWrite? NewestUpTo(long revision)
    {
        KnownWrite[] known = Known;
        int low = 0;
        int high = known.Length;
        while (low < high)
        {
            int middle = low + ((high - low) / 2);
            if (known[middle].Revision <= revision)
            {
                low = middle + 1;
            }
            else
            {
                high = middle;
            }
        }

        return low == 0 ? null : known[low - 1];
    }

    /// <summary>
    /// Records a contradiction. Only the first contradiction is kept, because it often causes the later ones.
    /// </summary>
    public void Contradict(HistoryContradiction contradiction) => Contradiction ??= contradiction;

    /// <summary>False if the event may have changed the key at an unknown revision. An unseen put is exempt.</summary>
    private bool HasKnownPlace(KeyEvent entry)
    {
        if (entry.Effect == KeyWriteEffect.None)
        {
            return true;
        }

        if (entry.IsCertain)
        {
            return RevisionOf(entry) >= 0;
        }

        return entry.Effect == KeyWriteEffect.Write && (!HasSeen(entry.Written!) || RevisionOf(entry) >= 0);
    }

    /// <summary>True for a put with an unknown outcome whose value no client saw.</summary>
    private bool IsUnseenWrite(KeyEvent entry) => !entry.IsCertain && !HasSeen(entry.Written!);

    /// <summary>True if the event may depend on a write whose value no client saw.</summary>
    private bool MayNeedUnseenWrite(KeyEvent entry) =>
        entry.Requirement is RequiredKeyState.Present or RequiredKeyState.NotRevision
        || (entry.Requirement == RequiredKeyState.Revision && ValueOf(entry.SeenRevision) is null);

    /// <summary>Records a value's revision. A value has only one revision, and a revision only one value.</summary>
    private void Learn(string value, long revision, Operation by)
    {
        if (!_revisions.TryAdd(value, (revision, by)) && _revisions[value].Revision != revision)
        {
            Contradict(
                new HistoryContradiction(
                    $"the responses say that '{Short(value)}' was written to '{Short(Key)}' at revision {_revisions[value].Revision} and at revision "
                        + $"{revision}: it took effect twice, or one response is wrong",
                    _revisions[value].By,
                    by
                )
            );
        }

        if (!_values.TryAdd(revision, value) && _values[revision] != value)
        {
            string other = _values[revision];
            Contradict(
                new HistoryContradiction(
                    $"the responses say that revision {revision} of '{Short(Key)}' wrote both '{Short(other)}' and '{Short(value)}'",
                    _revisions[other].By,
                    by
                )
            );
        }
    }
}
