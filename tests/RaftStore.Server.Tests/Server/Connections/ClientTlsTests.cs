using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Authentication;
using System.Security.Cryptography.X509Certificates;
using System.Text.Json.Nodes;
using Microsoft.AspNetCore.Connections;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using RaftStore.Cluster.Hosting;
using RaftStore.Cluster.Settings;
using RaftStore.Cluster.Tests.Tls;
using RaftStore.Cluster.Tls;
using RaftStore.Node.Supervision;
using RaftStore.Server.Connections;
using RaftStore.Server.Tests.Security;
using RaftStore.Server.Tests.Support;
using RaftStore.Testing;

namespace RaftStore.Server.Tests.Connections;

/// <summary>TLS for clients, on the program's own server.</summary>
public sealed class ClientTlsTests : IDisposable
{
    private readonly RaftStoreTestCertificates _ca = new("test", days: 730);
    private readonly LineLogger _log = new();

    public void Dispose() => _ca.Dispose();

    [Theory]
    [InlineData("1.1")]
    [InlineData("2.0")]
    public async Task Request_OverTls_GetsAResponse(string version)
    {
        await using TestServer server = Start(_ca.IssueFiles("server", "localhost"));
        using HttpClient client = Client(server);

        using HttpResponseMessage response = await client.SendAsync(
            new HttpRequestMessage(HttpMethod.Get, "/livez")
            {
                Version = new Version(version),
                VersionPolicy = HttpVersionPolicy.RequestVersionExact,
            }
        );

        Assert.Equal((HttpStatusCode.OK, version), (response.StatusCode, response.Version.ToString()));
    }

    [Fact]
    public async Task Certificate_Replaced_IsUsedWithoutARestart()
    {
        TlsPaths paths = _ca.IssueFiles("server", "localhost");
        await using TestServer server = Start(paths);
        string first = await SerialAsync(server);

        await File.WriteAllTextAsync(paths.Certificate, "not a certificate");
        Assert.Equal(first, await SerialAsync(server));
        _ca.IssueFiles("server", "localhost");

        await Eventually.HoldsAsync("the new certificate is used", async () => await SerialAsync(server) != first);
    }

    [Fact]
    public async Task ClientCertificate_Required_MustBeOfTheCa()
    {
        await using TestServer server = Start(
            _ca.IssueFiles("server", "localhost"),
            ("tls-client-ca", _ca.CaFile),
            ("tls-client-auth", "required")
        );
        using RaftStoreTestCertificates foreign = new("test");
        using HttpClient known = Client(server, _ca.IssueFiles("me", "me"));
        using HttpClient unknown = Client(server, foreign.IssueFiles("me", "me"));
        using HttpClient expired = Client(server, _ca.IssueFiles("old", "me", isExpired: true));
        using HttpClient nobody = Client(server);

        Assert.Equal(HttpStatusCode.OK, (await known.GetAsync("/livez")).StatusCode);
        await IsRefusedAsync(unknown, "certificate CN=me");
        await IsRefusedAsync(expired, "CN=me or its CA has expired");
        await IsRefusedAsync(nobody, "certificate is missing");

        // Not every refusal is logged.
        Task IsRefusedAsync(HttpClient client, string reason) =>
            Eventually.HoldsAsync($"the log says '{reason}'", async () =>
            {
                await Assert.ThrowsAnyAsync<HttpRequestException>(() => client.GetStringAsync("/livez"));
                return _log.Lines.Any(line => line.Contains(reason));
            });
    }

