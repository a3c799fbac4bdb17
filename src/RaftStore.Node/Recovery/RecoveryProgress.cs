namespace RaftStore.Node.Recovery;

/// <summary>What a starting node is reading.</summary>
public enum RecoveryStage
{
    /// <summary>The newest snapshot, measured in bytes.</summary>
    Snapshot,

    /// <summary>The log, measured in segments.</summary>
    Log,
}

/// <summary>How much of its disk a starting node has read.</summary>
/// <param name="Stage">What it is reading.</param>
/// <param name="Done">How much of it is read.</param>
/// <param name="Total">How much there is in all.</param>
public sealed record RecoveryProgress(RecoveryStage Stage, long Done, long Total);
