namespace RaftStore.Simulation.Disk;

/// <summary>
/// A read-only view of the data that would survive a worst-case power cut now. The view copies nothing, and is valid
/// until the disk is next used.
/// </summary>
internal sealed class DurableFileSystemView(SimulatedDirectory root) : IFileSystem
{
    public IFile Open(string path, FileOpenMode mode) =>
        mode != FileOpenMode.CreateNew && root.Find(path, durable: true) is SimulatedFile file
            ? new ReadOnlyHandle(file)
            : throw new StorageIoException("open", path, -1, SimulatedDisk.NoSuchFile, "no such file on the disk");

    public bool FileExists(string path) => root.Find(path, durable: true) is SimulatedFile;

    /// <summary>The file's content; null if there is no such file.</summary>
    public DurableFileImage? ImageOf(string path) =>
        (root.Find(path, durable: true) as SimulatedFile)?.DurableFileImage;

    /// <summary>
    /// True if the file's durable content still matches the given image; see <see cref="SimulatedFile.IsUnchanged"/>.
    /// </summary>
    public bool IsUnchanged(string path, in DurableFileImage image, long bytes) =>
        root.Find(path, durable: true) is SimulatedFile file && file.IsUnchanged(image, bytes);

    public bool DirectoryExists(string path) => root.Find(path, durable: true) is SimulatedDirectory;

    public IReadOnlyList<string> ListFiles(string directory) => List<SimulatedFile>(directory);

    public IReadOnlyList<string> ListDirectories(string directory) => List<SimulatedDirectory>(directory);

    public FileStatus? Stat(string path) => throw new NotSupportedException("no node runs on a view");

    public void CreateDirectory(string path) => throw ReadOnly();

    public void Rename(string from, string to) => throw ReadOnly();

    public void Delete(string path) => throw ReadOnly();

    public void DeleteDirectory(string path) => throw ReadOnly();

    public void SyncDirectory(string directory) => throw ReadOnly();

    public long FreeBytes(string directory) => 0;

    public IDisposable? TryLock(string path) => throw ReadOnly();

    private List<string> List<T>(string directory) =>
        (root.Find(directory, durable: true) as SimulatedDirectory)?.List<T>(durable: true) ?? [];

    private static InvalidOperationException ReadOnly() => new("a disk can only be read");

    private sealed class ReadOnlyHandle(SimulatedFile file) : IFile
    {
        public long LengthBytes => file.DurableLengthBytes;

        public int Read(long offsetBytes, Span<byte> target) => file.ReadDurable(offsetBytes, target);

        public void Write(long offsetBytes, ReadOnlySpan<byte> source) => throw ReadOnly();

        public void DataSync() => throw ReadOnly();

        public void Dispose() { }
    }
}
