using RaftStore.Contracts;
using RaftStore.Kvctl.Sessions;
using RaftStore.Kvctl.Terminal;
using RaftStore.Node.Membership;

namespace RaftStore.Kvctl.Admin;

/// <summary>A problem, and what to do about it, in whole sentences.</summary>
/// <param name="IsError">True if something fails already; false if the cluster works, but is at risk.</param>
/// <param name="Member">The member that the finding is about; null for several, or for the whole cluster.</param>
/// <param name="Reporters">
/// The names of the members that report this about themselves; null if only kvctl can see it.
/// </param>
internal sealed record Finding(
    string Check,
    bool IsError,
    string Message,
    string Advice,
    string? Member,
    string? Reporters = null
);

/// <summary>
/// What is wrong with a cluster, for <c>kvctl status</c> and <c>kvctl doctor</c>. Each node judges itself (ADR 55), so
/// this adds only what no single node can know.
/// </summary>
internal static class Diagnosis
{
    /// <summary>The maximum lag, in entries. Even under load, a healthy follower lags by only a few batches.</summary>
    private const long MaxLag = 10_000;

    private const string CheckPeerNetwork =
        "Check the network between the peer addresses (kvctl member list), the peer certificates, and the nodes' logs.";

    /// <summary>
    /// NTP keeps clocks within milliseconds, so a clock that is off by this much is not synchronized.
    /// </summary>
    private static readonly TimeSpan MaxClockOffset = TimeSpan.FromSeconds(1);

    /// <summary>What needs an operator now.</summary>
    public static IEnumerable<Finding> Faults(ClusterView view)
    {
        // The leader may be up even if kvctl cannot reach it. Only a leader reports the health of members, so a healthy
        // member proves that it is.
        bool hasLeader =
            view.Leader is { Length: > 0 }
            && (view.HasReachableLeader || view.Rows.Any(row => row.Member?.Healthy == true));

        // Nodes that leave the clients to another cluster hold no election, and say why themselves.
        bool standsAside =
            view.HasReachableNode && view.Rows.All(row => row.Status is null or { Phase: "held" or "superseded" });
        Finding?[] found =
        [
            .. Reported(view, status => status.Problems),
            hasLeader || standsAside ? null : MissingLeader(view),
            .. view.Rows.Select(row => DiagnoseMember(row, view, hasLeader)),
            .. CutLinks(view),
            .. Duplicates(view),
            .. Disagreements(view),
        ];
        return found.OfType<Finding>();
    }

    /// <summary>What is fine on a developer's machine, but a risk in production.</summary>
    public static IEnumerable<Finding> Advice(ClusterView view) =>
        [.. Reported(view, status => status.Advice), .. Setup(view), .. Zones(view)];

    /// <summary>
    /// The problems that the members report about themselves, with one finding for equal reports. The voters do not
    /// need a read replica, so its problems are only warnings.
    /// </summary>
    private static IEnumerable<Finding> Reported(
        ClusterView view,
        Func<NodeStatus, IReadOnlyList<HealthProblem>?> select
    )
    {
        var reports = view
            .Rows.Where(row => row.Status is not null)
            .SelectMany(row => select(row.Status!) ?? [], (row, problem) => (row, problem));
        foreach (
            IGrouping<HealthProblem, MemberRow> rows in reports.GroupBy(report => report.problem, report => report.row)
        )
        {
            HealthProblem problem = rows.Key;
            bool isError = problem.Impact != HealthImpacts.Warning && rows.Any(row => row.Member?.ReadReplica != true);
            string? member = rows.Count() == 1 ? rows.First().Name : null;
            yield return new Finding(problem.Check, isError, problem.Message, problem.Remedy, member, Names(rows));
        }
    }

