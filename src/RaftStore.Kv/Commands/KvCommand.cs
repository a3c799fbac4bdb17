using RaftStore.Kv.Auth;
using RaftStore.Kv.Commands.Transactions;

namespace RaftStore.Kv.Commands;

/// <summary>Checks for encoded commands of any kind. Each kind has a type of its own that encodes it, such as <see cref="PutCommand"/> and
/// <see cref="DeleteCommand"/>.</summary>
public static class KvCommand
{
    /// <summary>True if a key can have this many bytes. The cluster's settings may allow less.</summary>
    public static bool IsKeyLength(int bytes) => bytes is > 0 and <= HardLimits.MaxKeyBytes;

    /// <summary>Validates a command.</summary>
    /// <returns>Null if <see cref="Store.KvStore.Apply"/> can execute it.</returns>
    public static string? Check(ReadOnlySpan<byte> command) => CommandList.Check(command);

    /// <summary>Returns why a command from another node must not be proposed: either it is malformed and would stop every node once committed, or clients are
    /// not allowed to send this kind of command.</summary>
    /// <returns>Null if the command may be proposed.</returns>
    public static string? CheckRequest(ReadOnlySpan<byte> command) =>
        Check(command) ?? (CommandList.Find(command)!.IsRequest ? null : FormattableString.Invariant($"command kind {command[0]} cannot come from a client"));

    /// <summary>The rules that must be in force before a command is proposed, because older builds cannot read it or its result.</summary>
    /// <param name="command">A command that has passed <see cref="Check"/>, and contains no other command.</param>
    public static RulesVersion RulesFor(ReadOnlySpan<byte> command) =>
        (CommandLayout.TryRead(command, out TransactionCommand transaction) && transaction.NeedsV4)
        || (CommandLayout.TryRead(command, out DeleteRangeCommand delete) && Math.Max(delete.Start.Length, delete.End.Length) > HardLimits.MaxKeyBytesBeforeV4)
        || (CommandLayout.TryRead(command, out ChangeAuthCommand auth) && auth.NeedsV4)
            ? RulesVersion.V4 : RulesVersion.V1;

    /// <summary>Whether a caller may send a command that has passed <see cref="Check"/>. It skips the checks that depend on the state.</summary>
    public static bool IsAllowed(ReadOnlySpan<byte> command, AccountPermissions permissions) =>
        CommandList.Find(command)!.IsAllowed(command, permissions, state: null);

    /// <summary>One line for operators, such as <c>Put jobs/7</c>: the command's kind and its first keys, percent-encoded. Never a value.</summary>
    public static string Describe(ReadOnlySpan<byte> command)
    {
        if (Check(command) is { } error)
        {
            return command.IsEmpty ? "NoOp" : $"Unknown: {error}";
        }

        command = CommandLayout.TryRead(command, out AuthorizedCommand authorized) ? authorized.Inner : command;
        command = CommandLayout.TryRead(command, out IdempotentCommand idempotent) ? idempotent.Inner : command;
        command = CommandLayout.TryRead(command, out FencedCommand fenced) ? fenced.Inner : command;
        List<KeyRange> ranges = [];
        IsAllowed(command, AccountPermissions.All.WithObserver((range, _) => ranges.Add(range)));
        string[] keys = [.. ranges.Select(range => Printable(range.Start.Span)).Distinct()];
        return string.Join(' ', [CommandList.Find(command)!.Name, .. keys.Take(3), .. keys.Length > 3 ? ["..."] : Array.Empty<string>()]);

        static string Printable(ReadOnlySpan<byte> key) => string.Concat(key[..Math.Min(key.Length, 60)].ToArray()
            .Select(part => part is > 32 and < 127 and not (byte)'%' ? $"{(char)part}" : $"%{Convert.ToHexString([part])}"));
    }

    /// <summary>True if the command can make the store larger.</summary>
    public static bool MayGrow(ReadOnlySpan<byte> command) => CommandList.Find(command)?.MayGrow(command) == true;

    /// <summary>True if the command can take long to apply, because it may touch many keys.</summary>
    public static bool MayBeExpensive(ReadOnlySpan<byte> command) => CommandList.Find(command)?.MayBeExpensive(command) == true;
}
