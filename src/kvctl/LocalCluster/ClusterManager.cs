using System.Diagnostics;
using RaftStore.Contracts;
using RaftStore.Kvctl.Chaos;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.LocalCluster;

/// <summary>
/// Carries out one command of <c>kvctl cluster</c>. Failures are thrown as <see cref="ClusterException"/>.
/// </summary>
internal sealed class ClusterManager(ClusterContext context, NodeSupervisor supervisor)
{
    /// <summary>Leaves room for the peer ports of all nodes, which start 100 above the base port.</summary>
    private const int MaxBasePort = ushort.MaxValue - 100 - ClusterDirectory.MaxNodes;

    private static readonly TimeSpan LeaderTimeout = TimeSpan.FromSeconds(15);

    private readonly ClusterDirectory _cluster = context.Cluster;

    /// <summary>Whether <c>kvctl cluster up</c> is still waiting for its nodes.</summary>
    private bool _isStarting;

    public ClusterMembership Membership { get; } = new(context, supervisor);

    public async Task UpAsync(string? size, bool useTls, string? zones)
    {
        int? wanted = size switch
        {
            null => null,
            "3" => 3,
            "5" => 5,
            _ => throw ClusterException.Usage($"A cluster has 3 or 5 nodes, not '{size}'."),
        };
        bool isNew = !context.TryLoad(discardLeftover: true);
        CheckZones(zones, isNew);
        if (isNew)
        {
            PlanNewCluster(wanted ?? 3);
        }
        else if (useTls && _cluster.CaFile is null)
        {
            throw ClusterException.Usage(
                $"{_cluster.Root} holds a cluster without TLS. To delete it and its data:  {context.Invocation} wipe"
            );
        }
        else if (_cluster.Voters.Length > wanted)
        {
            string another = ShellSyntax.WithVariable("DATA_DIR", $"{_cluster.Root}-{wanted}", context.CommandName);
            throw ClusterException.Usage(
                $"""
                {_cluster.Root} holds a cluster of {_cluster.Voters.Length}. To make it smaller, take nodes out one at a time:
                  {context.Invocation} remove {_cluster.Voters[^1]}
                or start another one as well:
                  {context.OnOtherPorts(another)} up {wanted}
                """
            );
        }

        if (_cluster.Nodes.Any(node => _cluster.Find(node) is null))
        {
            await supervisor.RequireStartableAsync(_cluster.Nodes);
        }

        if (isNew)
        {
            await CreateAsync(useTls, zones);
        }

        _isStarting = true;

        // Launch throws for a node that has lost its data. Launch such a node last, because the others must run before
        // the user can replace it.
        Array.ForEach([.. _cluster.Nodes.OrderBy(node => !Directory.Exists(_cluster.Data(node)))], supervisor.Launch);
        await supervisor.WaitUntilReadyAsync(_cluster.Nodes);
        _cluster.MarkBootstrapped();
        context.LeaveOutRemovedNodes();
        while (_cluster.Voters.Length < wanted)
        {
            await Membership.AddNodeAsync(isReadReplica: false);
        }

        await WaitForZonesAsync();
        _isStarting = false;
        await context.KvctlAsync(["status"]);
        if (_cluster.BasePort != ClusterDirectory.DefaultBasePort || _cluster.CaFile is not null)
        {
            context.Print(
                $"\nSo that kvctl finds this cluster:\n  {ShellSyntax.Export("KVCTL_ENDPOINTS", _cluster.Endpoints)}"
                    + (_cluster.CaFile is { } ca ? $"\n  {ShellSyntax.Export("KVCTL_CACERT", ca)}" : "")
            );
        }

        context.Print(
            $"""

            Dashboard: {_cluster.ClientUrl(_cluster.Nodes[0])}/ui/

            Three things to try:
              {context.KvctlName} put greeting hello
              {context.Invocation} kill leader; {context.KvctlName} get greeting
              {context.Invocation} status
            """
        );
    }

    /// <summary>
    /// Cleans up after a failed or interrupted <c>up</c>: stops the started nodes, or reports that they are still
    /// running.
    /// </summary>
    public async Task AbortUpAsync(bool isInterrupted)
    {
        if (!_isStarting || supervisor.Started.Count == 0)
        {
            return;
        }

        if (!isInterrupted && _cluster.IsBootstrapped)
        {
            context.PrintError($"The other nodes still run. See: {context.Invocation} status");
            return;
        }

        context.PrintError("Stopping the nodes that were just started …");
        await supervisor.StopNodesAsync([.. supervisor.Started]);
        context.PrintError($"Stopped. Start again with: {context.Invocation} up");
    }

    public async Task DownAsync()
    {
        context.Load();
        await supervisor.StopNodesAsync(_cluster.Nodes);
        context.Print($"Stopped. The data stays in {_cluster.Root}.");
    }

