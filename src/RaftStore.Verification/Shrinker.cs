using System.Diagnostics;
using RaftStore.Verification.Keys;
using RaftStore.Verification.Operations;
using RaftStore.Verification.Search;

namespace RaftStore.Verification;

/// <summary>Shrinks a failing history of one key as far as possible, so that people can see what is wrong.</summary>
/// <remarks>
/// <para>
/// A removed operation is treated as having an unknown outcome: a read is ignored, and a write may have taken effect at
/// any time after it was sent, or never. So removing operations never makes a linearizable history non-linearizable. If
/// the shrunken history (called a piece) is not linearizable, neither is the whole history.
/// </para>
/// <para>
/// Shrinking first cuts operations from the end and from the start, by binary search. Then it tries to remove ever
/// smaller groups of operations, down to single ones. Each step keeps a history that still fails the check.
/// </para>
/// </remarks>
internal sealed class Shrinker(string key, CheckOptions options)
{
    private const int MaxListedCandidates = 4;

    private readonly Stopwatch _clock = Stopwatch.StartNew();

    private bool IsTimeUp => _clock.Elapsed > options.ShrinkTimeout;

    /// <summary>Shrinks the history until it is minimal or the shrink timeout expires.</summary>
    /// <param name="events">A history that is not linearizable.</param>
    public Violation Shrink(IReadOnlyList<KeyEvent> events)
    {
        KeyEvent[] byEnd = [.. events.OrderBy(entry => entry.To)];
        KeyEvent[] kept = RunStep(byEnd, CutEnd);
        kept = RunStep(kept, CutStart);
        kept = WithoutFloors(kept, byEnd);
        (kept, bool isShortest) = WithoutGroups(kept, byEnd);
        return Describe(kept, byEnd, isShortest);
    }

    /// <summary>
    /// Runs one shrinking step, unless shrinking is off. The history that a step returns must still be
    /// non-linearizable.
    /// </summary>
    private KeyEvent[] RunStep(KeyEvent[] events, Func<KeyEvent[], KeyEvent[]> step) =>
        options.ShrinkTimeout > TimeSpan.Zero ? step(events) : events;

    /// <summary>Finds the shortest beginning of the history that still fails.</summary>
    private KeyEvent[] CutEnd(KeyEvent[] byEnd)
    {
        int low = 0;
        int high = byEnd.Length - 1;
        while (low < high && !IsTimeUp)
        {
            int middle = low + ((high - low) / 2);
            if (FailsCheck(UpTo(byEnd, byEnd[middle].To), []))
            {
                high = middle;
            }
            else
            {
                low = middle + 1;
            }
        }

        return UpTo(byEnd, byEnd[high].To);
    }

    /// <summary>The history as of a time. Operations that were still in progress get an unknown outcome.</summary>
    private static KeyEvent[] UpTo(KeyEvent[] byEnd, long time) =>
        [
            .. byEnd
                .Where(entry => entry.From <= time)
                .Select(entry => entry.To <= time ? entry : entry.Weakened())
                .OfType<KeyEvent>(),
        ];

    /// <summary>Finds the shortest end of the history that still fails.</summary>
    private KeyEvent[] CutStart(KeyEvent[] byEnd)
    {
        int low = 0;
        int high = byEnd.Length;
        while (high - low > 1 && !IsTimeUp)
        {
            int middle = low + ((high - low) / 2);
            if (FailsCheck(byEnd[middle..], byEnd[..middle]))
            {
                low = middle;
            }
            else
            {
                high = middle;
            }
        }

        return byEnd[low..];
    }

    /// <summary>
    /// Clears each operation's minimum revision, if the history still fails the check afterwards. An operation's
    /// minimum revision (floor) is the highest revision that any client saw before the operation was sent.
    /// </summary>
    private KeyEvent[] WithoutFloors(KeyEvent[] kept, KeyEvent[] all)
    {
        KeyEvent[] blank = [.. kept.Select(entry => entry with { Floor = RevisionLowerBound.None })];
        return FailsCheck(blank, Removed(all, blank)) ? blank : kept;
    }

    /// <summary>Removes ever smaller groups of operations. <c>IsDone</c> is false if the time ran out first.</summary>
    private (KeyEvent[] Kept, bool IsDone) WithoutGroups(KeyEvent[] kept, KeyEvent[] all)
    {
        // Plain reads and writes are easier to understand, so the other operations are removed first.
        Func<KeyEvent, bool>[] obscureKinds =
        [
            entry => entry.Source.IsRange,
            entry => entry.IsPast,
            entry => entry.Source.IsWrite && entry.Effect == KeyWriteEffect.None,
        ];
        foreach (Func<KeyEvent, bool> isObscure in obscureKinds)
        {
            KeyEvent[] rest = [.. kept.Where(entry => !isObscure(entry))];
            if (rest.Length > 0 && rest.Length < kept.Length && !IsTimeUp && FailsCheck(rest, Removed(all, rest)))
            {
                kept = rest;
            }
        }

        for (int size = Math.Max(1, kept.Length / 2); ; size = Math.Max(1, size / 2))
        {
            bool changed = false;

            // After a removal, the next group has moved up to the same position.
            int from = 0;
            while (from < kept.Length)
            {
                if (IsTimeUp)
                {
                    return (kept, false);
                }

                int to = Math.Min(kept.Length, from + size);
                KeyEvent[] rest = [.. kept[..from], .. kept[to..]];
                if (rest.Length > 0 && FailsCheck(rest, Removed(all, rest)))
                {
                    kept = rest;
                    changed = true;
                }
                else
                {
                    from = to;
                }
            }

            if (size == 1 && !changed)
            {
                return (kept, true);
            }
        }
    }

