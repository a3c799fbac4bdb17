using System.Text;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.Tests.Terminal;

/// <summary>The unified diff of one key.</summary>
public sealed class DiffPrinterTests
{
    private const string Head = "--- k\n+++ k\n";

    [Theory]
    [InlineData("a\nb\n", "a\nc\n", Head + "@@ -1,2 +1,2 @@\n a\n-b\n+c\n")]
    [InlineData(null, "a\n", "--- /dev/null\n+++ k\n@@ -0,0 +1,1 @@\n+a\n")]
    [InlineData("a", null, "--- k\n+++ /dev/null\n@@ -1,1 +0,0 @@\n-a\n")]
    [InlineData(null, "", "--- /dev/null\n+++ k\n")]
    [InlineData("a", " a", Head + "@@ -1,1 +1,1 @@\n-a\n+ a\n")]
    [InlineData("a", "a\n", Head + "@@ -1,1 +1,2 @@\n a\n+\n")]
    [InlineData("a\n", "a\r\n", Head + "@@ -1,1 +1,1 @@\n-a\n+a\\r\n")]
    [InlineData("\\r", "\r", Head + "Values differ: 2 bytes before, 1 byte after\n")]
    [InlineData("a", "a\0", Head + "Binary values differ: 1 byte before, 2 bytes after\n")]
    public void Print_TwoValues_ShowsEveryDifference(string? before, string? after, string expected) =>
        Assert.Equal(expected, Print(before, after));

    [Theory]
    [InlineData("a\n", "b\n", 6000)]
    [InlineData("aa", "bb", 40_000)]
    public void Print_VeryLargeChange_IsOneLine(string before, string after, int times) =>
        Assert.Equal(
            $"{Head}Large values differ: {2 * times} bytes before, {2 * times} bytes after\n",
            Print(Repeat(before, times), Repeat(after, times))
        );

    [Fact]
    public void Print_SmallChangeOfALongValue_IsShown()
    {
        string lines = Repeat("x\n", 6000);

        Assert.Equal(
            Head + "@@ -5998,7 +5998,7 @@\n x\n x\n x\n-a\n+b\n x\n x\n x\n",
            Print($"{lines}a\n{lines}", $"{lines}b\n{lines}")
        );
    }

    private static string Repeat(string text, int times) => string.Concat(Enumerable.Repeat(text, times));

    private static string Print(string? before, string? after)
    {
        using MemoryStream output = new();
        DiffPrinter.Print(
            new CommandIo
            {
                Input = Stream.Null,
                Output = output,
                Error = TextWriter.Null,
            },
            "k"u8,
            Bytes(before),
            Bytes(after)
        );
        return Encoding.UTF8.GetString(output.ToArray());

        static byte[]? Bytes(string? text) => text is null ? null : Encoding.UTF8.GetBytes(text);
    }
}
