using System.Numerics;
using RaftStore.Raft.Membership;
using RaftStore.Raft.Roles;

namespace RaftStore.Raft.Tests.Roles;

/// <summary>
/// Checks the rule for who votes in every state of up to seven members in three zones, against a search of all sets of
/// voters. The rule has no memory, so this covers every sequence of events. <c>SpareTests</c> runs sequences on Raft.
/// </summary>
public sealed class VoterLayoutTests
{
    private const int MaxMembers = 7;

    private static readonly string[] Zones = ["a", "b", "c"];

    /// <summary>All that the rule tells apart in one zone. A spare that could not be promoted is not its input.</summary>
    private static readonly (bool IsVoter, Fitness Fitness)[] Kinds =
    [
        (true, Fitness.Gone),
        (true, Fitness.Leaving),
        (true, Fitness.Silent),
        (true, Fitness.Steady),
        (false, Fitness.Unsteady),
        (false, Fitness.Steady),
    ];

    [Fact]
    public void Best_InEveryState_IsSafeAndSettlesInABestLayout()
    {
        int moves = 0;
        foreach (Node[] nodes in States([], firstKind: 0))
        {
            int voters = BitOperations.PopCount(SetOf(nodes, node => node.IsVoter));
            for (int wanted = voters; wanted <= voters + 2; wanted++)
            {
                moves += Check(nodes, wanted) ? 1 : 0;
            }
        }

        TestContext.Current.TestOutputHelper?.WriteLine($"{moves} moves were checked");
        Assert.InRange(moves, 10_000, int.MaxValue);
    }

    [Theory]
    [InlineData("a a a a a b c", "b c", 2)] // The first change alone gains nothing.
    [InlineData("a a a a a b c", "b", 0)]
    [InlineData("a a b", "b", 0)]
    [InlineData("- - -", "a b c", 3)]
    [InlineData("a b c", "-", 0)]
    [InlineData("- - -", "-", 0)]
    public void Best_OfHealthyVoters_ChangesOnlyWhatGains(string voters, string spares, int changes)
    {
        Member[] members = [.. $"{voters} {spares}".Split(' ').Select((zone, at) => MemberOf(at, zone.Trim('-')))];
        Member[] before = members[..voters.Split(' ').Length];

        Member[] best = VoterLayout.Best(before, members.Except(before), before.Length, _ => Fitness.Steady);

        Assert.Equal((before.Length, changes), (best.Length, best.Except(before).Count()));
    }

    private static Member MemberOf(int position, string zone) =>
        new(new NodeId((uint)position + 1), $"n{position}", $"n{position}:1", "") { Placement = new Placement(zone) };

    // Every multiset of members in which a leader exists. The zones are interchangeable, so they are ordered by size.
    private static IEnumerable<Node[]> States(Node[] nodes, int firstKind)
    {
        int[] sizes = [.. Zones.Select(zone => nodes.Count(node => node.Member.Zone == zone))];
        int responding = nodes.Count(node => node is { IsVoter: true, Fitness: Fitness.Leaving or Fitness.Steady });
        if (2 * responding > nodes.Count(node => node.IsVoter) && sizes[0] >= sizes[1] && sizes[1] >= sizes[2])
        {
            yield return nodes;
        }

        for (int kind = firstKind; kind < Zones.Length * Kinds.Length && nodes.Length < MaxMembers; kind++)
        {
            (bool isVoter, Fitness fitness) = Kinds[kind % Kinds.Length];
            Node added = new(MemberOf(nodes.Length, Zones[kind / Kinds.Length]), isVoter, fitness);
            foreach (Node[] state in States([.. nodes, added], kind))
            {
                yield return state;
            }
        }
    }

