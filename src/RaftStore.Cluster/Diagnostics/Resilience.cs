using RaftStore.Contracts;
using RaftStore.Node.Membership;

namespace RaftStore.Cluster.Diagnostics;

/// <summary>Works out which further failures a cluster survives. Only voters that are known to write count.</summary>
internal static class Resilience
{
    public static FaultTolerance Of(ClusterSurvey survey)
    {
        MemberRow[] voters = survey.Voters;
        List<MemberRow> working = FindWorking(survey);
        int spare = working.Count - (voters.Length / 2) - 1;
        string unknown = string.Join(", ", voters.Where(voter => voter.IsUnknown).Select(voter => voter.Name));
        bool isUnknown = voters.Length == 0 || (spare <= 0 && unknown.Length > 0);
        string summary = spare switch
        {
            _ when voters.Length == 0 => "What the cluster survives is unknown, because no node lists the members.",
            _ when isUnknown => $"What the cluster survives is unknown, because {unknown} could not be checked.",
            _ when !survey.HasLeader => "No quorum: writes fail.",
            < 0 => "Too few voters can write, so writes may fail.",
            0 => "One more failure stops writes.",
            1 => "Survives 1 more failure.",
            _ => $"Survives {spare} more failures.",
        };
        return new FaultTolerance(voters.Length, working.Count, isUnknown ? null : Math.Max(-1, spare), summary);
    }

    /// <summary>Replaces the leader's opinion of the zones, which counts every voter that responds to it.</summary>
    public static ClusterSurvey WithZones(ClusterSurvey survey)
    {
        if (survey.Cluster is not { Zones: { } zones } cluster)
        {
            return survey;
        }

        // The ids are only positions in this list.
        MemberRow[] voters = survey.Voters;
        List<MemberRow> working = FindWorking(survey);
        Member[] members =
        [
            .. voters.Select(
                (row, i) =>
                    new Member(new NodeId((uint)i + 1), row.Name!, "", "")
                    {
                        Placement = new(row.Member!.Zone ?? "", 0),
                    }
            ),
        ];
        ZoneFailureTolerance tolerance = new(members, []);
        return survey with
        {
            Cluster = cluster with
            {
                Zones = [.. zones.Select(zone => zone with { SurvivesLossNow = Survives(zone.Name) })],
                ZoneSummary = tolerance.Describe(MayBeUp),
            },
        };

        bool IsUp(NodeId id) => working.Contains(voters[id.Value - 1]);
        bool MayBeUp(NodeId id) => IsUp(id) || voters[id.Value - 1].IsUnknown;
        bool? Survives(string zone) =>
            tolerance.Survives(zone, IsUp) == tolerance.Survives(zone, MayBeUp) ? tolerance.Survives(zone, IsUp) : null;
    }

    /// <summary>
    /// Voters that can write, and that all reach each other. Any majority among them can elect a leader, whatever their
    /// logs hold.
    /// </summary>
    private static List<MemberRow> FindWorking(ClusterSurvey survey)
    {
        MemberRow[] writing = [.. survey.Voters.Where(voter => survey.HasLeader && voter.CanWrite)];
        List<MemberRow> working = [];
        foreach (MemberRow voter in writing.OrderBy(voter => writing.Count(voter.IsCutFrom)))
        {
            if (!working.Exists(voter.IsCutFrom))
            {
                working.Add(voter);
            }
        }

        return working;
    }
}
