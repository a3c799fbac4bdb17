namespace RaftStore.Kv.Memory;

/// <summary>
/// Log-structured memory for records of any length (Rumble, Kejriwal and Ousterhout, FAST 2014). Not thread-safe.
/// </summary>
/// <remarks>Records are appended to segments. A segment goes back to the operating system once all its records are
/// free. To empty a sparse segment, the owner moves the records that <see cref="NextToMove"/> returns. Because records
/// can be moved, fragmentation stays bounded for any mix of record sizes.
/// <para>A record is an i32 length, then the data. A freed record is marked by storing the bitwise complement of its
/// length. An address consists of a segment number and an offset.</para></remarks>
/// <param name="segmentBytes">
/// The size of a segment, at most <see cref="DefaultSegmentBytes"/>. A record above 1/8 of this size gets its own
/// segment.
/// </param>
internal sealed class Arena(int segmentBytes = Arena.DefaultSegmentBytes) : IDisposable
{
    internal const int DefaultSegmentBytes = 1 << OffsetBits;

    /// <summary>The byte that overwrites a freed record, so that a stale span cannot be mistaken for data.</summary>
    internal const byte Poison = 0xDD;

    private const int OffsetBits = 21;
    private const int OffsetMask = (1 << OffsetBits) - 1;
    private const int HeaderBytes = sizeof(int);

    private readonly List<ArenaSegment?> _segments = [];
    private readonly Stack<int> _freeNumbers = new();

    // A head is a segment that records are appended to. Defragmentation keeps moved records apart from new ones. A
    // record that has lived long enough to be moved tends to live much longer. Segments that hold only moved records
    // rarely become fragmented.
    private ArenaSegment? _headForNew;
    private ArenaSegment? _headForMoved;

    // The segment that NextToMove is emptying, and how far it has got.
    private ArenaSegment? _emptying;
    private int _emptyingOffset;

    /// <summary>
    /// The total size of the records in all allocated segments, including freed records. This count approximates the
    /// resident memory.
    /// </summary>
    internal long UsedBytes { get; private set; }

    /// <summary>Bytes of the records that are not free.</summary>
    internal long LiveBytes { get; private set; }

    /// <summary>The record at an address; valid until it is freed or moved.</summary>
    /// <exception cref="KvInvariantException">There is no record at the address.</exception>
    internal Span<byte> this[long address]
    {
        get
        {
            ArenaSegment? segment = _segments[(int)(address >> OffsetBits)];
            KvInvariant.Check(segment is not null, "a record was read after its segment was freed");
            Span<byte> rest = segment.Memory.Bytes[(int)(address & OffsetMask)..];
            int length = BinaryPrimitives.ReadInt32LittleEndian(rest);
            KvInvariant.Check(length >= 0, "a record was read after it was freed");
            return rest.Slice(HeaderBytes, length);
        }
    }

    /// <summary>Asks the processor to load the start of a record into its cache.</summary>
    internal void Prefetch(long address) =>
        _segments[(int)(address >> OffsetBits)]!.Memory.Prefetch((int)(address & OffsetMask));

    /// <summary>Adds a record, which the caller then fills.</summary>
    /// <returns>Its address, below 2^43.</returns>
    internal long Allocate(int length) => Allocate(length, ref _headForNew);

    internal void Free(long address)
    {
        Span<byte> record = this[address];
        ArenaSegment segment = _segments[(int)(address >> OffsetBits)]!;
        segment.LiveBytes -= HeaderBytes + record.Length;
        LiveBytes -= HeaderBytes + record.Length;
        if (!TryRelease(segment))
        {
            record.Fill(Poison);
            BinaryPrimitives.WriteInt32LittleEndian(
                segment.Memory.Bytes[(int)(address & OffsetMask)..],
                ~record.Length
            );
        }
    }

    /// <summary>
    /// True if the freed bytes exceed a threshold: a fraction of the live bytes, plus three segments. Also true
    /// while a segment is being emptied, because its memory is released only with its last record.
    /// </summary>
    /// <param name="divisor">Sets the fraction of the live bytes: for example, 4 means a quarter.</param>
    internal bool IsFragmented(int divisor) =>
        _emptying is not null || UsedBytes - LiveBytes > (LiveBytes / divisor) + (3L * segmentBytes);

