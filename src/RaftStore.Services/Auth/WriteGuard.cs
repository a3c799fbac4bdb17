namespace RaftStore.Services.Auth;

/// <summary>The idempotency key and fencing token of a write. A guard can wrap any command, in addition to the command's own conditions.</summary>
/// <param name="OnceKey">The idempotency key, or null. A write with an idempotency key is applied only once, even if it is sent several times.</param>
/// <param name="Acknowledged">The client has received the results of its session's writes up to this sequence number; 0 for none.</param>
/// <param name="Lock">The lock that must still be held with the fencing token; null for none.</param>
/// <param name="Token">The lock holder's fencing token.</param>
internal sealed record WriteGuard(string? OnceKey, long Acknowledged, string? Lock, long Token)
{
    /// <summary>Adds the guard to an encoded command.</summary>
    public ReadOnlyMemory<byte> Around(ReadOnlyMemory<byte> command)
    {
        ReadOnlyMemory<byte> fenced = Lock is null ? command : FencedCommand.Encode(Lock, Token, command.Span);
        return OnceKey is null ? fenced : IdempotentCommand.Encode(OnceKey, fenced.Span, Acknowledged);
    }
}
