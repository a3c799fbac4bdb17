using RaftStore.Client;
using RaftStore.Simulation.Model;

namespace RaftStore.Simulation.Applications;

/// <summary>A key after one committed change.</summary>
/// <param name="Value">Null if the key was deleted.</param>
internal sealed record KeyVersion(string Key, string? Value, long Revision)
{
    public static KeyVersion Of(StoreEntry entry) =>
        new(entry.Key.ToString(), entry.Value.ToString(), entry.ModRevision);

    public override string ToString() => $"{Key}={Value ?? "deleted"} at {Revision}";
}

/// <summary>
/// The truth that the applications' observations are compared with: every change that the cluster has committed.
/// </summary>
internal sealed class CommittedKeys
{
    private readonly ReferenceStore _reference;
    private readonly SortedDictionary<string, List<KeyVersion>> _versions = new(StringComparer.Ordinal);
    private long _revision = 1;

    public CommittedKeys(ReferenceStore reference)
    {
        _reference = reference;
        reference.Committed += _ => OnCommitted();
    }

    /// <summary>Raised for each change of a committed batch, in order.</summary>
    public event Action<KeyVersion>? Changed;

    /// <summary>Raised after the changes of each committed batch.</summary>
    public event Action? Committed;

    public KvView View => _reference.View;

    /// <summary>
    /// The highest revision that any application has seen. A call that starts now must not see an older state.
    /// </summary>
    public long Observed { get; private set; }

    public void Observe(long revision) => Observed = Math.Max(Observed, revision);

    /// <summary>A key at a revision; null if it did not exist then.</summary>
    public KeyVersion? At(string key, long revision) =>
        _versions.GetValueOrDefault(key)?.FindLast(version => version.Revision <= revision) is { Value: not null } found
            ? found
            : null;

    /// <summary>The keys with a prefix at a revision, in order.</summary>
    public IEnumerable<KeyVersion> AllAt(string prefix, long revision) =>
        _versions.Keys.Where(key => key.StartsWith(prefix)).Select(key => At(key, revision)).OfType<KeyVersion>();

    /// <summary>
    /// The changes below a prefix in the revisions (<paramref name="after"/>, <paramref name="upTo"/>], in order.
    /// </summary>
    public IEnumerable<KeyVersion> Changes(string prefix, long after, long upTo) =>
        _reference
            .Changes(after, upTo)
            .Select(change => VersionOf(change.Item))
            .Where(version => version.Key.StartsWith(prefix));

    private static KeyVersion VersionOf(StoredItem item) =>
        new(
            Encoding.UTF8.GetString(item.Key.Span),
            item.Version == 0 ? null : Encoding.UTF8.GetString(item.Value.Span),
            item.ModRevision
        );

    private void OnCommitted()
    {
        foreach (KeyVersion version in Changes(prefix: "", _revision, View.Revision))
        {
            _versions.TryAdd(version.Key, []);
            _versions[version.Key].Add(version);
            Changed?.Invoke(version);
        }

        _revision = View.Revision;
        Committed?.Invoke();
    }
}
