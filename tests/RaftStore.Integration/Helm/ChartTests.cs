using System.Text.Json.Nodes;
using System.Text.RegularExpressions;

namespace RaftStore.Integration.Helm;

/// <summary>Installs the chart and operates it as <c>docs/run-on-kubernetes.md</c> says.</summary>
public sealed class ChartTests : IAsyncDisposable
{
    private const string Chart = "deploy/helm/raftstore";

    // The API server needs definitions to accept the resources of the Prometheus operator. These accept any fields.
    private const string PrometheusOperator = """
        for kind in ServiceMonitor PrometheusRule; do
        plural=$(echo ${kind}s | tr A-Z a-z)
        kubectl create -f - <<END
        apiVersion: apiextensions.k8s.io/v1
        kind: CustomResourceDefinition
        metadata: {name: $plural.monitoring.coreos.com}
        spec:
          group: monitoring.coreos.com
          scope: Namespaced
          names: {kind: $kind, plural: $plural}
          versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}}]
        END
        done
        kubectl wait --for=condition=Established crd --all
        """;

    private const string BackupValues = """
        kubectl create secret generic backup-key --from-literal=key=$(openssl rand -hex 32)
        kubectl create -f - <<END
        apiVersion: v1
        kind: PersistentVolumeClaim
        metadata: {name: backups}
        spec: {accessModes: [ReadWriteMany], resources: {requests: {storage: 1Gi}}}
        END
        cat >values.yaml <<END
        insecure: true
        backup: {to: /backups, claimName: backups, keySecret: backup-key, interval: 10m, keep: 2}
        extraArgs: [--backup-archive-interval=200ms]
        END
        """;

    // The server can open its audit log only if the init container has made that directory in the shared volume.
    private const string ExtraValues = """
        kubectl create -f - <<END
        apiVersion: storage.k8s.io/v1
        kind: StorageClass
        metadata: {name: growing}
        provisioner: store.test/fake
        allowVolumeExpansion: true
        END
        cat >values.yaml <<END
        persistence: {storageClass: growing}
        extraArgs: [--audit-log=/shared/made/audit.log]
        extraVolumes: [{name: shared, emptyDir: {}}]
        extraVolumeMounts: &mounts [{name: shared, mountPath: /shared}]
        extraInitContainers:
          - name: prepare
            image: raftstore
            command: [/usr/bin/kvctl, tls, init, /shared/made, unused]
            volumeMounts: *mounts
            securityContext: &restricted {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
        extraContainers: [{name: shipper, image: shipper, volumeMounts: *mounts, securityContext: *restricted}]
        END
        """;

    private static readonly string[] Passwords =
    [
        "KVCTL_PASSWORD=long and secret",
        "KVCTL_NEW_PASSWORD=long and secret",
    ];

    private readonly TestKubernetes _kubernetes = new();
    private string[] _login = [];

    [Theory]
    [InlineData("", "either tls.secretName")]
    [InlineData("insecure=true,tls.secretName=tls", "not both")]
    [InlineData("insecure=true,replicas=4", "replicas")]
    [InlineData("insecure=true,replicaCount=5", "replicaCount")]
    [InlineData("insecure=true,resources.limits.memory=null", "memory")]
    [InlineData("insecure=true,backup.to=/backups", "backup.claimName")]
    [InlineData("insecure=true,backup.to=bucket", "backup")]
    [InlineData("insecure=true,backup.to=s3://bucket,restore.enabled=true", "replicas=1")]
    [InlineData("insecure=true,backup.to=s3://bucket,backup.roleArn=arn:aws:iam::1:role/backups", "serviceAccountName")]
    [InlineData("insecure=true,backup.to=s3://bucket,backup.keepDaily=-1", "keepDaily")]
    [InlineData("insecure=true,readReplicas.count=65", "count")]
    [InlineData(
        "insecure=true,backup.to=s3://bucket,restore.enabled=true,replicas=1,readReplicas.count=1",
        "readReplicas.count=0"
    )]
    [InlineData("insecure=true,backup.to=s3://bucket,networkPolicy.enabled=true", "networkPolicy.extraEgress")]
    [InlineData("insecure=true,extraContainers[0].image=shipper", "name")]
    [InlineData("insecure=true,backup.to=s3://bucket,dataKeySecret=key", "backup.keySecret")]
    [InlineData("insecure=true,access.enabled=true", "tls.secretName")]
    [InlineData("tls.secretName=tls,access.enabled=true,networkPolicy.enabled=true", "its API server")]
    public async Task Values_ThatCannotWork_AreRefused(string values, string advice)
    {
        Requires.Programs("helm");

        (int code, string output) = await Programs.TryRunAsync(
            "helm",
            "template",
            $"{Repository.Root}/{Chart}",
            $"--set={values}"
        );

        Assert.True(code != 0 && output.Contains(advice), output);
    }

