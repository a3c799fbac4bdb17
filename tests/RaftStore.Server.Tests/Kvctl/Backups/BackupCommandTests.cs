using RaftStore.Backup;
using RaftStore.Backup.Tests;
using RaftStore.Kvctl.Tests.Fakes;

namespace RaftStore.Kvctl.Tests.Backups;

/// <summary><c>backup list</c>, <c>verify</c> and <c>restore</c> on a directory, and the files behind them.</summary>
public sealed class BackupCommandTests : IDisposable
{
    private const int HeaderBytes = 40,
        ChunkBytes = (64 << 10) + 16;

    private readonly TempDirectory _directory = new();

    private string Target => _directory.PathOf("target");

    private string Data => _directory.PathOf("data");

    public void Dispose() => _directory.Dispose();

    [Theory]
    [InlineData("", "restored revision 11 of cluster 00000000000000ab: 10 keys")]
    [InlineData("--revision 1", "restored revision 1 of")]
    [InlineData("--revision 3", "restored revision 3 of cluster 00000000000000ab: 2 keys")]
    [InlineData("--revision 10", "restored revision 10 of")]
    [InlineData("--time 2026-03-01T00:00:03.5Z", "restored revision 3 of")]
    [InlineData("--time 2026-03-01T01:00:03.123456789+01:00", "restored revision 3 of")]
    [InlineData("--time 2030-01-01T00:00:00Z", "restored revision 11 of")]
    [InlineData("--time 2030-01-01T00:00Z", "restored revision 11 of")]
    public async Task Restore_PointInARange_RestoresThatRevision(string options, string expected)
    {
        WriteTwoRanges();

        Shell.Ran ran = await RestoreAsync(options.Split(' ', StringSplitOptions.RemoveEmptyEntries));

        ran.AssertOk();
        Assert.StartsWith(expected, ran.Text);
    }

    [Theory]
    [InlineData("--revision 7", 1, "gap after revision 6. Choose one of these revisions: 1 to 6 (")]
    [InlineData("--time 2026-03-01T00:00:10Z", 1, "gap after revision 6")]
    [InlineData("--backup 0000000000000001-20260301T000001.000Z.snap", 1, "gap after revision 6")]
    [InlineData("--revision 12", 1, "revision 12 was not archived")]
    [InlineData("--time 2020-01-01T00:00:00Z", 1, "no verified backup at or before")]
    [InlineData("--time 9000d", 1, "no verified backup at or before")]
    [InlineData("--time 2026-03-01T00:00:03", 2, "not a time with a zone")]
    [InlineData("--revision 3 --time 2026-03-01T00:00:03Z", 2, "not both")]
    [InlineData("--source-cluster 00000000000000cd", 1, "holds no backups of cluster")]
    public async Task Restore_PointThatCannotBeRestored_IsRefused(string options, int code, string error)
    {
        WriteTwoRanges();

        AssertRefused(await RestoreAsync(options.Split(' ')), code, error);
    }

    // Defect: the restore stopped at the first file that was written after the time.
    [Fact]
    public async Task Restore_TimeBeforeAPartitionedNodeWrote_StopsAtTheFirstLaterChangeAndNeverInAGap()
    {
        using ArchiveFixture source = new(Target);
        source.Backup();
        source.Put(3);
        source.Changes(after: 1, lateSeconds: 60);
        source.Put(3);
        string next = source.PathOf(source.Changes(after: 4, lateSeconds: 60));
        source.Backup();
        string[] time = ["--time", "2026-03-01T00:00:07.5Z"];

        Assert.StartsWith("restored revision 6 ", (await RestoreAsync(time)).Text);

        Directory.Delete(Data, recursive: true);
        File.Delete(next);
        AssertRefused(await RestoreAsync(time), 1, "gap after revision 4");
    }

    [Theory]
    [InlineData(3)]
    [InlineData(0)]
    public async Task TruncatedChanges_AreRefusedAndAreHarmlessOnceReplaced(int changes)
    {
        using ArchiveFixture source = new(Target);
        source.Backup();
        source.Put(2);
        source.Changes(after: 1);
        source.Put(changes);
        ArchiveFile truncated = source.Changes(after: 3);
        Change(source.PathOf(truncated), bytes => bytes[..^70]);

        AssertRefused(await RestoreAsync(), 6, truncated.Name);
        AssertRefused(await RunAsync("verify", Target), 6, truncated.Name);

        source.Put(1);
        long last = source.Changes(after: 3).Revision;
        AssertRefused(await RunAsync("verify", Target), 0, $"{truncated.Name} is not needed");
        Assert.StartsWith($"restored revision {last} ", (await RestoreAsync()).Text);
    }

