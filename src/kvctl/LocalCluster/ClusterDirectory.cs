using System.Net.Security;
using System.Text.RegularExpressions;
using RaftStore.Kvctl.Chaos;
using RaftStore.Kvctl.Sessions;
using RaftStore.Storage;
using RaftStore.Storage.Files;

namespace RaftStore.Kvctl.LocalCluster;

/// <summary>The files and addresses of a local cluster. Nodes are numbered from 1.</summary>
/// <remarks><code>
/// cluster.conf     the highest node number, the base port, the number of initial members
/// nI/              a node's data; nI.replaced/ while it is being replaced
/// logs/nI.log
/// run/formed       the cluster has been bootstrapped
/// run/zones        the value of --zones, if it was given
/// run/nI.pid       also nI.removed, nI.replica, nI.joins (it replaces a node) and nI.token (to join with)
/// run/nI.server/   a copy of the program that the node runs
/// tls/             certificates; if it exists, the cluster uses only TLS
/// </code></remarks>
internal sealed partial class ClusterDirectory(string root)
{
    public const int DefaultBasePort = 7400;
    public const int MaxNodes = 9;

    /// <summary>
    /// How many bytes to read from the end of a log file: enough for the 200 lines that <c>kvctl cluster logs</c>
    /// shows.
    /// </summary>
    private const int MaxTailBytes = 1 << 20;

    public string Root => root;

    /// <summary>The highest node number used so far.</summary>
    public int Size { get; set; }

    public int BasePort { get; set; }

    /// <summary>How many nodes bootstrapped the cluster. The others joined it.</summary>
    public int InitialSize { get; set; }

    public string ConfigFile => Path.Combine(root, "cluster.conf");

    public string TlsDirectory => Path.Combine(root, "tls");

    public string? CaFile => Directory.Exists(TlsDirectory) ? Path.Combine(TlsDirectory, "ca.crt") : null;

    /// <summary>The value of <c>--zones</c> that the cluster was created with; null for none.</summary>
    public string? Zones => File.Exists(ZonesFile) ? File.ReadAllText(ZonesFile) : null;

    public bool IsBootstrapped => File.Exists(Path.Combine(root, "run", "formed"));

    /// <summary>The numbers of the nodes that have not been removed.</summary>
    public int[] Nodes => [.. Enumerable.Range(1, Size).Where(node => !File.Exists(RunFile(node, "removed")))];

    /// <summary>The numbers of the nodes that are not read replicas.</summary>
    public int[] Voters => [.. Nodes.Where(node => !IsReadReplica(node))];

    public string Endpoints => string.Join(',', Nodes.Select(ClientUrl));

    /// <summary>
    /// True if the first start failed and left only unused files: no node is running, and no node has data.
    /// </summary>
    public bool IsLeftover =>
        !IsBootstrapped && Nodes.All(node => Find(node) is null) && Enumerable.Range(1, Size).All(HasNoData);

    private string ZonesFile => Path.Combine(root, "run", "zones");

    /// <summary>True for a list of ZONE or ZONE=PRIORITY.</summary>
    public static bool AreZones(string text) => text.Split(',').All(ZoneEntry().IsMatch);

    public string Data(int node) => Path.Combine(root, $"n{node}");

    public string Log(int node) => Path.Combine(root, "logs", $"n{node}.log");

    public string RunFile(int node, string extension) => Path.Combine(root, "run", $"n{node}.{extension}");

    public int ClientPort(int node) => BasePort + node;

    public int PeerPort(int node) => BasePort + 100 + node;

    public string ClientUrl(int node) => $"{(CaFile is null ? "http" : "https")}://127.0.0.1:{ClientPort(node)}";

    public string PeerAddress(int node) => $"127.0.0.1:{PeerPort(node)}";

    public bool IsReadReplica(int node) => File.Exists(RunFile(node, "replica"));

    /// <summary>True if the node has stopped because it was removed, as by <c>kvctl member remove</c>.</summary>
    public bool HasLeft(int node) => File.Exists(Path.Combine(Data(node), DataDirectory.RemovedName));

    /// <summary>True while a process holds the lock of the node's data directory.</summary>
    public bool IsLocked(int node)
    {
        string path = Path.Combine(Data(node), DataDirectory.LockName);
        if (!File.Exists(path))
        {
            return false;
        }

        using IDisposable? taken = FileSystems.Default.TryLock(path);
        return taken is null;
    }

    /// <summary>Returns the node's process; null if it is stopped.</summary>
    public NodeProcess? Find(int node) => NodeProcess.Find(RunFile(node, "pid"));

    /// <summary>
    /// The node as a target of faults. It has an address only while it can respond, because another cluster may have
    /// taken its port.
    /// </summary>
    public ChaosNode Target(int node) =>
        new(
            $"n{node}",
            $"{ReadIdentity(node)?.Node.Value}",
            Find(node) is { IsPaused: false } ? new Uri(ClientUrl(node)) : null
        );

    public SslClientAuthenticationOptions? ReadTls() => TlsFiles.Read("the CA", CaFile);

    /// <summary>Reads <c>cluster.conf</c>. Returns false if the file does not exist.</summary>
    public bool TryLoad()
    {
        string text;
        try
        {
            text = File.ReadAllText(ConfigFile);
        }
        catch (IOException e) when (e is FileNotFoundException or DirectoryNotFoundException)
        {
            return false;
        }

        if (ConfigLine().Match(text) is not { Success: true, Groups: var fields })
        {
            throw ClusterException.Usage($"{ConfigFile} is damaged; remove {root} to start again.");
        }

        Size = int.Parse(fields["size"].ValueSpan);
        BasePort = int.Parse(fields["basePort"].ValueSpan);
        InitialSize = int.Parse(fields["initialSize"].ValueSpan);
        return true;
    }

