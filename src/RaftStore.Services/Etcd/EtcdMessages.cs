using RaftStore.Etcd;
using RaftStore.Kv;

namespace RaftStore.Services.Etcd;

/// <summary>Converts between the store's types and etcd's messages.</summary>
internal static class EtcdMessages
{
    /// <summary>The header of a response that refers to a revision.</summary>
    public static ResponseHeader HeaderAt(this LocalNode host, long revision) =>
        new()
        {
            ClusterId = host.Cluster.Value,
            MemberId = host.Id.Value,
            Revision = revision,
            RaftTerm = (ulong)host.StartedReplica.Status.Term,
        };

    /// <summary>The header of a response that refers to this node's latest revision.</summary>
    public static ResponseHeader Header(this LocalNode host) => host.HeaderAt(host.Replica?.View?.Revision ?? 0);

    /// <summary>The message for an item.</summary>
    public static KeyValue ToMessage(this in StoredItem item) =>
        new()
        {
            Key = item.Key,
            CreateRevision = item.CreateRevision,
            ModRevision = item.ModRevision,
            Version = item.Version,
            Value = item.Value,
            Lease = item.Lease,
        };

    /// <summary>The message for an item; null if there is no item.</summary>
    public static KeyValue? ToMessage(this StoredItem? item) => item?.ToMessage();

    /// <summary>Converts etcd's key and range end into a key range.</summary>
    /// <param name="end">The end of the range. An empty range end selects a single key, and a zero byte selects all
    /// keys from <paramref name="key"/> onwards.</param>
    public static KvRange ToRange(ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> end)
    {
        if (key.IsEmpty)
        {
            throw EtcdErrors.EmptyKey();
        }

        if (end.IsEmpty)
        {
            return KvRange.Only(key);
        }

        return end.Span is [0] ? KvRange.From(key) : KvRange.Between(key, end);
    }

    /// <summary>The store's query for a range request.</summary>
    public static RangeQuery ToQuery(RangeRequest request) =>
        new(ToRange(request.Key, request.RangeEnd))
        {
            Revision = Math.Max(0, request.Revision),
            Limit = (int)Math.Clamp(request.Limit, 0, int.MaxValue),
            KeysOnly = request.KeysOnly,
            CountOnly = request.CountOnly,
            Order =
                Enum.IsDefined(request.SortTarget) && Enum.IsDefined(request.SortOrder)
                    ? (RangeSortOrder)request.SortTarget
                    : throw EtcdErrors.Invalid("invalid sort option"),
            IsDescending = request.SortOrder == SortOrder.Descend,
            Created = new RevisionBounds(request.MinCreateRevision, request.MaxCreateRevision),
            Modified = new RevisionBounds(request.MinModRevision, request.MaxModRevision),
        };
}
