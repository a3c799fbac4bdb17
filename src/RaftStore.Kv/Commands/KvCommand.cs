using RaftStore.Kv.Auth;

namespace RaftStore.Kv.Commands;

/// <summary>
/// Validates and inspects encoded commands of any kind. To encode a command, use its own type, such as
/// <see cref="PutCommand"/> or <see cref="DeleteCommand"/>.
/// </summary>
public static class KvCommand
{
    private const int MaxDescribedKeys = 3;
    private const int MaxDescribedKeyBytes = 60;

    /// <summary>
    /// True if a key can have this many bytes. The cluster's settings may limit the key length further.
    /// </summary>
    public static bool IsKeyLength(int bytes) => bytes is > 0 and <= HardLimits.MaxKeyBytes;

    /// <summary>Validates a command.</summary>
    /// <returns>The error, or null if <see cref="Store.KvStore.Apply"/> can execute the command.</returns>
    public static string? Check(ReadOnlySpan<byte> command) => CommandRegistry.Check(command);

    /// <summary>
    /// Validates a command that another node forwarded. A malformed command must be rejected here, because committing
    /// it would stop every node. Commands that clients may not send are also rejected.
    /// </summary>
    /// <returns>The error, or null if the command may be proposed.</returns>
    public static string? CheckRequest(ReadOnlySpan<byte> command) =>
        Check(command)
        ?? (CommandRegistry.Find(command)!.IsRequest ? null : $"command kind {command[0]} cannot come from a client");

    /// <summary>
    /// Whether a caller may send a command that has passed <see cref="Check"/>. This method skips the checks that
    /// depend on the state.
    /// </summary>
    public static bool IsAllowed(ReadOnlySpan<byte> command, AccountPermissions permissions) =>
        CommandRegistry.Find(command)!.IsAllowed(command, permissions, state: null);

    /// <summary>Reports each key or range that a valid command reads or writes.</summary>
    /// <remarks>The permission check looks at exactly those keys, so this method observes that check.</remarks>
    public static void VisitKeys(ReadOnlySpan<byte> command, Action<KvRange, KeyAccess> visitor) =>
        IsAllowed(command, AccountPermissions.All.WithObserver(visitor));

    /// <summary>
    /// Describes a command in one line, such as <c>Put jobs/7</c>: its kind and its first keys, percent-encoded. Values
    /// are never included.
    /// </summary>
    public static string Describe(ReadOnlySpan<byte> command)
    {
        if (Check(command) is { } error)
        {
            return command.IsEmpty ? "NoOp" : $"Unknown: {error}";
        }

        if (CommandLayout.TryRead(command, out GuardedCommand guarded))
        {
            command = guarded.Inner;
        }

        List<KvRange> ranges = [];
        VisitKeys(command, (range, _) => ranges.Add(range));
        string[] keys = [.. ranges.Select(range => Printable(range.Start.Span)).Distinct()];
        return string.Join(
            ' ',
            [
                CommandRegistry.Find(command)!.Name,
                .. keys.Take(MaxDescribedKeys),
                .. keys.Length > MaxDescribedKeys ? ["..."] : Array.Empty<string>(),
            ]
        );
    }

    /// <summary>The number of the account that sent a valid command; 0 for none.</summary>
    public static long AccountOf(ReadOnlySpan<byte> command) =>
        CommandLayout.TryRead(command, out GuardedCommand guarded) ? guarded.Credential.Account : 0;

    /// <summary>True if the command can make the store larger.</summary>
    public static bool MayGrow(ReadOnlySpan<byte> command) => CommandRegistry.Find(command)?.MayGrow(command) == true;

    /// <summary>True if the command can take long to apply, because it may touch many keys.</summary>
    public static bool MayBeExpensive(ReadOnlySpan<byte> command) =>
        CommandRegistry.Find(command)?.MayBeExpensive(command) == true;

    /// <summary>
    /// The length that a command would have if no value in it were compressed, in bytes. Limits count this length,
    /// because the work depends on it. The command must have passed <see cref="Check"/>.
    /// </summary>
    public static long UncompressedLength(ReadOnlySpan<byte> command) =>
        CommandRegistry.Find(command)!.UncompressedLength(command);

    /// <inheritdoc cref="ICommand{TSelf}.Digest"/>
    internal static UInt128 Digest(ReadOnlySpan<byte> command) => CommandRegistry.Find(command)!.Digest(command);

    private static string Printable(ReadOnlySpan<byte> key) =>
        string.Concat(
            key[..Math.Min(key.Length, MaxDescribedKeyBytes)]
                .ToArray()
                .Select(part =>
                    part is > 32 and < 127 and not (byte)'%' ? $"{(char)part}" : $"%{Convert.ToHexString([part])}"
                )
        );
}
