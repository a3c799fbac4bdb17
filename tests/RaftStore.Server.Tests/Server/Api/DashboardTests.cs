using System.Net;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using RaftStore.Cluster.Settings;
using RaftStore.Server.Tests.Support;
using RaftStore.Services.Errors;
using RaftStore.Testing;

namespace RaftStore.Server.Tests.Api;

/// <summary>
/// The dashboard's files and its proxy. The suite Dashboard of <c>scripts/integration.sh</c> tests the pages in a
/// browser.
/// </summary>
public sealed partial class DashboardTests(OneNode node) : IClassFixture<OneNode>
{
    [Fact]
    public async Task Files_ReachedFromThePage_AreAllServedByThisNodeUnderThePolicy()
    {
        const string Sources = "src/RaftStore.Server";
        List<Uri> found = [new Uri(node.BaseAddress, "/ui/")];
        for (int i = 0; i < found.Count; i++)
        {
            Uri file = found[i];
            Assert.Equal(node.BaseAddress.Authority, file.Authority);
            using HttpResponseMessage response = await node.Client.GetAsync(file);
            string text = await response.Content.ReadAsStringAsync();
            string policy = Assert.Single(response.Headers.GetValues("Content-Security-Policy"));

            Assert.Equal(Repository.Read(Sources + file.AbsolutePath + (i == 0 ? "index.html" : "")), text);
            Assert.StartsWith("default-src 'none'; script-src 'self';", policy);
            Assert.DoesNotContain("unsafe", policy);
            Assert.Equal(
                Path.GetExtension(file.AbsolutePath) == ".js",
                response.Content.Headers.ContentType!.MediaType == "text/javascript"
            );
            found.AddRange([
                .. Reference().Matches(text).Select(match => new Uri(file, match.Groups["path"].Value)).Except(found),
            ]);
        }

        Assert.Empty(
            Repository
                .Files(".js", ".css")
                .Where(path => path.StartsWith(Sources + "/ui/"))
                .Except(found.Select(file => Sources + file.AbsolutePath))
        );
    }

    [Fact]
    public async Task File_CachedMissingOrWithoutSlash_GetsItsStatus()
    {
        using HttpResponseMessage first = await node.Client.GetAsync("/ui/app.js");
        using HttpResponseMessage again = await node.SendAsync(
            HttpMethod.Get,
            "/ui/app.js",
            ("If-None-Match", first.Headers.ETag!.Tag)
        );
        using HttpResponseMessage other = await node.SendAsync(
            HttpMethod.Get,
            "/ui/style.css",
            ("If-None-Match", first.Headers.ETag.Tag)
        );
        using HttpResponseMessage bare = await node.Client.GetAsync("/ui");
        using HttpResponseMessage root = await node.SendAsync(HttpMethod.Get, "/", ("Accept", "text/html,*/*;q=0.8"));

        Assert.Equal((HttpStatusCode.NotModified, HttpStatusCode.OK), (again.StatusCode, other.StatusCode));
        Assert.Equal((HttpStatusCode.Found, "ui/"), (bare.StatusCode, bare.Headers.Location!.OriginalString));
        Assert.Equal((HttpStatusCode.Found, "ui/"), (root.StatusCode, root.Headers.Location!.OriginalString));
        await ProblemAssert.IsAsync(ProblemType.NotFound, await node.Client.GetAsync("/ui/nosuch.js"));
    }

    [Theory]
    [InlineData("GET", "/ui/proxy/1/v1/kv/a", "not-found")]
    [InlineData("GET", "/ui/proxy/1/ui/proxy/1/v1/status", "not-found")]
    [InlineData("GET", "/ui/proxy/1/", "not-found")]
    [InlineData("DELETE", "/ui/proxy/1/v1/status", "not-found")]
    [InlineData("GET", "/ui/proxy/example.org/v1/status", "member-not-found")]
    [InlineData("POST", "/ui/proxy/1/v1/faults", "unsupported-media-type")]
    public async Task Proxy_AnythingButAMembersOwnEndpoints_IsRefused(string method, string target, string type) =>
        await ProblemAssert.IsAsync(
            ProblemAssert.Types.Single(known => known.Name == type),
            await node.SendAsync(new HttpMethod(method), target)
        );