    [Fact]
    public async Task Verify_IntactFilesThatTheClusterGaveUp_AreRestorable()
    {
        using ArchiveFixture source = new(Target);
        ArchiveFile backup = source.Backup();
        source.Put(2);
        ArchiveFile changes = source.Changes(after: 1);
        source.Backup();
        source.Archive.Publish(source.Manifest.WithLost([backup, changes]).WithRepaired([backup, changes]));

        Assert.Contains("restorable: revisions 1 to 3, ", (await RunAsync("verify", Target)).Text);
    }

    [Fact]
    public async Task ListAndVerify_Gap_IsShownAndFailsOnlyIfTheNewestChangesAreLost()
    {
        ArchiveFile newestBackup = WriteTwoRanges();

        Assert.Contains(
            "\ngap:        revisions 7 to 8\nrestorable: revisions 9 to 11, ",
            (await RunAsync("list", Target)).Text
        );
        Assert.Equal(0, (await RunAsync("verify", Target)).Code);

        File.Delete(Path.Combine(Target, newestBackup.Path));
        AssertRefused(await RunAsync("verify", Target), 6, "11, cannot be restored");
        AssertRefused(await RestoreAsync(), 1, "gap after revision 6");
    }

    [Fact]
    public async Task Restore_DirectoryInUse_IsLeftUntouched()
    {
        WriteTwoRanges();
        Assert.Equal(0, (await RestoreAsync()).Code);
        string identity = await File.ReadAllTextAsync(Path.Combine(Data, "identity.json"));

        Assert.Equal(2, (await RestoreAsync("--revision", "3")).Code);
        Assert.Equal(identity, await File.ReadAllTextAsync(Path.Combine(Data, "identity.json")));
    }

    [Fact]
    public void Restore_BackupPrunedAfterTheListing_SaysSo()
    {
        using ArchiveFixture source = new(Target);
        ArchiveFile pruned = source.Backup();
        BackupCatalog catalog = source.Archive.List(source.Cluster);
        source.Put(1);
        source.Prune(source.Backup(), keep: 1);

        BackupException failure = Assert.Throws<BackupException>(() =>
            source.Archive.Restore(catalog, new RestorePoint(), _ => { })
        );

        Assert.StartsWith($"{pruned.Path} is no longer in the target", failure.Message);
    }

    [Fact]
    public async Task Restore_SeveralClusters_NeedsAChoice()
    {
        WriteTwoRanges();
        using ArchiveFixture fork = new(Target, cluster: 0xcd);
        fork.Backup();

        AssertRefused(
            await RestoreAsync(),
            2,
            "--source-cluster: 00000000000000ab (members n1; last written at 2026-03-01T00:00:15.000Z), 00000000000000cd"
        );
        Assert.Equal(0, (await RestoreAsync("--source-cluster", "00000000000000cd")).Code);
    }

    [Fact]
    public async Task Restore_NewestBackupDamaged_StartsFromAnOlderOneAndSaysSo()
    {
        using ArchiveFixture source = new(Target);
        source.Backup();
        source.Put(3);
        source.Changes(after: 1);
        ArchiveFile newer = source.Backup();
        source.Changes(after: 4);
        Change(source.PathOf(newer), bytes => [.. bytes[..^100], (byte)(bytes[^100] ^ 1), .. bytes[^99..]]);

        AssertRefused(await RestoreAsync("--backup", newer.Name), 6, newer.Name);
        AssertRefused(await RunAsync("verify", Target), 6, newer.Name);
        Shell.Ran ran = await RestoreAsync();
        Assert.StartsWith("restored revision 4 ", ran.Text);
        Assert.Contains(newer.Name, ran.Error);
    }

    [Theory]
    [InlineData("flipped")]
    [InlineData("truncated at a chunk")]
    [InlineData("truncated to the header")]
    [InlineData("reordered")]
    [InlineData("extended")]
    [InlineData("replaced by an older file")]
    public async Task Restore_EncryptedFileTamperedWith_IsRefused(string how)
    {
        string key = KeyFile("key", 'a');
        using ArchiveFixture source = new(Target, key);
        source.Put(4, valueBytes: 70_000);
        string older = source.PathOf(source.Backup());
        Change(source.PathOf(source.Backup()), bytes => how switch
            {
                "flipped" => [.. bytes[..100_000], (byte)(bytes[100_000] ^ 1), .. bytes[100_001..]],
                "truncated at a chunk" => bytes[..At(2)],
                "truncated to the header" => bytes[..At(0)],
                "reordered" => [.. bytes[..At(1)], .. bytes[At(2)..At(3)], .. bytes[At(1)..At(2)], .. bytes[At(3)..]],
                "extended" => [.. bytes, 0],
                _ => File.ReadAllBytes(older),
            });

        AssertRefused(await RestoreAsync("--key-file", key), 6, "is not authentic");

        static int At(int chunk) => HeaderBytes + (chunk * ChunkBytes);
    }

