using RaftStore.Kv.Mvcc;
using RaftStore.Simulation.Machines;
using RaftStore.Simulation.Tracing;

namespace RaftStore.Simulation.Invariants;

/// <summary>A version of a key whose stored value differs from the value that was written.</summary>
/// <param name="Key">The corrupted key.</param>
/// <param name="ModRevision">The revision of the corrupted version.</param>
internal sealed record CorruptKeyVersion(string Key, long ModRevision)
{
    /// <summary>The first byte of every corrupted value. No client writes a value that starts with this byte.</summary>
    public const byte Mark = (byte)'w';

    /// <summary>True if the value was produced by the injected corruption, not by a client.</summary>
    public static bool IsCorrupt(string? value) => value is { Length: > 0 } && value[0] == Mark;
}

/// <summary>Tracks a value that a fault has corrupted in one machine's state.</summary>
/// <remarks>
/// The simulator knows which value it corrupted, so it can recognise every state and response that contains this value.
/// Corrupted states and responses are exempt only from the state equality and linearizability checks. The corrupted
/// value can reach another machine only in a snapshot from a corrupted leader.
/// </remarks>
internal sealed class InjectedCorruption(SimulatedWorld world)
{
    private bool _hasLed;

    /// <summary>The machine whose state is corrupted; null in runs without this fault.</summary>
    public SimulatedMachine? Victim { get; set; }

    /// <summary>The corrupted version; null until the fault has happened.</summary>
    public CorruptKeyVersion? Version { get; set; }

    /// <summary>True once the corrupted value has spread to another machine.</summary>
    public bool HasSpread { get; private set; }

    /// <summary>True if the given state contains the corrupted value.</summary>
    public bool IsIn(KvView? view)
    {
        if (Version is null || view is null)
        {
            return false;
        }

        using StoreLock.LockScope scope = view.Versions.Lock.Read();
        byte[] key = Encoding.ASCII.GetBytes(Version.Key);

        // A key version may still be in memory after the store has dropped it.
        return view.Versions.Find(key, ChangeId.EndOf(Math.Max(Version.ModRevision, view.Summary.DroppedRevision)))
                is { } version
            && version.ModRevision == Version.ModRevision
            && version.Value is [CorruptKeyVersion.Mark, ..];
    }

    /// <summary>Called after an iteration of a machine's event loop.</summary>
    public void AfterIteration(SimulatedMachine machine)
    {
        if (Version is null || !IsIn(machine.Replica!.View))
        {
            return;
        }

        if (machine != Victim && !HasSpread)
        {
            HasSpread = true;
            SimAssert.That(
                _hasLed,
                $"the corrupt value of {Victim!.Id} is in the state of {machine.Id}, although it has not led"
            );
            world.Trace.Print($"{machine.Id} has received the corrupt state in a snapshot");
            world.Coverage.Hit("corrupt state spread by a leader's snapshot");
        }

        _hasLed |= machine.Replica.Core.Role == Raft.RaftRole.Leader;
    }

    /// <summary>
    /// Called when a client received a value. Reads of a corrupted value are left out of the recorded history.
    /// </summary>
    /// <returns>
    /// True if the client received the corrupted value. A machine may return a corrupted value only if its own state is
    /// corrupted, or if the corrupted machine has been leader. Any other corrupted response fails the run.
    /// </returns>
    public bool IsExpected(SimulatedMachine machine, string? value)
    {
        if (!CorruptKeyVersion.IsCorrupt(value))
        {
            return false;
        }

        SimAssert.That(
            _hasLed || IsIn(machine.Replica!.View),
            $"{machine.Id} returns the corrupt value {value}, although its state is correct"
        );
        world.Coverage.Hit("corrupt value served before the corruption was detected");
        return true;
    }
}
