using System.Text;
using RaftStore.Raft;
using RaftStore.Raft.Log;
using RaftStore.Raft.Membership;
using RaftStore.Storage.Files;
using RaftStore.Storage.Tests.Files;
using RaftStore.Storage.Tests.Wal;
using RaftStore.Storage.Wal;

namespace RaftStore.Storage.Tests;

public sealed class DataDirectoryTests
{
    private const string Root = "data/n2";
    private const string IdentityPath = "data/n2/identity.json";

    internal static NodeIdentity Identity(BootstrapPhase state = BootstrapPhase.Formed) =>
        new(
            new ClusterId(0x0123456789ABCDEF),
            N2,
            "n2",
            state,
            new Configuration([
                new Member(N1, "n1", "127.0.0.1:7501", "http://127.0.0.1:7401"),
                new Member(N2, "n2", "127.0.0.1:7502", ""),
            ])
        );

    private static ScriptedDisk Formed()
    {
        ScriptedDisk disk = new();
        using DataDirectory directory = DataDirectory.Open(disk, Root);
        directory.WriteIdentity(Identity());
        return disk;
    }

    private static DataDirectoryException Refused(ScriptedDisk disk)
    {
        string[] before = [.. disk.Paths];
        DataDirectoryException refusal = Assert.Throws<DataDirectoryException>(() => DataDirectory.Open(disk, Root));
        Assert.Equal(before, disk.Paths);
        return refusal;
    }

    [Fact]
    public void WriteIdentity_Reopened_ReturnsIt()
    {
        ScriptedDisk disk = new();
        using (DataDirectory directory = DataDirectory.Open(disk, Root))
        {
            Assert.Null(directory.Identity);
            directory.WriteIdentity(Identity(BootstrapPhase.Forming));
            directory.WriteIdentity(Identity());
        }

        using DataDirectory reopened = DataDirectory.Open(disk, Root);
        Assert.Equal(Identity() with { InitialMembers = reopened.Identity!.InitialMembers }, reopened.Identity);
        Assert.Equal(Identity().InitialMembers.Voters.ToArray(), reopened.Identity.InitialMembers.Voters.ToArray());
        Assert.Equal("data/n2/wal", reopened.WalPath);
        Assert.Equal("data/n2/snapshots", reopened.SnapshotPath);
    }

    [Fact]
    public void WriteIdentity_NodeReplacesOneWithItsName_ReturnsIt()
    {
        ScriptedDisk disk = new();
        Member[] voters =
        [
            new(N1, "n1", "127.0.0.1:7501", "http://127.0.0.1:7401") { Instance = 5 },
            new(N2, "n2", "127.0.0.1:7502", ""),
        ];
        Member self = new(N4, "n2", "127.0.0.1:7502", "")
        {
            Instance = 77,
            AutoPromote = true,
            Replaces = N2,
        };
        NodeIdentity joined = new(
            new ClusterId(7),
            self.Id,
            self.Name,
            BootstrapPhase.Formed,
            new Configuration(voters, [], [self], new NodeId(9))
        )
        {
            Instance = 77,
        };

        using (DataDirectory directory = DataDirectory.Open(disk, Root))
        {
            directory.WriteIdentity(joined);
        }

        using DataDirectory reopened = DataDirectory.Open(disk, Root);
        Assert.Equal(joined with { InitialMembers = reopened.Identity!.InitialMembers }, reopened.Identity);
        Assert.Equal(voters, reopened.Identity.InitialMembers.Voters.ToArray());
        Assert.Equal([self], reopened.Identity.InitialMembers.Learners.ToArray());
        Assert.Equal(new NodeId(9), reopened.Identity.InitialMembers.NextId);
    }

    [Fact]
    public void Open_InUse_RefusedWithoutChange()
    {
        ScriptedDisk disk = Formed();
        using DataDirectory first = DataDirectory.Open(disk, Root);

        Assert.Contains("another process", Refused(disk).Message);
        first.Dispose();
        using DataDirectory second = DataDirectory.Open(disk, Root);
        Assert.NotNull(second.Identity);
    }

    [Theory]
    [InlineData("notes.txt")]
    [InlineData("wal/0000000000000001.wal")]
    public void Open_ForeignDirectory_RefusedWithoutChange(string file)
    {
        ScriptedDisk disk = new();
        disk.CreateDirectory(System.IO.Path.GetDirectoryName($"{Root}/{file}")!);
        disk.SetContent($"{Root}/{file}", [1]);

        Assert.Contains($"not a node's directory (it holds {file.Split('/')[0]})", Refused(disk).Message);
    }

    [Fact]
    public void Open_OnlyForeignSubdirectories_IsRefused()
    {
        ScriptedDisk disk = new();
        disk.CreateDirectory(Root + "/photos");

        Assert.Contains("photos", Refused(disk).Message);
    }

    [Fact]
    public void Open_FreshVolume_Works()
    {
        ScriptedDisk disk = new();
        disk.CreateDirectory(Root + "/lost+found");

        using DataDirectory directory = DataDirectory.Open(disk, Root);
        Assert.Null(directory.Identity);
    }

