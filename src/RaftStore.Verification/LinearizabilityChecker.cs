using RaftStore.Verification.Operations;
using RaftStore.Verification.Search;

namespace RaftStore.Verification;

/// <summary>Decides whether a history is linearizable: some order of all operations must explain every response, with each operation taking effect between its
/// request and its response.</summary>
/// <remarks>
/// <para> <b>Key by key.</b> A history of operations on single keys is linearizable if the history of each key is (Herlihy and Wing, 1990), so each key is
/// searched separately (<see cref="LinearizationSearch"/>). This does not hold for ranges: two range reads may each be valid for every key and still see two
/// writes in opposite orders. The store's revisions close this gap. Every response includes a revision, which is its position in the store's total order. So
/// the checker verifies two things: </para>
/// <list type="number">
/// <item>For each key, some order respects real time, explains the responses and agrees with the revisions. Writes are ordered by revision, and a response at
/// revision S comes after all writes up to S and before all later writes. A range read at S counts as a read at S of every key in its bounds, whether or not
/// the response includes the key.</item>
/// <item>Across all keys, a request sent after a response has at least that response's revision, or a higher revision if it is a write. No two operations
/// create the same revision.</item> </list>
/// <para> Now sort all operations by revision. At equal revisions, put the write first and order the rest by time. This order explains the whole history: it
/// respects real time by (2), and each key goes through the states found in (1). If either check fails, no order agrees with the revisions in the responses. A
/// key needs no search for its state at S if all its applied writes have known revisions and none of its deletions has an unknown outcome. Ranges are then
/// compared with that state directly. </para>
/// <para> <b>What is not checked.</b> Operations without a revision are only checked key by key. An unobserved write with an unknown outcome is linearized
/// without checking that an unused revision exists at that point. A range deletion with an unknown outcome may take effect on only some of its keys. A
/// conditional deletion with an unknown outcome counts as unconditional if no known write created the revision in its condition. A rejected historical read
/// proves nothing. Key versions and leases are ignored. A client's own requests are ordered only by their times. </para> </remarks>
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
