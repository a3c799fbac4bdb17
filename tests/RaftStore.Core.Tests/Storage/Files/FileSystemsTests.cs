using RaftStore.Storage.Files;

namespace RaftStore.Storage.Tests.Files;

public sealed class FileSystemsTests
{
    [Theory]
    [InlineData(null, true, typeof(PosixFileSystem))]
    [InlineData("", true, typeof(PosixFileSystem))]
    [InlineData("posix", true, typeof(PosixFileSystem))]
    [InlineData("portable", true, typeof(PortableFileSystem))]
    [InlineData(null, false, typeof(PortableFileSystem))]
    [InlineData("portable", false, typeof(PortableFileSystem))]
    public void Select_ValidName_ReturnsThatFileSystem(string? name, bool isLinux, Type expected)
    {
        if (isLinux)
        {
            Requires.Linux("it selects Linux's file system");
        }

        Assert.IsType(expected, FileSystems.Select(name, isLinux));
    }

    [Theory]
    [InlineData("memory", true)]
    [InlineData("posix", false)]
    public void Select_InvalidName_SaysWhatToUse(string name, bool isLinux) =>
        Assert.Equal(
            $"RAFTSTORE_FILE_SYSTEM is '{name}'. Use 'portable', or 'posix' on Linux, or unset it.",
            Assert.Throws<FormatException>(() => FileSystems.Select(name, isLinux)).Message
        );
}