    [Fact]
    public void Identity_AnyFlippedBit_IsRefused()
    {
        ScriptedDisk whole = Formed();
        byte[] content = whole.Content(IdentityPath);
        for (int place = 0; place < content.Length; place++)
        {
            for (int bit = 0; bit < 8; bit++)
            {
                ScriptedDisk disk = whole.Clone();
                byte[] damaged = [.. content];
                damaged[place] ^= (byte)(1 << bit);
                disk.SetContent(IdentityPath, damaged);
                DataDirectoryException refusal = Assert.Throws<DataDirectoryException>(() =>
                    DataDirectory.Open(disk, Root)
                );
                Assert.Equal(IdentityPath, refusal.Path);
            }
        }
    }

    [Fact]
    public void Identity_CutAtAnyByte_IsRefused()
    {
        ScriptedDisk disk = Formed();
        byte[] content = disk.Content(IdentityPath);
        for (int cut = 0; cut < content.Length; cut++)
        {
            disk.SetContent(IdentityPath, content[..cut]);
            Assert.Equal(
                IdentityPath,
                Assert.Throws<DataDirectoryException>(() => DataDirectory.Open(disk, Root)).Path
            );
        }
    }

    [Fact]
    public void Identity_NewerFormat_RefusedWithReason()
    {
        ScriptedDisk disk = Formed();
        string text = Encoding.UTF8.GetString(disk.Content(IdentityPath)).Replace("\"format\": 1", "\"format\": 2");
        int end = text.IndexOf(",\n  \"crc32c\"");
        uint crc = Crc32C.Compute(Encoding.UTF8.GetBytes(text[..end]));
        disk.SetContent(IdentityPath, Encoding.UTF8.GetBytes($"{text[..end]},\n  \"crc32c\": \"{crc:x8}\"\n}}\n"));

        Assert.Contains("format 2", Refused(disk).Message);
    }

    [Fact]
    public void Identity_Huge_RefusedWithoutReading()
    {
        ScriptedDisk disk = Formed();
        disk.SetContent(IdentityPath, new byte[IdentityFile.MaxLengthBytes + 1]);

        Assert.Contains("but can have at most", Refused(disk).Message);
    }

    [Theory]
    [InlineData("hardstate")]
    [InlineData("durable")]
    public void Open_FormedNodeWithoutLog_IsRefused(string missing)
    {
        ScriptedDisk disk = Formed();
        disk.Delete($"{Root}/wal/{missing}");

        Assert.Contains("missing", Refused(disk).Message);
    }

    [Fact]
    public void Bootstrap_AnotherCluster_StartsNewLog()
    {
        ScriptedDisk disk = new();
        using DataDirectory directory = DataDirectory.Open(disk, Root);
        directory.WriteIdentity(Identity(BootstrapPhase.Forming));
        WalDirectoryOf(disk, new ClusterId(9));
        NodeIdentity other = Identity() with { Cluster = new ClusterId(77) };
        directory.WriteIdentity(other with { State = BootstrapPhase.Forming });
        directory.WriteIdentity(other);

        using WriteAheadLog log = WriteAheadLog.Open(
            disk,
            directory.WalPath,
            other.Cluster,
            LogDriver.Small,
            default,
            out RecoveredLog recovered
        );
        Assert.Equal(default, recovered.HardState);
    }

    [Fact]
    public void PowerCut_DuringBootstrap_LeavesOldOrNewIdentity()
    {
        for (int step = 1; ; step++)
        {
            bool crashed = false;
            for (int seed = 0; seed < 4; seed++)
            {
                ScriptedDisk disk = new();
                disk.CrashAt(step);
                BootstrapPhase? written = null;
                try
                {
                    using DataDirectory directory = DataDirectory.Open(disk, Root);
                    directory.WriteIdentity(Identity(BootstrapPhase.Forming));
                    written = BootstrapPhase.Forming;
                    directory.WriteIdentity(Identity());
                    written = BootstrapPhase.Formed;
                }
                catch (CrashException)
                {
                    crashed = true;
                }

                disk.PowerCut(seed);
                using DataDirectory reopened = DataDirectory.Open(disk, Root);
                BootstrapPhase? found = reopened.Identity?.State;
                Assert.True(
                    found == written || found == (written is null ? BootstrapPhase.Forming : BootstrapPhase.Formed),
                    $"step {step}: {found} after {written}"
                );
                reopened.WriteIdentity(Identity());
                using WriteAheadLog log = WriteAheadLog.Open(
                    disk,
                    reopened.WalPath,
                    Identity().Cluster,
                    LogDriver.Small,
                    default,
                    out _
                );
            }

            if (!crashed)
            {
                return;
            }
        }
    }

    [Fact]
    public void Open_JoinInterruptedBeforeTheLog_FinishesIt()
    {
        ScriptedDisk disk = new();
        Member self = new(N3, "n3", "127.0.0.1:7503", "") { Instance = 77 };
        Configuration members = new(Identity().InitialMembers.Voters, [], [self], N4);
        using (DataDirectory directory = DataDirectory.Open(disk, Root))
        {
            directory.WriteIdentity(
                new NodeIdentity(new ClusterId(7), self.Id, self.Name, BootstrapPhase.Forming, members)
                {
                    Instance = 77,
                }
            );
        }

        using DataDirectory reopened = DataDirectory.Open(disk, Root);

        Assert.Equal(BootstrapPhase.Formed, reopened.Identity!.State);
        Assert.True(disk.DirectoryExists(reopened.WalPath));
    }

    private static void WalDirectoryOf(ScriptedDisk disk, ClusterId cluster)
    {
        disk.CreateDirectory(Root + "/wal");
        WalDirectory.Begin(disk, Root + "/wal", cluster);
    }
}
