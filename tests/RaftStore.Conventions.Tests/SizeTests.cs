using RaftStore.Conventions.Tests.Scanning;

namespace RaftStore.Conventions.Tests;

/// <summary>Lines and methods stay short enough to read at a glance.</summary>
public sealed class SizeTests
{
    private const int MaxStatements = 50;
    private const int Columns = 120;
    private const int MaxLineCharacters = 160;
    private const int TerminalWidth = 80;

    [Fact]
    public void Lines_Length_IsWithinLimit()
    {
        Rule.AssertNone(
            Repository
                .Files(".cs", ".js", ".css")
                .Where(path => !path.Contains("/vendor/"))
                .SelectMany(path =>
                    LongLines(Repository.Read(path))
                        .Select(line => $"{path}:{line}: above {MaxLineCharacters} characters")
                )
        );
    }

    [Fact]
    public void UnsafeCode_OfTheStateMachine_IsInOneFile()
    {
        IEnumerable<string> files = Repository.Files(".cs").Where(path => path.StartsWith("src/RaftStore.Kv/"));

        Assert.Equal(
            ["src/RaftStore.Kv/Memory/NativeSegment.cs"],
            files.Where(path => Repository.Read(path).Contains(" unsafe "))
        );
    }

    // --help prints the comment at the top of a script.
    [Fact]
    public void HelpOfScripts_Lines_FitATerminal()
    {
        Rule.AssertNone(
            Repository
                .Files(".sh")
                .SelectMany(path =>
                    Repository
                        .Read(path)
                        .Split('\n')
                        .Skip(1)
                        .TakeWhile(line => line.StartsWith('#'))
                        .Where(line => line.Length > TerminalWidth + "# ".Length)
                        .Select(line => $"{path}: above {TerminalWidth} characters: {line}")
                )
        );
    }

    // The formatter wraps code, but neither comments nor strings.
    [Fact]
    public void Lines_OfTheProduct_FitTheFormattersWidth()
    {
        IEnumerable<string> files = Repository.Files(".cs").Where(path => path.StartsWith("src/"));
        string[] lines = [.. files.SelectMany(path => Repository.Read(path).Split('\n'))];
        string[] tooWide = [.. lines.Where(line => line.Length > Columns)];

        Rule.AssertNone(tooWide.Where(line => line.TrimStart().StartsWith("//")).Select(line => $"wrap: {line}"));
        Assert.InRange(tooWide.Length, 0, lines.Length / 100);
    }

    [Fact]
    public void Members_Length_IsWithinLimit() =>
        Rule.AssertNone(
            from path in Repository.Files(".cs")
            from member in CSharpSource.Members(Repository.Read(path))
            where member.StatementCount > MaxStatements
            select $"{path}:{member.Line}: {member.StatementCount} statements, above {MaxStatements}"
        );

    [Fact]
    public void Members_Sample_AreMeasuredInStatements()
    {
        const string Sample = """
            class Thing
            {
                static readonly string[] Table = ["{", "}"];

                int Size { get; } = 3;

                void Method()
                {
                    if (Size > 0)
                    {
                        Call(
                            "};"
                        );
                    }
                }
            }
            """;

        Assert.Equal([(5, 0), (7, 2)], CSharpSource.Members(Sample));
    }

    /// <summary>
    /// The numbers of the lines that are too long. Raw strings are exempt: they are pages or server responses.
    /// </summary>
    private static IEnumerable<int> LongLines(string text)
    {
        string[] lines = text.Split('\n');
        bool isRaw = false;
        for (int i = 0; i < lines.Length; i++)
        {
            int quotes = lines[i].AsSpan().Count("\"\"\"");
            if (lines[i].Length > MaxLineCharacters && !isRaw && quotes == 0)
            {
                yield return i + 1;
            }

            isRaw ^= quotes % 2 == 1;
        }
    }
}
