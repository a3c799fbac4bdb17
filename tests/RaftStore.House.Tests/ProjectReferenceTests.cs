using RaftStore.House.Tests.Scanning;

namespace RaftStore.House.Tests;

/// <summary>Which project may refer to which. A dependency that is not listed here needs a decision, not just an edit.</summary>
public sealed class ProjectReferenceTests
{
    private static readonly Dictionary<string, string[]> Allowed = new(StringComparer.Ordinal)
    {
        ["RaftStore.Raft"] = [],
        ["RaftStore.Storage"] = ["RaftStore.Raft"],
        ["RaftStore.Kv"] = [],
        ["RaftStore.Node"] = ["RaftStore.Kv", "RaftStore.Raft", "RaftStore.Storage"],
        ["RaftStore.Cluster"] = ["RaftStore.Contracts", "RaftStore.Node"],
        ["RaftStore.Services"] = ["RaftStore.Cluster"],
        ["RaftStore.Server"] = ["RaftStore.Etcd", "RaftStore.Services"],
        ["raftstore"] = ["RaftStore.Server"],
        ["RaftStore.Contracts"] = [],
        ["RaftStore.Client"] = ["RaftStore.Contracts"],
        ["RaftStore.Etcd"] = [],
        ["RaftStore.Verification"] = [],
        ["RaftStore.Simulation"] = ["RaftStore.Node", "RaftStore.Verification"],
        ["kvctl"] = ["RaftStore.Client", "RaftStore.Cluster", "RaftStore.Etcd", "RaftStore.Simulation", "RaftStore.Verification"],
    };

    [Fact]
    public void SourceProjects_References_AreAllowed() => Rule.AssertNone(SourceProject.All.SelectMany(Violations));

    [Fact]
    public void Allowed_ListsEverySourceProject()
        => Assert.Equal(Allowed.Keys.Order(StringComparer.Ordinal), SourceProject.All.Select(project => project.Name).Order(StringComparer.Ordinal));

    [Fact]
    public void Solution_EveryProject_IsIncluded()
    {
        string solution = Repository.Read("RaftStore.sln").Replace('\\', '/');

        Assert.All(Repository.Files(".csproj"), path => Assert.Contains($"\"{path}\"", solution, StringComparison.Ordinal));
    }

    [Fact]
    public void Violations_ReferenceNotAllowed_IsNamed()
    {
        const string Project = """<Project><ItemGroup><ProjectReference Include="..\RaftStore.Node\RaftStore.Node.csproj" /></ItemGroup></Project>""";

        Assert.Equal(["RaftStore.Kv -> RaftStore.Node"], Violations(new SourceProject("RaftStore.Kv", Project)));
        Assert.Empty(Violations(new SourceProject("RaftStore.Cluster", Project)));
    }

    private static IEnumerable<string> Violations(SourceProject project)
        => project.References.Except(Allowed.GetValueOrDefault(project.Name, [])).Select(reference => $"{project.Name} -> {reference}");
}
