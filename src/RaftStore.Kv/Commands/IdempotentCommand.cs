using System.Collections;
using RaftStore.Kv.Auth;
using RaftStore.Kv.State;
using RaftStore.Kv.Tables;

namespace RaftStore.Kv.Commands;

/// <summary>Executes another command at most once. If the same account has used this idempotency key within <see cref="RememberedMs"/>, the store returns the
/// earlier result and executes nothing. A client can therefore safely retry a write whose outcome is unknown.</summary>
/// <remarks>
/// <code>
///  0  kind 16, format 1, flags (1: a sequence number follows the key), 0
///  4  u8   characters of the key, from 1 to 64
///  5  the key, in visible ASCII
///     i64  with flag 1: the client has the results of its session's keys up to this sequence number
///     the other command
/// </code>
/// </remarks>
public readonly ref struct IdempotentCommand : ICommand<IdempotentCommand>
{
    /// <summary>The maximum length of an idempotency key.</summary>
    public const int MaxKeyLength = IdempotencyKey.MaxLength;

    /// <summary>How long a result is remembered, in milliseconds of cluster time.</summary>
    public const long RememberedMs = 10 * 60 * 1000;

    /// <summary>The longest result that is remembered, in bytes. For a longer result, the store remembers only that the command was executed.</summary>
    internal const int MaxResultBytes = 16 << 10;

    private const int HeaderBytes = 5;
    private const byte AcknowledgesFlag = 1;

    private IdempotentCommand(string key, long acknowledged, ReadOnlySpan<byte> inner)
    {
        Key = key;
        Acknowledged = acknowledged;
        Inner = inner;
    }

    static byte ICommand<IdempotentCommand>.Kind => 16;

    static int ICommand<IdempotentCommand>.Layer => 2;

    internal string Key { get; }

    /// <summary>The client no longer needs the results up to this sequence number; 0 for none.</summary>
    internal long Acknowledged { get; }

    internal ReadOnlySpan<byte> Inner { get; }

    /// <summary>True if the text is a valid idempotency key: 1 to <see cref="MaxKeyLength"/> visible ASCII characters.</summary>
    public static bool IsKey(string text) => IdempotencyKey.IsValid(text);

    /// <summary>Wraps an encoded command with an idempotency key.</summary>
    /// <param name="acknowledged">The client has received the results of all its session's writes up to this sequence number; 0 for none. The acknowledged
    /// number must be lower than the sequence number in <paramref name="key"/>.</param>
    public static ReadOnlyMemory<byte> Encode(string key, ReadOnlySpan<byte> command, long acknowledged = 0)
    {
        byte[] idempotent = [.. new byte[HeaderBytes], .. Encoding.ASCII.GetBytes(key), .. new byte[acknowledged > 0 ? sizeof(long) : 0], .. command];
        CommandLayout.WriteStart(idempotent, 16);
        idempotent[4] = (byte)key.Length;
        if (acknowledged > 0)
        {
            idempotent[2] = AcknowledgesFlag;
            BinaryPrimitives.WriteInt64LittleEndian(idempotent.AsSpan(HeaderBytes + key.Length), acknowledged);
        }

        return idempotent;
    }

    static bool ICommand<IdempotentCommand>.MayGrow(ReadOnlySpan<byte> bytes) =>
        !TryRead(bytes, out IdempotentCommand command) || KvCommand.MayGrow(command.Inner);

    static bool ICommand<IdempotentCommand>.MayBeExpensive(ReadOnlySpan<byte> bytes) =>
        TryRead(bytes, out IdempotentCommand command) && KvCommand.MayBeExpensive(command.Inner);

    static string? ICommand<IdempotentCommand>.Read(ReadOnlySpan<byte> bytes, out IdempotentCommand command) =>
        TryRead(bytes, out command) ? CommandNesting.CheckInner(bytes[0], command.Inner) : "an idempotency key is malformed";

    /// <remarks>Returning a stored result reveals the same data as executing the command, so it needs the same permissions.</remarks>
    bool ICommand<IdempotentCommand>.IsAllowed(AccountPermissions permissions, KvState? state)
        => permissions.IsAuthenticated && KvCommand.IsAllowed(Inner, permissions);

    KvResult ICommand<IdempotentCommand>.Apply(ApplyContext entry)
    {
        KvState state = entry.State;

        // The account is part of the digest, so that one account never gets another's result.
        UInt128 digest = unchecked(Hash128.Of(Inner) + (ulong)state.Account);
        long forgottenMs = state.ClusterTimeMs - RememberedMs;
        state.Results.ForgetUpTo(forgottenMs);

        // The stored result must be looked up before the session is checked. If the result has expired, the lookup evicts it and updates the session's
        // SettledUpTo.
        IdempotencyKey key = new(state.Account, Key);
        IdempotencyRecord? found = state.Results.Find(key, forgottenMs);
        bool isOpen = SessionKey.Parse(Key) is not { } ofSession || IsOpen(state, entry.Permissions, key.Account, ofSession, Acknowledged);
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

        entry.ContinueWith(Execute(entry, key, digest, Inner.ToArray()));
        return entry.Result;
    }

    /// <summary>Renews the key's session. False if the session has ended, belongs to another account, or may have discarded the key's result.</summary>
    private static bool IsOpen(KvState state, AccountPermissions permissions, long account, SessionKey key, long acknowledged)
    {
        if (state.Leases.Find(key.Session) is not { IsSingleKey: false } session || (session.Owner != 0 && session.Owner != state.Account))
        {
            return false;
        }

        if (state.MayControlLease(session.Id, permissions))
        {
            state.Leases.Renew(session, state.ClusterTimeMs);
        }

        state.Results.Settle(account, session, acknowledged);
        return key.Sequence > state.Leases.Find(key.Session)!.SettledUpTo;
    }

    private static IEnumerator Execute(ApplyContext entry, IdempotencyKey key, UInt128 digest, byte[] command)
    {
        entry.Result = CommandRegistry.Find(command)!.Apply(command, entry);

        // Yield, so that the inner command finishes before its result is stored.
        yield return null;
        if (!MayPassLater(entry.Result.Status))
        {
            // Long results would soon fill the idempotency table. A failed condition holds no value, and is kept whole even if its key is long.
            KvResult kept = entry.Result.Status == KvStatus.ConditionFailed ? entry.Result : entry.Result.LimitTo(MaxResultBytes);
            entry.State.Results.Add(new IdempotencyRecord(key, digest, entry.State.AppliedIndex, entry.State.ClusterTimeMs, kept));
        }
    }

    /// <summary>True for quota and permission errors. Quota and permission errors are not stored in the idempotency table, so the client can retry with the
    /// same key once the cause is fixed.</summary>
    private static bool MayPassLater(KvStatus status)
        => status is KvStatus.QuotaReached or KvStatus.PrefixQuotaReached or KvStatus.TooManyLeases or KvStatus.Forbidden or KvStatus.Unauthenticated;

    private static bool TryRead(ReadOnlySpan<byte> bytes, out IdempotentCommand command)
    {
        command = default;
        bool acknowledges = bytes.Length > HeaderBytes && bytes[2] == AcknowledgesFlag;
        int numberBytes = acknowledges ? sizeof(long) : 0;
        if (bytes.Length < HeaderBytes || bytes[2] > AcknowledgesFlag || bytes[3] != 0 || bytes.Length - HeaderBytes - numberBytes < bytes[4])
        {
            return false;
        }

        string key = Encoding.Latin1.GetString(bytes.Slice(HeaderBytes, bytes[4]));
        ReadOnlySpan<byte> rest = bytes[(HeaderBytes + bytes[4])..];
        long acknowledged = acknowledges ? BinaryPrimitives.ReadInt64LittleEndian(rest) : 0;
        command = new IdempotentCommand(key, acknowledged, rest[numberBytes..]);
        return IsKey(key) && (!acknowledges || (acknowledged > 0 && acknowledged < SessionKey.Parse(key)?.Sequence));
    }
}
