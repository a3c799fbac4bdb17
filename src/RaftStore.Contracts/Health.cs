namespace RaftStore.Contracts;

/// <summary>A health check that fails on a node. <c>docs/monitoring.md</c> lists the checks.</summary>
/// <param name="Check">The check's name, such as <c>disk_space</c>.</param>
/// <param name="Impact">One of <see cref="HealthImpacts"/>.</param>
/// <param name="Message">
/// What is wrong, in whole sentences. Paths and addresses need the permission <c>metrics</c>.
/// </param>
/// <param name="Remedy">What to do, in whole sentences.</param>
public sealed record HealthProblem(string Check, string Impact, string Message, string Remedy);

/// <summary>The values of <see cref="HealthProblem.Impact"/>.</summary>
public static class HealthImpacts
{
    /// <summary>
    /// The node could give wrong answers or lose writes, or it cannot serve at all. <c>/readyz</c> fails.
    /// </summary>
    public const string OutOfService = "out-of-service";

    /// <summary>The node serves, but some writes may fail.</summary>
    public const string Degraded = "degraded";

    /// <summary>The node serves as usual, but needs an operator.</summary>
    public const string Warning = "warning";
}
