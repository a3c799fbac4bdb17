using System.Text.RegularExpressions;
using RaftStore.Conventions.Tests.Scanning;

namespace RaftStore.Conventions.Tests;

/// <summary>Everything that the documents refer to exists.</summary>
public sealed class DocumentTests
{
    private static readonly Regex TestName = new("`(?<name>[A-Z][A-Za-z0-9]*(_[A-Za-z0-9]+)+)`");

    [Fact]
    public void Documents_EveryLink_Resolves() =>
        Rule.AssertNone(Repository.Files(".md").SelectMany(path => BrokenLinks(path, Repository.Read(path))));

    [Fact]
    public void Documents_EveryNamedPath_Exists()
    {
        Rule.AssertNone(
            Repository
                .Files(".md")
                .SelectMany(path =>
                    Markdown
                        .CodePaths(Repository.Read(path))
                        .Where(named => !Repository.Exists(named))
                        .Select(named => $"{path}: {named}")
                )
        );
    }

    [Fact]
    public void EveryFile_NamedDocuments_Exist()
    {
        HashSet<string> documents = [.. Repository.Files(".md").Select(path => Path.GetFileName(path)!)];

        Rule.AssertNone(
            Repository
                .Files(".cs", ".sh", ".md", ".csproj", ".props", ".proto")
                .Where(path => !path.StartsWith("tests/RaftStore.Conventions.Tests/"))
                .SelectMany(path =>
                    Markdown
                        .DocumentNames(Repository.Read(path))
                        .Where(name => !documents.Contains(name))
                        .Select(name => $"{path}: {name}")
                )
        );
    }

    [Fact]
    public void Site_EveryPage_IsInTheSidebarOrAmongTheDecisions()
    {
        (string sidebar, string decisions) = (
            Repository.Read("docs/site/toc.yml"),
            Repository.Read("docs/adr/README.md")
        );

        Rule.AssertNone(
            Repository
                .Files(".md")
                .Where(path =>
                    path.StartsWith("docs/")
                    && !sidebar.Contains($"href: ../{path["docs/".Length..]}")
                    && !(path.StartsWith("docs/adr/") && decisions.Contains($"({Path.GetFileName(path)})"))
                )
        );
    }

    [Fact]
    public void Index_EveryPage_IsListed()
    {
        string index = Repository.Read("docs/index.md");
        HashSet<string> listed = [.. Markdown.Links(index[index.IndexOf("## All pages")..]), "index.md"];

        Rule.AssertNone(
            PagesIn("docs/").Concat(PagesIn("docs/reference/")).Where(path => !listed.Contains(path["docs/".Length..]))
        );
    }

    [Fact]
    public void Guides_AreNamedAfterTheirTitles()
    {
        string[] guides = [.. PagesIn("docs/").Except(["docs/index.md"])];

        Assert.NotEmpty(guides);
        Assert.All(guides, path =>
        {
            string title = Repository.Read(path).Split('\n')[0].Replace(" .NET", " dotnet");
            Assert.Equal(Markdown.Anchors(title).Single(), Path.GetFileNameWithoutExtension(path), ignoreCase: true);
        });
    }

    [Fact]
    public void Verification_EveryNamedTest_Exists()
    {
        string tests = string.Concat(
            Repository.Files(".cs").Where(path => path.StartsWith("tests/")).Select(Repository.Read)
        );
        string[] named =
        [
            .. TestName
                .Matches(Repository.Read("tests/VERIFICATION.md"))
                .Select(match => match.Groups["name"].Value)
                .Distinct(),
        ];

        Assert.True(named.Length > 30, $"only {named.Length} tests are named");
        Rule.AssertNone(named.Where(name => !tests.Contains($" {name}(")));
    }

    [Fact]
    public void DocumentNames_Sample_AreFound() =>
        Assert.Equal(["FORMAT.md", "x-y.md"], Markdown.DocumentNames("// see FORMAT.md, and docs/x-y.md"));

    [Theory]
    [InlineData("README.md")]
    [InlineData("CHANGELOG.md")]
    [InlineData("CONTRIBUTING.md")]
    [InlineData("SECURITY.md")]
    [InlineData("LICENSE")]
    [InlineData("docs/ARCHITECTURE.md")]
    [InlineData("docs/http-api.md")]
    [InlineData("docs/operations.md")]
    [InlineData("src/RaftStore.Raft/README.md")]
    [InlineData("src/RaftStore.Storage/FORMAT.md")]
    public void Documents_ForNewcomers_Exist(string path) => Assert.True(Repository.Exists(path), path);

    [Fact]
    public void Links_Sample_FoundOnlyOutsideCode()
    {
        const string Sample = "See [a](docs/a.md), [b](b.md#part \"title\") and `[c](c.md)`.\n```\n[d](d.md)\n```\n";

        Assert.Equal(["docs/a.md", "b.md#part"], Markdown.Links(Sample));
    }

    [Fact]
    public void CodePaths_Sample_ExcludePatternsAndCommands()
    {
        const string Sample = "`src/A/B.cs`, `tests/*.Tests`, `scripts/cluster.sh up`, `docs/x.md` and src/plain.cs";

        Assert.Equal(["src/A/B.cs", "docs/x.md"], Markdown.CodePaths(Sample));
    }

    [Fact]
    public void Anchors_Sample_MatchCodeHosts() =>
        Assert.Contains("the-two-paths-a-put", Markdown.Anchors("# Title\n\n## The two paths: a `PUT`\n"));

    [Fact]
    public void BrokenLinks_Sample_AreNamed()
    {
        string[] broken =
        [
            .. BrokenLinks(
                "docs/x.md",
                "[a](../global.json) [b](nothing.md) [c](https://example.org/x) [d](#there) [e](#gone)\n# There\n"
            ),
        ];

        Assert.Equal(["docs/x.md: nothing.md", "docs/x.md: #gone"], broken);
    }

    private static IEnumerable<string> PagesIn(string folder) =>
        Repository.Files(".md").Where(path => path == folder + Path.GetFileName(path));

    private static IEnumerable<string> BrokenLinks(string path, string text)
    {
        foreach (string link in Markdown.Links(text))
        {
            if (Uri.TryCreate(link, UriKind.Absolute, out Uri? uri) && uri.Scheme is "http" or "https" or "mailto")
            {
                continue;
            }

            string[] parts = link.Split('#', 2);
            string target =
                parts[0].Length == 0
                    ? path
                    : Path.Combine(Path.GetDirectoryName(path)!, Uri.UnescapeDataString(parts[0]));
            bool isWhole = parts.Length == 1;
            if (parts[0].Length > 0 && !Repository.Exists(target))
            {
                yield return $"{path}: {link}";
            }
            else if (
                !isWhole && !Markdown.Anchors(parts[0].Length == 0 ? text : Repository.Read(target)).Contains(parts[1])
            )
            {
                yield return $"{path}: {link}";
            }
        }
    }
}