    [Fact]
    public async Task Values_PrivateCaAndWebIdentity_ReachTheServerAndTheRestore()
    {
        Requires.Programs("helm");

        string output = await Programs.RunAsync(
            "helm",
            "template",
            $"{Repository.Root}/{Chart}",
            "--set=insecure=true,replicas=1,restore.enabled=true",
            "--set=serviceAccountName=raftstore,backup.to=s3://bucket,backup.caSecret=ca,backup.roleArn=arn:aws:iam::1:role/backups,backup.keepDaily=0"
        );

        Assert.All(
            [
                "AWS_CA_BUNDLE, value: /etc/raftstore/s3-ca/",
                "mountPath: /etc/raftstore/s3-ca,",
                "AWS_ROLE_ARN",
                "mountPath: /etc/raftstore/s3-token,",
                "AWS_WEB_IDENTITY_TOKEN_FILE, value: /etc/raftstore/s3-token/token",
            ],
            text => Assert.Equal(2, output.AsSpan().Count(text))
        );
        Assert.Contains("serviceAccountToken: {path: token, audience: \"sts.amazonaws.com\"}", output);
        Assert.Equal("--backup-keep-daily=0", Assert.Single(Regex.Matches(output, @"--backup-keep\S*")).Value);
    }

    [Fact]
    public async Task Values_ExtraContainersAndVolumes_ReachEveryMemberButNotTheJob()
    {
        Requires.Programs("helm");
        string[] template =
        [
            "helm",
            "template",
            $"{Repository.Root}/{Chart}",
            "--set=insecure=true,extraContainers[0].name=beside,extraInitContainers[0].name=before",
            "--set=extraVolumes[0].name=more,extraVolumeMounts[0].name=more,extraVolumeMounts[0].mountPath=/more",
        ];

        string withReplicas = await Programs.RunAsync([.. template, "--set=readReplicas.count=1"]);
        string withRestore = await Programs.RunAsync([
            .. template,
            "--set=replicas=1,restore.enabled=true,backup.to=s3://bucket",
        ]);

        Assert.All(["- name: beside", "- name: before", "- name: more", "- mountPath: /more"], text =>
            Assert.Equal(2, withReplicas.AsSpan().Count(text))
        );
        Assert.Matches(
            @"(?s)initContainers:\s+- name: before\s+- name: restore.*- mountPath: /more.* containers:.*- mountPath: /more",
            withRestore
        );
    }

    [Fact]
    public async Task Values_AccessAndDataKey_ReachEveryMemberAndTheJob()
    {
        Requires.Programs("helm");

        string output = await Programs.RunAsync(
            "helm",
            "template",
            $"{Repository.Root}/{Chart}",
            "--set=tls.secretName=tls,readReplicas.count=1,access.enabled=true,dataKeySecret=key"
        );

        Assert.All(
            [
                "--data-key-file=",
                "name: data-key, secret",
                "--issuer-token-file=",
                "name: kubernetes-token, projected",
                "kubernetes-ca.crt",
            ],
            text => Assert.Equal(2, output.AsSpan().Count(text))
        );
    }

