using RaftStore.Raft;
using RaftStore.Simulation.Invariants;
using RaftStore.Storage.Encryption;
using RaftStore.Storage.Files;

namespace RaftStore.Storage.Tests.Wal;

/// <summary>
/// <see cref="LogDriver.Open"/> checks before every start in every test that this reader finds the same as a start.
/// </summary>
public sealed class LiveLogReaderTests
{
    private static readonly HardState Term1 = new(1, N1);

    [Fact]
    public void Read_LogHasGrown_ReadsOnlyChangedParts()
    {
        LogDriver driver = new LogDriver().Start();
        driver.Write(Term1, batches: [.. Enumerable.Range(1, 30).Select(index => LogDriver.Batch(index, 1, 1, 3000))]);
        LiveLogReader reader = new(LogDriver.Directory, LogDriver.Cluster);
        reader.Read(driver.Disk, DataKeys.None, EntryId.Zero, (_, _) => true);
        Assert.Equal(new EntryId(30, 1), reader.Last);

        // Unreported damage shows that the damaged part is not read again.
        string first = driver.Disk.Paths.First(path => path.EndsWith(".wal"));
        byte[] content = driver.Disk.Content(first);
        content[200] ^= 1;
        driver.Disk.SetContent(first, content);
        driver.Write(batches: [.. Enumerable.Range(31, 30).Select(index => LogDriver.Batch(index, 1, 1, 3000))]);
        reader.Read(driver.Disk, DataKeys.None, EntryId.Zero, (_, _) => true);
        Assert.Equal(new EntryId(60, 1), reader.Last);

        DataDirectoryException refusal = Assert.Throws<DataDirectoryException>(() =>
            reader.Read(driver.Disk, DataKeys.None, EntryId.Zero, (path, _) => path != first)
        );
        Assert.Equal(first, refusal.Path);
        Assert.Throws<DataDirectoryException>(() =>
            reader.Read(driver.Disk, DataKeys.None, EntryId.Zero, (_, _) => true)
        );
    }

    [Fact]
    public void Read_LaterTerm_ReturnsTermAndVote()
    {
        LogDriver driver = new LogDriver().Start();
        driver.Write(Term1, batches: LogDriver.Batch(1, 1));
        LiveLogReader reader = new(LogDriver.Directory, LogDriver.Cluster);
        reader.Read(driver.Disk, DataKeys.None, EntryId.Zero, (_, _) => true);
        driver.Write(new HardState(2, N3), batches: LogDriver.Batch(2, 2));
        reader.Read(driver.Disk, DataKeys.None, EntryId.Zero, (_, _) => true);

        Assert.Equal(new HardState(2, N3), reader.HardState);
        Assert.Equal(new EntryId(2, 2), reader.Last);
        Assert.Equal([0, 1, 2, -1], Enumerable.Range(0, 4).Select(index => reader.TermAt(index)));
    }
}
