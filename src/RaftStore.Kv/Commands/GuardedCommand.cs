using System.Text.Unicode;
using RaftStore.Kv.Auth;
using RaftStore.Kv.Locks;
using RaftStore.Kv.State;

namespace RaftStore.Kv.Commands;

/// <summary>
/// A client's command with a header that holds its credential, its message, its idempotency key and its fence. Each is
/// optional. A fence names a lock and a fencing token: the command runs only while that token holds the lock. The
/// credential and its permissions are checked when the entry is applied.
/// </summary>
/// <remarks>
/// <code>
///  0  kind 15, format 1, flags (bit 0: a credential follows, 1: an idempotency key, 2: a fence,
///     3: the credential is a JWT, 4: it is a login, 5: a message), 0
///  4  the credential:       i64 the account's number, i64 the secret's revision, i64 the expiry; for a JWT,
///                           then i64 its key and i64 its rule; for a login, then u128 its token's hash
///     the message:          i64 zero, u16 bytes of the message, the message as UTF-8
///     the idempotency key:  i64 the acknowledged sequence number, u16 bytes of the key, the key in visible ASCII
///     the fence:            i64 the token, u16 bytes of the lock's name, the name as UTF-8
///     the command
/// </code>
/// </remarks>
public readonly ref struct GuardedCommand : ICommand<GuardedCommand>
{
    private const byte CredentialFlag = 1;
    private const byte OnceFlag = 2;
    private const byte FenceFlag = 4;
    private const byte JwtFlag = 8;
    private const byte LoginFlag = 16;
    private const byte MessageFlag = 32;
    private const int CredentialBytes = 3 * sizeof(long);
    private const int JwtBytes = 2 * sizeof(long);
    private const int LoginBytes = 16;

    /// <summary>The number and the length that come before the text of an idempotency key or a fence.</summary>
    private const int FieldBytes = sizeof(long) + sizeof(ushort);

    /// <inheritdoc/>
    public static byte Kind => 15;

    /// <summary>The caller's credential; the default if the caller is anonymous.</summary>
    internal Credential Credential { get; private init; }

    /// <summary>Null if there is no message, idempotency key or fence.</summary>
    internal WriteGuard? Guard { get; private init; }

    internal ReadOnlySpan<byte> Inner { get; private init; }

    /// <summary>The encoded fence; empty if there is none. A retry must repeat the fence and the command.</summary>
    private ReadOnlySpan<byte> Fence { get; init; }

    /// <summary>
    /// Puts the header in front of an encoded command. If there is nothing to put into it, returns the command itself.
    /// </summary>
    /// <param name="credential">The caller's credential; the default for none.</param>
    public static ReadOnlyMemory<byte> Encode(
        in Credential credential,
        ReadOnlyMemory<byte> command,
        WriteGuard? guard = null
    )
    {
        int flags = 0;
        int credentialBytes = 0;
        if (credential.Account != 0)
        {
            flags |= CredentialFlag;
            credentialBytes += CredentialBytes;
        }

        if (credential.IssuerKey != 0)
        {
            flags |= JwtFlag;
            credentialBytes += JwtBytes;
        }

        if (credential.Login != 0)
        {
            flags |= LoginFlag;
            credentialBytes += LoginBytes;
        }

        if (guard?.OnceKey is not null)
        {
            flags |= OnceFlag;
        }

        if (guard?.Lock is not null)
        {
            flags |= FenceFlag;
        }

        if (guard?.Message is not null)
        {
            flags |= MessageFlag;
        }

        if (flags == 0)
        {
            return command;
        }

        int headerBytes =
            CommandLayout.StartBytes
            + credentialBytes
            + BytesOf(guard?.Message)
            + BytesOf(guard?.OnceKey)
            + BytesOf(guard?.Lock);
        byte[] guarded = GC.AllocateUninitializedArray<byte>(headerBytes + command.Length);
        CommandLayout.WriteStart(guarded, Kind, (byte)flags);
        Span<byte> rest = guarded.AsSpan(CommandLayout.StartBytes);
        if (credential.Account != 0)
        {
            rest.WriteFields(credential.Account, credential.SecretRevision, credential.ExpiresMs);
            rest = rest[CredentialBytes..];
        }

        if (credential.IssuerKey != 0)
        {
            rest.WriteFields(credential.IssuerKey, credential.IssuerRule);
            rest = rest[JwtBytes..];
        }

        if (credential.Login != 0)
        {
            BinaryPrimitives.WriteUInt128LittleEndian(rest, credential.Login);
            rest = rest[LoginBytes..];
        }

        if (guard is not null)
        {
            rest = WriteField(rest, number: 0, guard.Message);
            rest = WriteField(rest, guard.Acknowledged, guard.OnceKey);
            rest = WriteField(rest, guard.Token, guard.Lock);
        }

        command.Span.CopyTo(rest);
        return guarded;
    }

    /// <inheritdoc/>
    public static bool MayGrow(ReadOnlySpan<byte> bytes) =>
        !TryRead(bytes, out GuardedCommand command) || KvCommand.MayGrow(command.Inner);

    /// <inheritdoc/>
    public static bool MayBeExpensive(ReadOnlySpan<byte> bytes) =>
        TryRead(bytes, out GuardedCommand command) && KvCommand.MayBeExpensive(command.Inner);

    /// <inheritdoc/>
    public static long UncompressedLength(ReadOnlySpan<byte> bytes)
    {
        _ = TryRead(bytes, out GuardedCommand command);
        return bytes.Length - command.Inner.Length + KvCommand.UncompressedLength(command.Inner);
    }

    /// <inheritdoc/>
    public static string? Read(ReadOnlySpan<byte> bytes, out GuardedCommand command)
    {
        if (!TryRead(bytes, out command))
        {
            return "a command has a malformed credential, message, idempotency key or fence";
        }

        return command.Inner.StartsWith(Kind) ? "a command has two headers" : KvCommand.CheckRequest(command.Inner);
    }

    /// <remarks>
    /// A state is passed only when the entry is applied. The caller is not known until <c>Apply</c> has read the
    /// credential, so <c>Apply</c> checks the permissions itself.
    /// </remarks>
    bool ICommand<GuardedCommand>.IsAllowed(AccountPermissions permissions, KvState? state) =>
        state is not null || IsAllowed(permissions);

    KvResult ICommand<GuardedCommand>.Apply(ApplyContext entry)
    {
        entry.SetCaller(Credential);
        if (Guard is null)
        {
            return CommandRegistry.Find(Inner)!.Apply(Inner, entry);
        }

        // A remembered result reveals the same data as executing the command, so the permissions are checked first.
        if (!IsAllowed(entry.Permissions))
        {
            return entry.Unchanged(entry.Permissions.IsAuthenticated ? KvStatus.Forbidden : KvStatus.Unauthenticated);
        }

        if (Guard.OnceKey is null)
        {
            return ApplyFenced(entry, Guard, Inner);
        }

        // A lambda cannot capture the members of a ref struct.
        WriteGuard guard = Guard;
        ReadOnlyMemory<byte> inner = entry.Keep(Inner);
        UInt128 request = Hash128.Combine(Hash128.Of(Fence), KvCommand.Digest(Inner));

        // The digest has decoded the command's blocks, even if it is now refused.
        entry.State.DecodedBytes += KvCommand.UncompressedLength(Inner) - Inner.Length;
        return Idempotency.ApplyOnce(entry, Guard.OnceKey, Guard.Acknowledged, request, () =>
            ApplyFenced(entry, guard, inner.Span)
        );
    }

    private static KvResult ApplyFenced(ApplyContext entry, WriteGuard guard, ReadOnlySpan<byte> command)
    {
        if (guard.Lock is not null)
        {
            LockClaim? holder = entry.State.Locks.Holder(Encoding.UTF8.GetBytes(guard.Lock));
            if (holder?.Token != guard.Token)
            {
                return entry.Refused(KvStatus.FenceFailed, holder);
            }
        }

        // A deletion frees more than its note takes, once history has dropped it.
        ChangeNote? note = guard.Message is null ? null : new(guard.Message);
        if (note is not null && KvCommand.MayGrow(command) && !entry.State.HasCapacityFor(note.ChargedBytes))
        {
            return entry.Unchanged(KvStatus.QuotaReached);
        }

        entry.State.Note = note;
        return CommandRegistry.Find(command)!.Apply(command, entry);
    }

    private static int BytesOf(string? text) => text is null ? 0 : FieldBytes + Encoding.UTF8.GetByteCount(text);

    /// <returns>The rest of the target.</returns>
    private static Span<byte> WriteField(Span<byte> target, long number, string? text)
    {
        if (text is null)
        {
            return target;
        }

        int textBytes = Encoding.UTF8.GetBytes(text, target[FieldBytes..]);
        BinaryPrimitives.WriteInt64LittleEndian(target, number);
        BinaryPrimitives.WriteUInt16LittleEndian(target[sizeof(long)..], (ushort)textBytes);
        return target[(FieldBytes + textBytes)..];
    }

    private static bool TryRead(ReadOnlySpan<byte> bytes, out GuardedCommand command)
    {
        command = default;

        // After the kind and the format: at least one flag, all of them known, and no condition.
        if (
            bytes
            is not [_, _, > 0 and <= (CredentialFlag | OnceFlag | FenceFlag | JwtFlag | LoginFlag | MessageFlag), 0, ..]
        )
        {
            return false;
        }

        ReadOnlySpan<byte> rest = bytes[CommandLayout.StartBytes..];
        Credential credential = default;
        if ((bytes[2] & CredentialFlag) != 0 && !TryReadCredential(ref rest, out credential))
        {
            return false;
        }

        if ((bytes[2] & JwtFlag) != 0 && !TryReadJwt(ref rest, ref credential))
        {
            return false;
        }

        if ((bytes[2] & LoginFlag) != 0)
        {
            if (!BinaryPrimitives.TryReadUInt128LittleEndian(rest, out UInt128 login))
            {
                return false;
            }

            credential = credential with { Login = login };
            rest = rest[LoginBytes..];
        }

        string? message = null;
        if (
            (bytes[2] & MessageFlag) != 0
            && !(
                TryReadField(ref rest, out long zero, out message)
                && zero == 0
                && Encoding.UTF8.GetByteCount(message) is > 0 and <= ChangeNote.MaxMessageBytes
            )
        )
        {
            return false;
        }

        long acknowledged = 0;
        string? key = null;
        if (
            (bytes[2] & OnceFlag) != 0
            && !(TryReadField(ref rest, out acknowledged, out key) && Idempotency.IsValid(key, acknowledged))
        )
        {
            return false;
        }

        ReadOnlySpan<byte> fenceAndCommand = rest;
        long token = 0;
        string? name = null;
        if (
            (bytes[2] & FenceFlag) != 0
            && !(TryReadField(ref rest, out token, out name) && token > 0 && LockClaim.IsName(name))
        )
        {
            return false;
        }

        WriteGuard? guard = (key ?? name ?? message) is null
            ? null
            : new WriteGuard(key, acknowledged, name, token, message);
        command = new GuardedCommand
        {
            Credential = credential,
            Guard = guard,
            Fence = fenceAndCommand[..^rest.Length],
            Inner = rest,
        };
        return true;
    }

    private static bool TryReadCredential(scoped ref ReadOnlySpan<byte> rest, out Credential credential)
    {
        credential = default;
        if (rest.Length < CredentialBytes)
        {
            return false;
        }

        credential = new Credential(
            Account: rest.FieldAt(0),
            SecretRevision: rest.FieldAt(1),
            ExpiresMs: rest.FieldAt(2)
        );
        rest = rest[CredentialBytes..];
        return credential is { Account: > 0, SecretRevision: >= Credential.NoSecret, ExpiresMs: >= 0 };
    }

    private static bool TryReadJwt(scoped ref ReadOnlySpan<byte> rest, scoped ref Credential credential)
    {
        if (rest.Length < JwtBytes)
        {
            return false;
        }

        credential = credential with { IssuerKey = rest.FieldAt(0), IssuerRule = rest.FieldAt(1) };
        rest = rest[JwtBytes..];
        return credential is { Account: > 0, IssuerKey: not 0 };
    }

    private static bool TryReadField(scoped ref ReadOnlySpan<byte> rest, out long number, out string text)
    {
        number = 0;
        text = "";
        if (rest.Length < FieldBytes)
        {
            return false;
        }

        int end = FieldBytes + BinaryPrimitives.ReadUInt16LittleEndian(rest[sizeof(long)..]);
        if (end > rest.Length || !Utf8.IsValid(rest[FieldBytes..end]))
        {
            return false;
        }

        number = BinaryPrimitives.ReadInt64LittleEndian(rest);
        text = Encoding.UTF8.GetString(rest[FieldBytes..end]);
        rest = rest[end..];
        return true;
    }

    private bool IsAllowed(AccountPermissions permissions)
    {
        if (Guard?.Lock is { } name && !permissions.MayWrite(LockClaim.RangeOf(Encoding.UTF8.GetBytes(name))))
        {
            return false;
        }

        return permissions.IsAuthenticated && KvCommand.IsAllowed(Inner, permissions);
    }
}
