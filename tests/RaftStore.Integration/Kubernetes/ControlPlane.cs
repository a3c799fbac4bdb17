using System.Net;
using System.Security.Cryptography.X509Certificates;
using System.Text.Json.Nodes;

namespace RaftStore.Integration.Kubernetes;

/// <summary>
/// A real kube-apiserver and controller manager, with certificates from kubeadm. There is no kubelet, so pods are
/// created but never run.
/// </summary>
internal sealed class ControlPlane : IDisposable
{
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("raftstore-kubernetes-");
    private readonly int _port = Ports.Next();
    private ServerProcess? _apiServer,
        _controllers,
        _scheduler;
    private HttpClient _admin = null!;

    /// <summary>The directory of kubeadm's certificates.</summary>
    public string Pki => $"{_directory}/pki";

    /// <summary>Where the API server listens.</summary>
    public string Url => $"https://127.0.0.1:{_port}";

    /// <summary>A configuration file for clients. The API server permits every request.</summary>
    public string Kubeconfig => $"{_directory}/controller-manager.conf";

    /// <summary>The last lines of the API server and the controller manager.</summary>
    public string Logs =>
        string.Join(
            "\n\n",
            new[] { _apiServer, _controllers }.Select(one =>
                string.Join('\n', (one?.Output ?? "").Split('\n').TakeLast(15))
            )
        );

    public static async Task<ControlPlane> CreateAsync()
    {
        ControlPlane plane = new();
        await Programs.RunAsync(
            "kubeadm",
            "init",
            "phase",
            "certs",
            "all",
            "--config",
            await plane.WriteConfigAsync("{}")
        );
        await Programs.RunAsync(
            "kubeadm",
            "init",
            "phase",
            "kubeconfig",
            "controller-manager",
            "--config",
            await plane.WriteConfigAsync("{}"),
            "--kubeconfig-dir",
            plane._directory.FullName
        );
        string kubeconfig = await File.ReadAllTextAsync(plane.Kubeconfig);
        await File.WriteAllTextAsync(
            plane.Kubeconfig,
            kubeconfig.Replace("192.0.2.1:6443", $"127.0.0.1:{plane._port}")
        );
        SocketsHttpHandler handler = new() { MaxConnectionsPerServer = 32 };
        handler.SslOptions.CertificateChainPolicy = new X509ChainPolicy
        {
            TrustMode = X509ChainTrustMode.CustomRootTrust,
            RevocationMode = X509RevocationMode.NoCheck,
            CustomTrustStore = { X509CertificateLoader.LoadCertificateFromFile($"{plane.Pki}/ca.crt") },
        };
        handler.SslOptions.ClientCertificates =
        [
            X509Certificate2.CreateFromPemFile(
                $"{plane.Pki}/apiserver-kubelet-client.crt",
                $"{plane.Pki}/apiserver-kubelet-client.key"
            ),
        ];
        plane._admin = new HttpClient(handler) { BaseAddress = new Uri(plane.Url) };
        return plane;
    }

    /// <summary>
    /// What kubeadm's checks before an installation say with this store as external etcd. Others fail here, such as
    /// that for a kubelet.
    /// </summary>
    public async Task<string> PreflightAsync(Store store) =>
        (
            await Programs.TryRunAsync(
                "kubeadm",
                "init",
                "phase",
                "preflight",
                "--dry-run",
                "-v=2",
                "--config",
                await WriteConfigAsync(
                    $$"""
                    {external: {endpoints: [{{string.Join(
                        ',',
                        store.Endpoints.Split(',').Select(url => $"'{url}'")
                    )}}], caFile: {{Pki}}/etcd/ca.crt,
                      certFile: {{Pki}}/apiserver-etcd-client.crt, keyFile: {{Pki}}/apiserver-etcd-client.key} }
                    """
                )
            )
        ).Output;

    /// <summary>Starts the API server, and waits until it is ready.</summary>
    public async Task StartApiServerAsync(Store store, params string[] flags)
    {
        _apiServer = ServerProcess.StartProgram([
            "kube-apiserver",
            $"--etcd-servers={store.Endpoints}",
            $"--etcd-cafile={Pki}/etcd/ca.crt",
            $"--etcd-certfile={Pki}/apiserver-etcd-client.crt",
            $"--etcd-keyfile={Pki}/apiserver-etcd-client.key",
            "--bind-address=127.0.0.1",
            $"--secure-port={_port}",
            "--advertise-address=192.0.2.1",
            $"--tls-cert-file={Pki}/apiserver.crt",
            $"--tls-private-key-file={Pki}/apiserver.key",
            $"--client-ca-file={Pki}/ca.crt",
            $"--service-account-key-file={Pki}/sa.pub",
            $"--service-account-signing-key-file={Pki}/sa.key",
            "--service-account-issuer=https://kubernetes",
            "--service-cluster-ip-range=10.96.0.0/12",
            .. flags,
        ]);
        await HoldsAsync("the API server is ready", async () =>
            await SendAsync(HttpMethod.Get, "/readyz") == HttpStatusCode.OK
        );
    }

