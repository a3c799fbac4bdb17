using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.CSharp;
using Microsoft.CodeAnalysis.CSharp.Syntax;

namespace RaftStore.House.Tests.Scanning;

/// <summary>Queries on the syntax tree of a C# file. Lines count from 1.</summary>
internal static class CSharpSource
{
    /// <summary>The source with spaces in place of comments and literals. Every other character keeps its position.</summary>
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

    /// <summary>The methods, properties and top-level statements. Fields and attributes do not count, because a table of data may have any length.</summary>
    public static IEnumerable<(int FirstLine, int LineCount)> Members(string source) =>
        from member in Parse(source).DescendantNodes().OfType<MemberDeclarationSyntax>()
        where member is BaseMethodDeclarationSyntax or BasePropertyDeclarationSyntax or GlobalStatementSyntax
        let first = LineOf(member.AttributeLists is [.., var attributes] ? attributes.GetLastToken().GetNextToken() : member.GetFirstToken())
        select (first, LineOf(member.GetLastToken()) - first + 1);

    /// <summary>The names of the classes that are neither sealed, static nor abstract.</summary>
    public static IEnumerable<string> UnsealedClasses(string source) =>
        from type in Parse(source).DescendantNodes().OfType<ClassDeclarationSyntax>()
        where !type.Modifiers.Any(modifier => modifier.Text is "sealed" or "static" or "abstract")
        select type.Identifier.Text;

    private static SyntaxNode Parse(string source) => CSharpSyntaxTree.ParseText(source).GetRoot();

    private static int LineOf(SyntaxToken token) => token.GetLocation().GetLineSpan().StartLinePosition.Line + 1;
}
