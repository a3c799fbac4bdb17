using System.Diagnostics;
using RaftStore.Verification.Keys;
using RaftStore.Verification.Operations;
using RaftStore.Verification.Revisions;
using RaftStore.Verification.Search;

namespace RaftStore.Verification;

/// <summary>Runs the check that <see cref="LinearizabilityChecker"/> describes on one history.</summary>
internal sealed class HistoryCheck
{
    private readonly IReadOnlyList<Operation> _history;
    private readonly CheckOptions _options;
    private readonly Stopwatch _clock = Stopwatch.StartNew();
    private readonly ObservedRevisions _revisions;
    private readonly Dictionary<string, KeyObservations> _keys = [];
    private readonly List<Violation> _violations = [];
    private readonly List<string> _givenUp = [];
    private readonly RangeChecker _ranges;
    private long _steps;

    /// <summary>How many writes with an unknown outcome the searches could leave out.</summary>
    private int _pruned;

    public HistoryCheck(IReadOnlyList<Operation> history, CheckOptions options)
    {
        _history = history;
        _options = options;
        _revisions = new ObservedRevisions(history);
        foreach (Operation operation in history)
        {
            Validate(operation);
            Add(operation);
        }

        _ranges = new RangeChecker(history, _keys, _revisions);
    }

    private bool HasEnoughViolations => _violations.Count >= _options.MaxViolations;

    public CheckResult Run()
    {
        foreach (HistoryContradiction contradiction in _revisions.Check(_history).Take(_options.MaxViolations))
        {
            Report(contradiction.Piece[^1].Key, contradiction);
        }

        // The order matters: all writes are added before any observed value is recorded, and all observations are
        // recorded before the checks below use them.
        _ranges.AddDeletions();
        foreach (KeyObservations facts in _keys.Values)
        {
            foreach (KeyEvent entry in facts.Events.Where(entry => entry.Seen is not null))
            {
                facts.See(new Observation(entry.Source, entry.Seen!, entry.SeenRevision));
            }
        }

        foreach (
            (string key, HistoryContradiction contradiction) in _ranges.AddObservations().Take(_options.MaxViolations)
        )
        {
            Report(key, contradiction);
        }

        CheckThatRevisionsAreUnique();
        _ranges.Check();
        foreach (KeyObservations facts in _keys.Values.OrderBy(facts => facts.Key, StringComparer.Ordinal))
        {
            Check(facts);
        }

        return new CheckResult(
            Judge(),
            _violations,
            _givenUp,
            _history.Count,
            _keys.Count,
            _pruned,
            _steps,
            _clock.Elapsed
        );
    }

    private static void Validate(Operation operation)
    {
        if (operation.Kind == OperationKind.Put && operation.Value is null)
        {
            throw new ArgumentException($"A put of '{operation.Key}' has no value.");
        }

        if (operation.Outcome == OperationOutcome.Ok && operation.CompletedAt < operation.InvokedAt)
        {
            throw new ArgumentException(
                $"An operation on '{operation.Key}' completed at {operation.CompletedAt}, before it was sent at {operation.InvokedAt}."
            );
        }
    }

    private void Add(Operation operation)
    {
        if (operation.IsRange)
        {
            return;
        }

        if (!_keys.TryGetValue(operation.Key, out KeyObservations? facts))
        {
            _keys[operation.Key] = facts = new KeyObservations(operation.Key);
        }

        bool isRefused =
            operation.Outcome == OperationOutcome.NotApplied
            || (operation.Outcome == OperationOutcome.Ok && !operation.Changed);
        if (operation.Kind == OperationKind.Put && isRefused)
        {
            facts.AddRefused(operation);
        }

        if (KeyEvents.Of(operation, _revisions.Before(operation.InvokedAt), out string? contradiction) is { } entry)
        {
            facts.Add(entry);
        }

        if (contradiction is not null)
        {
            facts.Contradict(new HistoryContradiction(contradiction, operation));
        }
    }

