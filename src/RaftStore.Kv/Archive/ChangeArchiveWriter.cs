using RaftStore.Kv.Mvcc;
using RaftStore.Kv.Reads;
using RaftStore.Kv.Tables;

namespace RaftStore.Kv.Archive;

/// <summary>Writes a store's recent history as a list of archived changes (<see cref="ChangeArchiveFormat"/>), step by step, while the store changes.</summary>
public static class ChangeArchiveWriter
{
    /// <summary>Bytes to copy under the read lock at a time: about a hundred changes.</summary>
    private const int BatchBytes = 16 << 10;

    /// <summary>A hash of the settings, the users, the rules version and the limits of quotas. Settings, users, rules and quotas can all change without
    /// creating a revision.</summary>
    public static UInt128 HashOfTables(KvView view) => new TableViews(ChangeArchiveFormat.TablesOf(view)).Hash;

    /// <summary>Writes all changes after a revision, up to the reader's revision. Runs lazily, and yields the number of bytes written in each step.</summary>
    /// <param name="after">The revision after which to start. This revision must be at least <see cref="KvReader.FirstChange"/> minus 1, and at most the
    /// reader's revision.</param>
    /// <param name="nowMs">The wall clock, in milliseconds since 1970.</param>
    /// <param name="timeOf">Converts a change's revision and cluster time to milliseconds since 1970. Called under the store's read lock.</param>
    /// <exception cref="RevisionCompactedException">The reader has expired, because it kept compacted changes in memory for too long.</exception>
    public static IEnumerable<int> Write(KvReader reader, long after, long nowMs, Func<long, long, long> timeOf, IBufferWriter<byte> target)
    {
        (KvView view, VersionStore store, long position) = (reader.View, reader.Store, reader.FindFirstChange(after));
        LeasesView leases = view.Table<LeasesView>();
        ArrayBufferWriter<byte> batch = new(2 * BatchBytes);
        WriteHeader(batch, new ChangeArchiveHeader(after, view.Revision, view.AppliedIndex, nowMs, view.KeyCount, view.ChangeCount - position), view);
        do
        {
            CopyBatch();
            target.Write(batch.WrittenSpan);
            yield return batch.WrittenCount;
            batch.ResetWrittenCount();
        }
        while (position < view.ChangeCount);

        void CopyBatch()
        {
            using StoreLock.LockScope scope = store.EnterRead(ChangeId.EndOf(after));
            for (; position < view.ChangeCount && batch.WrittenCount < BatchBytes; position++)
            {
                KvItemSpan change = store.EventAt(position).AsSpan();
                WriteChange(batch, change, timeOf(change.ModRevision, change.Stamp.ClusterTimeMs), leases);
            }
        }
    }

    private static void WriteHeader(IBufferWriter<byte> target, ChangeArchiveHeader header, KvView view)
    {
        TableView[] tables = ChangeArchiveFormat.TablesOf(view);
        target.Write(ChangeArchiveFormat.Magic);
        ChangeArchiveFormat.WriteNumbers(target, ChangeArchiveFormat.Pack(ChangeArchiveFormat.Format, (int)tables.Sum(table => table.Count)),
            header.AfterRevision, header.Revision, header.AppliedIndex, header.TimeMs, header.Keys, header.Changes);
        foreach (TableView table in tables)
        {
            foreach (ReadOnlyMemory<byte> record in table.Records())
            {
                ChangeArchiveFormat.WriteNumbers(target, ChangeArchiveFormat.Pack(table.Id, record.Length));
                target.Write(record.Span);
            }
        }
    }

    private static void WriteChange(ArrayBufferWriter<byte> target, in KvItemSpan change, long timeMs, LeasesView leases)
    {
        long leaseId = change.Version == 0 ? 0 : change.Lease;
        Attribution attribution = change.Stamp.Attribution;
        uint keyBytes = (uint)change.Key.Length | (attribution.IsKnown ? ChangeArchiveFormat.AttributedFlag : 0);
        ChangeArchiveFormat.WriteNumbers(target, change.ModRevision, timeMs, change.Version, leaseId, ChangeArchiveFormat.Pack(keyBytes, change.ValueLength));
        if (attribution.IsKnown)
        {
            ChangeArchiveFormat.WriteNumbers(target, attribution.TimeMs, attribution.Account);
        }

        if (leaseId != 0)
        {
            KvLease? lease = leases.Find(leaseId);
            ChangeArchiveFormat.WriteNumbers(target, lease?.TtlMs ?? 0, lease?.Kind ?? 0, lease?.Owner ?? 0);
        }

        target.Write(change.Key);
        change.CopyValueTo(target.GetSpan(change.ValueLength));
        target.Advance(change.ValueLength);
    }
}
