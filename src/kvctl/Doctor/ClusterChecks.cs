using RaftStore.Contracts;
using RaftStore.Kvctl.Admin;
using RaftStore.Kvctl.Sessions;
using RaftStore.Kvctl.Terminal;
using RaftStore.Node.Membership;
using static RaftStore.Kvctl.Doctor.UnitFormatter;

namespace RaftStore.Kvctl.Doctor;

/// <summary>Checks the cluster as a whole. Each check returns one finding per problem, and then a summary. A check returns no findings if the data that it
/// needs is unavailable.</summary>
internal static class ClusterChecks
{
    /// <summary>The maximum lag, in entries. Even under load, a healthy follower lags by only a few batches.</summary>
    private const long MaxLag = 10_000;

    /// <summary>A prefix counts as nearly full when it uses this percentage of its quota. The Prometheus alert for nearly full prefixes uses the same
    /// threshold.</summary>
    private const int NearlyFullPercent = 90;

    private const int MaxNamedPrefixes = 5;

    private const string CheckPeerNetwork = "Check the network between the peer addresses (kvctl member list), the peer certificates, and the nodes' logs.";

    private const string CheckLargePackets =
        "Check the disks, and whether the network between the peer addresses drops large packets, as a wrong MTU does (ping -M do -s 1472 HOST).";

    public static IEnumerable<Finding> Members(ClusterDiagnostics cluster)
    {
        ClusterView view = cluster.View;
        MemberRow[] voters = [.. view.Rows.Where(row => row.Member?.Role == "voter")];
        int responding = voters.Count(row => row.Status is not null);

        // The leader may be up even if kvctl cannot reach it. Only a leader reports the health of members, so if any member is reported as healthy, there is a
        // leader.
        bool hasLeader = view.HasReachableLeader || view.Rows.Any(row => row.Member?.Healthy == true);
        if (!view.HasReachableNode)
        {
            yield return Finding.Error("No node responds.", "Start the cluster, or name its addresses with --endpoints.");
        }
        else if (!hasLeader && responding <= voters.Length / 2 && voters.Length > 0)
        {
            yield return Finding.Error($"The cluster has no quorum: {responding} of {voters.Length} voters respond. It serves only stale reads.",
                "Start the other voters. If they are lost for good, see docs/recover.md.");
        }
        else if (!hasLeader)
        {
            yield return Finding.Error("The cluster has no leader.", $"An election takes a few seconds, so run this again. {CheckPeerNetwork}");
        }

        foreach (Finding finding in view.Rows.Select(row => Member(row, view, hasLeader)).OfType<Finding>().Concat(CutLinks(view)).Concat(Duplicates(view)))
        {
            yield return finding;
        }

        if (voters.Length > 0 && (voters.Length == 1 || voters.Length % 2 == 0))
        {
            yield return Finding.Warning(
                $"A cluster of {TextFormat.Count(voters.Length, "voter")} survives {TextFormat.Count((voters.Length - 1) / 2, "failure")}.",
                "Run 3 or 5 voters: see docs/members.md.");
        }

        string[] replicas = [.. view.Rows.Where(row => row.Member?.ReadReplica == true).Select(row => row.Name!)];
        yield return Finding.Ok($"All {view.Rows.Count} members respond, and {view.Leader} leads."
            + (replicas.Length == 0 ? "" : $" Read replicas: {string.Join(", ", replicas)}."));
    }

    public static IEnumerable<Finding> Zones(ClusterDiagnostics diagnostics)
    {
        if (diagnostics.View.Cluster is not { } cluster)
        {
            yield break;
        }

        foreach (MemberRow row in diagnostics.View.Rows.Where(row => row is { Member: { } listed, Status: { RulesVersion: > 0 } own }
            && (listed.Zone, listed.LeaderPriority) != (own.Zone, own.LeaderPriority)))
        {
            yield return Finding.Warning($"The cluster has not recorded the --zone and --leader-priority that {row.Name} runs with.",
                "The node reports them once it reaches a leader. Run this again.", row.Name);
        }

        if (cluster.ZoneSummary is not { } summary)
        {
            yield return Finding.Ok($"No voter has a --zone.{DescribePriorities(cluster)}");
        }
        else if (cluster.Members.Any(member => member is { Role: "voter", Zone: null }))
        {
            yield return Finding.Warning(summary, "Restart the voters that have no zone with --zone, one at a time.");
        }
        else if (cluster.Zones?.Any(zone => !zone.SurvivesLoss || zone.SurvivesLossNow == false) == true)
        {
            yield return Finding.Warning(summary, cluster.Zones.All(zone => zone.SurvivesLoss) ? "Bring the missing voters back, or replace them."
                : $"{ZoneFailureTolerance.Advice} See docs/zones.md.");
        }
        else
        {
            yield return Finding.Ok(summary + DescribePriorities(cluster));
        }
    }