    [Theory]
    [InlineData("", 2)]
    [InlineData(",metrics.enabled=true", 0)]
    [InlineData(",serviceMonitor.enabled=true", 0)]
    public async Task Values_UnlessScrapingIsEnabled_OpenOnlyTheProbes(string values, int closed)
    {
        Requires.Programs("helm");

        string output = await Programs.RunAsync(
            "helm",
            "template",
            $"{Repository.Root}/{Chart}",
            $"--set=insecure=true,readReplicas.count=1{values}"
        );

        Assert.Equal(closed, output.AsSpan().Count("--probes-only"));
    }

    // Source: https://github.com/gravitational/teleport/issues/37183.
    [Fact]
    public async Task Values_IssuerOfEks_GivesItsKeysAtItsPublicAddress()
    {
        const string Issuer = "https://oidc.eks.eu-west-1.amazonaws.com/id/1";
        Requires.Programs("helm");

        string output = await Programs.RunAsync(
            "helm",
            "template",
            $"{Repository.Root}/{Chart}",
            $"--set=tls.secretName=tls,access.enabled=true,access.kubernetes.issuer={Issuer}"
        );

        Assert.Contains($"{Issuer}/keys", output);
        Assert.DoesNotContain("kubernetes.default.svc", output);
    }

    [Fact]
    public async Task Cluster_WithoutAQuorum_IsRepairedByAnUpgradeAndItsNote()
    {
        const string Upgrade = $"helm upgrade --install raftstore {Chart} --set insecure=true";
        await _kubernetes.StartAsync();
        await _kubernetes.RunAsync($"{Upgrade} --set 'extraArgs={{--no-such-flag}}'");
        await _kubernetes.RunAsync(
            "kubectl wait statefulset/raftstore --for='jsonpath={.status.replicas}=3' --timeout=2m"
        );

        string notes = await _kubernetes.RunAsync(Upgrade);
        await _kubernetes.RunAsync(Regex.Match(notes, "kubectl .* delete pod .*").Value + " --wait=false");

        await _kubernetes.RunAsync("kubectl rollout status statefulset/raftstore --timeout=2m");
        await HasVotersAsync("1 2 3");
        Assert.DoesNotContain("no quorum", await _kubernetes.RunAsync(Upgrade));
    }

    // The pods cannot reach the API server here, so they get its keys as a value. The suite Issuers fetches them.
    [Fact]
    public async Task Cluster_WithAccessAndADataKey_AdmitsAServiceAccountWithoutASecret()
    {
        const string Login = "Log in with a service account";
        const string More = "--set dataKeySecret=data-key --set-json access.kubernetes.jwks=$(cat jwks.json)";
        await _kubernetes.StartAsync();
        await _kubernetes.RunAsync(
            $"""
            {Guide("Install with TLS")}
            kubectl create secret generic data-key --from-literal=key=$(openssl rand -hex 32)
            kubectl get --raw /openid/v1/jwks >jwks.json
            {Guide(Login).Replace("helm upgrade", $"helm upgrade {More}")}
            cat >volume.yaml <<END
            {Guide(Login, block: 1)}END
            {Guide(Login, block: 2).Replace("kubectl logs web", "")}
            """
        );

        Assert.Contains("revision 2, version 1", _kubernetes.Kubelet.LogOf("web"));
        Assert.Equal(
            "200 403 401",
            $"{await PutAsync("web", "shop/k")} {await PutAsync("web", "other")} {await PutAsync("default", "shop/k")}"
        );
        await _kubernetes.RunAsync("echo 'access: {prune: true, users: [], kubernetes: {rules: []}}' >less.yaml");
        await UpgradeAsync("replicas=3 -f less.yaml");
        Assert.Equal("401", await PutAsync("web", "shop/k"));
        Assert.Equal(1, (await _kubernetes.TryRunAsync("grep -r shop/ */data/wal")).Code);

        async Task<string> PutAsync(string account, string key)
        {
            string token = await _kubernetes.RunAsync($"kubectl create token {account} --audience raftstore");
            return await _kubernetes.Network.RunAsync(
                "curl",
                "-s",
                "-o",
                "/dev/null",
                "-w",
                "%{http_code}",
                "--cacert",
                $"{_kubernetes.Network.Directory}/ca.crt",
                "--oauth2-bearer",
                token.Trim(),
                "--connect-to",
                $"::{await GetAsync("pod raftstore-1", "{.status.podIP}")}:",
                "-X",
                "PUT",
                "-d",
                "v",
                $"https://localhost:7400/v1/kv/{key}"
            );
        }
    }

