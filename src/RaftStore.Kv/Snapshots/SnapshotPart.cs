using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using RaftStore.Kv.Memory;
using RaftStore.Kv.Mvcc;
using RaftStore.Kv.State;

namespace RaftStore.Kv.Snapshots;

/// <summary>
/// A run of consecutive versions of a snapshot. The reading thread collects them, and any one thread then decodes and
/// hashes them, and builds a small store. A part can be used again after <see cref="Clear"/>.
/// </summary>
/// <param name="capacityBytes">How much a part should hold; at most the size of an arena's segment.</param>
internal sealed class SnapshotPart(int capacityBytes) : IDisposable
{
    private static readonly int EntryBytes = Unsafe.SizeOf<Entry>();

    // For each version: an Entry, the key and the value. The memory is native, so that it is no garbage afterwards.
    private NativeSegment _buffer = new(capacityBytes);
    private VersionTotals _totals;

    /// <summary>The size of the collected versions, in bytes.</summary>
    internal int LengthBytes { get; private set; }

    /// <summary>After <see cref="Load"/>: the totals of the versions, without the number of keys.</summary>
    internal VersionTotals Totals => _totals;

    /// <summary>After <see cref="Load"/>: the versions; null if they were only checked.</summary>
    internal VersionStore? Store { get; private set; }

    /// <summary>True if a version of this size fits into the capacity.</summary>
    internal bool HasRoomFor(int keyAndValueBytes) => LengthBytes + EntryBytes + keyAndValueBytes <= capacityBytes;

    /// <summary>Adds a version, even beyond the capacity. The caller writes its value at <see cref="End"/>.</summary>
    /// <param name="isNewest">True if this is the last version of its key.</param>
    internal void Add(
        ReadOnlySpan<byte> key,
        in VersionMetadata stamp,
        int valueBytes,
        bool isCompressed,
        bool isErased,
        bool isNewest
    )
    {
        int start = LengthBytes;
        LengthBytes += EntryBytes + key.Length + valueBytes;
        if (LengthBytes > _buffer.Length)
        {
            // Grow by at least a quarter, so that slowly growing values cause few copies.
            NativeSegment larger = new(Math.Max(LengthBytes, _buffer.Length / 4 * 5));
            _buffer.Bytes[..start].CopyTo(larger.Bytes);
            _buffer.Dispose();
            _buffer = larger;
        }

        MemoryMarshal.Write(
            _buffer.Bytes[start..],
            new Entry(stamp, key.Length, valueBytes, isCompressed, isErased, isNewest)
        );
        key.CopyTo(_buffer.Bytes[(start + EntryBytes)..]);
    }

    /// <summary>The last bytes of the part.</summary>
    internal Span<byte> End(int bytes) => _buffer.Bytes[(LengthBytes - bytes)..LengthBytes];

    /// <summary>Hashes the versions, and stores them unless they are only to be checked.</summary>
    /// <exception cref="FormatException">A compressed value does not decode.</exception>
    internal void Load(SnapshotLoadMode mode)
    {
        VersionStore? store = mode == SnapshotLoadMode.Check ? null : new VersionStore(capacityBytes);
        Store = store;
        byte[] buffer = StoredValue.RentBuffer(LengthBytes);

        // The previous version, while it belongs to the same key.
        KeyVersion? previous = null;
        ReadOnlySpan<byte> rest = _buffer.Bytes[..LengthBytes];
        while (!rest.IsEmpty)
        {
            Entry entry = MemoryMarshal.Read<Entry>(rest);
            int keyAndValueBytes = entry.KeyBytes + entry.ValueBytes;
            KvItemSpan item = new(
                rest.Slice(EntryBytes, keyAndValueBytes),
                entry.KeyBytes,
                entry.Stamp,
                entry.IsCompressed
            );
            rest = rest[(EntryBytes + keyAndValueBytes)..];
            if (
                !item.StoredValue.HasValidLength
                || (VersionTotals.ContentHashIf(entry.IsErased) ?? item.HashKeyAndValue()) is not { } contentHash
            )
            {
                throw new FormatException(
                    $"The snapshot holds an invalid compressed value at revision {item.ModRevision}."
                );
            }

            if (store is not null)
            {
                StoredValue value = item.StoredValue;
                if (mode == SnapshotLoadMode.Restore && !value.IsCompressed)
                {
                    value = StoredValue.Compress(value.Bytes, buffer);
                }

                KeyLookupResult last = new(store.Index.End, previous);
                KeyVersion version = store.Append(last, item.Key, value, entry.Stamp, isEvent: false);
                previous = entry.IsNewest ? null : version;
                item = version.AsSpan();
            }

            _totals.Add(item, contentHash);
            if (!entry.IsNewest && !entry.Stamp.IsTombstone)
            {
                _totals.Supersede(item);
            }
        }

        ArrayPool<byte>.Shared.Return(buffer);
    }

    /// <summary>Empties the part, and frees its store unless another store has taken the versions.</summary>
    internal void Clear()
    {
        Store?.Dispose();
        Store = null;
        LengthBytes = 0;
        _totals = default;
    }

    /// <inheritdoc/>
    public void Dispose()
    {
        Clear();
        _buffer.Dispose();
    }

    private readonly record struct Entry(
        VersionMetadata Stamp,
        int KeyBytes,
        int ValueBytes,
        bool IsCompressed,
        bool IsErased,
        bool IsNewest
    );
}
