using System.Numerics;
using RaftStore.Simulation.Time;

namespace RaftStore.Simulation.Disk;

/// <summary>
/// A file with a visible and a durable version of each sector. A sector's versions differ if it was written since the
/// last sync, or if a sync failed to write it.
/// </summary>
/// <remarks>
/// Clean sectors are immutable, so the two versions and all copies of the file can share them. A dirty sector belongs
/// to only one file. Sharing clean sectors makes copying a file cheap, regardless of its length.
/// </remarks>
internal sealed class SimulatedFile
{
    public const int SectorBytes = 512;

    private const int SectorsPerWord = 64;

    private static readonly byte[] Zeros = new byte[SectorBytes];

    /// <summary>The visible sectors; null for a sector of zeros.</summary>
    private byte[]?[] _seen = [];

    /// <summary>The durable sectors; null for a sector of zeros.</summary>
    private byte[]?[] _durable = [];

    /// <summary>One bit per sector, set if the sector was written since the last sync attempt.</summary>
    private ulong[] _dirty = [];

    private readonly List<int> _taken = [];

    /// <summary>Tells this file from the others on its disk; null until somebody asks.</summary>
    public ulong? Inode { get; set; }

    /// <summary>The visible length, in bytes.</summary>
    public int LengthBytes { get; private set; }

    /// <summary>The durable length, in bytes.</summary>
    public int DurableLengthBytes { get; private set; }

    /// <summary>The durable image's current contents, for a later comparison.</summary>
    public DurableFileImage DurableFileImage => new((byte[]?[])_durable.Clone(), DurableLengthBytes);

    /// <summary>
    /// Whether the first <c>bytes</c> bytes of the durable file still equal the given image. If the compared range
    /// extends past the end of the image, the file's length must also be unchanged. Durable sectors are never changed
    /// in place, so sectors with the same reference need no comparison.
    /// </summary>
    public bool IsUnchanged(in DurableFileImage image, long bytes)
    {
        if (bytes > image.LengthBytes && DurableLengthBytes != image.LengthBytes)
        {
            return false;
        }

        int end = (int)Math.Min(bytes, image.LengthBytes);
        if (end > DurableLengthBytes)
        {
            return false;
        }

        for (int start = 0; start < end; start += SectorBytes)
        {
            byte[]? now = _durable[start / SectorBytes];
            byte[]? before = image.Sectors[start / SectorBytes];
            if (now != before && !Read(now, end - start).SequenceEqual(Read(before, end - start)))
            {
                return false;
            }
        }

        return true;
    }

    /// <summary>Reads from the durable image.</summary>
    public int ReadDurable(long offsetBytes, Span<byte> target) =>
        Read(_durable, DurableLengthBytes, offsetBytes, target);

    public int Read(long offsetBytes, Span<byte> target) => Read(_seen, LengthBytes, offsetBytes, target);

    public void Write(long offsetBytes, ReadOnlySpan<byte> source)
    {
        int end = checked((int)offsetBytes + source.Length);
        EnsureCapacity(end);
        int offset = (int)offsetBytes;
        while (!source.IsEmpty)
        {
            int sector = offset / SectorBytes;
            int start = offset % SectorBytes;
            int count = Math.Min(SectorBytes - start, source.Length);
            WriteSector(sector, start, source[..count]);
            source = source[count..];
            offset += count;
        }

        LengthBytes = Math.Max(LengthBytes, end);
    }

    public void Sync()
    {
        foreach (int sector in TakeDirty())
        {
            _durable[sector] = _seen[sector];
        }

        DurableLengthBytes = LengthBytes;
    }

    /// <summary>
    /// Simulates a failed sync on Linux: a random subset of the dirty sectors becomes durable, but all are marked
    /// clean. The unwritten sectors stay readable until they are evicted from the page cache. Later syncs skip the
    /// unwritten sectors, so a power cut loses them.
    /// </summary>
    public void FailSync(RandomStream random, bool mayEvict = true)
    {
        foreach (int sector in TakeDirty())
        {
            switch (random.Below(4))
            {
                case 0 or 1:
                    MakeDurable(sector);
                    break;
                case 2 when mayEvict:
                    _seen[sector] = _durable[sector];
                    break;
                default:
                    break;
            }
        }
    }

    /// <summary>
    /// Drops the clean sectors from the page cache. Programs then see what a failed sync has left on the disk.
    /// </summary>
    public void EvictCleanSectors()
    {
        for (int sector = 0; sector < _seen.Length; sector++)
        {
            if (!IsDirty(sector))
            {
                _seen[sector] = _durable[sector];
            }
        }
    }

    /// <summary>
    /// Randomly keeps or loses each unsynced sector. If the file grew since the last sync, it keeps its new length only
    /// up to the last surviving sector. Sectors whose sync failed are lost.
    /// </summary>
    /// <returns>The number of lost sectors.</returns>
    public int PowerCut(RandomStream random)
    {
        int lost = 0;
        foreach (int sector in TakeDirty())
        {
            if (random.OneIn(2))
            {
                MakeDurable(sector);
            }
            else
            {
                _seen[sector] = _durable[sector];
                lost++;
            }
        }

        for (int sector = 0; sector < _seen.Length; sector++)
        {
            if (_seen[sector] != _durable[sector])
            {
                lost += Read(_seen[sector], SectorBytes).SequenceEqual(Read(_durable[sector], SectorBytes)) ? 0 : 1;
                _seen[sector] = _durable[sector];
            }
        }

        // Past the end of the file, the visible and the durable sectors are already zero, so they need no clearing when
        // the file grows again.
        LengthBytes = DurableLengthBytes;
        return lost;
    }