    [Fact]
    public async Task Restore_Encrypted_NeedsTheKeyOnAnyLine()
    {
        using ArchiveFixture source = new(Target, KeyFile("key", 'a'));
        source.Backup();
        source.Put(1);

        Assert.Equal(
            -1,
            (await File.ReadAllBytesAsync(source.PathOf(source.Changes(after: 1)))).AsSpan().IndexOf("key1"u8)
        );
        AssertRefused(await RestoreAsync(), 6, "is encrypted. Give the key file");
        AssertRefused(
            await RestoreAsync("--key-file", KeyFile("wrong", 'b')),
            6,
            $"encrypted with key {source.Archive.KeyId}, which is not in the key file"
        );
        AssertRefused(await RestoreAsync("--key-file", KeyFile("empty")), 2, "openssl rand -hex 32");
        Assert.Equal(0, (await RestoreAsync("--key-file", KeyFile("rotated", 'b', 'a'))).Code);
    }

    [Fact]
    public async Task Restore_UnencryptedFileWithAKey_IsRefused()
    {
        WriteTwoRanges();

        AssertRefused(await RestoreAsync("--key-file", KeyFile("key", 'a')), 6, "is not encrypted");
    }

    [Fact]
    public void Write_TargetReturnsOtherBytes_LeavesNoBackup()
    {
        using ArchiveFixture source = new(Target);
        source.Put(8, valueBytes: 70_000);

        BackupException failure = Assert.Throws<BackupException>(() =>
            source.Backup(path => Change(path, bytes => new byte[bytes.Length]))
        );

        Assert.Equal(BackupError.Unreadable, failure.Error);
        Assert.Empty(Directory.GetFiles(Target, "*", SearchOption.AllDirectories));
    }

    [Fact]
    public void Write_TargetFailsWhileChangesAreReadBack_KeepsTheIntactFile()
    {
        using ArchiveFixture source = new(Target);
        long after = source.Backup().Revision;
        source.Put(3);

        Assert.Throws<BackupException>(() =>
            source.Changes(after, () => throw new BackupException(BackupError.Unavailable, "the target is gone"))
        );

        Assert.Equal(after + 3, Assert.Single(source.Archive.List(source.Cluster).Ranges()).LastRevision);
    }

    [Fact]
    public void Prune_KeepsTheNewestVerifiedBackupsAndTouchesNothingElse()
    {
        using ArchiveFixture source = new(Target),
            other = new(Target, cluster: 0xcd);
        string[] foreign =
        [
            other.PathOf(other.Backup()),
            Path.Combine(Path.GetDirectoryName(source.PathOf(source.Backup()))!, "0-notes.txt"),
        ];
        File.WriteAllText(foreign[1], "");
        List<ArchiveFile> files = [];
        for (int after = 1; after <= 4; after++)
        {
            source.Put(1);
            files.AddRange(source.Changes(after), source.Backup());
        }

        Assert.Same(
            source.Manifest,
            source.Manifest.Pruned(new RetentionPolicy(1, 0, 0, 0), files[7] with { Revision = 9 })
        );
        source.Prune(files[7], keep: 2);

        BackupCatalog left = source.Archive.List(source.Cluster);
        Assert.Equal(
            files[4..].Select(file => file.Name),
            left.Backups.Concat(left.Changes).Select(file => file.Name).Order(StringComparer.Ordinal)
        );
        Assert.All(foreign, path => Assert.True(File.Exists(path), path));
    }

    // Defect: backups that were away for a moment made the cluster delete their changes, and then the backups
    // themselves.
    [Fact]
    public void Pruned_BackupsLostAndRepaired_KeepsThemAndTheirChangesUntilTheRulesDropThem()
    {
        using ArchiveFixture source = new(Target);
        ArchiveFile lost = source.Backup();
        source.Put(1);
        ArchiveFile changes = source.Changes(after: 1);
        source.Put(1);
        ArchiveFile newer = source.Backup();
        BackupManifest before = source.Manifest.WithLost([lost]).WithRepaired([lost]);

        BackupManifest kept = before.Pruned(new RetentionPolicy(2, 0, 0, 0), newer);
        source.Archive.DeletePruned(before, kept, () => Assert.Fail("nothing may be deleted"));
        Assert.True(kept.Keeps(changes) && kept.WithRecovered(lost).Keeps(lost));

        source.Archive.DeletePruned(before, before.Pruned(new RetentionPolicy(1, 0, 0, 0), newer), () => { });
        Assert.False(File.Exists(source.PathOf(lost)));
    }

