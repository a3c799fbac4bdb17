using System.Text.Json.Serialization.Metadata;
using RaftStore.Client;
using RaftStore.Cluster.Diagnostics;
using RaftStore.Contracts;
using RaftStore.Contracts.Tls;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.Sessions;

/// <summary>Asks a session's endpoints and their members directly.</summary>
internal sealed class SessionSurveyor(Session session, RaftStoreClient client, CancellationToken cancellationToken)
    : Surveyor
{
    private static readonly TimeSpan MaxFirstTimeout = TimeSpan.FromSeconds(8);

    /// <summary>A node's refusal of access or of TLS, as opposed to a node that is down.</summary>
    private RaftStoreException? _rejection;

    /// <summary>
    /// Queries all nodes in parallel. The first attempt has a short timeout, so that one hanging node does not delay
    /// the whole table. If no node responds, a second attempt gets the rest of <c>--timeout</c>.
    /// </summary>
    /// <exception cref="RaftStoreException">Every node denies access or has an untrusted certificate.</exception>
    public static async Task<ClusterSurvey> TakeAsync(Session session, CancellationToken cancellationToken)
    {
        TimeSpan shortTimeout = ShortTimeoutOf(session);
        ClusterSurvey view = await TakeAsync(session, shortTimeout, cancellationToken);
        if (!view.HasReachableNode && shortTimeout < session.Timeout)
        {
            view = await TakeAsync(session, session.Timeout - shortTimeout, cancellationToken);
        }

        return view;
    }

    /// <summary>
    /// Gets a report from each node that has responded to a survey, and says which members are left out.
    /// </summary>
    /// <exception cref="RaftStoreException">Access is denied.</exception>
    public static async Task<(string Name, T Report)[]> GatherAsync<T>(
        Session session,
        ClusterSurvey view,
        string path,
        JsonTypeInfo<T> type,
        CancellationToken cancellationToken
    )
        where T : class
    {
        using RaftStoreClient client = Connect(session, ShortTimeoutOf(session));
        (string? Name, T? Report)[] reports = await Task.WhenAll(
            view.Rows.Select(async row => (row.Name, await GetAsync(row)))
        );
        if (
            reports.Where(one => one.Report is null && one.Name is not null).Select(one => one.Name).ToArray()
            is [_, ..] missing
        )
        {
            session.Note($"no report from {string.Join(", ", missing)}; see kvctl status");
        }

        return [.. reports.Where(one => one.Report is not null).Select(one => (one.Name!, one.Report!))];

        async Task<T?> GetAsync(MemberRow row)
        {
            try
            {
                return row.RunningStatus is null
                    ? null
                    : await client.Maintenance.ReportAsync(row.Endpoint!, path, type, cancellationToken);
            }
            catch (RaftStoreException failure) when (!failure.IsDenied)
            {
                return null;
            }
        }
    }

    /// <summary>Says that no node responded, and returns the command's exit code.</summary>
    public static int ReportUnreachable(Session session, ClusterSurvey view, string command)
    {
        string asked = string.Join(", ", session.Endpoints.Select(endpoint => endpoint.Authority));
        session.Note(
            view.ForeignNodes.Count > 0
                ? $"{command}: no node of cluster {view.ClusterId} responded ({asked}). {view.DescribeForeignNodes()}"
                : $"{command}: no node responded ({asked}). Is the cluster up, and are these its addresses (--endpoints)?"
        );
        return ExitCode.Unavailable;
    }

    protected override async Task<(NodeStatus? Status, QueryFailure? Failure)> GetStatusAsync(Uri endpoint)
    {
        try
        {
            return (await client.Maintenance.StatusAsync(endpoint, cancellationToken), null);
        }
        catch (RaftStoreException failure)
        {
            if (
                failure.IsDenied
                || failure.InnerException
                    is HttpRequestException { HttpRequestError: HttpRequestError.SecureConnectionError }
            )
            {
                _rejection ??= failure;
            }

            bool isExpired = failure.GetBaseException() is CertificateRefusedException { IsExpired: true };
            return (null, new(failure.Message, failure.IsDenied, isExpired));
        }
    }

    protected override async Task<ClusterStatus?> GetClusterAsync(Uri endpoint)
    {
        try
        {
            return await client.Maintenance.ClusterAsync(endpoint, cancellationToken);
        }
        catch (RaftStoreException)
        {
            return null;
        }
    }

    protected override Uri? AddressOf(ClusterMember member) => session.AddressOf(member);

    private static TimeSpan ShortTimeoutOf(Session session) =>
        new[] { session.Timeout, 2 * session.ConnectTimeout, MaxFirstTimeout }.Min();

    private static RaftStoreClient Connect(Session session, TimeSpan timeout) =>
        session.Connect(options =>
        {
            options.Timeout = timeout;
            options.AttemptTimeout = timeout;
            options.ConnectTimeout = timeout;
            options.UnreachableRounds = 1;
        });

    private static async Task<ClusterSurvey> TakeAsync(
        Session session,
        TimeSpan timeout,
        CancellationToken cancellationToken
    )
    {
        using RaftStoreClient client = Connect(session, timeout);
        SessionSurveyor surveyor = new(session, client, cancellationToken);
        ClusterSurvey view = await surveyor.TakeAsync(
            session.Endpoints,
            session.ClusterId,
            session.HasExplicitEndpoints
        );
        return view is { HasReachableNode: false, ForeignNodes: [] } && surveyor._rejection is { } rejection
            ? throw rejection
            : view;
    }
}
