using RaftStore.Kv.Store;
using RaftStore.Kv.Tables;
using RaftStore.Storage.Files;
using RaftStore.Storage.Snapshots;

namespace RaftStore.Backup.Tests;

/// <summary>Removes, damages or hides each object of an archive in turn, and restores every point.</summary>
/// <remarks>
/// The archive's store has one key less than its revision. The limit of its quota stands for the users and settings.
/// </remarks>
public sealed class LostObjectTests : IDisposable
{
    private static readonly DateTime Start = new(2026, 3, 1, 0, 0, 0, DateTimeKind.Utc);

    /// <summary>Restore points, with the revision and the quota's limit at each.</summary>
    private static readonly (RestorePoint Point, long Revision, long Limit)[] States =
    [
        (new(), 6, 3),
        (new(2), 2, 0),
        (new(3), 3, 0),
        (new(4), 4, 1),
        (new(5), 5, 1),
        (new(6), 6, 2),
        (At(2.5), 2, 0),
        (At(4.5), 3, 0),
        (At(5.5), 3, 1),
        (At(10.5), 5, 1),
        (At(11.5), 5, 2),
        (At(14.5), 6, 2),
        (At(15.5), 6, 3),
    ];

    private readonly TempDirectory _directory = new();
    private readonly ArchiveFixture _source;

    public LostObjectTests()
    {
        _source = new ArchiveFixture(_directory.FullName);
        _source.Backup();
        _source.Put(2);
        _source.Changes(after: 1);
        _source.SetQuota(1);
        _source.Changes(after: 3);
        _source.Put(2);
        _source.Backup();
        _source.Changes(after: 3);
        _source.SetQuota(2);
        _source.Changes(after: 5);
        _source.Put(1);
        _source.Changes(after: 5);
        _source.SetQuota(3);
        _source.Changes(after: 6);
    }

    private string[] Paths => Directory.GetFiles(_directory.FullName, "*", SearchOption.AllDirectories);

    public void Dispose()
    {
        _source.Dispose();
        _directory.Dispose();
    }

    [Fact]
    public void Restore_NothingLost_IsExactAtEveryPoint() => Assert.Empty(Refusals(_source.Archive));

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Restore_AnyObjectRemovedOrDamaged_IsExactOrNamesWhatIsMissing(bool isRemoved)
    {
        int refused = 0;
        foreach (string path in Paths.Where(path => !path.EndsWith(".verified")))
        {
            byte[] bytes = File.ReadAllBytes(path);
            File.Delete(path);
            if (!isRemoved)
            {
                File.WriteAllBytes(path, [.. bytes[..^100], (byte)(bytes[^100] ^ 1), .. bytes[^99..]]);
            }

            List<string> refusals = Refusals(_source.Archive);
            Assert.All(refusals, why => Assert.Contains(Path.GetFileName(path), why));
            refused += refusals.Count;
            File.WriteAllBytes(path, bytes);
        }

        Assert.NotEqual(0, refused);
    }

    // SeaweedFS 4.18 counts the deleted objects of a versioned bucket against a page, and then says that the listing is
    // complete.
    [Fact]
    public void Restore_ListingsLeaveOutAnyObjectOrAll_IsExactAtEveryPoint()
    {
        foreach (string hidden in Paths.Select(path => Path.GetFileName(path)).Append(""))
        {
            using BackupArchive archive = new(new FaultyTarget(_directory.FullName, hidden), "hiding", keyFile: null);
            Assert.Empty(Refusals(archive));
        }
    }

    // MinIO 2025-01-20 ends the response early if an object fails its checksum. Defect: that counted as a passing
    // failure of the target.
    [Fact]
    public void Restore_AnyObjectFailsEveryRead_IsExactOrNamesIt()
    {
        foreach (string name in Paths.Select(path => Path.GetFileName(path)))
        {
            using BackupArchive archive = new(
                new FaultyTarget(_directory.FullName, hidden: "none", failing: name),
                "failing",
                keyFile: null
            );
            Assert.All(Refusals(archive), why => Assert.Contains(name, why));
        }
    }

    // Defect: the file that repaired the gap spanned all later changes of settings, which put them in doubt.
    [Fact]
    public void Restore_FirstChangesArchivedAgain_IsExactAtEveryPoint()
    {
        BackupCatalog catalog = _source.Archive.List(_source.Cluster);
        File.Delete(_source.PathOf(catalog.Changes[0]));
        File.Delete(_source.PathOf(catalog.Backups[1]));

        _source.Changes(after: 1);

        Assert.Empty(Refusals(_source.Archive));
    }

    [Fact]
    public void Audit_AnyFileRemoved_FindsItInOnePass()
    {
        BackupCatalog catalog = _source.Archive.List(_source.Cluster);
        ArchiveAuditor auditor = new(_source.Archive);
        foreach (ArchiveFile file in catalog.Backups.Concat(catalog.Changes))
        {
            string path = _source.PathOf(file);
            File.Move(path, path + ".moved");
            List<ArchiveFile> lost = [];
            while (auditor.CheckNext(_source.Manifest, _ => { }) is { } result)
            {
                lost.AddRange(result.Damage is null ? [] : [result.File]);
            }

            Assert.Equal(file, Assert.Single(lost));
            File.Move(path + ".moved", path);
        }
    }

    private static RestorePoint At(double seconds) => new(Time: Start.AddSeconds(seconds));

    /// <summary>Asserts that each restore is exact, and returns the messages of those that refuse.</summary>
    private List<string> Refusals(BackupArchive archive)
    {
        List<string> refusals = [];
        foreach ((RestorePoint point, long revision, long limit) in States)
        {
            try
            {
                using KvStore store = archive.Restore(archive.List(_source.Cluster), point, _ => { }).Store;
                long restoredLimit = store.Current.Table<QuotasView>().All is [var quota] ? quota.MaxKeys : 0;
                Assert.Equal(
                    (point, revision, revision - 1, limit),
                    (point, store.Current.Revision, store.Current.KeyCount, restoredLimit)
                );
            }
            catch (BackupException refusal)
            {
                refusals.Add(refusal.Message);
            }
        }

        return refusals;
    }

    /// <summary>
    /// A directory whose listings leave out the names that start with a text, and in which one file cannot be read.
    /// </summary>
    private sealed class FaultyTarget(string root, string hidden, string? failing = null) : BackupTarget
    {
        public override IEnumerable<string> ListFolders() => [];

        public override IEnumerable<(string Name, long Bytes)> List(string folder, string after, string before) =>
            new DirectoryInfo(Path.Combine(root, folder))
                .GetFiles()
                .Select(file => (file.Name, file.Length))
                .Where(file => IsBetween(file.Name, after, before) && !file.Name.StartsWith(hidden));

        public override void Write(string path, Action<SnapshotSink> write) => throw new NotSupportedException();

        public override IReadableFile Open(string path) =>
            Path.GetFileName(path) == failing
                ? throw new BackupException(BackupError.Unavailable, "the response ended early")
            : File.Exists(Path.Combine(root, path))
                ? FileSystems.Default.Open(Path.Combine(root, path), FileOpenMode.Read)
            : throw new BackupException(BackupError.NotFound, "no such file");

        public override void Delete(string path) => throw new NotSupportedException();

        public override void Dispose()
        {
            // Nothing is open between two calls.
        }
    }
}
