namespace RaftStore.Verification.Coordination;

/// <summary>A broken rule of leases, sessions or locks.</summary>
/// <param name="Subject">What broke it, such as "lease 7".</param>
/// <param name="Title">What is wrong, in words that are the same for every breach of this rule.</param>
/// <param name="Proof">The answers that show it.</param>
public sealed record RuleViolation(string Subject, string Title, string Proof)
{
    /// <summary>All of it in one sentence.</summary>
    public string Text => $"{Subject} {Title}: {Proof}";
}
