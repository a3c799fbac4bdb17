using RaftStore.Conventions.Tests.Scanning;

namespace RaftStore.Conventions.Tests;

/// <summary>
/// Which project may refer to which. A new reference needs a decision, and an arrow in the architecture's diagram.
/// </summary>
public sealed class ProjectReferenceTests
{
    [Fact]
    public void Diagram_Arrows_AreTheProjectReferences()
    {
        IEnumerable<string> drawn =
            from line in Repository.Read("docs/ARCHITECTURE.md").Split('\n')
            let ends = line.Split(" --> ", StringSplitOptions.TrimEntries)
            where ends.Length == 2
            from target in ends[1].Split(" & ")
            select $"{ends[0]} -> {target}";
        IEnumerable<string> actual =
            from project in SourceProject.All
            from reference in project.References
            select $"{project.Name} -> {reference}".Replace("RaftStore.", "");

        Assert.Equal(actual.Order(StringComparer.Ordinal), drawn.Order(StringComparer.Ordinal));
    }

    /// <summary>The sample need not be, because its AppHost downloads 300 MB of Aspire's programs.</summary>
    [Fact]
    public void Solution_EveryProject_IsIncluded()
    {
        string solution = Repository.Read("RaftStore.sln").Replace('\\', '/');

        Assert.All(Repository.Files(".csproj").Where(path => !path.StartsWith("samples/")), path =>
            Assert.Contains($"\"{path}\"", solution)
        );
    }
}
