using System.Text.RegularExpressions;
using ArchUnitNET.Domain;
using ArchUnitNET.Domain.Dependencies;
using ArchUnitNET.Fluent.Slices;
using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.CSharp;
using RaftStore.Conventions.Tests.Scanning;

namespace RaftStore.Conventions.Tests;

/// <summary>
/// The layers of the compiled product. Constants leave no trace in an assembly, so these rules do not see their use.
/// </summary>
public sealed class ArchitectureTests
{
    /// <summary>
    /// Despite its namespace, the password hasher comes from Microsoft.Extensions.Identity.Core, which needs no ASP.NET
    /// Core.
    /// </summary>
    private const string AspNetCore = @"Microsoft\.AspNetCore\.(?!Identity\.I?Password(Hasher|VerificationResult))";

    private const string NodeHost = @"RaftStore\.Cluster\.Hosting\.NodeHost\b";

    /// <summary>The simulator is a program too.</summary>
    private static readonly string[] Programs = ["raftstore", "kvctl"];

    private static readonly Regex ProcessControl = new(
        @"System\.Environment::(Exit|FailFast|set_ExitCode)\(|PosixSignalRegistration::Create|::add_(CancelKeyPress|ProcessExit)|::UseConsoleLifetime"
    );

    private static readonly Lazy<Architecture> Product = new(() =>
        AssemblyLoader.Load(
            SourceProject.All.Select(project =>
                File.ReadAllBytes(Path.Combine(Repository.OutputOf(project.Name), project.AssemblyName + ".dll"))
            )
        )
    );

    public static TheoryData<string> Projects => [.. SourceProject.All.Select(project => project.Name)];

    [Theory]
    [MemberData(nameof(Projects))]
    public void Folders_OfAProject_FormNoCycle(string name)
    {
        SourceProject project = SourceProject.All.Single(project => project.Name == name);

        Assert.Contains(TypesOf(project.AssemblyName), type =>
            FolderOf(type, project.RootNamespace, depth: 1) is not null
        );
        Rule.AssertNone(Cycles(Product.Value, project.AssemblyName, project.RootNamespace));
    }

    [Theory]
    [InlineData("RaftStore.Cluster")]
    [InlineData("RaftStore.Services")]
    public void LayerBelowTheServer_AspNetCore_IsNotUsed(string assembly) =>
        Rule.AssertNone(Uses(TypesOf(assembly), AspNetCore));

    [Fact]
    public void ApisAndServices_NodeHost_IsNotUsed()
    {
        IType[] api = [.. TypesOf("RaftStore.Server").Where(type => type.FullName.StartsWith("RaftStore.Server.Api."))];

        Assert.NotEmpty(api);
        Assert.NotEmpty(Uses(TypesOf("RaftStore.Server"), NodeHost));
        Rule.AssertNone(Uses([.. api, .. TypesOf("RaftStore.Services")], NodeHost));
    }

    [Fact]
    public void Libraries_ExitAndSignals_AreLeftToThePrograms()
    {
        Assert.NotEmpty(ExitsAndSignals(TypesOf("raftstore")));
        Rule.AssertNone(
            ExitsAndSignals(
                SourceProject.All.Select(project => project.AssemblyName).Except(Programs).SelectMany(TypesOf)
            )
        );
    }

    [Theory]
    [InlineData("Sample.A", "Sample.B", true)]
    [InlineData("Sample", "Sample.B", true)]
    [InlineData("Sample.A.Inner", "Sample.B", true)]
    [InlineData("Sample.Api.Http", "Sample.Api.Etcd", true)]
    [InlineData("Sample.A", "Sample.A.Inner", true)]
    [InlineData("Sample.Api.Http", "Sample.Api.Http.Keys", true)]
    [InlineData("Sample.A", "Sample.A", false)]
    public void Cycles_TwoTypesThatUseEachOther_AreFoundAcrossFolders(string first, string second, bool isCycle)
    {
        Architecture sample = Compile(
            $"namespace {first} {{ class X {{ {second}.Y y; }} }} namespace {second} {{ class Y {{ {first}.X x; }} }}"
        );

        Assert.Equal(isCycle, Cycles(sample, "Sample", "Sample").Any());
    }

    [Theory]
    [InlineData("void M(Target target) { }")]
    [InlineData("Task<Target[]> Property => null;")]
    [InlineData("void M() => Target.Call();")]
    [InlineData("Action M() => () => Target.Call();")]
    [InlineData("async Task M() { await Task.Yield(); Target.Call(); }")]
    [InlineData("Func<Task> M(int i) => async () => { await Task.FromResult(i); Target.Call(); };")]
    [InlineData("Task M() { return Local(); async Task Local() { await Task.Yield(); Target.Call(); } }")]
    [InlineData("async IAsyncEnumerable<int> M() { await Task.Yield(); Target.Call(); yield return 1; }")]
    public void Uses_InAnyKindOfMember_AreFound(string member)
    {
        Architecture sample = Compile(
            $"namespace Microsoft.AspNetCore.Http {{ class Target {{ public static void Call() {{ }} }} }} "
                + $"namespace Sample {{ using Microsoft.AspNetCore.Http; class User {{ {member} }} }}"
        );

        Assert.NotEmpty(Uses(sample.Types.Where(type => type.Namespace.FullName == "Sample"), AspNetCore));
    }