    // Source: https://github.com/etcd-io/etcd/issues/4034.
    [Fact]
    public async Task ClientCertificate_Revoked_EndsItsWatchWhileItsSuccessorWorks()
    {
        string crl = _ca.CaFile + ".crl";
        string audit = _ca.CaFile + ".audit";
        await File.WriteAllTextAsync(crl, RevocationLists.Of(_ca, days: 7));
        TlsPaths node = _ca.IssueFiles("server", "localhost");
        TlsPaths leaked = _ca.IssueFiles("leaked", "web");
        await using TestServer server = Start(
            node,
            ("tls-client-ca", _ca.CaFile),
            ("tls-crl", crl),
            ("audit-log", audit)
        );
        using HttpClient thief = Client(server, leaked);
        using HttpClient owner = Client(server, _ca.IssueFiles("successor", "web"));
        await Eventually.HoldsAsync("the node is ready", async () =>
            (await owner.GetAsync("/readyz")).IsSuccessStatusCode
        );
        using StreamReader watch = new(await thief.GetStreamAsync("/v1/watch?prefix=a"));

        await File.WriteAllTextAsync(crl, RevocationLists.Of(_ca, days: 7, leaked.Certificate, node.Certificate));

        await Assert.ThrowsAnyAsync<IOException>(() => watch.ReadToEndAsync().WaitAsync(Eventually.Deadline));
        await Assert.ThrowsAsync<HttpRequestException>(() => thief.GetAsync("/livez"));
        Assert.Contains(_log.Lines, line => line.Contains("CN=web or its CA is revoked"));
        Assert.Contains("certificate for clients or its CA is revoked", await owner.GetStringAsync("/v1/status"));
        using X509Certificate2 certificate = X509CertificateLoader.LoadCertificateFromFile(leaked.Certificate);
        string serial = Convert.ToHexString(certificate.SerialNumberBytes.Span.TrimStart((byte)0));
        await Eventually.HoldsAsync("the audit log has the serial number", () =>
            File.ReadAllText(audit).Contains($"\"serial\":\"{serial}\"")
        );
    }

    // A node is such a client when it joins, and when it forwards the dashboard's requests with their credentials.
    [Fact]
    public async Task RevocationList_OfAnotherCa_FailsTheCheckOfCertificates()
    {
        using RaftStoreTestCertificates other = new("other");
        string crl = _ca.CaFile + ".crl";
        await File.WriteAllTextAsync(crl, RevocationLists.Of(other, days: 7));
        await using TestServer server = Start(
            _ca.IssueFiles("server", "localhost"),
            ("tls-client-ca", _ca.CaFile),
            ("tls-crl", crl)
        );
        using HttpClient client = Client(server);

        await Eventually.HoldsAsync("the list is reported", async () =>
        {
            using HttpResponseMessage check = await client.GetAsync("/readyz/certificates");
            return (await check.Content.ReadAsStringAsync()).Contains("CN=other in --tls-crl matches no known CA");
        });
    }

    [Fact]
    public async Task ServerCertificate_RevokedOrForeign_IsRefusedByANodesHttpClient()
    {
        TlsPaths node = _ca.IssueFiles("server", "localhost");
        await using TestServer server = Start(node);
        string crl = _ca.CaFile + ".crl";

        Assert.Equal(HttpStatusCode.OK, await GetAsync(_ca.Policy));
        await Assert.ThrowsAsync<HttpRequestException>(() => GetAsync(policy: null));
        await Assert.ThrowsAsync<HttpRequestException>(() => GetAsync(_ca.Policy, node.Certificate));

        async Task<HttpStatusCode> GetAsync(X509ChainPolicy? policy, params string[] revoked)
        {
            await File.WriteAllTextAsync(crl, RevocationLists.Of(_ca, days: 7, revoked));
            SocketsHttpHandler handler = new() { SslOptions = { CertificateChainPolicy = policy } };
            new RevocationFile(crl, Supervisors.Strict(), NullLogger.Instance).AddTo(handler.SslOptions);
            using HttpClient client = new(handler);
            return (await client.GetAsync($"https://localhost:{server.BaseAddress.Port}/livez")).StatusCode;
        }
    }