    private static Finding MissingLeader(ClusterView view)
    {
        if (!view.HasReachableNode)
        {
            return Error("No node responds.", "Start the cluster, or name its addresses with --endpoints.");
        }

        MemberRow[] voters = [.. view.Rows.Where(row => row.Member?.Role == "voter")];
        int responding = voters.Count(row => row.Status is not null);
        if (voters.Length > 0 && responding <= voters.Length / 2)
        {
            return Error(
                $"The cluster has no quorum: {responding} of {voters.Length} voters respond. It serves only stale reads.",
                "Start the other voters. If they are lost for good, see docs/recover-from-a-disaster.md."
            );
        }

        return Error(
            "The cluster has no leader, so it serves only stale reads.",
            $"An election takes a few seconds, so run this again. {CheckPeerNetwork}"
        );
    }

    private static IEnumerable<Finding> Disagreements(ClusterView view)
    {
        if (view.ForeignNodes.Count > 0)
        {
            yield return Error(
                $"{ClusterView.Describe(view.ForeignNodes)}.",
                "Correct the endpoints, here and in your clients. --cluster-id says which cluster you mean.",
                check: "agreement"
            );
        }

        if (view.Divergence is var (one, other))
        {
            yield return Error(
                $"The states of {one.Name} and {other.Name} differ at applied index {one.Status!.StateHash!.Index}.",
                "Copy all data directories, and report this. Then see 'A node whose state differs' in docs/troubleshooting.md.",
                check: "agreement"
            );
        }

        if (view.PendingUpgrade is var (state, advice))
        {
            yield return Warning(state, advice, check: "versions");
        }
    }

    /// <summary>Checks the number of voters, and compares the members' timeouts, clocks and memory budgets.</summary>
    private static IEnumerable<Finding> Setup(ClusterView view)
    {
        int voters = view.Rows.Count(row => row.Member?.Role == "voter");
        if (voters > 0 && (voters == 1 || voters % 2 == 0))
        {
            yield return Warning(
                $"A cluster of {TextFormat.Count(voters, "voter")} survives {TextFormat.Count((voters - 1) / 2, "failure")}.",
                "Run 3 or 5 voters: see docs/add-and-replace-nodes.md."
            );
        }

        var timeouts = view
            .Rows.Where(row => row.Status?.Timeouts is not null)
            .GroupBy(row => row.Status!.Timeouts!)
            .ToArray();
        if (timeouts.Length > 1)
        {
            IEnumerable<string> each = timeouts.Select(same =>
                $"{same.Key.HeartbeatIntervalMs} and {same.Key.ElectionTimeoutMinMs} ms on {Names(same)}"
            );
            yield return Warning(
                $"The heartbeat intervals and election timeouts differ: {string.Join("; ", each)}.",
                "Give all members the same --heartbeat-interval and --election-timeout-min, or they may start needless elections.",
                check: "agreement"
            );
        }

        foreach (MemberRow row in view.Rows.Where(row => row.ClockAhead.Duration() > MaxClockOffset))
        {
            string direction = row.ClockAhead > TimeSpan.Zero ? "ahead of" : "behind";
            yield return Warning(
                $"The clock of {row.Name} is {row.ClockAhead.Duration().TotalSeconds:0} s {direction} that of this machine.",
                "Synchronize the clocks with NTP. Consensus does not need it, but certificates, logins, backups and restores do.",
                row.Name,
                "clock"
            );
        }

        IEnumerable<MemberRow> votersThatSetQuota = view.Rows.Where(row =>
            row is { Status.Memory.LimitBytes: > 0, Member: { Role: "voter", TooSmall: not true } }
        );
        if (
            votersThatSetQuota.OrderBy(Budget).ToArray() is [var least, .., var most]
            && Budget(least) <= Budget(most) / 2
        )
        {
            yield return Warning(
                $"{least.Name} has a memory budget of {Budget(least) >> 20} MiB, but {most.Name} has {Budget(most) >> 20}. The smallest voter sets the quota.",
                "Give all voters the same --max-memory.",
                least.Name,
                "memory"
            );
        }
    }

