namespace RaftStore.Simulation.Disk;

/// <summary>A simulated file that a program has open.</summary>
internal sealed class SimulatedHandle(SimulatedDisk disk, string path, SimulatedFile file) : IFile
{
    public long LengthBytes => file.LengthBytes;

    public int Read(long offsetBytes, Span<byte> target) => file.Read(offsetBytes, target);

    public void Write(long offsetBytes, ReadOnlySpan<byte> source)
    {
        disk.CheckSpace("pwrite", path, offsetBytes + source.Length - file.LengthBytes);

        // Write the data first, because disk.Operation may simulate a power cut. If the power is cut during this write, a random part of the data should
        // survive.
        file.Write(offsetBytes, source);
        disk.Operation("pwrite", path, offsetBytes);
    }

    public void DataSync() => disk.Sync(file, path);

    public void Dispose()
    {
    }
}
