using System.Globalization;
using RaftStore.Kv.Auth;
using RaftStore.Kv.Mvcc;
using RaftStore.Kv.State;
using RaftStore.Kv.Tables;

namespace RaftStore.Kv.Commands;

/// <summary>
/// Adds to a number that is stored as decimal text, like Redis's <c>INCRBY</c>. A missing key counts as 0, and an
/// existing key keeps its lease.
/// </summary>
/// <param name="Key">The key.</param>
/// <param name="Amount">What to add; it may be negative.</param>
/// <param name="InitialTtlMs">The key's time to live in milliseconds if this command creates it; 0 for none.</param>
/// <remarks><see cref="KvResult.Previous"/> is the key as this command wrote it.
/// <code>
///  0  kind 26, format 1, flags 0, 0
///  4  u32  bytes of the key, at least 1
///  8  i64  the amount
/// 16  i64  the time to live
/// 24  the key
/// </code>
/// </remarks>
public readonly record struct IncrementCommand(byte[] Key, long Amount, long InitialTtlMs)
    : ICommand<IncrementCommand>,
        IKvCommand
{
    /// <summary>
    /// A longer value is not read. A number has at most 20 characters, and may have some white space around it.
    /// </summary>
    private const int MaxNumberBytes = 64;

    /// <inheritdoc/>
    public static byte Kind => 26;

    /// <inheritdoc/>
    public bool HasValidKeys => KvCommand.IsKeyLength(Key.Length);

    /// <summary>
    /// The shortest value that an increment writes. The real one is known only when the command is applied.
    /// </summary>
    public int ValueBytes => 1;

    /// <inheritdoc/>
    public ReadOnlyMemory<byte> Encode() => CommandLayout.EncodeKeyed(Kind, Key, Amount, InitialTtlMs);

    /// <inheritdoc/>
    public static string? Read(ReadOnlySpan<byte> bytes, out IncrementCommand command)
    {
        command = default;
        if (CommandLayout.ReadKeyed(bytes, count: 2) is not { Length: > 0 } key)
        {
            return "an increment names no valid key";
        }

        long amount = CommandLayout.NumberAt(bytes, 0);
        long ttlMs = CommandLayout.NumberAt(bytes, 1);
        command = new IncrementCommand(key, amount, ttlMs);
        return ttlMs == 0 || KvLease.IsTtl(ttlMs) ? null : "an increment has no valid time to live";
    }

    bool ICommand<IncrementCommand>.IsAllowed(AccountPermissions permissions, KvState? state) =>
        permissions.MayWrite(Key) && permissions.MayRead(Key);

    KvResult ICommand<IncrementCommand>.Apply(ApplyContext entry)
    {
        long number = 0;
        LeaseBinding lease = InitialTtlMs > 0 ? LeaseBinding.WithTtl(InitialTtlMs) : LeaseBinding.None;
        if (entry.State.Versions.Find(Key).Live is { } live)
        {
            KvItemSpan item = live.AsSpan();
            if (
                item.ValueLength > MaxNumberBytes
                || !long.TryParse(item.Value, NumberStyles.Integer, CultureInfo.InvariantCulture, out number)
            )
            {
                return entry.Unchanged(KvStatus.NotANumber);
            }

            lease = LeaseBinding.Kept;
        }

        Int128 sum = (Int128)number + Amount;
        if (sum < long.MinValue || sum > long.MaxValue)
        {
            return entry.Unchanged(KvStatus.Overflow);
        }

        byte[] value = Encoding.ASCII.GetBytes(sum.ToString(CultureInfo.InvariantCulture));
        KvResult result = new PutCommand(Key, value, lease: lease).Execute(entry);
        if (result.Status != KvStatus.Done)
        {
            return result;
        }

        return result with
        {
            Previous = entry.State.Versions.Find(Key).Live!.Value.ToItem(),
        };
    }
}
