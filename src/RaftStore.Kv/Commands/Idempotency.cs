using System.Collections;
using RaftStore.Kv.Auth;
using RaftStore.Kv.State;
using RaftStore.Kv.Tables;

namespace RaftStore.Kv.Commands;

/// <summary>
/// Executes a command at most once. If the same account has used its idempotency key within <see cref="RememberedMs"/>,
/// the store returns the earlier result and executes nothing. A client can therefore safely retry a write whose outcome
/// is unknown.
/// </summary>
/// <remarks>
/// A key may belong to a <i>session</i>: a lease under which the client numbers its writes (<see cref="SessionKey"/>).
/// A late retry in a session is refused even after its result has been discarded.
/// </remarks>
public static class Idempotency
{
    /// <summary>The maximum length of an idempotency key.</summary>
    public const int MaxKeyLength = IdempotencyKey.MaxLength;

    /// <summary>How long a result is remembered, in milliseconds of cluster time.</summary>
    public const long RememberedMs = 10 * 60 * 1000;

    /// <summary>
    /// The longest result that is remembered, in bytes. For a longer result, the store remembers only that the command
    /// was executed.
    /// </summary>
    internal const int MaxResultBytes = 16 << 10;

    /// <summary>
    /// True if the text is a valid idempotency key: 1 to <see cref="MaxKeyLength"/> visible ASCII characters.
    /// </summary>
    public static bool IsKey(string text) => IdempotencyKey.IsValid(text);

    /// <summary>True if a command may carry this key and this acknowledged sequence number.</summary>
    internal static bool IsValid(string key, long acknowledged) =>
        IsKey(key)
        && (
            acknowledged == 0
            || (acknowledged > 0 && SessionKey.Parse(key) is { } ofSession && acknowledged < ofSession.Sequence)
        );

    /// <summary>
    /// Returns the remembered result of a key, or else executes the command and remembers its result.
    /// </summary>
    /// <param name="acknowledged">
    /// The client no longer needs its session's results up to this sequence number; 0 for none.
    /// </param>
    /// <param name="request">A hash of the request, which a retry must repeat exactly.</param>
    internal static KvResult ApplyOnce(
        ApplyContext entry,
        string onceKey,
        long acknowledged,
        UInt128 request,
        Func<KvResult> execute
    )
    {
        KvState state = entry.State;

        // The account is part of the digest, so that one account never gets another's result.
        UInt128 digest = unchecked(request + (ulong)state.Account);
        long forgottenMs = state.ClusterTimeMs - RememberedMs;
        state.Results.ForgetUpTo(forgottenMs);

        // The stored result must be looked up before the session is checked. If the result has expired, the lookup
        // evicts it and updates the session's SettledUpTo.
        IdempotencyKey key = new(state.Account, onceKey);
        IdempotencyRecord? found = state.Results.Find(key, forgottenMs);

        // A retry renews its session too. A remembered result is returned even if the session has ended.
        bool isOpen = true;
        if (SessionKey.Parse(onceKey) is { } ofSession)
        {
            isOpen = TryRenewSession(state, entry.Permissions, key.Account, ofSession, acknowledged);
        }

        if (found is { } known)
        {
            return known.Digest == digest ? known.ToResult() : entry.Unchanged(KvStatus.KeyReused);
        }

        if (!isOpen)
        {
            return entry.Unchanged(KvStatus.SessionExpired);
        }

        if (state.Results.IsFullFor(key.Account, state.Limits.EffectiveQuotaBytes))
        {
            return entry.Unchanged(KvStatus.TooManyKeys);
        }

        // Execute runs later, and replaces the result that is returned here.
        entry.ContinueWith(Execute(entry, key, digest, execute));
        return entry.Result;
    }

    /// <summary>
    /// Renews the key's session, and discards its acknowledged results. False if the session has ended, belongs to
    /// another account, or may have discarded the key's result.
    /// </summary>
    private static bool TryRenewSession(
        KvState state,
        AccountPermissions permissions,
        long account,
        SessionKey key,
        long acknowledged
    )
    {
        if (
            state.Leases.Find(key.Session) is not { IsSingleKey: false } session
            || (session.Owner != 0 && session.Owner != state.Account)
        )
        {
            return false;
        }

        if (state.MayControlLease(session.Id, permissions))
        {
            state.Leases.Renew(session, state.ClusterTimeMs);
        }

        state.Results.Settle(account, session, acknowledged);

        // Look the session up again, because Settle may have replaced it.
        return key.Sequence > state.Leases.Find(key.Session)!.SettledUpTo;
    }

    private static IEnumerator Execute(ApplyContext entry, IdempotencyKey key, UInt128 digest, Func<KvResult> execute)
    {
        entry.Result = execute();

        // Yield, so that the inner command finishes before its result is stored.
        yield return null;
        if (!MayPassLater(entry.Result.Status))
        {
            // Long results would soon fill the idempotency table. A failed condition holds no value, and is kept whole
            // even if its key is long.
            KvResult kept =
                entry.Result.Status == KvStatus.ConditionFailed ? entry.Result : entry.Result.LimitTo(MaxResultBytes);
            entry.State.Results.Add(
                new IdempotencyRecord(key, digest, entry.State.AppliedIndex, entry.State.ClusterTimeMs, kept)
            );
        }
    }

    /// <summary>
    /// True for errors of limits and permissions, and for a damaged value. They are not stored in the idempotency
    /// table, so the client can retry with the same key once the cause is fixed.
    /// </summary>
    private static bool MayPassLater(KvStatus status) =>
        status
            is KvStatus.QuotaReached
                or KvStatus.PrefixQuotaReached
                or KvStatus.TooManyLeases
                or KvStatus.LeaseFull
                or KvStatus.DamagedValue
                or KvStatus.TooCostly
                or KvStatus.Forbidden
                or KvStatus.Unauthenticated;
}
