using RaftStore.Raft;
using RaftStore.Storage.Files;
using RaftStore.Storage.Tests.Wal;
using RaftStore.Storage.Wal;
using RaftStore.TestKit.Processes;

namespace RaftStore.Storage.Tests.Files;

/// <summary>
/// Real failures of real system calls: we must see the errors that the base class library hides.
/// </summary>
[Trait("Category", "Extended")]
public sealed class SyncFailureTests : IDisposable
{
    private readonly string _directory = System.IO.Path.Combine(
        System.IO.Path.GetTempPath(),
        "raftstore-sync-" + Guid.NewGuid().ToString("N")
    );

    public void Dispose()
    {
        if (Directory.Exists(_directory))
        {
            Directory.Delete(_directory, recursive: true);
        }
    }

    [Fact]
    public async Task FDataSync_AnyFailure_IsReported()
    {
        Requires.Strace();
        int undisturbed = Acknowledged(await RunAsync("inject=none"), out bool hasFailed);
        Assert.False(hasFailed);
        Assert.Equal(SyncProbe.BatchCount, undisturbed);

        // Creating four files, both slots of three of them when opening, a vote in two copies, and the batches.
        const int syncs = 4 + 6 + 2 + SyncProbe.BatchCount;
        foreach (string error in new[] { "EIO", "ENOSPC", "EDQUOT" })
        {
            for (int number = 1; number <= syncs; number += error == "EIO" ? 1 : 6)
            {
                Dispose();
                string output = await RunAsync($"inject=fdatasync:error={error}:when={number}");
                int acknowledged = Acknowledged(output, out hasFailed);
                Assert.True(hasFailed, $"fdatasync {number} failed with {error}, and nobody noticed:\n{output}");
                Assert.Contains("fdatasync", output);

                // The page cache still has the written data, so a restart may find one batch more than was
                // acknowledged, but never fewer. Once it has repaired the log, its findings are durable, although no
                // later sync writes what the failed one left.
                ScriptedDisk disk = AsLinuxLeavesIt(seed: number);
                int found = Recovered(disk);
                Assert.InRange(found, acknowledged, acknowledged + 1);
                disk.PowerCut(number);
                Assert.Equal(found, Recovered(disk));
            }
        }

        Dispose();
        Acknowledged(await RunAsync($"inject=fdatasync:error=EIO:when={syncs + 1}"), out hasFailed);
        Assert.False(hasFailed, "there are more syncs than were tried");
    }

    [Fact]
    public async Task FSync_DirectoryFailure_IsReported()
    {
        Requires.Strace();
        for (int number = 1; number <= 3; number++)
        {
            Dispose();
            string output = await RunAsync($"inject=fsync:error=EIO:when={number}");
            Assert.Equal(0, Acknowledged(output, out bool hasFailed));
            Assert.True(hasFailed, output);
            Assert.Contains("fsync of", output);
        }
    }

    [Fact]
    public async Task SystemCall_Interrupted_IsRepeated()
    {
        Requires.Strace();
        string output = await RunAsync("inject=fdatasync:error=EINTR:when=3..6");

        Assert.Equal(SyncProbe.BatchCount, Acknowledged(output, out bool hasFailed));
        Assert.False(hasFailed);
    }

    private static int Acknowledged(string output, out bool hasFailed)
    {
        string[] lines = output.Split('\n', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries);
        hasFailed = lines.Any(line => line.StartsWith("failed: "));
        return lines.Count(line => line.StartsWith("durable "));
    }

    private async Task<string> RunAsync(string injection)
    {
        Directory.CreateDirectory(_directory);
        string probe = typeof(SyncProbe).Assembly.Location;
        string[] trace = injection == "inject=none" ? [] : ["-e", injection];
        ProgramResult ran = await ProgramResult.RunAsync(
            "strace",
            [
                "-f",
                "-qq",
                "-o",
                "/dev/null",
                "-e",
                "trace=fdatasync,fsync",
                .. trace,
                "dotnet",
                probe,
                "sync-probe",
                _directory + "/wal",
            ]
        );
        Assert.True(ran.Code is 0 or 4, $"exit code {ran.Code}: {ran.Printed}");
        Assert.Equal(ran.Code == 4, ran.Printed.Contains("failed: "));
        return ran.Printed;
    }

    /// <summary>Everything written; of that, only the part known to be durable survives a power failure.</summary>
    private ScriptedDisk AsLinuxLeavesIt(int seed)
    {
        ScriptedDisk disk = new();
        DurableFiles.CreateDirectory(disk, LogDriver.Directory);
        foreach (string path in Directory.GetFiles(_directory + "/wal"))
        {
            disk.SetContent($"{LogDriver.Directory}/{System.IO.Path.GetFileName(path)}", File.ReadAllBytes(path));
        }

        if (!disk.FileExists($"{LogDriver.Directory}/{DurableLogEndFile.Name}"))
        {
            return disk;
        }

        using DurableLogEndFile durable = DurableLogEndFile.Open(disk, LogDriver.Directory, new ClusterId(1));
        string segment = WalDirectory.SegmentPath(LogDriver.Directory, durable.Value.Position.Segment);
        if (disk.FileExists(segment))
        {
            int end = (int)durable.Value.Position.OffsetBytes;
            byte[] written = disk.Content(segment);
            disk.SetContent(segment, [.. written[..end], .. new byte[written.Length - end]]);
            using IFile file = disk.Open(segment, FileOpenMode.ReadWrite);
            file.Write(end, written.AsSpan(end));
            disk.FailWriteback(seed);
        }

        return disk;
    }

    private static int Recovered(ScriptedDisk disk)
    {
        using WriteAheadLog log = WriteAheadLog.Open(
            disk,
            LogDriver.Directory,
            new ClusterId(1),
            LogDriver.Small,
            EntryId.Zero,
            out RecoveredLog recovered
        );
        return recovered.Batches.Count;
    }
}
