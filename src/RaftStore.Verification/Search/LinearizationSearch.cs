using RaftStore.Verification.Keys;

namespace RaftStore.Verification.Search;

/// <summary>Whether the search found a valid order, proved that there is none, or reached a limit first.</summary>
internal enum SearchOutcome
{
    Found,
    None,
    GaveUp,
}

/// <summary>
/// Searches for an order of one key's operations that respects time and revisions and explains every response. The
/// search uses Wing and Gong's algorithm with Lowe's undo list, and remembers the positions it has visited. An instance
/// runs once.
/// </summary>
/// <remarks>
/// <para>
/// The search is depth-first. To <i>place</i> an operation is to linearize it next. Throughout, a negative revision
/// means that the revision is unknown. Four pruning rules keep the search short:
/// </para>
/// <list type="number">
/// <item>A read that matches the state is <i>forced</i>: it is placed at once and never reconsidered. A read does not
/// change the key, so placing it as early as possible is safe.</item>
/// <item>A value that a remaining read must see is never overwritten, because no write could bring it back.</item>
/// <item>Writes with known revisions are ordered by revision. Other operations are placed between them, according to
/// the revisions in their responses.</item>
/// <item>A write that may not have happened (an optional write) is tried only if the next operation contradicts the
/// key's state (see <see cref="OptionalWrites"/>).</item>
/// </list>
/// <para>
/// A <i>position</i> is the set of placed operations, the key's state after them, and the optional writes used. The
/// state (<see cref="SearchState"/>) has the key's value as a number, the lowest revision that this value can have
/// (<c>MinRevision</c>, which is exact if <c>IsBound</c>), and the highest revision in the response of a placed read
/// (<c>CompletedAt</c>). Each step places one operation, alone or after a <i>chain</i> of optional writes, and pushes a
/// frame. At a dead end, frames are popped up to the last one that was a choice, and its next alternative is tried.
/// </para>
/// </remarks>
internal sealed class LinearizationSearch
{
    /// <summary>The time limit is checked once in this many steps.</summary>
    private const int StepsPerTimeCheck = 4096;

    /// <summary>
    /// The sequences of optional writes to try before an operation that does not match the state. No sequence needs
    /// more than two optional writes, because one deletion and one put can bring the key into any state.
    /// <c>ConditionalPut</c> and <c>ConditionalDelete</c> stand for optional writes whose condition expects the key's
    /// current revision.
    /// </summary>
    private static readonly OptionalWriteChoice[][] Chains =
    [
        [],
        [OptionalWriteChoice.Delete],
        [OptionalWriteChoice.ConditionalDelete],
        [OptionalWriteChoice.Put],
        [OptionalWriteChoice.PutIfExists],
        [OptionalWriteChoice.ConditionalPut],
        [OptionalWriteChoice.PutIfAbsent],
        [OptionalWriteChoice.Delete, OptionalWriteChoice.PutIfAbsent],
        [OptionalWriteChoice.ConditionalDelete, OptionalWriteChoice.PutIfAbsent],
    ];

    private readonly LinearizationProblem _problem;
    private readonly RequiredOperation[] _operations;
    private readonly CallReturnList _order;
    private readonly SearchCache _cache;
    private readonly SearchLimits _limits;

    /// <summary>One bit per operation, set while the operation is placed.</summary>
    private readonly ulong[] _placedBits;

    /// <summary>For each value number, how many remaining operations must see that value.</summary>
    private readonly int[] _observersLeft;

    private readonly Stack<SearchFrame> _frames = new();
    private SearchState _state = new(SearchState.Absent, MinRevision: 0, CompletedAt: -1, IsBound: false);
    private OptionalWriteCounts _optionalUsed;

    /// <summary>The position in <see cref="LinearizationProblem.Known"/> of the next write to place.</summary>
    private int _knownNext;

    /// <summary>The highest index of a placed operation; -1 if there is none.</summary>
    private int _highestPlaced = -1;

    /// <summary>
    /// The remaining operation that ends first; -1 if not computed yet. Only optional writes need it, so it is computed
    /// on demand, and forgotten each time the search chooses an operation.
    /// </summary>
    private int _firstEnd = -1;

