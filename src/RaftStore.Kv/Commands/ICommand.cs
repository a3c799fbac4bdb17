using RaftStore.Kv.Auth;
using RaftStore.Kv.State;

namespace RaftStore.Kv.Commands;

/// <summary>
/// A command that is decoded in place: its spans point into the entry's bytes. Each kind of command has one file with
/// its encoding, validation and effect. <see cref="CommandRegistry"/> lists all kinds.
/// </summary>
internal interface ICommand<TSelf>
    where TSelf : struct, ICommand<TSelf>, allows ref struct
{
    /// <summary>
    /// The first byte of the command. The number is stored in logs, so it must never be reused for another kind of
    /// command.
    /// </summary>
    static abstract byte Kind { get; }

    /// <summary>
    /// True if the command can make the store larger. Commands that can grow the store are refused while disks are full
    /// or memory is low.
    /// </summary>
    static virtual bool MayGrow(ReadOnlySpan<byte> bytes) => true;

    /// <summary>
    /// True if the command can cost far more than its size suggests, because it touches many keys or copies a stored
    /// value.
    /// </summary>
    static virtual bool MayBeExpensive(ReadOnlySpan<byte> bytes) => false;

    /// <summary>The length that a valid command would have if no value in it were compressed, in bytes.</summary>
    static virtual long UncompressedLength(ReadOnlySpan<byte> bytes) => bytes.Length;

    /// <summary>
    /// A hash of a valid command that does not depend on how its values are compressed. A retry may arrive through a
    /// node of another build.
    /// </summary>
    static virtual UInt128 Digest(ReadOnlySpan<byte> bytes) => Hash128.Of(bytes);

    /// <summary>True if the command can be an operation of a transaction.</summary>
    static virtual bool IsOperation => false;

    /// <summary>
    /// True if clients may send the command. False for commands that only the leader proposes, and for commands that
    /// occur only inside a transaction.
    /// </summary>
    static virtual bool IsRequest => true;

    /// <summary>
    /// Decodes a command of known kind and format. Invalid fields and trailing bytes are errors. Lengths are not
    /// checked against the active limits here.
    /// </summary>
    /// <returns>The error, or null.</returns>
    static abstract string? Read(ReadOnlySpan<byte> bytes, out TSelf command);

    /// <summary>
    /// Returns the same error as <see cref="Read"/>. Override this method if the command can be validated more cheaply
    /// than by decoding it.
    /// </summary>
    static virtual string? Check(ReadOnlySpan<byte> bytes) => TSelf.Read(bytes, out _);

    /// <summary>
    /// Whether a caller may send the command. The caller needs permission for all data that the command returns, and
    /// for both branches of a transaction.
    /// </summary>
    /// <param name="permissions">
    /// The caller's permissions. This method is not called if the caller has all permissions.
    /// </param>
    /// <param name="state">
    /// The state to be changed. Pass null before the command is proposed, to skip the checks that depend on the state.
    /// </param>
    bool IsAllowed(AccountPermissions permissions, KvState? state);

    /// <summary>Executes the command, or refuses it before anything has changed.</summary>
    /// <remarks>A command that touches many keys hands that work to <see cref="ApplyContext.ContinueWith"/>.</remarks>
    /// <returns>The result for the proposer.</returns>
    KvResult Apply(ApplyContext entry);
}
