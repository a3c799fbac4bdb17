using RaftStore.Kv.History;
using RaftStore.Kv.Mvcc;
using RaftStore.Kv.Reads;
using RaftStore.Kv.State;
using RaftStore.Kv.Tables;

namespace RaftStore.Kv.Archive;

/// <summary>
/// Writes a store's recent history as a list of archived changes (<see cref="ChangeArchiveFormat"/>), step by step,
/// while the store changes.
/// </summary>
public static class ChangeArchiveWriter
{
    /// <summary>Bytes to copy under the read lock at a time: about a hundred changes.</summary>
    private const int BatchBytes = 16 << 10;

    /// <summary>
    /// Writes all changes after a revision, up to the reader's revision. Runs lazily, and yields the number of bytes
    /// written in each step.
    /// </summary>
    /// <param name="after">
    /// The revision after which to start. This revision must be at least <see cref="KvReader.FirstChange"/> minus 1,
    /// and at most the reader's revision.
    /// </param>
    /// <param name="nowMs">The wall clock, in milliseconds since 1970.</param>
    /// <param name="previous">The name of the file that holds the changes before these; empty if there is none.</param>
    /// <exception cref="RevisionCompactedException">
    /// The reader has expired, because the memory of its compacted changes was needed; or a change was erased.
    /// </exception>
    public static IEnumerable<int> Write(
        KvReader reader,
        long after,
        long nowMs,
        string previous,
        IBufferWriter<byte> target
    )
    {
        KvView view = reader.View;
        VersionStore store = reader.Store;
        long position = reader.FindFirstChange(after);
        if (after < view.Past.ErasedBefore(KvRange.From(default)))
        {
            throw new RevisionCompactedException(after + 1);
        }

        LeasesView leases = view.Table<LeasesView>();
        ArrayBufferWriter<byte> batch = new(2 * BatchBytes);
        WriteHeader(
            batch,
            new ChangeArchiveHeader(
                AfterRevision: after,
                Revision: view.Revision,
                AppliedIndex: view.AppliedIndex,
                TimeMs: nowMs,
                Keys: view.KeyCount,
                Changes: view.ChangeCount - position
            ),
            view,
            previous
        );

        void CopyBatch()
        {
            using StoreLock.LockScope scope = store.EnterRead(ChangeId.EndOf(after));
            for (; position < view.ChangeCount && batch.WrittenCount < BatchBytes; position++)
            {
                KvItemSpan change = store.EventAt(position).AsSpan();
                WriteChange(
                    batch,
                    change,
                    change.Stamp.Attribution.IsKnown ? change.Stamp.ClusterTimeMs : nowMs,
                    leases,
                    change.Stamp.Ordinal == 0
                        ? (
                            view.NoteOf(change.ModRevision) ?? store.DroppedNotes.GetValueOrDefault(change.ModRevision)
                        )?.ToRecord(change.ModRevision)
                        : null
                );
            }
        }

        // The first batch also holds the header, so it is written even if there are no changes.
        do
        {
            CopyBatch();
            target.Write(batch.WrittenSpan);
            yield return batch.WrittenCount;
            batch.ResetWrittenCount();
        } while (position < view.ChangeCount);
    }

    private static void WriteHeader(
        IBufferWriter<byte> target,
        ChangeArchiveHeader header,
        KvView view,
        string previous
    )
    {
        TableView[] tables =
        [
            .. ChangeArchiveFormat.TablesOf(view.Summary.Tables),
            view.Table<ClockView>(),
            view.Table<RetentionsView>(),
        ];
        TableChange[] tableChanges = TableChangeLog.Since(view.TableChanges, header.AfterRevision);
        const int LinkRecords = 1;
        int records = (int)tables.Sum(table => table.Count) + tableChanges.Length + LinkRecords;
        target.Write(ChangeArchiveFormat.Magic);
        target.WriteFields(
            ChangeArchiveFormat.Pack(RulesVersionTable.FormatOf(view.Summary.Tables), records),
            header.AfterRevision,
            header.Revision,
            header.AppliedIndex,
            header.TimeMs,
            header.Keys,
            header.Changes
        );
        foreach (TableView table in tables)
        {
            foreach (ReadOnlyMemory<byte> record in table.Records())
            {
                target.WriteFields(ChangeArchiveFormat.Pack(table.Id, record.Length));
                target.Write(record.Span);
            }
        }

        foreach (TableChange change in tableChanges)
        {
            target.WriteFields(
                ChangeArchiveFormat.Pack(ChangeArchiveFormat.TableChangeId, ChangeArchiveFormat.TableChangeBytes),
                change.Index,
                change.Revision,
                change.TimeMs,
                change.ClusterTimeMs
            );
        }

        byte[] link = Encoding.UTF8.GetBytes(previous);
        target.WriteFields(ChangeArchiveFormat.Pack(ChangeArchiveFormat.LinkId, link.Length));
        target.Write(link);
    }

    private static void WriteChange(
        ArrayBufferWriter<byte> target,
        in KvItemSpan change,
        long timeMs,
        LeasesView leases,
        byte[]? note
    )
    {
        bool isDeletion = change.Version == 0;
        long leaseId = isDeletion ? 0 : change.Lease;
        Attribution attribution = change.Stamp.Attribution;
        uint keyBytes = (uint)change.Key.Length | (attribution.IsKnown ? ChangeArchiveFormat.AttributedFlag : 0);
        keyBytes |= note is null ? 0 : ChangeArchiveFormat.NoteFlag;
        target.WriteFields(
            change.ModRevision,
            timeMs,
            change.Version,
            leaseId,
            ChangeArchiveFormat.Pack(keyBytes, change.ValueLength)
        );
        if (attribution.IsKnown)
        {
            target.WriteFields(attribution.TimeMs, attribution.Account);
        }

        if (note is not null)
        {
            target.WriteFields(note.Length);
            target.Write(note);
        }

        if (leaseId != 0)
        {
            KvLease? lease = leases.Find(leaseId);
            target.WriteFields(lease?.TtlMs ?? 0, lease?.Kind ?? 0, lease?.Owner ?? 0);
        }

        target.Write(change.Key);
        change.CopyValueTo(target.GetSpan(change.ValueLength));
        target.Advance(change.ValueLength);
    }
}
