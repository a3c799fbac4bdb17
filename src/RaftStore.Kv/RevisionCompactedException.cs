namespace RaftStore.Kv;

/// <summary>
/// A read could not continue, because its revision was compacted meanwhile and the versions are gone.
/// </summary>
public sealed class RevisionCompactedException(long revision)
    : Exception($"Revision {revision} was compacted while it was being read.");