    // cert-manager and others issue certificates with an empty subject (nats-io/nats-server issue 8099).
    [Fact]
    public async Task ClientCertificate_WithoutACommonName_IsTheFirstUserWithoutAPasswordAmongItsDnsNames()
    {
        await using TestServer server = Start(_ca.IssueFiles("server", "localhost"), ("tls-client-ca", _ca.CaFile));
        using HttpClient anonymous = Client(server);
        await Eventually.HoldsAsync("the node is ready", async () =>
            (await anonymous.GetAsync("/readyz")).IsSuccessStatusCode
        );
        TestAccounts accounts = await TestAccounts.EnableAsync(anonymous);
        await accounts.AsRootAsync("PUT /v1/auth/users/web.shop", """{"roles":["ada"]}""");
        await accounts.AsRootAsync("PUT /v1/auth/users/job.shop", """{"roles":["bob"]}""");

        Assert.Equal(HttpStatusCode.OK, await PutAsync("", "other.shop", "web.shop", "job.shop"));
        Assert.Equal(HttpStatusCode.OK, await PutAsync("O=shop", "web.shop"));
        Assert.Equal(HttpStatusCode.Forbidden, await PutAsync("", "job.shop", "web.shop"));
        Assert.Equal(HttpStatusCode.Unauthorized, await PutAsync("", "root", "ada"));
        Assert.Equal(HttpStatusCode.Unauthorized, await PutAsync("", "*.shop"));
        Assert.Equal(HttpStatusCode.Unauthorized, await PutAsync("CN=stranger", "web.shop"));

        // A password shuts such a certificate out, also from what it has open.
        using X509Certificate2 web = _ca.IssueWithSubject("", ["web.shop"]);
        using HttpClient watcher = ClientOf(web);
        using StreamReader watch = new(
            await watcher.GetStreamAsync(new Uri(anonymous.BaseAddress!, "/v1/watch?prefix=ada/"))
        );
        await accounts.AsRootAsync("PUT /v1/auth/users/web.shop", """{"password":"a new one"}""");
        await accounts.AsRootAsync("PUT /v1/kv/ada/k", "v");
        Assert.DoesNotContain("put", await watch.ReadToEndAsync().WaitAsync(Eventually.Deadline));

        HttpClient ClientOf(X509Certificate2 certificate)
        {
            var context = SslStreamCertificateContext.Create(certificate, additionalCertificates: null, offline: true);
            return new HttpClient(
                new SocketsHttpHandler
                {
                    SslOptions = { CertificateChainPolicy = _ca.Policy, ClientCertificateContext = context },
                }
            );
        }

        async Task<HttpStatusCode> PutAsync(string subject, params string[] hosts)
        {
            using X509Certificate2 certificate = _ca.IssueWithSubject(subject, hosts);
            using HttpClient client = ClientOf(certificate);
            using HttpResponseMessage response = await client.PutAsync(
                new Uri(anonymous.BaseAddress!, "/v1/kv/ada/k"),
                content: null
            );
            return response.StatusCode;
        }
    }

    // Only the program applies OpenSslDefaults. A session that was resumed would lack the intermediate CA, and be
    // refused.
    [Fact]
    [Trait("Category", "Processes")]
    public async Task ClientCertificate_OfAnIntermediateCa_IsAcceptedOnEveryConnectionToTheProgram()
    {
        using RaftStoreTestCertificates intermediate = new("intermediate", _ca);
        (TlsPaths node, TlsPaths own) = (_ca.IssueFiles("server", "localhost"), intermediate.IssueFiles("me", "me"));
        var chain = SslStreamCertificateContext.Create(
            X509Certificate2.CreateFromPemFile(own.Certificate, own.Key),
            [X509CertificateLoader.LoadCertificateFromFile(intermediate.CaFile)],
            offline: true
        );
        int port = Ports.Next();
        using ServerProcess program = ServerProcess.Start([
            "--data",
            _ca.CaFile + ".data",
            "--listen",
            $"https://127.0.0.1:{port}",
            "--peer-listen",
            $"127.0.0.1:{Ports.Next()}",
            "--tls-cert",
            node.Certificate,
            "--tls-key",
            node.Key,
            "--tls-client-ca",
            _ca.CaFile,
            "--tls-client-auth",
            "required",
        ]);
        await program.PrintsAsync("Serving clients");

        foreach (
            SslProtocols protocol in new[]
            {
                SslProtocols.Tls12,
                SslProtocols.Tls12,
                SslProtocols.Tls13,
                SslProtocols.Tls13,
            }
        )
        {
            using HttpClient client = new(
                new SocketsHttpHandler
                {
                    SslOptions =
                    {
                        CertificateChainPolicy = _ca.Policy,
                        ClientCertificateContext = chain,
                        EnabledSslProtocols = protocol,
                    },
                }
            );
            Assert.Equal(HttpStatusCode.OK, (await client.GetAsync($"https://localhost:{port}/livez")).StatusCode);
        }
    }

