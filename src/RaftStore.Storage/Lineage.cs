using System.Collections.Immutable;

namespace RaftStore.Storage;

/// <summary>Whether a node may serve, given the other clusters of its <see cref="Lineage"/>.</summary>
public enum Standing
{
    /// <summary>The node has begun to serve, or its cluster was not recovered or restored.</summary>
    Serving = 0,

    /// <summary>The node was recovered or restored, and has never served.</summary>
    New = 1,

    /// <summary>Like <see cref="New"/>, but the node has found an ancestor with a quorum, and waits.</summary>
    Held = 2,

    /// <summary>The node has found a successor that has served. It does not run.</summary>
    Superseded = 3,
}

/// <summary>
/// What a node knows about the clusters that its own was recovered or restored from, and the reverse (ADR 63).
/// </summary>
public sealed record Lineage
{
    /// <summary>
    /// The most ancestors, and the most successors, that a node remembers. Each takes a recovery by an operator, so
    /// this is plenty, and it keeps the response to a probe small.
    /// </summary>
    public const int MaxClusters = 16;

    /// <summary>The lineage of a cluster that has neither ancestors nor successors.</summary>
    public static Lineage None { get; } = new();

    /// <summary>Whether the node may serve.</summary>
    public Standing Standing { get; init; }

    /// <summary>The clusters that this one descends from, the nearest first.</summary>
    public ImmutableArray<ClusterId> Ancestors { get; init; } = [];

    /// <summary>The peer addresses of the ancestors' members. Only a recovered or restored node has them.</summary>
    public ImmutableArray<string> FormerAddresses { get; init; } = [];

    /// <summary>
    /// The successors that have served, the latest find first. A superseded node has stopped for the first of them. A
    /// serving node goes on in spite of all of them.
    /// </summary>
    public ImmutableArray<ClusterId> Successors { get; init; } = [];

    /// <summary>False until a recovered or restored node has run for the first time.</summary>
    public bool HasServed => Standing is Standing.Serving or Standing.Superseded;

    /// <summary>The lineage of a new cluster that is made from the data of another.</summary>
    /// <param name="source">The other cluster, which has this lineage.</param>
    /// <param name="addresses">The peer addresses of its members.</param>
    public Lineage Descend(ClusterId source, IEnumerable<string> addresses) =>
        new()
        {
            Standing = Standing.New,
            Ancestors = [.. Ancestors.Prepend(source).Take(MaxClusters)],
            FormerAddresses = [.. addresses.Union(FormerAddresses)],
        };

    /// <inheritdoc/>
    public bool Equals(Lineage? other) =>
        other is not null
        && Standing == other.Standing
        && Ancestors.SequenceEqual(other.Ancestors)
        && FormerAddresses.SequenceEqual(other.FormerAddresses)
        && Successors.SequenceEqual(other.Successors);

    /// <inheritdoc/>
    public override int GetHashCode() => HashCode.Combine(Standing, Ancestors.Length, Successors.Length);
}
