using RaftStore.Node;
using RaftStore.Node.Bootstrap;
using RaftStore.Raft.Membership;
using RaftStore.Services.Members;

namespace RaftStore.Services.Tests.Members;

public sealed class MemberProblemsTests
{
    /// <summary>Two lines of a terminal, less what <c>kvctl member replace</c> says before it.</summary>
    private const int MaxCharacters = 124;

    // Defect: kvctl showed many of these on three or four lines.
    [Fact]
    public void Detail_EachRefusal_FitsTwoLinesOfATerminal()
    {
        Configuration members = InitialCluster.Create([("n1", "127.0.0.1:7500")]);
        foreach (AdminResult result in Enum.GetValues<AdminResult>())
        {
            if (MemberProblems.Of(new AdminOutcome(result, N1), members) is { } problem)
            {
                Assert.True(
                    problem.Detail.Length <= MaxCharacters,
                    $"{result} has {problem.Detail.Length} characters: {problem.Detail}"
                );
            }
        }
    }
}