    [Theory]
    [InlineData("async Task M() { await Task.Yield(); Environment.Exit(1); }", true)]
    [InlineData("object M() => PosixSignalRegistration.Create(PosixSignal.SIGTERM, _ => { });", true)]
    [InlineData("void M() => Console.CancelKeyPress += (_, _) => { };", true)]
    [InlineData("[LibraryImport(\"libc\", EntryPoint = \"_exit\")] static void Stop(int code) { }", true)]
    [InlineData("int M() => Environment.ProcessId;", false)]
    public void ExitsAndSignals_Sample_AreFound(string member, bool isFound) =>
        Assert.Equal(
            isFound,
            ExitsAndSignals(Compile($"namespace Sample {{ class User {{ {member} }} }}").Types).Any()
        );

    private static IType[] TypesOf(string assembly)
    {
        IType[] types = [.. Product.Value.Types.Where(type => type.Assembly.Name == assembly)];
        Assert.NotEmpty(types);
        return types;
    }

    /// <summary>
    /// The folder of a type, at most this many levels deep. The root of a project counts as a folder. Null for
    /// generated code.
    /// </summary>
    private static string? FolderOf(IType type, string rootNamespace, int depth)
    {
        Match match = Regex.Match(
            type.Namespace.FullName,
            $@"^{Regex.Escape(rootNamespace)}(\.\w+){{0,{depth}}}(?=\.|$)"
        );
        return match.Success ? match.Value
            : type.FullName.Split('+')[0] == "Program" ? rootNamespace
            : null;
    }

    /// <summary>Checks every depth: a cycle between two folders may run through different subfolders.</summary>
    private static IEnumerable<string> Cycles(Architecture architecture, string assembly, string rootNamespace) =>
        new[] { 1, 2, int.MaxValue }.SelectMany(depth => Cycles(architecture, assembly, rootNamespace, depth));

    private static IEnumerable<string> Cycles(
        Architecture architecture,
        string assembly,
        string rootNamespace,
        int depth
    )
    {
        SliceRuleCreator folders = new();
        folders.SetSliceAssignment(
            new SliceAssignment(
                type =>
                    type.Assembly.Name == assembly && FolderOf(type, rootNamespace, depth) is { } folder
                        ? SliceIdentifier.Of(folder)
                        : SliceIdentifier.Ignore(),
                $"of {assembly}"
            )
        );
        return new GivenSlices(folders)
            .Should()
            .BeFreeOfCycles()
            .Evaluate(architecture)
            .Where(result => !result.Passed)
            .Select(result => result.Description);
    }

    /// <summary>The dependencies on types whose full name begins with a match of <paramref name="pattern"/>.</summary>
    private static IEnumerable<string> Uses(IEnumerable<IType> types, string pattern) =>
        types
            .SelectMany(type => type.Dependencies)
            .Where(dependency => Regex.IsMatch(dependency.Target.FullName, "^" + pattern))
            .Select(dependency => $"{dependency.Origin.FullName} -> {dependency.Target.FullName}")
            .Distinct();

    private static IEnumerable<string> ExitsAndSignals(IEnumerable<IType> types) =>
        types.SelectMany(type =>
            Enumerable.Concat(
                from call in type.Dependencies.OfType<MethodCallDependency>()
                where ProcessControl.IsMatch(call.TargetMember.FullName)
                select $"{type.FullName} -> {call.TargetMember.FullName}",
                from argument in type
                    .Members.SelectMany(member => member.AttributeInstances)
                    .SelectMany(attribute => attribute.AttributeArguments)
                where
                    argument
                        is AttributeNamedArgument
                        {
                            Name: "EntryPoint",
                            Value: "exit" or "_exit" or "abort" or "signal" or "sigaction"
                        }
                select $"{type.FullName} -> {argument.Value}"
            )
        );

    private static Architecture Compile(string source)
    {
        const string Usings =
            "using System; using System.Collections.Generic; using System.Runtime.InteropServices; using System.Threading.Tasks;";
        string[] libraries =
        [
            "System.Private.CoreLib",
            "System.Runtime",
            "System.Runtime.InteropServices",
            "System.Console",
        ];
        CSharpCompilation compilation = CSharpCompilation.Create(
            "Sample",
            [CSharpSyntaxTree.ParseText(Usings + source)],
            libraries.Select(name => MetadataReference.CreateFromFile(System.Reflection.Assembly.Load(name).Location)),
            new CSharpCompilationOptions(
                OutputKind.DynamicallyLinkedLibrary,
                optimizationLevel: OptimizationLevel.Release
            )
        );
        using MemoryStream image = new();
        Assert.DoesNotContain(compilation.Emit(image).Diagnostics, diagnostic =>
            diagnostic.Severity == DiagnosticSeverity.Error
        );
        return AssemblyLoader.Load(image.ToArray());
    }
}