    private static long Budget(MemberRow row) => row.Status!.Memory!.LimitBytes;

    private static IEnumerable<Finding> Zones(ClusterView view)
    {
        // Skip a node without a rules version: it is still starting, or is loading a snapshot.
        foreach (
            MemberRow row in view.Rows.Where(row =>
                row is { Member: { } listed, Status: { RulesVersion: > 0 } own }
                && (listed.Zone, listed.LeaderPriority) != (own.Zone, own.LeaderPriority)
            )
        )
        {
            yield return Warning(
                $"The cluster has not recorded the --zone and --leader-priority that {row.Name} runs with.",
                "The node reports them once it reaches a leader. Run this again.",
                row.Name,
                "zones"
            );
        }

        if (view.Cluster is not { ZoneSummary: { } summary } cluster)
        {
            yield break;
        }

        if (cluster.Members.Any(member => member is { Role: "voter", Zone: null }))
        {
            yield return Warning(
                summary,
                "Restart the voters that have no zone with --zone, one at a time.",
                check: "zones"
            );
        }
        else if (cluster.Zones?.Any(zone => !zone.SurvivesLoss) == true)
        {
            yield return Warning(
                summary,
                $"{ZoneFailureTolerance.Advice} See docs/zones-and-read-replicas.md.",
                check: "zones"
            );
        }
        else if (cluster.Zones?.Any(zone => zone.SurvivesLossNow == false) == true)
        {
            yield return Warning(summary, "Bring the missing voters back, or replace them.", check: "zones");
        }
    }

    private static string Names(IEnumerable<MemberRow> rows) => string.Join(", ", rows.Select(row => row.Name));

    /// <summary>
    /// Finds pairs of members that cannot reach each other, although the leader can reach both. A broken link between
    /// followers does no harm until the leader fails.
    /// </summary>
    private static IEnumerable<Finding> CutLinks(ClusterView view)
    {
        MemberRow[] healthy = [.. view.Rows.Where(row => row.Member is { Healthy: true, ReadReplica: not true })];
        return healthy.SelectMany(
            (one, i) =>
                healthy
                    .Skip(i + 1)
                    .Where(other => CannotReach(one, other) || CannotReach(other, one))
                    .Select(other =>
                        Warning(
                            $"The link between {one.Name} and {other.Name} is cut, so neither of them could lead the other.",
                            CheckPeerNetwork
                        )
                    )
        );
    }

    private static bool CannotReach(MemberRow one, MemberRow other) =>
        one.Status?.DisconnectedPeers?.Contains(other.Name) == true;

    /// <summary>
    /// Finds members that two processes have claimed to be, with the names of the peers that noticed it.
    /// </summary>
    private static IEnumerable<Finding> Duplicates(ClusterView view) =>
        view
            .Rows.SelectMany(row => row.Status?.DuplicatePeers ?? [], (row, peer) => (row.Name, Peer: peer))
            .GroupBy(one => one.Peer, one => one.Name)
            .Select(by =>
                Error(
                    $"Two processes ran as {by.Key.Name}: at {by.Key.Address}, and at {by.Key.RefusedAddress} (refused by {string.Join(", ", by)}).",
                    "Delete the data directory that is a copy. See 'A copy of a node runs' in docs/troubleshooting.md.",
                    by.Key.Name
                )
            );

    /// <summary>
    /// True if every silent endpoint may be a member that is down. Such a member cannot be matched with its endpoint if
    /// its client address is unknown. It is then reported only as a member.
    /// </summary>
    private static bool CanSilentEndpointsBeMembers(ClusterView view) =>
        view.Rows.Count(row => row is { Status: null, Member: null })
        <= view.Rows.Count(row => row is { Status: null, Member: not null, Address: null });

