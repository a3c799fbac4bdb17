using System.Reflection;
using System.Text.RegularExpressions;
using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.CSharp;
using Microsoft.CodeAnalysis.CSharp.Syntax;

namespace RaftStore.Conventions.Tests.Docs;

/// <summary>
/// Compiles the C# blocks of a Markdown document, as parts of a web project. A block has top-level statements and
/// types. It can use the <c>using</c> lines of earlier blocks, the types of all blocks, and the variables
/// <c>builder</c>, <c>store</c> and <c>ct</c>.
/// </summary>
internal static partial class Snippets
{
    /// <summary>
    /// The implicit usings of a web project, of Orleans and of an AppHost, and the projects that an AppHost refers to.
    /// </summary>
    private const string Prelude = """
        global using System; global using System.Collections.Generic; global using System.IO; global using System.Linq; global using System.Net.Http;
        global using System.Net.Http.Json; global using System.Threading; global using System.Threading.Tasks;
        global using Microsoft.AspNetCore.Builder; global using Microsoft.AspNetCore.Hosting; global using Microsoft.AspNetCore.Http;
        global using Microsoft.AspNetCore.Routing; global using Microsoft.Extensions.Configuration; global using Microsoft.Extensions.DependencyInjection;
        global using Microsoft.Extensions.Hosting; global using Microsoft.Extensions.Logging;
        global using Aspire.Hosting; global using Orleans; global using Orleans.Hosting; global using Orleans.Runtime;
        global using static Given;

        static class Given
        {
            public static WebApplicationBuilder builder => null!;
            public static RaftStore.Client.IRaftStoreClient store => null!;
            public static CancellationToken ct => default;
        }
        """;

    private static readonly MetadataReference[] References =
    [
        .. ((string)AppContext.GetData("TRUSTED_PLATFORM_ASSEMBLIES")!)
            .Split(Path.PathSeparator)
            .Select(path => MetadataReference.CreateFromFile(path)),
    ];

    private static readonly IIncrementalGenerator JsonGenerator = (IIncrementalGenerator)
        Activator.CreateInstance(
            Assembly
                .LoadFrom(Path.Combine(AppContext.BaseDirectory, "System.Text.Json.SourceGeneration.dll"))
                .GetType("System.Text.Json.SourceGeneration.JsonSourceGenerator", throwOnError: true)!
        )!;

    public static bool AreIn(string markdown) => Block().IsMatch(markdown);

    /// <summary>The errors and warnings of a document's blocks, with their lines in the document.</summary>
    public static string[] Check(string path, string markdown)
    {
        HashSet<string> usings = [];
        List<SyntaxTree> trees = [];
        foreach (Group code in Block().Matches(markdown).Select(match => match.Groups["code"]))
        {
            int firstLine = markdown.AsSpan(0, code.Index).Count('\n') + 1;
            CompilationUnitSyntax unit = SyntaxFactory.ParseCompilationUnit(code.Value);
            string Place(IEnumerable<SyntaxNode> nodes) =>
                string.Concat(
                    nodes.Select(node =>
                        $"\n#line {firstLine + node.GetLocation().GetLineSpan().StartLinePosition.Line} \"{path}\"\n{node}\n"
                    )
                );

            usings.UnionWith(unit.Usings.Select(directive => directive.ToString()));
            trees.Add(
                unit.ContainsDiagnostics
                    ? CSharpSyntaxTree.ParseText($"#line {firstLine} \"{path}\"\n{code.Value}")
                    : CSharpSyntaxTree.ParseText(
                        $"{string.Concat(usings)}\nstatic class Block{firstLine} {{ static async Task RunAsync(string[] args) {{ await Task.Yield(); "
                            + $"{Place(unit.Members.OfType<GlobalStatementSyntax>())} }} "
                            + $"}}{Place(unit.Members.Where(member => member is not GlobalStatementSyntax))}"
                    )
            );
        }

        return Compile(trees, OutputKind.DynamicallyLinkedLibrary);
    }

    /// <summary>The errors and warnings of a program's files.</summary>
    public static string[] CheckProgram(IEnumerable<string> paths) =>
        Compile(
            paths.Select(path => CSharpSyntaxTree.ParseText(Repository.Read(path), path: path)),
            OutputKind.ConsoleApplication
        );

    private static string[] Compile(IEnumerable<SyntaxTree> trees, OutputKind kind)
    {
        CSharpCompilation compilation = CSharpCompilation.Create(
            "Snippets",
            [CSharpSyntaxTree.ParseText(Prelude), .. trees],
            References,
            new(kind, nullableContextOptions: NullableContextOptions.Enable)
        );
        CSharpGeneratorDriver
            .Create(JsonGenerator)
            .RunGeneratorsAndUpdateCompilation(compilation, out Compilation complete, out var ofGenerator);

        // CS1701 and CS1702 say that a library was built for an earlier .NET. The SDK hides them too.
        return
        [
            .. ofGenerator
                .Concat(complete.GetDiagnostics())
                .Where(diagnostic =>
                    diagnostic is { Severity: >= DiagnosticSeverity.Warning, Id: not ("CS1701" or "CS1702") }
                )
                .Select(diagnostic => diagnostic.ToString()),
        ];
    }

    [GeneratedRegex(@"^ *```(csharp|cs|c#)\n(?<code>.*?)^ *```", RegexOptions.Multiline | RegexOptions.Singleline)]
    private static partial Regex Block();
}
