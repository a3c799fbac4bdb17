using RaftStore.Contracts;
using RaftStore.Etcd;
using RaftStore.Kvctl.Sessions;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.Mirroring;

/// <summary>A prefix that a mirror has written to, and that has not been promoted.</summary>
/// <param name="IsAbandoned">True if no mirror keeps the copy current.</param>
internal sealed record Standby(MirrorStatus Status, bool IsAbandoned)
{
    /// <summary>A working mirror writes its checkpoint every second. This is the lag at which the documented alert fires.</summary>
    private const long MaxSilenceMs = 60_000;

    /// <summary>What the state means for clients, in whole sentences. It names no key.</summary>
    public string Description =>
        $"The cluster is an unpromoted standby for {(Status.Prefix is [] ? "all keys" : $"the prefix '{TerminalEscaper.Line(Status.Prefix)}'")}"
        + $" ({Status.State}{(IsAbandoned ? ", but no mirror is working" : "")}). Clients must not write there, and "
        + (Status.Checkpoint.State == MirrorState.Following ? "keys with a lease do not expire." : "some keys with a lease may not expire.");

    /// <summary>The command that promotes the copy.</summary>
    public string PromoteCommand => $"kvctl mirror promote --prefix {TextFormat.ShellWord(TerminalEscaper.Line(Status.Prefix))}";

    /// <summary>Reads the checkpoints from the most current member. This needs no quorum.</summary>
    /// <returns>No body if no member is running, or the caller may not read the checkpoints.</returns>
    public static async Task<NodeHttpResponse<List<Standby>>> ListAsync(ClusterView view, NodeDiagnosticsClient reader, CancellationToken cancellationToken)
    {
        if (view.Rows.Where(row => row.Status?.Phase == "running").MaxBy(row => row.Status!.AppliedIndex)?.Endpoint is not { } node)
        {
            return default;
        }

        string target = $"/v1/kv?prefix={Encoding.UTF8.GetString(MirrorKeys.Prefix)}&consistency=stale";
        (ListResponse? list, int status) = await reader.GetAsync(node, target, ApiJson.Default.ListResponse, cancellationToken);
        long nowMs = TimeProvider.System.GetUtcNow().ToUnixTimeMilliseconds();
        return new(list is null ? null : [.. (list.Items ?? []).Select(item => Of(item, view.ClusterId, nowMs)).OfType<Standby>()], status);
    }

    private static Standby? Of(KvItem? item, string? clusterId, long nowMs) =>
        item is not null && MirrorKeys.Contains(item.Key.Span) && MirrorCheckpoint.Parse(item.Value.Span) is { State: not MirrorState.Promoted } stored
            ? new Standby(
                new MirrorStatus(item.Key[MirrorKeys.Prefix.Length..].ToArray(), stored with { ModRevision = item.ModRevision }, nowMs),
                IsAbandoned: stored.Owner is null || stored.ProbedAtMs < nowMs - MaxSilenceMs || (stored.Destination ?? clusterId) != clusterId)
            : null;
}
