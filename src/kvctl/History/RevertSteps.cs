using Grpc.Core;
using RaftStore.Etcd;
using RaftStore.Kvctl.Migration;
using RaftStore.Kvctl.Mirroring;
using RaftStore.Kvctl.Sessions;

namespace RaftStore.Kvctl.History;

/// <summary>Divides the changes of a revert into as few transactions as the cluster accepts, and commits them. A transaction fails if one of its keys has been
/// written since the comparison.</summary>
/// <remarks>The HTTP API takes 128 changes at a time. Larger transactions use etcd's API, in which they can be nested until they fill a log entry.</remarks>
internal sealed class RevertSteps(Session session) : IDisposable
{
    /// <summary>A log entry holds 16 MiB.</summary>
    private const long MaxStepBytes = 15 << 20;

    /// <summary>A larger transaction needs the mirror's higher size limit.</summary>
    private const long OrdinaryStepBytes = 4 << 20;

    /// <summary>A step of this size holds about as many small changes as a transaction of the HTTP API.</summary>
    private const long MinStepBytes = 8 << 10;

    /// <summary>An upper bound on what a log entry needs for an operation, beside its key and value.</summary>
    private const int OperationBytes = 32;

    /// <summary>The comparisons share the limit of 128 with four levels of 16 nested operations, which hold a million changes.</summary>
    private const int MaxRanges = 60;

    private readonly EtcdClient _etcd =
        new(session.Endpoints, EtcdCredentials.Of(session) with { ClusterId = EtcdCredentials.ParseClusterId(session.ClusterId) }, session.Timeout);

    public void Dispose() => _etcd.Dispose();

    /// <summary>Finds the number of changes in each step. Writes nothing.</summary>
    public async Task<List<int>> PlanAsync(List<PlannedChange> changes, CancellationToken cancellationToken)
    {
        // etcd's API cannot carry a fencing token.
        bool mayNest = !ToImport(changes).IsAtomic && session.Io.Environment(Session.FenceVariable) is null or "";
        for (long maxBytes = Math.Min(MaxStepBytes, BytesOf(changes)); mayNest && maxBytes > 0; maxBytes = maxBytes > MinStepBytes ? maxBytes / 2 : 0)
        {
            List<List<PlannedChange>> steps = Split(changes, maxBytes);
            List<PlannedChange> longest = steps.MaxBy(step => step.Count)!;
            List<PlannedChange> largest = steps.MaxBy(BytesOf)!;
            try
            {
                foreach (List<PlannedChange> step in new[] { longest, largest }.Distinct().Where(step => !ToImport(step).IsAtomic))
                {
                    await ProbeAsync(step, cancellationToken);
                }

                return steps.ConvertAll(step => step.Count);
            }
            catch (EtcdException refused)
            {
                // Unless the size is the reason, the node or a proxy before it does not serve etcd's API.
                mayNest = refused.Code is StatusCode.InvalidArgument or StatusCode.PermissionDenied or StatusCode.ResourceExhausted;
            }
        }

        return [.. ToImport(changes).Batches.Select(batch => batch.Count)];
    }

    /// <summary>Applies one step.</summary>
    /// <param name="revision">The revision of the comparison.</param>
    /// <returns>The new revision; null if a condition failed. An earlier attempt of this call may be the cause.</returns>
    /// <exception cref="EtcdException">A large step failed.</exception>
    public async Task<long?> CommitAsync(BatchWriter writer, List<PlannedChange> step, long revision, CancellationToken cancellationToken)
    {
        if (ToImport(step).IsAtomic)
        {
            return await writer.CommitAsync(step.ConvertAll(planned => planned.Change), mustBeUnchanged: true, cancellationToken);
        }

        List<RequestOp> operations = step.ConvertAll(planned => planned.Change.Value is { } value
            ? new RequestOp { RequestPut = new PutRequest { Key = planned.Change.Key, Value = value } }
            : new RequestOp { RequestDeleteRange = new DeleteRangeRequest { Key = planned.Change.Key } });
        TxnRequest request = new() { Compare = [.. Conditions(step, revision)], Success = MirrorDestination.Nest(operations) };
        TxnResponse response = await _etcd.CallAsync(EtcdMethods.Txn, request, cancellationToken);
        return response.Succeeded ? response.Header!.Revision : null;
    }

    /// <summary>The same changes as an import.</summary>
    public static ImportPlan ToImport(List<PlannedChange> changes)
    {
        int deletes = changes.Count(planned => planned.Change.Value is null);
        return new(changes.Select(planned => planned.Change), changes.Count - deletes, deletes, Unchanged: null);
    }

    private static long BytesOf(List<PlannedChange> changes) => changes.Sum(planned => BytesOf(planned.Change));

    private static long BytesOf(ImportChange change) => OperationBytes + change.Key.Length + (change.Value?.Length ?? 0);

    private static List<List<PlannedChange>> Split(List<PlannedChange> changes, long maxBytes)
    {
        List<List<PlannedChange>> steps = [];
        long freeBytes = 0;
        foreach (PlannedChange planned in changes)
        {
            if (BytesOf(planned.Change) > freeBytes)
            {
                steps.Add([]);
                freeBytes = maxBytes;
            }

            steps[^1].Add(planned);
            freeBytes -= BytesOf(planned.Change);
        }

        return steps;
    }

    /// <summary>Requires that no key of a step was put after a revision. There are too many keys to compare each, so ranges cover them, and leave out the
    /// widest gaps.</summary>
    private static IEnumerable<Compare> Conditions(List<PlannedChange> step, long revision)
    {
        if (BytesOf(step) > OrdinaryStepBytes)
        {
            // This always holds. It asks for the higher size limit, which needs permission to read the mirror's keys.
            yield return new Compare { Key = MirrorKeys.Prefix.ToArray(), Target = CompareTarget.Mod, Result = CompareResult.Greater, ModRevision = -1 };
        }

        int first = 0;
        IEnumerable<int> gaps = Enumerable.Range(1, step.Count - 1).Where(i => step[i].Gap > 0).OrderByDescending(i => step[i].Gap).Take(MaxRanges - 1);
        foreach (int end in gaps.Order().Append(step.Count))
        {
            yield return new Compare
            {
                Key = step[first].Change.Key,
                RangeEnd = EtcdKeyRange.Successor(step[end - 1].Change.Key),
                Target = CompareTarget.Mod,
                Result = CompareResult.Less,
                ModRevision = revision + 1,
            };
            first = end;
        }
    }

    /// <summary>Sends a read-only transaction with a step's size, conditions and number of operations. The limits depend on the node's memory and flags, on
    /// the cluster's settings and on the account, so only the node can tell whether a step fits.</summary>
    /// <exception cref="EtcdException">The node would refuse the step.</exception>
    private Task<TxnResponse> ProbeAsync(List<PlannedChange> step, CancellationToken cancellationToken)
    {
        // An empty transaction takes 20 bytes of a log entry.
        Compare padding = new() { Key = step[0].Change.Key, Target = CompareTarget.Value, Value = new byte[BytesOf(step) - (20L * step.Count)] };
        List<RequestOp> operations = [.. Enumerable.Repeat(new RequestOp { RequestTxn = new TxnRequest() }, step.Count)];

        // The conditions must hold, because a comparison stops at its first failure, and would cost less than the real one.
        List<Compare> conditions = [.. Conditions(step, revision: long.MaxValue - 1), padding];
        return _etcd.CallAsync(EtcdMethods.Txn, new TxnRequest { Compare = conditions, Success = MirrorDestination.Nest(operations) }, cancellationToken);
    }
}