    public LinearizationSearch(LinearizationProblem problem, SearchLimits limits)
    {
        _problem = problem;
        _limits = limits;
        _operations = problem.Operations;
        _order = new CallReturnList(_operations);
        _cache = new SearchCache(limits.MaxMemoryBytes);
        _placedBits = new ulong[(_operations.Length + 63) / 64];
        _observersLeft = new int[problem.Values + 1];
        foreach (RequiredOperation operation in _operations)
        {
            if (operation.Requirement == RequiredKeyState.Value)
            {
                _observersLeft[operation.RequiredValue]++;
            }
        }
    }

    /// <summary>The first four values are cast to <see cref="OptionalWriteKind"/>, so keep their order.</summary>
    private enum OptionalWriteChoice
    {
        Delete,
        Put,
        PutIfAbsent,
        PutIfExists,
        ConditionalDelete,
        ConditionalPut,
    }

    public long Steps { get; private set; }

    /// <summary>
    /// The search's deepest dead end: the operations that were linearized, and the operations that could not be added
    /// next.
    /// </summary>
    public SearchDeadEnd Furthest { get; private set; } =
        new(Depth: 0, Placed: [], State: default, Next: [], Awaited: []);

    /// <summary>The revision of the next write with a known revision; the maximum if all of them are placed.</summary>
    private long NextKnownRevision =>
        _knownNext < _problem.Known.Length ? _operations[_problem.Known[_knownNext]].Revision : long.MaxValue;

    public SearchOutcome Run()
    {
        // After backtracking, the operation and the chain to try next. At a new position, resumeAt is -1.
        int resumeAt = -1;
        int resumeChain = 0;
        while (_frames.Count < _operations.Length)
        {
            if (_cache.IsFull)
            {
                return SearchOutcome.GaveUp;
            }

            Steps++;
            if (Steps > _limits.MaxSteps || (Steps % StepsPerTimeCheck == 0 && _limits.IsOver()))
            {
                return SearchOutcome.GaveUp;
            }

            if (resumeAt < 0 && TryPlaceRead())
            {
                continue;
            }

            if (TryPlaceNext(resumeAt, resumeChain))
            {
                // Continue only from a new position. One that was visited before is a dead end.
                if (
                    _frames.Count == _operations.Length
                    || _cache.Add(_placedBits, _order.First, _highestPlaced, _state, _optionalUsed)
                )
                {
                    resumeAt = -1;
                    resumeChain = 0;
                    continue;
                }
            }
            else if (resumeAt < 0)
            {
                NoteDeadEnd();
            }

            if (!TakeBack(out resumeAt, out resumeChain))
            {
                return SearchOutcome.None;
            }
        }

        return SearchOutcome.Found;
    }

    /// <summary>Returns the written value that a value number identifies.</summary>
    public string ValueOf(int number) =>
        Array.Find(_operations, operation => operation.Writes == number).Event.Written!;

    /// <summary>Linearizes a read if it matches the current state.</summary>
    private bool TryPlaceRead()
    {
        for (int i = _order.First; i >= 0; i = _order.After(i))
        {
            if (
                _operations[i].Effect == KeyWriteEffect.None
                && TryApply(i, _state, out SearchState after)
                && MayBeForced(_operations[i], after)
            )
            {
                Place(i, chain: 0, after, _optionalUsed, isForced: true);
                return true;
            }
        }

        return false;
    }

    /// <summary>
    /// True if a read can be linearized now, without also trying it at a later position.
    /// </summary>
    /// <remarks>
    /// <para>
    /// That is always so if the read leaves the search state unchanged. But a read can raise the lowest revision that
    /// later writes may have, and then it may belong after some of them.
    /// </para>
    /// <para>
    /// No read can be postponed past a write with a known revision, and a read that saw a value cannot be postponed
    /// past any write. That leaves two cases. First, if a put has an unknown revision, the key may be deleted and
    /// recreated (or created and deleted), so the read may match the key's state a second time. Second, a failed
    /// revision condition (<see cref="RequiredKeyState.NotRevision"/>) may still be explained after any write with an
    /// unknown revision.
    /// </para>
    /// </remarks>
    private bool MayBeForced(in RequiredOperation placed, in SearchState after) =>
        after == _state
        || placed.Revision < 0
        || placed.Requirement is RequiredKeyState.Value
        || (
            placed.Requirement is RequiredKeyState.Absent or RequiredKeyState.Present
            && !_problem.HasPutOfUnknownRevision
        );

