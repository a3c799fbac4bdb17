namespace RaftStore.Kv.Commands;

/// <summary>
/// This build cannot apply an entry's command. The node must stop, or its state would diverge from the other nodes.
/// </summary>
public sealed class UnknownCommandException(string message) : Exception(message)
{
    /// <summary>True if the entry raises the rules version beyond what this build supports.</summary>
    public bool IsRulesUpgrade { get; init; }

    /// <summary>
    /// True if the entry was written under rules that are older than <see cref="RulesVersion.Oldest"/>.
    /// </summary>
    public bool IsTooOld { get; init; }
}
