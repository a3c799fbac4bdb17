using System.Text.RegularExpressions;
using RaftStore.Conventions.Tests.Scanning;

namespace RaftStore.Conventions.Tests;

/// <summary>Words that must not occur in the checkout. They are split here, so that this file passes too.</summary>
public sealed class WordTests
{
    private const string Supervisor = "src/RaftStore.Node/Supervision/Supervisor.cs";

    private static readonly string[] TextEndings =
    [
        ".cs",
        ".md",
        ".sh",
        ".proto",
        ".csproj",
        ".props",
        ".json",
        ".yml",
        ".txt",
    ];

    /// <summary>Reminders and unfinished bodies.</summary>
    private static readonly Regex Unfinished = new(
        @"\b(TO" + "DO|FIX" + "ME|HA" + "CK|XX" + "X|NotImpl" + @"ementedException)\b"
    );

    /// <summary>Paths that exist on only one machine.</summary>
    private static readonly Regex MachinePath = new(
        @"(?<![\w.])/(wo" + @"rk|ro" + @"ot|ho" + @"me)/\w|\.\./sha" + "red/"
    );

    /// <summary>They report success after a failed fsync; only the log's own fdatasync can be trusted.</summary>
    private static readonly Regex SwallowsSyncErrors = new(
        @"\bFlush\s*\(\s*(flushToDisk\s*:\s*)?true\s*\)|\bFlushToDisk\b"
    );

    /// <summary>A sleeping test relies on luck; it must wait for a condition.</summary>
    private static readonly Regex Sleeps = new(@"\bThread\s*\.\s*Sleep\b|\bTask\s*\.\s*Delay\s*\(");

    /// <summary>The time of day, which anybody can change: no decision may depend on it.</summary>
    private static readonly Regex WallClock = new(@"\bDateTime(Offset)?\b");

    private static readonly Regex RealClock = new(
        @"\b(Stopwatch|TickCount(64)?|SystemMs|DateTime(Offset)?\.(Utc)?Now|Thread\.Sleep)\b"
    );

    /// <summary>
    /// The analyzers report a task that nobody awaits, unless it is discarded. A cancellation runs all its callbacks in
    /// any case.
    /// </summary>
    private static readonly Regex DiscardsTask = new(@"\b_ = (?!await\b)[^;]*((?<!\.Cancel)Async|ContinueWith)\b");

    /// <summary>Code that would make TLS accept any certificate.</summary>
    private static readonly Regex SkipsCertificates = new(
        @"\b(\w*Certificate(Custom)?ValidationCallback|DangerousAcceptAny\w*)\b"
    );

    private static readonly Regex Region = new(@"^\s*#region\b", RegexOptions.Multiline);

    [Theory]
    [InlineData("src/RaftStore.Raft/")]
    [InlineData("src/RaftStore.Storage/")]
    [InlineData("src/RaftStore.Kv/")]
    [InlineData("src/RaftStore.Node/")]
    public void DeterministicProjects_WallClock_IsNeverUsed(string directory)
    {
        string[] files = [.. Repository.Files(".cs").Where(path => path.StartsWith(directory))];

        // The supervisor's clock only passes it on.
        Assert.NotEmpty(files);
        Rule.AssertNone(Find(files.Except([Supervisor]), WallClock, codeOnly: true));
    }

    // The analyzer has one list for a whole project, and the rest of this one needs the real clock. The simulator
    // itself notices a real timer or thread.
    [Theory]
    [InlineData("Bootstrap/")]
    [InlineData("Limits/")]
    [InlineData("Hosting/AddressPublisher")]
    [InlineData("Hosting/OlderCopyGuard")]
    [InlineData("Hosting/LocalNode")]
    [InlineData("Transport/DuplicateGuard")]
    [InlineData("Transport/PeerDirectory")]
    public void SimulatedPartsOfCluster_RealClock_IsNeverUsed(string prefix)
    {
        string[] files = [.. Repository.Files(".cs").Where(path => path.StartsWith($"src/RaftStore.Cluster/{prefix}"))];

        Assert.NotEmpty(files);
        Rule.AssertNone(Find(files, RealClock, codeOnly: true));
    }

    [Theory]
    [InlineData("RaftStore.Storage")]
    [InlineData("RaftStore.Kv")]
    [InlineData("RaftStore.Node")]
    [InlineData("RaftStore.Cluster")]
    [InlineData("RaftStore.Backup")]
    [InlineData("RaftStore.Services")]
    [InlineData("RaftStore.Server")]
    [InlineData("raftstore")]
    public void ServerProjects_WorkWithoutAnOwner_IsBanned(string project)
    {
        IEnumerable<string> files = Repository.Files(".cs").Where(path => path.StartsWith($"src/{project}/"));

        Assert.Contains("BannedSymbols.Supervised.txt", Repository.Read($"src/{project}/{project}.csproj"));
        Rule.AssertNone(Find(files.Except([Supervisor]), DiscardsTask, codeOnly: true));
    }

    [Fact]
    public void EveryFile_UnfinishedWork_IsAbsent() =>
        Rule.AssertNone(Find(Repository.Files(TextEndings), Unfinished, codeOnly: false));

    [Fact]
    public void EveryFile_MachinePaths_AreAbsent() =>
        Rule.AssertNone(Find(Repository.Files(TextEndings), MachinePath, codeOnly: false));

