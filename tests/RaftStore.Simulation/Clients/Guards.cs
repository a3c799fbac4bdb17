using RaftStore.Kv.Commands;

namespace RaftStore.Simulation.Clients;

/// <summary>Sets one field in the header of an encoded command, and keeps the others.</summary>
internal static class Guards
{
    private static readonly WriteGuard None = new(OnceKey: null, Acknowledged: 0, Lock: null, Token: 0);

    public static ReadOnlyMemory<byte> As(long account, ReadOnlySpan<byte> command) =>
        CommandLayout.TryRead(command, out GuardedCommand guarded)
            ? GuardedCommand.Encode(new(account), guarded.Inner.ToArray(), guarded.Guard)
            : GuardedCommand.Encode(new(account), command.ToArray());

    public static ReadOnlyMemory<byte> Once(string key, ReadOnlySpan<byte> command, long acknowledged = 0) =>
        Change(command, guard => guard with { OnceKey = key, Acknowledged = acknowledged });

    public static ReadOnlyMemory<byte> Fenced(string name, long token, ReadOnlySpan<byte> command) =>
        Change(command, guard => guard with { Lock = name, Token = token });

    public static ReadOnlyMemory<byte> Saying(string message, ReadOnlySpan<byte> command) =>
        Change(command, guard => guard with { Message = message });

    private static ReadOnlyMemory<byte> Change(ReadOnlySpan<byte> command, Func<WriteGuard, WriteGuard> change)
    {
        if (CommandLayout.TryRead(command, out GuardedCommand guarded))
        {
            return GuardedCommand.Encode(guarded.Credential, guarded.Inner.ToArray(), change(guarded.Guard ?? None));
        }

        return GuardedCommand.Encode(credential: default, command.ToArray(), change(None));
    }
}
