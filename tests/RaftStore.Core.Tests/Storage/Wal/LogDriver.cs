using RaftStore.Raft;
using RaftStore.Raft.Log;
using RaftStore.Raft.State;
using RaftStore.Simulation.Invariants;
using RaftStore.Storage.Encryption;
using RaftStore.Storage.Files;
using RaftStore.Storage.Tests.Files;
using RaftStore.Storage.Wal;

namespace RaftStore.Storage.Tests.Wal;

/// <summary>
/// A log over a <see cref="ScriptedDisk"/>, with a record of what was requested and acknowledged: the model for a
/// recovered log.
/// </summary>
internal sealed class LogDriver
{
    public const string Directory = "wal";
    public static readonly ClusterId Cluster = new(0x1122334455667788);
    public static readonly WalOptions Small = new() { SegmentBytes = 64 << 10, MaxRecycledSegments = 1 };

    private long _token;

    public LogDriver(ScriptedDisk? disk = null)
    {
        Disk = disk ?? new ScriptedDisk();
    }

    public ScriptedDisk Disk { get; }

    public WalOptions Options { get; init; } = Small;

    public WriteAheadLog? Log { get; private set; }

    public RecoveredLog Recovered { get; private set; } = null!;

    /// <summary>The batches that the last start found, as <see cref="Describe"/> shows them.</summary>
    public string RecoveredBatches => Describe(Recovered.Batches);

    /// <summary>
    /// Opens the log in any state. It also compares the result of reading only the log's end before, and of delivering
    /// the committed part while reading.
    /// </summary>
    public static WriteAheadLog Open(
        IFileSystem disk,
        out RecoveredLog recovered,
        EntryId snapshot = default,
        WalOptions? options = null
    )
    {
        // As the data directory does for a node. The log does not sync the parent of its directory.
        DurableFiles.CreateDirectory(disk, Directory);
        string? end =
            disk.FileExists($"{Directory}/hardstate") && disk.FileExists($"{Directory}/durable")
                ? ReadEnd(disk, snapshot, options)
                : null;
        string? pieces = end is null ? null : ReadPieces(disk, snapshot, options ?? Small);
        WriteAheadLog log;
        try
        {
            log = WriteAheadLog.Open(disk, Directory, Cluster, options ?? Small, snapshot, out recovered);
        }
        catch (DataDirectoryException refusal) when (end is not null)
        {
            Assert.Equal(end, refusal.Message);
            Assert.Equal(pieces, refusal.Message);
            throw;
        }

        Assert.Equal(pieces ?? Describe(recovered.Batches), Describe(recovered.Batches));

        EntryId last = recovered.Batches.Count > 0 ? recovered.Batches[^1].Last : recovered.Base;
        if (end is not null && recovered.HardState.Term > snapshot.Term)
        {
            Assert.Equal(end, $"{last}, {recovered.HardState}");
        }

        return log;
    }

    /// <summary>A batch whose payloads are <paramref name="payload"/> repeated.</summary>
    public static EntryBatch Batch(
        long firstIndex,
        long term,
        int count = 1,
        int payloadBytes = 20,
        byte payload = 0x5A
    )
    {
        ReadOnlyMemory<byte>[] payloads = new ReadOnlyMemory<byte>[count];
        for (int i = 0; i < count; i++)
        {
            byte[] bytes = new byte[payloadBytes];
            Array.Fill(bytes, payload);
            payloads[i] = bytes;
        }

        return EntryBatch.Seal(new EntryId(firstIndex, term), firstIndex * 10, EntryKind.Command, payloads);
    }

    public LogDriver Start(EntryId snapshot = default)
    {
        Log = Open(Disk, out RecoveredLog recovered, snapshot, Options);
        Recovered = recovered;
        return this;
    }

    public PersistRequest Request(
        HardState? hardState = null,
        EntryId? resetTo = null,
        long? truncateFrom = null,
        long commit = 0,
        params EntryBatch[] batches
    ) =>
        new()
        {
            Token = new PersistToken(++_token),
            HardState = hardState,
            ResetTo = resetTo,
            TruncateFrom = truncateFrom,
            CommitIndex = commit,
            Batches = batches,
        };

    /// <summary>Appends and syncs.</summary>
    public void Write(
        HardState? hardState = null,
        EntryId? resetTo = null,
        long? truncateFrom = null,
        long commit = 0,
        params EntryBatch[] batches
    )
    {
        Log!.Append(Request(hardState, resetTo, truncateFrom, commit, batches));
        Log.Sync();
    }

    /// <summary>The process crashes and restarts.</summary>
    public LogDriver Restart(EntryId snapshot = default)
    {
        Log?.Dispose();
        Disk.Restart();
        return Start(snapshot);
    }

    private static string ReadPieces(IFileSystem disk, EntryId snapshot, WalOptions options)
    {
        List<EntryBatch> committed = [];
        try
        {
            RecoveredLog rest = WriteAheadLog.Read(
                disk,
                Directory,
                Cluster,
                options,
                snapshot,
                new ReplaySink(committed.Add, (_, _) => { })
            );
            Assert.DoesNotContain(rest.Batches, batch => batch.LastIndex <= rest.CommitIndex);
            return Describe([.. committed, .. rest.Batches]);
        }
        catch (DataDirectoryException refusal)
        {
            return refusal.Message;
        }
    }

    private static string ReadEnd(IFileSystem disk, EntryId snapshot, WalOptions? options)
    {
        try
        {
            LiveLogReader reader = new(Directory, Cluster);
            reader.Read(disk, options?.Keys ?? DataKeys.None, snapshot, (_, _) => false);
            return $"{reader.Last}, {reader.HardState}";
        }
        catch (DataDirectoryException refusal)
        {
            return refusal.Message;
        }
    }

    public static string Describe(IEnumerable<EntryBatch> batches) => string.Join(' ', batches);
}
