using RaftStore.House.Tests.Scanning;

namespace RaftStore.House.Tests;

/// <summary>Lines and methods stay short enough to read at a glance.</summary>
public sealed class SizeTests
{
    private const int MaxMemberLines = 70;
    private const int MaxLineCharacters = 160;
    private const int TerminalWidth = 80;

    [Fact]
    public void Lines_Length_IsWithinLimit()
    {
        Rule.AssertNone(
            Repository.Files(".cs")
            .SelectMany(path => LongLines(Repository.Read(path)).Select(line => $"{path}:{line}: above {MaxLineCharacters} characters")));
    }

    [Fact]
    public void UnsafeCode_OfTheStateMachine_IsInOneFile()
    {
        IEnumerable<string> files = Repository.Files(".cs").Where(path => path.StartsWith("src/RaftStore.Kv/", StringComparison.Ordinal));

        Assert.Equal(["src/RaftStore.Kv/Memory/NativeSegment.cs"], files.Where(path => Repository.Read(path).Contains(" unsafe ", StringComparison.Ordinal)));
    }

    // --help prints the comment at the top of a script.
    [Fact]
    public void HelpOfScripts_Lines_FitATerminal()
    {
        Rule.AssertNone(Repository.Files(".sh").SelectMany(path => Repository.Read(path).Split('\n').Skip(1)
            .TakeWhile(line => line.StartsWith('#'))
            .Where(line => line.Length > TerminalWidth + "# ".Length)
            .Select(line => $"{path}: above {TerminalWidth} characters: {line}")));
    }

    [Fact]
    public void Members_Length_IsWithinLimit()
    {
        Rule.AssertNone(Repository.Files(".cs").SelectMany(path => Members.Of(Repository.Read(path))
            .Where(member => member.LineCount > MaxMemberLines)
            .Select(member => $"{path}:{member.FirstLine}: {member.LineCount} lines, above {MaxMemberLines}: {member.Head}")));
    }

    [Fact]
    public void Members_Sample_AreFoundWithLines()
    {
        const string Sample = """"
            namespace Sample;

            [Serializable]
            public sealed class Thing<T> where T : class
            {
                private static readonly string[] Table =
                [
                    "{", "}",
                ];

                private readonly Dictionary<string, int> _map = new() { ["}"] = 1 };

                public int Size { get; private set; } = 3;

                public Thing(int size = 5)
                    : base(size)
                {
                    Size = size; // } not the end
                }

                public int Twice => Size switch
                {
                    1 => 2,
                    _ => Size * 2,
                };

                /* { */
                [Obsolete("}")]
                public TResult Map<TResult>(Func<int, TResult> map) where TResult : class
                {
                    char brace = '{';
                    string text = $"{{ {(Size > 1 ? "}" : "{")} }}" + @"""{" + """ " } """;
                    return map(Size) ?? Other(() => { return default!; });
                }

                private enum Kind { A, B }

                private readonly record struct Pair(int Left, int Right);

                private struct Inner
                {
                    public int Value { get; set; }

                    public static Inner operator ==(Inner left, Inner right)
                    {
                        return left;
                    }
                }
            }
            """";

        string[] found = [.. Members.Of(Sample).Select(member => $"{member.FirstLine}+{member.LineCount} {member.Head}")];

        Assert.Contains("13+1 public int Size", found);
        Assert.Contains("15+5 public Thing(int size = 5) : base(size)", found);
        Assert.Contains("21+5 public int Twice", found);
        Assert.Contains(found,
            member => member.StartsWith("29+6 ", StringComparison.Ordinal) && member.Contains("TResult Map<TResult>", StringComparison.Ordinal));
        Assert.Contains(found,
            member => member.EndsWith("operator ==(Inner left, Inner right)", StringComparison.Ordinal) && member.Contains("+4 ", StringComparison.Ordinal));
        Assert.DoesNotContain(found, member => member.Contains("Table", StringComparison.Ordinal) || member.Contains("_map", StringComparison.Ordinal));
    }

    [Fact]
    public void Members_OneAboveLimit_IsMeasuredCorrectly()
    {
        string body = string.Concat(Enumerable.Repeat("        Call(\"}\");\n", MaxMemberLines));
        string sample = $"class C\n{{\n    void M()\n    {{\n{body}    }}\n}}\n";

        Assert.Equal(MaxMemberLines + 3, Assert.Single(Members.Of(sample)).LineCount);
    }

    /// <summary>The numbers of the lines that are too long. Raw strings are exempt: they are pages or server answers.</summary>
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
