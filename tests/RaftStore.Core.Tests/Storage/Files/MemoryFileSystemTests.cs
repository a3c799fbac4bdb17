using RaftStore.Storage.Files;

namespace RaftStore.Storage.Tests.Files;

public sealed class MemoryFileSystemTests() : FileSystemContract(new MemoryFileSystem())
{
    [Fact]
    public void Write_BeyondTheCapacity_ReportsAFullDiskButAllowsOverwrites()
    {
        MemoryFileSystem files = new() { CapacityBytes = 4 };
        using IFile file = files.Open("f", FileOpenMode.CreateNew);
        file.Write(0, [1, 2, 3]);

        Assert.True(Assert.Throws<StorageIoException>(() => file.Write(3, [4, 5])).IsDiskFull);
        file.Write(0, [6, 7, 8]);
        Assert.Equal((3, 1), (files.UsedBytes, files.FreeBytes("")));
    }

    [Fact]
    public void DataSync_HookThrows_Fails()
    {
        MemoryFileSystem files = new()
        {
            BeforeSync = path => throw new StorageIoException("fdatasync", path, -1, Errno.InputOutput, "broken"),
        };
        using IFile file = files.Open("f", FileOpenMode.CreateNew);

        Check("fdatasync", "f", Errno.InputOutput, file.DataSync);
    }
}
