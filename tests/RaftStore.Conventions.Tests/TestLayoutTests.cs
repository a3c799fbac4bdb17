using System.Text.RegularExpressions;

namespace RaftStore.Conventions.Tests;

/// <summary>The tests of a project are in a folder and a namespace of its name.</summary>
public sealed class TestLayoutTests
{
    /// <summary>The one folder whose tests belong to no single project.</summary>
    private const string EndToEnd = "EndToEnd";

    [Theory]
    [InlineData("tests/RaftStore.Core.Tests/")]
    [InlineData("tests/RaftStore.Server.Tests/")]
    [InlineData("tests/RaftStore.Packages.Tests/")]
    public void Tests_FolderAndNamespace_MirrorAProject(string assembly)
    {
        HashSet<string> projects = [.. Repository.Files(".csproj").Select(RootNamespaceOf), $"RaftStore.{EndToEnd}"];
        string[] files = [.. Repository.Files("Tests.cs").Where(path => path.StartsWith(assembly))];
        Assert.NotEmpty(files);

        Assert.All(files, path =>
        {
            string[] folders = path[assembly.Length..].Split('/')[..^1];
            string project = $"RaftStore.{folders[0]}";
            string expected = string.Join('.', [project, "Tests", .. folders[1..]]);
            Assert.Contains(project, projects);
            Assert.Contains($"namespace {expected};", Repository.Read(path));
        });
    }

    private static string RootNamespaceOf(string project)
    {
        Match declared = Regex.Match(Repository.Read(project), "<RootNamespace>(.*)</RootNamespace>");
        return declared.Success ? declared.Groups[1].Value : Path.GetFileNameWithoutExtension(project);
    }
}
