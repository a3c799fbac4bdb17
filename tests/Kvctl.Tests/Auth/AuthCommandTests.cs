using RaftStore.Kvctl.Tests.Fakes;

namespace RaftStore.Kvctl.Tests.Auth;

/// <summary>The credentials that kvctl sends.</summary>
public sealed class AuthCommandTests : IDisposable
{
    private readonly string _home = Directory.CreateTempSubdirectory("raftstore-auth-").FullName;
    private readonly ScriptedServer _server = new(request => request.Target == "/v1/auth/login"
        ? Reply.Json(200, """{"token":"rst_1","expires":"2030-01-01T00:00:00Z"}""") : Reply.Value("v", 5));

    public void Dispose()
    {
        _server.Dispose();
        Directory.Delete(_home, recursive: true);
    }

    [Fact]
    public async Task Login_Token_IsUsedUntilLogout()
    {
        Assert.Equal(0, (await RunAsync("login", "ada")).Code);
        Assert.Equal("Bearer rst_1", await ShownAsync());

        await RunAsync("logout");
        Assert.Null(await ShownAsync());
    }

    // Defect: a saved login took precedence over a certificate on the command line.
    [Fact]
    public async Task Certificate_AfterLogin_TakesPrecedence()
    {
        Shell.Ran made = await RunAsync("tls", "client", _home, "web");
        Assert.True(made.Code == 0, made.Error);
        await RunAsync("login", "ada");

        Assert.Null(await ShownAsync("--cert", Path.Combine(_home, "web.crt"), "--key", Path.Combine(_home, "web.key")));
    }

    [Theory]
    [InlineData("a*b", 2)]
    [InlineData("a*", 0)]
    [InlineData("*", 0)]
    public async Task RoleSet_StarThatIsNotAtTheEnd_IsRefused(string keys, int code) =>
        Assert.Equal(code, (await RunAsync("role", "set", "app", "--read", keys)).Code);

    /// <summary>The <c>Authorization</c> header of a read.</summary>
    private async Task<string?> ShownAsync(params string[] options)
    {
        Assert.Equal(0, (await RunAsync(["get", "k", .. options])).Code);
        return _server.Requests[^1].Headers.GetValueOrDefault("Authorization");
    }

    private Task<Shell.Ran> RunAsync(params string[] args) => Shell.RunAsync([.. args, "--endpoints", _server.Endpoint.Authority], [], isTerminal: false,
        name => name switch
        {
            "HOME" => _home,
            "KVCTL_PASSWORD" => "secret",
            _ => null,
        });
}