    public void Save() => File.WriteAllText(ConfigFile, $"{Size} {BasePort} {InitialSize}\n");

    public void SaveZones(string zones) => Touch(ZonesFile, zones);

    public void MarkBootstrapped() => Touch(Path.Combine(root, "run", "formed"));

    /// <summary>Creates an empty marker file, such as <c>run/n3.removed</c>.</summary>
    public void Mark(int node, string extension) => Touch(RunFile(node, extension));

    /// <summary>Starts a node's server. Returns false if the server exited at once.</summary>
    public bool TryStart(int node, string[] server)
    {
        string tls = Path.Combine(TlsDirectory, $"n{node}");
        string[] token = File.Exists(RunFile(node, "token")) ? ["--join-token-file", RunFile(node, "token")] : [];
        string[] role = IsReadReplica(node) ? ["--read-replica"] : [];
        string[] bootstrap =
            node > InitialSize || File.Exists(RunFile(node, "joins"))
                ? ["--join", Endpoints, .. token, .. role]
                :
                [
                    "--cluster",
                    string.Join(
                        ',',
                        Enumerable.Range(1, InitialSize).Select(member => $"n{member}={PeerAddress(member)}")
                    ),
                ];
        string[] certificates = CaFile is not { } ca
            ? []
            :
            [
                "--tls-cert",
                $"{tls}.crt",
                "--tls-key",
                $"{tls}.key",
                "--peer-tls-cert",
                $"{tls}-peer.crt",
                "--peer-tls-key",
                $"{tls}-peer.key",
                "--peer-tls-ca",
                ca,
            ];
        Directory.CreateDirectory(Path.Combine(root, "run"));
        Directory.CreateDirectory(Path.Combine(root, "logs"));
        string[] command =
        [
            .. server,
            "--name",
            $"n{node}",
            "--data",
            Data(node),
            "--listen",
            ClientUrl(node),
            "--peer-listen",
            PeerAddress(node),
            "--enable-fault-injection",
            .. bootstrap,
            .. certificates,
            .. PlacementFlags(node),
        ];
        return NodeProcess.TryStart(command, Log(node), RunFile(node, "pid"));
    }

    /// <summary>The node may have its log open for writing. Windows refuses an ordinary open then.</summary>
    public FileStream OpenLog(int node) =>
        new(Log(node), FileMode.Open, FileAccess.Read, FileShare.ReadWrite | FileShare.Delete);

    /// <summary>Returns the last lines of a node's log; empty if it has none.</summary>
    public string Tail(int node, int lines)
    {
        using FileStream? log = File.Exists(Log(node)) ? OpenLog(node) : null;
        return log is null ? "" : Tail(log, lines);
    }

    /// <summary>Returns the last lines of a log, and leaves the stream at its end.</summary>
    public static string Tail(FileStream log, int lines)
    {
        log.Position = Math.Max(0, log.Length - MaxTailBytes);
        using var reader = new StreamReader(log, Encoding.UTF8, leaveOpen: true);
        string text = reader.ReadToEnd();
        return string.Join('\n', text.Split('\n').TakeLast(text.EndsWith('\n') ? lines + 1 : lines));
    }

    /// <summary>Deletes the cluster's files by name, so that other files in the directory are kept.</summary>
    public void DeleteFiles()
    {
        string[] names =
        [
            .. Enumerable.Range(1, Size).SelectMany(node => new[] { $"n{node}", $"n{node}.replaced" }),
            "run",
            "logs",
            "tls",
        ];
        Array.ForEach(names, name => Delete(Path.Combine(root, name)));
        Delete(ConfigFile);
    }

    /// <summary>Deletes a file or a directory, if it exists.</summary>
    public static void Delete(string path)
    {
        if (Directory.Exists(path))
        {
            Directory.Delete(path, recursive: true);
        }
        else if (File.Exists(path))
        {
            File.Delete(path);
        }
    }

    /// <summary>A directory whose identity is damaged may have data.</summary>
    private bool HasNoData(int node) =>
        !File.Exists(Path.Combine(Data(node), DataDirectory.IdentityName))
        || ReadIdentity(node)?.State == BootstrapPhase.Forming;

    private NodeIdentity? ReadIdentity(int node)
    {
        try
        {
            return DataDirectory.ReadIdentityFile(FileSystems.Default, Data(node));
        }
        catch (Exception failure) when (failure is DataDirectoryException or StorageIoException)
        {
            // The node itself reports that when it starts.
            return null;
        }
    }

    /// <summary>The flags for a node's zone and leader priority. The nodes get the zones in turn.</summary>
    private string[] PlacementFlags(int node)
    {
        if (Zones?.Split(',') is not { } zones)
        {
            return [];
        }

        return zones[(node - 1) % zones.Length].Split('=') switch
        {
            [string zone, string priority] => ["--zone", zone, "--leader-priority", priority],
            [string zone] => ["--zone", zone],
            _ => [],
        };
    }

    private static void Touch(string path, string text = "")
    {
        Directory.CreateDirectory(Path.GetDirectoryName(path)!);
        File.WriteAllText(path, text);
    }

    [GeneratedRegex(@"^(?<size>[1-9]) (?<basePort>[0-9]{1,5}) (?<initialSize>[35])\s*$")]
    private static partial Regex ConfigLine();

    [GeneratedRegex(@"^[A-Za-z0-9][A-Za-z0-9._-]{0,62}(=-?[0-9]{1,6})?\z")]
    private static partial Regex ZoneEntry();
}
