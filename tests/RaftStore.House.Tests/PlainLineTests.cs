using RaftStore.House.Tests.Scanning;

namespace RaftStore.House.Tests;

/// <summary>
/// A line does one step, and a decision is an <c>if</c>. Older code has denser lines, which are rewritten as their
/// files change. So their numbers may only fall.
/// </summary>
public sealed class PlainLineTests
{
    /// <summary>
    /// How far a number may fall before its limit must follow. Otherwise new dense lines could take the place of old
    /// ones.
    /// </summary>
    private const int MaxSlack = 10;

    [Fact]
    public void TupleAssignments_InTheProduct_DoNotGrow() => AssertAtMost(227, CSharpSource.CountTupleAssignments);

    [Fact]
    public void ChainsOfConditionals_InTheProduct_DoNotGrow() => AssertAtMost(112, CSharpSource.CountConditionalChains);

    [Fact]
    public void HiddenIfs_InTheProduct_DoNotGrow() => AssertAtMost(84, CSharpSource.CountHiddenIfs);

    [Theory]
    [InlineData("(a, b) = (1, 2); var (c, d) = (3, 4); (int e, int f) = Pair();", 2, 0, 0)]
    [InlineData("int x = a ? 1 : b ? 2 : c ? 3 : 4; int y = a ? 1 : 2;", 0, 1, 0)]
    [InlineData("x = a ? 1 : x; y.Z = a ? y.Z : 1; x = a ? 1 : y;", 0, 0, 2)]
    public void DenseLines_Sample_AreCounted(string source, int tuples, int chains, int hiddenIfs)
    {
        Assert.Equal(tuples, CSharpSource.CountTupleAssignments(source));
        Assert.Equal(chains, CSharpSource.CountConditionalChains(source));
        Assert.Equal(hiddenIfs, CSharpSource.CountHiddenIfs(source));
    }

    private static void AssertAtMost(int limit, Func<string, int> countIn)
    {
        int count = Repository.Files(".cs").Where(path => path.StartsWith("src/")).Select(Repository.Read).Sum(countIn);

        Assert.True(
            count <= limit,
            $"There are {count} such lines, but the limit is {limit}. Write one step in each line, and decide with an if."
        );
        Assert.True(
            count >= limit - MaxSlack,
            $"There are only {count} such lines now. Lower the limit in this test from {limit} to {count}."
        );
    }
}
