using System.Diagnostics;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.LocalCluster;

/// <summary>Adds, removes and replaces the nodes of a local cluster.</summary>
internal sealed class ClusterMembership(ClusterContext context, NodeSupervisor supervisor)
{
    private static readonly TimeSpan JoinTimeout = TimeSpan.FromSeconds(120);

    private readonly ClusterDirectory _cluster = context.Cluster;

    public async Task AddAsync(bool isReadReplica)
    {
        context.Load();
        context.RequireRunning();
        await AddNodeAsync(isReadReplica);
        await context.KvctlAsync(["status"]);
    }

    public async Task RemoveAsync(int node)
    {
        if (await context.KvctlAsync(["member", "remove", $"n{node}"]) != ExitCode.Ok)
        {
            throw new ClusterException($"n{node} was not removed; the reason is above.");
        }

        _cluster.Mark(node, "removed");
        await supervisor.WaitForExitAsync(NodeSupervisor.StopTimeout, node);
        ClusterDirectory.Delete(_cluster.Data(node));
        ClusterDirectory.Delete(_cluster.RunFile(node, "joins"));
        await context.KvctlAsync(["status"]);
    }

    public async Task ReplaceAsync(int node)
    {
        await supervisor.RequireStartableAsync(node);
        await CreateJoinTokenAsync(node);
        string oldData = _cluster.Data(node) + ".replaced";

        // An earlier attempt to replace the node may already have replaced the member and moved its data aside.
        bool isResuming = File.Exists(_cluster.RunFile(node, "joins")) && Directory.Exists(oldData);
        if (!isResuming)
        {
            // The old node is killed only after the cluster has accepted the replacement. The --force option is needed
            // because the old node may still be running.
            // A read replica needs no "member replace", because the new replica replaces the old member when it joins.
            string[] replace =
            [
                .. context.TimeoutOr("30s"),
                "member",
                "replace",
                $"n{node}",
                "--peer",
                _cluster.PeerAddress(node),
                "--force",
            ];
            if (!_cluster.IsReadReplica(node) && await context.QueryAsync(replace) is null)
            {
                throw new ClusterException(
                    $"n{node} was not replaced; the reason is above. Its process and its data were left alone."
                );
            }

            _cluster.Find(node)?.Kill();
            await supervisor.WaitForExitAsync(NodeSupervisor.KillTimeout, node);
            ClusterDirectory.Delete(oldData);
            if (Directory.Exists(_cluster.Data(node)))
            {
                Directory.Move(_cluster.Data(node), oldData);
            }

            _cluster.Mark(node, "joins");
        }

        await JoinAsync(node);
        ClusterDirectory.Delete(oldData);
        await context.KvctlAsync(["status"]);
    }

    public async Task AddNodeAsync(bool isReadReplica)
    {
        if (_cluster.Size >= ClusterDirectory.MaxNodes)
        {
            throw ClusterException.Usage(
                $"Nodes are numbered from 1 to {ClusterDirectory.MaxNodes}, and all numbers have been used."
            );
        }

        int node = _cluster.Size + 1;
        await supervisor.RequireStartableAsync(node);
        await CreateJoinTokenAsync(node);
        if (isReadReplica)
        {
            _cluster.Mark(node, "replica");
        }

        _cluster.Size = node;
        _cluster.Save();
        await JoinAsync(node);
        context.PrintError(
            isReadReplica ? $"n{node} has joined as a read replica." : $"n{node} has joined and has a vote."
        );
    }

    /// <summary>With authentication on, a node needs a token to join.</summary>
    private async Task CreateJoinTokenAsync(int node)
    {
        string file = _cluster.RunFile(node, "token");
        ClusterDirectory.Delete(file);
        if ((await context.QueryAsync(["auth", "status"]))?.StartsWith("on:") != true)
        {
            return;
        }

        if (await context.QueryAsync(["role", "set", "joins", "--admin", "members"]) is null)
        {
            throw new ClusterException(
                $"n{node} cannot join without a token, and you may not make one; the reason is above."
            );
        }

        // An earlier attempt may have left a token of this name. If not, the deletion fails silently.
        await context.QueryAsync(["token", "delete", $"n{node}-joins"], TextWriter.Null);
        string token = await context.QueryAsync(["token", "create", $"n{node}-joins", "--role", "joins", "--ttl", "1h"])
            ?? throw new ClusterException($"n{node} got no token to join with; the reason is above.");
        await using var writer = new StreamWriter(LocalDisk.CreateSecret(file, FileMode.CreateNew));
        writer.Write(token);
    }

    /// <summary>
    /// Starts a node that joins the cluster, and waits until it is ready and, unless it is a read replica, has a vote.
    /// </summary>
    private async Task JoinAsync(int node)
    {
        supervisor.Launch(node);
        if (_cluster.IsReadReplica(node))
        {
            await supervisor.WaitUntilReadyAsync(node);
        }
        else
        {
            await WaitUntilVoterAsync(node);
        }

        // The node has joined, so it no longer needs its token.
        if (File.Exists(_cluster.RunFile(node, "token")))
        {
            await context.QueryAsync(["token", "delete", $"n{node}-joins"]);
            File.Delete(_cluster.RunFile(node, "token"));
        }

        await supervisor.WaitUntilReadyAsync(node);
    }

    private async Task WaitUntilVoterAsync(int node)
    {
        var waited = Stopwatch.StartNew();
        while (!await IsHealthyVoterAsync(node))
        {
            if (_cluster.Find(node) is null)
            {
                throw new ClusterException(
                    $"{_cluster.Tail(node, lines: 3)}n{node} ended instead of joining; its last lines are above, the rest in {_cluster.Log(node)}"
                );
            }

            if (waited.Elapsed >= JoinTimeout)
            {
                throw new ClusterException(
                    $"n{node} has no vote after {JoinTimeout.TotalSeconds} s; see: {context.Invocation} status"
                );
            }

            await Task.Delay(5 * NodeSupervisor.PollInterval, context.Cancellation);
        }
    }

    private async Task<bool> IsHealthyVoterAsync(int node) =>
        (await context.ListMembersAsync()).Any(member =>
            member.Name == $"n{node}" && member is { Role: "voter", Healthy: true }
        );
}
