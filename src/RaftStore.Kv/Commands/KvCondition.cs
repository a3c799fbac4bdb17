using RaftStore.Kv.Mvcc;

namespace RaftStore.Kv.Commands;

/// <summary>The condition of a write, checked when its entry is applied.</summary>
public enum KvConditionKind : byte
{
    /// <summary>No condition: the write always happens.</summary>
    None = 0,

    /// <summary>
    /// Write only if the key's mod revision equals the given revision. Revision 0 means that the key must not exist.
    /// </summary>
    ModRevisionIs = 1,

    /// <summary>Write only if the key exists.</summary>
    Exists = 2,

    /// <summary>Write only if the key does not exist.</summary>
    NotExists = 3,
}

/// <summary>A condition on a write.</summary>
/// <param name="Kind">The kind of condition.</param>
/// <param name="Revision">For <see cref="KvConditionKind.ModRevisionIs"/>; 0 otherwise.</param>
public readonly record struct KvCondition(KvConditionKind Kind, long Revision)
{
    /// <summary>Always holds.</summary>
    public static readonly KvCondition None;

    /// <summary>True if a command may contain this condition.</summary>
    internal bool IsWellFormed =>
        Kind == KvConditionKind.ModRevisionIs ? Revision >= 0 : Kind <= KvConditionKind.NotExists && Revision == 0;

    /// <summary>Whether the condition holds for a key.</summary>
    /// <param name="live">The key's newest version; null if the key does not exist.</param>
    internal bool Holds(KeyVersion? live) =>
        Kind switch
        {
            KvConditionKind.None => true,
            KvConditionKind.ModRevisionIs => (live?.ModRevision ?? 0) == Revision,
            KvConditionKind.Exists => live is not null,
            KvConditionKind.NotExists => live is null,
            _ => throw new KvInvariantException("a decoded condition has an unknown kind"),
        };
}
