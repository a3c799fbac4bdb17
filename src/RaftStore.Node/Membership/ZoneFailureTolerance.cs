using RaftStore.Raft.Quorum;

namespace RaftStore.Node.Membership;

/// <summary>
/// Determines whether the cluster keeps a quorum if a zone fails. Only voters count. A voter without a zone could be
/// anywhere, so it is assumed to fail whenever any zone fails. Immutable.
/// </summary>
/// <param name="voters">The voters; in a joint configuration, the incoming voters.</param>
/// <param name="outgoing">
/// The outgoing voters, which need their own majority; empty unless the configuration is joint.
/// </param>
public sealed class ZoneFailureTolerance(IReadOnlyCollection<Member> voters, IReadOnlyCollection<Member> outgoing)
{
    /// <summary>What an operator can do if the cluster does not survive the loss of a zone.</summary>
    public const string Advice =
        "Spread the voters over three or more zones, so that each zone has fewer than half of them.";

    private readonly Member[] _all = [.. voters.Concat(outgoing).DistinctBy(member => member.Id)];

    /// <summary>The zones that have a voter, in ordinal order.</summary>
    public IReadOnlyList<string> Zones =>
        [.. _all.Select(member => member.Zone).Where(zone => zone.Length > 0).Distinct().Order(StringComparer.Ordinal)];

    /// <summary>Creates an instance for the voters of a configuration, which may be joint.</summary>
    public static ZoneFailureTolerance Of(Configuration configuration) =>
        new(configuration.Voters, [.. configuration.OutgoingIds.Select(id => configuration.Find(id)!)]);

    /// <summary>
    /// Returns a warning if a membership change makes the cluster unable to survive the loss of some zone; otherwise
    /// null. Checks both the current voters and the voters after all pending learner promotions.
    /// </summary>
    public static string? WarningFor(Configuration before, Configuration after) =>
        WarnIfWorse(new(before.Voters, []), new(after.Voters, []), "After this change")
        ?? WarnIfWorse(AfterPromotions(before), AfterPromotions(after), "Once every new member votes");

    /// <summary>The number of voters in a zone.</summary>
    public int VotersIn(string zone) => _all.Count(member => member.Zone == zone);

    /// <summary>True if a quorum remains without the zone.</summary>
    /// <param name="isUp">Returns whether a voter is up; null to assume that all voters are up.</param>
    public bool Survives(string zone, Func<NodeId, bool>? isUp = null)
    {
        return HasMajority(voters) && (outgoing.Count == 0 || HasMajority(outgoing));

        bool HasMajority(IReadOnlyCollection<Member> members) => ZoneQuorum.Survives(members, zone, isUp);
    }

    /// <summary>
    /// Describes for an operator which zone failures the cluster survives; null if no voter has a zone.
    /// </summary>
    /// <param name="isUp">Returns whether a voter is up; null if the voters' health is unknown.</param>
    public string? Describe(Func<NodeId, bool>? isUp)
    {
        string[] survived = [.. Zones.Where(zone => Survives(zone))];
        string[] fatal = [.. Zones.Except(survived)];
        string? verdict = (survived, fatal) switch
        {
            ([], []) => null,
            (_, []) => $"The cluster survives the loss of any one zone ({string.Join(", ", survived)}).",
            ([], _) => $"The cluster does not survive the loss of zone {DescribeZones(fatal)}.",
            _ =>
                $"The cluster survives the loss of zone {JoinWithOr(survived)}, but not of zone {DescribeZones(fatal)}.",
        };
        string[] fatalNow = [.. survived.Where(zone => !Survives(zone, isUp))];
        string now =
            fatalNow.Length == 0
                ? ""
                : $" Right now it does not survive the loss of zone {JoinWithOr(fatalNow)}, "
                    + $"because it cannot count on {Names(member => !isUp!(member.Id))}.";
        return verdict is null ? null : verdict + DescribeVotersWithoutZone() + now;
    }

    private static ZoneFailureTolerance AfterPromotions(Configuration configuration)
    {
        Member[] promoted =
        [
            .. configuration.Learners.Where(learner => learner is { AutoPromote: true, IsSpare: false }),
        ];
        return new(
            [
                .. configuration.Voters.Where(voter => !promoted.Any(learner => learner.Replaces == voter.Id)),
                .. promoted,
            ],
            []
        );
    }

    private static string? WarnIfWorse(ZoneFailureTolerance before, ZoneFailureTolerance after, string when)
    {
        string[] fatal = [.. after.Zones.Where(zone => before.Survives(zone) && !after.Survives(zone))];
        return fatal.Length == 0
            ? null
            : $"{when}, the cluster no longer survives the loss of zone {after.DescribeZones(fatal)}.{after.DescribeVotersWithoutZone()} {Advice}";
    }

    private static string JoinWithOr(string[] items) =>
        items.Length == 1 ? items[0] : $"{string.Join(", ", items[..^1])} or {items[^1]}";

    private string DescribeZones(string[] zones) =>
        JoinWithOr([.. zones.Select(zone => $"{zone} ({VotersIn(zone)} of {_all.Length} voters)")]);

    private string Names(Func<Member, bool> isNamed) =>
        string.Join(", ", _all.Where(isNamed).Select(member => member.Name));

    private string DescribeVotersWithoutZone() =>
        VotersIn("") == 0
            ? ""
            : $" Voters without --zone count as lost with every zone: {Names(member => member.Zone.Length == 0)}.";
}
