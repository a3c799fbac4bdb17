using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using System.Runtime.Intrinsics.X86;

namespace RaftStore.Kv.Memory;

/// <summary>
/// A block of memory outside the garbage-collected heap. This class is the state machine's only unsafe code. Every
/// access is bounds-checked, and a disposed block has length 0.
/// </summary>
/// <remarks>
/// On Linux the block is an anonymous mapping, because <c>munmap</c> releases memory at once, whereas <c>free</c> may
/// keep it. A page becomes resident when it is first written.
/// </remarks>
internal sealed unsafe partial class NativeSegment : IDisposable
{
    // Linux's PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, MADV_DONTNEED, MADV_NOHUGEPAGE and
    // MADV_POPULATE_WRITE.
    private const int ReadWrite = 0x1 | 0x2;
    private const int PrivateAnonymous = 0x02 | 0x20;
    private const int DontNeed = 4;
    private const int NoHugePages = 15;
    private const int PopulateWrite = 23;
    private const int CacheLineBytes = 64;

    /// <summary>
    /// How much memory <see cref="Prefault"/> maps at a time. In a VM, this took 40 µs instead of 65 µs for single page
    /// faults. Larger steps were no faster, and would delay single writes.
    /// </summary>
    private const int PrefaultBytes = 64 << 10;

    private byte* _start;
    private int _prefaultedBytes;

    /// <summary>Allocates a block with unspecified contents.</summary>
    /// <exception cref="InsufficientMemoryException">The operating system refused the allocation.</exception>
    internal NativeSegment(int length)
    {
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(length);
        nint start = OperatingSystem.IsLinux()
            ? Map(address: 0, (nuint)length, ReadWrite, PrivateAnonymous, file: -1, offset: 0)
            : (nint)NativeMemory.Alloc((nuint)length);
        if (start == -1)
        {
            throw new InsufficientMemoryException(
                $"The system refused {length} bytes for the store. Check its memory, and the limit vm.max_map_count."
            );
        }

        _start = (byte*)start;
        Length = length;

        // Disable transparent huge pages. The first write to a huge page zeroes 2 MiB, which took up to 5 ms in a VM.
        // Zeroing a huge page would stall all nodes at once.
        if (OperatingSystem.IsLinux())
        {
            _ = Advise(_start, (nuint)length, NoHugePages);
        }
    }

    ~NativeSegment() => Free();

    /// <summary>The block's size in bytes; 0 once it is disposed.</summary>
    internal int Length { get; private set; }

    /// <summary>The block's memory. The span must not be used after <see cref="Dispose"/>.</summary>
    internal Span<byte> Bytes => new(_start, Length);

    /// <summary>
    /// Makes the block's first bytes resident, because they are about to be written. This is only a hint, which Linux
    /// follows from 5.14 on.
    /// </summary>
    internal void Prefault(int bytes)
    {
        if (bytes > _prefaultedBytes && OperatingSystem.IsLinux())
        {
            int end = (int)Math.Min(Length, ((long)bytes + PrefaultBytes - 1) / PrefaultBytes * PrefaultBytes);
            _ = Advise(_start + _prefaultedBytes, (nuint)(end - _prefaultedBytes), PopulateWrite);
            _prefaultedBytes = end;
        }
    }

    /// <summary>Gives back the pages that <see cref="Prefault"/> has mapped beyond the block's final content.</summary>
    internal void EndAt(int bytes)
    {
        int pageBytes = Environment.SystemPageSize;
        int end = (bytes + pageBytes - 1) / pageBytes * pageBytes;
        if (end < _prefaultedBytes)
        {
            _ = Advise(_start + end, (nuint)(_prefaultedBytes - end), DontNeed);
            _prefaultedBytes = end;
        }
    }

    /// <summary>
    /// Asks an x86 processor to load three cache lines. A prefetch is only a hint, and never causes a memory fault.
    /// </summary>
    internal void Prefetch(int offset) => Prefetch(_start + offset, 3 * CacheLineBytes);

    /// <summary>
    /// Prefetches the first bytes of an object. Prefetching is safe even if the garbage collector moves the object.
    /// </summary>
    internal static void Prefetch(object target, int bytes) =>
        Prefetch((byte*)Unsafe.As<object, nint>(ref target), bytes);

    /// <inheritdoc/>
    public void Dispose()
    {
        Free();
        GC.SuppressFinalize(this);
    }

    [LibraryImport("libc", EntryPoint = "mmap")]
    private static partial nint Map(nint address, nuint length, int protection, int flags, int file, nint offset);

    [LibraryImport("libc", EntryPoint = "munmap")]
    private static partial int Unmap(byte* address, nuint length);

    [LibraryImport("libc", EntryPoint = "madvise")]
    private static partial int Advise(byte* address, nuint length, int advice);

    private static void Prefetch(byte* start, int bytes)
    {
        for (int offset = 0; Sse.IsSupported && offset < bytes; offset += CacheLineBytes)
        {
            Sse.Prefetch0(start + offset);
        }
    }

    private void Free()
    {
        if (Length > 0 && OperatingSystem.IsLinux())
        {
            _ = Unmap(_start, (nuint)Length);
        }
        else
        {
            NativeMemory.Free(_start);
        }

        _start = null;
        Length = 0;
    }
}
