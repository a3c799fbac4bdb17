using System.Net;
using System.Text.Json.Nodes;

namespace RaftStore.Integration.Kubernetes;

/// <summary>
/// From etcd to RaftStore and back, with nothing but snapshot files. What etcd 3.5.30 showed before the move is the
/// right result.
/// </summary>
public sealed class RoundTripTests : IDisposable
{
    private const string ConfigMaps = "/api/v1/namespaces/default/configmaps",
        Root = "root:root's password";

    private static readonly string[] Collections =
    [
        ConfigMaps,
        "/api/v1/namespaces",
        "/api/v1/namespaces/default/events",
        "/api/v1/services",
        "/apis/rbac.authorization.k8s.io/v1/clusterroles",
    ];

    private static readonly string[] Logins = [Root, "app:app's password", "reader:пароль", "idle:idle's password"];

    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("raftstore-round-trip-");

    public void Dispose() => _directory.Delete(recursive: true);

    [Fact]
    public async Task Objects_SavedUsedAndMovedBack_KeepTheirResourceVersions()
    {
        Requires.Programs("kubeadm", "kube-apiserver", "etcd", "etcdctl", "etcdutl");
        using ControlPlane plane = await ControlPlane.CreateAsync();
        using Store etcd = new(plane.Pki, isEtcd: true),
            store = new(plane.Pki, isEtcd: false);
        await etcd.StartAsync();
        await plane.StartApiServerAsync(etcd, "--etcd-compaction-interval=2s");
        foreach (string name in (string[])["kept", "edited", "deleted", "large"])
        {
            await plane.CreateAsync(
                ConfigMaps,
                new { metadata = new { name }, data = new { text = new string('x', name == "large" ? 500_000 : 1) } }
            );
        }

        // An event's key has a lease.
        await plane.CreateAsync(
            Collections[2],
            new { metadata = new { name = "event" }, involvedObject = new { @namespace = "default" } }
        );
        await EditAsync(plane, "kept", "in etcd");
        await plane.HoldsAsync("it has compacted", async () =>
            (await etcd.EtcdctlAsync("get", "k", "--rev=2")).Output.Contains("compacted")
        );
        SortedDictionary<string, string> original = await ReadObjectsAsync(plane);

        await MoveAsync(plane, etcd, store);
        Assert.Equal(original, await ReadObjectsAsync(plane));

        await EditAsync(plane, "edited", "in RaftStore");
        await plane.CreateAsync(ConfigMaps, new { metadata = new { name = "created" } });
        Assert.Equal(HttpStatusCode.OK, await plane.SendAsync(HttpMethod.Delete, $"{ConfigMaps}/deleted"));
        await plane.HoldsAsync("the list has the deletion", async () =>
            !(await plane.ListAsync(ConfigMaps)).Contains("deleted")
        );
        SortedDictionary<string, string> used = await ReadObjectsAsync(plane);
        Assert.Equal([$"{ConfigMaps}/deleted", $"{ConfigMaps}/edited"], original.Except(used).Select(pair => pair.Key));

        await MoveAsync(plane, store, etcd);
        Assert.Equal(used, await ReadObjectsAsync(plane));

        // Clients that still hold a resourceVersion from RaftStore must not see it go backwards.
        await EditAsync(plane, "kept", "in etcd again");
        Assert.True(await VersionAsync("kept") > await VersionAsync("created"));

        async Task<long> VersionAsync(string name) =>
            long.Parse((string)(await plane.GetAsync($"{ConfigMaps}/{name}"))["metadata"]!["resourceVersion"]!, null);
    }

    [Fact]
    public async Task Users_SavedUsedAndMovedBack_KeepEveryPermissionAndPassword()
    {
        Requires.Programs("etcd", "etcdctl", "etcdutl");
        string original;
        using (RealEtcd etcd = await RealEtcd.StartAsync())
        {
            await AddUsersAsync(etcd.Address);
            original = await DescribeAccessAsync(etcd.Address);
            await EtcdctlAsync(etcd.Address, "snapshot", "save", $"{_directory}/etcd.db");
        }

        using LoopbackCluster cluster = new(size: 1);
        TestNode node = cluster.Nodes[0];
        await Programs.RunAsync([
            .. Programs.Kvctl,
            "snapshot",
            "restore",
            $"{_directory}/etcd.db",
            "--data",
            node.DataPath,
            "--name",
            node.Name,
            "--peer",
            node.PeerAddress,
        ]);
        node.Start();
        await cluster.AllReadyAsync();

        // This also logs everybody in, which must not replace a hash by one that etcd cannot check.
        Assert.Equal(original, await DescribeAccessAsync(node.ClientAddress));
        await EtcdctlAsync(node.ClientAddress, "snapshot", "save", $"{_directory}/ours.db");
        await Programs.RunAsync(
            "etcdutl",
            "snapshot",
            "restore",
            $"{_directory}/ours.db",
            "--data-dir",
            $"{_directory}/back"
        );
        using RealEtcd back = await RealEtcd.StartAsync($"{_directory}/back");

        Assert.Equal(original, await DescribeAccessAsync(back.Address));
        Assert.Contains("app put app/k: True\n", original);
        Assert.Contains("reader put app/k: False\n", original);
    }

