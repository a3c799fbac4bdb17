using System.Reflection.Metadata;
using System.Reflection.PortableExecutable;
using System.Text;
using RaftStore.Mutants;

namespace RaftStore.Conventions.Tests.Mutants;

/// <summary>The shipped build has no mutants: neither the switch nor its name.</summary>
public sealed class ShippedBuildTests
{
    private static readonly string[] Programs = ["raftstore", "kvctl"];

    public static TheoryData<string> Libraries => [.. Paths];

    private static IEnumerable<string> Paths =>
        Programs
            .SelectMany(program => Directory.GetFiles(Repository.OutputOf(program), "*.dll"))
            .Where(IsOurs)
            .Select(path => Path.GetRelativePath(Repository.Root, path));

    [Fact]
    public void Libraries_Checked_AreAllShippedOnes()
    {
        string[] names = [.. Paths.Select(path => Path.GetFileNameWithoutExtension(path)).Distinct()];

        string[] expected =
        [
            "RaftStore.Raft",
            "RaftStore.Storage",
            "RaftStore.Kv",
            "RaftStore.Node",
            "RaftStore.Client",
            "RaftStore.Verification",
            "RaftStore.Cluster",
            "RaftStore.Services",
            "RaftStore.Server",
            "raftstore",
            "kvctl",
        ];
        Assert.Empty(expected.Except(names));
    }

    [Theory]
    [MemberData(nameof(Libraries))]
    public void Library_ShippedBuild_HasNoMutant(string path)
    {
        string whole = Path.Combine(Repository.Root, path);

        Assert.False(HasType(whole, "Mutant"), $"{path} has a type called Mutant");
        Assert.False(NamesSwitch(whole), $"{path} names {Weaver.SwitchName}");
    }

    [Fact]
    public void Library_WithMutant_IsFound()
    {
        // The weaver's own library has that name in it.
        Assert.True(NamesSwitch(Path.Combine(AppContext.BaseDirectory, "RaftStore.Mutants.dll")));
        Assert.True(HasType(Path.Combine(AppContext.BaseDirectory, "RaftStore.Mutants.dll"), nameof(Weaver)));
    }

    /// <summary>True if the file has the name of the switch anywhere, in UTF-8 or UTF-16.</summary>
    private static bool NamesSwitch(string path)
    {
        byte[] bytes = File.ReadAllBytes(path);
        return bytes.AsSpan().IndexOf(Encoding.UTF8.GetBytes(Weaver.SwitchName)) >= 0
            || bytes.AsSpan().IndexOf(Encoding.Unicode.GetBytes(Weaver.SwitchName)) >= 0;
    }

    private static bool HasType(string path, string name)
    {
        using PEReader image = new(File.OpenRead(path));
        MetadataReader metadata = image.GetMetadataReader();
        return metadata.TypeDefinitions.Any(type => metadata.GetString(metadata.GetTypeDefinition(type).Name) == name);
    }

    private static bool IsOurs(string path) =>
        Path.GetFileName(path) is { } name && (name.StartsWith("RaftStore.") || name is "raftstore.dll" or "kvctl.dll");
}
