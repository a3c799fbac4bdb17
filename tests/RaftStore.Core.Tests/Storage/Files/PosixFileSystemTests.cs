using System.Runtime.Versioning;
using RaftStore.Storage.Files;

namespace RaftStore.Storage.Tests.Files;

[SupportedOSPlatform("linux")]
public sealed class PosixFileSystemTests() : FileSystemContract(Create())
{
    [Fact]
    public void FollowLinks_RelativeTargetInALinkedDirectory_FindsTheRightFile()
    {
        Files.CreateDirectory(Root + "/far/backups");
        File.CreateSymbolicLink(Root + "/near", "far/backups");
        File.CreateSymbolicLink(Root + "/far/backups/latest", "../kept.snap");
        File.CreateSymbolicLink(Root + "/circle", "circle");

        string found = PosixFileSystem.FollowLinks(Root + "/near/latest");

        File.WriteAllText(Root + "/near/latest", "x");
        Assert.Equal("x", File.ReadAllText(found));
        Assert.Equal("kept.snap", System.IO.Path.GetFileName(found));
        Assert.Equal(found, PosixFileSystem.FollowLinks(found));
        Assert.Throws<StorageIoException>(() => PosixFileSystem.FollowLinks(Root + "/circle"));
        Assert.Throws<StorageIoException>(() => PosixFileSystem.FollowLinks(Root + "/none/x"));
    }

    [Fact]
    public void IsSpecialFile_FilesAndDirectories_AreNot()
    {
        File.WriteAllText(Root + "/f", "");
        File.CreateSymbolicLink(Root + "/link", "f");

        Assert.All([Root + "/f", Root + "/link", Root, Root + "/none"], path =>
            Assert.False(PosixFileSystem.IsSpecialFile(path), path)
        );
        Assert.True(PosixFileSystem.IsSpecialFile("/dev/null"));
    }

    [Fact]
    public void Modes_NewFiles_AllowOnlyOwner()
    {
        Files.CreateDirectory(Root + "/d/e");
        using IFile file = Files.Open(Root + "/d/e/f", FileOpenMode.CreateNew);

        Assert.Equal(
            UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute,
            File.GetUnixFileMode(Root + "/d/e")
        );
        Assert.Equal(UnixFileMode.UserRead | UnixFileMode.UserWrite, File.GetUnixFileMode(Root + "/d/e/f"));
    }

    [Fact]
    public void CreateDirectory_ParentNotWritable_Fails()
    {
        StorageIoException failure = Assert.Throws<StorageIoException>(() =>
            Files.CreateDirectory("/proc/raftstore/deep")
        );

        Assert.Equal(("mkdir", "/proc/raftstore"), (failure.Operation, failure.Path));
    }

    [Fact]
    public void Errors_OfTheSystem_KeepTheirErrno()
    {
        const int badDescriptor = 9;
        const int isDirectory = 21;
        File.WriteAllText(Root + "/f", "");
        using IFile read = Files.Open(Root + "/f", FileOpenMode.Read);

        Check("pwrite", Root + "/f", badDescriptor, () => read.Write(5, [1]));
        Check("unlink", Root, isDirectory, () => Files.Delete(Root));
        Check("readdir", Root + "/missing", 0, () => Files.ListFiles(Root + "/missing"));
    }

    private static PosixFileSystem Create()
    {
        Requires.Linux("it calls Linux's C library");
        return new PosixFileSystem();
    }
}
