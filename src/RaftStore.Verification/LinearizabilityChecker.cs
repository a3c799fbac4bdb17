using RaftStore.Verification.Operations;
using RaftStore.Verification.Search;

namespace RaftStore.Verification;

/// <summary>
/// Decides whether a history is linearizable: some order of all operations must explain every response, with each
/// operation taking effect between its request and its response.
/// </summary>
/// <remarks>
/// <para>
/// <b>Key by key.</b> A history of single-key operations is linearizable if each key's history is linearizable (Herlihy
/// and Wing, 1990). The checker searches for a valid order of each key's operations separately
/// (<see cref="LinearizationSearch"/>). Checking key by key is not enough for range operations. Two range reads can
/// disagree about the order of two writes, even though each key's history is linearizable. The checker uses revisions
/// to detect conflicting orders across keys. Every response includes a revision, which gives the operation's position
/// in the store's total order. The checker makes two checks.
/// </para>
/// <list type="number">
/// <item>For each key, there must be an order of its operations that respects real time, explains the responses and
/// agrees with the revisions. Writes are ordered by revision. An operation whose response has revision S is ordered
/// after all writes up to S and before all later writes. A range read counts as a read of every key in the range at the
/// same revision, whether or not the response includes the key.</item>
/// <item>Across all keys, revisions must respect real time. Once a client has seen revision S, every new request must
/// return at least revision S. Every new write must create a revision above all revisions seen so far. No two
/// operations create the same revision.</item>
/// </list>
/// <para>
/// If the per-key check and the cross-key check both pass, sorting all operations by revision gives a valid order.
/// Within one revision, the write comes first, and the other operations follow in time order. The cross-key check
/// guarantees that the order by revision respects real time. The per-key check guarantees that the order by revision
/// explains each key's responses. If either check fails, no valid order of the operations agrees with the revisions in
/// the responses. A key needs no search if all its applied writes have known revisions and no deletion has an unknown
/// outcome. If a key's state is known at every revision, range reads are compared directly with that state.
/// </para>
/// <para>
/// <b>What is not checked.</b> Operations without a revision are only checked key by key. The checker may assume that a
/// write took effect even if it was never acknowledged or observed. The checker does not verify that a free revision
/// number exists for an unobserved write. The checker allows a range deletion with an unknown outcome to take effect on
/// only some of its keys. A conditional deletion with an unknown outcome is treated as unconditional if it expects a
/// revision that no known write created. A rejected historical read proves nothing. Key versions and leases are
/// ignored. Requests are ordered only by their timestamps, even if they come from the same client.
/// </para>
/// </remarks>
public static class LinearizabilityChecker
{
    /// <summary>Checks a history on the caller's thread. The history must not be modified during the check.</summary>
    /// <exception cref="ArgumentException">
    /// Two writes write the same value to one key, a put has no value, or a response is earlier than its request.
    /// </exception>
    public static CheckResult Check(IReadOnlyList<Operation> history, CheckOptions? options = null)
    {
        ArgumentNullException.ThrowIfNull(history);
        return new HistoryCheck(history, options ?? new CheckOptions()).Run();
    }
}
