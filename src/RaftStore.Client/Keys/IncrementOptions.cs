namespace RaftStore.Client;

/// <summary>Options of an increment.</summary>
public sealed class IncrementOptions
{
    /// <summary>
    /// The key's TTL if this increment creates it, at least a second; null for no limit. An existing key keeps its
    /// remaining TTL.
    /// </summary>
    public TimeSpan? InitialTtl { get; init; }

    /// <inheritdoc cref="PutOptions.Fence"/>
    public Fence? Fence { get; init; }
}
