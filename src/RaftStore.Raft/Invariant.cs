using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;

namespace RaftStore.Raft;

/// <summary>A safety rule is broken. The node must stop at once, because nothing it does next can be trusted.</summary>
public sealed class RaftInvariantException : Exception
{
    /// <summary>Creates the exception; the message states the rule, with the numbers that show the violation.</summary>
    public RaftInvariantException(string message)
        : base(message) { }
}

/// <summary>
/// Checks safety rules in every build. The checks catch bugs in RaftStore. Invalid input from peers and clients is
/// rejected before it can reach an invariant check.
/// </summary>
public static class Invariant
{
    /// <summary>Throws if the rule is violated.</summary>
    /// <param name="holds">True if the rule holds.</param>
    /// <param name="message">Describes the rule and the offending values; formatted only if the rule is broken.</param>
    /// <exception cref="RaftInvariantException">The rule is broken.</exception>
    public static void Check(
        [DoesNotReturnIf(false)] bool holds,
        [InterpolatedStringHandlerArgument(nameof(holds))] ref Message message
    )
    {
        if (!holds)
        {
            throw new RaftInvariantException(message.ToString());
        }
    }

    /// <summary>An interpolated string handler that formats the message only if the check fails.</summary>
    [InterpolatedStringHandler]
    public ref struct Message
    {
        private DefaultInterpolatedStringHandler _text;

        /// <summary>Called by the compiler.</summary>
        public Message(int literalLength, int formattedCount, bool holds, out bool isBroken)
        {
            isBroken = !holds;
            _text = isBroken ? new DefaultInterpolatedStringHandler(literalLength, formattedCount) : default;
        }

        /// <summary>Called by the compiler.</summary>
        public void AppendLiteral(string value) => _text.AppendLiteral(value);

        /// <summary>Called by the compiler.</summary>
        public void AppendFormatted<T>(T value) => _text.AppendFormatted(value);

        /// <summary>Called by the compiler.</summary>
        public void AppendFormatted<T>(T value, string? format) => _text.AppendFormatted(value, format);

        /// <inheritdoc/>
        public override string ToString() => _text.ToStringAndClear();
    }
}
