using System.Text;
using RaftStore.Kvctl.Tests.Fakes;

namespace RaftStore.Kvctl.Tests.Keys;

/// <summary><c>txn</c> sends a file as it is and prints the response.</summary>
public sealed class TxnCommandTests
{
    private const string Transaction = """{"encoding":"utf8","success":[{"put":{"key":"k","value":"v"}}]}""";
    private const string SuccessResponse = """{"succeeded":true,"revision":9,"responses":[{"put":{"version":1}}]}""";

    [Theory]
    [InlineData(true, 0)]
    [InlineData(false, 3)]
    public async Task Txn_StandardInput_PrintsTheResponseAndExitsByBranch(bool succeeds, int code)
    {
        string response = succeeds ? SuccessResponse : SuccessResponse.Replace("true", "false");
        using var server = new ScriptedServer(_ => Reply.Json(200, response));

        Shell.Ran ran = await Shell.RunAsync(
            ["txn", "-", "--endpoints", server.Endpoint.ToString()],
            Encoding.UTF8.GetBytes(Transaction)
        );

        ran.AssertExit(code, response + "\n", "");
        Assert.Equal(
            ("POST", "/v1/txn", Transaction),
            (server.Requests[^1].Method, server.Requests[^1].Target, server.Requests[^1].BodyText)
        );
    }

    [Fact]
    public async Task Txn_File_IsSentAsItIs()
    {
        using var server = new ScriptedServer(Reply.Json(200, SuccessResponse));
        string path = Path.Combine(Directory.CreateTempSubdirectory("kvctl-txn-").FullName, "move.json");
        await File.WriteAllTextAsync(path, Transaction);

        Assert.Equal(0, (await Shell.RunAsync(server, "txn", path)).Code);
        Assert.Equal(Transaction, server.Requests[^1].BodyText);

        await File.WriteAllTextAsync(path, "{\"success\":\n[}");
        Shell.Ran broken = await Shell.RunAsync(server, "txn", path);
        Assert.Equal(
            (2, $"kvctl: '{path}' is not JSON in line 2, at byte 2; see kvctl txn --help\n"),
            (broken.Code, broken.Error)
        );

        Directory.Delete(Path.GetDirectoryName(path)!, recursive: true);
        Shell.Ran missing = await Shell.RunAsync(server, "txn", path);
        missing.AssertReports(2, $"FILE '{path}' cannot be read");
    }

    [Fact]
    public async Task Txn_Refused_PrintsTheServersReason()
    {
        using var server = new ScriptedServer(Reply.Problem(400, "invalid-request", "not-applied"));

        Shell.Ran ran = await Shell.RunAsync(["txn", "-", "--endpoints", server.Endpoint.ToString()], "{}"u8.ToArray());

        ran.AssertExit(2, "");
        Assert.NotEmpty(ran.Error);
    }
}
