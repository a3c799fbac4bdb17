using RaftStore.Conventions.Tests.Scanning;

namespace RaftStore.Conventions.Tests;

/// <summary>A line does one step, and a decision is an <c>if</c>.</summary>
public sealed class PlainLineTests
{
    [Fact]
    public void DenseExpressions_InTheProduct_AreAbsent() =>
        Rule.AssertNone(
            from path in Repository.Files(".cs")
            where path.StartsWith("src/")
            from dense in CSharpSource.DenseExpressions(Repository.Read(path))
            select $"{path}:{dense.Line}: {dense.Advice}"
        );

    [Theory]
    [InlineData("(a, b) = (1, 2);", true)]
    [InlineData("var (a, b) = (1, 2);", true)]
    [InlineData("(a, b) = c ? (1, 2) : (3, 4);", true)]
    [InlineData("(int a, int b) = Pair();", false)]
    [InlineData("int x = a ? 1 : b ? 2 : 3;", true)]
    [InlineData("int x = a ? 1 : 2;", false)]
    [InlineData("x = a ? 1 : x;", true)]
    [InlineData("y.Z = a ? y.Z : 1;", true)]
    [InlineData("x = a ? 1 : y;", false)]
    [InlineData("y = new() { X = a ? X : 1 };", false)]
    public void DenseExpressions_Sample_AreFound(string source, bool isDense) =>
        Assert.Equal(isDense, CSharpSource.DenseExpressions(source).Any());
}
