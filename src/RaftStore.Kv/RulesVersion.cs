namespace RaftStore.Kv;

/// <summary>The version of the rules by which entries are applied. The version is part of the replicated state, and only
/// <see cref="Commands.UpgradeRulesCommand"/> raises it. When any build replays the log, each entry is applied under the same rules as the first
/// time.</summary>
/// <remarks>A rules version never changes after its release. Any change to an entry's result or to a state's hash needs a new version. <c>COMMANDS.md</c> lists
/// the differences.</remarks>
public enum RulesVersion
{
    /// <summary>The log has not named its rules yet. The first command of every log is an <see cref="Commands.UpgradeRulesCommand"/>.</summary>
    None = 0,

    /// <summary>The rules of commit 63842dad.</summary>
    V5 = 5,

    /// <summary>The leader can hold back the expiry of leases, and a user's logins follow the quota.</summary>
    V6 = 6,

    /// <summary>Changes have a time and an author, and a prefix can be reverted.</summary>
    V7 = 7,

    /// <summary>The leader renews leases in its memory, and changes of leader extend a lease only by a bounded time.</summary>
    V8 = 8,

    /// <summary>The oldest version that this build supports.</summary>
    Oldest = V5,

    /// <summary>The newest version that this build supports.</summary>
    Latest = V8,
}
