namespace RaftStore.Kv.Commands;

/// <summary>Rules for commands that wrap another command.</summary>
internal static class CommandNesting
{
    /// <summary>Checks that clients may send the inner command, and that the outer command may wrap it. Wrappers nest in a fixed order, which limits the
    /// nesting depth.</summary>
    /// <returns>The error, or null.</returns>
    internal static string? CheckInner(byte outerKind, ReadOnlySpan<byte> inner) =>
        CommandRegistry.Find(inner) is { } kind && kind.Layer >= CommandRegistry.Find([outerKind])!.Layer
            ? FormattableString.Invariant($"command kind {outerKind} cannot contain kind {inner[0]}")
            : KvCommand.CheckRequest(inner);
}
