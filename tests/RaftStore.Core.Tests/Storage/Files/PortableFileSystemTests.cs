using System.Runtime.Versioning;
using RaftStore.Storage.Files;

namespace RaftStore.Storage.Tests.Files;

[SupportedOSPlatform("linux")]
public sealed class PortableFileSystemTests() : FileSystemContract(new PortableFileSystem())
{
    [Fact]
    public void Modes_NewFiles_AllowOnlyOwner()
    {
        Requires.Unix("it reads file modes");
        Files.CreateDirectory(Root + "/d/e");
        using IFile file = Files.Open(Root + "/d/e/f", FileOpenMode.CreateNew);

        Assert.Equal(
            UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute,
            File.GetUnixFileMode(Root + "/d/e")
        );
        Assert.Equal(UnixFileMode.UserRead | UnixFileMode.UserWrite, File.GetUnixFileMode(Root + "/d/e/f"));
    }

    [Fact]
    public void Lock_HeldThroughEitherFileSystem_ExcludesTheOther()
    {
        Requires.Linux("it calls Linux's C library");
        PosixFileSystem posix = new();
        using IDisposable? first = posix.TryLock(Root + "/a");
        using IDisposable? second = Files.TryLock(Root + "/b");

        Assert.Null(Files.TryLock(Root + "/a"));
        Assert.Null(posix.TryLock(Root + "/b"));
    }

    [Fact]
    public void Write_FullDevice_ReportsAFullDisk()
    {
        Requires.Linux("it uses /dev/full");
        using IFile full = Files.Open("/dev/full", FileOpenMode.ReadWrite);

        Assert.True(Assert.Throws<StorageIoException>(() => full.Write(0, [1])).IsDiskFull);
    }

    [Theory]
    [InlineData(28, true, Errno.NoSpace)]
    [InlineData(69, true, Errno.QuotaExceeded)]
    [InlineData(35, true, Errno.WouldBlock)]
    [InlineData(11, true, 0)]
    [InlineData(122, true, 0)]
    [InlineData(69, false, 69)]
    [InlineData(unchecked((int)0x80070070), false, Errno.NoSpace)]
    [InlineData(unchecked((int)0x80070020), false, Errno.WouldBlock)]
    [InlineData(unchecked((int)0x80070050), false, Errno.AlreadyExists)]
    [InlineData(unchecked((int)0x8007001C), false, 0)]
    public void ErrnoOf_ErrorOfAnotherSystem_IsTheNumberOfLinux(int hResult, bool isMacOS, int expected) =>
        Assert.Equal(expected, PortableFileSystem.ErrnoOf(new IOException("failed", hResult), isMacOS));

    [Fact]
    public void FollowLinks_LinkToAMissingFile_FindsItsPath()
    {
        Requires.Unix("it creates symbolic links");
        File.CreateSymbolicLink(Root + "/latest", "next");
        File.CreateSymbolicLink(Root + "/next", "backup.snap");
        File.CreateSymbolicLink(Root + "/cycle", "cycle");

        Assert.Equal(Root + "/backup.snap", PortableFileSystem.FollowLinks(Root + "/latest"));
        Assert.Equal(Root + "/backup.snap", PortableFileSystem.FollowLinks(Root + "/backup.snap"));
        Assert.Throws<StorageIoException>(() => PortableFileSystem.FollowLinks(Root + "/cycle"));
        Assert.Throws<StorageIoException>(() => PortableFileSystem.FollowLinks(Root + "/none/x"));
    }

    [Fact]
    public void IsDevice_OnlyPathsOfDevices_Are()
    {
        Requires.Unix("it uses /dev");
        Assert.True(PortableFileSystem.IsDevice("/dev/null"));
        Assert.False(PortableFileSystem.IsDevice("/device/backup.snap"));
    }
}
