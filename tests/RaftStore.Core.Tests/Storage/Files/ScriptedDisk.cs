using RaftStore.Simulation.Disk;
using RaftStore.Simulation.Time;
using RaftStore.Storage.Files;

namespace RaftStore.Storage.Tests.Files;

/// <summary>
/// The simulator's disk, for tests that try a fault at every operation. The fault comes before the operation has any
/// effect.
/// </summary>
internal sealed class ScriptedDisk : SimulatedDisk
{
    private int _crashAt = int.MaxValue;
    private int _failAt;
    private int _errno;

    public ScriptedDisk()
        : base(Seeded(0)) => EvictsAtFailedSync = false;

    /// <summary>The operations so far that tried to change or sync something, one line each.</summary>
    public List<string> Journal { get; } = [];

    /// <summary>The paths of all files.</summary>
    public IEnumerable<string> Paths => PathsBelow("");

    /// <summary>
    /// From the given operation on, all throw a <see cref="CrashException"/>, so that nothing is cleaned up. The next
    /// operation is 1.
    /// </summary>
    public void CrashAt(int operation) => _crashAt = Journal.Count + operation;

    /// <summary>Makes one operation fail. The next operation is 1.</summary>
    public void FailAt(int operation, int errno = 5)
    {
        _failAt = Journal.Count + operation;
        _errno = errno;
    }

    /// <summary>The machine loses power. The seed decides which unsynced sectors and names survive.</summary>
    public void PowerCut(int seed)
    {
        Random = Seeded(seed);
        PowerCut();
        Restart();
    }

    /// <summary>The process ends, but the machine keeps running.</summary>
    public void Restart()
    {
        _crashAt = int.MaxValue;
        _failAt = 0;
        ProcessKilled();
    }

    public byte[] Content(string path)
    {
        using IFile file = Open(path, FileOpenMode.Read);
        byte[] content = new byte[file.LengthBytes];
        file.Read(0, content);
        return content;
    }

    /// <summary>Creates or replaces a file, durably.</summary>
    public void SetContent(string path, byte[] content)
    {
        string directory = Path.GetDirectoryName(path)!;
        DurableFiles.CreateDirectory(this, directory);
        if (FileExists(path))
        {
            Delete(path);
        }

        using IFile file = Open(path, FileOpenMode.CreateNew);
        file.Write(0, content);
        file.DataSync();
        SyncDirectory(directory);
    }

    /// <summary>Copies what programs see to a new disk, all of it durable.</summary>
    public ScriptedDisk Clone()
    {
        ScriptedDisk copy = new();
        copy.RestoreFrom(this);
        return copy;
    }

    /// <summary>
    /// The system tried to write the unsynced data, and failed. No process is left that would get the error.
    /// </summary>
    public void FailWriteback(int seed) => AllFiles().ForEach(file => file.FailSync(Seeded(seed), mayEvict: false));

    /// <summary>The system needs memory, and drops the pages that it considers written.</summary>
    public void DropCaches() => AllFiles().ForEach(file => file.EvictCleanSectors());

    /// <summary>Paths that are on another volume.</summary>
    public HashSet<string> MountPoints { get; } = [];

    public override FileStatus? Stat(string path) =>
        base.Stat(path) is { } found && MountPoints.Contains(path)
            ? found with
            {
                Id = found.Id with { Device = 1 },
            }
            : base.Stat(path);

    internal override void BeforeOperation(string name, string path, long offsetBytes, int lengthBytes)
    {
        Journal.Add(offsetBytes < 0 ? $"{name} {path}" : $"{name} {path} {offsetBytes}+{lengthBytes}");
        if (Journal.Count >= _crashAt)
        {
            throw new CrashException();
        }

        if (Journal.Count == _failAt)
        {
            Random = Seeded(_failAt);
            throw new StorageIoException(name, path, offsetBytes, _errno, "made to fail by the test");
        }
    }

    private static RandomStream Seeded(int seed) => new((ulong)seed, "disk");

    private IEnumerable<string> PathsBelow(string directory) =>
        ListFiles(directory)
            .Select(name => Path.Combine(directory, name).Replace('\\', '/'))
            .Concat(
                ListDirectories(directory)
                    .SelectMany(name => PathsBelow(Path.Combine(directory, name).Replace('\\', '/')))
            );
}

/// <summary>The process or its machine stopped here.</summary>
public sealed class CrashException : Exception;
