namespace RaftStore.Kv;

/// <summary>
/// The one version number of the rules by which entries are applied, of the stored formats, and of the peer protocol.
/// The version is part of the replicated state, and only <see cref="Commands.UpgradeRulesCommand"/> raises it. When any
/// build replays the log, each entry is applied under the same rules as the first time.
/// </summary>
/// <remarks>Every incompatible change needs a new version. <c>COMMANDS.md</c> lists the steps.</remarks>
public enum RulesVersion
{
    /// <summary>
    /// The log has not named its rules yet. The first command of every log is an
    /// <see cref="Commands.UpgradeRulesCommand"/>.
    /// </summary>
    None = 0,

    /// <summary>
    /// The version of 1.0.0-rc.1. Every later build restores its snapshot files, but no node runs under these rules.
    /// </summary>
    OldestRestorable = 16,

    /// <summary>The version of 1.0.0-rc.2, the oldest that this build runs. Older directories are refused.</summary>
    Oldest = 19,

    /// <summary>The version of 1.0.0. <c>COMMANDS.md</c> lists what differs.</summary>
    V20 = 20,

    /// <summary>The newest version that this build supports.</summary>
    Latest = V20,
}
