using System.Reflection.Metadata;
using System.Reflection.PortableExecutable;
using System.Text.RegularExpressions;

namespace RaftStore.Conventions.Tests;

/// <summary>
/// The strict build's analyzers find code that breaks native AOT, unless their warning is silenced or the code is in a
/// library. These tests close both gaps. Before you add to one of their lists, use the feature in the programs that
/// <c>scripts/native.sh</c> builds.
/// </summary>
public sealed class NativeAotTests
{
    /// <summary>
    /// A warning's number, a way to silence a group of warnings, or an attribute that silences those of a whole method.
    /// </summary>
    private static readonly Regex Silences = new(
        @"\bIL[23]\d{3}\b|#pragma warning disable(?=\s*(//|$))|category-(AOT|Trimming|SingleFile)|\bRequires(UnreferencedCode|DynamicCode|AssemblyFiles)"
            + @"|<(IsAotCompatible|IsTrimmable|Enable(Aot|Trim|SingleFile)Analyzer|Suppress(Aot|Trim)AnalysisWarnings)[^<]*",
        RegexOptions.Multiline
    );

    private static readonly string[] KnownSilences =
    [
        // The three analyzers are off only in CI's build. The suite Analyzers and the native build run them.
        "src/Directory.Build.props: <IsAotCompatible>true, IL2104, IL3053, "
            + "<EnableAotAnalyzer>false, <EnableTrimAnalyzer>false, <EnableSingleFileAnalyzer>false",
        "src/RaftStore.Client/Serialization/Getter.cs: RequiresUnreferencedCode",
        "src/RaftStore.Client/Serialization/RaftStoreJsonSerializer.cs: IL2026, IL3050",
        "src/RaftStore.Client/Serialization/RoundTripContracts.cs: IL2026, IL2075",
        "src/RaftStore.Client/Serialization/StoredMember.cs: RequiresUnreferencedCode",
        "src/RaftStore.Configuration/OptionsValidator.cs: IL3050, IL2055",
        "src/RaftStore.Etcd/EtcdModel.cs: IL2091",
        "src/RaftStore.Node/Codec/ProtobufMessages.cs: IL2091",
        "src/RaftStore.Orleans/RoundTripResolver.cs: IL2026, IL2072, IL2075",
    ];

    /// <summary>These work in the native programs, although their authors do not promise it.</summary>
    private static readonly string[] KnownUnmarkedLibraries =
    [
        "AWSSDK.Extensions.Numerics",
        "BCrypt-Net-Next",
        "DiffPlex",
        "DnsClient",
        "DotNetEnv",
        "Grpc.Core.Api",
        "K4os.Compression.LZ4",
        "Superpower",
        "YamlDotNet",
        "protobuf-net.Core",
    ];

    [Fact]
    public void Warnings_Silenced_AreOnlyTheKnownOnes()
    {
        IEnumerable<string> found =
            from path in Repository.Files(
                ".cs",
                ".csproj",
                ".props",
                ".targets",
                ".rsp",
                ".editorconfig",
                ".globalconfig"
            )
            where path.StartsWith("src/") || !path.Contains('/')
            let matches = Silences.Matches(Repository.Read(path))
            where matches.Count > 0
            select $"{path}: {string.Join(", ", matches.Select(match => match.Value))}";

        Assert.Equal(string.Join('\n', KnownSilences), string.Join('\n', found));
    }

    /// <summary>
    /// The native build would not warn either: <c>src/Directory.Build.props</c> silences its one warning per library.
    /// </summary>
    [Fact]
    public void Libraries_NotMarkedAsTrimmable_AreOnlyTheKnownOnes()
    {
        string[] files =
        [
            .. Directory.GetFiles(Repository.OutputOf("raftstore"), "*.dll"),
            .. Directory.GetFiles(Repository.OutputOf("kvctl"), "*.dll"),
        ];

        IEnumerable<string> unmarked = files
            .Where(path => !IsMarkedAsTrimmable(path))
            .Select(path => Path.GetFileNameWithoutExtension(path));

        Assert.Equal(KnownUnmarkedLibraries, unmarked.Distinct().Order(StringComparer.Ordinal));
    }

    /// <summary>
    /// Looks for <c>[assembly: AssemblyMetadata("IsTrimmable", "True")]</c>, in which each string follows its length.
    /// </summary>
    private static bool IsMarkedAsTrimmable(string path)
    {
        using PEReader image = new(File.OpenRead(path));
        MetadataReader metadata = image.GetMetadataReader();
        return metadata
            .GetAssemblyDefinition()
            .GetCustomAttributes()
            .Select(attribute => metadata.GetBlobBytes(metadata.GetCustomAttribute(attribute).Value))
            .Any(arguments => arguments.AsSpan().IndexOf("\u000BIsTrimmable\u0004True"u8) >= 0);
    }
}