    /// <summary>The first problem that applies to a member; null if there is none to report.</summary>
    private static Finding? DiagnoseMember(MemberRow row, ClusterView view, bool hasLeader)
    {
        string name = row.Name ?? row.Address ?? "?";
        string reason = row.Failure?.Message
            ?? (
                row.Address is null
                    ? "its client address is unknown or has no TLS"
                    : $"a different node is at {row.Address}"
            );
        string silent = $"{name} does not respond: {reason.TrimEnd('.')}.";

        // Status is the node's own response, and null if it is silent. Member is its entry in the cluster's member
        // list, and null for an endpoint that matches no member.
        return row switch
        {
            _ when RequestErrors.IsCertificateExpired(row.Failure) => Error(
                silent,
                RequestErrors.RenewCertificate,
                row.Name
            ),
            { Status: null, Member: null } when CanSilentEndpointsBeMembers(view) => null,
            { Status: null, Member: null } => Warning(silent, "Start that node, or remove it from the endpoints."),
            { Status: null, Member.Healthy: true } => Warning(
                $"{silent} The leader does reach it.",
                "Check its --advertise and its certificate for clients, and the network from here.",
                name
            ),
            { Status: null, Member: { ReadReplica: true } replica } => Warning(
                $"The read replica {silent}",
                $"The voters do not need it. Start it, or run kvctl member remove {replica.Id}.",
                name
            ),
            { Status: null, Member: { Role: "learner" } learner } => Error(
                silent,
                $"Start it, and read its log. If its data is lost or you do not need it, run kvctl member remove {learner.Id}.",
                name
            ),
            { Status: null, Member: { } refused }
                when view.Rows.Any(other => other.Status?.OlderCopyPeers?.Contains(name) == true) => Error(
                $"{name} is down, because its data directory was refused as an older copy.",
                $"Run kvctl member replace {name} --peer {refused.Peer}, and start it with an empty directory.",
                name
            ),
            { Status: null, Address: { } address }
                when view.Rows.FirstOrDefault(other => other.Status is not null && other.Address == address)
                    is { } moved => Error(
                $"{name} does not respond, and {moved.Name} has moved to its address.",
                $"Start {name} at another address.",
                name
            ),
            { Status: null, Member: { } voter } => Error(
                silent,
                $"Start it, and read its log. If its data is lost, or is refused as an older copy, run kvctl member replace {name} --peer {voter.Peer}.",
                name
            ),
            { Member: { TooSmall: true } small } => Error(
                $"{name} has too little memory for the store. "
                    + (
                        small.Role == "voter"
                            ? "The quota ignores this voter, so it may run out of memory."
                            : "It is not promoted."
                    ),
                "Restart it with as much --max-memory as the voters have.",
                name,
                "memory"
            ),

            // The member's own health checks say more than the leader can, and Faults lists them already. The gravest
            // problem comes first.
            { Status.Problems: [{ Impact: not HealthImpacts.Warning }, ..] } => null,
            { Member: { ReadReplica: true, Healthy: false } } when hasLeader => Warning(
                $"The read replica {name} is running, but has no contact with the leader.",
                CheckPeerNetwork,
                name
            ),
            { Member.Healthy: false } when hasLeader => Error(
                $"{name} is running, but has no contact with the leader.",
                CheckPeerNetwork,
                name
            ),
            { Member.Stalled: true } => Error(
                $"{name} responds to the leader's heartbeats, but stores none of its entries.",
                "Check the disks, and whether the network between the peer addresses drops large packets, as a wrong MTU does (ping -M do -s 1472 HOST).",
                name
            ),
            _ when hasLeader && row.LagBehind(view.CommitIndex) is > MaxLag and long lag => Warning(
                $"{name} is {lag} entries behind.",
                "Watch kvctl top. If the lag does not shrink, check the member's disk and network.",
                name
            ),
            _ => null,
        };
    }

    private static Finding Error(string message, string advice, string? member = null, string check = "members") =>
        new(check, IsError: true, message, advice, member);

    private static Finding Warning(string message, string advice, string? member = null, string check = "members") =>
        new(check, IsError: false, message, advice, member);
}
