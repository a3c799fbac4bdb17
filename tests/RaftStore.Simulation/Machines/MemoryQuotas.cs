using RaftStore.Simulation.Time;

namespace RaftStore.Simulation.Machines;

/// <summary>
/// Gives the machines of some runs unequal memory. All have enough for the clients' keys, because the model knows no
/// quota of the store.
/// </summary>
internal static class MemoryQuotas
{
    /// <summary>True if the machines of a run report their memory. Runs with services are not among them.</summary>
    public static bool AreUnequal(ulong seed) => seed % 28 is 18 or 22;

    /// <summary>The quota that fits in a machine's memory, in bytes; 0 in other runs.</summary>
    public static long Draw(ulong seed, int machine) =>
        AreUnequal(seed) ? new RandomStream(seed, $"memory {machine}").Between(64 << 20, 256 << 20) : 0;
}
