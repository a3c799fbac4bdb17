using RaftStore.Kvctl.Migration;

namespace RaftStore.Kvctl.History;

/// <summary>Divides the changes of a revert into transactions, and commits them. A transaction fails if one of its keys has been written since the
/// comparison.</summary>
internal static class RevertSteps
{
    /// <summary>Applies one step.</summary>
    /// <returns>The new revision; null if a condition failed. An earlier attempt of this call may be the cause.</returns>
    public static Task<long?> CommitAsync(BatchWriter writer, List<PlannedChange> step, CancellationToken cancellationToken) =>
        writer.CommitAsync(step.ConvertAll(planned => planned.Change), mustBeUnchanged: true, cancellationToken);

    /// <summary>The same changes as an import.</summary>
    public static ImportPlan ToImport(List<PlannedChange> changes)
    {
        int deletes = changes.Count(planned => planned.Change.Value is null);
        return new(changes.Select(planned => planned.Change), changes.Count - deletes, deletes, Unchanged: null);
    }
}
