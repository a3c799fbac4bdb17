using RaftStore.Contracts;
using RaftStore.Node.Membership;

namespace RaftStore.Cluster.Diagnostics;

/// <summary>
/// What is wrong with a cluster, for <c>kvctl status</c>, <c>kvctl doctor</c> and the dashboard. Each node judges
/// itself (ADR 55), so this adds only what no single node can know.
/// </summary>
internal static class Diagnosis
{
    public const string RenewCertificate =
        "The node's certificate or its CA has expired, or is not valid yet. Renew it, and check the clocks.";

    /// <summary>A node that has just started needs a moment to connect to all of its peers.</summary>
    private const long ConnectingMs = 5000;

    private const string Heal = "End the injected faults with kvctl chaos heal, or with Heal on the dashboard.";

    private const string CheckLargePackets =
        "Check the disks, and whether the network between the peer addresses drops large packets, as a wrong MTU does (ping -M do -s 1472 HOST).";

    private const string CheckPeerNetwork =
        "Check the network between the peer addresses (kvctl member list), the peer certificates, and the nodes' logs.";

    /// <summary>
    /// NTP keeps clocks within milliseconds, so a clock that is off by this much is not synchronized.
    /// </summary>
    private static readonly TimeSpan MaxClockOffset = TimeSpan.FromSeconds(1);

    /// <summary>The faults and the advice: first the errors, and then the warnings.</summary>
    public static Finding[] All(ClusterSurvey view) =>
        [.. Faults(view).Concat(Advice(view)).OrderByDescending(finding => finding.IsError)];

    /// <summary>What needs an operator now.</summary>
    public static IEnumerable<Finding> Faults(ClusterSurvey view)
    {
        // Nodes that leave the clients to another cluster hold no election, and say why themselves.
        bool standsAside =
            view.HasReachableNode && view.Rows.All(row => row.Status is null or { Phase: "held" or "superseded" });
        Finding? injected = Injected(view);
        Finding?[] found =
        [
            injected,
            view.HasLeader || standsAside ? null : MissingLeader(view),
            .. Reported(view, status => status.Problems),
            .. view.Rows.Select(row => DiagnoseMember(row, view, view.HasLeader)),
            .. CutLinks(view),
            .. Duplicates(view),
            .. Disagreements(view),
        ];

        // An injected fault looks like a broken network or disk, but nobody should go and search for one.
        return found
            .OfType<Finding>()
            .Select(finding =>
                injected is not null && IsInjectable(finding) ? finding with { Advice = Heal } : finding
            );
    }

    /// <summary>What is fine on a developer's machine, but a risk in production.</summary>
    private static IEnumerable<Finding> Advice(ClusterSurvey view) =>
        [.. Reported(view, status => status.Advice), .. Setup(view), .. Zones(view)];