    /// <summary>
    /// No two operations may create the same revision. A range deletion appears under each of its keys, but is one
    /// operation. A witness is the operation whose response showed the revision.
    /// </summary>
    private void CheckThatRevisionsAreUnique()
    {
        Dictionary<long, (Operation Source, Operation Witness)> made = [];
        foreach (KeyObservations facts in _keys.Values)
        {
            foreach (KnownWrite write in facts.Known)
            {
                Operation source = write.Event.Source;
                if (
                    !made.TryAdd(write.Revision, (source, facts.WitnessOf(write)))
                    && !ReferenceEquals(made[write.Revision].Source, source)
                )
                {
                    facts.Contradict(
                        new HistoryContradiction(
                            $"two writes made revision {write.Revision}",
                            made[write.Revision].Source,
                            made[write.Revision].Witness,
                            source,
                            facts.WitnessOf(write)
                        )
                    );
                }
            }
        }
    }

    /// <summary>Checks one key. The search runs only if no violation was found without it.</summary>
    private void Check(KeyObservations facts)
    {
        if (facts.Contradiction is { } contradiction)
        {
            Report(facts.Key, contradiction);
            return;
        }

        if (facts.Disagreement is { } disagreement)
        {
            ReportMinimal(facts, disagreement);
            return;
        }

        LinearizationProblem problem = new(facts);
        _pruned += problem.Pruned;
        if (problem.ShowsTheFuture)
        {
            ReportMinimal(facts, disagreement: null);
            return;
        }

        LinearizationSearch search = new(problem, new SearchLimits(_options.MaxSteps, _options.MaxMemoryBytes, IsOver));
        SearchOutcome end = search.Run();
        _steps += search.Steps;
        if (end == SearchOutcome.GaveUp)
        {
            _givenUp.Add(facts.Key);
        }
        else if (end == SearchOutcome.None)
        {
            ReportMinimal(facts, disagreement: null);
        }
    }

    /// <summary>Reports the smallest set of operations that proves the violation.</summary>
    /// <param name="disagreement">
    /// A contradiction found without a search, if any. The contradiction becomes the title of the reported violation.
    /// </param>
    private void ReportMinimal(KeyObservations facts, string? disagreement)
    {
        if (HasEnoughViolations)
        {
            return;
        }

        // The range reads of a settled key were compared directly, so they are not among its events yet.
        Violation violation = new Shrinker(facts.Key, _options).Shrink([
            .. facts.Events,
            .. facts.IsSettled ? _ranges.ReadsOf(facts.Key) : [],
        ]);
        _violations.Add(
            disagreement is null
                ? violation
                : violation with
                {
                    Title = OperationFormatter.Capitalised(disagreement),
                    Sentences = [.. violation.Sentences, OperationFormatter.Capitalised(disagreement) + "."],
                }
        );
    }

    private Verdict Judge()
    {
        if (_violations.Count > 0)
        {
            return Verdict.NotLinearizable;
        }

        return _givenUp.Count > 0 ? Verdict.GaveUp : Verdict.Linearizable;
    }

    private bool IsOver() => _options.Time != Timeout.InfiniteTimeSpan && _clock.Elapsed > _options.Time;

    private void Report(string key, HistoryContradiction contradiction)
    {
        if (HasEnoughViolations)
        {
            return;
        }

        Operation[] piece = [.. contradiction.Piece.Distinct().OrderBy(operation => operation.InvokedAt)];
        IEnumerable<string> sentences = piece
            .Select(operation => OperationFormatter.Describe(operation, _options.UnitsPerSecond))
            .Append(OperationFormatter.Capitalised(contradiction.Title) + ".");
        _violations.Add(
            new Violation(
                key,
                OperationFormatter.Capitalised(contradiction.Title),
                piece,
                [.. sentences],
                IsShortest: true
            )
        );
    }
}
