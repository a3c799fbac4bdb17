using System.Reflection.Metadata;
using System.Reflection.PortableExecutable;
using System.Text;

namespace RaftStore.Mutants.Tests;

/// <summary>The shipped build has no mutants: neither the switch nor the name of its variable.</summary>
public sealed class ShippedBuildTests
{
    // Taken from the folder of this test: bin/CONFIGURATION/net10.0.
    private static readonly string Configuration = Path.GetFileName(Path.GetDirectoryName(AppContext.BaseDirectory.TrimEnd('/')))!;

    private static readonly string[] Programs = ["raftstore", "kvctl", "RaftStore.Simulation"];

    public static TheoryData<string> Libraries => [.. Paths];

    private static IEnumerable<string> Paths => Programs
        .SelectMany(program => Directory.GetFiles(OutputOf(program, Configuration), "*.dll"))
        .Where(IsOurs)
        .Select(path => Path.GetRelativePath(Repository.Root, path));

    [Fact]
    public void Libraries_Checked_AreAllShippedOnes()
    {
        string[] names = [.. Paths.Select(path => Path.GetFileNameWithoutExtension(path)).Distinct()];

        string[] expected = ["RaftStore.Raft", "RaftStore.Storage", "RaftStore.Kv", "RaftStore.Node", "RaftStore.Client", "RaftStore.Verification",
            "RaftStore.Cluster", "RaftStore.Services", "RaftStore.Server", "raftstore", "kvctl"];
        Assert.Empty(expected.Except(names));
    }

    [Theory]
    [MemberData(nameof(Libraries))]
    public void Library_ShippedBuild_HasNoMutant(string path)
    {
        string whole = Path.Combine(Repository.Root, path);

        Assert.False(HasSwitch(whole), $"{path} has a type called Mutant");
        Assert.False(NamesVariable(whole), $"{path} names {Weaver.Variable}");
    }

    [Fact]
    public void Library_WithMutant_IsFound()
    {
        // The weaver's own library has that name in it.
        Assert.True(NamesVariable(Path.Combine(AppContext.BaseDirectory, "RaftStore.Mutants.dll")));
        Assert.True(HasType(Path.Combine(AppContext.BaseDirectory, "RaftStore.Mutants.dll"), nameof(Weaver)));
    }

    /// <summary>True if the library has the switch.</summary>
    internal static bool HasSwitch(string path) => HasType(path, "Mutant");

    /// <summary>True if the file has the name of the variable anywhere, in UTF-8 or UTF-16.</summary>
    internal static bool NamesVariable(string path)
    {
        byte[] bytes = File.ReadAllBytes(path);
        return bytes.AsSpan().IndexOf(Encoding.UTF8.GetBytes(Weaver.Variable)) >= 0 || bytes.AsSpan().IndexOf(Encoding.Unicode.GetBytes(Weaver.Variable)) >= 0;
    }

    /// <summary>The output folder of a project.</summary>
    internal static string OutputOf(string project, string configuration) => Path.Combine(Repository.Root, "src", project, "bin", configuration, "net10.0");

    private static bool HasType(string path, string name)
    {
        using PEReader image = new(File.OpenRead(path));
        MetadataReader metadata = image.GetMetadataReader();
        return metadata.TypeDefinitions.Any(type => metadata.GetString(metadata.GetTypeDefinition(type).Name) == name);
    }

    private static bool IsOurs(string path) => Path.GetFileName(path) is { } name
        && (name.StartsWith("RaftStore.", StringComparison.Ordinal) || name is "raftstore.dll" or "kvctl.dll");
}
