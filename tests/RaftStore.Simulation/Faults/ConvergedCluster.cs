using RaftStore.Kv.Auth;
using RaftStore.Kv.Commands;
using RaftStore.Simulation.Clients;
using RaftStore.Simulation.Invariants;
using RaftStore.Simulation.Machines;

namespace RaftStore.Simulation.Faults;

/// <summary>
/// A cluster whose random faults and clients have ended. A single fault is injected here, so that its effect can be
/// checked against a time limit.
/// </summary>
internal sealed class ConvergedCluster(SimulatedWorld world)
{
    /// <summary>The timeout of one request. The readiness probe has the same.</summary>
    private const long TimeoutMs = 1_000;

    private const long RetryMs = 100;

    private int _keys;

    public Configuration Members => world.Invariants.CommittedConfiguration.Configuration;

    /// <summary>The voters that are running.</summary>
    public SimulatedMachine[] Voters =>
        [.. Members.VoterIds.Select(world.Machine).OfType<SimulatedMachine>().Where(machine => machine.IsUp)];

    /// <summary>True if the running voters have a majority without any one of them.</summary>
    public bool HasSpareVoter => Voters.Length - 1 > Members.VoterIds.Length / 2;

    /// <summary>
    /// True if a running machine has a damaged disk. Such a machine may stop, or refuse to start again.
    /// </summary>
    public bool HasDamage => world.Present.Any(machine => machine.IsDamaged);

    /// <summary>
    /// True if false hashes may still put a voter in quarantine. The operator then takes that voter away, in the middle
    /// of another fault.
    /// </summary>
    public bool MayLoseVoter => world.Profile.Has(Fault.FalseHashes);

    public bool IsMajority(IEnumerable<SimulatedMachine> voters) => voters.Count() > Members.VoterIds.Length / 2;

    /// <summary>Waits until there is a leader, and all machines have its state.</summary>
    public SimulatedMachine AwaitLeader()
    {
        world.Settle(() => world.Leader is null ? "nobody leads" : Convergence.FindPending(world));
        return world.Leader!;
    }

    /// <summary>Puts a key through a machine, once.</summary>
    /// <returns>True if the key was stored.</returns>
    public bool TryPut(SimulatedMachine machine, string key, byte[] value) =>
        TryWrite(machine, PutCommand.Encode(Encoding.ASCII.GetBytes(key), value));

    /// <summary>Sends a command through a machine, once.</summary>
    /// <returns>True if it has succeeded.</returns>
    public bool TryWrite(SimulatedMachine machine, ReadOnlyMemory<byte> command)
    {
        return machine.Replica is { } replica
            && Finish(machine, replica.WriteAsync(Authorize(command), machine.NowMs + TimeoutMs))
                is { Certainty: WriteCertainty.Applied, Result.Status: KvStatus.Done };
    }

    /// <summary>Sends a command through a running machine, and does not wait for its outcome.</summary>
    public void Send(SimulatedMachine machine, ReadOnlyMemory<byte> command)
    {
        _ = machine.Replica!.WriteAsync(Authorize(command), machine.NowMs + TimeoutMs).AsTask();
        machine.ScheduleLoop(0);
    }

    /// <summary>Puts a new key through a machine, and retries for at most the given milliseconds.</summary>
    /// <returns>True if a key was stored.</returns>
    public bool PutsWithin(long ms, SimulatedMachine machine, int valueBytes) =>
        Retry(ms, () => TryPut(machine, $"late{_keys++}", IncompressibleValue(valueBytes)));

    /// <summary>A value that takes its full length in the log and in the quota.</summary>
    private static byte[] IncompressibleValue(int bytes)
    {
        byte[] value = new byte[bytes];
        new Random(bytes).NextBytes(value);
        return value;
    }

    /// <summary>Repeats an attempt until it succeeds, for at most the given milliseconds.</summary>
    public bool Retry(long ms, Func<bool> attempt)
    {
        for (long endMs = world.Events.NowMs + ms; world.Events.NowMs < endMs; world.RunFor(RetryMs))
        {
            if (attempt())
            {
                return true;
            }
        }

        return false;
    }

    /// <summary>Runs the checks of <c>/readyz</c> that depend on other machines.</summary>
    public bool IsReady(SimulatedMachine machine) =>
        machine.Replica is { } replica
        && Finish(machine, replica.ConfirmReadAsync(machine.NowMs + TimeoutMs)) == RefusalReason.None
        && !replica.Status.IsCommitStalled;

    private ReadOnlyMemory<byte> Authorize(ReadOnlyMemory<byte> command) =>
        world.Profile.Services is { HasAccounts: true } ? Guards.As(AuthAccount.ClusterNumber, command.Span) : command;

    // Returns null if the machine stops before it responds.
    private T? Finish<T>(SimulatedMachine machine, ValueTask<T> request)
        where T : struct
    {
        machine.ScheduleLoop(0);
        world.Within(2 * TimeoutMs, () => request.IsCompleted);
        return request is { IsCompleted: true, Result: var result } ? result : null;
    }
}
