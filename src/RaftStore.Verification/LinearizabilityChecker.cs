using RaftStore.Verification.Operations;
using RaftStore.Verification.Search;

namespace RaftStore.Verification;

/// <summary>Decides whether a history is linearizable: some order of all operations must explain every response, with each operation taking effect between its
/// request and its response.</summary>
/// <remarks>
/// <para><b>Key by key.</b> A history of single-key operations is linearizable if each key's history is linearizable (Herlihy and Wing, 1990). The checker
/// therefore searches each key's history separately (<see cref="LinearizationSearch"/>). Checking key by key is not enough for range operations. Two range
/// reads may be valid for every single key, and still see two writes in opposite orders. The checker uses revisions to detect conflicting orders across keys.
/// Every response includes a revision, which gives the operation's position in the store's total order. The checker verifies two things:</para>
/// <list type="number">
/// <item>For each key, some order respects real time, explains the responses and agrees with the revisions. Writes are ordered by revision, and a response at
/// revision S comes after all writes up to S and before all later writes. A range read at S counts as a read at S of every key in its bounds, whether or not
/// the response includes the key.</item>
/// <item>Across all keys, revisions respect real time: a request sent after a response at revision S gets at least S. A write sent after a response at revision
/// S gets a revision above S. No two operations create the same revision.</item>
/// </list>
/// <para>If both checks pass, a valid order exists: sort all operations by revision, and at equal revisions put the write first and order the rest by time.
/// Check 2 guarantees that the sorted order respects real time. Check 1 guarantees that the sorted order explains each key's responses. If either check fails,
/// no order agrees with the revisions in the responses. A key needs no search if all its applied writes have known revisions and no deletion has an unknown
/// outcome. Range reads are compared directly with the known states of the keys that need no search.</para>
/// <para><b>What is not checked.</b> Operations without a revision are only checked key by key. If a write has an unknown outcome and no client saw its value,
/// the checker does not verify that a free revision exists for that write. The checker allows a range deletion with an unknown outcome to take effect on only
/// some of its keys. If a deletion has an unknown outcome and expects a revision that no known write created, the checker ignores the deletion's condition. A
/// rejected historical read proves nothing. Key versions and leases are ignored. A client's own requests are ordered only by their times.</para>
/// </remarks>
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
