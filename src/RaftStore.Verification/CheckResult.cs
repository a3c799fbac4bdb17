using RaftStore.Verification.Operations;

namespace RaftStore.Verification;

/// <summary>The outcome of a check.</summary>
public enum Verdict
{
    /// <summary>Some order of the operations explains every response.</summary>
    Linearizable,

    /// <summary>No order explains every response.</summary>
    NotLinearizable,

    /// <summary>No violation was found, but the search gave up on at least one key.</summary>
    GaveUp,
}

/// <summary>The result of a check. Immutable.</summary>
/// <param name="Verdict">The outcome.</param>
/// <param name="Violations">
/// The operations that no order explains; empty unless the verdict is <see cref="Verdict.NotLinearizable"/>.
/// </param>
/// <param name="KeysGivenUp">Keys whose search exceeded its limits; these keys have no verdict.</param>
/// <param name="Operations">The number of operations checked.</param>
/// <param name="Keys">The number of keys involved.</param>
/// <param name="Pruned">
/// The number of skipped writes. A write with an unknown outcome is skipped if no response depends on it.
/// </param>
/// <param name="Steps">Steps of the search, over all keys.</param>
/// <param name="Elapsed">How long the check took.</param>
public sealed record CheckResult(
    Verdict Verdict,
    IReadOnlyList<Violation> Violations,
    IReadOnlyList<string> KeysGivenUp,
    int Operations,
    int Keys,
    int Pruned,
    long Steps,
    TimeSpan Elapsed
);

/// <summary>A part of the history that proves a violation, regardless of the other operations.</summary>
/// <param name="Key">The key concerned.</param>
/// <param name="Title">What is wrong, in one sentence.</param>
/// <param name="Piece">The operations that contradict each other, ordered by the time they were sent.</param>
/// <param name="Sentences">One sentence per operation, and then the reason why no order explains them.</param>
/// <param name="IsShortest">
/// True if every listed operation is needed for the proof. False if shrinking timed out.
/// </param>
public sealed record Violation(
    string Key,
    string Title,
    IReadOnlyList<Operation> Piece,
    IReadOnlyList<string> Sentences,
    bool IsShortest
)
{
    /// <summary>The description of the violation, one sentence per line.</summary>
    public string Text => string.Join('\n', Sentences);
}
