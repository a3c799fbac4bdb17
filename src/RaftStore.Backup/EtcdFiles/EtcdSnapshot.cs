using System.Buffers;
using System.Buffers.Binary;
using System.Text;
using RaftStore.Backup.Bolt;
using RaftStore.Kv;
using RaftStore.Kv.Export;
using RaftStore.Kv.Snapshots;
using RaftStore.Kv.Store;
using RaftStore.Kv.Tables;
using RaftStore.Node.Recovery;

namespace RaftStore.Backup.EtcdFiles;

/// <summary>
/// The contents of a file from <c>etcdctl snapshot save</c>, which etcd 3.4 or 3.5 or <see cref="EtcdSnapshotWriter"/>
/// wrote. History is left out.
/// </summary>
/// <remarks>
/// <see cref="EtcdSnapshotWriter"/> describes the buckets and their protobuf fields. A file that RaftStore wrote also
/// has an annex after etcd's database, with the state that etcd cannot hold.
/// </remarks>
/// <param name="Facts">The revision and the keys. The state hash is empty if etcd wrote the file.</param>
/// <param name="Origin">The cluster that wrote the file; null if etcd did.</param>
/// <param name="Auth">The users and roles.</param>
/// <param name="Leases">The number of leases.</param>
/// <param name="Warnings">How the restored store differs from the etcd that wrote the file.</param>
/// <param name="Store">The state, which the caller must dispose; null if the file was only checked.</param>
public sealed record EtcdSnapshot(
    KvSnapshotInfo Facts,
    BackupFile? Origin,
    AuthView Auth,
    int Leases,
    IReadOnlyList<string> Warnings,
    KvStore? Store
)
{
    private const string AnnexIgnored =
        "RaftStore wrote this file, but its own part is ignored, because the file was cut short or etcd has used it. Tokens, "
        + "administrative permissions, settings, quotas, locks, times, authors and passwords that etcd cannot check are lost. Use an intact copy if you can";

    /// <summary>True if <see cref="Read"/> is the reader for a file. False for RaftStore's own snapshots.</summary>
    /// <exception cref="DataDirectoryException">The file is damaged.</exception>
    /// <exception cref="StorageIoException">The file cannot be read.</exception>
    public static bool Recognizes(IFileSystem files, string path)
    {
        using IFile file = files.Open(path, FileOpenMode.Read);
        return EmbeddedSnapshot.IsIn(files, path)
            || HasMagic(file, BoltFormat.HeaderBytes, EmbeddedSnapshot.DatabaseMagic);
    }

    /// <summary>
    /// Checks and reads a file, a page at a time. Free pages and buckets about etcd's members are covered only by the
    /// SHA-256.
    /// </summary>
    /// <param name="checksOnly">True to build no store, and to keep no values in memory.</param>
    /// <param name="skipsHash">
    /// True to accept a file whose SHA-256 is wrong or missing, such as a copy of <c>member/snap/db</c>.
    /// </param>
    /// <param name="progress">
    /// Receives the length of each piece that was read. The hash and the keys each take a pass over the file.
    /// </param>
    /// <exception cref="DataDirectoryException">
    /// The file is damaged, or holds what RaftStore cannot hold. The exception has the offset.
    /// </exception>
    /// <exception cref="StorageIoException">The file cannot be read.</exception>
    public static EtcdSnapshot Read(
        IFileSystem files,
        string path,
        bool checksOnly,
        bool skipsHash,
        Action<int>? progress = null
    )
    {
        using IFile file = files.Open(path, FileOpenMode.Read);
        BoltReader bolt = new(file, path, progress);
        if (!skipsHash && !EmbeddedSnapshot.HasHash(file))
        {
            throw new DataDirectoryException(
                path,
                file.LengthBytes,
                "the snapshot does not end with its SHA-256, so it may be incomplete. If it is a copy of etcd's member/snap/db, add --skip-hash-check"
            );
        }

        using SnapshotFileReader? annex = OpenEmbedded(files, path);
        if (skipsHash || EmbeddedSnapshot.HashMatches(file, progress))
        {
            EtcdSnapshot read = ReadBuckets(bolt, annex, path, checksOnly);

            // Warn if an annex begins after the database, but could not be opened.
            return annex is null && HasMagic(file, bolt.EndBytes, SnapshotFormat.HeaderMagic)
                ? read with
                {
                    Warnings = [AnnexIgnored, .. read.Warnings],
                }
                : read;
        }

        // The hash cannot say where the damage is, but the pages may.
        const string Mismatch = "the SHA-256 at the end of the file does not match its contents";
        try
        {
            ReadBuckets(bolt, annex, path, checksOnly: true);
        }
        catch (DataDirectoryException damaged)
        {
            throw new DataDirectoryException(path, damaged.OffsetBytes, $"{Mismatch}, and {damaged.Finding}");
        }

        throw new DataDirectoryException(
            path,
            file.LengthBytes - SnapshotFormat.HashBytes,
            $"the snapshot is damaged: {Mismatch}"
        );
    }

    /// <summary>
    /// Opens the annex; null if there is none. A file that etcd has used has lost its hash, so a stale annex is never
    /// found.
    /// </summary>
    private static SnapshotFileReader? OpenEmbedded(IFileSystem files, string path) =>
        EmbeddedSnapshot.IsIn(files, path)
            ? SnapshotFileReader.OpenBackup(files.Open(path, FileOpenMode.Read), path)
            : null;

    private static bool HasMagic(IFile file, long at, uint magic)
    {
        Span<byte> found = stackalloc byte[sizeof(uint)];
        return file.Read(at, found) == found.Length && BinaryPrimitives.ReadUInt32LittleEndian(found) == magic;
    }

    private static EtcdSnapshot ReadBuckets(BoltReader bolt, SnapshotFileReader? annex, string path, bool checksOnly)
    {
        using StateImporter state = new(checksOnly);
        List<string> warnings = [];
        try
        {
            if (annex is null)
            {
                EtcdAuthBuckets.Read(bolt, state, warnings);
                bolt.VisitBackwards("lease", (_, value) => ReadLease(value, state));
            }
            else
            {
                state.UseAnnex(annex.ReadBlock);
            }

            KeyBucket keys = new(state);
            if (!bolt.VisitBackwards("key", keys.Add) || !bolt.VisitBackwards("meta", keys.NoteCompaction))
            {
                throw new FormatException(
                    "it is a bbolt database, but not etcd's: the bucket 'key' or 'meta' is missing"
                );
            }

            if (keys.Orphans > 0)
            {
                warnings.Add(
                    $"keys whose lease is missing from the file: {keys.Orphans}. As in etcd, they will not expire"
                );
            }

            if (annex is null && keys.LargestValueBytes > KvLimits.Default.MaxValueBytes)
            {
                warnings.Add(
                    $"a value has {keys.LargestValueBytes} bytes. To write it again, raise the setting valueBytesMax"
                );
            }

            (KvStore? store, KvSnapshotInfo facts) = state.Complete(keys.Revision);
            BackupFile? origin = annex is null ? null : new BackupFile(annex.Cluster, annex.Metadata, facts);
            return new EtcdSnapshot(facts, origin, state.Auth, state.LeaseCount, warnings, store);
        }
        catch (FormatException refused)
        {
            throw new DataDirectoryException(path, 0, $"the snapshot cannot be restored: {refused.Message}");
        }
    }

    private static void ReadLease(ReadOnlySpan<byte> value, StateImporter state)
    {
        long id = 0;
        long seconds = 0;
        for (ProtobufReader lease = new(value); lease.Next(); )
        {
            switch (lease.Field)
            {
                case 1:
                    id = lease.Number;
                    break;
                case 2:
                    seconds = lease.Number;
                    break;
            }
        }

        // etcd too raises a short time to live to its minimum when it loads a lease.
        state.AddLease(id, Math.Clamp(seconds, KvLease.MinTtlMs / 1000, KvLease.MaxTtlMs / 1000) * 1000);
    }

    /// <summary>
    /// Reads etcd's history from the newest change to the oldest, so that the first record of each key decides.
    /// </summary>
    private sealed class KeyBucket(StateImporter state)
    {
        /// <summary>
        /// Deleted keys, a character for each byte. There are at most as many as the file has tombstones.
        /// </summary>
        private readonly HashSet<string> _deleted = [];
        private readonly ArrayBufferWriter<byte> _keyAndValue = new();

        /// <summary>
        /// The store's revision: that of the newest record, or of the compaction, which may have removed that record.
        /// </summary>
        public long Revision { get; private set; } = 1;

        /// <summary>The number of keys whose lease is missing from the file.</summary>
        public long Orphans { get; private set; }

        public int LargestValueBytes { get; private set; }

        public void NoteCompaction(ReadOnlySpan<byte> name, ReadOnlySpan<byte> value)
        {
            if (name.SequenceEqual("finishedCompactRev"u8) || name.SequenceEqual("scheduledCompactRev"u8))
            {
                NoteRevision(value);
            }
        }

        public void Add(ReadOnlySpan<byte> change, ReadOnlySpan<byte> record)
        {
            bool isTombstone = change.Length == EtcdSnapshotWriter.RevisionKeyBytes + 1 && change[^1] == 't';
            long revision = NoteRevision(isTombstone ? change[..^1] : change);
            if (record.IsEmpty)
            {
                // etcdutl snapshot restore --bump-revision writes such a record.
                return;
            }

            ReadOnlySpan<byte> key = [];
            ReadOnlySpan<byte> value = [];
            long created = 0;
            long modified = 0;
            long version = 0;
            long lease = 0;
            for (ProtobufReader item = new(record); item.Next(); )
            {
                switch (item.Field)
                {
                    case 1:
                        key = item.Bytes;
                        break;
                    case 2:
                        created = item.Number;
                        break;
                    case 3:
                        modified = item.Number;
                        break;
                    case 4:
                        version = item.Number;
                        break;
                    case 5:
                        value = item.Bytes;
                        break;
                    case 6:
                        lease = item.Number;
                        break;
                }
            }

            if (!isTombstone && modified != revision)
            {
                throw new FormatException("a key is stored under another revision than its own");
            }

            if (isTombstone)
            {
                _deleted.Add(Encoding.Latin1.GetString(key));
            }
            else if (!state.HasKey(key) && (_deleted.Count == 0 || !_deleted.Contains(Encoding.Latin1.GetString(key))))
            {
                bool isOrphan = lease != 0 && !state.HasLease(lease);
                Orphans += isOrphan ? 1 : 0;
                LargestValueBytes = Math.Max(LargestValueBytes, value.Length);
                _keyAndValue.ResetWrittenCount();
                _keyAndValue.Write(key);
                _keyAndValue.Write(value);
                state.AddKey(_keyAndValue.WrittenSpan, key.Length, created, modified, version, isOrphan ? 0 : lease);
            }
        }

        private long NoteRevision(ReadOnlySpan<byte> change)
        {
            long revision =
                change.Length == EtcdSnapshotWriter.RevisionKeyBytes && change[sizeof(long)] == '_'
                    ? BinaryPrimitives.ReadInt64BigEndian(change)
                    : -1;
            if (revision < 0)
            {
                throw new FormatException("a record has no valid revision");
            }

            Revision = Math.Max(Revision, revision);
            return revision;
        }
    }
}
