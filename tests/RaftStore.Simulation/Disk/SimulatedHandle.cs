namespace RaftStore.Simulation.Disk;

/// <summary>A simulated file that a program has open.</summary>
internal sealed class SimulatedHandle(SimulatedDisk disk, string path, SimulatedFile file, FileOpenMode mode) : IFile
{
    private bool _isClosed;

    public long LengthBytes => OpenFile.LengthBytes;

    private SimulatedFile OpenFile => _isClosed ? throw new ObjectDisposedException(path) : file;

    public int Read(long offsetBytes, Span<byte> target) => OpenFile.Read(offsetBytes, target);

    public void Write(long offsetBytes, ReadOnlySpan<byte> source)
    {
        if (mode == FileOpenMode.Read)
        {
            throw new InvalidOperationException($"{path} was opened to be read.");
        }

        disk.BeforeOperation("pwrite", path, offsetBytes, source.Length);
        disk.CheckSpace("pwrite", path, offsetBytes + source.Length - LengthBytes);

        // Write the data first, because disk.Count may simulate a power cut. If the power is cut during this write, a
        // random part of the data should survive.
        file.Write(offsetBytes, source);
        disk.Count("pwrite", path, offsetBytes);
    }

    public void DataSync() => disk.Sync(OpenFile, path);

    public void Dispose() => _isClosed = true;
}
