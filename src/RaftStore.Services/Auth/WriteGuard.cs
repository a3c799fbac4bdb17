namespace RaftStore.Services.Auth;

/// <summary>The idempotency key and fencing token of a write. A guard can wrap any command, and the command's own conditions still apply.</summary>
/// <param name="OnceKey">The idempotency key, or null. A write with an idempotency key is applied only once, even if it is sent several times.</param>
/// <param name="Acknowledged">The sequence number up to which the client has received the write results of its session; 0 for none.</param>
/// <param name="Lock">The name of the lock that the fencing token belongs to; null if the write is not fenced.</param>
/// <param name="Token">The lock holder's fencing token.</param>
internal sealed record WriteGuard(string? OnceKey, long Acknowledged, string? Lock, long Token)
{
    /// <summary>Wraps an encoded command with the fencing token and the idempotency key.</summary>
    public ReadOnlyMemory<byte> Around(ReadOnlyMemory<byte> command)
    {
        ReadOnlyMemory<byte> fenced = Lock is null ? command : FencedCommand.Encode(Lock, Token, command.Span);
        return OnceKey is null ? fenced : IdempotentCommand.Encode(OnceKey, fenced.Span, Acknowledged);
    }
}