    public async Task WipeAsync()
    {
        if (!context.TryLoad())
        {
            context.Print($"There is no cluster in {_cluster.Root}.");
            return;
        }

        await supervisor.StopNodesAsync(_cluster.Nodes);
        _cluster.DeleteFiles();
        try
        {
            Directory.Delete(_cluster.Root);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            context.PrintError($"{_cluster.Root} holds other files, which were left alone.");
        }

        context.Print("Wiped.");
    }

    public Task StatusAsync()
    {
        context.Load();
        string here = Environment.CurrentDirectory + Path.DirectorySeparatorChar;
        context.Print($"{"NODE", -5} {"PROCESS", -8} {"PID", -8} {"CLIENTS", -23} LOG");
        foreach (int node in _cluster.Nodes)
        {
            string state = "stopped";
            string pid = "-";
            if (_cluster.Find(node) is { } process)
            {
                state = process.IsPaused ? "paused" : "running";
                pid = $"{process.Id}";
            }

            string log = _cluster.Log(node).StartsWith(here) ? _cluster.Log(node)[here.Length..] : _cluster.Log(node);
            context.Print($"n{node, -4} {state, -8} {pid, -8} {_cluster.ClientUrl(node), -23} {log}");
        }

        foreach (int node in _cluster.Nodes.Where(node => _cluster.Find(node) is { IsPaused: true }))
        {
            context.Print($"n{node} is paused on purpose. To end that, run: {context.Invocation} resume {node}");
        }

        context.Print("");
        return context.ForwardAsync("status");
    }

    /// <summary>Loads the cluster, and returns the number of the node that the word names.</summary>
    public async Task<int> ResolveAsync(string? word, bool allowsLeader = true)
    {
        context.Load();
        if (string.IsNullOrEmpty(word))
        {
            throw ClusterException.Usage("Which node? Give a number (1), a name (n1), or 'leader'.");
        }

        if (word == ChaosNodes.Leader && !allowsLeader)
        {
            throw ClusterException.Usage(
                $"A stopped or paused node is not the leader. Give its number; see: {context.Invocation} status"
            );
        }

        ChaosNodes nodes = ChaosNodes.Of(Enumerable.Range(1, _cluster.Size).Select(_cluster.Target));
        if (
            word == ChaosNodes.Leader
            && !(HasQuorum() && await nodes.WaitForLeaderAsync(_cluster.ReadTls(), LeaderTimeout, context.Cancellation))
        )
        {
            throw new ClusterException($"No node reports a leader; see: {context.Invocation} status");
        }

        // A node's name is "n" and its number.
        int node = int.Parse(nodes.Find(word).Name.AsSpan(1));

        // kvctl check passes the address of the node that it means. Refuse another cluster's node of the same name.
        if (
            context.Io.Variable(ClusterContext.NodeAddressVariable) is { } address
            && !address.EndsWith($":{_cluster.ClientPort(node)}")
        )
        {
            throw ClusterException.Usage(
                $"{word} at {address} is not in {_cluster.Root}: set DATA_DIR to its cluster's directory."
            );
        }

        if (!_cluster.Nodes.Contains(node))
        {
            throw ClusterException.Usage(
                $"n{node} was removed from this cluster; '{context.Invocation} add' adds another node."
            );
        }

        return node;
    }

    public async Task KillAsync(int node)
    {
        Running(node).Kill();
        await supervisor.WaitForExitAsync(NodeSupervisor.KillTimeout, node);
        context.Print($"n{node} was killed.");
    }

    public async Task StopAsync(int node)
    {
        RequireSignals($"Use: {context.Invocation} kill {node}");
        Running(node).Terminate();
        await supervisor.WaitForExitAsync(NodeSupervisor.StopTimeout, node);
        context.Print($"n{node} has stopped.");
    }

    public async Task StartAsync(int node)
    {
        if (_cluster.Find(node) is { } process)
        {
            context.Print(
                process.IsPaused
                    ? $"n{node} is paused; wake it with: {context.Invocation} resume {node}"
                    : $"n{node} is already running."
            );
            return;
        }

        await supervisor.RequireStartableAsync(node);
        supervisor.Launch(node);
        bool hasStarted = await supervisor.WaitUntilStartedAsync(node);
        context.Print(
            $"n{node} was started.{(hasStarted ? "" : $" It does not serve yet; see: {context.Invocation} logs {node}")}"
        );
    }

    public Task PauseAsync(int node)
    {
        RequireSignals($"To cut a node off, use: {context.Invocation} isolate {node}");
        Running(node).Pause();
        context.Print($"n{node} is paused.");
        return Task.CompletedTask;
    }

    public Task ResumeAsync(int node)
    {
        NodeProcess process = _cluster.Find(node)
            ?? throw new ClusterException($"n{node} is not running; start it with: {context.Invocation} start {node}");
        process.Resume();

        // NodeProcess is a snapshot, so IsPaused tells whether the node was paused before the call.
        context.Print(process.IsPaused ? $"n{node} is running again." : $"n{node} was not paused.");
        return Task.CompletedTask;
    }

