using RaftStore.Kv.Auth;
using RaftStore.Kv.Locks;
using RaftStore.Kv.State;

namespace RaftStore.Kv.Commands;

/// <summary>Deletes the key of a lock request that has given up. The result is <see cref="KvStatus.ConditionFailed"/> if the claim is gone, or if a later
/// request shares it, since that request may hold the lock by now.</summary>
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
public readonly record struct LeaveLockCommand(ReadOnlyMemory<byte> Key, long Token, long Request) : ICommand<LeaveLockCommand>, IKvCommand
{
    private const byte Kind = 13;
    private const int HeaderBytes = 24;

    static byte ICommand<LeaveLockCommand>.Kind => Kind;

    /// <inheritdoc/>
    public bool HasValidKeys => KvCommand.IsKeyLength(Key.Length);

    /// <inheritdoc/>
    public int ValueBytes => 0;

    /// <inheritdoc/>
    public ReadOnlyMemory<byte> Encode()
    {
        byte[] command = [.. new byte[HeaderBytes], .. Key.Span];
        CommandLayout.WriteStart(command, Kind);
        BinaryPrimitives.WriteInt32LittleEndian(command.AsSpan(4), Key.Length);
        BinaryPrimitives.WriteInt64LittleEndian(command.AsSpan(8), Token);
        BinaryPrimitives.WriteInt64LittleEndian(command.AsSpan(16), Request);
        return command;
    }

    static bool ICommand<LeaveLockCommand>.MayGrow(ReadOnlySpan<byte> bytes) => false;

    static string? ICommand<LeaveLockCommand>.Read(ReadOnlySpan<byte> bytes, out LeaveLockCommand command)
    {
        command = default;
        if (bytes.Length <= HeaderBytes || bytes[2] != 0 || bytes[3] != 0 || BinaryPrimitives.ReadUInt32LittleEndian(bytes[4..]) != bytes.Length - HeaderBytes)
        {
            return "a request that leaves a lock names no valid key";
        }

        long token = BinaryPrimitives.ReadInt64LittleEndian(bytes[8..]);
        long request = BinaryPrimitives.ReadInt64LittleEndian(bytes[16..]);
        command = new LeaveLockCommand(bytes[HeaderBytes..].ToArray(), token, request);
        return null;
    }

    bool ICommand<LeaveLockCommand>.IsAllowed(AccountPermissions permissions, KvState? state) => permissions.MayWrite(Key.Span);

    KvResult ICommand<LeaveLockCommand>.Apply(ApplyContext entry)
    {
        KvState state = entry.State;
        if (state.Versions.Find(Key.Span).Live is not { } key || key.Stamp.CreateRevision != Token || !LockClaim.IsClaim(Key.Span, key.Stamp.Lease))
        {
            return entry.Unchanged(KvStatus.ConditionFailed);
        }

        long lastRequest = state.SharedClaims.LastRequestOf(new LockClaim(Key, key.Stamp.Lease, Token, key.ModRevision));
        if (lastRequest != Request)
        {
            return entry.Unchanged(KvStatus.ConditionFailed);
        }

        state.Delete(state.Versions.Find(Key.Span));
        return entry.Unchanged(KvStatus.Done);
    }
}
