using RaftStore.Integration.Kubernetes;
using RaftStore.Integration.Pods;

namespace RaftStore.Integration.Helm;

/// <summary>
/// A real API server, controller manager and scheduler, with six nodes in three zones. A <see cref="FakeKubelet"/> runs
/// the pods. The namespace enforces the restricted pod security standard.
/// </summary>
internal sealed class TestKubernetes : IAsyncDisposable
{
    public const string Namespace = "store";

    private readonly PodNetwork _network = new(Families.IPv4, FakeKubelet.MaxPods);
    private ControlPlane? _plane;
    private Store? _store;
    private FakeKubelet? _kubelet;

    public FakeKubelet Kubelet => _kubelet!;

    public PodNetwork Network => _network;

    public async Task StartAsync()
    {
        Requires.NetworkNamespaces();
        Requires.Programs(
            "helm",
            "kubectl",
            "kubeadm",
            "kube-apiserver",
            "kube-controller-manager",
            "kube-scheduler",
            "etcd",
            "nsenter",
            "curl",
            "openssl"
        );
        await _network.CreateAsync();
        _plane = await ControlPlane.CreateAsync();
        _store = new Store(_plane.Pki, isEtcd: true);
        await _store.StartAsync();

        // kubectl rewrites the kubeconfig in place. A controller that started meanwhile would read an empty file.
        await RunAsync($"kubectl config set-context --current --namespace {Namespace}");

        // That plugin taints a new node until a kubelet reports. The feature gate is on by default since Kubernetes
        // 1.35.
        await _plane.StartApiServerAsync(
            _store,
            "--disable-admission-plugins=TaintNodesByCondition",
            "--feature-gates=PodTopologyLabelsAdmission=true"
        );
        _plane.StartControllers("statefulset,job,endpointslice,disruption,persistentvolume-binder,pvc-protection");
        _plane.StartScheduler();
        foreach (string node in new[] { "a1", "a2", "b1", "b2", "c1", "c2" })
        {
            Dictionary<string, string> labels = new()
            {
                ["kubernetes.io/hostname"] = node,
                ["topology.kubernetes.io/zone"] = node[..1],
            };
            await _plane.CreateAsync(
                "/api/v1/nodes",
                new
                {
                    metadata = new { name = node, labels },
                    status = new
                    {
                        allocatable = new
                        {
                            cpu = "8",
                            memory = "32Gi",
                            pods = "9",
                        },
                    },
                }
            );
        }

        await RunAsync(
            $"""
            kubectl create namespace {Namespace}
            kubectl label namespace {Namespace} pod-security.kubernetes.io/enforce=restricted
            ln -s '{Repository.Root}/deploy' deploy
            """
        );

        // The controllers run once they have created this account.
        await _plane.HoldsAsync("the controllers run", async () =>
            (await _plane.ListAsync($"/api/v1/namespaces/{Namespace}/serviceaccounts")).Count > 0
        );
        _kubelet = new FakeKubelet(_plane, _network);
    }

    /// <summary>
    /// Runs a shell script in a directory that has a link to <c>deploy</c>. It stops at the first error.
    /// </summary>
    public Task<(int Code, string Output)> TryRunAsync(string script) =>
        Programs.TryRunAsync(
            "env",
            "-C",
            _network.Directory,
            $"HOME={_network.Directory}",
            $"KUBECONFIG={_plane!.Kubeconfig}",
            "sh",
            "-ec",
            script
        );

    /// <summary>Runs a shell script that must succeed, and returns its output.</summary>
    public async Task<string> RunAsync(string script)
    {
        (int code, string output) = await TryRunAsync(script);
        if (code != 0)
        {
            string state = (await TryRunAsync("kubectl get pods,pvc,jobs,events")).Output;
            Assert.Fail($"{script}\nexited with {code}:\n{output}\n{state}\n{_kubelet?.Logs}\n{_plane!.Logs}");
        }

        return output;
    }

    public async ValueTask DisposeAsync()
    {
        using (_plane)
        using (_store)
        using (_network)
        {
            await (_kubelet?.DisposeAsync() ?? default);
        }
    }
}
