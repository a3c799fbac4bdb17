using RaftStore.Kv.Auth;
using RaftStore.Kv.State;

namespace RaftStore.Kv.Commands;

/// <summary>Reads the keys of a range, inside a transaction: it sees the writes before it, unless it reads an older revision.</summary>
/// <remarks>Its result has a part for each item. Its number of deleted keys is the number of keys in the range, and its version is 1 if the limit left out
/// some items. Or it has none of these, but a <see cref="KvResult.Deferred"/>. <see cref="RangeQueryCodec"/> shows its bytes.</remarks>
internal readonly ref struct ReadRangeCommand : ICommand<ReadRangeCommand>
{
    private ReadRangeCommand(RangeQuery query) => Query = query;

    static byte ICommand<ReadRangeCommand>.Kind => RangeQueryCodec.Kind;

    static bool ICommand<ReadRangeCommand>.IsOperation => true;

    static bool ICommand<ReadRangeCommand>.IsRequest => false;

    internal RangeQuery Query { get; }

    static bool ICommand<ReadRangeCommand>.MayGrow(ReadOnlySpan<byte> bytes) => false;

    static bool ICommand<ReadRangeCommand>.MayBeExpensive(ReadOnlySpan<byte> bytes) => true;

    static string? ICommand<ReadRangeCommand>.Read(ReadOnlySpan<byte> bytes, out ReadRangeCommand command)
    {
        string? error = RangeQueryCodec.Read(bytes, out RangeQuery query);
        command = new ReadRangeCommand(query);
        return error;
    }

    bool ICommand<ReadRangeCommand>.IsAllowed(AccountPermissions permissions, KvState? state) => permissions.MayRead(Query.Range);

    KvResult ICommand<ReadRangeCommand>.Apply(AppliedEntry entry) => entry.Read(Query);
}
