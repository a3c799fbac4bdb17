using RaftStore.Storage;

namespace RaftStore.Node.Bootstrap;

/// <summary>A founder's next step.</summary>
public enum BootstrapAction
{
    /// <summary>Keep exchanging statuses with the others.</summary>
    Wait,

    /// <summary>Make <see cref="BootstrapStep.Identity"/> durable, then call <see cref="BootstrapProtocol.IdentitySynced"/>.</summary>
    WriteIdentity,

    /// <summary>The cluster is formed and <see cref="BootstrapStep.Identity"/> is durable. From now on this node may vote.</summary>
    Formed,

    /// <summary>End the process with exit code 3 and <see cref="BootstrapStep.Reason"/>.</summary>
    Stop,
}

/// <summary>A result of <see cref="BootstrapProtocol.Next"/>.</summary>
/// <param name="Action">The step.</param>
/// <param name="Identity">Set for <see cref="BootstrapAction.WriteIdentity"/> and <see cref="BootstrapAction.Formed"/>.</param>
/// <param name="Reason">For <see cref="BootstrapAction.Stop"/>: the last line to print.</param>
public readonly record struct BootstrapStep(BootstrapAction Action, NodeIdentity? Identity = null, string? Reason = null);
