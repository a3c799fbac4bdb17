namespace RaftStore.Integration.Packages;

/// <summary>A user's directory outside the checkout, which gets RaftStore from the packed files alone.</summary>
internal sealed class Workspace : IDisposable
{
    public const string ConsumerPath = "tests/RaftStore.Integration/Packages/Consumer/Program.cs";

    private readonly DirectoryInfo _root;

    /// <param name="feed">The directory of the packages; null for <see cref="Feed"/>.</param>
    public Workspace(string? feed = null)
    {
        feed ??= Feed;
        _root = Directory.CreateTempSubdirectory("raftstore-packages-");
        Write(
            "nuget.config",
            $"""<configuration><packageSources><add key="raftstore" value="{feed}" /></packageSources></configuration>"""
        );

        // NuGet would prefer an earlier package with the same version from its cache. So the workspace has its own,
        // which shares only other packages.
        string shared = Environment.GetEnvironmentVariable("NUGET_PACKAGES")
            ?? Path.Combine(Environment.GetFolderPath(Environment.SpecialFolder.UserProfile), ".nuget", "packages");
        _root.CreateSubdirectory(".cache");
        foreach (DirectoryInfo package in new DirectoryInfo(shared).EnumerateDirectories())
        {
            if (!package.Name.StartsWith("raftstore."))
            {
                Directory.CreateSymbolicLink(PathOf($".cache/{package.Name}"), package.FullName);
            }
        }
    }

    /// <summary>Where scripts/integration.sh has packed the libraries. Skips the test if it has not.</summary>
    public static string Feed
    {
        get
        {
            string feed = Path.Combine(Repository.Root, ".build", "packages", "nuget");
            Assert.SkipUnless(Directory.Exists(feed), "Run scripts/integration.sh Packages.");
            return feed;
        }
    }

    /// <summary>The version of all packages.</summary>
    public static string Version =>
        Path.GetFileNameWithoutExtension(Directory.GetFiles(Feed, "RaftStore.Client.*.nupkg").Single())[
            "RaftStore.Client.".Length..
        ];

    public static string Reference(string package) =>
        $"""<PackageReference Include="{package}" Version="{Version}" />""";

    public string PathOf(string path) => Path.Combine(_root.FullName, path);

    public void Write(string path, string text)
    {
        Directory.CreateDirectory(Path.GetDirectoryName(PathOf(path))!);
        File.WriteAllText(PathOf(path), text);
    }

    /// <summary>Writes the project Consumer, with a version of <see cref="ConsumerPath"/>.</summary>
    public void WriteConsumer(string program, string[] packages)
    {
        Write("Consumer/Program.cs", program);
        Write(
            "Consumer/Consumer.csproj",
            $"""
            <Project Sdk="Microsoft.NET.Sdk.Web">
              <PropertyGroup>
                <TargetFramework>net11.0</TargetFramework>
                <Nullable>enable</Nullable>
                <ImplicitUsings>enable</ImplicitUsings>
                <IsAotCompatible>true</IsAotCompatible>
                <!-- A feed may lack the lowest versions that Orleans accepts. -->
                <NoWarn>NU1603</NoWarn>
                <JsonSerializerIsReflectionEnabledByDefault>false</JsonSerializerIsReflectionEnabledByDefault>
              </PropertyGroup>
              <ItemGroup>{string.Concat(
                packages.Select(name => $"<PackageReference Include='{name}' Version='*-*' />")
            )}</ItemGroup>
            </Project>
            """
        );
    }

    /// <summary>Runs a dotnet command that must succeed, and returns its output.</summary>
    public Task<string> DotnetAsync(params string[] arguments) =>
        Programs.RunAsync([
            "env",
            "-C",
            _root.FullName,
            $"NUGET_PACKAGES={PathOf(".cache")}",
            "MSBUILDDISABLENODEREUSE=1",
            ServerProgram.DotnetPath,
            .. arguments,
        ]);

    public void Dispose() => _root.Delete(recursive: true);
}