    public static IEnumerable<Finding> Agreement(ClusterDiagnostics cluster)
    {
        if (cluster.View.ForeignNodes.Count > 0)
        {
            yield return Finding.Error($"{ClusterView.Describe(cluster.View.ForeignNodes)}.", "Correct the endpoints, here and in your clients.");
        }

        var timeouts = cluster.Nodes.Where(node => node.Status.Timeouts is not null).GroupBy(node => node.Status.Timeouts!).ToArray();
        if (timeouts.Length > 1)
        {
            IEnumerable<string> each = timeouts.Select(same => $"{same.Key.HeartbeatIntervalMs} and {same.Key.ElectionTimeoutMinMs} ms on {Names(same)}");
            yield return Finding.Warning($"The heartbeat intervals and election timeouts differ: {string.Join("; ", each)}.",
                "Give all members the same --heartbeat-interval and --election-timeout-min, or they may start needless elections.");
        }

        // Group the hashes by index, and keep the groups with at least two members. Sort by group size, then by index, both descending.
        var compared = cluster.Nodes.SelectMany(node => node.Hashes.Distinct().Select(hash => (Node: node, hash.Index, hash.Hash)))
            .GroupBy(one => one.Index).Where(at => at.Count() > 1).OrderByDescending(at => (at.Count(), at.Key)).ToArray();
        if (compared.FirstOrDefault(at => at.DistinctBy(one => one.Hash).Count() > 1) is { } differing)
        {
            IEnumerable<string> sides = differing.GroupBy(one => one.Hash, one => one.Node).Select(Names);
            yield return Finding.Error($"The states differ at applied index {differing.Key}: {string.Join(" against ", sides)}.",
                "Copy all data directories, and report this. Then see 'A node whose state differs' in docs/troubleshooting.md.");
        }

        yield return compared is [var best, ..]
            ? Finding.Ok($"{Names(best.Select(one => one.Node))} have the same state hash at applied index {best.Key}.")
            : Finding.Skipped("No two members reported a state hash for the same entry.", "Run this again when at least two members are up and caught up.");
    }

    public static IEnumerable<Finding> Versions(ClusterDiagnostics cluster)
    {
        if (cluster.View.PendingUpgrade is var (state, advice))
        {
            yield return Finding.Warning(state, advice);
        }
        else if (cluster.View.Rows.Where(row => row.MaxRulesVersion is not null).ToArray() is [var first, ..] rows)
        {
            string names = string.Join(", ", rows.Select(row => row.Name));
            yield return Finding.Ok($"Version {first.Version} with rules version {first.MaxRulesVersion} on {names}.");
        }
    }

    /// <summary>Reports full and nearly full prefixes. A full prefix is only a warning, because the quota is working as intended.</summary>
    public static IEnumerable<Finding> Quotas(ClusterDiagnostics cluster)
    {
        PrefixQuotaInfo[] full =
            [.. cluster.Quotas.Where(quota => QuotaCommand.PercentOf(quota) >= NearlyFullPercent).OrderByDescending(QuotaCommand.PercentOf)];
        if (full.Length > 0)
        {
            IEnumerable<string> named = full.Take(MaxNamedPrefixes).Select(quota => $"{QuotaCommand.NameOf(quota)} ({QuotaCommand.PercentOf(quota)} %)");
            string others = full.Length > MaxNamedPrefixes ? $", and {full.Length - MaxNamedPrefixes} more" : "";
            yield return Finding.Warning($"Prefixes at or near their quota: {string.Join(", ", named)}{others}.",
                "See kvctl quota list. Delete keys under these prefixes, or raise their quotas with kvctl quota set.");
        }
    }

    public static IEnumerable<Finding> Backups(ClusterDiagnostics cluster)
    {
        foreach (IGrouping<string, NodeDiagnostics> unknown in cluster.Nodes.Where(node => node.Backups.Body is null).GroupBy(node => node.Backups.Failure))
        {
            yield return Finding.Skipped($"The backups of {Names(unknown)} are unknown: {unknown.Key}.", unknown.First().Backups.Status switch
            {
                401 or 403 => "Use an account with the permission metrics.",
                404 => "Upgrade to get automatic backups. Until then, run kvctl snapshot save regularly.",
                _ => "Run this again when the members serve clients.",
            });
        }

        NodeDiagnostics[] off = [.. cluster.Nodes.Where(node => node.Backups.Body is { Target: null })];
        NodeDiagnostics[] on = [.. cluster.Nodes.Where(node => node.Backups.Body is { Target: not null })];
        if (off.Length > 0)
        {
            yield return Finding.Warning(on.Length == 0 ? "Automatic backups are off." : $"Automatic backups are off on {Names(off)}, but on for {Names(on)}.",
                "Start every member with the same --backup-to. Replication does not protect against a mistaken delete.");
        }

        if (on.Length > 0)
        {
            yield return NewestBackup(on, cluster.Now);
        }
    }

    private static string DescribePriorities(ClusterStatus cluster) =>
        cluster.Members.Where(member => member.Role == "voter").GroupBy(member => member.LeaderPriority ?? 0, member => member.Name)
            .OrderByDescending(same => same.Key).ToArray() is [var highest, _, ..]
            ? $" The highest leader priority is {highest.Key}, on {string.Join(", ", highest)}." : "";