    // The certificate has an empty subject, as in nats-io/nats-server issue 8099.
    [Fact]
    public async Task Cluster_WithoutACommonNameAndWithExtras_GetsLargerVolumesAndShrinksToOne()
    {
        await _kubernetes.StartAsync();
        await _kubernetes.RunAsync(
            Guide("Install with TLS").Replace("-subj /CN=raftstore-node", "-subj /") + ExtraValues
        );
        await UpgradeAsync("tls.secretName=raftstore-tls -f values.yaml");
        Assert.Equal("raftstore shipper", await GetAsync("pod raftstore-0", "{.spec.containers[*].name}"));
        await KvctlAsync(0, "put", "k", "kept");
        await EnableUsersAsync();
        await _kubernetes.RunAsync(Guide("Network policy"));
        await AssertPolicyAsync();

        // The volumes grow, and no pod restarts.
        string pods = await GetAsync("pods", "{.items[*].metadata.uid}");
        Assert.Contains(
            "docs/run-on-kubernetes.md#enlarge-the-volumes",
            (await _kubernetes.TryRunAsync(HelmCommand("persistence.size=16Gi"))).Output
        );
        await _kubernetes.RunAsync(Guide("Enlarge the volumes") + Guide("Enlarge the volumes", block: 1));
        Assert.Equal(pods, await GetAsync("pods", "{.items[*].metadata.uid}"));

        // A new pod rejoins with its DNS name, and its new volume has the new size.
        await _kubernetes.RunAsync(Guide("A lost volume"));
        await HasVotersAsync("1 2 4");
        Assert.Equal("16Gi 16Gi 16Gi", await GetAsync("pvc", "{.items[*].status.capacity.storage}"));

        await KvctlAsync(0, "transfer", "raftstore-1");
        await UpgradeAsync("replicas=1");
        await HasVotersAsync("1");
        await _kubernetes.RunAsync("kubectl wait --for=delete pod/raftstore-1 pod/raftstore-2 --timeout=2m");
        Assert.Equal("kept", await KvctlAsync(0, "get", "k"));
        await KvctlAsync(0, "put", "k", "changed");
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Cluster_ScaledUpAndDownAndWithALostVolume_KeepsItsData(bool hasTlsAndUsers)
    {
        await _kubernetes.StartAsync();
        await _kubernetes.RunAsync(hasTlsAndUsers ? Guide("Install with TLS") : PrometheusOperator);
        string notes = await UpgradeAsync(
            hasTlsAndUsers ? "tls.secretName=raftstore-tls" : "insecure=true,serviceMonitor.enabled=true"
        );
        await HasVotersAsync("1 2 3");

        // The service's name resolves only some time after its pods are ready.
        await PrintsAsync(
            "revision",
            "put",
            "k",
            "kept",
            "--endpoints",
            Regex.Match(notes, @"https?://\S+:7400").Value
        );
        Assert.Equal(
            "abc",
            string.Concat(
                (await GetAsync("pods", "{.items[*].spec.nodeName}")).Split(' ').Select(node => node[0]).Order()
            )
        );
        await _kubernetes.RunAsync("kubectl wait pdb/raftstore --for='jsonpath={.status.disruptionsAllowed}=1'");
        await (hasTlsAndUsers ? OpenDashboardAsync() : ScrapeAsync());
        await (hasTlsAndUsers ? EnableUsersAsync() : Task.CompletedTask);

        // Scaling restarts no other pod, and can remove the leader.
        string pods = await GetAsync("pods", "{.items[*].metadata.uid}");
        await UpgradeAsync("replicas=5");
        await HasVotersAsync("1 2 3 4 5");
        await KvctlAsync(0, "transfer", "raftstore-4");
        notes = await UpgradeAsync("replicas=3");
        await HasVotersAsync("1 2 3");
        await _kubernetes.RunAsync("kubectl wait --for=delete pod/raftstore-3 pod/raftstore-4");
        Assert.Equal(pods, await GetAsync("pods", "{.items[*].metadata.uid}"));

        // The leader dies and loses its volume. Nobody runs kvctl.
        await KvctlAsync(0, "transfer", "raftstore-2");
        _kubernetes.Kubelet.Crash("raftstore-2");
        await _kubernetes.RunAsync(Guide("A lost volume"));
        await HasVotersAsync("1 2 6");
        Assert.Equal("kept", await KvctlAsync(2, "get", "k", "--consistency", "stale"));

        string deletion = Regex.Match(notes, "kubectl .* delete pvc .*").Value;
        Assert.EndsWith("data-raftstore-3 data-raftstore-4", deletion);
        Assert.Contains(deletion, (await _kubernetes.TryRunAsync(HelmCommand("replicas=5"))).Output);
        await _kubernetes.RunAsync(deletion);
        await UpgradeAsync("replicas=5");
        await HasVotersAsync("1 2 6 7 8");
        Assert.Equal("kept", await KvctlAsync(4, "get", "k", "--consistency", "stale"));
    }

    [Fact]
    public async Task ReadReplicas_ScaledUpAndDownInZones_ServeAndLeave()
    {
        await _kubernetes.StartAsync();
        await _kubernetes.RunAsync(Guide("Install with TLS"));
        await UpgradeAsync("'tls.secretName=raftstore-tls,leaderZones={b,c},readReplicas.count=1'");
        await HasMembersAsync("voters' zones and priorities", "a: b:2 c:1", member =>
            member["readReplica"] is null ? $"{member["zone"]}:{member["leaderPriority"]}" : null
        );
        await EnableUsersAsync();
        await UpgradeAsync("readReplicas.count=3");
        await HasMembersAsync("replicas' zones", "a b c", member =>
            member["readReplica"] is null ? null : (string?)member["zone"]
        );
        await _kubernetes.RunAsync("kubectl wait pdb/raftstore --for='jsonpath={.status.expectedPods}=3'");
        string[] throughReplicas =
        [
            "--endpoints",
            $"https://raftstore-read.{TestKubernetes.Namespace}.svc:7400",
            "--timeout",
            "30s",
        ];
        await PrintsAsync("revision", ["put", "k", "kept", .. throughReplicas]);
        Assert.Equal("kept", await KvctlAsync(0, ["get", "k", .. throughReplicas]));

        // The job that shrinks the voters must leave the replicas alone.
        Assert.Equal("", await KvctlAsync(0, "member", "retain", "raftstore-0", "raftstore-1", "raftstore-2"));

        // A replica dies, and its new pod has an empty directory and another address. Pods that are stopped leave the
        // cluster.
        _kubernetes.Kubelet.Crash("raftstore-read-0");
        await ReplacePodAsync("raftstore-read-0");
        await UpgradeAsync("readReplicas.count=1");
        await HasMembersAsync("replicas' ids", "7", member =>
            member["readReplica"] is null ? null : (string?)member["id"]
        );
        await UpgradeAsync("readReplicas.count=0");
        await HasVotersAsync("1 2 3");
    }

    [Fact]
    public async Task Cluster_WithMembersDown_RefusesUnsafeSteps()
    {
        await _kubernetes.StartAsync();
        await UpgradeAsync("insecure=true");
        await KvctlAsync(0, "put", "k", "kept");
        await EnableUsersAsync();

        // Without TLS, pods join with a token. Adding it restarts every pod.
        string token = await KvctlAsync(0, "token", "create", "members", "--role", "members");
        await _kubernetes.RunAsync($"kubectl create secret generic members --from-literal=token={token}");
        await UpgradeAsync("membersTokenSecret=members");
        await UpgradeAsync("replicas=5");
        await HasVotersAsync("1 2 3 4 5");

        // A member that would stay is down.
        _kubernetes.Kubelet.Crash("raftstore-1");
        await Eventually.HoldsAsync("the leader notices", async () =>
            (await TryKvctlAsync(0, "member", "list")).Output.Contains(" down")
        );
        Assert.NotEqual(0, (await _kubernetes.TryRunAsync(HelmCommand("replicas=3"))).Code);
        Assert.Contains("Check raftstore-1 with kvctl status", _kubernetes.Kubelet.Logs);
        Assert.Equal("5", await GetAsync("statefulset/raftstore", "{.spec.replicas}"));
        await ReplacePodAsync("raftstore-1");
        await HasVotersAsync("1 2 3 4 5");

        // A rollback removes members too.
        await _kubernetes.RunAsync("helm rollback raftstore 2 --wait --timeout 2m");
        await HasVotersAsync("1 2 3");

        // A majority loses its volumes. The empty pods neither form a cluster nor get a vote.
        _kubernetes.Kubelet.Crash("raftstore-1");
        _kubernetes.Kubelet.Crash("raftstore-2");
        await _kubernetes.RunAsync("kubectl delete --wait=false pvc data-raftstore-1 data-raftstore-2");
        await ReplacePodAsync("raftstore-1");
        await ReplacePodAsync("raftstore-2");
        await Eventually.HoldsAsync(
            "both wait",
            () =>
                Enumerable
                    .Range(1, 2)
                    .All(pod => _kubernetes.Kubelet.LogOf($"raftstore-{pod}").Contains("waiting to join")),
            () => _kubernetes.Kubelet.Logs
        );
        Assert.Equal(
            "False False",
            await GetAsync("pod raftstore-1 raftstore-2", "{.items[*].status.conditions[0].status}")
        );
        await _kubernetes.RunAsync(
            Guide("A lost majority") + "kubectl rollout status statefulset/raftstore --timeout=2m"
        );
        Assert.Equal("kept", await KvctlAsync(2, "get", "k"));

        // That procedure used kubectl scale, which must not lock Helm out.
        await _kubernetes.RunAsync("kubectl delete pvc data-raftstore-3 data-raftstore-4");
        await UpgradeAsync("replicas=5");
    }

    [Fact]
    public async Task Cluster_DestroyedAfterAMistake_IsRestoredFromEncryptedBackupsOnAVolume()
    {
        await _kubernetes.StartAsync();
        await _kubernetes.RunAsync(BackupValues);
        await UpgradeAsync("replicas=1 -f values.yaml");
        await PrintsAsync(".snap.enc-", "backup", "list");
        long revision = (long)JsonNode.Parse(await KvctlAsync(0, "put", "k", "kept", "-o", "json"))!["revision"]!;
        await KvctlAsync(0, "del", "k");
        await PrintsAsync($"a backup every 10m, archived up to revision {revision + 1}\n", "backup", "list");
        Assert.Contains(".snap.enc-", await KvctlAsync(0, "backup", "list"));

        await _kubernetes.RunAsync("helm uninstall raftstore --wait; kubectl delete pvc data-raftstore-0 --timeout=2m");
        await _kubernetes.RunAsync(
            $"echo 'restore: {{args: [--revision={revision}]}}' >>values.yaml\n{Guide("Restore")}"
        );

        await HasVotersAsync("1 2 3");
        Assert.Equal("kept", await KvctlAsync(2, "get", "k"));
        await PrintsAsync(".snap.enc-", "backup", "list");
    }

    public ValueTask DisposeAsync() => _kubernetes.DisposeAsync();

    /// <summary>A code block of a section of the guide.</summary>
    private static string Guide(string heading, int block = 0)
    {
        string section = Repository.Read("docs/run-on-kubernetes.md").Split($"## {heading}\n")[1];
        return Regex.Matches(section, @"(?s)```\w+\n(.*?)```")[block].Groups[1].Value;
    }

    private static string HelmCommand(string values) =>
        $"helm upgrade --install raftstore {Chart} --reuse-values --wait --timeout 2m --set {values}";

    /// <returns>The chart's notes.</returns>
    private Task<string> UpgradeAsync(string values) => _kubernetes.RunAsync(HelmCommand(values));

    private Task<string> GetAsync(string what, string path) =>
        _kubernetes.RunAsync($"kubectl get {what} -o 'jsonpath={path}'");

    // kubectl 1.34's own wait for a deletion sometimes never ends (issue 135562 of kubernetes/kubernetes).
    private async Task ReplacePodAsync(string name)
    {
        string oldUid = await GetAsync($"pod/{name}", "{.metadata.uid}");
        await _kubernetes.RunAsync($"kubectl delete pod {name} --wait=false");
        await Eventually.HoldsAsync($"{name} is replaced", async () =>
        {
            string uid = await GetAsync($"pod/{name} --ignore-not-found", "{.metadata.uid}");
            return uid != "" && uid != oldUid;
        });
    }

    private Task<(int Code, string Output)> TryKvctlAsync(int pod, params string[] arguments) =>
        _kubernetes.Kubelet.ExecAsync($"raftstore-{pod}", Passwords, ["kvctl", .. arguments, .. _login]);

    private async Task<string> KvctlAsync(int pod, params string[] arguments)
    {
        (int code, string output) = await TryKvctlAsync(pod, arguments);
        Assert.True(
            code == 0,
            $"kvctl {string.Join(' ', arguments)} exited with {code}:\n{output}\n{_kubernetes.Kubelet.Logs}"
        );
        return output;
    }

    /// <summary>Runs kvctl in the first pod until it prints a text.</summary>
    private Task PrintsAsync(string text, params string[] arguments)
    {
        string output = "";
        return Eventually.HoldsAsync(
            $"kvctl prints '{text}'",
            async () => (output = (await TryKvctlAsync(0, arguments)).Output).Contains(text),
            () => $"{output}\n{_kubernetes.Kubelet.Logs}"
        );
    }

    /// <summary>Waits until the members have these ids, and all are healthy voters.</summary>
    private Task HasVotersAsync(string ids)
    {
        (int Code, string Output) list = default;
        return Eventually.HoldsAsync(
            $"the voters are {ids}",
            async () =>
                (list = await TryKvctlAsync(0, "member", "list", "-o", "json")).Code == 0
                && string.Join(
                    ' ',
                    JsonNode.Parse(list.Output)!["members"]!
                        .AsArray()
                        .Select(member =>
                            (string?)member!["role"] == "voter" && (bool?)member["healthy"] == true ? member["id"] : "-"
                        )
                ) == ids,
            () => $"{list.Output}\n{_kubernetes.Kubelet.Logs}"
        );
    }

    /// <summary>Waits until the members' descriptions, sorted and without nulls, are as expected.</summary>
    private Task HasMembersAsync(string what, string expected, Func<JsonNode, string?> describe)
    {
        (int Code, string Output) list = default;
        return Eventually.HoldsAsync(
            $"the {what} are {expected}",
            async () =>
                (list = await TryKvctlAsync(0, "member", "list", "-o", "json")).Code == 0
                && string.Join(
                    ' ',
                    JsonNode.Parse(list.Output)!["members"]!
                        .AsArray()
                        .Select(member => describe(member!))
                        .OfType<string>()
                        .Order()
                ) == expected,
            () => $"{list.Output}\n{_kubernetes.Kubelet.Logs}"
        );
    }

    private async Task EnableUsersAsync()
    {
        foreach (string line in Guide("Users").Split('\n', StringSplitOptions.RemoveEmptyEntries))
        {
            await KvctlAsync(0, line.Split(" -- kvctl ")[1].Split(' '));
        }

        _login = ["--user", "admin"];
    }

    // No network plugin enforces the policy here. So the API server evaluates its selectors, for the members, the job
    // and another release's pod.
    private async Task AssertPolicyAsync()
    {
        await _kubernetes.RunAsync(
            """
            for object in raftstore.server raftstore.read-replica raftstore.scale-down other.server; do
              kubectl create configmap $object
              kubectl label configmap $object app.kubernetes.io/name=raftstore app.kubernetes.io/instance=${object%.*} app.kubernetes.io/component=${object#*.}
            done
            """
        );
        JsonNode policy = JsonNode.Parse(await GetAsync("networkpolicy/raftstore", "{.spec}"))!;

        const string Members = "raftstore.read-replica raftstore.server";
        const string Release = "raftstore.read-replica raftstore.scale-down raftstore.server";
        Assert.Equal(Release, await SelectAsync(policy["podSelector"]!));
        Assert.Equal(
            [$"7500: {Members}", $"7400: {Release}, shop", "7401: monitoring"],
            await DescribeAsync(policy["ingress"]!, "from")
        );
        Assert.Equal([$"7400 7500: {Members}", "53 53: "], await DescribeAsync(policy["egress"]!, "to"));

        async Task<List<string>> DescribeAsync(JsonNode rules, string direction)
        {
            List<string> lines = [];
            foreach (JsonNode? rule in rules.AsArray())
            {
                List<string> peers = [];
                foreach (JsonNode? peer in rule![direction]?.AsArray() ?? [])
                {
                    string? space = (string?)peer!["namespaceSelector"]?["matchLabels"]!["kubernetes.io/metadata.name"];
                    peers.Add(space ?? await SelectAsync(peer["podSelector"]!));
                }

                lines.Add(
                    $"{string.Join(' ', rule["ports"]!.AsArray().Select(port => port!["port"]))}: {string.Join(", ", peers)}"
                );
            }

            return lines;
        }

        Task<string> SelectAsync(JsonNode selector)
        {
            IEnumerable<string> labels = selector["matchLabels"]!
                .AsObject()
                .Select(label => $"{label.Key}={label.Value}");
            IEnumerable<string> sets = (selector["matchExpressions"]?.AsArray() ?? []).Select(set =>
                $"{set!["key"]} {((string)set["operator"]!).ToLowerInvariant()} ({string.Join(',', set["values"]!.AsArray())})"
            );
            return GetAsync(
                $"configmaps -l '{string.Join(',', [.. labels, .. sets, "!helm.sh/chart"])}'",
                "{.items[*].metadata.name}"
            );
        }
    }

    // Asks one pod about another, as a browser would through kubectl port-forward.
    private async Task OpenDashboardAsync()
    {
        string files = _kubernetes.Network.Directory;
        await Programs.RunAsync([.. Programs.Kvctl, "tls", "client", files, "alice"]);
        await _kubernetes.RunAsync(Guide("The dashboard").Split('\n')[0] + " -passout pass:secret");
        string status = await _kubernetes.Network.RunAsync(
            "curl",
            "-sS",
            "--cacert",
            $"{files}/ca.crt",
            "--cert-type",
            "P12",
            "--cert",
            $"{files}/alice.p12:secret",
            "--connect-to",
            $"::{await GetAsync("pod raftstore-0", "{.status.podIP}")}:",
            "https://localhost:7400/ui/proxy/2/v1/status"
        );
        Assert.Contains("\"name\":\"raftstore-1\"", status);
    }

    // Finds the targets as the Prometheus operator would.
    private async Task ScrapeAsync()
    {
        await _kubernetes.RunAsync(Guide("Monitoring"));
        Assert.Equal(
            "RaftStoreQuorumLost",
            await GetAsync("prometheusrule/raftstore", "{.spec.groups[0].rules[0].alert}")
        );
        JsonNode monitor = JsonNode.Parse(await GetAsync("servicemonitor/raftstore", "{.spec}"))!;
        string selector = string.Join(
            ',',
            monitor["selector"]!["matchLabels"]!.AsObject().Select(label => $"{label.Key}={label.Value}")
        );
        string port = await GetAsync(
            $"endpointslices -l {selector}",
            $"{{.items[0].ports[?(@.name==\"{monitor["endpoints"]![0]!["port"]}\")].port}}"
        );
        string[] addresses = (
            await GetAsync($"endpointslices -l {selector}", "{.items[*].endpoints[*].addresses[0]}")
        ).Split(' ');
        Assert.Equal(3, addresses.Length);
        foreach (string address in addresses)
        {
            Assert.Contains(
                "raftstore_",
                await _kubernetes.Network.RunAsync("curl", "-fsS", $"http://{address}:{port}/metrics")
            );
        }
    }
}