    /// <summary>Linearizes the next candidate, alone or after optional writes.</summary>
    private bool TryPlaceNext(int resumeAt, int resumeChain)
    {
        // Chain 0 is empty, so it tries the operation alone.
        int chains = _problem.Optional.Count > 0 ? Chains.Length : 1;
        _firstEnd = -1;
        for (int i = resumeAt < 0 ? _order.First : resumeAt; i >= 0; i = _order.After(i))
        {
            for (int chain = i == resumeAt ? resumeChain : 0; chain < chains; chain++)
            {
                SearchState state = _state;
                OptionalWriteCounts use = _optionalUsed;
                bool fitsAlone = Fits(i, state);
                if (fitsAlone && chain > 0)
                {
                    // Optional writes are only for an operation that contradicts the state (rule 4).
                    break;
                }

                bool fits = fitsAlone || (chain > 0 && TryChain(Chains[chain], ref state, ref use) && Fits(i, state));
                if (fits && TryApply(i, state, out SearchState after))
                {
                    Place(i, chain, after, use, isForced: false);
                    return true;
                }
            }
        }

        return false;
    }

    /// <summary>Whether the given state satisfies the operation's requirement on the key.</summary>
    private bool Fits(int operation, in SearchState state)
    {
        ref readonly RequiredOperation placed = ref _operations[operation];
        return placed.Requirement switch
        {
            RequiredKeyState.Any => true,
            RequiredKeyState.Absent => state.Value == SearchState.Absent,
            RequiredKeyState.Present => state.Value != SearchState.Absent,
            RequiredKeyState.Value => state.Value == placed.RequiredValue,
            RequiredKeyState.NotRevision => state.Value != placed.RequiredValue,
            // No known write created the revision that the operation requires. The operation can match only if the key
            // holds a value whose revision is unknown.
            RequiredKeyState.Revision => state.Value != SearchState.Absent
                && _problem.RevisionOf(state.Value) < 0
                && (
                    state.IsBound
                        ? placed.Event.SeenRevision == state.MinRevision
                        : placed.Event.SeenRevision >= state.MinRevision
                ),
            _ => throw new ArgumentOutOfRangeException(nameof(operation), placed.Requirement, null),
        };
    }

    /// <summary>Computes the state after an operation; false if the operation cannot come next.</summary>
    private bool TryApply(int operation, SearchState state, out SearchState after)
    {
        after = state;
        if (!Fits(operation, state))
        {
            return false;
        }

        ref readonly RequiredOperation placed = ref _operations[operation];

        if (placed.Requirement == RequiredKeyState.Revision)
        {
            // The operation reveals the revision of the key's current value, which was unknown so far.
            state = state with { MinRevision = placed.Event.SeenRevision, IsBound = true };
        }

        long nextRevision = NextKnownRevision;
        if (placed.Effect == KeyWriteEffect.None)
        {
            // A read's revision must lie between that of the last write and that of the next known one.
            after = state with { CompletedAt = Math.Max(state.CompletedAt, placed.Revision) };
            return placed.Revision < 0 || (placed.Revision >= state.MinRevision && placed.Revision < nextRevision);
        }

        // Deleting an absent key changes nothing.
        if (placed.Effect == KeyWriteEffect.Delete && state.Value == SearchState.Absent && placed.Revision < 0)
        {
            return true;
        }

        if (!MayOverwrite(state, seenByItself: placed.Requirement == RequiredKeyState.Value))
        {
            return false;
        }

        // A write with a known revision must raise the key's revision, and be the next one in revision order.
        if (placed.Revision >= 0 && (placed.Revision <= state.MinRevision || _problem.Known[_knownNext] != operation))
        {
            return false;
        }

        // A write with an unknown revision must fit in before the next known one.
        return TryWrite(
            state,
            placed.Writes,
            placed.Revision,
            placed.Event.Floor.Revision,
            placed.Revision >= 0 ? long.MaxValue : nextRevision,
            out after
        );
    }

