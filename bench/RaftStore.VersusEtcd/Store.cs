using System.Diagnostics;

namespace RaftStore.VersusEtcd;

/// <summary>How to start the nodes of a store. Nothing else in this program differs between the stores.</summary>
/// <param name="Flags">The flags of a node, given its number and its data directory.</param>
internal sealed record Store(string Name, string Version, string[] Command, int BasePort, Func<Store, int, string, string[]> Flags)
{
    public const int NodeCount = 3;
    public const int PortCount = 2 * NodeCount;

    public StoreInfo Info => new(Name, Version, string.Join(' ', Flags(this, 0, "DIR")));

    public static Store RaftStore(string path, int basePort)
    {
        string[] command = path.EndsWith(".dll", StringComparison.Ordinal) ? ["dotnet", path] : [Path.GetFullPath(path)];
        string build = command.Length > 1 || File.Exists($"{path}.dll") ? "JIT" : "native";
        return new("RaftStore", $"{VersionOf(command)} ({build})", command, basePort, (store, node, data) =>
        [
            "--name", $"n{node}", "--data", data, "--listen", store.ClientUrl(node), "--peer-listen", store.Peer(node), "--cluster", store.Members(""),
        ]);
    }

    /// <summary>Three read replicas of this store, on the ports after its own.</summary>
    public Store ReadReplicas() => new("replicas", Version, Command, BasePort + PortCount, (store, node, data) =>
    [
        "--name", $"r{node}", "--data", data, "--listen", store.ClientUrl(node), "--peer-listen", store.Peer(node), "--join", ClientUrl(0), "--read-replica",
    ]);

    // The quota is RaftStore's default; etcd's own, 2 GiB, would end a large run.
    public static Store Etcd(string path, int basePort) => new("etcd", VersionOf([path]), [path], basePort, (store, node, data) =>
    [
        "--name", $"n{node}", "--data-dir", data, "--listen-client-urls", store.ClientUrl(node), "--advertise-client-urls", store.ClientUrl(node),
        "--listen-peer-urls", $"http://{store.Peer(node)}", "--initial-advertise-peer-urls", $"http://{store.Peer(node)}",
        "--initial-cluster", store.Members("http://"), "--quota-backend-bytes", $"{8L << 30}", "--log-level", "error",
    ]);

    public string ClientUrl(int node) => $"http://127.0.0.1:{BasePort + node}";

    private static string VersionOf(string[] command)
    {
        using Process process = Process.Start(new ProcessStartInfo(command[0], [.. command[1..], "--version"]) { RedirectStandardOutput = true })!;
        return process.StandardOutput.ReadToEnd().Split('\n')[0].Split(' ')[^1];
    }

    private string Peer(int node) => $"127.0.0.1:{BasePort + NodeCount + node}";

    private string Members(string scheme) => string.Join(',', Enumerable.Range(0, NodeCount).Select(node => $"n{node}={scheme}{Peer(node)}"));
}
