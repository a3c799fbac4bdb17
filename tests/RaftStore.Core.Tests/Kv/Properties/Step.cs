using CsCheck;
using RaftStore.Kv.Commands;
using RaftStore.Kv.Store;
using RaftStore.Kv.Tables;

namespace RaftStore.Kv.Tests.Properties;

/// <summary>An entry of a generated log.</summary>
/// <param name="Command">Its command; empty for a no-op.</param>
/// <param name="ElapsedMs">Cluster time since the entry before.</param>
/// <param name="After">What a second node does after it.</param>
internal sealed record Step(byte[] Command, long ElapsedMs = 0, NodeEvent After = NodeEvent.None)
{
    /// <summary>Logs of these commands, after an entry that chooses whether permissions are checked.</summary>
    internal static Gen<Step[]> Logs(Gen<byte[]> commands, Gen<bool> checksPermissions) =>
        Gen.Select(
            checksPermissions,
            Gen.Select(
                commands,
                Gen.Frequency(
                    (20, 0L),
                    (5, 1),
                    (5, KvLease.MinTtlMs),
                    (3, Idempotency.RememberedMs),
                    (1, KvLease.MaxTtlMs)
                ),
                Gen.Frequency((8, NodeEvent.None), (1, NodeEvent.Snapshot), (1, NodeEvent.Restart)),
                (command, elapsedMs, after) => new Step(command, elapsedMs, after)
            ).Array[1, 60],
            Step[] (isEnabled, steps) => [new Step(isEnabled ? CommandGenerators.EnableAuth : []), .. steps]
        );

    internal static string Print(Step[] log) =>
        string.Concat(
            log.Select(step =>
                $"\n+{step.ElapsedMs} ms, {step.Command.Length} bytes {Convert.ToHexString([.. step.Command.Take(120)])}, then {step.After}"
            )
        );

    /// <summary>Applies and publishes it as the store's next entry.</summary>
    /// <param name="sliceVersions">How many versions to change between two pauses.</param>
    internal KvResult ApplyTo(KvStore store, int sliceVersions = int.MaxValue)
    {
        store.Begin(store.Current.AppliedIndex + 1, store.Current.ClusterTimeMs + ElapsedMs, Command);
        KvResult result;
        while (!store.Continue(sliceVersions, out result)) { }

        store.Publish();

        // A node that applies in small slices never reclaims memory, which must make no difference.
        store.Reclaim(sliceVersions == 1 ? 0 : int.MaxValue, isMemoryShort: true);
        return result;
    }
}

internal enum NodeEvent
{
    None,

    /// <summary>It writes a snapshot.</summary>
    Snapshot,

    /// <summary>It loads its last snapshot, and replays the entries since.</summary>
    Restart,
}
