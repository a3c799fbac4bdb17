using RaftStore.Kv.Auth;
using RaftStore.Kv.State;

namespace RaftStore.Kv.Commands;

/// <summary>Describes one kind of command, for code that handles all kinds alike.</summary>
internal abstract class CommandKind
{
    /// <summary>The first byte of every command of this kind.</summary>
    internal abstract byte Number { get; }

    /// <summary>The name that operators see, such as <c>Put</c>.</summary>
    internal abstract string Name { get; }

    /// <inheritdoc cref="ICommand{TSelf}.MayGrow"/>
    internal abstract bool MayGrow(ReadOnlySpan<byte> bytes);

    /// <inheritdoc cref="ICommand{TSelf}.MayBeExpensive"/>
    internal abstract bool MayBeExpensive(ReadOnlySpan<byte> bytes);

    /// <inheritdoc cref="ICommand{TSelf}.UncompressedLength"/>
    internal abstract long UncompressedLength(ReadOnlySpan<byte> bytes);

    /// <inheritdoc cref="ICommand{TSelf}.Digest"/>
    internal abstract UInt128 Digest(ReadOnlySpan<byte> bytes);

    /// <inheritdoc cref="ICommand{TSelf}.IsOperation"/>
    internal abstract bool IsOperation { get; }

    /// <inheritdoc cref="ICommand{TSelf}.IsRequest"/>
    internal abstract bool IsRequest { get; }

    /// <summary>
    /// Whether a caller may send a command that has passed <see cref="Check"/>; see
    /// <see cref="ICommand{TSelf}.IsAllowed"/>.
    /// </summary>
    internal abstract bool IsAllowed(ReadOnlySpan<byte> bytes, AccountPermissions permissions, KvState? state);

    /// <summary>Validates a command. Returns the error, or null.</summary>
    internal abstract string? Check(ReadOnlySpan<byte> bytes);

    /// <summary>
    /// Checks the caller's permissions and applies the command, which must have passed <see cref="Check"/>. This is the
    /// only place where an entry's permissions are checked.
    /// </summary>
    /// <returns>The result for the proposer.</returns>
    internal abstract KvResult Apply(ReadOnlySpan<byte> bytes, ApplyContext entry);
}

/// <inheritdoc/>
internal sealed class CommandKind<TCommand> : CommandKind
    where TCommand : struct, ICommand<TCommand>, allows ref struct
{
    internal override byte Number => TCommand.Kind;

    internal override string Name => typeof(TCommand).Name[..^"Command".Length];

    internal override bool MayGrow(ReadOnlySpan<byte> bytes) => TCommand.MayGrow(bytes);

    internal override bool MayBeExpensive(ReadOnlySpan<byte> bytes) => TCommand.MayBeExpensive(bytes);

    internal override long UncompressedLength(ReadOnlySpan<byte> bytes) => TCommand.UncompressedLength(bytes);

    internal override UInt128 Digest(ReadOnlySpan<byte> bytes) => TCommand.Digest(bytes);

    internal override bool IsOperation => TCommand.IsOperation;

    internal override bool IsRequest => TCommand.IsRequest;

    internal override bool IsAllowed(ReadOnlySpan<byte> bytes, AccountPermissions permissions, KvState? state) =>
        permissions.IsUnrestricted
        || (TCommand.Read(bytes, out TCommand command) is null && command.IsAllowed(permissions, state));

    internal override string? Check(ReadOnlySpan<byte> bytes) => TCommand.Check(bytes);

    internal override KvResult Apply(ReadOnlySpan<byte> bytes, ApplyContext entry)
    {
        string? error = TCommand.Read(bytes, out TCommand command);
        KvInvariant.Check(error is null, "an unchecked command reached the state machine");
        if (entry.Permissions.IsUnrestricted || command.IsAllowed(entry.Permissions, entry.State))
        {
            return command.Apply(entry);
        }

        return entry.Unchanged(entry.Permissions.IsAuthenticated ? KvStatus.Forbidden : KvStatus.Unauthenticated);
    }
}
