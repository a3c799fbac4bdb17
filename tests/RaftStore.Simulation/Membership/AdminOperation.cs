using RaftStore.Simulation.Machines;

namespace RaftStore.Simulation.Membership;

/// <summary>A pending request to a node to change the membership or transfer leadership.</summary>
internal sealed class AdminOperation
{
    private readonly SimulatedMachine _machine;
    private readonly ValueTask<AdminOutcome> _task;
    private readonly Action<AdminOutcome> _ended;

    private AdminOperation(
        SimulatedMachine machine,
        bool changesVoters,
        ValueTask<AdminOutcome> task,
        Action<AdminOutcome> ended
    )
    {
        _machine = machine;
        ChangesVoters = changesVoters;
        _task = task;
        _ended = ended;
        machine.ScheduleLoop(0);
    }

    /// <summary>True if the operation may remove or add voters.</summary>
    public bool ChangesVoters { get; }

    /// <summary>Asks a running node to change the membership.</summary>
    public static AdminOperation Change(
        SimulatedMachine machine,
        MembershipChange change,
        long timeoutMs,
        Action<AdminOutcome> ended
    ) =>
        new(
            machine,
            change is MemberRemoval or LearnerPromotion,
            machine.Replica!.ChangeMembershipAsync(change, machine.NowMs + timeoutMs),
            ended
        );

    /// <summary>Asks a running node to transfer leadership.</summary>
    public static AdminOperation Transfer(
        SimulatedMachine machine,
        NodeId target,
        long timeoutMs,
        Action<AdminOutcome> ended
    ) =>
        new(
            machine,
            changesVoters: false,
            machine.Replica!.TransferLeadershipAsync(target, machine.NowMs + timeoutMs),
            ended
        );

    /// <summary>Checks whether the given machine has responded to this operation.</summary>
    /// <returns>True if the operation has completed and its caller has been notified.</returns>
    public bool Poll(SimulatedMachine machine)
    {
        if (machine != _machine || _task is not { IsCompleted: true, Result: AdminOutcome outcome })
        {
            return false;
        }

        _ended(outcome);
        return true;
    }

    /// <summary>Called when the machine has stopped and will not respond.</summary>
    /// <returns>True if this operation was waiting for the stopped machine.</returns>
    public bool MachineEnded(SimulatedMachine machine)
    {
        if (machine != _machine)
        {
            return false;
        }

        _ended(new AdminOutcome(AdminResult.Unknown, NodeId.None));
        return true;
    }
}
