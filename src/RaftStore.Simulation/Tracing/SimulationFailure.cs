using System.Runtime.CompilerServices;

namespace RaftStore.Simulation.Tracing;

/// <summary>A simulated run broke a rule. The message names the rule, the virtual time and the seed.</summary>
public sealed class SimulationFailureException : Exception
{
    /// <summary>Names the rule, with the numbers that show the violation.</summary>
    public SimulationFailureException(string message, Exception? inner = null)
        : base(message, inner)
    {
    }
}

/// <summary>The simulator's assertions.</summary>
internal static class Require
{
    /// <summary>Returns only if the rule holds; the message is built only if it does not.</summary>
    public static void That(bool holds, [InterpolatedStringHandlerArgument(nameof(holds))] ref Invariant.Message message)
    {
        if (!holds)
        {
            throw new SimulationFailureException(message.ToString());
        }
    }

    /// <summary>Returns only if the rule holds.</summary>
    public static void That(bool holds, string message)
    {
        if (!holds)
        {
            throw new SimulationFailureException(message);
        }
    }
}
