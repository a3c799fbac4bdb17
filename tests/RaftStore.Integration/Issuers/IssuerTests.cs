using System.Buffers.Text;
using System.Net.Http.Headers;
using System.Net.Security;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text.Json.Nodes;
using RaftStore.Integration.Dashboard;
using RaftStore.Integration.Kubernetes;
using static Microsoft.Playwright.Assertions;

namespace RaftStore.Integration.Issuers;

/// <summary>Real issuers, set up as <c>docs/log-in-without-a-password.md</c> says. The user web owns <c>shop/</c>.</summary>
public sealed class IssuerTests(ITestOutputHelper output) : IDisposable
{
    private const string Access = """
        {"roles":[{"name":"shop","permissions":[{"prefix":"shop/","access":"readwrite"}]}],"users":[{"name":"web","roles":["shop"]}]}
        """;

    private readonly TempDirectory _directory = new();

    public void Dispose() => _directory.Dispose();

    [Fact]
    public async Task Kubernetes_WithItsOwnDataInTheCluster_LogsInRotatesAndStops()
    {
        Requires.Programs("kubeadm", "kube-apiserver", "etcdctl");
        using ControlPlane plane = await ControlPlane.CreateAsync();
        using Store store = new(plane.Pki, isEtcd: false);
        string ownToken = _directory.PathOf("own-token");
        store.Cluster.ExtraArguments =
        [
            "--issuer-token-file",
            $"{plane.Url}={ownToken}",
            "--data-key-file",
            Write("data.key", RandomNumberGenerator.GetHexString(64)),
        ];
        await store.StartAsync();
        await KvctlAsync("auth", "apply", Write("access.json", Access));
        await KvctlAsync("user", "add", "kube-apiserver-etcd-client", "--role", "root", "--no-password");
        await KvctlAsync("auth", "enable");
        await plane.StartApiServerAsync(store);
        await plane.CreateAsync("/api/v1/namespaces", new { metadata = new { name = "shop" } });
        await plane.CreateAsync("/api/v1/namespaces/shop/serviceaccounts", new { metadata = new { name = "web" } });
        await File.WriteAllTextAsync(ownToken, await plane.IssueTokenAsync("shop", "web", audience: null));
        await KvctlAsync(
            "issuer",
            "add",
            "k8s",
            "--issuer",
            "https://kubernetes",
            "--audience",
            "raftstore",
            "--jwks-url",
            $"{plane.Url}/openid/v1/jwks",
            "--ca",
            $"{plane.Pki}/ca.crt"
        );
        await KvctlAsync(
            "issuer",
            "map",
            "k8s",
            "--claim",
            "/kubernetes.io/namespace=shop",
            "/kubernetes.io/serviceaccount/name=web",
            "--user",
            "web"
        );

        // These nodes require a certificate. This one belongs to no user.
        SslClientAuthenticationOptions tls = new()
        {
            ClientCertificates =
            [
                X509Certificate2.CreateFromPemFile(
                    $"{plane.Pki}/etcd/healthcheck-client.crt",
                    $"{plane.Pki}/etcd/healthcheck-client.key"
                ),
            ],
            CertificateChainPolicy = new X509ChainPolicy
            {
                TrustMode = X509ChainTrustMode.CustomRootTrust,
                RevocationMode = X509RevocationMode.NoCheck,
                CustomTrustStore = { X509CertificateLoader.LoadCertificateFromFile($"{plane.Pki}/etcd/ca.crt") },
            },
        };
        string token = await RotateAndStopAsync(
            store.Endpoints.Split(','),
            tls,
            () => plane.IssueTokenAsync("shop", "web", "raftstore"),
            async () =>
            {
                using ECDsa key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
                string path = Write("next.key", key.ExportECPrivateKeyPem());
                plane.KillApiServer();
                await plane.StartApiServerAsync(
                    store,
                    $"--service-account-key-file={path}",
                    $"--service-account-signing-key-file={path}"
                );
            },
            plane.KillApiServer
        );

        // The keys are on the nodes' disks, so the order in which everything returns does not matter.
        store.Kill();
        await store.StartAsync();
        Assert.Equal((0, "OK"), await store.EtcdctlAsync("--user=web", $"--password={token}", "put", "shop/k", "v"));
        Assert.Contains(
            "permission denied",
            (await store.EtcdctlAsync("--user=web", $"--password={token}", "get", "/registry/")).Output
        );

        Task KvctlAsync(params string[] arguments) => Programs.RunAsync(store.KvctlCommand(arguments));
    }

