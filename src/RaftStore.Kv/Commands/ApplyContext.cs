using System.Collections;
using System.Numerics;
using RaftStore.Kv.Auth;
using RaftStore.Kv.Locks;
using RaftStore.Kv.Mvcc;
using RaftStore.Kv.State;
using RaftStore.Kv.Tables;

namespace RaftStore.Kv.Commands;

/// <summary>
/// The entry being applied: the state it changes, the work it still has to do, and the result for its proposer.
/// </summary>
internal sealed class ApplyContext(KvState state)
{
    /// <summary>
    /// The largest buffer that <see cref="Keep"/> reuses. It fits a transaction of the default size limit, and a larger
    /// one does not hold memory for good.
    /// </summary>
    private const int MaxReusedBytes = 2 << 20;

    /// <summary>The deferred work, the innermost on top; see <see cref="ContinueWith"/>.</summary>
    private readonly Stack<IEnumerator> _rest = new();

    /// <summary>The hashes from <see cref="TryDecode"/>, in the order of the puts.</summary>
    private readonly Queue<UInt128> _contentHashes = new();

    /// <summary>The buffer that <see cref="Keep"/> reuses.</summary>
    private byte[] _kept = [];

    /// <summary>The replicated state. Commands change the state only through this property.</summary>
    internal KvState State => state;

    /// <summary>The entry's cost so far. A command must pay for all its work before its first change.</summary>
    internal CostMeter Meter { get; } = new();

    /// <summary>True while an entry is being applied.</summary>
    internal bool IsOpen { get; private set; }

    /// <summary>
    /// The result for the proposer. The result is not final until the entry's remaining work is done.
    /// </summary>
    internal KvResult Result { get; set; }

    /// <summary>
    /// True once a transaction has checked the quotas, the cost and the compressed values of all its operations, which
    /// then skip their own checks. A second check could fail halfway through the transaction, because the transaction's
    /// deletes add tombstones.
    /// </summary>
    internal bool HasCheckedOperations { get; set; }

    /// <summary>The remaining budget for returning range items inline in the result.</summary>
    internal ResultSizeBudget Inline { get; set; }

    /// <summary>
    /// A hint for the next put: the B+tree leaf in which its key probably belongs. A wrong hint is harmless, and only
    /// makes the key lookup slower.
    /// </summary>
    internal IndexNode? LikelyLeaf { get; set; }

    /// <summary>The permissions of the entry's caller.</summary>
    internal AccountPermissions Permissions { get; private set; } = AccountPermissions.All;

    internal void SetCaller(in Credential credential)
    {
        state.Account = credential.Account;
        state.Attribute(credential.Account);

        // The node that has proposed the entry may not have heard of a logout.
        bool hasEnded =
            credential.Login != 0 && state.Tables.Get<LoginTable>().ExpiryOf(credential.Login) <= Credential.EndedMs;
        Permissions = state.Auth.Current.PermissionsOf(hasEnded ? default : credential, state.Attribution.TimeMs);
    }

    /// <summary>Resets this object for a new entry.</summary>
    internal void Begin(long index, long clusterTimeMs)
    {
        state.BeginEntry(index, clusterTimeMs);
        IsOpen = true;
        HasCheckedOperations = false;
        _contentHashes.Clear();
        Inline = ResultSizeBudget.Default;
        Meter.Reset(state.Limits.MaxRequestCost);

        // The caller is anonymous until the entry names a credential.
        SetCaller(default);
        Result = Unchanged(KvStatus.Done);
    }

    /// <summary>Ends the entry.</summary>
    /// <returns>The result for the proposer.</returns>
    internal KvResult End()
    {
        IsOpen = false;
        return Meter.Report(Result);
    }

    /// <summary>Builds the result of a command that did not create a revision.</summary>
    /// <param name="held">
    /// The item that failed the condition, if any. The result omits the item's value, because a client is never sent
    /// the value when a condition fails.
    /// </param>
    internal KvResult Unchanged(KvStatus status, KeyVersion? held = null) =>
        new(status, state.Revision, Previous: held?.AsSpan().WithoutValue().ToItem());

