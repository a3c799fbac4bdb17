using System.Diagnostics;
using System.Net;
using System.Net.Sockets;
using RaftStore.Kvctl.Chaos;

namespace RaftStore.Kvctl.LocalCluster;

/// <summary>Starts, stops and probes the processes of a local cluster.</summary>
internal sealed class NodeSupervisor(ClusterContext context)
{
    public static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(100);
    public static readonly TimeSpan KillTimeout = TimeSpan.FromSeconds(5);
    public static readonly TimeSpan StopTimeout = TimeSpan.FromSeconds(20);
    public static readonly TimeSpan ReadyTimeout = TimeSpan.FromSeconds(60);
    private static readonly TimeSpan StartTimeout = TimeSpan.FromSeconds(20);

    /// <summary>The server that comes with a kvctl that is not native; see <c>src/BundledServer.targets</c>.</summary>
    private static readonly string BundledServer = Path.GetFullPath(
        "raftstore-server/raftstore.dll",
        AppContext.BaseDirectory
    );

    private readonly ClusterDirectory _cluster = context.Cluster;
    private readonly List<int> _started = [];

    /// <summary>The nodes that this command has started so far.</summary>
    public IReadOnlyList<int> Started => _started;

    /// <summary>
    /// Fails if the server program is missing, or if another program listens on a port of a stopped node, because kvctl
    /// could mistake that program for the node. Call this before changing anything.
    /// </summary>
    public async Task RequireStartableAsync(params int[] nodes)
    {
        // This throws if the server program is missing.
        FindServer();
        if (OperatingSystem.IsWindows() && Environment.ExpandEnvironmentVariables(_cluster.Root) != _cluster.Root)
        {
            throw ClusterException.Usage(
                $"cmd.exe would expand the variable in {_cluster.Root}: set DATA_DIR to a path without %."
            );
        }

        foreach (
            int port in nodes
                .Where(node => _cluster.Find(node) is null)
                .SelectMany(node => new[] { _cluster.ClientPort(node), _cluster.PeerPort(node) })
        )
        {
            try
            {
                using var probe = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
                await probe.ConnectAsync(IPAddress.Loopback, port, context.Cancellation);
            }
            catch (SocketException)
            {
                // Nothing listens on this port.
                continue;
            }

            throw new ClusterException(
                $"Port {port} is in use, perhaps by another cluster"
                    + (
                        _cluster.IsBootstrapped
                            ? ": stop that first."
                            : $". Choose others:\n  {context.OnOtherPorts(context.Invocation)} up"
                    )
            );
        }
    }

    /// <summary>Starts a stopped node, or resumes a paused one.</summary>
    public void Launch(int node)
    {
        context.Cancellation.ThrowIfCancellationRequested();
        if (_cluster.Find(node) is { } process)
        {
            process.Resume();
            return;
        }

        // An initial member must not restart without its data. If all members restarted without data, they would
        // bootstrap an empty cluster that looks like the old one.
        if (
            node <= _cluster.InitialSize
            && _cluster.IsBootstrapped
            && !File.Exists(_cluster.RunFile(node, "joins"))
            && !Directory.Exists(_cluster.Data(node))
        )
        {
            throw new ClusterException(
                $"n{node} has lost its data, including its votes, so it must not restart. Replace it:  {context.Invocation} replace {node}"
            );
        }

        // The server inherits this process's environment, and refuses unknown RAFTSTORE_ variables.
        Environment.SetEnvironmentVariable(ClusterContext.NodeAddressVariable, null);
        if (!_cluster.TryStart(node, PrepareServer(node)))
        {
            throw new ClusterException($"n{node} ended at once; see {_cluster.Log(node)}");
        }

        _started.Add(node);
    }

    public Task StopNodesAsync(int[] nodes)
    {
        Array.ForEach(nodes, node => _cluster.Find(node)?.Terminate());
        return WaitForExitAsync(StopTimeout, nodes);
    }

    /// <summary>
    /// Waits until the nodes have exited, and kills any node that still runs after the timeout. Ctrl-C does not
    /// interrupt this method.
    /// </summary>
    public async Task WaitForExitAsync(TimeSpan timeout, params int[] nodes)
    {
        var waited = Stopwatch.StartNew();
        foreach (int node in nodes)
        {
            bool isKilled = false;
            while (_cluster.Find(node) is { } process)
            {
                if (!isKilled && waited.Elapsed >= timeout)
                {
                    context.PrintError($"n{node} did not end within {timeout.TotalSeconds} s: killing it.");
                    process.Kill();
                    isKilled = true;
                }

                await Task.Delay(PollInterval, CancellationToken.None);
            }

            if (OperatingSystem.IsWindows())
            {
                await WaitUntilUnlockedAsync(node);
            }

            ClusterDirectory.Delete(_cluster.RunFile(node, "pid"));
        }
    }

