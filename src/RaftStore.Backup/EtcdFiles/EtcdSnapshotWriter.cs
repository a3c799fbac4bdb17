using System.Buffers;
using System.Buffers.Binary;
using System.Security.Cryptography;
using System.Text;
using RaftStore.Backup.Bolt;
using RaftStore.Kv;
using RaftStore.Kv.Export;
using RaftStore.Kv.Mvcc;
using RaftStore.Kv.Reads;
using RaftStore.Kv.Tables;
using RaftStore.Node;
using RaftStore.Node.Supervision;

namespace RaftStore.Backup.EtcdFiles;

/// <summary>
/// Writes the file that <c>etcdctl snapshot save</c> expects: etcd's database, compacted at the store's revision. A
/// <see cref="StateAnnex"/> follows as an <see cref="EmbeddedSnapshot"/> (ADR 24).
/// </summary>
/// <remarks>etcd's numbers are big-endian, and numbered fields are protobuf. See also <see cref="EtcdAuthBuckets"/>.
/// <code>
/// key    i64 revision, "_", i64 position, and "t" for a tombstone: 1 key, 2 create revision, 3 mod revision,
///        4 version, 5 value, 6 lease
/// lease  i64 id: 1 id, 2 time to live in seconds
/// meta   finishedCompactRev, scheduledCompactRev: a revision, as in the bucket key
/// </code></remarks>
public static class EtcdSnapshotWriter
{
    /// <summary>The length of a key in the bucket <c>key</c>, without a tombstone's mark.</summary>
    internal const int RevisionKeyBytes = 17;

    /// <summary>The usual length of a piece. Two of them fit into a processor's cache.</summary>
    private const int PieceBytes = 256 << 10;

    /// <summary>Streams the file. Hashing takes about as long as all the rest, so a second thread does it.</summary>
    /// <param name="send">
    /// Receives the next piece, which is valid until its task ends. A piece with a large value may be as large as that
    /// value.
    /// </param>
    /// <exception cref="KvInvariantException">
    /// The state in memory does not match its hash. The file stays incomplete.
    /// </exception>
    /// <exception cref="RevisionCompactedException">The state's reader has expired.</exception>
    public static async Task WriteAsync(
        CapturedState captured,
        ClusterId cluster,
        Func<ReadOnlyMemory<byte>, Task> send,
        CancellationToken cancellationToken
    )
    {
        using IncrementalHash hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);

        // Two buffers take turns, so that one can be filled while the other is still being hashed.
        ArrayBufferWriter<byte> piece = new();
        ArrayBufferWriter<byte> spare = new();
        using IEnumerator<object?> steps = Write(captured, cluster, bytes => piece.Write(bytes)).GetEnumerator();
        Task hashing = Task.CompletedTask;
        try
        {
            for (bool hasMore = true; hasMore; )
            {
                // The caller, and a continuation after sending, may be on a thread that serves sockets.
                await Task.Yield();
                piece.ResetWrittenCount();
                while (piece.WrittenCount < PieceBytes && (hasMore = steps.MoveNext()))
                {
                    cancellationToken.ThrowIfCancellationRequested();
                }

                ReadOnlyMemory<byte> filled = piece.WrittenMemory;
                await hashing;
                hashing = Offload.RunAsync(() => hash.AppendData(filled.Span));
                await send(filled);
                ArrayBufferWriter<byte> sent = piece;
                piece = spare;
                spare = sent;
            }
        }
        finally
        {
            await hashing;
        }

