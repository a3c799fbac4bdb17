using System.Buffers.Binary;
using RaftStore.Etcd;
using RaftStore.Kv;
using RaftStore.Server.Api.Etcd.Bolt;
using Row = (byte[] Key, byte[] Value);

namespace RaftStore.Server.Api.Etcd;

/// <summary>Writes the store's keys and leases as an etcd database file, compacted at the store's revision (ADR 24).</summary>
internal static class EtcdDatabase
{
    /// <summary>Writes the file lazily, one key per enumeration step, so that the caller can wait for the receiver between steps.</summary>
    /// <returns>A sequence that yields, after each step, the number of pages written so far.</returns>
    public static IEnumerable<long> WriteInSteps(KvReader reader, IBufferWriter<byte> target)
    {
        KvView view = reader.View;
        (string, IEnumerable<Row>)[] buckets = [("key", Keys(reader.ItemsByRevision())), ("lease", Leases(view)), ("meta", Compaction(view.Revision))];

        // The file header contains the page count, and the header cannot be updated after it is sent. Generate the file twice: once to count the pages, and
        // once to send them.
        ArrayBufferWriter<byte> discarded = new();
        BoltPageWriter counted = new(discarded);
        foreach (long _ in Write(buckets, counted, pageCount: 0))
        {
            discarded.ResetWrittenCount();
            yield return 0;
        }

        foreach (long written in Write(buckets, new BoltPageWriter(target), counted.Count))
        {
            yield return written;
        }
    }

    private static IEnumerable<long> Write((string Name, IEnumerable<Row> Rows)[] buckets, BoltPageWriter pages, long pageCount)
    {
        pages.WriteStart(pageCount);
        BoltTreeBuilder root = new(pages, BoltTreeBuilder.BoltElementKind.Buckets);
        foreach ((string name, IEnumerable<Row> rows) in buckets)
        {
            BoltTreeBuilder tree = new(pages, BoltTreeBuilder.BoltElementKind.Values);
            foreach (Row row in rows)
            {
                tree.Add(row.Key, row.Value);
                yield return pages.Count;
            }

            // A bucket's value consists of its root page number and a counter that etcd does not use.
            byte[] bucket = new byte[2 * sizeof(long)];
            BinaryPrimitives.WriteInt64LittleEndian(bucket, tree.Complete());
            root.Add(Encoding.ASCII.GetBytes(name), bucket);
        }

        root.Complete();
    }

    private static IEnumerable<Row> Keys(IEnumerable<KvItem> items)
    {
        ArrayBufferWriter<byte> scratch = new();
        (long revision, long place) = (0, 0);
        foreach (KvItem item in items)
        {
            (revision, place) = (item.ModRevision, item.ModRevision == revision ? place + 1 : 0);
            yield return (RevisionKey(revision, place), EtcdMarshaller<KeyValue>.Encode(item.ToMessage(), scratch));
        }
    }

    private static IEnumerable<Row> Leases(KvView view)
    {
        ArrayBufferWriter<byte> scratch = new();
        IEnumerable<KvLease> all = view.Table<LeasesView>().All;

        // The ids are sorted by their big-endian bytes, so negative ids come last.
        return all.Where(lease => lease.Id > 0).Concat(all.Where(lease => lease.Id < 0)).Select(lease =>
            (BigEndian(lease.Id), EtcdMarshaller<StoredLease>.Encode(new StoredLease { Id = lease.Id, Ttl = (lease.TtlMs + 999) / 1000 }, scratch)));
    }

    private static Row[] Compaction(long revision) =>
        [("finishedCompactRev"u8.ToArray(), RevisionKey(revision, place: 0)), ("scheduledCompactRev"u8.ToArray(), RevisionKey(revision, place: 0))];

    /// <summary>Builds etcd's database key for a change. The key consists of the revision and the change's position in that revision.</summary>
    private static byte[] RevisionKey(long revision, long place) => [.. BigEndian(revision), (byte)'_', .. BigEndian(place)];

    private static byte[] BigEndian(long number)
    {
        byte[] bytes = new byte[sizeof(long)];
        BinaryPrimitives.WriteInt64BigEndian(bytes, number);
        return bytes;
    }
}
