namespace RaftStore.Kv;

/// <summary>The version of the rules by which entries are applied. The version is part of the replicated state, and only
/// <see cref="Commands.UpgradeRulesCommand"/> raises it. When any build replays the log, each entry is applied under the same rules as the first
/// time.</summary>
/// <remarks>A rules version never changes after its release. Any change to an entry's result or to a state's hash needs a new version. <c>COMMANDS.md</c> lists
/// the differences.</remarks>
public enum RulesVersion
{
    /// <summary>The initial rules of an empty store. Builds from before the rules were versioned behave like version 1.</summary>
    V1 = 1,

    /// <summary>Version 2 checks permissions for a command's side effects, and gives each account its own idempotency keys. Every result also fits in
    /// <see cref="KvResult.MaxBytes"/>.</summary>
    V2 = 2,

    /// <summary>The quota includes memory overhead. Old history is dropped to make room for puts. Ranges have no size limit by default. The changes within a
    /// revision are listed in execution order.</summary>
    V3 = 3,

    /// <summary>Adopts etcd's limits on sizes, transactions and names. Each lease keeps its remaining TTL across a leader change.</summary>
    V4 = 4,

    /// <summary>Adds prefix quotas and member placement (zone and leader priority). The log entry of a forwarded write records which member forwarded
    /// it.</summary>
    V5 = 5,

    /// <summary>The newest version that this build supports.</summary>
    Latest = V5,
}
