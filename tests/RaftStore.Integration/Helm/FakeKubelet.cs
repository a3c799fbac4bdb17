using System.Collections.Concurrent;
using System.Text;
using System.Text.Json.Nodes;
using RaftStore.Integration.Kubernetes;
using RaftStore.Integration.Pods;

namespace RaftStore.Integration.Helm;

/// <summary>
/// Stands in for the kubelets, the volume provisioner and the cluster's DNS, for one Kubernetes namespace. It runs each
/// scheduled pod's command with its environment, user and volumes, probes it, restarts it, and reports its status. Each
/// new pod gets a new address. Of its containers, only the init containers and the first other one run.
/// </summary>
internal sealed class FakeKubelet : IAsyncDisposable
{
    /// <summary>The most pods at a time: five members and a job.</summary>
    public const int MaxPods = 6;

    private const string Api = $"/api/v1/namespaces/{TestKubernetes.Namespace}";

    private static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(500);

    private readonly ControlPlane _plane;
    private readonly PodNetwork _network;
    private readonly Image _image;
    private readonly ConcurrentDictionary<string, Container> _containers = [];
    private readonly PeriodicTimer _timer = new(Interval);
    private readonly Task _running;
    private int _lastHostNumber = 100;

    public FakeKubelet(ControlPlane plane, PodNetwork network)
    {
        (_plane, _network, _image) = (plane, network, new Image($"{network.Directory}/image"));
        _running = RunAsync();
    }

    /// <summary>The last lines of every container.</summary>
    public string Logs =>
        $"{_running.Exception}\n"
        + string.Join(
            "\n\n",
            _containers
                .Keys.Order()
                .Select(pod => $"--- {pod}\n{string.Join('\n', LogOf(pod).Split('\n').TakeLast(12))}")
        );

    public string LogOf(string pod) => _containers.GetValueOrDefault(pod)?.Process?.Output ?? "";

    /// <summary>Kills a pod's process. It stays down until the pod is deleted.</summary>
    public void Crash(string pod)
    {
        _containers[pod].StaysDown = true;
        _containers[pod].Process!.Kill();
    }

    /// <summary>Runs a command in a pod, as <c>kubectl exec</c> does.</summary>
    /// <param name="environment">More variables, as NAME=VALUE.</param>
    public Task<(int Code, string Output)> ExecAsync(string pod, string[] environment, params string[] command) =>
        _network.TryRunAsync(_containers[pod].Slot, _containers[pod].CommandOf(environment, command));

    public async ValueTask DisposeAsync()
    {
        _timer.Dispose();
        await _running;
    }

    private static IEnumerable<JsonNode> Each(JsonNode? array) => array?.AsArray().OfType<JsonNode>() ?? [];

    private static string NameOf(JsonNode item) => (string)item["metadata"]!["name"]!;

    private static string UidOf(JsonNode item) => (string)item["metadata"]!["uid"]!;

    // As in the downward API, a missing label is empty.
    private static string FieldOf(JsonNode pod, string path) =>
        path.Split('\'') is ["metadata.labels[", string label, "]"]
            ? (string?)pod["metadata"]!["labels"]![label] ?? ""
            : (string)path.Split('.').Aggregate(pod, (node, field) => node[field]!)!;

    private async Task RunAsync()
    {
        while (await _timer.WaitForNextTickAsync())
        {
            await ProvisionAsync();
            await PublishNamesAsync();
            foreach (
                JsonNode pod in Each((await _plane.GetAsync($"{Api}/pods"))["items"])
                    .Where(pod => pod["spec"]!["nodeName"] is not null)
            )
            {
                await (pod["metadata"]!["deletionTimestamp"] is not null ? TerminateAsync(pod) : SyncAsync(pod));
            }
        }
    }

    private async Task ProvisionAsync()
    {
        foreach (JsonNode claim in Each((await _plane.GetAsync($"{Api}/persistentvolumeclaims"))["items"]))
        {
            JsonNode wanted = claim["spec"]!["resources"]!["requests"]!;
            if (claim["spec"]!["volumeName"] is null)
            {
                await CreateVolumeAsync(claim, wanted);
            }
            else if (claim["status"]!["capacity"] is { } capacity && !JsonNode.DeepEquals(capacity, wanted))
            {
                await _plane.SendAsync(
                    HttpMethod.Patch,
                    $"{Api}/persistentvolumeclaims/{NameOf(claim)}/status",
                    new { status = new { capacity = wanted } }
                );
            }
        }
    }

    private async Task CreateVolumeAsync(JsonNode claim, JsonNode capacity) =>
        await _plane.SendAsync(
            HttpMethod.Post,
            "/api/v1/persistentvolumes",
            new
            {
                metadata = new { name = UidOf(claim) },
                spec = new
                {
                    capacity,
                    accessModes = claim["spec"]!["accessModes"],
                    storageClassName = (string?)claim["spec"]!["storageClassName"],
                    hostPath = new { path = $"{_network.Directory}/{UidOf(claim)}" },
                    claimRef = new
                    {
                        @namespace = TestKubernetes.Namespace,
                        name = NameOf(claim),
                        uid = UidOf(claim),
                    },
                },
            }
        );

