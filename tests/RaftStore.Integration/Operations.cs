using RaftStore.Etcd;
using static RaftStore.TestKit.EtcdCaller;

namespace RaftStore.Integration;

/// <summary>Builds the operations of etcd's transactions.</summary>
internal static class Operations
{
    /// <summary>etcd allows 128 operations along each path through a nested transaction.</summary>
    public const int PerLevel = 20;

    public static RequestOp Put(string key, ReadOnlyMemory<byte> value, long lease = 0) =>
        new()
        {
            RequestPut = new PutRequest
            {
                Key = Bytes(key),
                Value = value,
                Lease = lease,
            },
        };

    /// <summary>The end of the range that holds the keys with this prefix.</summary>
    public static string EndOf(string prefix) => prefix[..^1] + (char)(prefix[^1] + 1);

    /// <summary>Nests any number of operations, so that they fit into one transaction.</summary>
    public static List<RequestOp> Nest(IEnumerable<RequestOp> operations)
    {
        List<RequestOp> level = [.. operations];
        while (level.Count > PerLevel)
        {
            level =
            [
                .. level
                    .Chunk(PerLevel)
                    .Select(some => new RequestOp { RequestTxn = new TxnRequest { Success = [.. some] } }),
            ];
        }

        return level;
    }
}