    [Fact]
    public async Task Ca_Removed_EndsOnlyItsOwnClientsStreams()
    {
        using RaftStoreTestCertificates old = new("old");
        await File.AppendAllTextAsync(old.CaFile, "\n" + await File.ReadAllTextAsync(_ca.CaFile));
        await using TestServer server = Start(
            _ca.IssueFiles("server", "localhost"),
            ("tls-client-ca", old.CaFile),
            ("request-timeout", "5s")
        );
        using HttpClient leaving = Client(server, old.IssueFiles("me", "me"));
        using HttpClient staying = Client(server, _ca.IssueFiles("me", "me"));
        await Eventually.HoldsAsync("the node is ready", async () =>
            (await staying.GetAsync("/readyz")).IsSuccessStatusCode
        );
        using StreamReader ended = new(await leaving.GetStreamAsync("/v1/watch?key=k"));
        using StreamReader open = new(await staying.GetStreamAsync("/v1/watch?key=k"));

        File.Copy(_ca.CaFile, old.CaFile, overwrite: true);

        await Assert.ThrowsAnyAsync<IOException>(() => ended.ReadToEndAsync().WaitAsync(TimeSpan.FromMinutes(2)));
        await Assert.ThrowsAnyAsync<HttpRequestException>(() => leaving.GetStringAsync("/livez"));
        (await staying.PutAsync("/v1/kv/k", content: null)).EnsureSuccessStatusCode();
        while (await open.ReadLineAsync() is not "event: change" and var line)
        {
            Assert.NotNull(line);
        }
    }

    [Fact]
    public async Task Hello_OfAClientThatHasLeft_IsNotAnswered()
    {
        await using TestServer server = Start(_ca.IssueFiles("server", "localhost"));
        LocalNode node = server.Services.GetRequiredService<LocalNode>();
        ClientTls tls = new(
            node.Machine.ClientCertificates!,
            node,
            server.Services.GetRequiredService<ServerSettings>(),
            _log
        );
        await using DefaultConnectionContext connection = new();
        Assert.NotNull(tls.OptionsFor(connection).ServerCertificateContext);

        connection.ConnectionClosed = new CancellationToken(canceled: true);

        Assert.Throws<OperationCanceledException>(() => tls.OptionsFor(connection));
    }

    [Fact]
    public async Task Http2_FloodOfPings_IsClosed()
    {
        await using TestServer server = Start(_ca.IssueFiles("server", "localhost"));
        using TcpClient connection = new("127.0.0.1", server.BaseAddress.Port);
        await using SslStream tls = new(connection.GetStream());
        await tls.AuthenticateAsClientAsync(
            new SslClientAuthenticationOptions
            {
                TargetHost = "localhost",
                CertificateChainPolicy = _ca.Policy,
                ApplicationProtocols = [SslApplicationProtocol.Http2],
            }
        );

        await Connections.Http2FrameRateLimiterTests.AssertFloodIsClosedAsync(tls);
    }

