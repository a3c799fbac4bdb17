namespace RaftStore.Storage.Files;

/// <summary>A file that is loaded one chunk at a time. A read may span chunks. Not thread-safe.</summary>
public abstract class ChunkedFile : IReadableFile
{
    /// <inheritdoc/>
    public long LengthBytes { get; protected set; }

    /// <inheritdoc/>
    public int Read(long offsetBytes, Span<byte> target)
    {
        int total = (int)Math.Clamp(LengthBytes - offsetBytes, 0, target.Length);
        for (int done = 0; done < total; )
        {
            ReadOnlySpan<byte> rest = Fetch(offsetBytes + done);
            int count = Math.Min(rest.Length, total - done);
            rest[..count].CopyTo(target[done..]);
            done += count;
        }

        return total;
    }

    /// <inheritdoc/>
    public abstract void Dispose();

    /// <summary>Returns the bytes from an offset to the end of its chunk. They are valid until the next call.</summary>
    protected abstract ReadOnlySpan<byte> Fetch(long offset);
}
