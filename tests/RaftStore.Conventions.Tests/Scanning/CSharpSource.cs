using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.CSharp;
using Microsoft.CodeAnalysis.CSharp.Syntax;

namespace RaftStore.Conventions.Tests.Scanning;

/// <summary>Queries on the syntax tree of a C# file. Lines count from 1.</summary>
internal static class CSharpSource
{
    /// <summary>
    /// The source with spaces in place of comments and literals. Every other character keeps its position.
    /// </summary>
    public static string CodeOf(string source)
    {
        char[] code = [.. source.Select(character => character == '\n' ? '\n' : ' ')];
        foreach (SyntaxToken token in Parse(source).DescendantTokens())
        {
            if (token.Parent is not (LiteralExpressionSyntax or InterpolatedStringTextSyntax) || token.IsKeyword())
            {
                token.Text.CopyTo(code.AsSpan(token.SpanStart));
            }
        }

        return new string(code);
    }

    /// <summary>The methods and properties, each with the number of its statements. Blocks do not count.</summary>
    public static IEnumerable<(int Line, int StatementCount)> Members(string source) =>
        from member in Parse(source).DescendantNodes(node => node is not BlockSyntax)
        where member is BaseMethodDeclarationSyntax or BasePropertyDeclarationSyntax
        select (LineOf(member), member.DescendantNodes().Count(node => node is StatementSyntax and not BlockSyntax));

    /// <summary>The names of the classes that are neither sealed, static nor abstract.</summary>
    public static IEnumerable<string> UnsealedClasses(string source) =>
        from type in Parse(source).DescendantNodes().OfType<ClassDeclarationSyntax>()
        where !type.Modifiers.Any(modifier => modifier.Text is "sealed" or "static" or "abstract")
        select type.Identifier.Text;

    /// <summary>The expressions that squeeze several steps into one, each with what to write instead.</summary>
    public static IEnumerable<(int Line, string Advice)> DenseExpressions(string source) =>
        from node in Parse(source).DescendantNodes()
        let advice = AdviceFor(node)
        where advice is not null
        select (LineOf(node), advice);

    private static string? AdviceFor(SyntaxNode node) =>
        node switch
        {
            AssignmentExpressionSyntax
            {
                Left: TupleExpressionSyntax or DeclarationExpressionSyntax,
                Right: TupleExpressionSyntax
                    or ConditionalExpressionSyntax { WhenTrue: TupleExpressionSyntax, WhenFalse: TupleExpressionSyntax }
            } => "assign one value in each line",
            // An initializer has no statements, and its two sides name members of different objects.
            AssignmentExpressionSyntax { Parent: InitializerExpressionSyntax } => null,
            AssignmentExpressionSyntax { Left: var target, Right: ConditionalExpressionSyntax choice }
                when SyntaxFactory.AreEquivalent(target, choice.WhenTrue)
                    || SyntaxFactory.AreEquivalent(target, choice.WhenFalse) => "assign the new value under an if",
            ConditionalExpressionSyntax { Parent: ConditionalExpressionSyntax } => "decide with if, not with a chain",
            _ => null,
        };

    private static SyntaxNode Parse(string source) => CSharpSyntaxTree.ParseText(source).GetRoot();

    private static int LineOf(SyntaxNode node) => node.GetLocation().GetLineSpan().StartLinePosition.Line + 1;
}
