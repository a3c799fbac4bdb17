using System.Diagnostics.CodeAnalysis;

namespace RaftStore.Kv;

/// <summary>
/// The state machine violated one of its invariants. The node must stop, because its state may have diverged from the
/// other nodes.
/// </summary>
public sealed class KvInvariantException(string message) : Exception(message);

/// <summary>
/// Checks the state machine's invariants, also in release builds. On hot paths, use this class only if the error
/// message is cheap to build. Invalid input from clients and peers is refused long before these checks.
/// </summary>
internal static class KvInvariant
{
    /// <summary>Throws unless the invariant holds.</summary>
    /// <exception cref="KvInvariantException">The invariant is violated.</exception>
    internal static void Check([DoesNotReturnIf(false)] bool holds, string rule)
    {
        if (!holds)
        {
            throw new KvInvariantException(rule);
        }
    }

    /// <summary>Throws for a violated invariant. The message includes the offending values.</summary>
    [DoesNotReturn]
    internal static void Broken(string rule) => throw new KvInvariantException(rule);
}