    [Fact]
    public void Source_CallsHidingSyncErrors_AreAbsent() =>
        Rule.AssertNone(
            Find(
                Repository
                    .Files(".cs")
                    .Where(path => path.StartsWith("src/"))
                    .Except(["src/RaftStore.Storage/Files/PortableFileSystem.cs"]),
                SwallowsSyncErrors,
                codeOnly: true
            )
        );

    // ClientTls needs the callback to learn a client's CA, TrustAnchors to trust an intermediate one, and
    // RevocationFile to refuse more. ClientTlsTests and PeerTlsTests show that they refuse foreign, forged, expired and
    // missing certificates.
    [Fact]
    public void Source_SkippedCertificateChecks_AreAbsent() =>
        Rule.AssertNone(
            Find(
                Repository
                    .Files(".cs")
                    .Where(path => path.StartsWith("src/"))
                    .Except([
                        "src/RaftStore.Server/Connections/ClientTls.cs",
                        "src/RaftStore.Contracts/Tls/TrustAnchors.cs",
                        "src/RaftStore.Cluster/Tls/RevocationFile.cs",
                    ]),
                SkipsCertificates,
                codeOnly: true
            )
        );

    // The simulator's clients wait in virtual time.
    [Fact]
    public void Tests_Sleeping_IsAbsent() =>
        Rule.AssertNone(
            Find(
                Repository
                    .Files(".cs")
                    .Where(path => path.StartsWith("tests/"))
                    .Except(["tests/RaftStore.Simulation/Tenants/ClientContext.cs"]),
                Sleeps,
                codeOnly: true
            )
        );

    [Fact]
    public void EveryFile_Regions_AreAbsent() =>
        Rule.AssertNone(Find(Repository.Files(".cs"), Region, codeOnly: false));

    [Fact]
    public void Source_Classes_AreSealed() =>
        Rule.AssertNone(
            Repository
                .Files(".cs")
                .Where(path => path.StartsWith("src/"))
                .SelectMany(path =>
                    CSharpSource.UnsealedClasses(Repository.Read(path)).Select(name => $"{path}: {name}")
                )
        );

    [Theory]
    [InlineData("// TO" + "DO later", true)]
    [InlineData("throw new NotImpl" + "ementedException();", true)]
    [InlineData("method, mastodon, to do, HACKSAW", false)]
    public void Unfinished_Sample_IsFound(string text, bool isUnfinished) =>
        Assert.Equal(isUnfinished, Unfinished.IsMatch(text));

    [Theory]
    [InlineData("see /wo" + "rk/main", true)]
    [InlineData("in ../sha" + "red/x.md", true)]
    [InlineData("the /ho" + "me/me/x file", true)]
    [InlineData("GET /wo" + "rk and some/wo" + "rk/here", false)]
    public void MachinePath_Sample_IsFound(string text, bool isMachinePath) =>
        Assert.Equal(isMachinePath, MachinePath.IsMatch(text));

    [Theory]
    [InlineData("stream.Flush(true);", true)]
    [InlineData("stream.Flush(flushToDisk: true);", true)]
    [InlineData("RandomAccess.FlushToDisk(handle);", true)]
    [InlineData("stream.Flush(); // not Flush(true)", false)]
    public void HidesSyncErrors_Sample_IsFound(string code, bool swallows) =>
        Assert.Equal(swallows, SwallowsSyncErrors.IsMatch(CSharpSource.CodeOf(code)));

    [Theory]
    [InlineData(
        "handler.ServerCertificateCustomValidationCallback = HttpClientHandler.DangerousAcceptAnyServerCertificateValidator;",
        true
    )]
    [InlineData("options.RemoteCertificateValidationCallback = (_, _, _, _) => true;", true)]
    [InlineData("options.CertificateRevocationCheckMode = X509RevocationMode.Online;", false)]
    public void SkipsCertificates_Sample_IsFound(string code, bool skips) =>
        Assert.Equal(skips, SkipsCertificates.IsMatch(CSharpSource.CodeOf(code)));

    [Theory]
    [InlineData("Thread.Sleep(1);", true)]
    [InlineData("await Task.Delay(10);", true)]
    [InlineData("// Task.Delay(10) in a comment", false)]
    [InlineData("Log(\"Thread.Sleep(1)\");", false)]
    [InlineData("Log($\"Thread.Sleep({1})\");", false)]
    public void Sleeps_Sample_IsFound(string code, bool sleeps) =>
        Assert.Equal(sleeps, Sleeps.IsMatch(CSharpSource.CodeOf(code)));

    [Theory]
    [InlineData("public class Thing", true)]
    [InlineData("    internal partial class Thing", true)]
    [InlineData("public sealed class Thing", false)]
    [InlineData("public static class Thing", false)]
    [InlineData("public abstract class Thing", false)]
    public void UnsealedClasses_Sample_AreFound(string head, bool isUnsealed) =>
        Assert.Equal(isUnsealed, CSharpSource.UnsealedClasses(head + ";").Any());

    private static IEnumerable<string> Find(IEnumerable<string> paths, Regex words, bool codeOnly)
    {
        foreach (string path in paths)
        {
            string text = Repository.Read(path);

            // Parsing is slow, and most files have none of the words even in their comments.
            if (codeOnly && words.IsMatch(text))
            {
                text = CSharpSource.CodeOf(text);
            }

            foreach (Match match in words.Matches(text))
            {
                yield return $"{path}:{text.AsSpan(0, match.Index).Count('\n') + 1}: {match.Value.Trim()}";
            }
        }
    }
}
