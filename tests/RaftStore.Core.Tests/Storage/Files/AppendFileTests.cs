using RaftStore.Storage.Files;

namespace RaftStore.Storage.Tests.Files;

public sealed class AppendFileTests : IDisposable
{
    private readonly TempDirectory _directory = new();

    private string Path => _directory.PathOf("log");

    public AppendFileTests() => Requires.Linux("it calls Linux's C library, and uses /dev/full");

    public void Dispose() => _directory.Dispose();

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void File_RenamedOrReplaced_IsNoLongerAtItsPath(bool isPortable)
    {
        File.WriteAllText(Path, "old\n");
        using IAppendFile file = isPortable ? new PortableAppendFile(Path) : new PosixAppendFile(Path);
        file.Append("new\n"u8);
        file.Check();
        Assert.Equal((true, 8), (file.IsAtPath, file.LengthBytes));

        File.Move(Path, Path + ".1");
        Assert.False(file.IsAtPath);

        File.WriteAllText(Path, "");
        Assert.False(file.IsAtPath);
        Assert.Equal("old\nnew\n", File.ReadAllText(Path + ".1"));
    }

    [Fact]
    public void Check_DeviceThatTakesNothing_Fails()
    {
        using PosixAppendFile file = new("/dev/full");

        Assert.Equal("No space left on device", Assert.Throws<IOException>(file.Check).Message);
    }
}