    [Fact]
    public async Task ClientCertificate_NamesAUrlForItsIssuer_IsRefusedWithoutFetchingIt()
    {
        await using TestServer server = Start(_ca.IssueFiles("server", "localhost"), ("tls-client-ca", _ca.CaFile));
        using TcpListener trap = Ports.Listen();
        using RaftStoreTestCertificates foreign = new("foreign");
        X509AuthorityInformationAccessExtension issuerUrl = new(ocspUris: null, [$"http://{trap.LocalEndpoint}/"]);
        using HttpClient untrusted = Client(server, foreign.IssueFiles("me", "me", extensions: [issuerUrl]));

        await Assert.ThrowsAnyAsync<HttpRequestException>(() => untrusted.GetStringAsync("/livez"));

        Assert.False(trap.Pending());
    }

    [Fact]
    public void Certificate_ReplacedByAnExpiredOne_Stays()
    {
        using TlsFiles files = new(
            _ca.IssueFiles("server", "localhost"),
            "clients",
            (_, _) => [],
            Supervisors.Strict(),
            NullLogger.Instance
        );
        TlsCredentials valid = files.Current;

        _ca.IssueFiles("server", "localhost", isExpired: true);
        files.Reload();

        Assert.Same(valid, files.Current);
    }

    [Theory]
    [InlineData(null)]
    [InlineData("half a key")]
    public void Renewal_LeavesNoUsableKey_IsAProblemUntilTheKeyIsBack(string? content)
    {
        TlsPaths paths = _ca.IssueFiles("server", "localhost");
        using TlsFiles files = new(paths, "clients", (_, _) => [], Supervisors.Strict(), NullLogger.Instance);
        File.Move(paths.Key, paths.Key + ".old");
        if (content is not null)
        {
            File.WriteAllText(paths.Key, content);
        }

        files.Reload();
        Assert.StartsWith("The new certificate for clients was not loaded", files.DescribeProblem(DateTime.UtcNow));

        File.Move(paths.Key + ".old", paths.Key, overwrite: true);
        files.Reload();
        Assert.Null(files.DescribeProblem(DateTime.UtcNow));
    }

    [Fact]
    public void Certificate_LikelyToBeRefused_IsAProblem()
    {
        TlsPaths paths = _ca.IssueFiles("server", "localhost");
        using TlsFiles faulty = new(
            paths,
            "clients",
            (_, _) => ["names another host"],
            Supervisors.Strict(),
            NullLogger.Instance
        );
        using TlsFiles good = new(paths, "clients", (_, _) => [], Supervisors.Strict(), NullLogger.Instance);

        Assert.Equal("The certificate for clients names another host", faulty.DescribeProblem(DateTime.UtcNow));
        Assert.Contains("is not valid until", good.DescribeProblem(DateTime.UtcNow.AddYears(-2)));
    }

    [Fact]
    public async Task Status_ShowsWhenTheCertificateExpires()
    {
        await using TestServer server = Start(_ca.IssueFiles("server", "localhost"));
        using HttpClient client = Client(server);
        await Eventually.HoldsAsync("the node is ready", async () =>
            (await client.GetAsync("/readyz")).IsSuccessStatusCode
        );

        JsonNode certificate = (await client.GetAsync("/v1/status").JsonAsync())["certificates"]![0]!;

        Assert.Equal("clients", (string?)certificate["for"]);
        Assert.InRange((DateTime)certificate["notAfter"]!, DateTime.UtcNow.AddDays(300), DateTime.UtcNow.AddDays(400));
    }

