namespace RaftStore.Kv.Commands;

/// <summary>Rules for commands that wrap another command.</summary>
internal static class WrapperCommandRules
{
    /// <summary>Checks that the inner command is a client request and has a lower layer than the outer command. This limits the nesting depth.</summary>
    /// <returns>The error, or null.</returns>
    internal static string? CheckInner(byte outerKind, ReadOnlySpan<byte> inner) =>
        CommandList.Find(inner) is { } kind && kind.Layer >= CommandList.Find([outerKind])!.Layer
            ? FormattableString.Invariant($"command kind {outerKind} cannot contain kind {inner[0]}")
            : KvCommand.CheckRequest(inner);
}
