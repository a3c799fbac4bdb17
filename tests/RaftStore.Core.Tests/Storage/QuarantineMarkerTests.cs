using System.Text;
using RaftStore.Raft;
using RaftStore.Storage.Tests.Files;

namespace RaftStore.Storage.Tests;

/// <summary>
/// Whatever happens while a quarantine mark is written, it is there or it is not. An unreadable mark still counts.
/// </summary>
public sealed class QuarantineMarkerTests
{
    private const string Root = "data/n2";

    private static readonly QuarantineInfo Note = new(
        3000,
        "0102030405060708090a0b0c0d0e0f10",
        "1112131415161718191a1b1c1d1e1f20",
        HasMajority: false
    );

    [Fact]
    public void Marker_Written_IsFound()
    {
        ScriptedDisk disk = Formed();
        Assert.Null(MarkOf(disk).Read());

        MarkOf(disk).Write(Note);
        Assert.Equal(Note, MarkOf(disk).Read());
        MarkOf(disk).Write(Note with { Index = 4000, HasMajority = true });
        Assert.Equal(Note with { Index = 4000, HasMajority = true }, MarkOf(disk).Read());
    }

    [Theory]
    [InlineData("")]
    [InlineData("{")]
    [InlineData("[]")]
    [InlineData("{\"index\":\"x\"}")]
    [InlineData("{\"index\":1,\"ownHash\":\"a\",\"otherHash\":\"b\"}")]
    public void Marker_Damaged_CountsAsFoundByAMajority(string content)
    {
        ScriptedDisk disk = Formed();
        MarkOf(disk).Write(Note);
        disk.SetContent($"{Root}/{QuarantineMarker.Name}", Encoding.UTF8.GetBytes(content));

        Assert.Equal(new QuarantineInfo(0, "", "", HasMajority: true), MarkOf(disk).Read());
    }

    [Fact]
    public void PowerCut_AnyStep_LeavesOldOrNewMarker()
    {
        bool crashed = true;
        for (int step = 1; crashed; step++)
        {
            crashed = false;
            for (int seed = 0; seed < 4; seed++)
            {
                ScriptedDisk disk = Formed();
                disk.CrashAt(step);
                List<QuarantineInfo?> possible = [null];
                try
                {
                    possible = [null, Note];
                    MarkOf(disk).Write(Note);
                    possible = [Note];
                }
                catch (CrashException)
                {
                    crashed = true;
                }

                disk.PowerCut(seed);
                Assert.Contains(MarkOf(disk).Read(), possible);
            }
        }
    }

    [Fact]
    public void CommitReplacement_MarkedDirectory_ArchivesTheMarker()
    {
        ClusterId coming = new(0xFEDCBA9876543210);
        bool crashed = true;
        for (int step = 1; crashed; step++)
        {
            crashed = false;
            ScriptedDisk disk = Formed();
            MarkOf(disk).Write(Note);
            MarkAsOlderCopy(disk);
            Form(disk, $"{Root}/recovery.tmp", coming);
            disk.CrashAt(step);
            try
            {
                using DataDirectory directory = DataDirectory.Open(disk, Root);
                directory.CommitReplacement();
            }
            catch (CrashException)
            {
                crashed = true;
            }

            disk.PowerCut(step);
            using DataDirectory reopened = DataDirectory.Open(disk, Root);
            Assert.Equal(reopened.Identity!.Cluster == coming ? null : Note, reopened.Quarantine.Read());
            Assert.Equal(
                reopened.Identity.Cluster == coming,
                disk.FileExists($"{Root}/before-{coming}/{QuarantineMarker.Name}")
            );
            Assert.Equal(reopened.Identity.Cluster != coming, reopened.IsOlderCopy);
        }
    }

    [Fact]
    public void OlderCopy_Marked_SurvivesAPowerCutUntilErased()
    {
        ScriptedDisk disk = Formed();
        MarkAsOlderCopy(disk);
        disk.PowerCut(1);

        using DataDirectory directory = DataDirectory.Open(disk, Root);
        Assert.True(directory.IsOlderCopy);
        directory.Erase();
        Assert.False(directory.IsOlderCopy);
    }

    private static void MarkAsOlderCopy(ScriptedDisk disk)
    {
        using DataDirectory directory = DataDirectory.Open(disk, Root);
        directory.MarkAsOlderCopy();
    }

    private static QuarantineMarker MarkOf(ScriptedDisk disk)
    {
        disk.Restart();
        using DataDirectory directory = DataDirectory.Open(disk, Root);
        return directory.Quarantine;
    }

    private static ScriptedDisk Formed()
    {
        ScriptedDisk disk = new();
        Form(disk, Root, DataDirectoryTests.Identity().Cluster);
        return disk;
    }

    private static void Form(ScriptedDisk disk, string path, ClusterId cluster)
    {
        using DataDirectory directory = DataDirectory.Open(disk, path);
        directory.WriteIdentity(DataDirectoryTests.Identity() with { Cluster = cluster });
    }
}