        await send(hash.GetHashAndReset());
    }

    /// <summary>
    /// Writes the file in small steps. The items mean nothing: each is a point at which the caller may pause.
    /// </summary>
    private static IEnumerable<object?> Write(CapturedState captured, ClusterId cluster, SnapshotSink sink)
    {
        using StateExporter state = new(captured.Reader);

        // The file begins with its number of pages, so count them first. That reads no values.
        BoltWriter counted = new(_ => { }, pageCount: 0);
        foreach (
            object? step in state.Prepare().Concat(WriteBuckets(counted, captured.Reader, state, withValues: false))
        )
        {
            yield return step;
        }

        BoltWriter bolt = new(sink, counted.Complete());
        foreach (object? step in WriteBuckets(bolt, captured.Reader, state, withValues: true))
        {
            yield return step;
        }

        bolt.Complete();
        using SnapshotEncoder annex = new(cluster, captured.Metadata, sink);
        foreach (object? step in state.WriteAnnex(annex))
        {
            yield return step;
        }

        annex.Complete();
        sink(EmbeddedSnapshot.PaddingAfter(annex.LengthBytes));
    }

    private static IEnumerable<object?> WriteBuckets(
        BoltWriter bolt,
        KvReader reader,
        StateExporter state,
        bool withValues
    )
    {
        long revision = 0;
        long position = 0;
        ItemVisitor addKey = (in KvItemSpan item) =>
        {
            position = item.ModRevision == revision ? position + 1 : 0;
            revision = item.ModRevision;
            AddKey(bolt, item, position, withValues);
            return true;
        };
        KvView view = reader.View;
        foreach (
            object? step in EtcdAuthBuckets
                .Write(bolt, view.Table<AuthView>())
                .Concat(withValues ? state.VisitValues(addKey) : state.VisitKeys(addKey))
        )
        {
            yield return step;
        }

        if (view.Revision > Math.Max(1, state.LastModRevision))
        {
            AddTombstone(bolt, reader);
        }

        bolt.EndBucket("key");

        // The ids are sorted by their big-endian bytes, so negative ids come last.
        IEnumerable<KvLease> leases = view.Table<LeasesView>().All;
        byte[] key = new byte[RevisionKeyBytes];
        foreach (KvLease lease in leases.Where(lease => lease.Id > 0).Concat(leases.Where(lease => lease.Id < 0)))
        {
            long seconds = (lease.TtlMs + 999) / 1000;
            BinaryPrimitives.WriteInt64BigEndian(key, lease.Id);
            bolt.Add(key.AsSpan(0, sizeof(long)), Protobuf.SizeOfNumber(lease.Id) + Protobuf.SizeOfNumber(seconds))
                .Write(1, lease.Id)
                .Write(2, seconds);
            yield return null;
        }

        bolt.EndBucket("lease");
        bolt.Add("finishedCompactRev"u8, RevisionKey(key, view.Revision, position: 0));
        bolt.Add("scheduledCompactRev"u8, key);
        bolt.EndBucket("meta");
    }

    private static void AddKey(BoltWriter bolt, in KvItemSpan item, long position, bool withValue)
    {
        Span<byte> record = bolt.Add(
            RevisionKey(stackalloc byte[RevisionKeyBytes], item.ModRevision, position),
            Protobuf.SizeOfKeyValue(item)
        );
        if (withValue)
        {
            record.WriteKeyValue(item);
        }
    }

    /// <summary>
    /// Records the deletion of a key that does not exist. etcd's tools take the revision from the last record, so the
    /// store's last revision needs one even if it left no key.
    /// </summary>
    private static void AddTombstone(BoltWriter bolt, KvReader reader)
    {
        byte[] key = "\0revision"u8.ToArray();
        for (long taken = 0; reader.TryGet(key, reader.View.Revision, maxValueBytes: 0, out _, out _, out _); taken++)
        {
            key = Encoding.ASCII.GetBytes(FormattableString.Invariant($"\0revision{taken}"));
        }

        bolt.Add(
                [.. RevisionKey(new byte[RevisionKeyBytes], reader.View.Revision, position: 0), (byte)'t'],
                Protobuf.SizeOfBytes(key.Length)
            )
            .Write(1, key);
    }

    private static Span<byte> RevisionKey(Span<byte> key, long revision, long position)
    {
        BinaryPrimitives.WriteInt64BigEndian(key, revision);
        key[sizeof(long)] = (byte)'_';
        BinaryPrimitives.WriteInt64BigEndian(key[(sizeof(long) + 1)..], position);
        return key;
    }
}