    public async Task WaitUntilReadyAsync(params int[] nodes)
    {
        if (await WaitForProbeAsync("/readyz", ReadyTimeout, nodes) is [_, ..] waiting)
        {
            throw new ClusterException(
                $"Not ready after {ReadyTimeout.TotalSeconds} s: {string.Join(' ', waiting)}. Their logs are in {_cluster.Root}/logs/."
            );
        }
    }

    /// <summary>
    /// Waits until a node has loaded its data. Unlike readiness, that needs no quorum. Returns false if the node is
    /// still starting.
    /// </summary>
    public async Task<bool> WaitUntilStartedAsync(int node) =>
        await WaitForProbeAsync(_cluster.IsBootstrapped ? "/readyz/serializable_read" : "/livez", StartTimeout, node)
            is [];

    /// <summary>
    /// Returns the names of the nodes that still fail the probe after the timeout. Fails if a node has exited.
    /// </summary>
    private async Task<List<string>> WaitForProbeAsync(string path, TimeSpan timeout, params int[] nodes)
    {
        using var probe = new NodeProbe(_cluster.ReadTls(), context.Cancellation);
        var waited = Stopwatch.StartNew();
        while (true)
        {
            List<string> waiting = [];
            foreach (int node in nodes)
            {
                if (_cluster.Find(node) is null)
                {
                    // A node that was removed while it was stopped learns that from the others, and exits.
                    if (nodes.Length > 1 && _cluster.HasLeft(node))
                    {
                        continue;
                    }

                    throw new ClusterException(
                        $"{_cluster.Tail(node, lines: 5)}n{node} did not start; its last lines are above, the rest is in {_cluster.Log(node)}"
                    );
                }

                using HttpResponseMessage? response = await probe.GetAsync(new Uri(_cluster.ClientUrl(node) + path));
                if (response?.StatusCode != HttpStatusCode.OK)
                {
                    waiting.Add($"n{node}");
                }
            }

            if (waiting.Count == 0 || waited.Elapsed >= timeout)
            {
                return waiting;
            }

            await Task.Delay(NodeProbe.Interval, context.Cancellation);
        }
    }

    /// <summary>
    /// On Windows, the pid file names the shell that started a node. The node ends a moment later, and only then can
    /// its files be deleted.
    /// </summary>
    private async Task WaitUntilUnlockedAsync(int node)
    {
        var waited = Stopwatch.StartNew();
        while (_cluster.IsLocked(node))
        {
            if (waited.Elapsed >= KillTimeout)
            {
                throw new ClusterException(
                    $"n{node} still runs, although its cmd.exe has ended. End the process that listens on port {_cluster.ClientPort(node)}."
                );
            }

            await Task.Delay(PollInterval, CancellationToken.None);
        }
    }

    /// <summary>Returns the command that runs the server as a stopped node.</summary>
    private string[] PrepareServer(int node)
    {
        string server = FindServer();
        if (server == BundledServer)
        {
            // A later build, or an update of the tool, replaces these files. That fails on Windows while a node uses
            // them, and elsewhere the node would load files of two builds.
            DirectoryInfo copy = new(_cluster.RunFile(node, "server"));
            ClusterDirectory.Delete(copy.FullName);
            copy.Create();
            foreach (FileInfo file in new FileInfo(server).Directory!.GetFiles())
            {
                file.CopyTo(Path.Combine(copy.FullName, file.Name));
            }

            server = Path.Combine(copy.FullName, Path.GetFileName(server));
        }

        return server.EndsWith(".dll") ? [FindDotnet(), server] : [server];
    }

    /// <summary>
    /// The <c>dotnet</c> that runs kvctl, which need not be on the PATH. Given only a name, cmd.exe would also look in
    /// the current directory, where anybody may have put a file.
    /// </summary>
    private static string FindDotnet()
    {
        // The runtime is in shared/Microsoft.NETCore.App/VERSION, unless kvctl is self-contained.
        string name = OperatingSystem.IsWindows() ? "dotnet.exe" : "dotnet";
        DirectoryInfo? shared = new DirectoryInfo(RuntimeEnvironment.GetRuntimeDirectory()).Parent?.Parent;
        return shared is { Name: "shared", Parent: { } root } ? Path.Combine(root.FullName, name) : name;
    }

    /// <summary>Returns the server's full path. A native kvctl has it in its own directory.</summary>
    private string FindServer()
    {
        string name = OperatingSystem.IsWindows() ? "raftstore.exe" : "raftstore";
        string[] candidates = context.Io.Variable("RAFTSTORE") is { } given
            ? [given]
            :
            [
                Path.Combine(AppContext.BaseDirectory, name),
                BundledServer,
                .. (context.Io.Variable("PATH") ?? "")
                    .Split(Path.PathSeparator, StringSplitOptions.RemoveEmptyEntries)
                    .Select(directory => Path.Combine(directory, name)),
            ];
        return Path.GetFullPath(
            candidates.FirstOrDefault(File.Exists)
                ?? throw ClusterException.Usage(
                    $"The server {context.Io.Variable("RAFTSTORE") ?? name} was not found: set RAFTSTORE to its path."
                )
        );
    }
}
