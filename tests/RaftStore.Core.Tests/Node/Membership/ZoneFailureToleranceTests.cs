using RaftStore.Node.Membership;
using RaftStore.Raft;
using RaftStore.Raft.Membership;

namespace RaftStore.Node.Tests.Membership;

/// <summary>
/// A configuration is written as one word for each member: its zone, or "-" for none. A learner also has a suffix: "?"
/// if it stays a learner, "+" if it will be promoted, or the id of the voter that it will replace.
/// </summary>
public sealed class ZoneFailureToleranceTests
{
    [Theory]
    [InlineData("- - - a?", null)]
    [InlineData("a b c a? a?", "The cluster survives the loss of any one zone (a, b, c).")]
    [InlineData("a a b b c", "The cluster survives the loss of any one zone (a, b, c).")]
    [InlineData("a", "The cluster does not survive the loss of zone a (1 of 1 voters).")]
    [InlineData("a a b b", "The cluster does not survive the loss of zone a (2 of 4 voters) or b (2 of 4 voters).")]
    [InlineData("a a b c", "The cluster survives the loss of zone b or c, but not of zone a (2 of 4 voters).")]
    [InlineData(
        "a a b c -",
        "The cluster survives the loss of zone b or c, but not of zone a (2 of 5 voters). Voters without --zone count as lost with every "
            + "zone: n5."
    )]
    public void Describe_AllUp_NamesTheZones(string members, string? expected) =>
        Assert.Equal(expected, ZoneFailureTolerance.Of(Parse(members)).Describe(_ => true));

    [Fact]
    public void Describe_VoterDown_NamesTheZonesThatAreNeededNow() =>
        Assert.EndsWith(
            "(a, b, c). Right now it does not survive the loss of zone b, because it cannot count on n1.",
            ZoneFailureTolerance.Of(Parse("a a b b c")).Describe(id => id.Value != 1)
        );

    [Fact]
    public void Survives_JointConfiguration_NeedsBothMajorities()
    {
        Member[] all = [.. Parse("a a b c b").Members];
        var joint = ZoneFailureTolerance.Of(new Configuration(all[2..], all[..3], [], NodeId.None));

        Assert.Equal(["c"], joint.Zones.Where(zone => joint.Survives(zone)));
    }

    [Theory]
    [InlineData(
        "a b c",
        "a b c a+",
        "Once every new member votes, the cluster no longer survives the loss of zone a (2 of 4 voters)."
    )]
    [InlineData(
        "a b c",
        "a b c a3",
        "Once every new member votes, the cluster no longer survives the loss of zone a (2 of 3 voters)."
    )]
    [InlineData(
        "a b c a?",
        "a b c a",
        "After this change, the cluster no longer survives the loss of zone a (2 of 4 voters)."
    )]
    [InlineData(
        "a b c d+",
        "a b d+",
        "After this change, the cluster no longer survives the loss of zone a (1 of 2 voters) or b (1 of 2 voters)."
    )]
    [InlineData("a b c", "a b c c3", null)]
    [InlineData("a b c", "a b c a?", null)]
    [InlineData("a b c a", "a b c a b+", null)]
    [InlineData("a a a", "a a a a+", null)]
    [InlineData("- - -", "a - -", null)]
    [InlineData("a - -", "a b -", null)]
    [InlineData("a b -", "a b c", null)]
    public void WarningFor_Change_WarnsOnlyIfAZoneBecomesFatal(string before, string after, string? expected) =>
        Assert.Equal(
            expected is null ? null : $"{expected} {ZoneFailureTolerance.Advice}",
            ZoneFailureTolerance.WarningFor(Parse(before), Parse(after))
        );

    private static Configuration Parse(string text)
    {
        ILookup<bool, Member> isVoter = text.Split(' ')
            .Index()
            .ToLookup(
                word => word.Item.Length == 1,
                word => new Member(new NodeId((uint)word.Index + 1), $"n{word.Index + 1}", "", "")
                {
                    Placement = new(word.Item[..1].Trim('-')),
                    AutoPromote = word.Item is [_, not '?'],
                    Replaces = word.Item is [_, >= '1' and <= '9' and var id]
                        ? new NodeId((uint)(id - '0'))
                        : NodeId.None,
                }
            );
        return new Configuration([.. isVoter[true]], [], [.. isVoter[false]], NodeId.None);
    }
}
