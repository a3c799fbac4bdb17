using RaftStore.Daemon;

namespace RaftStore.Server.Tests.Hosting;

public sealed class StartupPagesTests
{
    private const string Program = "/opt/my store/raftstore";

    [Theory]
    [InlineData("r-xp", Program, 0, 0, true)]
    [InlineData("r--p", Program, 0, 0, true)]
    [InlineData("r--p", Program, 4, 0, false)]
    [InlineData("r--p", Program, 0, 4, false)]
    [InlineData("rw-p", Program, 0, 0, false)]
    [InlineData("r--p", "/lib/libc.so.6", 0, 0, false)]
    [InlineData("r--p", "", 0, 0, false)]
    public void FindUnmodified_AnyMapping_IsFoundOnlyIfTheFileCanRestoreIt(string permissions, string file, int anonymous, int swapped, bool isFound)
    {
        string smaps = $"""
            1000-2000 r--p 00000000 fe:00 7                   {Program}
            Anonymous:             0 kB
            Swap:                  0 kB
            VmFlags: rd mr mw me
            2000-a000 {permissions} 00001000 fe:00 7                   {file}
            Anonymous:             {anonymous} kB
            Swap:                  {swapped} kB
            """;

        List<(nuint Start, nuint End)> found = StartupPages.FindUnmodified(smaps.Split('\n'), Program);

        Assert.Equal(isFound ? "1000-2000 2000-a000" : "1000-2000", string.Join(' ', found.Select(range => $"{range.Start:x}-{range.End:x}")));
    }
}
