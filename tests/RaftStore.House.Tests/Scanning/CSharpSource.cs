using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.CSharp;
using Microsoft.CodeAnalysis.CSharp.Syntax;

namespace RaftStore.House.Tests.Scanning;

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

    /// <summary>
    /// The methods, properties and top-level statements. Fields and attributes do not count, because a table of data
    /// may have any length.
    /// </summary>
    public static IEnumerable<(int FirstLine, int LineCount)> Members(string source) =>
        from member in Parse(source).DescendantNodes().OfType<MemberDeclarationSyntax>()
        where member is BaseMethodDeclarationSyntax or BasePropertyDeclarationSyntax or GlobalStatementSyntax
        let first = LineOf(
            member.AttributeLists is [.., var attributes]
                ? attributes.GetLastToken().GetNextToken()
                : member.GetFirstToken()
        )
        select (first, LineOf(member.GetLastToken()) - first + 1);

    /// <summary>The names of the classes that are neither sealed, static nor abstract.</summary>
    public static IEnumerable<string> UnsealedClasses(string source) =>
        from type in Parse(source).DescendantNodes().OfType<ClassDeclarationSyntax>()
        where !type.Modifiers.Any(modifier => modifier.Text is "sealed" or "static" or "abstract")
        select type.Identifier.Text;

    /// <summary>
    /// Counts the assignments like <c>(a, b) = (1, 2)</c>. Taking apart what a method returns is not counted.
    /// </summary>
    public static int CountTupleAssignments(string source) =>
        Parse(source)
            .DescendantNodes()
            .OfType<AssignmentExpressionSyntax>()
            .Count(assignment =>
                assignment
                    is { Left: TupleExpressionSyntax or DeclarationExpressionSyntax, Right: TupleExpressionSyntax }
            );

    /// <summary>
    /// Counts the expressions like <c>a ? b : c ? d : e</c>. A chain counts once, however long it is.
    /// </summary>
    public static int CountConditionalChains(string source) =>
        Parse(source)
            .DescendantNodes()
            .OfType<ConditionalExpressionSyntax>()
            .Count(conditional =>
                conditional is { WhenFalse: ConditionalExpressionSyntax, Parent: not ConditionalExpressionSyntax }
            );

    /// <summary>Counts the assignments like <c>x = c ? y : x</c>, which hide an <c>if</c>.</summary>
    public static int CountHiddenIfs(string source) =>
        Parse(source)
            .DescendantNodes()
            .OfType<AssignmentExpressionSyntax>()
            .Count(assignment =>
                assignment.Right is ConditionalExpressionSyntax choice
                && (
                    SyntaxFactory.AreEquivalent(assignment.Left, choice.WhenTrue)
                    || SyntaxFactory.AreEquivalent(assignment.Left, choice.WhenFalse)
                )
            );

    private static SyntaxNode Parse(string source) => CSharpSyntaxTree.ParseText(source).GetRoot();

    private static int LineOf(SyntaxToken token) => token.GetLocation().GetLineSpan().StartLinePosition.Line + 1;
}
