namespace RaftStore.Verification.Coordination;

/// <summary>A broken rule of leases, sessions, locks or quotas.</summary>
/// <param name="Subject">What broke the rule, such as "lease 7".</param>
/// <param name="Title">What is wrong. All violations of one rule have the same title.</param>
/// <param name="Proof">The responses that prove the violation.</param>
public sealed record RuleViolation(string Subject, string Title, string Proof)
{
    /// <summary>The violation in one sentence.</summary>
    public string Text => $"{Subject} {Title}: {Proof}";
}