    /// <summary>
    /// True if the key's current value may be overwritten, because no remaining operation observes it.
    /// </summary>
    /// <param name="seenByItself">True if the write itself is one of the observers.</param>
    private bool MayOverwrite(in SearchState state, bool seenByItself) =>
        state.Value <= 0 || _observersLeft[state.Value] == (seenByItself ? 1 : 0);

    /// <summary>
    /// Computes the state after a write; false unless its revision is below <paramref name="nextRevision"/>. A write
    /// with an unknown revision gets the lowest one possible: above the last write, above all placed reads, and above
    /// <paramref name="floor"/>, the highest revision that any client saw before the write was sent.
    /// </summary>
    private static bool TryWrite(
        in SearchState state,
        int value,
        long revision,
        long floor,
        long nextRevision,
        out SearchState after
    )
    {
        long least = revision >= 0 ? revision : Math.Max(Math.Max(state.MinRevision, state.CompletedAt), floor) + 1;
        after = state with { Value = value, MinRevision = least, IsBound = false };
        return after.MinRevision < nextRevision;
    }

    private bool TryChain(OptionalWriteChoice[] chain, ref SearchState state, ref OptionalWriteCounts use)
    {
        foreach (OptionalWriteChoice link in chain)
        {
            if (!TryOptional(link, ref state, ref use))
            {
                return false;
            }
        }

        return true;
    }

    private bool TryOptional(OptionalWriteChoice link, ref SearchState state, ref OptionalWriteCounts use)
    {
        bool exists = state.Value != SearchState.Absent;
        bool isApplicable = link switch
        {
            OptionalWriteChoice.Put => true,
            OptionalWriteChoice.PutIfAbsent => !exists,
            _ => exists,
        };
        if (!isApplicable || !MayOverwrite(state, seenByItself: false))
        {
            return false;
        }

        KeyEvent? write;
        if (link is OptionalWriteChoice.ConditionalDelete or OptionalWriteChoice.ConditionalPut)
        {
            KeyWriteEffect effect =
                link == OptionalWriteChoice.ConditionalPut ? KeyWriteEffect.Write : KeyWriteEffect.Delete;
            write = _problem.Optional.FindConditional(state.Value, effect);
        }
        else
        {
            var kind = (OptionalWriteKind)link;
            int used = use.Of(kind);
            KeyEvent[] queue = _problem.Optional.QueueOf(kind);
            write = used < queue.Length ? queue[used] : null;
            use = use.Plus(kind);
        }

        if (write is null)
        {
            return false;
        }

        if (_firstEnd < 0)
        {
            _firstEnd = _order.FirstEnd();
        }

        // The optional write must have been sent before the earliest end of any remaining operation.
        if (write.From > _operations[_firstEnd].To)
        {
            return false;
        }

        int value = write.Effect == KeyWriteEffect.Write ? SearchState.Unseen : SearchState.Absent;
        return TryWrite(state, value, revision: -1, write.Floor.Revision, NextKnownRevision, out state);
    }

    private void Place(int operation, int chain, in SearchState after, in OptionalWriteCounts use, bool isForced)
    {
        ref readonly RequiredOperation placed = ref _operations[operation];
        _frames.Push(new SearchFrame(operation, chain, _state, _optionalUsed, _knownNext, _highestPlaced, isForced));
        _state = after;
        _optionalUsed = use;
        _order.Lift(operation);
        _placedBits[operation >> 6] |= 1UL << (operation & 63);
        _highestPlaced = Math.Max(_highestPlaced, operation);
        if (placed.Effect != KeyWriteEffect.None && placed.Revision >= 0)
        {
            _knownNext++;
        }

        if (placed.Requirement == RequiredKeyState.Value)
        {
            _observersLeft[placed.RequiredValue]--;
        }
    }

