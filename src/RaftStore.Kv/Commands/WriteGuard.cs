namespace RaftStore.Kv.Commands;

/// <summary>
/// The idempotency key, the fence and the message of a write. A guard applies to any command, and the command's own
/// conditions still apply.
/// </summary>
/// <param name="OnceKey">The idempotency key, or null; see <see cref="Idempotency"/>.</param>
/// <param name="Acknowledged">
/// The sequence number up to which the client has received the results of its session's writes; 0 for none. It must be
/// lower than the sequence number in the key.
/// </param>
/// <param name="Lock">The name of a lock that must be held with <paramref name="Token"/> when the write is applied;
/// null for none. This fence rejects the writes of a former holder that has lost the lock without noticing, for example
/// during a pause.</param>
/// <param name="Token">The holder's fencing token.</param>
/// <param name="Message">See <see cref="ChangeNote.Message"/>. It needs <see cref="RulesVersion.V20"/>.</param>
public sealed record WriteGuard(string? OnceKey, long Acknowledged, string? Lock, long Token, string? Message = null);
