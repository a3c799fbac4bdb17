namespace RaftStore.Verification.Operations;

/// <summary>A condition on a key. A write is refused unless its condition holds when the write takes effect.</summary>
public readonly record struct Precondition
{
    private readonly PreconditionKind _kind;

    private Precondition(PreconditionKind kind, long revision = -1)
    {
        _kind = kind;
        Revision = revision;
    }

    private enum PreconditionKind
    {
        None,
        Absent,
        Exists,
        Revision,
    }

    /// <summary>No condition.</summary>
    public static Precondition None => default;

    /// <summary>The key does not exist.</summary>
    public static Precondition IfAbsent => new(PreconditionKind.Absent, 0);

    /// <summary>The key exists.</summary>
    public static Precondition IfExists => new(PreconditionKind.Exists);

    /// <summary>
    /// The revision that the condition requires; 0 if the key must be absent. This property applies only to conditions
    /// that require a revision or an absent key.
    /// </summary>
    public long Revision { get; }

    /// <summary>True if there is no condition.</summary>
    public bool IsNone => _kind == PreconditionKind.None;

    /// <summary>The key must not exist.</summary>
    public bool IsAbsent => _kind == PreconditionKind.Absent;

    /// <summary>The key must exist, whatever its revision.</summary>
    public bool IsExists => _kind == PreconditionKind.Exists;

    /// <summary>The key must have been last written at <see cref="Revision"/>.</summary>
    public bool IsRevision => _kind == PreconditionKind.Revision;

    /// <summary>The key must have been last written at this revision; 0 means that the key must not exist.</summary>
    /// <exception cref="ArgumentOutOfRangeException">The revision is negative.</exception>
    public static Precondition IfRevision(long revision)
    {
        ArgumentOutOfRangeException.ThrowIfNegative(revision);
        return revision == 0 ? IfAbsent : new Precondition(PreconditionKind.Revision, revision);
    }
}
