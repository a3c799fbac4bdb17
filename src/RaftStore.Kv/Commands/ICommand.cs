using RaftStore.Kv.Auth;
using RaftStore.Kv.State;

namespace RaftStore.Kv.Commands;

/// <summary>A command, read in place: its spans point into the entry's bytes. Each kind has its own file with its encoding, its checks and its effect;
/// <see cref="CommandList"/> lists them.</summary>
internal interface ICommand<TSelf>
    where TSelf : struct, ICommand<TSelf>, allows ref struct
{
    /// <summary>The first byte of the command. Logs contain it forever, so it is never reused for another command.</summary>
    static abstract byte Kind { get; }

    /// <summary>True if the command can make the store larger: it is refused while disks are full or memory is short.</summary>
    static virtual bool MayGrow(ReadOnlySpan<byte> bytes) => true;

    /// <summary>True if the command can cost far more than its length: it touches many keys, or copies a stored value.</summary>
    static virtual bool MayBeExpensive(ReadOnlySpan<byte> bytes) => false;

    /// <summary>True if the command can be an operation of a transaction.</summary>
    static virtual bool IsOperation => false;

    /// <summary>How many commands it may be around: 0 if it contains none. A command can only contain those of a lower layer.</summary>
    static virtual int Layer => 0;

    /// <summary>True if clients may ask for it. False for one that only the leader itself proposes, or that only occurs in a transaction.</summary>
    static virtual bool IsRequest => true;

    /// <summary>Decodes a command of known kind and format. Every other byte must be valid and accounted for. Lengths are not checked against the limits in
    /// force here.</summary>
    /// <returns>What is wrong with it, or null.</returns>
    static abstract string? Read(ReadOnlySpan<byte> bytes, out TSelf command);

    /// <summary>What <see cref="Read"/> returns, for a command that can tell that more cheaply.</summary>
    static virtual string? Check(ReadOnlySpan<byte> bytes) => TSelf.Read(bytes, out _);

    /// <summary>Whether somebody may ask for the command. Everything that its result reveals counts, and also what it would do in the cases that do not
    /// occur.</summary>
    /// <param name="permissions">What they may do. Only called if something is forbidden for them.</param>
    /// <param name="state">The state that it would change. Null before it is in the log: then a command that depends on the state is allowed.</param>
    bool IsAllowed(AccountPermissions permissions, KvState? state);

    /// <summary>Carries out the command, or refuses it before anything has changed.</summary>
    /// <remarks>A command that touches many keys leaves them to <see cref="AppliedEntry.ContinueWith"/>.</remarks>
    /// <returns>The result for the proposer.</returns>
    KvResult Apply(AppliedEntry entry);
}
