using System.IO.Compression;
using System.Security.Cryptography;
using System.Text.RegularExpressions;
using System.Xml.Linq;
using RaftStore.Testing;

namespace RaftStore.Integration.Packages;

/// <summary>The NuGet packages, as a user gets them.</summary>
public sealed class PackageTests
{
    /// <summary>The packages for applications. They also run on .NET 8.</summary>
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
        foreach (string framework in Libraries.Contains(id) ? ["net8.0", "net10.0"] : new[] { "net10.0" })
        {
            Assert.NotNull(package.GetEntry($"lib/{framework}/{id}.dll"));
            Assert.NotNull(package.GetEntry($"lib/{framework}/{id}.xml"));
            Assert.NotNull(symbols.GetEntry($"lib/{framework}/{id}.pdb"));
        }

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
        Assert.All([path + ".nupkg", path + ".snupkg"], file =>
            Assert.Contains(
                $"{Convert.ToHexStringLower(SHA256.HashData(File.ReadAllBytes(file)))}  nuget/{Path.GetFileName(file)}",
                File.ReadLines(Path.Combine(Workspace.Feed, "..", "SHA256SUMS"))
            )
        );
    }

    /// <summary>The program brings its own runtime from NuGet, so .NET 8 need not be installed.</summary>
    [Fact]
    public async Task Consumer_OnDotnet8_BuildsWithoutWarningsAndRuns()
    {
        using Workspace workspace = new();
        WriteConsumer(workspace, "net8.0", Libraries);
        await workspace.DotnetAsync(
            "build",
            "Consumer",
            "--use-current-runtime",
            "--self-contained",
            "--output",
            "out",
            "-warnaserror"
        );
        await using RaftStoreTestCluster cluster = await RaftStoreTestCluster.StartAsync();

        string output = await Programs.RunAsync(workspace.PathOf("out/Consumer"), cluster.ConnectionString);

        Assert.Contains("Everything works on .NET 8.", output);
    }

    /// <summary>Here the program starts its own cluster, from the package RaftStore.Testing.</summary>
    [Fact]
    public async Task Consumer_OnDotnet10_BuildsWithoutWarningsAndRuns()
    {
        using Workspace workspace = new();
        WriteConsumer(workspace, "net10.0", [.. Libraries, "RaftStore.Testing"]);
        await workspace.DotnetAsync("build", "Consumer", "--output", "out", "-warnaserror");

        Assert.Contains("Everything works on .NET 10.", await workspace.DotnetAsync("out/Consumer.dll"));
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
        await workspace.DotnetAsync(
            "run",
            "--no-build",
            "--project",
            "samples/Sample.AppHost",
            "--",
            "--publisher",
            "manifest",
            "--output-path",
            manifest
        );
        string published = await File.ReadAllTextAsync(manifest);
        Assert.Contains("{store-connection-string.value}", published);
        Assert.DoesNotContain("store-n1", published);
    }

    private static void AssertPassed(string output) => Assert.Matches(@"Failed: +0, Passed: +[1-9]", output);

    private static void WriteConsumer(Workspace workspace, string framework, string[] packages)
    {
        workspace.Write(
            "Consumer/Program.cs",
            Repository.Read("tests/RaftStore.Integration/Packages/Consumer/Program.cs")
        );
        workspace.Write(
            "Consumer/Consumer.csproj",
            $"""
            <Project Sdk="Microsoft.NET.Sdk.Web">
              <PropertyGroup>
                <TargetFramework>{framework}</TargetFramework>
                <Nullable>enable</Nullable>
                <ImplicitUsings>enable</ImplicitUsings>
                <IsAotCompatible>true</IsAotCompatible>
                <!-- A feed may lack the lowest versions that Orleans accepts. -->
                <NoWarn>NU1603</NoWarn>
                <JsonSerializerIsReflectionEnabledByDefault>false</JsonSerializerIsReflectionEnabledByDefault>
              </PropertyGroup>
              <ItemGroup>{string.Concat(packages.Select(Workspace.Reference))}</ItemGroup>
            </Project>
            """
        );
    }
}
