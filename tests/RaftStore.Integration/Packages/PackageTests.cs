using System.IO.Compression;
using System.Text.RegularExpressions;
using System.Xml.Linq;

namespace RaftStore.Integration.Packages;

/// <summary>The NuGet packages, as a user gets them.</summary>
public sealed class PackageTests
{
    /// <summary>The packages for applications.</summary>
    private static readonly string[] Libraries =
    [
        "RaftStore.Client",
        "RaftStore.Configuration",
        "RaftStore.DataProtection",
        "RaftStore.DistributedLock",
        "RaftStore.Orleans",
    ];

    public static TheoryData<string> Shipped =>
        [
            .. Repository
                .Files(".csproj")
                .Where(path => Repository.Read(path).Contains("<ShipAsPackage>"))
                .Select(path => Path.GetFileNameWithoutExtension(path)),
        ];

    [Theory]
    [MemberData(nameof(Shipped))]
    public void Package_Contents_AreComplete(string id)
    {
        string path = Path.Combine(Workspace.Feed, $"{id}.{Workspace.Version}");
        using ZipArchive package = ZipFile.OpenRead(path + ".nupkg"),
            symbols = ZipFile.OpenRead(path + ".snupkg");
        XElement[] metadata = [.. XDocument.Load(package.GetEntry(id + ".nuspec")!.Open()).Descendants()];
        IEnumerable<XElement> Named(string name) => metadata.Where(element => element.Name.LocalName == name);

        Assert.Equal("The RaftStore authors", Named("authors").Single().Value);
        Assert.Equal("Apache-2.0", Named("license").Single().Value);
        Assert.Contains("raftstore", Named("tags").Single().Value);
        Assert.EndsWith(".", Named("description").Single().Value);
        Assert.NotEqual(0, package.GetEntry(Named("readme").Single().Value)!.Length);
        Assert.NotNull(package.GetEntry($"lib/net11.0/{id}.dll"));
        Assert.NotNull(package.GetEntry($"lib/net11.0/{id}.xml"));
        Assert.NotNull(symbols.GetEntry($"lib/net11.0/{id}.pdb"));

        Assert.All(
            Named("dependency")
                .Select(element => (string)element.Attribute("id")!)
                .Where(name => name.StartsWith("raftstore", StringComparison.OrdinalIgnoreCase)),
            name =>
                Assert.True(
                    File.Exists(Path.Combine(Workspace.Feed, $"{name}.{Workspace.Version}.nupkg")),
                    $"{name} was not packed."
                )
        );
    }

    /// <summary>The program starts its own cluster, from the package RaftStore.Testing.</summary>
    [Fact]
    public async Task Consumer_OfEveryLibrary_BuildsWithoutWarningsAndRuns()
    {
        using Workspace workspace = new();
        workspace.WriteConsumer(Repository.Read(Workspace.ConsumerPath), [.. Libraries, "RaftStore.Testing"]);
        await workspace.DotnetAsync("build", "Consumer", "--output", "out", "-warnaserror");

        Assert.Contains("Everything works on .NET 11.", await workspace.DotnetAsync("out/Consumer.dll"));
    }

    [Fact]
    public async Task Sample_InTheCheckout_PassesItsTest() =>
        AssertPassed(
            await Programs.RunAsync(
                ServerProgram.DotnetPath,
                "test",
                Path.Combine(Repository.Root, "samples", "Sample.Tests"),
                "-nodeReuse:false"
            )
        );

    [Fact]
    public async Task Sample_FromThePackages_PassesItsTestAndPublishesAParameter()
    {
        using Workspace workspace = new();
        foreach (string path in Repository.Files("").Where(path => path.StartsWith("samples/")))
        {
            workspace.Write(
                path,
                Regex.Replace(
                    Repository.Read(path),
                    """<ProjectReference Include="\.\./\.\./src/([\w.]+)/.*/>""",
                    match => Workspace.Reference(match.Groups[1].Value)
                )
            );
        }

        AssertPassed(await workspace.DotnetAsync("test", "samples/Sample.Tests"));

        string manifest = workspace.PathOf("manifest.json");
        string built = workspace.PathOf("samples/Sample.AppHost/bin");
        string appHost = Directory.GetFiles(built, "Sample.AppHost.dll", SearchOption.AllDirectories).Single();

        // "dotnet run" would go through Aspire's command line, which refuses to publish.
        await workspace.DotnetAsync(appHost, "--publisher", "manifest", "--output-path", manifest);
        string published = await File.ReadAllTextAsync(manifest);
        Assert.Contains("{store-connection-string.value}", published);
        Assert.DoesNotContain("store-n1", published);
    }

