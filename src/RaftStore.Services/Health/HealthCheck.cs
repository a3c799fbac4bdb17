using RaftStore.Contracts;
using RaftStore.Services.Status;

namespace RaftStore.Services.Health;

/// <summary>One row of <see cref="HealthService.Checks"/>.</summary>
/// <param name="Impact">One of <see cref="HealthImpacts"/>.</param>
/// <param name="Find">Returns what is wrong now, or null. It reads only memory, and never waits.</param>
/// <param name="Remedy">What to do, in whole sentences.</param>
/// <param name="StandsFor">If set, the check's probe passes exactly while such requests are served.</param>
internal sealed record HealthCheck(
    string Name,
    string Impact,
    Func<HealthFault?> Find,
    string Remedy,
    RequestKind? StandsFor = null
)
{
    /// <summary>Describes a fault that this check has found.</summary>
    /// <param name="showsDetail">False for a caller who may not see paths and addresses.</param>
    public HealthProblem Describe(HealthFault fault, bool showsDetail)
    {
        string message = fault.Text.TrimEnd('.');
        if (showsDetail && fault.Detail is not null)
        {
            message += $": {fault.Detail.TrimEnd('.')}";
        }

        return new HealthProblem(Name, Impact, $"{message}.", Remedy);
    }
}

/// <summary>What a check has found.</summary>
/// <param name="Text">A sentence that anybody may read.</param>
/// <param name="Detail">A clause with paths or addresses, for operators.</param>
internal sealed record HealthFault(string Text, string? Detail = null);