    private static async Task EditAsync(ControlPlane plane, string name, string text) =>
        Assert.Equal(
            HttpStatusCode.OK,
            await plane.SendAsync(HttpMethod.Patch, $"{ConfigMaps}/{name}", new { data = new { text } })
        );

    /// <summary>The JSON of each object, with its <c>resourceVersion</c>, by path.</summary>
    private static async Task<SortedDictionary<string, string>> ReadObjectsAsync(ControlPlane plane)
    {
        SortedDictionary<string, string> objects = new(StringComparer.Ordinal);
        foreach (string collection in Collections)
        {
            foreach (JsonNode? item in (await plane.GetAsync(collection))["items"]!.AsArray())
            {
                objects.Add($"{collection}/{item!["metadata"]!["name"]}", item.ToJsonString());
            }
        }

        return objects;
    }

    private static Task<string> EtcdctlAsync(string address, params string[] arguments) =>
        Programs.RunAsync([
            "etcdctl",
            "--endpoints",
            address,
            "--dial-timeout",
            "1m",
            "--command-timeout",
            "1m",
            "--user",
            Root,
            .. arguments,
        ]);

    private static async Task AddUsersAsync(string address)
    {
        string[] lines =
        [
            "role add root",
            "role add app",
            "role add reader",
            "role add empty",
            "role grant-permission app --prefix readwrite app/",
            "role grant-permission app write drop",
            "role grant-permission reader read app/a app/m",
            "role grant-permission reader --from-key read x",
            "user add certificate --no-password",
            "user grant-role certificate reader",
            "user grant-role root root",
            "user grant-role app app",
            "user grant-role app empty",
            "user grant-role reader reader",
            "auth enable",
        ];
        foreach (
            string[] arguments in Logins
                .Select(login => (string[])["user", "add", login])
                .Concat(lines.Select(line => line.Split(' ')))
        )
        {
            await Programs.RunAsync(["etcdctl", "--endpoints", address, "--command-timeout", "1m", .. arguments]);
        }
    }

    /// <summary>The users and roles as root sees them, and what each login can really do.</summary>
    private static async Task<string> DescribeAccessAsync(string address)
    {
        string text = "";
        foreach (string kind in (string[])["user", "role"])
        {
            foreach (
                string name in (await EtcdctlAsync(address, kind, "list")).Split(
                    '\n',
                    StringSplitOptions.RemoveEmptyEntries
                )
            )
            {
                text += await EtcdctlAsync(address, kind, "get", name) + "\n";
            }
        }

        foreach (string login in (string[])[.. Logins, "app:wrong", "certificate:any", ""])
        {
            foreach (
                string line in (string[])
                    ["get app/k", "get app/z", "get drop", "get y", "put app/k", "put drop", "put drop2", "put y"]
            )
            {
                string[] request = [.. line.Split(' '), .. line.StartsWith("put") ? (string[])["v"] : []];
                (int code, _) = await Programs.TryRunAsync([
                    "etcdctl",
                    "--endpoints",
                    address,
                    "--dial-timeout",
                    "1m",
                    "--command-timeout",
                    "1m",
                    $"--user={login}",
                    .. request,
                ]);
                text += $"{(Logins.Contains(login) ? login.Split(':')[0] : login)} {line}: {code == 0}\n";
            }
        }

        return text;
    }

    private async Task MoveAsync(ControlPlane plane, Store from, Store to)
    {
        string file = $"{_directory}/{Guid.NewGuid():n}.db";
        plane.KillApiServer();
        (int code, string output) = await from.EtcdctlAsync("snapshot", "save", file);
        Assert.True(code == 0, output);
        from.Kill();
        await to.RestoreAsync(file);
        await plane.StartApiServerAsync(to);
    }
}