    /// <summary>A fully durable copy of this file's visible content.</summary>
    public SimulatedFile CopyAsSeen()
    {
        byte[]?[] sectors = (byte[]?[])_seen.Clone();
        for (int sector = 0; sector < sectors.Length; sector++)
        {
            if (IsDirty(sector))
            {
                sectors[sector] = (byte[]?)sectors[sector]?.Clone();
            }
        }

        return Durable(sectors, LengthBytes);
    }

    /// <summary>A copy of this file's durable content.</summary>
    public SimulatedFile CopyDurable() => Durable((byte[]?[])_durable.Clone(), DurableLengthBytes);

    /// <summary>Corrupts durable bytes within one sector.</summary>
    public void Damage(int offsetBytes, ReadOnlySpan<byte> bytes)
    {
        int sector = offsetBytes / SectorBytes;
        bool isDurable = _seen[sector] == _durable[sector];
        _seen[sector] = Changed(_seen[sector], offsetBytes % SectorBytes, bytes);
        int onDisk = Math.Clamp(DurableLengthBytes - offsetBytes, 0, bytes.Length);
        _durable[sector] =
            isDurable && onDisk == bytes.Length
                ? _seen[sector]
                : Changed(_durable[sector], offsetBytes % SectorBytes, bytes[..onDisk]);
    }

    private static SimulatedFile Durable(byte[]?[] sectors, int lengthBytes) =>
        new()
        {
            _seen = sectors,
            _durable = (byte[]?[])sectors.Clone(),
            _dirty = new ulong[WordsFor(sectors.Length)],
            LengthBytes = lengthBytes,
            DurableLengthBytes = lengthBytes,
        };

    private static ReadOnlySpan<byte> Read(byte[]? sector, int maxBytes) =>
        (sector ?? Zeros).AsSpan(0, Math.Min(maxBytes, SectorBytes));

    private static int WordsFor(int sectors) => (sectors + SectorsPerWord - 1) / SectorsPerWord;

    private static byte[] Changed(byte[]? sector, int start, ReadOnlySpan<byte> bytes)
    {
        byte[] changed = sector is null ? new byte[SectorBytes] : (byte[])sector.Clone();
        bytes.CopyTo(changed.AsSpan(start));
        return changed;
    }

    private static int Read(byte[]?[] sectors, int lengthBytes, long offsetBytes, Span<byte> target)
    {
        int count = (int)Math.Clamp(lengthBytes - offsetBytes, 0, target.Length);
        int offset = count == 0 ? 0 : (int)offsetBytes;
        Span<byte> left = target[..count];
        while (!left.IsEmpty)
        {
            int start = offset % SectorBytes;
            int part = Math.Min(SectorBytes - start, left.Length);
            if (sectors[offset / SectorBytes] is { } sector)
            {
                sector.AsSpan(start, part).CopyTo(left);
            }
            else
            {
                left[..part].Clear();
            }

            left = left[part..];
            offset += part;
        }

        return count;
    }

    private void WriteSector(int sector, int start, ReadOnlySpan<byte> source)
    {
        byte[]? held = _seen[sector];
        bool isOwn = IsDirty(sector);
        _dirty[sector / SectorsPerWord] |= 1UL << (sector % SectorsPerWord);
        if (held is null && source.IndexOfAnyExcept((byte)0) < 0)
        {
            return;
        }

        if (held is not null && isOwn)
        {
            source.CopyTo(held.AsSpan(start));
        }
        else
        {
            _seen[sector] = Changed(held, start, source);
        }
    }

    /// <summary>
    /// Returns the dirty sectors and marks them clean. The returned list is valid until the next call.
    /// </summary>
    private List<int> TakeDirty()
    {
        _taken.Clear();
        for (int word = 0; word < _dirty.Length; word++)
        {
            for (ulong left = _dirty[word]; left != 0; left &= left - 1)
            {
                _taken.Add((word * SectorsPerWord) + BitOperations.TrailingZeroCount(left));
            }

            _dirty[word] = 0;
        }

        return _taken;
    }

    private void MakeDurable(int sector)
    {
        _durable[sector] = _seen[sector];
        DurableLengthBytes = Math.Max(DurableLengthBytes, Math.Min(LengthBytes, (sector + 1) * SectorBytes));
    }

    private bool IsDirty(int sector) => (_dirty[sector / SectorsPerWord] & (1UL << (sector % SectorsPerWord))) != 0;

    private void EnsureCapacity(int end)
    {
        int needed = (end + SectorBytes - 1) / SectorBytes;
        if (needed > _seen.Length)
        {
            int sectors = Math.Max(needed, 2 * _seen.Length);
            Array.Resize(ref _seen, sectors);
            Array.Resize(ref _durable, sectors);
            Array.Resize(ref _dirty, WordsFor(sectors));
        }
    }
}

/// <summary>A snapshot of a file's durable content.</summary>
/// <param name="Sectors">
/// Every sector; null for a sector of zeros. The sectors are shared with the file, and are never modified.
/// </param>
/// <param name="LengthBytes">The file's length.</param>
internal readonly record struct DurableFileImage(byte[]?[] Sectors, int LengthBytes);
