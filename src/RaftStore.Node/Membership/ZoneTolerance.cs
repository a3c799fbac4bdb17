namespace RaftStore.Node.Membership;

/// <summary>Says which zone's loss a set of voters survives. Learners and read replicas do not count. A voter without a zone may be anywhere, so it counts as
/// lost with every zone. Immutable.</summary>
/// <param name="voters">The voters; during a change, the new ones.</param>
/// <param name="outgoing">During a change: the old voters, which also need a majority. Otherwise empty.</param>
public sealed class ZoneTolerance(IReadOnlyCollection<Member> voters, IReadOnlyCollection<Member> outgoing)
{
    /// <summary>What an operator can do if the cluster does not survive the loss of a zone.</summary>
    public const string Advice = "Spread the voters over three or more zones, so that each zone has fewer than half of them.";

    private readonly Member[] _all = [.. voters.Concat(outgoing).DistinctBy(member => member.Id)];

    /// <summary>The zones that have a voter, in ordinal order.</summary>
    public IReadOnlyList<string> Zones => [.. _all.Select(member => member.Zone).Where(zone => zone.Length > 0).Distinct().Order(StringComparer.Ordinal)];

    /// <summary>The tolerance of a configuration, which may be joint.</summary>
    public static ZoneTolerance Of(Configuration configuration) =>
        new(configuration.Voters, [.. configuration.OutgoingIds.Select(id => configuration.Find(id)!)]);

    /// <summary>A warning if the cluster survived the loss of some zone before a change, but does not afterwards; otherwise null. The voters are compared as
    /// they are, and also as they will be once the leader has promoted the waiting learners.</summary>
    public static string? WarningFor(Configuration before, Configuration after) =>
        Compare(new(before.Voters, []), new(after.Voters, []), "After this change")
        ?? Compare(AfterPromotions(before), AfterPromotions(after), "Once every new member votes");

    /// <summary>The number of voters in a zone.</summary>
    public int VotersIn(string zone) => _all.Count(member => member.Zone == zone);

    /// <summary>True if a quorum remains without the zone.</summary>
    /// <param name="isUp">Whether a voter works now; null to assume that all do.</param>
    public bool Survives(string zone, Func<NodeId, bool>? isUp = null)
    {
        return HasMajority(voters) && (outgoing.Count == 0 || HasMajority(outgoing));

        bool HasMajority(IReadOnlyCollection<Member> members) =>
            2 * members.Count(member => member.Zone != zone && member.Zone.Length > 0 && (isUp is null || isUp(member.Id))) > members.Count;
    }

    /// <summary>One to three sentences for an operator; null if no voter has a zone.</summary>
    /// <param name="isUp">Whether a voter works now; null if that is unknown.</param>
    public string? Describe(Func<NodeId, bool>? isUp)
    {
        string[] survived = [.. Zones.Where(zone => Survives(zone))];
        string[] fatal = [.. Zones.Except(survived)];
        string? verdict = (survived, fatal) switch
        {
            ([], []) => null,
            (_, []) => $"The cluster survives the loss of any one zone ({string.Join(", ", survived)}).",
            ([], _) => $"The cluster does not survive the loss of zone {WithVoters(fatal)}.",
            _ => $"The cluster survives the loss of zone {Either(survived)}, but not of zone {WithVoters(fatal)}.",
        };
        string[] fatalNow = [.. survived.Where(zone => !Survives(zone, isUp))];
        string now = fatalNow.Length == 0 ? ""
            : $" Right now it does not survive the loss of zone {Either(fatalNow)}, because the leader cannot reach {Names(member => !isUp!(member.Id))}.";
        return verdict is null ? null : verdict + DescribeVotersWithoutZone() + now;
    }

    private static ZoneTolerance AfterPromotions(Configuration configuration)
    {
        Member[] promoted = [.. configuration.Learners.Where(learner => learner.AutoPromote)];
        return new([.. configuration.Voters.Where(voter => !promoted.Any(learner => learner.Replaces == voter.Id)), .. promoted], []);
    }

    private static string? Compare(ZoneTolerance before, ZoneTolerance after, string when)
    {
        string[] fatal = [.. after.Zones.Where(zone => before.Survives(zone) && !after.Survives(zone))];
        return fatal.Length == 0 ? null
            : $"{when}, the cluster no longer survives the loss of zone {after.WithVoters(fatal)}.{after.DescribeVotersWithoutZone()} {Advice}";
    }

    private static string Either(string[] items) => items.Length == 1 ? items[0] : $"{string.Join(", ", items[..^1])} or {items[^1]}";

    private string WithVoters(string[] zones) => Either([.. zones.Select(zone => $"{zone} ({VotersIn(zone)} of {_all.Length} voters)")]);

    private string Names(Func<Member, bool> isNamed) => string.Join(", ", _all.Where(isNamed).Select(member => member.Name));

    private string DescribeVotersWithoutZone() =>
        VotersIn("") == 0 ? "" : $" Voters without --zone count as lost with every zone: {Names(member => member.Zone.Length == 0)}.";
}