    [Theory]
    [InlineData("optional")]
    [InlineData("required")]
    public async Task Proxy_WithTlsAndUsers_HasOnlyTheCallersPermissions(string clientAuth)
    {
        using RaftStoreTestCertificates ca = new();
        await using TestServer server = StartWithTls(ca, ca, clientAuth);
        using HttpClient client = await ConnectAsync(server, ca, "ada");
        (await client.GetAsync("/ui/proxy/1/v1/status")).EnsureSuccessStatusCode();

        // The node's own certificate names a user who may do everything.
        (
            await client.PutAsJsonAsync("/v1/auth/users/127.0.0.1", new { password = "p", roles = new[] { "root" } })
        ).EnsureSuccessStatusCode();
        await client.PutAsJsonAsync("/v1/auth/users/root", new { password = "p", roles = new[] { "root" } });
        await client.PutAsJsonAsync("/v1/auth/users/ada", new { password = "p" });
        (await client.PostAsync("/v1/auth/enable", null)).EnsureSuccessStatusCode();

        client.DefaultRequestHeaders.Add("X-Requested-With", "dashboard");
        using HttpResponseMessage byCertificate = await client.PostAsJsonAsync(
            "/ui/proxy/1/v1/faults",
            new { tickFactor = 2 }
        );
        client.DefaultRequestHeaders.Authorization = new("Basic", Convert.ToBase64String("ada:p"u8));
        using HttpResponseMessage forbidden = await client.PostAsJsonAsync(
            "/ui/proxy/1/v1/faults",
            new { tickFactor = 2 }
        );
        client.DefaultRequestHeaders.Authorization = new("Basic", Convert.ToBase64String("root:p"u8));
        using HttpResponseMessage allowed = await client.PostAsJsonAsync(
            "/ui/proxy/1/v1/faults",
            new { stallLogMs = 1 }
        );
        JsonNode faults = JsonNode.Parse(await client.GetStringAsync("/v1/faults"))!;

        // With a Basic challenge, the browser would cover the login form with its own dialog.
        Assert.Equal(
            (HttpStatusCode.Unauthorized, "Bearer"),
            (byCertificate.StatusCode, Assert.Single(byCertificate.Headers.WwwAuthenticate).Scheme)
        );
        Assert.Contains("cannot pass your certificate on", await byCertificate.Content.ReadAsStringAsync());
        Assert.Equal((HttpStatusCode.Forbidden, HttpStatusCode.OK), (forbidden.StatusCode, allowed.StatusCode));
        Assert.Equal((1, 1), ((int)faults["stallLogMs"]!, (int)faults["tickFactor"]!));
    }

    [Fact]
    public async Task Proxy_AnotherServerAtTheMembersUrl_SaysSo()
    {
        await using TestServer server = await TestServer.StartReadyAsync(
            ("name", "lost"),
            ("advertise", node.BaseAddress.GetLeftPart(UriPartial.Authority))
        );

        string detail = await ProblemAssert.IsAsync(
            ProblemType.MemberUnreachable,
            await server.Client.GetAsync("/ui/proxy/1/v1/status")
        );

        Assert.Contains("Check --advertise of lost", detail);
    }

    // A node that is cut off may not know that authentication is on, and may forward a request without credentials.
    [Fact]
    public async Task ProxiedRequest_WithTheCertificateOfRoot_IsNotAuthenticated()
    {
        using RaftStoreTestCertificates ca = new();
        await using TestServer server = StartWithTls(ca, ca, "required");
        using HttpClient client = await ConnectAsync(server, ca, "root");
        await client.PutAsJsonAsync("/v1/auth/users/root", new { password = "p", roles = new[] { "root" } });
        (await client.PostAsync("/v1/auth/enable", null)).EnsureSuccessStatusCode();

        using HttpResponseMessage direct = await client.GetAsync("/v1/faults");
        client.DefaultRequestHeaders.Add("RaftStore-Proxied", "true");
        using HttpResponseMessage proxied = await client.GetAsync("/v1/faults");

        Assert.Equal((HttpStatusCode.OK, HttpStatusCode.Unauthorized), (direct.StatusCode, proxied.StatusCode));
    }

    [Fact]
    public async Task Proxy_MembersCertificateFromAnotherCa_SaysWhatToChange()
    {
        using RaftStoreTestCertificates forClients = new("clients"),
            forPeers = new("peers");
        await using TestServer server = StartWithTls(forClients, forPeers, "optional");
        using HttpClient client = await ConnectAsync(server, forClients, "ada");

        string detail = await ProblemAssert.IsAsync(
            ProblemType.Forbidden,
            await client.GetAsync("/ui/proxy/1/v1/status")
        );

        Assert.Contains("a CA in --peer-tls-ca", detail);
    }

    private static TestServer StartWithTls(
        RaftStoreTestCertificates forClients,
        RaftStoreTestCertificates forPeers,
        string clientAuth
    )
    {
        (TlsPaths tls, TlsPaths peer) = (
            forClients.IssueFiles("node", "127.0.0.1"),
            forPeers.IssueFiles("peer", "127.0.0.1")
        );
        return TestServer.Start(
            ("name", "127.0.0.1"),
            ("listen", "https://127.0.0.1:0"),
            ("enable-fault-injection", "true"),
            ("tls-cert", tls.Certificate),
            ("tls-key", tls.Key),
            ("tls-client-ca", forClients.CaFile),
            ("tls-client-auth", clientAuth),
            ("peer-tls-cert", peer.Certificate),
            ("peer-tls-key", peer.Key),
            ("peer-tls-ca", forPeers.CaFile)
        );
    }

    /// <summary>Returns a client with a certificate for this user, once the node is ready.</summary>
    private static async Task<HttpClient> ConnectAsync(TestServer server, RaftStoreTestCertificates ca, string user)
    {
        HttpClient client = new(new SocketsHttpHandler { SslOptions = ca.ClientOptions(user) })
        {
            BaseAddress = server.BaseAddress,
        };
        await Eventually.HoldsAsync("the node is ready", async () =>
            (await client.GetAsync("/readyz")).IsSuccessStatusCode
        );
        return client;
    }

    /// <summary>The files that a page or a module loads.</summary>
    [GeneratedRegex(
        """(^import\b[^;]*?from ?|^export \{[^;]*?from |^  <(link|script) .*(href|src)=)["'](?<path>[^"']+)["']""",
        RegexOptions.Multiline
    )]
    private static partial Regex Reference();
}
