namespace RaftStore.Client;

/// <summary>
/// A condition that a key must meet for a write to take effect. The condition is checked when the write is applied.
/// </summary>
public readonly record struct WriteCondition
{
    private WriteCondition(string header, string value) => Header = (header, value);

    /// <summary>No condition.</summary>
    public static WriteCondition None => default;

    /// <summary>The key exists.</summary>
    public static WriteCondition IfExists => new("If-Match", "*");

    /// <summary>Requires that the key does not exist.</summary>
    public static WriteCondition IfAbsent => new("If-None-Match", "*");

    /// <summary>The HTTP header that states this condition; null for <see cref="None"/>.</summary>
    internal (string Name, string Value)? Header { get; }

    /// <summary>
    /// Requires that the key's mod revision is <paramref name="modRevision"/>; pass 0 to require that the key does not
    /// exist.
    /// </summary>
    /// <exception cref="ArgumentOutOfRangeException">The revision is negative.</exception>
    public static WriteCondition IfRevision(long modRevision)
    {
        ArgumentOutOfRangeException.ThrowIfNegative(modRevision);
        return new WriteCondition("If-Match", $"\"{modRevision.ToString(CultureInfo.InvariantCulture)}\"");
    }
}