    [Fact]
    public async Task StatusAndMetrics_CaExpiresFirst_ShowIt()
    {
        using RaftStoreTestCertificates intermediate = new("intermediate", _ca, days: 5);
        TlsPaths paths = intermediate.IssueFiles("server", "localhost");
        await File.AppendAllTextAsync(paths.Certificate, "\n" + await File.ReadAllTextAsync(intermediate.CaFile));
        await using TestServer server = Start(paths);
        using HttpClient client = Client(server);
        await Eventually.HoldsAsync("the node is ready", async () =>
            (await client.GetAsync("/readyz")).IsSuccessStatusCode
        );

        var expiry = (DateTime)(await client.GetAsync("/v1/status").JsonAsync())["certificates"]![0]!["caNotAfter"]!;

        Assert.InRange(expiry, DateTime.UtcNow.AddDays(4), DateTime.UtcNow.AddDays(6));
        string metrics = await client.GetStringAsync("/metrics");
        Assert.Contains($"{{for=\"clients\"}} {new DateTimeOffset(expiry).ToUnixTimeSeconds()}", metrics);
    }

    [Theory]
    [InlineData("own", 730)]
    [InlineData("own short", 730)]
    [InlineData("short", 5)]
    public void CaNotAfter_AnotherTrustedCaExpires_CountsOnlyIfNoneRemains(string trusted, int days)
    {
        using RaftStoreTestCertificates other = new("other", days: 5);
        TlsPaths paths = _ca.IssueFiles("server", "localhost");
        string caBundle = string.Join(
            '\n',
            trusted.Split(' ').Select(name => File.ReadAllText((name == "own" ? _ca : other).CaFile))
        );

        TlsCredentials read = TlsCredentials.Read(
            File.ReadAllText(paths.Certificate),
            File.ReadAllText(paths.Key),
            caBundle
        );

        Assert.InRange(read.CaNotAfter!.Value, DateTime.UtcNow.AddDays(days - 1), DateTime.UtcNow.AddDays(days + 1));
    }

    [Fact]
    public void Reload_FailsUnexpectedly_KeepsTheOldCertificateAndTriesTheSameFilesAgain()
    {
        FakeTimeProvider time = new();
        bool fails = false;
        Supervisor supervisor = Supervisors.Reporting(_ => { }, time);
        using TlsFiles files = new(
            _ca.IssueFiles("server", "localhost"),
            "clients",
            FindFaults,
            supervisor,
            NullLogger.Instance
        );
        TlsCredentials old = files.Current;
        _ca.IssueFiles("server", "localhost");

        fails = true;
        time.Advance(TimeSpan.FromSeconds(2));
        Assert.Same(old, files.Current);

        fails = false;
        time.Advance(TimeSpan.FromSeconds(2));
        Assert.NotSame(old, files.Current);

        IEnumerable<string> FindFaults(TlsCredentials next, TlsCredentials? current) =>
            fails ? throw new InvalidCastException() : [];
    }

    private TestServer Start(TlsPaths paths, params (string Name, string Value)[] settings) =>
        TestServer.StartLogging(
            _log,
            [("listen", "https://127.0.0.1:0"), ("tls-cert", paths.Certificate), ("tls-key", paths.Key), .. settings]
        );

    private HttpClient Client(TestServer server, TlsPaths? own = null)
    {
        SocketsHttpHandler handler = new() { SslOptions = { CertificateChainPolicy = _ca.Policy } };
        if (own is not null)
        {
            X509Certificate2 certificate = X509Certificate2.CreateFromPemFile(own.Certificate, own.Key);
            handler.SslOptions.ClientCertificateContext = SslStreamCertificateContext.Create(
                certificate,
                additionalCertificates: null,
                offline: true
            );
        }

        return new HttpClient(handler) { BaseAddress = new Uri($"https://localhost:{server.BaseAddress.Port}") };
    }

    /// <summary>The serial number of the certificate that a new connection gets.</summary>
    private async Task<string> SerialAsync(TestServer server)
    {
        using TcpClient connection = new();
        await connection.ConnectAsync(IPAddress.Loopback, server.BaseAddress.Port);
        await using SslStream tls = new(connection.GetStream());
        await tls.AuthenticateAsClientAsync(
            new SslClientAuthenticationOptions { TargetHost = "localhost", CertificateChainPolicy = _ca.Policy }
        );
        return tls.RemoteCertificate!.GetSerialNumberString();
    }
}
