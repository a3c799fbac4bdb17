using System.Text;
using RaftStore.Kv.Archive;
using RaftStore.Kv.Commands;
using RaftStore.Kv.Reads;
using RaftStore.Kv.Store;
using RaftStore.Node.Bootstrap;
using RaftStore.Raft;
using RaftStore.Raft.Protocol;

namespace RaftStore.Backup.Tests;

/// <summary>A store that backs itself up to a directory, one step at a time. Each step takes one second.</summary>
internal sealed class ArchiveFixture(string target, string? keyFile = null, ulong cluster = 0xab) : IDisposable
{
    private static readonly DateTime Start = new(2026, 3, 1, 0, 0, 0, DateTimeKind.Utc);

    private readonly KvStore _store = NewStore();
    private long _clockErrorMs;

    public BackupArchive Archive { get; } = new(target, s3Endpoint: null, keyFile, CancellationToken.None);

    public ClusterId Cluster => new(cluster);

    public BackupManifest Manifest { get; private set; } = new(new ClusterId(cluster)) { Members = "n1" };

    private DateTime Now => Start.AddMilliseconds(_store.Current.ClusterTimeMs + _clockErrorMs);

    /// <summary>Sets the clock to the right time plus an error.</summary>
    public void StepClock(int errorSeconds)
    {
        _clockErrorMs = errorSeconds * 1000L;
        Apply(new SetClockCommand(ArchiveFile.ToUnixMs(Now) + 1000).Encode().Span);
    }

    /// <summary>Changes a quota's limit. Like a change of users, this creates no revision.</summary>
    public void SetQuota(long maxKeys) =>
        Apply(new SetQuotaCommand("quota/"u8.ToArray(), MaxKeys: maxKeys).Encode().Span);

    public void Prune(ArchiveFile verified, int keep, Action? afterEach = null)
    {
        BackupManifest before = Manifest;
        Archive.Publish(Manifest = before.Pruned(new RetentionPolicy(keep, 0, 0, 0), verified));
        Archive.DeletePruned(before, Manifest, afterEach ?? (() => { }));
    }

    /// <summary>Puts new keys, one per revision.</summary>
    public void Put(int count, int valueBytes = 1)
    {
        for (int i = 0; i < count; i++)
        {
            Apply(PutCommand.Encode(Encoding.UTF8.GetBytes($"key{_store.Current.Revision}"), new byte[valueBytes]));
        }
    }

    /// <param name="afterWriting">Called with the file's path while the file is read back.</param>
    public ArchiveFile Backup(Action<string>? afterWriting = null)
    {
        using KvReader reader = Open();
        ArchiveFile file = new(Cluster, reader.View.Revision, Now, After: null, Archive.KeyId);
        Archive.Write(
            file,
            Metadata(reader.View),
            content => reader.WriteSnapshot(content),
            _ => afterWriting?.Invoke(PathOf(file))
        );
        Archive.Publish(Manifest = Manifest.With(file));
        return file;
    }

    /// <param name="afterWriting">Called while the file is read back.</param>
    /// <param name="lateSeconds">How much later the file is written, by a node that has seen no further change.</param>
    public ArchiveFile Changes(long after, Action? afterWriting = null, int lateSeconds = 0)
    {
        using KvReader reader = Open();
        ArchiveFile file = new(Cluster, reader.View.Revision, Now.AddSeconds(lateSeconds), after, Archive.KeyId);
        Archive.Write(
            file,
            Metadata(reader.View),
            content =>
                _ = ChangeArchiveWriter
                    .Write(reader, after, ArchiveFile.ToUnixMs(file.Time), Manifest.Last?.Name ?? "", content)
                    .Sum(),
            _ => afterWriting?.Invoke()
        );
        Archive.Publish(Manifest = Manifest.With(file));
        return file;
    }

    public string PathOf(ArchiveFile file) => Path.Combine(target, file.Path);

    public void Dispose()
    {
        _store.Dispose();
        Archive.Dispose();
    }

    private static KvStore NewStore()
    {
        KvStore store = new();
        store.Apply(1, 0, new SetClockCommand(ArchiveFile.ToUnixMs(Start), IdleMs: 0).Encode().Span);
        store.Publish();
        return store;
    }

    private static SnapshotMetadata Metadata(KvView view) =>
        new(
            new EntryId(view.AppliedIndex, 1),
            view.ClusterTimeMs,
            InitialCluster.Create([("n1", "127.0.0.1:7501")]),
            LengthBytes: 0
        );

    private KvReader Open()
    {
        Apply([]);
        return _store.OpenReader()!;
    }

    private void Apply(ReadOnlySpan<byte> command) => _store.ApplyNext(command, _store.Current.ClusterTimeMs + 1000);
}