    /// <summary>
    /// Returns the address of the next record to move out of the sparsest segment. Call this method only while
    /// <see cref="IsFragmented"/> is true.
    /// </summary>
    internal long NextToMove()
    {
        if (_emptying is null)
        {
            _emptying = _segments
                .Where(segment => segment is not null && !IsHead(segment))
                .MaxBy(segment => segment!.UsedBytes - segment.LiveBytes)!;
            _emptyingOffset = 0;
        }

        // Skip the freed records.
        while (BinaryPrimitives.ReadInt32LittleEndian(_emptying.Memory.Bytes[_emptyingOffset..]) is < 0 and int freed)
        {
            _emptyingOffset += HeaderBytes + ~freed;
        }

        return _emptying.AddressOf(_emptyingOffset);
    }

    /// <summary>Moves a record.</summary>
    /// <returns>Its new address.</returns>
    internal long Move(long address)
    {
        long moved = Allocate(this[address].Length, ref _headForMoved);
        this[address].CopyTo(this[moved]);
        Free(address);
        return moved;
    }

    /// <summary>Takes over the segments of another arena, which is empty afterwards.</summary>
    /// <param name="other">An arena that has never freed a record.</param>
    /// <returns>What must be added to the addresses of its records.</returns>
    internal long Append(Arena other)
    {
        long addressOffset = (long)_segments.Count << OffsetBits;
        foreach (ArenaSegment? segment in other._segments)
        {
            segment!.Number = _segments.Count;
            segment.Memory.EndAt(segment.UsedBytes);
            _segments.Add(segment);
        }

        UsedBytes += other.UsedBytes;
        LiveBytes += other.LiveBytes;
        other._segments.Clear();
        other.Dispose();
        return addressOffset;
    }

    /// <summary>Frees all records.</summary>
    public void Dispose()
    {
        _segments.ForEach(segment => segment?.Memory.Dispose());
        _segments.Clear();
        UsedBytes = 0;
        LiveBytes = 0;
        _emptying = null;
    }

    private long Allocate(int length, ref ArenaSegment? head)
    {
        int bytes = HeaderBytes + length;
        ArenaSegment? segment = head;
        if (bytes > segmentBytes / 8)
        {
            segment = AddSegment(bytes);
        }
        else if (segment is null || segment.UsedBytes + bytes > segmentBytes)
        {
            ArenaSegment? full = segment;
            segment = AddSegment(segmentBytes);
            head = segment;
            if (full is not null)
            {
                TryRelease(full);
            }
        }

        long address = segment.AddressOf(segment.UsedBytes);
        segment.Memory.Prefault(segment.UsedBytes + bytes);
        BinaryPrimitives.WriteInt32LittleEndian(segment.Memory.Bytes[segment.UsedBytes..], length);
        segment.UsedBytes += bytes;
        segment.LiveBytes += bytes;
        UsedBytes += bytes;
        LiveBytes += bytes;
        return address;
    }

    private ArenaSegment AddSegment(int bytes)
    {
        if (!_freeNumbers.TryPop(out int number))
        {
            number = _segments.Count;
            _segments.Add(null);
        }

        return _segments[number] = new ArenaSegment(number, new NativeSegment(bytes));
    }

    private bool IsHead(ArenaSegment segment) => segment == _headForNew || segment == _headForMoved;

    private bool TryRelease(ArenaSegment segment)
    {
        if (segment.LiveBytes > 0 || IsHead(segment))
        {
            return false;
        }

        if (_emptying == segment)
        {
            _emptying = null;
        }

        _segments[segment.Number] = null;
        _freeNumbers.Push(segment.Number);
        UsedBytes -= segment.UsedBytes;
        segment.Memory.Dispose();
        return true;
    }

    private sealed class ArenaSegment(int number, NativeSegment memory)
    {
        internal int Number { get; set; } = number;

        internal NativeSegment Memory => memory;

        internal int UsedBytes { get; set; }

        internal int LiveBytes { get; set; }

        internal long AddressOf(int offset) => ((long)Number << OffsetBits) + offset;
    }
}
