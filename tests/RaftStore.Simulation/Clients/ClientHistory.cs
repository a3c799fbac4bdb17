using RaftStore.Simulation.Machines;
using RaftStore.Simulation.Model;
using RaftStore.Simulation.Tracing;
using RaftStore.Verification;
using RaftStore.Verification.Operations;

namespace RaftStore.Simulation.Clients;

/// <summary>
/// I11: records every client request and its outcome for the linearizability check. Requests with an unknown outcome
/// may or may not have taken effect.
/// </summary>
internal sealed class ClientHistory(SimulatedWorld world)
{
    /// <summary>The prefix of all keys in this history. No other key starts with this prefix.</summary>
    private const string FirstKey = "key";
    private const string EndOfKeys = "kez";

    /// <summary>
    /// The checker is limited by steps and not by time, so that the verdict depends only on the seed.
    /// </summary>
    private static readonly CheckOptions Options = new()
    {
        MaxSteps = 20_000_000,
        Time = Timeout.InfiniteTimeSpan,
        UnitsPerSecond = 1_000_000,
    };

    private readonly List<Operation> _operations = [];
    private long _clock;

    /// <summary>
    /// The virtual time in microseconds. Each call returns a higher value, so that timestamps preserve the order of
    /// events.
    /// </summary>
    public long Now() => _clock = Math.Max(_clock + 1, world.Events.NowUs);

    /// <summary>Records a completed read.</summary>
    /// <param name="atRevision">The revision that was read; -1 for the newest.</param>
    /// <param name="newest">
    /// The store's latest revision when the read completed; -1 if the read was allowed to return stale data.
    /// </param>
    public void Read(int client, long sentAt, string key, StoredItem? item, long atRevision, long newest) =>
        _operations.Add(
            new Operation
            {
                Client = client,
                Kind = OperationKind.Get,
                Key = key,
                InvokedAt = sentAt,
                CompletedAt = Now(),
                Outcome = OperationOutcome.Ok,
                Value = item is { } held ? Encoding.ASCII.GetString(held.Value.Span) : null,
                ModRevision = item?.ModRevision ?? 0,
                Revision = newest,
                AtRevision = atRevision,
            }
        );

    /// <summary>
    /// Records a completed write: it was applied, its condition failed, or there was nothing to delete.
    /// </summary>
    public void Written(int client, long sentAt, SimulatedRequest request, KvResult result)
    {
        bool isDone = result.Status == KvStatus.Done;
        _operations.Add(
            Begun(client, sentAt, request) with
            {
                CompletedAt = Now(),
                Outcome = OperationOutcome.Ok,
                Changed = isDone && (request.Value is not null || result.Deleted > 0),
                Revision = result.Revision,
                ModRevision = isDone ? -1 : result.Previous?.ModRevision ?? 0,
            }
        );
    }

    /// <summary>Records that the outcome of a write is unknown.</summary>
    public void Unknown(int client, long sentAt, SimulatedRequest request) =>
        _operations.Add(Begun(client, sentAt, request));

    /// <summary>Checks that the history is linearizable.</summary>
    public void Check()
    {
        CheckResult result = LinearizabilityChecker.Check(_operations, Options);
        if (result.Verdict == Verdict.NotLinearizable)
        {
            throw new SimulationFailureException(
                $"the clients' history is not linearizable; {result.Violations.Count} violations, the first: "
                    + $"{result.Violations[0].Title}{Environment.NewLine}{result.Violations[0].Text}"
            );
        }

        world.Coverage.Hit("history found linearizable", result.Verdict == Verdict.Linearizable ? 1 : 0);
        world.Coverage.Hit("search for an order abandoned", result.Verdict == Verdict.GaveUp ? 1 : 0);
        world.Coverage.Hit(
            "unknown write in a history",
            _operations.Count(operation => operation.Outcome == OperationOutcome.Unknown)
        );
    }

    private static Operation Begun(int client, long sentAt, SimulatedRequest request) =>
        new()
        {
            Client = client,
            Kind =
                request.Value is not null ? OperationKind.Put
                : request.Key is not null ? OperationKind.Delete
                : OperationKind.DeleteRange,
            Key = request.Key ?? FirstKey,
            End = request.Key is null ? EndOfKeys : null,
            InvokedAt = sentAt,
            Outcome = OperationOutcome.Unknown,
            Value = request.Value,
            Condition = request.IfAbsent ? Precondition.IfAbsent : Precondition.None,
        };
}