    /// <summary>Backtracks to the last choice, and returns the point at which to resume.</summary>
    private bool TakeBack(out int resumeAt, out int resumeChain)
    {
        while (_frames.TryPop(out SearchFrame frame))
        {
            _state = frame.State;
            _optionalUsed = frame.Use;
            _knownNext = frame.KnownNext;
            _highestPlaced = frame.HighestPlaced;
            _order.Unlift(frame.Operation);
            _placedBits[frame.Operation >> 6] &= ~(1UL << (frame.Operation & 63));
            if (_operations[frame.Operation].Requirement == RequiredKeyState.Value)
            {
                _observersLeft[_operations[frame.Operation].RequiredValue]++;
            }

            if (!frame.IsForced)
            {
                resumeAt = frame.Operation;
                resumeChain = frame.Chain + 1;
                return true;
            }
        }

        resumeAt = -1;
        resumeChain = 0;
        return false;
    }

    private bool IsPlaced(int operation) => (_placedBits[operation >> 6] & (1UL << (operation & 63))) != 0;

    private void NoteDeadEnd()
    {
        // Record dead ends only for short histories. For a long history, recording where the search got stuck would
        // take longer than the search itself.
        if (
            _operations.Length > SearchDeadEnd.MaxOperations
            || (_frames.Count <= Furthest.Depth && Furthest.Next.Count > 0)
        )
        {
            return;
        }

        List<KeyEvent> next = [];
        for (int i = _order.First; i >= 0; i = _order.After(i))
        {
            next.Add(_operations[i].Event);
        }

        IReadOnlyList<KeyEvent> placed =
            _operations.Length <= SearchDeadEnd.MaxOrder
                ? [.. _frames.Reverse().Select(frame => _operations[frame.Operation].Event)]
                : [];
        int value = _state.Value;
        KeyEvent[] awaited =
        [
            .. Enumerable
                .Range(0, _operations.Length)
                .Where(i =>
                    !IsPlaced(i)
                    && value > 0
                    && _operations[i].Requirement == RequiredKeyState.Value
                    && _operations[i].RequiredValue == value
                )
                .Select(i => _operations[i].Event)
                .Except(next),
        ];
        Furthest = new SearchDeadEnd(_frames.Count, placed, _state, next, awaited);
    }

    /// <summary>A linearized operation, and the state before it.</summary>
    private readonly record struct SearchFrame(
        int Operation,
        int Chain,
        SearchState State,
        OptionalWriteCounts Use,
        int KnownNext,
        int HighestPlaced,
        bool IsForced
    );
}

/// <summary>A dead end: an incomplete ordering of the operations that the search could not extend.</summary>
/// <param name="Depth">The number of linearized operations.</param>
/// <param name="Placed">The linearized operations, in order; empty if the history is too long to describe.</param>
/// <param name="State">The key's state after the linearized operations.</param>
/// <param name="Next">
/// The operations that could come next in real-time order. At a dead end, every possible next operation contradicts the
/// key's state.
/// </param>
/// <param name="Awaited">
/// The remaining operations that saw the key's current value, and so must come before the next write.
/// </param>
internal sealed record SearchDeadEnd(
    int Depth,
    IReadOnlyList<KeyEvent> Placed,
    SearchState State,
    IReadOnlyList<KeyEvent> Next,
    IReadOnlyList<KeyEvent> Awaited
)
{
    /// <summary>The linearized operations are listed only if the history has at most this many operations.</summary>
    public const int MaxOrder = 64;

    /// <summary>Dead ends are recorded only for histories with at most this many operations.</summary>
    public const int MaxOperations = 1000;
}

/// <summary>Limits for one search.</summary>
/// <param name="MaxSteps">Maximum steps.</param>
/// <param name="MaxMemoryBytes">Maximum bytes for the cache of visited search positions.</param>
/// <param name="IsOver">Returns whether the time is up.</param>
internal sealed record SearchLimits(long MaxSteps, long MaxMemoryBytes, Func<bool> IsOver);
