using RaftStore.Simulation.Machines;
using RaftStore.Simulation.Time;

namespace RaftStore.Simulation.Archiving;

/// <summary>How a bucket fails. Each rate is in parts per thousand.</summary>
/// <param name="ErrorPerMille">
/// Requests that fail. A failed write or deletion may have taken effect, and a write may do so later.
/// </param>
/// <param name="StallPerMille">Requests that take seconds.</param>
/// <param name="KeepsPartialUploads">
/// Whether the beginning of an upload is visible, and stays if the upload fails.
/// </param>
/// <param name="HiddenPerMille">Objects that no listing shows.</param>
/// <param name="ShortListingPerMille">Listings that end early, without an error.</param>
internal sealed record BucketFaults(
    int ErrorPerMille,
    int StallPerMille,
    bool KeepsPartialUploads,
    int HiddenPerMille,
    int ShortListingPerMille
)
{
    public bool HasIncompleteListings => HiddenPerMille + ShortListingPerMille > 0;

    public static BucketFaults Draw(RandomStream random)
    {
        return new(Sometimes(60), Sometimes(20), random.OneIn(2), Sometimes(400), Sometimes(800));

        int Sometimes(int most) => random.OneIn(2) ? 0 : (int)random.Between(1, most);
    }
}

/// <summary>
/// The objects of the backup target that all machines share. <see cref="BucketClient"/> gives access to them.
/// </summary>
internal sealed class SimulatedBucket(SimulatedWorld world)
{
    private readonly RandomStream _random = new(world.Seed, "bucket");
    private readonly SortedDictionary<string, byte[]> _objects = new(StringComparer.Ordinal);
    private readonly HashSet<string> _hidden = [];

    public BucketFaults Faults { get; set; } = new(0, 0, false, 0, 0);

    /// <summary>All requests fail before this virtual time.</summary>
    public long DownUntilMs { get; set; }

    /// <summary>True while writes and deletions are refused.</summary>
    public bool IsReadOnly { get; set; }

    /// <summary>The name of a program that cannot reach the bucket, or null.</summary>
    public string? Unreachable { get; set; }

    /// <summary>True once an object was deleted or damaged behind the cluster's back.</summary>
    public bool HasLostObjects { get; private set; }

    /// <summary>True once the manifest was lost, damaged, or replaced by a node that had not read it.</summary>
    public bool HasLostManifest { get; set; }

    public static bool IsManifest(string path) => path.Contains("/manifest");

    public byte[]? Find(string path) => _objects.GetValueOrDefault(path);

    public void Store(string path, byte[] bytes)
    {
        if (!_objects.ContainsKey(path) && _random.PerMille(Faults.HiddenPerMille))
        {
            _hidden.Add(path);
        }

        _objects[path] = bytes;
        world.Trace.Note(Crc32C.Compute(bytes));
    }

    /// <summary>Makes all requests fail for a few seconds.</summary>
    public void GoDown() => DownUntilMs = world.Events.NowMs + _random.Between(100, 8_000);

    public void Delete(string path) => _objects.Remove(path);

    /// <summary>Lists the objects whose paths match, with the faults of listings.</summary>
    public List<(string Path, long Bytes)> List(Func<string, bool> matches)
    {
        List<string> paths = [.. _objects.Keys.Where(matches)];
        world.Coverage.Hit("listing hid an object", Faults.HiddenPerMille > 0 ? paths.RemoveAll(_hidden.Contains) : 0);
        int count =
            paths.Count > 0 && _random.PerMille(Faults.ShortListingPerMille) ? _random.Below(paths.Count) : paths.Count;
        world.Coverage.Hit("listing ended early", count < paths.Count ? 1 : 0);
        return [.. paths.Take(count).Select(path => (path, (long)_objects[path].Length))];
    }

    /// <summary>
    /// Deletes an object, cuts it, or changes one bit. The choice favors rare kinds of objects, and the newest of a
    /// kind.
    /// </summary>
    public void LoseObject()
    {
        List<string[]> kinds = [.. _objects.Keys.GroupBy(Path.GetExtension, (_, paths) => paths.ToArray())];
        if (kinds.Count == 0)
        {
            return;
        }

        string[] kind = kinds[_random.Below(kinds.Count)];
        string path = _random.OneIn(2) ? kind[^1] : kind[_random.Below(kind.Length)];
        byte[] bytes = [.. _objects[path]];
        (HasLostObjects, HasLostManifest) = (true, HasLostManifest || IsManifest(path));
        bool isDeleted = bytes.Length == 0 || _random.OneIn(3);
        world.Trace.Print($"the bucket {(isDeleted ? "loses" : "damages")} {path}");
        world.Coverage.Hit(isDeleted ? "bucket lost an object" : "bucket damaged an object");
        if (isDeleted)
        {
            Delete(path);
            return;
        }

        int position = _random.Below(bytes.Length);
        bytes[position] ^= (byte)(1 << _random.Below(8));
        Store(path, _random.OneIn(2) ? bytes : bytes[..position]);
    }
}