    private static Finding NewestBackup(NodeDiagnostics[] nodes, DateTime now)
    {
        BackupStatus newest = nodes.Select(node => node.Backups.Body!).MaxBy(backups => backups.LastSuccess)!;
        return now - newest.LastSuccess is { } age
            ? Finding.Ok($"The last backup to {newest.Target} is {Time(age)} old.")
            : Finding.Warning("No backup has succeeded yet.", "Look for the reason in the leader's log. Meanwhile, run kvctl snapshot save.");
    }

    /// <summary>Finds pairs of members that cannot reach each other, although the leader can reach both. A broken link between followers does no harm until the
    /// leader fails.</summary>
    private static IEnumerable<Finding> CutLinks(ClusterView view)
    {
        MemberRow[] healthy = [.. view.Rows.Where(row => row.Member is { Healthy: true, ReadReplica: not true })];
        return healthy.SelectMany((one, i) => healthy.Skip(i + 1).Where(other => Lacks(one, other) || Lacks(other, one)).Select(other => Finding.Warning(
            $"The link between {one.Name} and {other.Name} is cut, so neither of them could lead the other.", CheckPeerNetwork)));

        static bool Lacks(MemberRow one, MemberRow other) => one.Status?.DisconnectedPeers?.Contains(other.Name) == true;
    }

    private static IEnumerable<Finding> Duplicates(ClusterView view) => view.Rows
        .SelectMany(row => row.Status?.DuplicatePeers ?? [], (row, peer) => (row.Name, Peer: peer)).GroupBy(one => one.Peer, one => one.Name)
        .Select(by => Finding.Error(
            $"Two processes ran as {by.Key.Name}: at {by.Key.Address}, and at {by.Key.RefusedAddress} (refused by {string.Join(", ", by)}).",
            "Delete the data directory that is a copy. See 'A copy of a node runs' in docs/troubleshooting.md.", by.Key.Name));

    /// <summary>A member that is down cannot be matched with its endpoint if nobody knows its client address. It is then reported only as a member.</summary>
    private static bool CanSilentEndpointsBeMembers(ClusterView view) =>
        view.Rows.Count(row => row is { Status: null, Member: null }) <= view.Rows.Count(row => row is { Status: null, Member: not null, Address: null });

    private static Finding? Member(MemberRow row, ClusterView view, bool hasLeader)
    {
        string name = row.Name ?? row.Address ?? "?";
        string reason = row.Failure?.Message ?? (row.Address is null ? "its client address is unknown" : $"a different node is at {row.Address}");
        string silent = $"{name} does not respond: {reason.TrimEnd('.')}.";
        return row switch
        {
            _ when RequestErrors.IsCertificateExpired(row.Failure) => Finding.Error(silent, RequestErrors.RenewCertificate, row.Name),
            { Status: null, Member: null } when CanSilentEndpointsBeMembers(view) => null,
            { Status: null, Member: null } => Finding.Warning(silent, "Start that node, or remove it from the endpoints."),
            { Status: null, Member.Healthy: true } => Finding.Warning(
                $"{silent} The leader does reach it.", "Check its --advertise and its certificate for clients, and the network from here.", name),
            { Status: null, Member: { ReadReplica: true } replica } => Finding.Warning(
                $"The read replica {silent}", $"The voters do not need it. Start it, or run kvctl member remove {replica.Id}.", name),
            { Status: null, Member: { Role: "learner" } learner } => Finding.Error(
                silent, $"Start it, and read its log. If its data is lost or you do not need it, run kvctl member remove {learner.Id}.", name),
            { Status: null, Member: { } refused } when view.Rows.Any(other => other.Status?.OlderCopyPeers?.Contains(name) == true) => Finding.Error(
                $"{name} is down, because its data directory was refused as an older copy.",
                $"Run kvctl member replace {name} --peer {refused.Peer}, and start it with an empty directory.", name),
            { Status: null, Address: { } address } when view.Rows.FirstOrDefault(other => other.Status is not null && other.Address == address) is { } moved =>
                Finding.Error($"{name} does not respond, and {moved.Name} has moved to its address.", $"Start {name} at another address.", name),
            { Status: null, Member: { } voter } => Finding.Error(
                silent,
                $"Start it, and read its log. If its data is lost, or is refused as an older copy, run kvctl member replace {name} --peer {voter.Peer}.", name),

            // The member's own health checks say more than the leader can.
            { Status.Problems: [{ Impact: not HealthImpacts.Warning }, ..] } => null,
            { Member: { ReadReplica: true, Healthy: false } } when hasLeader => Finding.Warning(
                $"The read replica {name} is running, but has no contact with the leader.", CheckPeerNetwork, name),
            { Member.Healthy: false } when hasLeader => Finding.Error(
                $"{name} is running, but has no contact with the leader.", CheckPeerNetwork, name),
            { Member.Stalled: true } => Finding.Error(
                $"{name} responds to the leader's heartbeats, but stores none of its entries.", CheckLargePackets, name),
            _ when hasLeader && row.LagBehind(view.CommitIndex) is > MaxLag and long lag => Finding.Warning(
                $"{name} is {lag} entries behind.", "Watch kvctl top. If the lag does not shrink, check the member's disk and network.", name),
            _ => null,
        };
    }
}