    // There is no kube-proxy, so a service with a cluster IP resolves to its endpoints too.
    private async Task PublishNamesAsync()
    {
        JsonNode slices = await _plane.GetAsync(
            $"/apis/discovery.k8s.io/v1/namespaces/{TestKubernetes.Namespace}/endpointslices"
        );
        _image.WriteHosts(
            from slice in Each(slices["items"])
            let service = (string)slice["metadata"]!["labels"]!["kubernetes.io/service-name"]!
            from endpoint in Each(slice["endpoints"])
            where (bool)endpoint["conditions"]!["ready"]!
            from name in endpoint["hostname"] is { } host ? [service, $"{host}.{service}"] : new[] { service }
            let qualified = $"{name}.{TestKubernetes.Namespace}.svc"
            select $"{endpoint["addresses"]![0]} {qualified}.cluster.local {qualified} {name}"
        );
    }

    private async Task TerminateAsync(JsonNode pod)
    {
        if (
            _containers.TryGetValue(NameOf(pod), out Container? container)
            && container.Process is { HasExited: false } process
        )
        {
            if (!container.StaysDown)
            {
                container.StaysDown = true;
                process.Signal(Signals.Terminate);
            }

            return;
        }

        _containers.TryRemove(NameOf(pod), out _);
        await _plane.SendAsync(
            HttpMethod.Delete,
            $"{Api}/pods/{NameOf(pod)}",
            new { gracePeriodSeconds = 0, preconditions = new { uid = UidOf(pod) } }
        );
    }

    private async Task SyncAsync(JsonNode pod)
    {
        if (!_containers.TryGetValue(NameOf(pod), out Container? container) || container.Uid != UidOf(pod))
        {
            int slot = Enumerable
                .Range(1, MaxPods)
                .Except(_containers.Values.Where(other => !other.HasEnded).Select(other => other.Slot))
                .First();
            await _network.MoveAsync(slot, ++_lastHostNumber);
            container = _containers[NameOf(pod)] = new Container(UidOf(pod), slot, _network.AddressesOf(slot).Single());
        }

        JsonNode spec = Each(pod["spec"]!["containers"]).First();
        container.HasEnded =
            container.Process is { HasExited: true } && (string?)pod["spec"]!["restartPolicy"] == "Never";
        if (container is { Process: null or { HasExited: true }, HasEnded: false, StaysDown: false })
        {
            foreach (JsonNode init in container.Process is null ? Each(pod["spec"]!["initContainers"]) : [])
            {
                await StartAsync(pod, init, container);
                Assert.True(await container.Process!.ExitCodeAsync() == 0, container.Process.Output);
            }

            await StartAsync(pod, spec, container);
        }

        int? exitCode = container.HasEnded ? await container.Process!.ExitCodeAsync() : null;
        bool isReady = !container.Process!.HasExited && await ProbeAsync(spec, container.Address);
        if (container.Reported != (isReady, exitCode))
        {
            container.Reported = (isReady, exitCode);
            object state = exitCode is null ? new { running = new { } } : new { terminated = new { exitCode } };
            await _plane.SendAsync(
                HttpMethod.Patch,
                $"{Api}/pods/{NameOf(pod)}/status",
                new
                {
                    status = new
                    {
                        phase = exitCode switch
                        {
                            null => "Running",
                            0 => "Succeeded",
                            _ => "Failed",
                        },
                        podIP = container.Address,
                        podIPs = new[] { new { ip = container.Address } },
                        conditions = new[]
                        {
                            new
                            {
                                type = "Ready",
                                status = isReady ? "True" : "False",
                                lastTransitionTime = DateTime.UtcNow,
                            },
                        },
                        containerStatuses = new[]
                        {
                            new
                            {
                                name = (string?)spec["name"],
                                ready = isReady,
                                state,
                            },
                        },
                    },
                }
            );
        }
    }

    // A pod counts as ready only if both of its probes pass.
    private async Task<bool> ProbeAsync(JsonNode spec, string address)
    {
        string[] urls =
        [
            .. from get in new[]
            {
                spec["livenessProbe"]?["httpGet"],
                spec["readinessProbe"]?["httpGet"],
            }.OfType<JsonNode>()
            let port = Each(spec["ports"]).Single(port => (string?)port["name"] == (string?)get["port"])
            select $"http://{address}:{port["containerPort"]}{get["path"]}",
        ];
        return urls.Length == 0
            || (
                await _network.TryRunAsync(PodNetwork.Outside, ["curl", "-fs", "-m", "2", "--fail-early", .. urls])
            ).Code == 0;
    }

