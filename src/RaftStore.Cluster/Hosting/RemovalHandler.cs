using RaftStore.Cluster.Settings;
using RaftStore.Cluster.Transport;
using RaftStore.Node;
using RaftStore.Node.Runtime;
using RaftStore.Storage;
using RaftStore.Storage.Files;

namespace RaftStore.Cluster.Hosting;

/// <summary>
/// Shuts down a node that leaves its cluster, was removed from it, or is superseded. It also decides whether the node
/// starts again, and whether it keeps its data. Thread-safe.
/// </summary>
internal sealed class RemovalHandler(NodeHost host, ServerSettings settings, ILogger log)
{
    private int _isRemoved; // 1 once this node knows that it was removed from the cluster

    /// <summary>
    /// True if a new <see cref="NodeHost"/> should be started on the same data directory once this one has stopped. A
    /// node that was removed for its silence then joins again. A superseded node only responds to its peers' probes.
    /// </summary>
    public bool WantsToRestart { get; private set; }

    /// <summary>True for a read replica that was removed on purpose. Any other node keeps a copy of its data.</summary>
    public bool DeletesData { get; private set; }

    /// <summary>True if the node deletes its data, or was removed and joins again.</summary>
    public bool ErasesDirectory => IsRemoved && (WantsToRestart || DeletesData);

    /// <summary>True if the node was removed on purpose.</summary>
    public bool StaysOut { get; private set; }

    private bool IsRemoved => Volatile.Read(ref _isRemoved) != 0;

    private LocalNode Node => host.Node;

    private bool IsSuperseded => Node.Finder!.Lineage.Standing == Standing.Superseded;

    /// <summary>
    /// If this node leads, it hands that to another voter, within the minimum election timeout. If that fails, the
    /// others hold an election.
    /// </summary>
    public async Task TransferLeadershipAsync()
    {
        // A follower does this too, so that the leader does not pick it as its successor.
        Replica replica = Node.StartedReplica;
        replica.Drain();
        if (replica.Status is { Role: RaftRole.Leader } status && !status.Configuration.IsSoleVoter(status.Id))
        {
            long deadlineMs = Node.Clock.NowMs + settings.MinElectionTimeoutMs;
            AdminOutcome outcome = await replica.TransferLeadershipAsync(NodeId.None, deadlineMs);
            NodeLog.TransferredLeadership(log, outcome.Result, outcome.Member);
        }
    }

    /// <summary>
    /// Waits until a spare has this node's vote, or with <c>--leave-on-stop</c>, asks the leader to remove this node.
    /// Neither takes longer than a few seconds, unless the disk is slow.
    /// </summary>
    public async Task LeaveIfWantedAsync(RunningNode running)
    {
        if (IsRemoved || IsSuperseded)
        {
            return;
        }

        Replica replica = running.Replica;
        if (settings.ReplacesVoters)
        {
            bool mayGo = await VoteHandover.WaitAsync(
                replica,
                running.Transport.HasConnectionFrom,
                settings.MaxElectionTimeoutMs
            );
            if (!mayGo && replica.Status.Configuration.IsVoter(Node.Id))
            {
                NodeLog.KeepsVote(log);
            }
        }

        if (!settings.LeavesOnStop)
        {
            return;
        }

        MemberRemoval removal = new(Node.Id, Force: false);
        AdminOutcome outcome = await replica.ChangeMembershipAsync(
            removal,
            Node.Clock.NowMs + settings.MaxElectionTimeoutMs
        );
        if (outcome.Result == AdminResult.Done)
        {
            OnRemoved(new Removal("at its own request", IsEviction: false));
        }
        else
        {
            NodeLog.CannotLeave(log, outcome.Result);
        }
    }

    /// <summary>Begins the shutdown of a node that was removed from its cluster. Only the first call counts.</summary>
    public void OnRemoved(Removal removal)
    {
        // A superseded node keeps its data, whatever its old cluster says.
        if (IsSuperseded || Interlocked.Exchange(ref _isRemoved, 1) != 0)
        {
            return;
        }

        if (settings.IsReadReplica)
        {
            // Do not rejoin if an operator removed this read replica. The leader automatically removes only
            // disconnected read replicas. A replica that received its own removal entry was connected, so an operator
            // must have removed it.
            bool isStopping = Node.Stopping.IsCancellationRequested;
            DeletesData = Node.Replica?.Status.IsRemoved == true || (isStopping && settings.LeavesOnStop);
            StaysOut = DeletesData;
            WantsToRestart = !DeletesData && !isStopping;
            NodeLog.ReadReplicaRemoved(
                log,
                removal.Source,
                DeletesData ? "deletes its data, and stops" : "joins again, and keeps its data until it has caught up"
            );
        }
        else if (!removal.IsEviction)
        {
            StaysOut = true;
            NodeLog.RemovedFromCluster(log, removal.Source);
        }
        else if (settings.ReplacesVoters)
        {
            WantsToRestart = !Node.Stopping.IsCancellationRequested;
            NodeLog.Evicted(log, removal.Source, DataDirectory.SetAsideName);
        }
        else
        {
            host.Fail(
                new DataDirectoryException(
                    settings.DataPath,
                    offsetBytes: -1,
                    $"this node was gone for too long, and its cluster has removed it ({removal.Source})",
                    "Start it with --discover, and it joins again. Or start it with an empty directory and --join"
                )
            );
        }

        host.BeginShutdown();
    }

    /// <summary>Stops a node that has met its successor. It starts again, only to respond to probes.</summary>
    public void OnSuperseded()
    {
        WantsToRestart = !Node.Stopping.IsCancellationRequested;
        host.BeginShutdown();
    }
}
