using RaftStore.Contracts;
using RaftStore.Services.Auth;
using RaftStore.Services.Errors;
using RaftStore.Services.History;
using RaftStore.Services.Keys;
using RaftStore.Simulation.Machines;

namespace RaftStore.Simulation.Tenants;

/// <summary>The requests to <see cref="HistoryService"/>, served as the HTTP API serves them.</summary>
internal static class HistoryRequests
{
    /// <summary>Finds the revision that a read of a moment sees.</summary>
    public static Task<(long Value, Problem? Problem)> FindRevisionAsync(this ServiceClient client, Moment moment) =>
        client.ScanAsync<long>((_, _, read) => ValueTask.FromResult<(long, Problem?)>((read.Revision, null)), moment);

    /// <summary>Reads the first page of a prefix's log.</summary>
    /// <param name="limit">The most revisions, and the most changes of each.</param>
    public static Task<(ChangeLogResponse? Value, Problem? Problem)> ListChangesAsync(
        this ServiceClient client,
        string prefix,
        Moment since,
        int limit,
        Moment? until = null
    ) =>
        client.ScanAsync<ChangeLogResponse?>(
            (host, call, read) =>
                host.History.ListAsync(
                    call,
                    read,
                    new ChangeLogQuery(RangeOf(prefix), since, until, limit, limit, MinDeletes: 0)
                )
        );

    /// <summary>Reads the keys on the first page of a prefix's diff.</summary>
    public static Task<(IReadOnlyList<byte[]>? Value, Problem? Problem)> DiffAsync(
        this ServiceClient client,
        string prefix,
        Moment from,
        Moment? to,
        int limit
    ) =>
        client.ScanAsync<IReadOnlyList<byte[]>?>(
            async (host, call, read) =>
            {
                DiffQuery query = new(RangeOf(prefix), from, to, limit, KeysOnly: true, Cursor: null);
                (Kv.History.DiffPage? page, _, _, Problem? problem) = await host.History.DiffAsync(call, read, query);
                return (page?.Keys, problem);
            }
        );

    public static Task<(RevertResponse? Value, Problem? Problem)> PreviewAsync(
        this ServiceClient client,
        string prefix,
        Moment to
    ) =>
        client.ServeAsync<RevertResponse?>(
            (host, call) => host.History.PreviewAsync(call, new RevertQuery(Encoding.ASCII.GetBytes(prefix), to))
        );

    public static Task<(RevertResponse? Value, Problem? Problem)> RevertAsync(
        this ServiceClient client,
        string prefix,
        Moment to,
        long? unchangedSince
    ) =>
        client.ServeAsync<RevertResponse?>(
            (host, call) => host.History.RevertAsync(call, new(Encoding.ASCII.GetBytes(prefix), to), unchangedSince)
        );

    public static Task<(RevertResponse? Value, Problem? Problem)> UndoAsync(
        this ServiceClient client,
        string prefix,
        long revision
    )
    {
        RevertQuery query = new(
            Encoding.ASCII.GetBytes(prefix),
            Moment.FromRevision(revision),
            Kv.Commands.RevertScope.Revision
        );
        return client.ServeAsync<RevertResponse?>(
            (host, call) => host.History.RevertAsync(call, query, unchangedSince: null)
        );
    }

    private static KvRange RangeOf(string prefix) => KvRange.Prefix(Encoding.ASCII.GetBytes(prefix));

    private static Task<(T? Value, Problem? Problem)> ScanAsync<T>(
        this ServiceClient client,
        Func<SimulatedServices, ServiceCallContext, ReadOutcome, ValueTask<(T, Problem?)>> scan,
        Moment? at = null
    ) =>
        client.ServeAsync<T>(
            async (host, call) =>
            {
                using ReadOutcome read = await host.Store.ScanAsync(
                    call,
                    new ReadConstraints(IsStale: false) { At = at }
                );
                return read.Problem is null ? await scan(host, call, read) : (default!, read.Problem);
            }
        );

    private static Task<(T? Value, Problem? Problem)> ServeAsync<T>(this ServiceClient client, Handler<T> handle) =>
        client.CallAsync<T>(
            async (host, call) =>
            {
                try
                {
                    return await handle(host, call);
                }
                catch (RevisionCompactedException compacted)
                {
                    return (default!, new Problem(ProblemType.Compacted, compacted.Message));
                }
            }
        );
}