    /// <summary>
    /// The problems that the members report about themselves, with one finding for equal reports. The voters do not
    /// need a read replica, so its problems are only warnings.
    /// </summary>
    private static IEnumerable<Finding> Reported(
        ClusterSurvey view,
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
            string remedy = problem.Remedy;

            // A node without a quorum cannot tell voters that are down from a broken network.
            if (problem.Check == "linearizable_read" && view.Voters.Length > 0)
            {
                remedy = LacksVoters(view) ? StartVoters(view) : CheckPeerNetwork;
            }

            yield return new Finding(problem.Check, isError, problem.Message, remedy, member, Names(rows));
        }
    }

    private static bool IsInjectable(Finding finding) =>
        finding.Check is "commit" or "disk_io" || finding.Advice is CheckPeerNetwork or CheckLargePackets;

    private static Finding? Injected(ClusterSurvey view)
    {
        string faults = string.Concat(
            from row in view.Rows
            group row by InjectedFaults.Describe(row.Status?.Faults) into same
            where same.Key.Length > 0
            select $" {Names(same)}: {same.Key}."
        );
        return faults.Length == 0 ? null : Warning($"Faults are injected.{faults}", Heal, check: "faults");
    }

    private static Finding MissingLeader(ClusterSurvey view)
    {
        if (!view.HasReachableNode)
        {
            return Error("No node responds.", "Start the cluster, or name its addresses with --endpoints.");
        }

        MemberRow[] voters = view.Voters;
        int responding = voters.Count(row => row.Status is not null);
        if (LacksVoters(view))
        {
            return Error(
                $"The cluster has no quorum: {responding} of {voters.Length} voters respond. It serves only stale reads.",
                StartVoters(view)
            );
        }

        return Error(
            voters.Any(row => row.IsUnknown)
                ? "No node that could be checked has a leader, so they serve only stale reads."
                : "The cluster has no leader, so it serves only stale reads. An election takes a few seconds.",
            CheckPeerNetwork
        );
    }

    /// <summary>True if too few voters run to form a quorum.</summary>
    private static bool LacksVoters(ClusterSurvey view) =>
        view.Voters is { Length: > 0 } voters
        && voters.Count(row => row.Status is not null || row.IsUnknown) <= voters.Length / 2;

    private static string StartVoters(ClusterSurvey view) =>
        $"Start or resume {Names(view.Voters.Where(row => row.Status is null))}. "
        + "If they are lost for good, see docs/recover-from-a-disaster.md.";

    private static IEnumerable<Finding> Disagreements(ClusterSurvey view)
    {
        if (view.ForeignNodes.Count > 0)
        {
            yield return Error(
                $"{view.DescribeForeignNodes()}.",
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
    private static IEnumerable<Finding> Setup(ClusterSurvey view)
    {
        int voters = view.Voters.Length;
        if (voters > 0 && (voters == 1 || voters % 2 == 0))
        {
            yield return Warning(
                $"A cluster of {Count(voters, "voter")} survives {Count((voters - 1) / 2, "failure")}.",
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
                $"The clock of {row.Name} is {row.ClockAhead.Duration().TotalSeconds:0} s {direction} that of {view.Observer}.",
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

    private static string Count(int count, string noun) => count == 1 ? $"1 {noun}" : $"{count} {noun}s";

    private static long Budget(MemberRow row) => row.Status!.Memory!.LimitBytes;

    private static IEnumerable<Finding> Zones(ClusterSurvey view)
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
            yield return Warning(summary, "The other findings say what is wrong with those voters.", check: "zones");
        }
    }

    private static string Names(IEnumerable<MemberRow> rows) => string.Join(", ", rows.Select(row => row.Name));

    /// <summary>
    /// Finds pairs of members that cannot reach each other, although the leader can reach both. A broken link between
    /// followers does no harm until the leader fails.
    /// </summary>
    private static IEnumerable<Finding> CutLinks(ClusterSurvey view)
    {
        MemberRow[] healthy =
        [
            .. view.Rows.Where(row =>
                row is { Member: { Healthy: true, ReadReplica: not true }, Status.UptimeMs: not < ConnectingMs }
            ),
        ];
        return healthy.SelectMany(
            (one, i) =>
                healthy
                    .Skip(i + 1)
                    .Where(one.IsCutFrom)
                    .Select(other =>
                        Warning(
                            $"The link between {one.Name} and {other.Name} is cut or too slow, so neither of them could lead the other.",
                            CheckPeerNetwork
                        )
                    )
        );
    }

    /// <summary>
    /// Finds members that two processes have claimed to be, with the names of the peers that noticed it.
    /// </summary>
    private static IEnumerable<Finding> Duplicates(ClusterSurvey view) =>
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
    private static bool CanSilentEndpointsBeMembers(ClusterSurvey view) =>
        view.Rows.Count(row => row is { Status: null, Member: null })
        <= view.Rows.Count(row => row is { Status: null, Member: not null, Address: null });

    /// <summary>The first problem that applies to a member; null if there is none to report.</summary>
    private static Finding? DiagnoseMember(MemberRow row, ClusterSurvey view, bool hasLeader)
    {
        string name = row.Name ?? row.Address ?? "?";
        string reason = row switch
        {
            { Failure: { } failure } => failure.Message,
            { Address: { } address } => $"a different node is at {address}",
            { Member.Client: null or "" } =>
                $"its peer address is {row.Member.Peer}, and its client URL is not known yet",
            _ => "its client URL is unusable or has no TLS",
        };
        string silent = $"{name} does not respond: {reason.TrimEnd('.')}.";

        // Status is the node's own response, and null if it is silent. Member is its entry in the cluster's member
        // list, and null for an endpoint that matches no member.
        return row switch
        {
            { Failure.IsCertificateExpired: true } => Error(silent, RenewCertificate, row.Name),
            { Failure.IsDenied: true, IsUnknown: true } => Warning(
                $"{name} could not be checked: {reason.TrimEnd('.')}.",
                "Use a password or a token that every member accepts.",
                name,
                "permissions"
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
                $"Start or resume it, and read its log. If its data is lost or you do not need it, run kvctl member remove {learner.Id}.",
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
                $"Start or resume it, and read its log. If its data is lost, or is refused as an older copy, "
                    + $"run kvctl member replace {name} --peer {voter.Peer}.",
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

            // The member's own health checks say more than the leader can, and Faults lists them already.
            { GravestFault: not null } => null,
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
                CheckLargePackets,
                name
            ),
            _ when hasLeader && row.LagBehind(view.CommitIndex) is > MemberRow.MaxLag and long lag => Warning(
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