    public void KillApiServer()
    {
        _apiServer?.Dispose();
        _apiServer = null;
    }

    /// <summary>
    /// Without leader election it outlives a restart of the API server, with the revisions that it remembers.
    /// </summary>
    public void StartControllers(string controllers = "deployment,replicaset") =>
        _controllers = ServerProcess.StartProgram([
            "kube-controller-manager",
            $"--kubeconfig={Kubeconfig}",
            "--leader-elect=false",
            "--secure-port=0",
            $"--controllers={controllers},serviceaccount,garbagecollector",
        ]);

    // A pod can stay pending although its claim was bound a moment later. By default, the scheduler tries such a pod
    // again only after five minutes.
    public void StartScheduler() =>
        _scheduler = ServerProcess.StartProgram([
            "kube-scheduler",
            $"--kubeconfig={Kubeconfig}",
            "--leader-elect=false",
            "--secure-port=0",
            "--pod-max-in-unschedulable-pods-duration=5s",
        ]);

    public async Task<HttpStatusCode> SendAsync(HttpMethod method, string path, object? body = null)
    {
        using HttpRequestMessage request = new(method, path)
        {
            Content = body is null ? null : JsonContent.Create(body),
        };
        if (method == HttpMethod.Patch)
        {
            request.Content!.Headers.ContentType = new("application/merge-patch+json");
        }

        using HttpResponseMessage response = await _admin.SendAsync(request);
        return response.StatusCode;
    }

    public async Task CreateAsync(string path, object body) =>
        Assert.Equal(HttpStatusCode.Created, await SendAsync(HttpMethod.Post, path, body));

    public async Task<JsonNode> GetAsync(string path) => (await _admin.GetFromJsonAsync<JsonNode>(path))!;

    /// <summary>Issues a token for a service account, as a kubelet would ask for it.</summary>
    /// <param name="audience">Null for the API server's own.</param>
    public async Task<string> IssueTokenAsync(string space, string account, string? audience)
    {
        object request = new { spec = new { audiences = audience is null ? null : new[] { audience } } };
        using HttpResponseMessage response = await _admin.PostAsJsonAsync(
            $"/api/v1/namespaces/{space}/serviceaccounts/{account}/token",
            request
        );
        await response.AssertSuccessAsync();
        return (string)(await response.JsonAsync())["status"]!["token"]!;
    }

    /// <summary>The names of a collection's objects, read in pages of 500.</summary>
    public async Task<List<string>> ListAsync(string path, string query = "")
    {
        List<string> names = [];
        string? next = "";
        do
        {
            JsonNode page = await GetAsync($"{path}?limit=500&continue={Uri.EscapeDataString(next)}&{query}");
            names.AddRange(page["items"]!.AsArray().Select(item => (string)item!["metadata"]!["name"]!));
            next = (string?)page["metadata"]!["continue"];
        } while (!string.IsNullOrEmpty(next));
        return names;
    }

    /// <summary>Waits for a condition. Requests may fail meanwhile.</summary>
    public Task HoldsAsync(string what, Func<Task<bool>> condition) =>
        Eventually.HoldsAsync(
            what,
            async () =>
            {
                try
                {
                    return await condition();
                }
                catch (HttpRequestException)
                {
                    return false;
                }
            },
            () => Logs
        );

    public void Dispose()
    {
        _scheduler?.Dispose();
        _controllers?.Dispose();
        _apiServer?.Dispose();
        _admin?.Dispose();
        _directory.Delete(recursive: true);
    }

    private async Task<string> WriteConfigAsync(string etcd)
    {
        await File.WriteAllTextAsync(
            $"{_directory}/kubeadm.yaml",
            $$"""
            apiVersion: kubeadm.k8s.io/v1beta4
            kind: InitConfiguration
            localAPIEndpoint: {advertiseAddress: 192.0.2.1}
            nodeRegistration: {name: control, criSocket: "unix://{{_directory}}/none.sock", imagePullPolicy: Never}
            ---
            apiVersion: kubeadm.k8s.io/v1beta4
            kind: ClusterConfiguration
            kubernetesVersion: {{(await Programs.RunAsync("kubeadm", "version", "-o", "short")).Trim()}}
            certificatesDir: {{Pki}}
            apiServer: {certSANs: [127.0.0.1]}
            etcd: {{etcd}}
            """
        );
        return $"{_directory}/kubeadm.yaml";
    }
}
