namespace RaftStore.Conventions.Tests.Docs;

/// <summary>All C# that users may copy compiles without a warning.</summary>
public sealed class SnippetTests
{
    /// <summary>The README, the documents, and the readme of each package.</summary>
    public static TheoryData<string> Documents =>
        [
            .. Repository
                .Files(".md")
                .Where(path => !path.StartsWith("src/") || IsOfAPackage(path))
                .Where(path => Snippets.AreIn(Repository.Read(path))),
        ];

    [Theory]
    [MemberData(nameof(Documents))]
    public void Document_Snippets_Compile(string path) => AssertNone(Snippets.Check(path, Repository.Read(path)));

    /// <summary>The AppHost is not in the solution, and the build allows warnings in the web application.</summary>
    [Theory]
    [InlineData("samples/Sample.AppHost/")]
    [InlineData("samples/Sample.Web/")]
    public void Sample_Sources_Compile(string folder) =>
        AssertNone(Snippets.CheckProgram(Repository.Files(".cs").Where(path => path.StartsWith(folder))));

    [Theory]
    [InlineData("await store.NoSuchMethodAsync();", "CS1061")]
    [InlineData("IRaftStoreClient withoutItsUsing = store;", "CS0246")]
    [InlineData("class Thing { public string Name = null; }", "CS8625")]
    [InlineData("int withoutASemicolon = 1", "CS1002")]
    public void Check_WrongSnippet_NamesItsLine(string code, string error) =>
        Assert.Contains(Snippets.Check("x", $"# Title\n```csharp\n// Right.\n{code}\n```\n"), line =>
            line.StartsWith("x(4,") && line.Contains(error)
        );

    private static bool IsOfAPackage(string path) =>
        Repository.Exists($"{Path.GetDirectoryName(path)}/PublicAPI.Shipped.txt");

    private static void AssertNone(string[] problems) => Assert.True(problems.Length == 0, string.Join('\n', problems));
}
