using System.Text;
using RaftStore.Kvctl.Terminal;
using RaftStore.Kvctl.Tests.Fakes;

namespace RaftStore.Kvctl.Tests.Migration;

/// <summary>What <c>kvctl import</c> refuses, and how it stops.</summary>
public sealed class ImportInputTests
{
    private const string Line = """{"key":"a/1","value":"1","encoding":"utf8"}""" + "\n";

    [Theory]
    [InlineData("json", "{\n  \"a\": 1\n  \"b\": 2}", "line 3, column 3 of standard input is not valid JSON")]
    [InlineData(
        "json",
        "{\"a\":tru,\"password\":1}",
        "is not valid JSON: expected true, false, null or a quoted string\n"
    )]
    [InlineData("json", "{\"a\": [1, /* b */\n nul, \"password\"]}", "null or a quoted string\n")]
    [InlineData("json", "{\"a\": 1, \"b\": fast, \"password\": 1}", "null or a quoted string\n")]
    [InlineData("json", "", "standard input is empty")]
    [InlineData("json", " []", "line 1, column 2 of standard input is not a JSON object")]
    [InlineData("json", "{\"a\":{\"b\":1},\n\"A:B\":2}", "line 2, column 7 of standard input sets 'A:B' a second time")]
    [InlineData("json", "{\"\":1}", "column 2 of standard input has an empty name")]
    [InlineData("json", "{\"a\":1,\n\"b\":\"\u00ff\"}", "line 2, column 6 of standard input is not UTF-8")]
    [InlineData("json", "{\"\u00ff\":1}", "is not UTF-8")]
    [InlineData("json", "{\"a\":\"\\ud800\"}", "is not UTF-8")]
    [InlineData("consul", """[{"key":"a","value":nul},{"key":"password"}]""", "null or a quoted string\n")]
    [InlineData("consul", "{}", "is not an array")]
    [InlineData(
        "consul",
        "[{\"key\":\"a\",\"value\":\"\"},\n{\"key\":\"b\",\"value\":\"!\"}]",
        "line 2, column 1 of standard input is not an object with"
    )]
    [InlineData("consul", "[{\"key\":\"\",\"value\":\"\"}]", "has an empty key")]
    [InlineData("consul", """[{"key":"port","value":"8080","modRevision":2}]""", "not of Consul")]
    [InlineData("consul", "[1]", "line 1, column 2")]
    [InlineData("ndjson", Line + Line + Line + "{", "line 4 of standard input is not a JSON object")]
    [InlineData(
        "ndjson",
        Line + "{\"key\":\"\u00ff\",\"value\":\"\",\"encoding\":\"utf8\"}",
        "line 2 of standard input is not UTF-8"
    )]
    [InlineData("ndjson", Line + "{\"key\":\"\",\"value\":\"\"}", "line 2 of standard input has an empty key")]
    [InlineData("ndjson", """{"key":"name","value":"test"}""", "needs an \"encoding\"")]
    [InlineData("ndjson", """{"key":"name","value":"test","encoding":"utf-8"}""", "has an unknown \"encoding\"")]
    [InlineData("ndjson", """{"key":"cfg/x","value":"hello"}""", "is not base64; for plain text, add")]
    public Task Import_MalformedFile_NamesThePositionAndSendsNothing(string format, string latin1, string message) =>
        AssertRefusedAsync(latin1, ["-", "--format", format], message);

    [Theory]
    [InlineData(Line, "- --prune", "--prune needs a --prefix")]
    [InlineData(Line, "- --if-revision 5", "--if-revision needs a --prefix")]
    [InlineData("", "- --prune --prefix a/", "has no keys, so --prune would delete")]
    [InlineData("{}", "- --prune --prefix a/ --format json", "has no keys")]
    [InlineData(Line + "{\"key\":\"Yg==\",\"value\":\"\"}", "- --prefix a/", "begin with --prefix, but 'b' does not")]
    [InlineData(Line, "- --format toml", "toml")]
    public Task Import_DangerousOptions_SendsNothing(string file, string args, string message) =>
        AssertRefusedAsync(file, args.Split(' '), message);

    [Theory]
    [InlineData("empty.yaml")]
    [InlineData("empty.env")]
    public async Task Import_PruneWithALayerOfComments_SendsNothing(string name)
    {
        using TempDirectory directory = new();
        await File.WriteAllTextAsync(directory.PathOf("base.json"), """{"a":1}""");
        await File.WriteAllTextAsync(directory.PathOf(name), "# Generated. Do not edit.\n");

        await AssertRefusedAsync(
            "",
            [directory.PathOf("base.json"), directory.PathOf(name), "--prefix", "a/", "--prune"],
            $"{name}' has no keys"
        );
    }

