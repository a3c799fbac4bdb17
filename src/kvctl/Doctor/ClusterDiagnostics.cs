using System.Diagnostics;
using RaftStore.Contracts;
using RaftStore.Kvctl.Sessions;

namespace RaftStore.Kvctl.Doctor;

/// <summary>The input of the checks. Collecting this data reads no keys, writes nothing, and needs no quorum.</summary>
/// <param name="View">All members, including those that do not respond.</param>
/// <param name="Nodes">The members that responded.</param>
/// <param name="Now">This machine's time in UTC, after the last response.</param>
internal sealed record ClusterDiagnostics(ClusterView View, IReadOnlyList<NodeDiagnostics> Nodes, DateTime Now)
{
    /// <summary>How many times each clock is read. The reading with the shortest round trip gives the best estimate of the clock offset.</summary>
    private const int ClockSamples = 3;

    /// <summary>The quotas of prefixes that the caller may see; empty if no member reports them.</summary>
    public IReadOnlyList<PrefixQuotaInfo> Quotas { get; init; } = [];

    /// <summary>Queries all members in parallel.</summary>
    /// <exception cref="Client.RaftStoreException">Every node denies access or has an untrusted certificate.</exception>
    public static async Task<ClusterDiagnostics> GatherAsync(Session session, NodeDiagnosticsClient reader, CancellationToken cancellationToken)
    {
        ClusterView view = await ClusterView.TakeAsync(session, cancellationToken);
        MemberRow[] reachable = [.. view.Rows.Where(row => row.Status is not null)];

        // Ask each member for its state hashes at two log indexes. In an idle cluster, all members can report their state hash at the highest applied index.
        // In a busy cluster, the members can be compared only at an earlier index. Each member remembers its state hash at recent indexes that are multiples of
        // 1,000.
        long[] indexes = [.. new[] { reachable.Max(row => row.Status!.AppliedIndex as long?), reachable.Min(row => row.Status!.StateHash?.Index) }
            .OfType<long>().Distinct()];
        NodeDiagnostics[] nodes = await Task.WhenAll(reachable.Select(async row => new NodeDiagnostics(row.Name ?? row.Address!, row.Endpoint!, row.Status!)
        {
            IsReadReplica = row.Member?.ReadReplica == true,
            Hashes = [.. (await ReadHashesAsync(reader, row.Endpoint!, indexes, cancellationToken)).Append(row.Status!.StateHash).OfType<NodeStateHash>()],
            Clock = await ReadClockAsync(reader, row.Endpoint!, cancellationToken),
            Backups = await reader.GetAsync(row.Endpoint!, "/v1/backups", ApiJson.Default.BackupStatus, cancellationToken),
        }));
        PrefixQuotaList? quotas = nodes.Where(node => node.Status.Phase == "running").MaxBy(node => node.Status.AppliedIndex) is { } newest
            ? (await reader.GetAsync(newest.Endpoint, "/v1/quotas?consistency=stale", ApiJson.Default.PrefixQuotaList, cancellationToken)).Body : null;
        return new ClusterDiagnostics(view, nodes, DateTime.UtcNow) { Quotas = quotas?.Quotas ?? [] };
    }

    private static Task<NodeStateHash?[]> ReadHashesAsync(NodeDiagnosticsClient reader, Uri node, long[] indexes, CancellationToken cancellationToken) =>
        Task.WhenAll(indexes.Select(async index =>
            (await reader.GetAsync(node, $"/v1/status?at={index}", ApiJson.Default.NodeStatus, cancellationToken)).Body?.StateHash));

    /// <summary>Estimates a node's clock offset from the round-trip time, as NTP does.</summary>
    private static async Task<ClockOffset?> ReadClockAsync(NodeDiagnosticsClient reader, Uri node, CancellationToken cancellationToken)
    {
        ClockOffset? best = null;
        for (int i = 0; i < ClockSamples; i++)
        {
            (DateTime sent, long started) = (DateTime.UtcNow, Stopwatch.GetTimestamp());
            if ((await reader.GetAsync(node, "/v1/status", ApiJson.Default.NodeStatus, cancellationToken)).Body?.Time is not { } time)
            {
                break;
            }

            TimeSpan half = Stopwatch.GetElapsedTime(started) / 2;
            best = best?.Uncertainty < half ? best : new ClockOffset(time.ToUniversalTime() - sent - half, half);
        }

        return best;
    }
}

/// <summary>The data collected from one reachable member.</summary>
internal sealed record NodeDiagnostics(string Name, Uri Endpoint, NodeStatus Status)
{
    public required bool IsReadReplica { get; init; }

    /// <summary>The member's state hashes at a few applied indexes.</summary>
    public required IReadOnlyList<NodeStateHash> Hashes { get; init; }

    /// <summary>The member's clock offset; null if the member does not report its time.</summary>
    public required ClockOffset? Clock { get; init; }

    public required NodeHttpResponse<BackupStatus> Backups { get; init; }
}

/// <summary>How far a node's clock is ahead of the local clock. The measurement error is at most <paramref name="Uncertainty"/>.</summary>
internal sealed record ClockOffset(TimeSpan Ahead, TimeSpan Uncertainty);
