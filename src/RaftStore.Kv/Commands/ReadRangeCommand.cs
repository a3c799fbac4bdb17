using RaftStore.Kv.Auth;
using RaftStore.Kv.State;

namespace RaftStore.Kv.Commands;

/// <summary>Reads a range inside a transaction. The read sees the transaction's earlier writes, unless it asks for an older revision.</summary>
/// <remarks>The result has one part per item. A read reuses the result's <c>Deleted</c> field for the number of keys in the range. The <c>Version</c> field is
/// reused as a flag: 1 means that the query's limit left out some items. If the read is deferred, the result holds the query in <see cref="KvResult.Deferred"/>
/// instead of the items and the count. See <see cref="RangeQueryCodec"/> for the encoding.</remarks>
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

    KvResult ICommand<ReadRangeCommand>.Apply(ApplyContext entry) => entry.Read(Query);
}
