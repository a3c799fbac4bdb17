using System.Buffers;
using RaftStore.Kv;
using RaftStore.Kv.Commands;
using RaftStore.Kv.Mvcc;
using RaftStore.Kv.Reads;

namespace RaftStore.TestKit;

/// <summary>Reads the keys of a view in one call, each in a read scope of its own.</summary>
public static class ViewReading
{
    public static long Count(this RangeCursor cursor)
    {
        long count;
        while (!cursor.TryCount(out count)) { }

        return count;
    }

    public static KvResult Finish(this ReadOnlyTransaction transaction)
    {
        KvResult result;
        while (!transaction.TryFinish(out result)) { }

        return result;
    }

    extension(KvView view)
    {
        public bool TryGet(ReadOnlySpan<byte> key, long revision, out StoredItem item)
        {
            using KvReader reader = view.OpenReader();
            return reader.TryGet(key, revision, out item);
        }

        public long DeletedRevision(ReadOnlySpan<byte> key, long revision)
        {
            using KvReader reader = view.OpenReader();
            return reader.DeletedRevision(key, revision);
        }

        public (List<StoredItem> Items, long Count, bool More) Query(RangeQuery query)
        {
            using KvReader reader = view.OpenReader();
            RangeCursor cursor = reader.Read(query);
            return ([.. cursor.Items()], cursor.Count(), cursor.More);
        }

        public (List<StoredItem> Items, long Count, bool More) List(
            KvRange range,
            long revision,
            int limit = 0,
            bool reverse = false
        ) =>
            revision == 0 && view.CompactedRevision == 0
                ? ([], 0, false)
                : view.Query(
                    new RangeQuery(range)
                    {
                        Revision = revision == 0 ? -1 : revision,
                        Limit = limit,
                        IsDescending = reverse,
                    }
                );

        public List<StoredItem> ItemsAt(long revision) => view.List(KvRange.From(default), revision).Items;

        public long Count(KvRange range, long revision) => view.List(range, revision, limit: 1).Count;

        public KvResult Read(KvTransaction transaction)
        {
            using KvReader reader = view.OpenReader();
            return reader.Read(transaction).Finish();
        }

        public List<StoredItem> ChangesAfter(long revision)
        {
            using KvReader reader = view.OpenReader();
            List<StoredItem> changes = [];
            reader.VisitChanges(revision, (in KvChangeSpan change) =>
            {
                changes.Add(change.Item.ToItem());
                return true;
            });
            return changes;
        }

        public void WriteSnapshot(IBufferWriter<byte> target, Action<long>? progress = null)
        {
            using KvReader reader = view.OpenReader();
            reader.WriteSnapshot(target, progress);
        }
    }
}