    /// <summary>Builds the result of a command that is refused because of who holds a lock.</summary>
    /// <param name="holder">
    /// Null if the lock is free. The result's item has the owner as its value, because the caller may not be allowed to
    /// read the key.
    /// </param>
    internal KvResult Refused(KvStatus status, LockClaim? holder)
    {
        if (holder is null)
        {
            return Unchanged(status);
        }

        byte[] owner = Encoding.UTF8.GetBytes(holder.Owner ?? "");
        return Unchanged(status) with
        {
            Previous = new StoredItem(holder.Key, owner, holder.Token, holder.ModRevision, Version: 1, holder.Lease),
        };
    }

    /// <summary>
    /// Reads a range as it is now, or as it was at the query's revision; see <see cref="ResultSizeBudget.Read"/>.
    /// </summary>
    internal KvResult Read(in RangeQuery query)
    {
        if (
            query.Revision != 0
            && state.Past.Of(query.Range, query.Revision, isShared: true) != RevisionAvailability.Readable
        )
        {
            return Unchanged(query.Revision > state.Revision ? KvStatus.FutureRevision : KvStatus.AlreadyCompacted);
        }

        // The budget is a struct that the read changes, so it has to be stored back.
        ResultSizeBudget budget = Inline;
        KvResult result = budget.Read(
            state.Versions,
            query,
            state.Versions.CountLive(query.Range),
            ChangeId.Latest,
            state.LastChange
        );
        Inline = budget;
        return result;
    }

    /// <summary>
    /// Checks that the value of a put decodes, before the entry changes anything. Its hash is kept for
    /// <see cref="TakeHash"/>, so that a block is decoded only once.
    /// </summary>
    internal bool TryDecode(ReadOnlySpan<byte> key, StoredValue value)
    {
        if (!value.IsCompressed)
        {
            return true;
        }

        state.DecodedBytes += value.Length;
        if (value.HashWithKey(key) is not { } hash)
        {
            return false;
        }

        _contentHashes.Enqueue(hash);
        return true;
    }

    /// <summary>The hash of the next put's key and value; null if the value is not compressed.</summary>
    internal UInt128? TakeHash(StoredValue value) => value.IsCompressed ? _contentHashes.Dequeue() : null;

    /// <summary>
    /// Copies a command for work that outlasts its span. The copy is valid until the next call, so no result may refer
    /// to it. The command may itself be the previous copy.
    /// </summary>
    internal ReadOnlyMemory<byte> Keep(ReadOnlySpan<byte> command)
    {
        if (command.Length > MaxReusedBytes)
        {
            return command.ToArray();
        }

        if (_kept.Length < command.Length)
        {
            _kept = new byte[BitOperations.RoundUpToPowerOf2((uint)command.Length)];
        }

        command.CopyTo(_kept);
        return _kept.AsMemory(0, command.Length);
    }

    /// <summary>
    /// Defers the rest of a long command to later calls of <see cref="Continue"/>, so that the apply thread can do
    /// other work in between. Readers never see a partly applied command.
    /// </summary>
    /// <param name="rest">
    /// The remaining work. The enumerator must yield after each version that it changes. Calls can be nested: work that
    /// the enumerator itself passes to <c>ContinueWith</c> starts at the enumerator's next yield.
    /// </param>
    internal void ContinueWith(IEnumerator rest) => _rest.Push(rest);

    /// <summary>Continues with the remaining work.</summary>
    /// <param name="maxVersions">
    /// Maximum number of versions to change. On return, this argument has been reduced by the amount of work done.
    /// </param>
    /// <returns>True if no work is left.</returns>
    internal bool Continue(ref int maxVersions)
    {
        while (_rest.TryPeek(out IEnumerator? rest))
        {
            if (maxVersions == 0)
            {
                return false;
            }

            maxVersions--;
            if (!rest.MoveNext())
            {
                IEnumerator innermost = _rest.Pop();
                KvInvariant.Check(innermost == rest, "a command ended with work left to do");
            }
        }

        return true;
    }
}