    // Defect: all names were loaded before the first deletion.
    [Fact]
    public void Prune_ManyChanges_StreamsTheirNames()
    {
        using ArchiveFixture source = new(Target);
        source.Backup();
        source.Put(1);
        ArchiveFile first = source.Changes(after: 1);
        source.Put(1);
        ArchiveFile backup = source.Backup();
        for (int ms = 1; ms <= 5000; ms++)
        {
            File.WriteAllBytes(source.PathOf(first with { Time = first.Time.AddMilliseconds(-ms) }), []);
        }

        _ = source.Archive.ListNewest(source.Manifest);
        (long before, long? allocated) = (GC.GetAllocatedBytesForCurrentThread(), null);
        source.Prune(backup, keep: 1, () => allocated ??= GC.GetAllocatedBytesForCurrentThread() - before);

        Assert.InRange(allocated!.Value, 0, 200_000);
        Assert.Empty(source.Archive.List(source.Cluster).Changes);
    }

    [Fact]
    public async Task Verify_AfterEncryptionWasTurnedOn_SkipsTheOlderFiles()
    {
        string key = KeyFile("key", 'a');
        using ArchiveFixture plain = new(Target),
            encrypted = new(Target, key);
        plain.Backup();
        encrypted.Put(1);
        encrypted.Backup();

        AssertRefused(await RunAsync("verify", Target, "--key-file", key), 0, "skipped 1 file");
        AssertRefused(await RunAsync("verify", Target), 6, "is encrypted. Give the key file");
    }

    // Defect: the restore stopped at the first change that was dated later, and left out all changes after the clock
    // was corrected.
    [Theory]
    [InlineData(1800, 2)]
    [InlineData(-1800, 3)]
    public async Task Restore_TimeAroundAWrongClock_IsExactAfterItAndNamesTheRevisionsWithinIt(
        int errorSeconds,
        int first
    )
    {
        using ArchiveFixture source = new(Target);
        source.Backup();
        source.Put(1);
        source.StepClock(errorSeconds);
        source.Put(2);
        source.Changes(after: 1);
        source.StepClock(0);
        source.Put(3);
        source.Changes(after: 4);

        AssertRefused(
            await RestoreAsync("--time", "2026-03-01T00:00:04.5Z"),
            6,
            $"one of the revisions {first} to {first + 1}"
        );
        Assert.StartsWith("restored revision 6 ", (await RestoreAsync("--time", "2026-03-01T00:00:09.5Z")).Text);
        Directory.Delete(Data, recursive: true);
        Shell.Ran inexact = await RestoreAsync("--time", "2026-03-01T00:00:04.5Z", "--allow-inexact");
        Assert.StartsWith($"restored revision {first} ", inexact.Text);
    }

    private static void Change(string path, Func<byte[], byte[]> change) =>
        File.WriteAllBytes(path, change(File.ReadAllBytes(path)));

    private static Task<Shell.Ran> RunAsync(params string[] args) => Shell.RunAsync(["backup", .. args]);

    private Task<Shell.Ran> RestoreAsync(params string[] options) =>
        RunAsync(["restore", Target, "--data", Data, .. options]);

    private void AssertRefused(Shell.Ran ran, int code, string error)
    {
        Assert.Contains(error, ran.Error);
        Assert.Equal(code, ran.Code);
        Assert.False(Directory.Exists(Data));
    }

    private string KeyFile(string name, params char[] keys)
    {
        string path = _directory.PathOf(name);
        File.WriteAllLines(path, keys.Select(letter => new string(letter, 64)));
        return path;
    }

    /// <summary>
    /// Revisions 1 to 6, in overlapping files, and 9 to 11. Revisions 2, 3 and 7 are made at seconds 2, 3 and 9.
    /// </summary>
    /// <returns>The newer backup.</returns>
    private ArchiveFile WriteTwoRanges()
    {
        using ArchiveFixture source = new(Target);
        source.Backup();
        source.Put(3);
        source.Changes(after: 1);
        source.Put(2);
        source.Changes(after: 2);
        source.Put(3);
        ArchiveFile newer = source.Backup();
        source.Put(2);
        source.Changes(after: 9);
        return newer;
    }
}