    private async Task StartAsync(JsonNode pod, JsonNode spec, Container container)
    {
        Dictionary<string, string> variables = [];
        foreach (JsonNode source in Each(spec["envFrom"]))
        {
            foreach ((string key, byte[] value) in await ReadSecretAsync(source["secretRef"]!["name"]))
            {
                variables[key] = Encoding.UTF8.GetString(value);
            }
        }

        foreach (JsonNode variable in Each(spec["env"]))
        {
            variables[(string)variable["name"]!] =
                variable["valueFrom"] is not { } source ? Expand(variable["value"]!)
                : source["configMapKeyRef"] is { } map
                    ? (string)(await _plane.GetAsync($"{Api}/configmaps/{map["name"]}"))["data"]![(string)map["key"]!]!
                : FieldOf(pod, (string)source["fieldRef"]!["fieldPath"]!);
        }

        List<(string, string)> volumes = [];
        foreach (JsonNode mount in Each(spec["volumeMounts"]))
        {
            JsonNode volume = Each(pod["spec"]!["volumes"])
                .Single(volume => (string?)volume["name"] == (string?)mount["name"]);
            volumes.Add((await PrepareVolumeAsync(pod, volume), (string)mount["mountPath"]!));
        }

        JsonNode security = pod["spec"]!["securityContext"]!;
        container.CommandOf = (more, command) =>
            _image.Command(
                $"{security["runAsUser"]}:{security["runAsGroup"]}",
                volumes,
                [.. variables.Select(pair => $"{pair.Key}={pair.Value}"), .. more],
                command
            );
        string[] entrypoint = spec["command"] is { } given ? [.. Each(given).Select(Expand)] : [Image.Entrypoint];
        container.Process = _network.Start(
            container.Slot,
            container.CommandOf([], [.. entrypoint, .. Each(spec["args"]).Select(Expand)])
        );

        string Expand(JsonNode text) =>
            variables.Aggregate((string)text!, (done, pair) => done.Replace($"$({pair.Key})", pair.Value));
    }

    /// <summary>Returns a volume's directory. It belongs to root and to the pod's <c>fsGroup</c>.</summary>
    private async Task<string> PrepareVolumeAsync(JsonNode pod, JsonNode volume)
    {
        string path =
            $"{_network.Directory}/"
            + (
                volume["persistentVolumeClaim"] is { } claim
                    ? UidOf(await _plane.GetAsync($"{Api}/persistentvolumeclaims/{claim["claimName"]}"))
                    : $"{UidOf(pod)}-{volume["name"]}"
            );
        if (Directory.Exists(path))
        {
            return path;
        }

        Directory.CreateDirectory(path);
        if (volume["secret"] is { } secret)
        {
            foreach ((string key, byte[] value) in await ReadSecretAsync(secret["secretName"]))
            {
                await File.WriteAllBytesAsync($"{path}/{key}", value);
                File.SetUnixFileMode($"{path}/{key}", (UnixFileMode)(int)secret["defaultMode"]!);
            }
        }
        else if (volume["projected"] is { } projected)
        {
            foreach (JsonNode source in Each(projected["sources"]))
            {
                await ProjectAsync(pod, source, path);
            }
        }
        else
        {
            await Programs.RunAsync("chmod", "g+rwxs", path);
        }

        await Programs.RunAsync("chgrp", "-R", $"{pod["spec"]!["securityContext"]!["fsGroup"]}", path);
        return path;
    }

    private async Task ProjectAsync(JsonNode pod, JsonNode source, string directory)
    {
        if (source["serviceAccountToken"] is { } wanted)
        {
            string token = await _plane.IssueTokenAsync(
                TestKubernetes.Namespace,
                (string)pod["spec"]!["serviceAccountName"]!,
                (string?)wanted["audience"]
            );
            await File.WriteAllTextAsync($"{directory}/{wanted["path"]}", token);
            return;
        }

        foreach (
            (string key, JsonNode? value) in (
                await _plane.GetAsync($"{Api}/configmaps/{source["configMap"]!["name"]}")
            )["data"]!.AsObject()
        )
        {
            await File.WriteAllTextAsync($"{directory}/{key}", (string?)value);
        }
    }

    private async Task<IEnumerable<(string Key, byte[] Value)>> ReadSecretAsync(JsonNode? name) =>
        (await _plane.GetAsync($"{Api}/secrets/{name}"))["data"]!
            .AsObject()
            .Select(pair => (pair.Key, Convert.FromBase64String((string)pair.Value!)));

    /// <param name="Slot">The number of its network namespace.</param>
    private sealed record Container(string Uid, int Slot, string Address)
    {
        public ServerProcess? Process { get; set; }

        /// <summary>
        /// Builds the command that runs a program in this container, from more variables and the program's own command.
        /// </summary>
        public Func<string[], string[], string[]> CommandOf { get; set; } = null!;

        public bool StaysDown { get; set; }

        /// <summary>True once a job's process has exited.</summary>
        public bool HasEnded { get; set; }

        public (bool IsReady, int? ExitCode)? Reported { get; set; }
    }
}