    [Fact]
    public async Task Tool_Installed_RunsALocalClusterAndKillsItsNodes()
    {
        using Workspace workspace = new();
        await workspace.DotnetAsync(
            "tool",
            "install",
            "RaftStore.Kvctl",
            "--tool-path=tools",
            $"--source={Workspace.Feed}"
        );
        int port = Ports.NextBase();
        string[] kvctl =
        [
            .. new[] { "env", "-C", workspace.PathOf(""), "-u", "RAFTSTORE" },
            .. new[] { $"BASE_PORT={port}", $"KVCTL_ENDPOINTS=127.0.0.1:{port + 1}", "tools/kvctl" },
        ];
        try
        {
            await Programs.RunAsync([.. kvctl, "cluster", "up"]);

            await Programs.RunAsync([.. kvctl, "check", "--chaos", "kill", "--duration", "15s"]);

            Assert.Matches(@"kill n\d", await File.ReadAllTextAsync(workspace.PathOf("check-report.html")));
        }
        finally
        {
            await Programs.RunAsync([.. kvctl, "cluster", "wipe"]);
        }
    }

    [Fact]
    public async Task DotnetRun_InTheCheckout_RunsALocalCluster()
    {
        using TempDirectory data = new();
        string[] kvctl =
        [
            .. new[] { "env", "-C", Repository.Root, "-u", "RAFTSTORE" },
            .. new[] { $"BASE_PORT={Ports.NextBase()}", $"DATA_DIR={data.PathOf("cluster")}" },
            .. new[] { ServerProgram.DotnetPath, "run", "--project", "src/kvctl", "--" },
        ];
        try
        {
            string hints = await Programs.RunAsync([.. kvctl, "cluster", "up"]);

            Assert.Contains("dotnet run --project src/kvctl -- put greeting hello", hints);
        }
        finally
        {
            await Programs.RunAsync([.. kvctl, "cluster", "wipe"]);
        }
    }

    /// <summary>The guide's configuration, with the test's folders in place of its sources.</summary>
    [Fact]
    public async Task SourceMapping_AStrangerHasTheSameNameAndVersion_TakesTheTeamsPackage()
    {
        using Workspace workspace = new();
        workspace.Write("Stranger/RaftStore.Client.csproj", ProjectWith(""));
        await workspace.DotnetAsync("pack", "Stranger", $"-p:Version={Workspace.Version}", "--output", "public");
        workspace.Write("App/App.csproj", ProjectWith(Workspace.Reference("RaftStore.Client")));
        string guide = Repository.Read("deploy/nuget.config");
        workspace.Write(
            "nuget.config",
            Regex.Replace(guide, """(?<=key="(nuget.org|raftstore)" value=")[^"]*""", source =>
                source.Groups[1].Value == "raftstore" ? Workspace.Feed : workspace.PathOf("public")
            )
        );

        await workspace.DotnetAsync("restore", "App");

        string package = $"raftstore.client/{Workspace.Version}/raftstore.client.{Workspace.Version}.nupkg";
        Assert.Equal(
            await File.ReadAllBytesAsync(Path.Combine(Workspace.Feed, $"RaftStore.Client.{Workspace.Version}.nupkg")),
            await File.ReadAllBytesAsync(workspace.PathOf($".cache/{package}"))
        );

        // Without the team's feed, the restore fails rather than take the stranger's package.
        Directory.Delete(workspace.PathOf(".cache/raftstore.client"), recursive: true);
        Directory.CreateDirectory(workspace.PathOf("empty"));
        workspace.Write(
            "nuget.config",
            (await File.ReadAllTextAsync(workspace.PathOf("nuget.config"))).Replace(Workspace.Feed, "empty")
        );
        Exception refusal = await Assert.ThrowsAnyAsync<Exception>(() => workspace.DotnetAsync("restore", "App"));
        Assert.Contains("NU1101", refusal.Message);

        static string ProjectWith(string reference) =>
            $"""
                <Project Sdk="Microsoft.NET.Sdk">
                  <PropertyGroup><TargetFramework>net11.0</TargetFramework><NuGetAudit>false</NuGetAudit></PropertyGroup>
                  <ItemGroup>{reference}</ItemGroup>
                </Project>
                """;
    }

    /// <summary>They cannot run here, so this only shows that all their packages exist for that system.</summary>
    [Fact]
    public async Task Programs_ForMacOS_AreBuilt()
    {
        // A build for one system would change the checkout's obj folders.
        using TempDirectory copy = new();
        await Programs.RunAsync(
            "sh",
            "-c",
            """cd "$0" && tar -c --exclude=bin --exclude=obj src Directory.* global.json | tar -x -C "$1" """,
            Repository.Root,
            copy.FullName
        );
        foreach (string program in new[] { "raftstore", "kvctl" })
        {
            string[] options = ["--runtime", "osx-arm64", "--self-contained", "--output", copy.PathOf("out")];
            await Programs.RunAsync([ServerProgram.DotnetPath, "publish", copy.PathOf("src", program), .. options]);

            // The magic number of a 64-bit Mach-O file, and the number of the ARM64 architecture.
            Assert.Equal(
                "CFFAEDFE0C000001",
                Convert.ToHexString((await File.ReadAllBytesAsync(copy.PathOf("out", program)))[..8])
            );
        }
    }

    private static void AssertPassed(string output) => Assert.Matches(@"Failed: +0, Passed: +[1-9]", output);
}