    [Fact]
    public async Task Vault_IdentityToken_LogsInRotatesAndStops()
    {
        Requires.Programs("vault");
        string host = $"127.0.0.1:{Ports.Next()}";
        using ServerProcess vault = ServerProcess.StartProgram([
            "vault",
            "server",
            "-dev",
            "-dev-no-store-token",
            "-dev-root-token-id=root",
            $"-dev-listen-address={host}",
        ]);
        using HttpClient http = new() { BaseAddress = new Uri($"http://{host}/v1/") };
        await vault.PrintsAsync("Root Token");
        await PostAsync("sys/auth/userpass", new { type = "userpass" });
        await PostAsync(
            "sys/policy/token",
            new { policy = """path "identity/oidc/token/*" { capabilities = ["read"] }""" }
        );
        await PostAsync("auth/userpass/users/web", new { password = "test", policies = "token" });
        await PostAsync("identity/oidc/key/raftstore", new { allowed_client_ids = "raftstore" });
        await PostAsync("identity/oidc/role/raftstore", new { key = "raftstore", client_id = "raftstore" });
        JsonNode login = (await http.PostAsJsonAsync("auth/userpass/login/web", new { password = "test" }).JsonAsync())[
            "auth"
        ]!;
        http.DefaultRequestHeaders.Add("X-Vault-Token", (string)login["client_token"]!);
        using LoopbackCluster cluster = await StartAsync(
            $"http://{host}/v1/identity/oidc",
            $"/sub={login["entity_id"]}"
        );

        await RotateAndStopAsync(
            cluster,
            IssueAsync,
            async () =>
            {
                // Vault publishes its next key in advance, so only a second rotation brings an unknown one.
                await PostAsync("identity/oidc/key/raftstore/rotate", new { });
                await PostAsync("identity/oidc/key/raftstore/rotate", new { });
            },
            vault.Kill
        );

        async Task<string> IssueAsync() =>
            (string)(await http.GetAsync("identity/oidc/token/raftstore").JsonAsync())["data"]!["token"]!;

        async Task PostAsync(string path, object body)
        {
            using HttpRequestMessage request = new(HttpMethod.Post, path)
            {
                Content = JsonContent.Create(body),
                Headers = { { "X-Vault-Token", "root" } },
            };
            using HttpResponseMessage response = await http.SendAsync(request);
            await response.AssertSuccessAsync();
        }
    }

    [Fact]
    public async Task OidcProvider_AccessToken_LogsInRotatesAndStops()
    {
        using OidcProvider provider = new("https://unused.example/");
        await provider.StartWithNewKeyAsync();
        using LoopbackCluster cluster = await StartAsync(provider.Url, "/client_id=job");

        await RotateAndStopAsync(cluster, provider.IssueTokenAsync, provider.StartWithNewKeyAsync, provider.Stop);
    }

    [Fact]
    public async Task Dashboard_SignOnThroughAFollower_ShowsThePersonAsAuthor()
    {
        using LoopbackCluster cluster = await LoopbackCluster.StartSecuredAsync(3);
        TestNode node = await cluster.FollowerAsync();
        using OidcProvider provider = new($"{node.ClientAddress}/ui/");
        await provider.StartWithNewKeyAsync();
        await KvctlAsync(cluster, "auth", "apply", Write("access.json", Access));
        await KvctlAsync(
            cluster,
            "issuer",
            "add",
            "company",
            "--issuer",
            provider.Url,
            "--client-id",
            "dashboard",
            "--scope",
            "groups"
        );
        await KvctlAsync(
            cluster,
            "issuer",
            "map",
            "company",
            "--claim",
            "/groups=shop",
            "--role",
            "shop",
            "--role",
            "root"
        );
        await cluster.PutAsync(node, "shop/color", "red");
        await using Browser browser = await Browser.OpenAsync(node, issuer: provider.Url);

        await SignOnAsync("eve");
        await Expect(browser.Page.GetByText("no rule gives you a role")).ToBeVisibleAsync();
        await browser.CheckLooksAsync("sign-on");

        await browser.Page.Context.ClearCookiesAsync();
        await SignOnAsync("ada");
        await browser.FollowAsync("Keys");
        await browser.FollowAsync("shop/");
        await browser.FollowAsync("color");
        await browser.Button("Edit").ClickAsync();
        await browser.Field("Value").FillAsync("blue");
        await browser.Button("Save").ClickAsync();

        await Expect(browser.Card("History")).ToContainTextAsync("Ada Example (company)");
        await browser.CheckLooksAsync("signed-on");

        async Task SignOnAsync(string name)
        {
            await browser.Button("Sign on with company").ClickAsync();
            await browser.Field("Name").FillAsync(name);
            await browser.Button("Continue").ClickAsync();
        }
    }

