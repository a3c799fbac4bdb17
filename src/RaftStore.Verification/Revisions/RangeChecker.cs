using RaftStore.Verification.Keys;
using RaftStore.Verification.Operations;
using static RaftStore.Verification.Operations.OperationFormatter;

namespace RaftStore.Verification.Revisions;

/// <summary>Checks the results of range reads and historical reads against the keys they cover.</summary>
internal sealed class RangeChecker
{
    private readonly string[] _keys;
    private readonly Dictionary<string, KeyObservations> _facts;
    private readonly ObservedRevisions _revisions;
    private readonly Operation[] _ranges;

    public RangeChecker(
        IReadOnlyList<Operation> history,
        Dictionary<string, KeyObservations> facts,
        ObservedRevisions revisions
    )
    {
        _facts = facts;
        _revisions = revisions;
        _keys = [.. facts.Keys.Order(StringComparer.Ordinal)];
        _ranges =
        [
            .. history.Where(operation => operation.IsRange && operation.Outcome != OperationOutcome.NotApplied),
        ];
    }

    /// <summary>
    /// Adds each range deletion to the events of the keys that it covers. Call this method before recording any
    /// observed value.
    /// </summary>
    public void AddDeletions()
    {
        foreach (Operation range in _ranges.Where(range => range.Kind == OperationKind.DeleteRange))
        {
            foreach (string key in KeysOf(range))
            {
                if (KeyEvents.OfRange(range, item: null, _revisions.Before(range.InvokedAt)) is { } entry)
                {
                    _facts[key].Add(entry);
                }
            }
        }
    }

    /// <summary>Records, for every key, the values that range reads returned.</summary>
    /// <returns>Keys that a range read returned but that were never written.</returns>
    public IEnumerable<(string Key, HistoryContradiction Contradiction)> AddObservations()
    {
        foreach (Operation range in _ranges)
        {
            foreach (RangeReadItem item in range.Items)
            {
                if (!range.Covers(item.Key))
                {
                    yield return (
                        item.Key,
                        new HistoryContradiction($"a range showed '{Short(item.Key)}', which lies outside it", range)
                    );
                }
                else if (_facts.TryGetValue(item.Key, out KeyObservations? facts))
                {
                    facts.See(new Observation(range, item.Value, item.ModRevision));
                }
                else
                {
                    yield return (
                        item.Key,
                        new HistoryContradiction(
                            $"a range showed '{Short(item.Key)}' = '{Short(item.Value)}', which no write explains",
                            range
                        )
                    );
                }
            }
        }
    }

    /// <summary>
    /// Checks each range directly against every key that has a known state at the range's revision. If a key's state is
    /// unknown, the range read is treated as a read of that key, and is left to the key's linearization search.
    /// </summary>
    public void Check()
    {
        // A key is settled if its state is known at every revision. Decide that once, before any events are added.
        HashSet<string> settled = [.. _facts.Values.Where(facts => facts.IsSettled).Select(facts => facts.Key)];
        foreach (
            Operation range in _ranges.Where(range =>
                range.Kind == OperationKind.Range && range.Outcome == OperationOutcome.Ok
            )
        )
        {
            Dictionary<string, RangeReadItem> shown = Shown(range);
            long revision = range.AtRevision >= 0 ? range.AtRevision : range.Revision;
            foreach (string key in KeysOf(range))
            {
                RangeReadItem? item = shown.TryGetValue(key, out RangeReadItem found) ? found : null;
                KeyObservations facts = _facts[key];
                if (revision < 0 || !settled.Contains(key))
                {
                    facts.Events.Add(KeyEvents.OfRange(range, item, _revisions.Before(range.InvokedAt))!);
                }
                else if (facts.Contradiction is null)
                {
                    Compare(facts, range, item?.Value, revision);
                }
            }
        }

        // Historical reads of a single settled key are compared in the same way.
        foreach (
            KeyObservations facts in _facts.Values.Where(facts =>
                settled.Contains(facts.Key) && facts.Contradiction is null
            )
        )
        {
            foreach (KeyEvent past in facts.Events.Where(entry => entry.IsPast))
            {
                Compare(facts, past.Source, past.Seen, past.Revision);
            }
        }
    }

    /// <summary>
    /// Converts each range read that covers the key into a read of that key. Use this method only for keys that were
    /// checked without a search.
    /// </summary>
    public IEnumerable<KeyEvent> ReadsOf(string key)
    {
        foreach (
            Operation range in _ranges.Where(range =>
                range.Kind == OperationKind.Range && range.Outcome == OperationOutcome.Ok && range.Covers(key)
            )
        )
        {
            yield return KeyEvents.OfRange(range, Seen(range, key), _revisions.Before(range.InvokedAt))!;
        }
    }

    /// <summary>
    /// Records a disagreement if a read at a revision does not show the key's newest write up to that revision.
    /// </summary>
    private static void Compare(KeyObservations facts, Operation read, string? value, long revision)
    {
        KnownWrite? newest = facts.NewestUpTo(revision);
        if (value == newest?.Value)
        {
            return;
        }

        string key = Short(facts.Key);
        string reader = $"{(read.IsRange ? "a range" : "a read of the past")} at revision {revision}";
        string truth = newest is not { } write
            ? "which was written later"
            : $"although revision {write.Revision} had {(write.Value is { } other ? $"written '{Short(other)}'" : "deleted it")}";
        facts.Disagreement ??= value is null
            ? $"{reader} misses '{key}', which held '{Short(newest!.Value.Value!)}' of revision {newest.Value.Revision}"
            : $"{reader} shows '{key}' = '{Short(value)}', {truth}";
    }

    private static Dictionary<string, RangeReadItem> Shown(Operation range)
    {
        Dictionary<string, RangeReadItem> shown = new(range.Items.Count, StringComparer.Ordinal);
        foreach (RangeReadItem item in range.Items)
        {
            shown[item.Key] = item;
        }

        return shown;
    }

    private IEnumerable<string> KeysOf(Operation range)
    {
        // If the start is not a key, BinarySearch returns the complement of the position of the next key.
        int from = Array.BinarySearch(_keys, range.Key, StringComparer.Ordinal);
        for (
            int i = from < 0 ? ~from : from;
            i < _keys.Length && (range.End is null || string.CompareOrdinal(_keys[i], range.End) < 0);
            i++
        )
        {
            yield return _keys[i];
        }
    }
}
