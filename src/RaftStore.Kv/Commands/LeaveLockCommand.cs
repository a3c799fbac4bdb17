using RaftStore.Kv.Auth;
using RaftStore.Kv.Locks;
using RaftStore.Kv.State;

namespace RaftStore.Kv.Commands;

/// <summary>
/// Deletes the key of a lock request that has given up. The result is <see cref="KvStatus.ConditionFailed"/> if the
/// claim is gone, or if a later request shares it, since that request may hold the lock by now.
/// </summary>
/// <param name="Key">The claim's key.</param>
/// <param name="Token">The claim's token.</param>
/// <param name="Request">The request's <see cref="AcquireLockCommand.RequestOf"/>.</param>
/// <remarks>
/// <code>
///  0  kind 13, format 1, flags 0, 0
///  4  u32  bytes of the key
///  8  i64  the token
/// 16  i64  the request
/// 24  the key
/// </code>
/// </remarks>
public readonly record struct LeaveLockCommand(ReadOnlyMemory<byte> Key, long Token, long Request)
    : ICommand<LeaveLockCommand>,
        IKvCommand
{
    /// <inheritdoc/>
    public static byte Kind => 13;

    /// <inheritdoc/>
    public bool HasValidKeys => KvCommand.IsKeyLength(Key.Length);

    /// <inheritdoc/>
    public ReadOnlyMemory<byte> Encode() => CommandLayout.EncodeKeyed(Kind, Key.Span, Token, Request);

    /// <inheritdoc/>
    public static bool MayGrow(ReadOnlySpan<byte> bytes) => false;

    /// <inheritdoc/>
    public static string? Read(ReadOnlySpan<byte> bytes, out LeaveLockCommand command)
    {
        command = default;
        if (CommandLayout.ReadKeyed(bytes, count: 2) is not { Length: > 0 } key)
        {
            return "a request that leaves a lock names no valid key";
        }

        long token = CommandLayout.NumberAt(bytes, 0);
        long request = CommandLayout.NumberAt(bytes, 1);
        command = new LeaveLockCommand(key, token, request);
        return null;
    }

    bool ICommand<LeaveLockCommand>.IsAllowed(AccountPermissions permissions, KvState? state) =>
        permissions.MayWrite(Key.Span);

    KvResult ICommand<LeaveLockCommand>.Apply(ApplyContext entry)
    {
        KvState state = entry.State;
        if (
            state.Versions.Find(Key.Span).Live is not { } key
            || key.Stamp.CreateRevision != Token
            || !LockClaim.IsClaim(Key.Span, key.Stamp.Lease)
        )
        {
            return entry.Unchanged(KvStatus.ConditionFailed);
        }

        long lastRequest = state.SharedClaims.LastRequestOf(
            new LockClaim(Key, key.Stamp.Lease, Token, key.ModRevision)
        );
        if (lastRequest != Request)
        {
            return entry.Unchanged(KvStatus.ConditionFailed);
        }

        state.Delete(state.Versions.Find(Key.Span));
        return entry.Unchanged(KvStatus.Done);
    }
}
