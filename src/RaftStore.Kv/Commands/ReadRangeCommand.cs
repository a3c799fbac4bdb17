using RaftStore.Kv.Auth;
using RaftStore.Kv.State;

namespace RaftStore.Kv.Commands;

/// <summary>
/// Reads a range inside a transaction. The read sees the transaction's earlier writes, unless it asks for an older
/// revision.
/// </summary>
/// <remarks>
/// The result has one part per item. A read reuses the result's <c>Deleted</c> field for the number of keys in the
/// range. The <c>Version</c> field is reused as a flag: 1 means that the query's limit left out some items. If the read
/// is deferred, the result holds the query in <see cref="KvResult.Deferred"/> instead of the items and the count. See
/// <see cref="RangeQueryCodec"/> for the encoding.
/// </remarks>
internal readonly record struct ReadRangeCommand(RangeQuery Query) : ICommand<ReadRangeCommand>
{
    public static byte Kind => RangeQueryCodec.Kind;

    public static bool IsOperation => true;

    public static bool IsRequest => false;

    public static bool MayGrow(ReadOnlySpan<byte> bytes) => false;

    public static bool MayBeExpensive(ReadOnlySpan<byte> bytes) => true;

    public static string? Check(ReadOnlySpan<byte> bytes) => RangeQueryCodec.Check(bytes);

    public static string? Read(ReadOnlySpan<byte> bytes, out ReadRangeCommand command)
    {
        string? error = RangeQueryCodec.Read(bytes, out RangeQuery query);
        command = new ReadRangeCommand(query);
        return error;
    }

    bool ICommand<ReadRangeCommand>.IsAllowed(AccountPermissions permissions, KvState? state) =>
        permissions.MayRead(Query.Range);

    KvResult ICommand<ReadRangeCommand>.Apply(ApplyContext entry) => entry.Read(Query);
}