    /// <summary>The operations that were removed from the history.</summary>
    private static IEnumerable<KeyEvent> Removed(KeyEvent[] all, KeyEvent[] kept)
    {
        HashSet<Operation> sources = new(kept.Select(entry => entry.Source), ReferenceEqualityComparer.Instance);
        return all.Where(entry => !sources.Contains(entry.Source));
    }

    /// <summary>
    /// True if the kept events are certainly not linearizable, when the others have an unknown outcome.
    /// </summary>
    private bool FailsCheck(IReadOnlyCollection<KeyEvent> kept, IEnumerable<KeyEvent> others) =>
        FailsCheck(kept, others, out _, out _);

    private bool FailsCheck(
        IReadOnlyCollection<KeyEvent> kept,
        IEnumerable<KeyEvent> others,
        out string? reason,
        out LinearizationSearch? search
    )
    {
        search = null;
        KeyObservations facts = KeyObservations.Of(
            key,
            [.. kept, .. others.Select(entry => entry.Weakened()).OfType<KeyEvent>()]
        );
        reason = facts.Contradiction?.Title;
        if (reason is not null)
        {
            return true;
        }

        LinearizationProblem problem = new(facts);
        if (problem.ShowsTheFuture)
        {
            reason = "a response shows something that had not been sent yet";
            return true;
        }

        // With shrinking off, the time is always up, but the search must still finish to explain the violation.
        search = new LinearizationSearch(
            problem,
            new SearchLimits(options.MaxShrinkSteps, options.MaxMemoryBytes, () =>
                IsTimeUp && options.ShrinkTimeout > TimeSpan.Zero
            )
        );
        return search.Run() == SearchOutcome.None;
    }

    private Violation Describe(KeyEvent[] kept, KeyEvent[] all, bool isShortest)
    {
        // A floor adds the operation that reported it to the piece, so clear each floor that is not needed.
        for (int i = 0; i < kept.Length && isShortest; i++)
        {
            KeyEvent[] blank = [.. kept[..i], kept[i] with { Floor = RevisionLowerBound.None }, .. kept[(i + 1)..]];
            if (kept[i].Floor.By is not null && FailsCheck(blank, Removed(all, blank)))
            {
                kept = blank;
            }
        }

        // The check is known to fail. It runs again to get the explanation.
        FailsCheck(kept, Removed(all, kept), out string? reason, out LinearizationSearch? search);

        // The piece has the kept operations, and those that reported their floors. It leaves out the writes that UpTo
        // has weakened, because they count as removed.
        Operation[] piece =
        [
            .. kept.Where(entry => entry.IsCertain || entry.Source.Outcome == OperationOutcome.Unknown)
                .SelectMany(entry => entry.Floor.By is { } told ? [told, entry.Source] : new[] { entry.Source })
                .Distinct<Operation>(ReferenceEqualityComparer.Instance)
                .OrderBy(operation => operation.InvokedAt),
        ];
        string title =
            $"No order explains {(piece.Length == 1 ? "this operation" : $"these {piece.Length} operations")} on '{OperationFormatter.Short(key)}'";
        List<string> sentences =
        [
            .. piece
                .Take(SearchDeadEnd.MaxOrder)
                .Select(operation => OperationFormatter.Describe(operation, options.UnitsPerSecond, key)),
        ];
        if (piece.Length > SearchDeadEnd.MaxOrder)
        {
            sentences.Add($"And {piece.Length - SearchDeadEnd.MaxOrder} more.");
        }

        sentences.Add(title + ".");
        if (reason is not null)
        {
            sentences.Add(OperationFormatter.Capitalised(reason) + ".");
        }

        if (search?.Furthest is { Next.Count: > 0 } furthest)
        {
            sentences.Add(DescribeDeadEnd(furthest, search));
        }

        return new Violation(key, title, piece, sentences, isShortest);
    }

    private string DescribeDeadEnd(SearchDeadEnd end, LinearizationSearch search)
    {
        string state = end.State.Value switch
        {
            SearchState.Absent => "the key does not exist",
            SearchState.Unseen => "the key holds a value that nobody saw",
            _ => $"the key holds '{OperationFormatter.Short(search.ValueOf(end.State.Value))}'",
        };
        string awaited = end.Awaited.Count == 0 ? string.Empty : $", which {Describe(end.Awaited[0])} has yet to see";
        string before =
            end.Placed.Count == 0
                ? string.Empty
                : $" ({string.Join(", ", end.Placed.Select(entry => $"client {entry.Source.Client} {OperationFormatter.What(entry.Source)}"))})";
        return $"The longest order explains {end.Depth} of them{before}. Then {state}{awaited}, and none of the operations that must come next "
            + $"fits: {string.Join("; or ", end.Next.Take(MaxListedCandidates).Select(Describe))}.";
    }

    private string Describe(KeyEvent entry) =>
        $"client {entry.Source.Client} {OperationFormatter.What(entry.Source)} ({OperationFormatter.Result(entry.Source, key)})";
}
