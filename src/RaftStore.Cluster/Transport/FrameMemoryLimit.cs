namespace RaftStore.Cluster.Transport;

/// <summary>Limits the memory that several connections use together for unfinished long frames.</summary>
internal sealed class FrameMemoryLimit(long maxBytes)
{
    private long _takenBytes;

    /// <summary>Reserves this many bytes, unless that exceeds the limit.</summary>
    public bool TryTake(long bytes)
    {
        if (Interlocked.Add(ref _takenBytes, bytes) <= maxBytes)
        {
            return true;
        }

        Release(bytes);
        return false;
    }

    /// <summary>Returns reserved bytes.</summary>
    public void Release(long bytes) => Interlocked.Add(ref _takenBytes, -bytes);
}
