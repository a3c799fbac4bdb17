using System.Runtime.InteropServices;

namespace RaftStore.Storage.Files;

/// <summary>A Linux file descriptor, which this object owns.</summary>
internal sealed class PosixFile(string path, int descriptor) : IFile
{
    private int _descriptor = descriptor;

    /// <inheritdoc/>
    public long LengthBytes
    {
        get
        {
            long length = Libc.LSeek(Descriptor, 0, Libc.SeekEnd);
            return length >= 0 ? length : throw Libc.Failure("lseek", path);
        }
    }

    private int Descriptor => _descriptor >= 0 ? _descriptor : throw new ObjectDisposedException(path);

    /// <inheritdoc/>
    public unsafe int Read(long offsetBytes, Span<byte> target)
    {
        int descriptor = Descriptor;
        int done = 0;
        fixed (byte* start = target)
        {
            while (done < target.Length)
            {
                nint count = Libc.PRead(descriptor, start + done, target.Length - done, offsetBytes + done);
                if (count == 0)
                {
                    break;
                }

                if (count > 0)
                {
                    done += (int)count;
                }
                else if (!Libc.WasInterrupted())
                {
                    throw Libc.Failure("pread", path, offsetBytes + done);
                }
            }
        }

        return done;
    }

    /// <inheritdoc/>
    public unsafe void Write(long offsetBytes, ReadOnlySpan<byte> source)
    {
        int descriptor = Descriptor;
        int done = 0;
        fixed (byte* start = source)
        {
            while (done < source.Length)
            {
                nint count = Libc.PWrite(descriptor, start + done, source.Length - done, offsetBytes + done);
                if (count > 0)
                {
                    done += (int)count;
                }
                else if (count == 0)
                {
                    // POSIX defines no reason for pwrite to write 0 bytes, and a retry could loop forever.
                    throw Libc.Failure(Errno.InputOutput, "pwrite", path, offsetBytes + done);
                }
                else if (!Libc.WasInterrupted())
                {
                    throw Libc.Failure("pwrite", path, offsetBytes + done);
                }
            }
        }
    }

    /// <inheritdoc/>
    public void DataSync()
    {
        int descriptor = Descriptor;
        while (Libc.FDataSync(descriptor) != 0)
        {
            // Retry only if a signal interrupted the call. After a real sync failure, the kernel may mark the unwritten
            // pages as clean, so a retry could falsely report success.
            if (!Libc.WasInterrupted())
            {
                throw Libc.Failure("fdatasync", path);
            }
        }
    }

    /// <summary>
    /// Takes the lock. The operating system releases the lock when this descriptor is closed or the process ends.
    /// </summary>
    internal bool TryLock(out int errno)
    {
        bool locked = Libc.FLock(Descriptor, Libc.LockExclusive | Libc.LockNonBlocking) == 0;
        errno = locked ? 0 : Marshal.GetLastPInvokeError();
        return locked;
    }

    /// <inheritdoc/>
    public void Dispose()
    {
        if (_descriptor >= 0)
        {
            // Ignore errors from close. All data that must be durable is already synced, and Linux releases the
            // descriptor even if close fails.
            _ = Libc.Close(_descriptor);
            _descriptor = -1;
        }
    }
}