    private static Task<string> KvctlAsync(LoopbackCluster cluster, params string[] arguments) =>
        Programs.RunAsync([
            .. Programs.Kvctl,
            .. arguments,
            "--endpoints",
            cluster.Nodes[0].ClientAddress,
            "--cacert",
            cluster.Certificates!.CaFile,
            "--cert",
            $"{cluster.RootFiles}.crt",
            "--key",
            $"{cluster.RootFiles}.key",
        ]);

    private static string? KeyIdOf(string token) =>
        (string?)JsonNode.Parse(Base64Url.DecodeFromChars(token.Split('.')[0]))!["kid"];

    private string Write(string name, string text)
    {
        File.WriteAllText(_directory.PathOf(name), text);
        return _directory.PathOf(name);
    }

    private async Task<LoopbackCluster> StartAsync(string issuer, string claim)
    {
        LoopbackCluster cluster = await LoopbackCluster.StartSecuredAsync(3);
        try
        {
            await KvctlAsync(cluster, "auth", "apply", Write("access.json", Access));
            await KvctlAsync(cluster, "issuer", "add", "platform", "--issuer", issuer, "--audience", "raftstore");
            await KvctlAsync(cluster, "issuer", "map", "platform", "--claim", claim, "--user", "web");
            return cluster;
        }
        catch
        {
            cluster.Dispose();
            throw;
        }
    }

    private Task<string> RotateAndStopAsync(
        LoopbackCluster cluster,
        Func<Task<string>> issue,
        Func<Task> rotate,
        Action stop
    ) =>
        RotateAndStopAsync(
            [.. cluster.Nodes.Select(node => node.ClientAddress)],
            cluster.Certificates!.ClientOptions("nobody"),
            issue,
            rotate,
            stop
        );

    /// <summary>
    /// Puts through all nodes without any retry, while the issuer changes its key and then stops. No put may fail.
    /// </summary>
    /// <returns>A token that was first used after the issuer had stopped.</returns>
    private async Task<string> RotateAndStopAsync(
        string[] nodes,
        SslClientAuthenticationOptions tls,
        Func<Task<string>> issue,
        Func<Task> rotate,
        Action stop
    )
    {
        using HttpClient http = new(new SocketsHttpHandler { SslOptions = tls });
        using CancellationTokenSource over = new();
        string token = await issue();
        int puts = 0;
        Task load = Task.WhenAll(nodes.Concat(nodes).Select(PutAsync));
        await ServeAsync();

        await rotate();
        string next = await issue();
        Assert.NotEqual(KeyIdOf(token), KeyIdOf(next));
        token = next;
        await ServeAsync();

        next = await issue();
        stop();
        token = next;
        await ServeAsync();

        await over.CancelAsync();
        await load;
        output.WriteLine($"{puts} puts with tokens of {token.Length} characters, and none failed");
        return token;

        async Task ServeAsync()
        {
            int goal = Volatile.Read(ref puts) + 3000;
            await Eventually.HoldsAsync("the puts go on", () => load.IsCompleted || Volatile.Read(ref puts) >= goal);
        }

        async Task PutAsync(string node)
        {
            while (!over.IsCancellationRequested)
            {
                using HttpRequestMessage request = new(HttpMethod.Put, $"{node}/v1/kv/shop/k")
                {
                    Content = new StringContent("v"),
                };
                request.Headers.Authorization = new AuthenticationHeaderValue("Bearer", token);
                using HttpResponseMessage response = await http.SendAsync(request);
                await response.AssertSuccessAsync();
                Interlocked.Increment(ref puts);
            }
        }
    }
}
