using System.Runtime.InteropServices;

namespace RaftStore.Storage.Files;

/// <summary>
/// Appends lines to a file, a pipe or a standard stream on Linux.
/// </summary>
/// <remarks>
/// It makes system calls directly, because <see cref="FileMode.Append"/> does not set <c>O_APPEND</c>: it keeps writing
/// at its own position after another program has truncated the file. Also, the console's stream hides a broken pipe.
/// </remarks>
internal sealed partial class PosixAppendFile : IAppendFile
{
    private const int WriteOnly = 1;
    private const int AtEnd = 0x400; // O_APPEND
    private const int NonBlocking = 0x800;
    private const uint OwnerOnly = 0x180; // 0600
    private const int NoReader = 6; // ENXIO
    private const int BrokenPipe = 32; // EPIPE

    /// <summary>
    /// A disk with less room counts as full. A successful write proves nothing, because the last block of a file may
    /// still take a few lines when the disk has no free block.
    /// </summary>
    private const long MinFreeBytes = 64 << 10;

    private readonly string _path;
    private readonly int _descriptor;
    private readonly bool _isStandardStream = true;
    private readonly Inode? _inode;

    public PosixAppendFile(string path)
    {
        _path = path;
        if (StandardStreams.IsOutput(path))
        {
            _descriptor = StandardStreams.Output;
        }
        else if (StandardStreams.LeadsTo(path, StandardStreams.Error))
        {
            _descriptor = StandardStreams.Error;
        }
        else
        {
            // Without O_NONBLOCK, opening a pipe would wait for its reader.
            _descriptor = Libc.Open(path, WriteOnly | AtEnd | NonBlocking | Libc.Create | Libc.CloseOnExec, OwnerOnly);
            _isStandardStream = false;
        }

        if (_descriptor < 0)
        {
            throw Failure(Marshal.GetLastPInvokeError());
        }

        _inode = Inode.Of(_descriptor);
    }

    public bool IsAtPath => _isStandardStream || Inode.At(_path) == _inode;

    public long LengthBytes =>
        _inode is { IsRegular: true } && !_isStandardStream ? Libc.LSeek(_descriptor, 0, Libc.SeekEnd) : 0;

    public void Append(ReadOnlySpan<byte> lines)
    {
        if (!_isStandardStream)
        {
            WriteAll(lines);
            return;
        }

        // The console's writers hold this lock for a whole message, so a message and these lines never end up inside
        // each other.
#pragma warning disable CA2002 // The lock is shared on purpose.
        lock (Console.Out)
#pragma warning restore CA2002
        {
            WriteAll(lines);
        }
    }

    public void Check()
    {
        if (_inode is { IsRegular: true })
        {
            CheckSpace();
        }
        else if (WaitForRoomOrHangUp(timeoutMs: 0))
        {
            throw Failure(BrokenPipe);
        }
        else if (Write(_descriptor, [], 0) < 0 && !ShouldRepeat())
        {
            // An empty write adds nothing, but it fails if the descriptor takes no writes at all.
            throw Failure(Marshal.GetLastPInvokeError());
        }
    }

    public void Dispose()
    {
        if (!_isStandardStream)
        {
            _ = Libc.Close(_descriptor);
        }
    }

    private static bool ShouldRepeat() => Marshal.GetLastPInvokeError() is Errno.Interrupted or Errno.WouldBlock;

    private IOException Failure(int errno)
    {
        bool lacksReader = errno == BrokenPipe || (errno == NoReader && Inode.At(_path) is { IsPipe: true });
        return new IOException(lacksReader ? "no program reads from it" : Marshal.GetPInvokeErrorMessage(errno));
    }

    private void WriteAll(ReadOnlySpan<byte> lines)
    {
        int done = 0;
        while (done < lines.Length)
        {
            nint count = Write(_descriptor, lines[done..], lines.Length - done);
            if (count >= 0)
            {
                done += (int)count;
            }
            else if (ShouldRepeat())
            {
                // Wait until there is room. If the reader has left, the next write fails.
                _ = WaitForRoomOrHangUp(Timeout.Infinite);
            }
            else
            {
                IOException failure = Failure(Marshal.GetLastPInvokeError());
                TakeBack(done);
                throw failure;
            }
        }
    }

    /// <summary>Removes a partly written line, which would make the next line unreadable.</summary>
    private void TakeBack(int bytes)
    {
        long lengthBytes = LengthBytes;
        if (bytes > 0 && lengthBytes >= bytes)
        {
            _ = Truncate(_descriptor, lengthBytes - bytes);
        }
    }

    /// <summary>
    /// Throws if the disk is full. Low free space is only a hint, because root may use reserved blocks. An attempt to
    /// allocate gives the answer, but it changes the file's time, so it comes second.
    /// </summary>
    private void CheckSpace()
    {
        const int KeepSize = 1;
        if (new DriveInfo($"/proc/self/fd/{_descriptor}").AvailableFreeSpace >= MinFreeBytes)
        {
            return;
        }

        long endBytes = Libc.LSeek(_descriptor, 0, Libc.SeekEnd);
        if (
            Allocate(_descriptor, KeepSize, endBytes, MinFreeBytes) != 0
            && Marshal.GetLastPInvokeError() == Errno.NoSpace
        )
        {
            throw Failure(Errno.NoSpace);
        }
    }

    /// <summary>Waits until there is room to write, or the reader has left, or the time is over.</summary>
    /// <returns>True if the reader has left.</returns>
    private bool WaitForRoomOrHangUp(int timeoutMs)
    {
        const short Writable = 0x4;
        const short ErrorOrHangUp = 0x8 | 0x10;
        PollRequest request = new()
        {
            Descriptor = _descriptor,
            Wanted = Writable,
            Found = 0,
        };
        return Poll(ref request, 1, timeoutMs) > 0 && (request.Found & ErrorOrHangUp) != 0;
    }

    [LibraryImport("libc", EntryPoint = "write", SetLastError = true)]
    private static partial nint Write(int descriptor, ReadOnlySpan<byte> source, nint count);

    [LibraryImport("libc", EntryPoint = "ftruncate")]
    private static partial int Truncate(int descriptor, long length);

    [LibraryImport("libc", EntryPoint = "fallocate", SetLastError = true)]
    private static partial int Allocate(int descriptor, int mode, long offset, long length);

    [LibraryImport("libc", EntryPoint = "poll")]
    private static partial int Poll(ref PollRequest request, nuint count, int timeoutMs);

    /// <summary><c>struct pollfd</c>.</summary>
    private struct PollRequest
    {
        public int Descriptor;
        public short Wanted;
        public short Found;
    }
}
