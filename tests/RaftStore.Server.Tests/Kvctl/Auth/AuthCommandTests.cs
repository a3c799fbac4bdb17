using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using RaftStore.Kvctl.Tests.Fakes;

namespace RaftStore.Kvctl.Tests.Auth;

/// <summary>The credentials that kvctl sends.</summary>
public sealed class AuthCommandTests : IDisposable
{
    private readonly string _home = Directory.CreateTempSubdirectory("raftstore-auth-").FullName;
    private readonly ScriptedServer _server;
    private Reply _logout = Reply.Json(200, """{"name":"ada"}""");

    public AuthCommandTests() =>
        _server = new(request =>
            request.Target switch
            {
                "/v1/auth/login" => Reply.Json(200, """{"token":"rst_1","expires":"2030-01-01T00:00:00Z"}"""),
                "/v1/auth/logout" => _logout,
                _ => Reply.Value("v", 5),
            }
        );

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

        (await RunAsync("logout")).AssertOk();
        Assert.Equal(
            ("/v1/auth/logout", "Bearer rst_1"),
            (_server.Requests[^1].Target, _server.Requests[^1].Headers["Authorization"])
        );
        Assert.Null(await ShownAsync());
    }

    [Theory]
    [InlineData(401, """{"type":"urn:raftstore:error:unauthenticated"}""", true)]
    [InlineData(401, "{}", false)] // A proxy's.
    [InlineData(404, """{"type":"urn:raftstore:error:not-found"}""", false)] // A node of an older version.
    public async Task Logout_Refused_FailsUnlessTheLoginHasEnded(int status, string body, bool hasEnded)
    {
        await RunAsync("login", "ada");
        _logout = Reply.Json(status, body);

        Shell.Ran ran = await RunAsync("logout");

        Assert.Equal((hasEnded, !hasEnded), (ran.Code == 0, ran.Error.Contains("could not be ended")));
        Assert.Null(await ShownAsync());
    }

    // Defect: a saved login took precedence over a certificate.
    [Fact]
    public async Task Certificate_AfterLogin_TakesPrecedence()
    {
        Shell.Ran made = await RunAsync("tls", "client", _home, "web");
        made.AssertOk();
        await RunAsync("login", "ada");

        Shell.Ran ran = await Shell.RunAsync(["get", "k"], environment: name => name switch
            {
                "HOME" => _home,
                "KVCTL_ENDPOINTS" => $"{_server.Endpoint}",
                "KVCTL_CERT" => Path.Combine(_home, "web.crt"),
                "KVCTL_KEY" => Path.Combine(_home, "web.key"),
                _ => null,
            });

        ran.AssertOk();
        Assert.Null(_server.Requests[^1].Headers.GetValueOrDefault("Authorization"));
    }

    [Fact]
    public async Task TlsInit_Node_GetsCertificatesForItsClientsAndItsPeers()
    {
        (await RunAsync("tls", "init", _home, "n1", "--hosts", "kv.example")).AssertOk();

        using X509Certificate2 served = X509CertificateLoader.LoadCertificateFromFile(Path.Combine(_home, "n1.crt"));
        using X509Certificate2 peer = X509CertificateLoader.LoadCertificateFromFile(Path.Combine(_home, "n1-peer.crt"));
        Assert.True(served.MatchesHostname("kv.example"));
        Assert.True(peer.MatchesHostname("n1"));
        Assert.False(peer.MatchesHostname("kv.example"));
    }

    // Defect: every failure was reported as "it is a directory".
    [Fact]
    public async Task TlsInit_DamagedCa_NamesItsFile()
    {
        (await RunAsync("tls", "init", _home, "n1")).AssertOk();
        await File.WriteAllTextAsync(Path.Combine(_home, "ca.crt"), "damaged");

        (await RunAsync("tls", "init", _home, "n2")).AssertReports(2, "ca.crt or ");
    }

    // Defect: kvctl crashed if the CA came from another tool and was less than an hour old, or if it had expired.
    [Theory]
    [InlineData(0, 0)]
    [InlineData(-2, 2)]
    public async Task TlsClient_WithAForeignCa_IssuesACertificateOrSaysWhyNot(int firstDay, int code)
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        CertificateRequest request = new("CN=mine", key, HashAlgorithmName.SHA256);
        request.CertificateExtensions.Add(new X509BasicConstraintsExtension(true, false, 0, true));
        request.CertificateExtensions.Add(new X509SubjectKeyIdentifierExtension(request.PublicKey, critical: false));
        using X509Certificate2 ca = request.CreateSelfSigned(
            DateTimeOffset.UtcNow.AddDays(firstDay),
            DateTimeOffset.UtcNow.AddDays(firstDay + 1)
        );
        await File.WriteAllTextAsync(Path.Combine(_home, "ca.crt"), ca.ExportCertificatePem());
        await File.WriteAllTextAsync(Path.Combine(_home, "ca.key"), key.ExportPkcs8PrivateKeyPem());

        Shell.Ran ran = await RunAsync("tls", "client", _home, "web");

        Assert.Equal((code, code == 0), (ran.Code, File.Exists(Path.Combine(_home, "web.crt"))));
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

    private Task<Shell.Ran> RunAsync(params string[] args) =>
        Shell.RunAsync(args, [], isTerminal: false, name => name switch
            {
                "HOME" => _home,
                "KVCTL_ENDPOINTS" => $"{_server.Endpoint}",
                "KVCTL_PASSWORD" => "secret",
                _ => null,
            });
}