    public Task ChaosAsync(params string[] args)
    {
        context.Load();
        return context.ForwardAsync([.. context.TimeoutOr("3s"), "chaos", .. args]);
    }

    /// <summary>Heals the nodes that run. A stopped node has no faults, because they end with its process.</summary>
    public Task HealAsync()
    {
        context.Load();
        string[] running =
        [
            .. _cluster.Nodes.Where(node => _cluster.Find(node) is not null).Select(node => $"n{node}"),
        ];

        // Without names, the command heals all nodes.
        return ChaosAsync(["heal", .. running.Length < _cluster.Nodes.Length ? running : []]);
    }

    public async Task LogsAsync(int node, bool follow)
    {
        if (!File.Exists(_cluster.Log(node)))
        {
            throw new ClusterException($"n{node} has no log yet.");
        }

        await using FileStream log = _cluster.OpenLog(node);
        context.Io.Write(ClusterDirectory.Tail(log, lines: 200));
        while (follow)
        {
            await Task.Delay(NodeSupervisor.PollInterval, context.Cancellation);
            log.CopyTo(context.Io.Output);
        }
    }

    private bool HasQuorum() =>
        2 * _cluster.Voters.Count(node => _cluster.Find(node) is { IsPaused: false }) > _cluster.Voters.Length;

    private static void RequireSignals(string advice)
    {
        if (OperatingSystem.IsWindows())
        {
            throw ClusterException.Usage($"Windows has no signal for that. {advice}");
        }
    }

    private NodeProcess Running(int node) =>
        _cluster.Find(node) ?? throw new ClusterException($"n{node} is not running.");

    private void CheckZones(string? zones, bool isNew)
    {
        if (zones is not null && !ClusterDirectory.AreZones(zones))
        {
            throw ClusterException.Usage(
                $"--zones '{zones}' is not a list of ZONE or ZONE=PRIORITY, such as a=10,b,c."
            );
        }

        if (zones is not null && !isNew && zones != _cluster.Zones)
        {
            throw ClusterException.Usage(
                $"{_cluster.Root} holds a cluster with {(_cluster.Zones is null ? "no" : "other")} zones. "
                    + $"To delete it and its data:  {context.Invocation} wipe"
            );
        }
    }

    /// <summary>
    /// Waits until the nodes have published their zones, which they do just after the first election.
    /// </summary>
    private async Task WaitForZonesAsync()
    {
        var waited = Stopwatch.StartNew();
        while (_cluster.Zones is not null && waited.Elapsed < NodeSupervisor.ReadyTimeout)
        {
            if (await context.ListMembersAsync() is [_, ..] members && members.All(member => member.Zone is not null))
            {
                return;
            }

            await Task.Delay(NodeSupervisor.PollInterval, context.Cancellation);
        }
    }

    /// <summary>Checks the settings of a new cluster. Writes nothing.</summary>
    private void PlanNewCluster(int size)
    {
        string text = context.Io.Variable("BASE_PORT") ?? $"{ClusterDirectory.DefaultBasePort}";
        if (text[0] == '0' || !Digits.TryParse(text, out int port) || port > MaxBasePort)
        {
            throw ClusterException.Usage($"BASE_PORT={text} is not a number from 1 to {MaxBasePort}.");
        }

        if (File.Exists(_cluster.Root))
        {
            throw ClusterException.Usage($"DATA_DIR={_cluster.Root} is not a directory: choose another.");
        }

        if (Directory.Exists(_cluster.Root) && Directory.EnumerateFileSystemEntries(_cluster.Root).Any())
        {
            throw ClusterException.Usage(
                $"{_cluster.Root} holds files that are not a local cluster's: set DATA_DIR to another directory."
            );
        }

        _cluster.Size = size;
        _cluster.InitialSize = size;
        _cluster.BasePort = port;
    }

    private async Task CreateAsync(bool useTls, string? zones)
    {
        try
        {
            Directory.CreateDirectory(_cluster.Root);

            // Make certificates for every possible node, so that nodes can be added later.
            string[] init =
            [
                "tls",
                "init",
                _cluster.TlsDirectory,
                .. Enumerable.Range(1, ClusterDirectory.MaxNodes).Select(node => $"n{node}"),
            ];
            if (useTls && await context.KvctlOfflineAsync(init) != ExitCode.Ok)
            {
                throw new ClusterException("The certificates could not be made; the reason is above.");
            }

            _cluster.Save();
            if (zones is not null)
            {
                _cluster.SaveZones(zones);
            }
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw ClusterException.Usage($"Cannot write to {_cluster.Root}: set DATA_DIR to another directory.");
        }
    }
}
