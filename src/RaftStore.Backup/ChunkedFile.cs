namespace RaftStore.Backup;

/// <summary>A file that is loaded one chunk at a time. A read may span chunks. Not thread-safe.</summary>
internal abstract class ChunkedFile : IReadableFile
{
    public long LengthBytes { get; protected init; }

    public int Read(long offsetBytes, Span<byte> target)
    {
        int total = (int)Math.Clamp(LengthBytes - offsetBytes, 0, target.Length);
        for (int done = 0; done < total;)
        {
            ReadOnlySpan<byte> rest = Fetch(offsetBytes + done);
            int count = Math.Min(rest.Length, total - done);
            rest[..count].CopyTo(target[done..]);
            done += count;
        }

        return total;
    }

    public abstract void Dispose();

    /// <summary>Returns the bytes from an offset to the end of its chunk. They are valid until the next call.</summary>
    protected abstract ReadOnlySpan<byte> Fetch(long offset);
}
