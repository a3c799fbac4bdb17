using System.Runtime.InteropServices;
using System.Runtime.Versioning;

namespace RaftStore.Backup.Tests;

/// <summary>What a reader may not read is neither absent nor damaged.</summary>
[SupportedOSPlatform("linux")]
public sealed class DeniedAccessTests
{
    private const int Nobody = 65534;

    private const UnixFileMode Listable = UnixFileMode.UserRead | UnixFileMode.GroupRead | UnixFileMode.OtherRead;
    private const UnixFileMode Open = (UnixFileMode)0b111_101_101;

    [Theory]
    [InlineData("", UnixFileMode.None)]
    [InlineData("00000000000000ab", UnixFileMode.None)]
    [InlineData("00000000000000ab/manifest", UnixFileMode.None)]
    [InlineData("00000000000000ab/snapshots", UnixFileMode.None)]
    [InlineData("00000000000000ab/changes", Listable)]
    public void List_PathThatMayNotBeRead_FailsAndNamesTheUserId(string path, UnixFileMode mode)
    {
        Requires.Linux("setfsuid drops root's access for one thread");
        using TempDirectory directory = new();
        using ArchiveFixture source = new(directory.FullName);
        source.Backup();
        source.Put(1);
        source.Changes(after: 1);
        foreach (
            string entry in Directory
                .GetFileSystemEntries(directory.FullName, "*", SearchOption.AllDirectories)
                .Append(directory.FullName)
        )
        {
            File.SetUnixFileMode(entry, Open);
        }

        File.SetUnixFileMode(directory.PathOf(path), mode);
        int user = SetFileSystemUser(Nobody);
        Exception? failure = Record.Exception(() => source.Archive.List(source.Cluster));
        _ = SetFileSystemUser(user);
        File.SetUnixFileMode(directory.PathOf(path), Open);

        Assert.Equal(BackupError.Unavailable, Assert.IsType<BackupException>(failure).Error);
        Assert.Contains("the same numeric user id", failure.Message);
    }

    /// <summary>Has an effect only for root. Returns the previous user.</summary>
    [DllImport("libc", EntryPoint = "setfsuid")]
    private static extern int SetFileSystemUser(int user);
}
