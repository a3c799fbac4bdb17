using System.Text;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.Tests.Terminal;

public sealed class TablePrinterTests
{
    [Fact]
    public void Print_WideTerminal_ShowsEveryColumn() =>
        Assert.Equal(
            ["  name   lag   health", "  ────────────────────", "  n1     12    healthy"],
            Print(
                80,
                ["name", "lag", "health"],
                [
                    ["n1", "12", "healthy"],
                ],
                "lag"
            )
        );

    [Fact]
    public void Print_NarrowTerminal_DropsOptionalColumns() =>
        Assert.Equal(
            ["  name   health", "  ──────────────", "  n1     healthy"],
            Print(
                20,
                ["name", "lag", "health"],
                [
                    ["n1", "12", "healthy"],
                ],
                "lag"
            )
        );

    [Fact]
    public void Print_LongSentence_WrapsBetweenWords() =>
        Assert.Equal(
            ["  node   faults", "  ──────────────────", "  n1     refused the", "         connection"],
            Print(
                20,
                ["node", "faults"],
                [
                    ["n1", "refused the connection"],
                ]
            )
        );

    [Fact]
    public void Print_WordWiderThanTheTerminal_StaysWhole() =>
        Assert.Contains(
            "  n1     unreachable",
            Print(
                10,
                ["node", "health"],
                [
                    ["n1", "unreachable"],
                ]
            )
        );

    [Fact]
    public void Print_Pipe_KeepsEveryColumnOnOneLine() =>
        Assert.Contains(
            $"  n1     {new string('x', 300)}   y",
            Print(
                null,
                ["node", "a", "b"],
                [
                    ["n1", new string('x', 300), "y"],
                ],
                "a",
                "b"
            )
        );

    [Fact]
    public void Print_Pipe_IsPlainText() =>
        Assert.Equal(
            ["  name   lag   health", "  ────   ───   ───────", "  n1     12    healthy"],
            Print(
                null,
                ["name", "lag", "health"],
                [
                    ["n1", "12", "healthy"],
                ],
                "lag"
            )
        );

    [Fact]
    public void Print_MarkupAndControlCharacters_AreShownAsText() =>
        Assert.Contains(
            "  [red]x[/] [ :star:   \\u{1b}[2J\\n",
            Print(
                80,
                ["[a", "b]"],
                [
                    ["[red]x[/] [ :star:", "\e[2J\n"],
                ]
            )
        );

    [Fact]
    public void Print_WideCharacters_StayAligned() =>
        Assert.Equal(
            ["  日本語   1", "  abc      2"],
            Print(
                80,
                ["name", "n"],
                [
                    ["日本語", "1"],
                    ["abc", "2"],
                ]
            )[2..]
        );

    private static string[] Print(int? terminalWidth, string[] headings, string[][] rows, params string[] optional)
    {
        var output = new MemoryStream();
        var io = new CommandIo
        {
            Input = Stream.Null,
            Output = output,
            Error = TextWriter.Null,
            IsOutputTerminal = terminalWidth is not null,
            TerminalWidth = () => terminalWidth ?? 0,
        };
        TablePrinter.Print(io, headings, rows, optional);
        return Encoding.UTF8.GetString(output.ToArray()).TrimEnd('\n').Split('\n');
    }
}
