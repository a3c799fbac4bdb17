using System.Buffers;
using RaftStore.Backup;
using RaftStore.Simulation.Machines;
using RaftStore.Simulation.Time;
using RaftStore.Storage.Snapshots;

namespace RaftStore.Simulation.Archiving;

/// <summary>One program's access to the bucket.</summary>
/// <param name="name">The program's name in the trace.</param>
/// <param name="thread">The thread of a node. Null for a restore, whose requests neither fail nor take time.</param>
internal sealed class BucketClient(SimulatedWorld world, SimulatedBucket bucket, string name, SimulatedThread? thread)
    : BackupTarget
{
    private const long MaxLatencyMs = 40;
    private const long MaxStallMs = 8_000;

    private readonly RandomStream _random = new(world.Seed, $"requests of {name} from {world.Events.NowUs}");

    // The files of the manifest, as this program last saw them: the one that names the current one, and that one.
    private (string Path, byte[]? Bytes)[] _manifest = [("", null), ("", null)];

    public override IEnumerable<string> ListFolders() => [world.Cluster.ToString()];

    public override IEnumerable<(string Name, long Bytes)> List(string folder, string after, string before)
    {
        Request(isChange: false);
        string prefix = folder + "/";
        return bucket
            .List(path => path.StartsWith(prefix) && IsBetween(path[prefix.Length..], after, before))
            .Select(found => (found.Path[prefix.Length..], found.Bytes));
    }

    public override void Write(string path, Action<SnapshotSink> write)
    {
        Request(isChange: true);
        ArrayBufferWriter<byte> buffer = new();
        write(part => buffer.Write(part));
        ObjectDisposedException.ThrowIf(thread!.HasEnded, this);
        byte[] bytes = buffer.WrittenSpan.ToArray();
        bool fails = _random.PerMille(bucket.Faults.ErrorPerMille);
        if (bucket.Faults.KeepsPartialUploads && bytes.Length > 0 && (fails || bucket.Find(path) is null))
        {
            bucket.HasLostManifest |= SimulatedBucket.IsManifest(path) && bucket.Find(path) is not null;
            Store(path, bytes[.._random.Below(bytes.Length)]);
            world.Coverage.Hit("bucket kept a partial upload", fails ? 1 : 0);
        }

        (string Path, byte[]? Bytes)[] seen = _manifest;
        thread.Block(DrawLatencyMs());
        if (!fails || _random.OneIn(3))
        {
            Complete();
        }
        else if (_random.OneIn(2))
        {
            world.Coverage.Hit("upload completed after its timeout");
            world.Events.After(1000 * _random.Between(1, MaxStallMs), Complete);
            throw new BackupException(
                BackupError.Unavailable,
                "the upload timed out",
                new OperationCanceledException()
            );
        }

        FailIf(fails, $"the upload of {path} failed");

        void Complete()
        {
            bucket.HasLostManifest |=
                SimulatedBucket.IsManifest(path)
                && seen.Select(file => file.Path)
                    .Append(path)
                    .Any(name => bucket.Find(name) is { } now && !seen.Contains((name, now)));
            Store(path, bytes);
            world.Trace.Print($"{name} has uploaded {path}");
        }
    }

    public override IReadableFile Open(string path)
    {
        Request(isChange: false);
        byte[] bytes = bucket.Find(path) ?? throw new BackupException(BackupError.NotFound, $"{path} does not exist");
        See(path, bytes);
        return new Download(bytes);
    }

    public override void Delete(string path)
    {
        Request(isChange: true);
        world.Trace.Print($"{name} deletes {path}");
        world.Coverage.Hit("node deleted an object", bucket.Find(path) is null ? 0 : 1);
        bucket.Delete(path);
        FailIf(_random.PerMille(bucket.Faults.ErrorPerMille), "the response was lost");
    }

    public override void Dispose()
    {
        // The bucket outlives its clients.
    }

    private static void FailIf(bool fails, string why)
    {
        if (fails)
        {
            throw new BackupException(BackupError.Unavailable, why);
        }
    }

    private void Store(string path, byte[] bytes)
    {
        bucket.Store(path, bytes);
        See(path, bytes);
    }

    private void See(string path, byte[] bytes)
    {
        if (SimulatedBucket.IsManifest(path))
        {
            _manifest = path.EndsWith("/manifest") ? [(path, bytes), _manifest[1]] : [_manifest[0], (path, bytes)];
        }
    }

    private long DrawLatencyMs() =>
        _random.Between(1, _random.PerMille(bucket.Faults.StallPerMille) ? MaxStallMs : MaxLatencyMs);

    private void Request(bool isChange)
    {
        if (thread is null)
        {
            return;
        }

        // Each wait switches real threads twice, so most requests take no time.
        ObjectDisposedException.ThrowIf(thread.HasEnded, this);
        if (_random.OneIn(8))
        {
            thread.Block(DrawLatencyMs());
        }

        FailIf(world.Events.NowMs < bucket.DownUntilMs || bucket.Unreachable == name, "the bucket is down");
        FailIf(isChange && bucket.IsReadOnly, "the bucket is read-only");
        FailIf(_random.PerMille(bucket.Faults.ErrorPerMille / 4), "the request failed");
    }

    private sealed class Download(byte[] bytes) : IReadableFile
    {
        public long LengthBytes => bytes.Length;

        public int Read(long offsetBytes, Span<byte> target)
        {
            int start = (int)Math.Min(offsetBytes, bytes.Length),
                count = Math.Min(target.Length, bytes.Length - start);
            bytes.AsSpan(start, count).CopyTo(target);
            return count;
        }

        public void Dispose()
        {
            // It holds only memory.
        }
    }
}
