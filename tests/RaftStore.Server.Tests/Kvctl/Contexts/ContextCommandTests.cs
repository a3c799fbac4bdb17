using System.Text.Json;
using RaftStore.Kvctl.Tests.Fakes;

namespace RaftStore.Kvctl.Tests.Contexts;

public sealed class ContextCommandTests : IDisposable
{
    private const string Id = "000000000000000c";

    private readonly string _home = Directory.CreateTempSubdirectory("raftstore-context-").FullName;

    private string File => Path.Combine(_home, ".config", "kvctl", "contexts.json");

    public void Dispose() => Directory.Delete(_home, recursive: true);

    [Fact]
    public async Task Add_First_IsUsedByTheNextCommandWithItsClusterId()
    {
        using ScriptedServer server = Cluster();

        Shell.Ran added = await RunAsync("context", "add", "prod", "--endpoints", server.Endpoint.Authority);
        Shell.Ran got = await RunAsync("get", "k");

        Assert.Equal((0, $"kvctl: saved prod: cluster {Id}"), (added.Code, added.Error.TrimEnd()));
        got.AssertExit(0, "v");
        Assert.Equal(Id, server.Requests[^1].Headers["RaftStore-Cluster"]);
    }

    [Fact]
    public async Task Use_Another_SwitchesAndListShowsIt()
    {
        using ScriptedServer server = Cluster();
        await RunAsync("context", "add", "prod", "--endpoints", ScriptedServer.RefusingEndpoint().Authority);
        await RunAsync("context", "add", "test", "--endpoints", server.Endpoint.Authority);

        Shell.Ran before = await RunAsync("get", "k");
        Shell.Ran once = await RunAsync("get", "k", "--context", "test");
        await RunAsync("context", "use", "test");
        Shell.Ran after = await RunAsync("get", "k");
        Shell.Ran list = await RunAsync("context", "list", "-o", "json");

        Assert.Equal((4, 0, 0), (before.Code, once.Code, after.Code));
        Assert.Equal("test", JsonElement.Parse(list.Text).Text("current"));
    }

    [Fact]
    public async Task Endpoints_OptionOrEnvironment_WinOverTheContext()
    {
        using ScriptedServer server = Cluster();
        await RunAsync("context", "add", "prod", "--endpoints", ScriptedServer.RefusingEndpoint().Authority);

        Assert.Equal(0, (await RunAsync("get", "k", "--endpoints", server.Endpoint.Authority)).Code);
        string? Environment(string name) =>
            name == "HOME" ? _home
            : name == "KVCTL_ENDPOINTS" ? server.Endpoint.Authority
            : null;
        Assert.Equal(0, (await Shell.RunAsync(["get", "k"], [], false, Environment)).Code);
        Assert.Contains(
            "KVCTL_ENDPOINTS is set",
            (await Shell.RunAsync(["context", "use", "prod"], [], false, Environment)).Error
        );
    }

    // Defect: a link into a directory of dotfiles was replaced by a file.
    [Fact]
    public async Task Add_FileIsALink_KeepsTheLink()
    {
        Requires.Unix("it creates symbolic links");
        using ScriptedServer server = Cluster();
        string real = Path.Combine(_home, "dotfiles.json");
        Directory.CreateDirectory(Path.GetDirectoryName(File)!);
        System.IO.File.CreateSymbolicLink(File, real);

        Assert.Equal(0, (await RunAsync("context", "add", "prod", "--endpoints", server.Endpoint.Authority)).Code);

        Assert.Equal(real, new FileInfo(File).LinkTarget);
        Assert.Contains("prod", await System.IO.File.ReadAllTextAsync(real));
    }

    [Fact]
    public async Task Remove_CurrentContext_LeavesNoneCurrent()
    {
        await RunAsync("context", "add", "prod", "--endpoints", ScriptedServer.RefusingEndpoint().Authority);

        Assert.Equal(0, (await RunAsync("context", "remove", "prod")).Code);
        Assert.Equal(2, (await RunAsync("context", "remove", "prod")).Code);
        Assert.Contains("no cluster is saved", (await RunAsync("context", "list")).Error);
    }

    [Fact]
    public async Task File_OnlyItsOwnerMayReadIt()
    {
        await RunAsync("context", "add", "prod", "--endpoints", ScriptedServer.RefusingEndpoint().Authority);

        Assert.True(
            OperatingSystem.IsWindows()
                || System.IO.File.GetUnixFileMode(File) == (UnixFileMode.UserRead | UnixFileMode.UserWrite)
        );
        Assert.Equal([File], Directory.GetFiles(Path.GetDirectoryName(File)!));
    }

    [Fact]
    public async Task File_FieldsOfANewerVersion_AreKept()
    {
        Directory.CreateDirectory(Path.GetDirectoryName(File)!);
        await System.IO.File.WriteAllTextAsync(
            File,
            """{"contexts":{"prod":{"endpoints":"http://127.0.0.1:1","certificate":"/x.pem"}}}"""
        );

        await RunAsync("context", "use", "prod");

        Assert.Contains("/x.pem", await System.IO.File.ReadAllTextAsync(File));
    }

    [Fact]
    public async Task File_Damaged_IsNamed()
    {
        Directory.CreateDirectory(Path.GetDirectoryName(File)!);
        await System.IO.File.WriteAllTextAsync(File, "{");

        Shell.Ran ran = await RunAsync("get", "k");

        ran.AssertReports(2, $"correct or remove {File}");
    }

    // Defect: it said "Could not find file '/proc/nope'".
    [Fact]
    public async Task Add_DirectoryCannotBeCreated_SaysWhatToSet()
    {
        Requires.Linux("it uses /proc");
        Shell.Ran ran = await Shell.RunAsync(
            ["context", "add", "prod", "--endpoints", "127.0.0.1:1"],
            [],
            isTerminal: false,
            name => name == "XDG_CONFIG_HOME" ? "/proc/nope" : null
        );

        ran.AssertReports(2, "there is no directory /proc/nope/kvctl; set XDG_CONFIG_HOME");
    }

    [Fact]
    public async Task List_MisspelledLiteral_QuotesNoToken()
    {
        Directory.CreateDirectory(Path.GetDirectoryName(File)!);
        await System.IO.File.WriteAllTextAsync(File, "{\n\"current\": test,\n\"tokens\": {\"http://a/\": \"s3cret\"}}");

        Shell.Ran ran = await RunAsync("context", "list");

        ran.AssertReports(2, "line 2 is not JSON");
        Assert.DoesNotContain("s3cret", ran.Error);
    }

    private static ScriptedServer Cluster() =>
        new(request =>
            request.Target == "/v1/status"
                ? Reply.Json(
                    200,
                    $$"""{"id":"1","name":"n1","clusterId":"{{Id}}","role":"leader","term":1,"leader":"n1"}"""
                )
            : request.Target == "/v1/cluster"
                ? Reply.Json(
                    200,
                    $$"""{"clusterId":"{{Id}}","leader":"n1","members":[{"id":"1","name":"n1","healthy":true}]}"""
                )
            : Reply.Value("v", 5)
        );

    private Task<Shell.Ran> RunAsync(params string[] args) =>
        Shell.RunAsync(args, [], isTerminal: false, name => name == "HOME" ? _home : null);
}
