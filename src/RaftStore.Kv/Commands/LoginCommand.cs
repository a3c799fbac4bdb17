using RaftStore.Kv.Auth;
using RaftStore.Kv.State;
using RaftStore.Kv.Tables;

namespace RaftStore.Kv.Commands;

/// <summary>
/// Records a login. A node checks the password, then proposes this command under the cluster's own account.
/// </summary>
/// <param name="Login">The login.</param>
/// <param name="NowMs">
/// The current time, in milliseconds since 1970. The command removes logins that have expired by this time.
/// </param>
/// <remarks>
/// <code>
///  0  kind 18, format 1, flags 0, 0
///  4  u32  how many numbers follow
///  8  i64  lower and upper half of the token's hash
/// 24  i64  the user's number
/// 32  i64  the revision of the password
/// 40  i64  when the login ends
/// 48  i64  the time; 0 only extends a login that has not ended
/// </code>
/// </remarks>
public readonly record struct LoginCommand(LoginSession Login, long NowMs) : ICommand<LoginCommand>, IKvCommand
{
    /// <summary>
    /// Maximum number of expired logins that one command removes. Removing this many takes a few milliseconds.
    /// </summary>
    private const int MaxRemovals = 1000;

    /// <summary>
    /// Beyond <see cref="LoginTable.GuaranteedCount"/> for each user, all logins together may take the quota divided by
    /// this.
    /// </summary>
    private const int QuotaDivisor = 8;

    /// <inheritdoc/>
    public static byte Kind => 18;

    /// <summary>Sets a login's expiry, unless it has ended. <see cref="Credential.EndedMs"/> logs it out.</summary>
    public static LoginCommand Extend(LoginSession login) => new(login, NowMs: 0);

    /// <inheritdoc/>
    public ReadOnlyMemory<byte> Encode() =>
        CommandLayout.EncodeNumbers(
            Kind,
            unchecked((long)(ulong)Login.Hash),
            unchecked((long)(ulong)(Login.Hash >> 64)),
            Login.Account,
            Login.SecretRevision,
            Login.ExpiresMs,
            NowMs
        );

    /// <inheritdoc/>
    public static bool MayGrow(ReadOnlySpan<byte> bytes) => false;

    /// <inheritdoc/>
    public static string? Read(ReadOnlySpan<byte> bytes, out LoginCommand command)
    {
        command = default;
        if (CommandLayout.CheckNumbers(bytes, count: 6) is { } error)
        {
            return error;
        }

        UInt128 hash = new(
            upper: unchecked((ulong)CommandLayout.NumberAt(bytes, 1)),
            lower: unchecked((ulong)CommandLayout.NumberAt(bytes, 0))
        );
        LoginSession login = new(
            hash,
            Account: CommandLayout.NumberAt(bytes, 2),
            SecretRevision: CommandLayout.NumberAt(bytes, 3),
            ExpiresMs: CommandLayout.NumberAt(bytes, 4)
        );
        command = new LoginCommand(login, NowMs: CommandLayout.NumberAt(bytes, 5));
        return login.IsValid && command.NowMs >= 0 ? null : "a login has numbers that no login can have";
    }

    /// <remarks>
    /// Always false. Only the cluster's own account may send this command, and permission checks are skipped for that
    /// account.
    /// </remarks>
    bool ICommand<LoginCommand>.IsAllowed(AccountPermissions permissions, KvState? state) => false;

    KvResult ICommand<LoginCommand>.Apply(ApplyContext entry)
    {
        // A full store still accepts logins, so that an operator can free space.
        KvState state = entry.State;
        LoginTable logins = state.Tables.Get<LoginTable>();

        // NowMs is 0 for an extension. A follower that lags may ask to extend a login that the cluster has already
        // refused.
        if (NowMs > 0 || logins.ExpiryOf(Login.Hash) > state.Attribution.TimeMs)
        {
            logins.RemoveExpired(NowMs, MaxRemovals);

            // An extension replaces the login's record, and so needs no room for another.
            long previousAccount = logins.Remove(Login.Hash);
            bool isNew = previousAccount != Login.Account;
            int own = logins.CountOf(Login.Account);
            if (isNew && own >= LoginTable.GuaranteedCount && !HasCapacity(state, logins, own))
            {
                logins.Evict(Login.Account);
            }

            logins.Add(Login with { UsedIndex = state.AppliedIndex });
            if (Login.ExpiresMs == Credential.EndedMs)
            {
                state.Auth.Republish();
            }
        }

        return entry.Unchanged(KvStatus.Done);
    }

    /// <summary>
    /// True if a user may have one more login. A user may take half of the logins' share that the other users leave
    /// free.
    /// </summary>
    private static bool HasCapacity(KvState state, LoginTable logins, long own)
    {
        long quotaBytes = state.Limits.EffectiveQuotaBytes;
        return own * LoginsView.StoredBytesEach < (quotaBytes / QuotaDivisor) - logins.StoredBytes
            && state.LiveBytes + LoginsView.StoredBytesEach <= quotaBytes;
    }
}