    [Fact]
    public async Task Import_FilesThatPassTheLimitTogether_SendsNothing()
    {
        using TempDirectory directory = new();
        string file = directory.PathOf("large.json");
        await File.WriteAllTextAsync(file, $$"""{"a":"{{new string('x', 12 << 20)}}"}""");

        await AssertRefusedAsync("", [file, file, file], "for one import");
    }

    [Fact]
    public async Task Import_EndlessPipeOfOtherText_IsRefusedAtItsFirstLine()
    {
        StringWriter error = new();

        int code = await CommandRunner.RunAsync(
            ["import", "-"],
            new CommandIo
            {
                Input = new Yes(),
                Output = Stream.Null,
                Error = error,
            }
        );

        Assert.Equal(2, code);
        Assert.Contains("line 1 of standard input is not a JSON object", error.ToString());
    }

    [Fact]
    public async Task Import_KeyGetsALeaseAfterTheComparison_ExitsWith3()
    {
        using var server = new ScriptedServer(request =>
            request.Method == "GET"
                ? Reply.Lines("""{"key":"YS9i","value":"","createRevision":2,"modRevision":2,"version":1}""")
                : Reply.Json(200, """{"succeeded":false,"revision":10,"responses":[]}""")
        );

        Shell.Ran ran = await ImportAsync(
            server,
            """{"c":1}"""u8.ToArray(),
            "-",
            "--format",
            "json",
            "--prefix",
            "a/",
            "--prune",
            "--yes"
        );

        ran.AssertExit(3, "");
        Assert.Contains("""{"key":"YS9i","target":"modRevision","op":"=","value":2}""", server.Requests[^1].BodyText);
    }

    [Fact]
    public async Task Import_SecondBatchIsRefused_SaysHowFarItCameAndHowToUndoIt()
    {
        using var server = new ScriptedServer(
            (request, before) =>
                request.Method == "GET" ? Reply.Problem(403, "permission-denied", null)
                : before == 3 ? Reply.Json(200, """{"revision":8,"version":1}""")
                : Reply.Problem(413, "value-too-large", "not-applied")
        );

        Shell.Ran ran = await ImportAsync(server, Encoding.UTF8.GetBytes(Line + Line), "-");

        ran.AssertReports(2, "kvctl revert a/ --to 7");
        Assert.Contains("stopped after 1 of 2 changes, for the following reason; correct it", ran.Error);
    }

    [Fact]
    public async Task SeekableInput_StandardInput_IsCopiedToAFileWithoutAName()
    {
        Requires.Linux("only there can a file have no name");
        byte[] bytes = new byte[100_000];
        new Random(1).NextBytes(bytes);

        await using FileStream copy = await SeekableInput.OpenAsync(
            "-",
            new MemoryStream(bytes),
            () => TemporaryFile.Create(),
            CancellationToken.None
        );

        MemoryStream read = new();
        await copy.CopyToAsync(read);
        Assert.Equal(bytes, read.ToArray());
        Assert.False(File.Exists(copy.Name));
    }

    private static async Task AssertRefusedAsync(string latin1, string[] args, string message)
    {
        using var server = new ScriptedServer(Reply.Problem(400, "invalid-request", "not-applied"));

        Shell.Ran ran = await ImportAsync(server, Encoding.Latin1.GetBytes(latin1), args);

        Assert.Contains(message, ran.Error);
        Assert.Equal((2, 0), (ran.Code, server.Requests.Count));
    }

    private static Task<Shell.Ran> ImportAsync(ScriptedServer server, byte[] input, params string[] args) =>
        Shell.RunAsync(["import", .. args, "--endpoints", server.Endpoint.ToString(), "--timeout", "80s"], input);

    /// <summary>The output of the program <c>yes</c>. It fails the test instead of filling the disk.</summary>
    private sealed class Yes() : Contracts.SequentialStream(FileAccess.Read)
    {
        private long _bytes;

        public override int Read(Span<byte> buffer)
        {
            _bytes += 2;
            Assert.InRange(_bytes, 0, 1 << 20);
            "y\n"u8.CopyTo(buffer);
            return 2;
        }
    }
}
