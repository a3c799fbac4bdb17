namespace RaftStore.Client;

/// <summary>A node's memory.</summary>
public sealed class MemoryUse
{
    /// <summary>The resident memory of its process, in bytes.</summary>
    public long UsedBytes { get; init; }

    /// <summary>Its memory budget, <c>--max-memory</c>, in bytes.</summary>
    public long LimitBytes { get; init; }

    /// <summary>Where the memory is, roughly, in bytes: <c>state</c>, <c>history</c>, <c>reclaimable</c>, <c>log</c>, <c>requests</c>, <c>responses</c> and
    /// <c>watches</c>. Null without the permission <c>metrics</c>, and from older nodes.</summary>
    public IReadOnlyDictionary<string, long>? Parts { get; init; }
}
