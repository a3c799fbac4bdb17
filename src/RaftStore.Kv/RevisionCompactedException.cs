namespace RaftStore.Kv;

/// <summary>
/// A read could not continue, because its revision is compacted and the versions are gone.
/// </summary>
public sealed class RevisionCompactedException(long revision)
    : Exception($"Revision {revision} has been compacted for some of the keys.");