    /// <returns>True if the rule changes the voters.</returns>
    private static bool Check(Node[] nodes, int wanted)
    {
        uint before = SetOf(nodes, node => node.IsVoter);
        uint after = Move(nodes, before, wanted);
        uint healthy = SetOf(nodes, node => node.Fitness >= Fitness.Silent);
        uint[] zones = [.. Zones.Select(zone => SetOf(nodes, node => node.Member.Zone == zone))];
        int size = Math.Max(wanted, Count(before));

        // The move is safe, whether the silent voters return or not. Only growth may cost the survival of a zone.
        Require(Count(after) >= Count(before) && Count(after) <= size, "the number of voters is wrong");
        foreach (uint up in (uint[])[healthy, SetOf(nodes, node => node.Fitness >= Fitness.Unsteady)])
        {
            Require(FailuresSurvived(after, up) >= FailuresSurvived(before, up), "it survives fewer failures");
            Require(
                Count(after) > Count(before) || SurvivesAnyZone(after, up) || !SurvivesAnyZone(before, up),
                "it no longer survives a zone"
            );
        }

        // A spare that has flapped takes no healthy voter's place.
        uint steadySpares = SetOf(nodes, node => node is { IsVoter: false, Fitness: Fitness.Steady });
        Require(Count(before & healthy & ~after) <= Count(after & steadySpares), "an unsteady spare has replaced one");

        // Once the spares are steady, one move reaches a best layout, and no other follows.
        Node[] calm = [.. nodes.Select(node => node.IsVoter ? node : node with { Fitness = Fitness.Steady })];
        uint settled = Move(calm, before, wanted);
        Require(Move(calm, settled, wanted) == settled, "it does not settle");
        (int, bool, int, int) best = default;
        for (uint voters = 1; voters < 1 << nodes.Length; voters++)
        {
            // A lost voter stays only to keep the number of voters.
            bool keepsLost = (voters & ~healthy) != 0;
            if (Count(voters) >= Count(before) && Count(voters) <= (keepsLost ? Count(before) : size))
            {
                best = ScoreOf(voters).CompareTo(best) > 0 ? ScoreOf(voters) : best;
            }
        }

        Require(ScoreOf(settled) == best, "a better layout exists");
        return after != before;

        (int, bool, int, int) ScoreOf(uint voters) =>
            (
                Count(voters & healthy),
                SurvivesAnyZone(voters, healthy),
                zones.Count(zone => (voters & healthy & zone) != 0),
                -Count(voters & ~before)
            );

        bool SurvivesAnyZone(uint voters, uint up) => zones.All(zone => FailuresSurvived(voters, up & ~zone) >= 0);

        void Require(bool holds, string otherwise)
        {
            if (!holds)
            {
                IEnumerable<string> state = nodes.Select(node => $"{node.Member.Zone} {node.IsVoter} {node.Fitness}");
                Assert.Fail($"{otherwise}: {string.Join(", ", state)}; {wanted} wanted; chosen {after:b}");
            }
        }
    }

    private static uint Move(Node[] nodes, uint voters, int wanted)
    {
        Member[] best = VoterLayout.Best(
            [.. nodes.Where((_, at) => (voters & (1 << at)) != 0).Select(node => node.Member)],
            nodes
                .Where((node, at) => (voters & (1 << at)) == 0 && node.Fitness >= Fitness.Unsteady)
                .Select(node => node.Member),
            wanted,
            member => nodes[member.Id.Value - 1].Fitness
        );
        return (uint)best.Sum(voter => 1 << ((int)voter.Id.Value - 1));
    }

    private static int FailuresSurvived(uint voters, uint up) => Count(voters & up) - ((Count(voters) / 2) + 1);

    private static int Count(uint set) => BitOperations.PopCount(set);

    /// <summary>A set of nodes, with one bit for each.</summary>
    private static uint SetOf(Node[] nodes, Func<Node, bool> isIn) =>
        (uint)nodes.Select((node, at) => isIn(node) ? 1 << at : 0).Sum();

    private sealed record Node(Member Member, bool IsVoter, Fitness Fitness);
}
