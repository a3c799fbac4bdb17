using RaftStore.Verification.Operations;
using RaftStore.Verification.Search;

namespace RaftStore.Verification;

/// <summary>Decides whether a single order of all operations explains every response, if each takes effect at a moment between its request and its
/// response.</summary>
/// <remarks>
/// <para> <b>Key by key.</b> A history of operations on single keys is linearizable if the history of each key is (Herlihy and Wing, 1990), so each key is
/// searched separately (<see cref="LinearizationSearch"/>). Ranges cover many keys, and for them this is not true: two ranges may each be right for every key
/// and still see two writes in opposite orders. The store's revisions close this gap. Every response names a revision, which is a position in the single order
/// that the store claims. So the checker verifies </para>
/// <list type="number">
/// <item>for each key, that an order respects time, explains the responses and agrees with the revisions: writes are ordered by revision, and a response at
/// revision S comes after all writes up to S and before all later ones. A range answered at S counts as a read at S of every key of the history within its
/// bounds, whether it shows the key or not;</item>
/// <item>across all keys, that a request sent after a response has no lower revision than that response, that a write has a higher revision, and that no two
/// operations created the same revision.</item> </list>
/// <para> Then sorting all operations by revision, with the write first at equal revisions and the rest by time, gives one order that explains the whole
/// history: it respects time by (2), and each key goes through the states found in (1). If either check fails, no order agrees with the revisions in the
/// responses. If all effective writes of a key have known revisions, and no deletion of it has an unknown outcome, its state at S is known without a search,
/// and ranges are compared with that state instead. </para>
/// <para> <b>What is not checked.</b> Operations without a revision are only checked key by key. A write with an unknown outcome that nobody saw is linearized
/// without checking that an unused revision exists at that point. A range deletion with an unknown outcome may take effect on only some of its keys. A deletion
/// with an unknown outcome, conditional on a revision that no known write created, may take effect whatever the key holds. A refused read of the past proves
/// nothing. Versions of keys, leases, and the order of a client's own requests beyond their times are ignored. </para> </remarks>
public static class LinearizabilityChecker
{
    /// <summary>Checks a history on the caller's thread. The history must not change in the meantime.</summary>
    /// <exception cref="ArgumentException">Two writes write the same value to one key, a put has no value, or a response is earlier than its
    /// request.</exception>
    public static CheckResult Check(IReadOnlyList<Operation> history, CheckOptions? options = null)
    {
        ArgumentNullException.ThrowIfNull(history);
        return new HistoryCheck(history, options ?? new CheckOptions()).Run();
    }
}
