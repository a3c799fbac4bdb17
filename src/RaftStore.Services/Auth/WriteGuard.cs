namespace RaftStore.Services.Auth;

/// <summary>What a write requires in addition to its own conditions. It works for every command.</summary>
/// <param name="OnceKey">An idempotency key: the write is carried out once, however often it is sent. Null for none.</param>
/// <param name="Acknowledged">If the idempotency key belongs to a session: the client has all results up to this sequence number. 0 for none.</param>
/// <param name="Lock">The lock that must still be held with the token; null for none.</param>
/// <param name="Token">The holder's token.</param>
internal sealed record WriteGuard(string? OnceKey, long Acknowledged, string? Lock, long Token)
{
    /// <summary>Adds the guard to an encoded command.</summary>
    public ReadOnlyMemory<byte> Around(ReadOnlyMemory<byte> command)
    {
        ReadOnlyMemory<byte> fenced = Lock is null ? command : FencedCommand.Encode(Lock, Token, command.Span);
        return OnceKey is null ? fenced : IdempotentCommand.Encode(OnceKey, fenced.Span, Acknowledged);
    }
}
