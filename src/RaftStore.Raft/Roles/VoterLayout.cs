using RaftStore.Raft.Membership;
using RaftStore.Raft.Quorum;

namespace RaftStore.Raft.Roles;

/// <summary>How fit a member is for a vote, from worst to best.</summary>
internal enum Fitness
{
    /// <summary>It is dead, or has stopped.</summary>
    Gone,

    /// <summary>It still responds, but is stopping or quarantined.</summary>
    Leaving,

    /// <summary>It does not respond, but its grace period is not over.</summary>
    Silent,

    /// <summary>It is healthy, but has been so for less than a grace period.</summary>
    Unsteady,

    /// <summary>It is healthy.</summary>
    Steady,

    /// <summary>It leads, so taking its vote would cost an election.</summary>
    Leader,
}

/// <summary>
/// The one rule for who votes (ADR 54). The best voters are, in this order: the wanted number of healthy ones, those
/// that survive the loss of any zone, those in the most zones, and those that need the fewest changes.
/// </summary>
/// <remarks>
/// A bad choice cannot break Raft's safety, because it only leads to an ordinary membership change. It never lowers the
/// number of failures that the cluster survives, because a voter leaves only when a healthy spare comes.
/// </remarks>
internal static class VoterLayout
{
    /// <summary>Chooses the best voters. There are never fewer than before.</summary>
    /// <param name="spares">The spares that could be promoted now.</param>
    /// <param name="wanted">See <see cref="Configuration.WantedVoters"/>.</param>
    public static Member[] Best(
        IReadOnlyList<Member> voters,
        IEnumerable<Member> spares,
        int wanted,
        Func<Member, Fitness> fitnessOf
    )
    {
        List<Member> lost = [.. voters.Where(voter => fitnessOf(voter) <= Fitness.Leaving)];
        List<Member> chosen = [.. voters.Where(voter => !lost.Contains(voter))];

        // Two voters cannot share a name or an address, so a voter's successor may take only that voter's place.
        List<Member> waiting = [.. spares.Where(spare => !chosen.Exists(spare.Succeeds))];

        // Fill the places. A lost voter's comes before a vacancy, because filling it does not enlarge the quorum.
        while (chosen.Count < Math.Max(wanted, voters.Count) && TakeLeastCrowding() is { } spare)
        {
            chosen.Add(spare);
            if (lost.MinBy(voter => (!spare.Succeeds(voter), fitnessOf(voter), voter.Zone != spare.Zone)) is { } old)
            {
                lost.Remove(old);
            }
        }

        // Even out the zones, and keep the first layout with the best score. A spare that flaps replaces nobody here.
        Member[] best = [.. chosen, .. lost];
        waiting.RemoveAll(spare => fitnessOf(spare) < Fitness.Steady);
        while (TakeLeastCrowding() is { } spare)
        {
            Member old = chosen.MinBy(voter => (-CrowdOf(voter), fitnessOf(voter)))!;
            if (CrowdOf(old) - CrowdOf(spare) < 2)
            {
                break;
            }

            chosen.Remove(old);
            chosen.Add(spare);
            if (ScoreOf(chosen).CompareTo(ScoreOf(best)) > 0)
            {
                best = [.. chosen];
            }
        }

        return best;

        Member? TakeLeastCrowding()
        {
            Member? least = waiting.MaxBy(spare => (-CrowdOf(spare), fitnessOf(spare)));
            waiting.Remove(least!);
            return least;
        }

        // How many chosen voters are in a member's zone. A member without a zone could be in any, which is worst.
        int CrowdOf(Member member) =>
            member.Zone.Length == 0 ? int.MaxValue : chosen.Count(voter => voter.Zone == member.Zone);
    }

    private static (bool SurvivesAnyZone, int Zones) ScoreOf(IReadOnlyCollection<Member> voters)
    {
        string[] zones = [.. voters.Select(voter => voter.Zone).Where(zone => zone.Length > 0).Distinct()];
        return (zones.Length > 0 && zones.All(zone => ZoneQuorum.Survives(voters, zone)), zones.Length);
    }
}
