using System.Runtime.CompilerServices;

namespace RaftStore.Simulation.Tracing;

/// <summary>A simulated run broke a rule. The message names the rule, the virtual time and the seed.</summary>
public sealed class SimulationFailureException : Exception
{
    /// <summary>Creates the exception. The message names the rule and the values that violate it.</summary>
    public SimulationFailureException(string message, Exception? inner = null)
        : base(message, inner) { }
}

/// <summary>The simulator's assertions.</summary>
internal static class SimAssert
{
    /// <summary>Throws if the rule does not hold. The message is built only on failure.</summary>
    public static void That(
        bool holds,
        [InterpolatedStringHandlerArgument(nameof(holds))] ref Invariant.Message message
    )
    {
        if (!holds)
        {
            throw new SimulationFailureException(message.ToString());
        }
    }

    /// <summary>Throws if the rule does not hold.</summary>
    public static void That(bool holds, string message)
    {
        if (!holds)
        {
            throw new SimulationFailureException(message);
        }
    }
}
