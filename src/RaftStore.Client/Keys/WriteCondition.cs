namespace RaftStore.Client;

/// <summary>A condition that a key must meet for a write to take effect. The condition is checked when the write is applied.</summary>
public readonly record struct WriteCondition
{
    private enum ConditionKind
    {
        None,
        Revision,
        Exists,
        Absent,
    }

    private readonly ConditionKind _kind;
    private readonly long _modRevision;

    private WriteCondition(ConditionKind kind, long modRevision = 0)
    {
        _kind = kind;
        _modRevision = modRevision;
    }

    /// <summary>No condition.</summary>
    public static WriteCondition None => default;

    /// <summary>The key exists.</summary>
    public static WriteCondition IfExists => new(ConditionKind.Exists);

    /// <summary>Requires that the key does not exist.</summary>
    public static WriteCondition IfAbsent => new(ConditionKind.Absent);

    /// <summary>Requires that the key's mod revision is <paramref name="modRevision"/>; pass 0 to require that the key does not exist.</summary>
    /// <exception cref="ArgumentOutOfRangeException">The revision is negative.</exception>
    public static WriteCondition IfRevision(long modRevision)
    {
        ArgumentOutOfRangeException.ThrowIfNegative(modRevision);
        return new WriteCondition(ConditionKind.Revision, modRevision);
    }

    internal (string Name, string Value)? Header => _kind switch
    {
        ConditionKind.None => null,
        ConditionKind.Revision => ("If-Match", $"\"{_modRevision.ToString(CultureInfo.InvariantCulture)}\""),
        ConditionKind.Exists => ("If-Match", "*"),
        ConditionKind.Absent => ("If-None-Match", "*"),
        _ => throw new InvalidOperationException($"unknown condition {_kind}"),
    };
}
