using RaftStore.Kv.Mvcc;
using RaftStore.Kv.State;
using RaftStore.Kv.Tables;

namespace RaftStore.Kv.Snapshots;

/// <summary>
/// Writes a state as a snapshot, step by step, while the store changes. The writer buffers only one large version or a
/// few small ones.
/// </summary>
/// <remarks>
/// The written data is hashed again and compared with the state hash, to detect bit flips in memory. A corrupt state
/// must not be sent to another node. A corrupt state must not be saved to disk, because the snapshot is the only copy
/// once the log is truncated.
/// </remarks>
/// <param name="keepsCompression">True to write compressed values as they are in memory.</param>
internal sealed class SnapshotWriter(
    VersionStore store,
    StateSummary summary,
    IBufferWriter<byte> target,
    bool keepsCompression
)
{
    /// <summary>
    /// Bytes per step: small enough to throttle evenly and to buffer for many clients, and large enough to make the
    /// overhead negligible.
    /// </summary>
    private const int StepBytes = 64 << 10;

    /// <summary>Uncompressed bytes to hash and copy under the read lock at a time: about a hundred versions.</summary>
    private const int BatchBytes = 16 << 10;

    private readonly ArrayBufferWriter<byte> _batch = new(2 * BatchBytes);
    private readonly ChangeId _dropped = ChangeId.EndOf(summary.DroppedRevision);
    private readonly ChangeId _last = ChangeId.EndOf(summary.Revision);
    private readonly RetentionsView _retentions = summary.Tables.Get<RetentionsView>();
    private VersionTotals _totals;
    private long _writtenBytes;
    private long _bytesSavedByCompression;
    private long _reportedBytes;

    // Where the next batch resumes: the current key, the id of its last written version, and the number of its
    // versions still to write.
    private byte[] _key = [];
    private ChangeId _after;
    private long _versionsLeft;

    /// <summary>
    /// The bytes written so far, plus those that compression has saved. Every value is decompressed and hashed, so this
    /// measures the work.
    /// </summary>
    internal long UncompressedBytes => _writtenBytes + _bytesSavedByCompression;

    /// <summary>
    /// Writes the snapshot lazily, one piece per enumeration step. Each step returns the bytes written so far.
    /// </summary>
    /// <exception cref="KvInvariantException">
    /// Thrown after the last key if the state in memory does not match its hash.
    /// </exception>
    internal IEnumerable<long> Steps()
    {
        foreach (ReadOnlyMemory<byte> part in HeaderAndTables(summary).Concat(KeyBatches()))
        {
            for (int done = 0; done < part.Length; )
            {
                Span<byte> free = target.GetSpan();
                int count = Math.Min(Math.Min(free.Length, part.Length - done), StepBytes);
                part.Span.Slice(done, count).CopyTo(free);
                target.Advance(count);
                done += count;
                _writtenBytes += count;
                if (UncompressedBytes - _reportedBytes >= StepBytes)
                {
                    _reportedBytes = UncompressedBytes;
                    yield return _writtenBytes;
                }
            }
        }

        if (!summary.Matches(_totals))
        {
            KvInvariant.Broken(
                $"the {_totals.Keys} keys of {_totals.StoredBytes} bytes in memory do not match the state hash at applied index {summary.AppliedIndex}"
            );
        }

        yield return _writtenBytes;
    }

    /// <summary>The parts of a snapshot before its keys. Each is valid until the next is read.</summary>
    internal static IEnumerable<ReadOnlyMemory<byte>> HeaderAndTables(StateSummary summary)
    {
        TableView[] tables = [.. summary.Tables.Filled];
        byte[] header = new byte[KvSnapshotFormat.HeaderBytes];
        KvSnapshotFormat.WriteHeader(header, summary, tables.Length);
        yield return header;
        foreach (TableView table in tables)
        {
            KvSnapshotFormat.WriteTableHeader(header, table);
            yield return header.AsMemory(0, KvSnapshotFormat.TableHeaderBytes);
            foreach (ReadOnlyMemory<byte> record in table.Records())
            {
                BinaryPrimitives.WriteInt32LittleEndian(header, record.Length);
                yield return header.AsMemory(0, TableView.RecordHeaderBytes);
                yield return record;
            }
        }
    }

    private IEnumerable<ReadOnlyMemory<byte>> KeyBatches()
    {
        bool hasMore = true;
        while (hasMore)
        {
            hasMore = CopyBatch();
            yield return _batch.WrittenMemory;
            _batch.ResetWrittenCount();
        }
    }

    /// <returns>False after the last version.</returns>
    private bool CopyBatch()
    {
        using StoreLock.LockScope scope = store.EnterRead(_dropped);
        if (store.ReclaimedIndex > summary.AppliedIndex)
        {
            // The reader has expired, and a retention's versions were freed.
            throw new RevisionCompactedException(summary.DroppedRevision);
        }

        IndexCursor at = store.Index.Seek(_key, _after).Normalized;
        long endBytes = _totals.StoredBytes + BatchBytes;
        for (int i = 0; at.HasSlot; i++)
        {
            store.Index.PrefetchAfter(at);
            KeyVersion version = store[at.Slot.Address];

            // Between two keys: find the first version to write of the next one.
            if (_versionsLeft == 0)
            {
                IndexCursor first = BeginKey(version, at);
                if (first != at && _versionsLeft > 0)
                {
                    version = store[first.Slot.Address];
                }

                at = first;
            }

            if (_versionsLeft > 0)
            {
                bool isErased =
                    _versionsLeft > 1
                    && !version.IsTombstone
                    && _retentions.IsErased(version.Key, store.IdAt(at.Next.Slot.Address).Revision);
                Copy(version.AsSpan(), isErased);

                // After the key's last version in the snapshot, skip those that were written later.
                at =
                    _versionsLeft == 0 && at.Slot.State == VersionState.Superseded
                        ? store.Index.SeekFrom(at, version.Key, ChangeId.Latest)
                        : at.Next;
            }

            if (i >= VersionStore.ReadBatch || _batch.WrittenCount >= BatchBytes || _totals.StoredBytes >= endBytes)
            {
                _key = version.Key.ToArray();
                _after = _versionsLeft > 0 ? version.Stamp.Id : ChangeId.Latest;
                return true;
            }
        }

        return false;
    }

    /// <summary>
    /// Counts the versions of a key that belong in the snapshot, and writes the key with its header if there are any.
    /// If the key existed at the start of the retained history, the snapshot includes the key's version at that point.
    /// The snapshot also includes every later version of the key, up to the snapshot's revision.
    /// </summary>
    /// <returns>
    /// The position of the first version to write, or the position of the next key if this key has no version to write.
    /// </returns>
    private IndexCursor BeginKey(in KeyVersion oldest, IndexCursor at)
    {
        ReadOnlySpan<byte> key = oldest.Key;

        // The count for a key with only one version. A superseded slot means that it has more.
        _versionsLeft = oldest.Stamp.Id.IsAfter(_last) ? 0 : 1;
        if (at.Slot.State == VersionState.Superseded)
        {
            at = store.Index.SeekFrom(
                at,
                key,
                ChangeId.EndOf(_retentions.DroppedRevisionOf(key, summary.DroppedRevision))
            );
            IndexCursor end = store.Index.SeekFrom(at, key, _last);

            // Step back to the version that was live when the retained history began.
            if (store.VersionBefore(at, key) is { IsTombstone: false })
            {
                at = at.Previous!.Value;
            }

            _versionsLeft = at.Leaf == end.Leaf ? end.Position - at.Position : end.Rank().Versions - at.Rank().Versions;
        }

        if (_versionsLeft == 0)
        {
            return store.Index.SeekFrom(at, key, ChangeId.Latest);
        }

        Span<byte> header = _batch.GetSpan(KvSnapshotFormat.KeyHeaderBytes);
        BinaryPrimitives.WriteInt32LittleEndian(header, key.Length);
        BinaryPrimitives.WriteUInt32LittleEndian(header[4..], (uint)_versionsLeft);
        _batch.Advance(KvSnapshotFormat.KeyHeaderBytes);
        _batch.Write(key);
        _totals.Keys++;
        return at;
    }

    private void Copy(in KvItemSpan version, bool isErased)
    {
        _versionsLeft--;
        if (isErased)
        {
            // The value keeps its sizes, which are replicated state. A block begins with the value's length.
            bool isBlock = keepsCompression && version.StoredValue.IsCompressed;
            ReadOnlySpan<byte> block = version.StoredValue.Bytes;
            byte[] blank = isBlock ? [.. version.Key, .. block[..sizeof(int)]] : version.Key.ToArray();
            Array.Resize(ref blank, isBlock ? version.Key.Length + block.Length : version.Length);
            Write(new KvItemSpan(blank, version.Key.Length, version.Stamp, isBlock), isErased);
            return;
        }

        if (keepsCompression || !version.StoredValue.IsCompressed)
        {
            Write(version);
            return;
        }

        byte[] buffer = ArrayPool<byte>.Shared.Rent(version.Length);
        Write(version.Decompress(buffer));
        ArrayPool<byte>.Shared.Return(buffer);
    }

    private void Write(in KvItemSpan version, bool isErased = false)
    {
        _totals.Add(version, VersionTotals.ContentHashIf(isErased));
        ReadOnlySpan<byte> value = version.StoredValue.Bytes;
        int headerBytes = KvSnapshotFormat.HeaderBytesOf(version.Stamp);
        Span<byte> record = _batch.GetSpan(headerBytes + value.Length);
        KvSnapshotFormat.WriteVersionHeader(record, version, isErased);
        value.CopyTo(record[headerBytes..]);
        _batch.Advance(headerBytes + value.Length);
        _bytesSavedByCompression += version.ValueLength - value.Length;
    }
}
