using System.Diagnostics;
using System.Net;
using System.Net.Sockets;
using RaftStore.Kvctl.Sessions;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.LocalCluster;

/// <summary>Carries out one command of <c>kvctl cluster</c>. Failures are thrown as <see cref="ClusterException"/>.</summary>
internal sealed class ClusterManager
{
    /// <summary><c>kvctl check</c> sets this variable to the target node's address, so that a fault never hits another cluster's node with the same
    /// name.</summary>
    private const string NodeAddressVariable = "RAFTSTORE_NODE_ADDRESS";

    private const int MaxNodes = 9;
    private const int MaxBasePort = 65430;

    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan ProbeTimeout = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan KillTimeout = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan LeaderTimeout = TimeSpan.FromSeconds(15);
    private static readonly TimeSpan StopTimeout = TimeSpan.FromSeconds(20);
    private static readonly TimeSpan ReadyTimeout = TimeSpan.FromSeconds(60);
    private static readonly TimeSpan JoinTimeout = TimeSpan.FromSeconds(120);

    private readonly CommandIo _io;
    private readonly KvctlRunner _kvctl;
    private readonly CancellationToken _cancellation;
    private readonly ClusterDirectory _cluster;

    /// <summary>The command names to print in hints. The three names invoke kvctl, <c>kvctl cluster</c>, and <c>kvctl cluster</c> for this data directory (with
    /// <c>DATA_DIR</c> set if necessary).</summary>
    private readonly string _kvctlName, _commandName, _self;

    /// <summary>The nodes that <c>kvctl cluster up</c> has started so far; null during other commands.</summary>
    private List<int>? _started;

    public ClusterManager(CommandIo io, KvctlRunner kvctl, CancellationToken cancellationToken)
    {
        (_io, _kvctl, _cancellation) = (io, kvctl, cancellationToken);

        // The wrappers in scripts/ set KVCTL_CHECKOUT.
        string? checkout = Variable("KVCTL_CHECKOUT"), directory = Variable("DATA_DIR");
        _cluster = new ClusterDirectory(Path.TrimEndingDirectorySeparator(Path.GetFullPath(directory ?? Path.Combine(checkout ?? "", ".cluster"))));
        (_kvctlName, _commandName) = checkout is null ? ("kvctl", "kvctl cluster") : ("scripts/kvctl", "scripts/cluster.sh");
        _self = directory is null ? _commandName : $"DATA_DIR={directory} {_commandName}";
    }

    private string OtherPorts => $"BASE_PORT={_cluster.BasePort + 200}";

    public async Task UpAsync(string? size, bool useTls, string? zones)
    {
        int? wanted = size switch { null => null, "3" => 3, "5" => 5, _ => throw Refusal($"A cluster has 3 or 5 nodes, not '{size}'.") };
        bool isNew = !TryLoad(discardLeftover: true);
        CheckZones(zones, isNew);
        if (isNew)
        {
            Plan(wanted ?? 3);
        }
        else if (_cluster.Voters.Length > wanted)
        {
            throw Refusal($"""
                {_cluster.Root} holds a cluster of {_cluster.Voters.Length}. To make it smaller, take nodes out one at a time:
                  {_self} remove {_cluster.Voters[^1]}
                or start another one as well:
                  {OtherPorts} DATA_DIR={_cluster.Root}-{wanted} {_commandName} up {wanted}
                """);
        }

        await RequireFreePortsAsync(_cluster.Nodes);
        if (isNew)
        {
            await CreateAsync(useTls, zones);
        }

        _started = [];
        Array.ForEach(_cluster.Nodes, Launch);
        await WaitUntilReadyAsync(_cluster.Nodes);
        _cluster.MarkBootstrapped();
        while (_cluster.Voters.Length < wanted)
        {
            await AddNodeAsync(isReadReplica: false);
        }

        await WaitForZonesAsync();
        _started = null;
        await KvctlAsync(["status"]);
        if (_cluster.BasePort != ClusterDirectory.DefaultBasePort || _cluster.CaFile is not null)
        {
            Print($"\nSo that kvctl finds this cluster:\n  export KVCTL_ENDPOINTS={_cluster.Endpoints}"
                + (_cluster.CaFile is { } ca ? $"\n  export KVCTL_CACERT={ca}" : ""));
        }

        Print($"""

            Dashboard: {_cluster.ClientUrl(1)}/ui/

            Three things to try:
              {_kvctlName} put greeting hello
              {_self} kill leader && {_kvctlName} get greeting
              {_self} status
            """);
    }

    /// <summary>Cleans up after a failed or interrupted <c>up</c>: stops the started nodes, or reports that they are still running.</summary>
    public async Task AbortUpAsync(bool isInterrupted)
    {
        if (_started is not { Count: > 0 })
        {
            return;
        }

        if (!isInterrupted && _cluster.IsBootstrapped)
        {
            Say($"The other nodes still run. See: {_self} status");
            return;
        }

        Say("Stopping the nodes that were just started …");
        await StopNodesAsync([.. _started]);
        Say($"Stopped. Start again with: {_self} up");
    }

    public async Task DownAsync()
    {
        Load();
        await StopNodesAsync(_cluster.Nodes);
        Print($"Stopped. The data stays in {_cluster.Root}.");
    }

    public async Task WipeAsync()
    {
        if (!TryLoad())
        {
            Print($"There is no cluster in {_cluster.Root}.");
            return;
        }

        await StopNodesAsync(_cluster.Nodes);
        _cluster.DeleteFiles();
        try
        {
            Directory.Delete(_cluster.Root);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            Say($"{_cluster.Root} holds other files, which were left alone.");
        }

        Print("Wiped.");
    }

    public Task StatusAsync()
    {
        Load();
        string here = Environment.CurrentDirectory + Path.DirectorySeparatorChar;
        Print($"{"NODE",-5} {"PROCESS",-8} {"PID",-8} {"CLIENTS",-23} LOG");
        foreach (int node in _cluster.Nodes)
        {
            (string state, string pid) = _cluster.Find(node) is { } process ? (process.IsPaused ? "paused" : "running", $"{process.Id}") : ("stopped", "-");
            string log = _cluster.Log(node).StartsWith(here, StringComparison.Ordinal) ? _cluster.Log(node)[here.Length..] : _cluster.Log(node);
            Print($"n{node,-4} {state,-8} {pid,-8} {_cluster.ClientUrl(node),-23} {log}");
        }

        Print("");
        return ForwardAsync("status");
    }

    /// <summary>Loads the cluster, and resolves <c>1</c>, <c>n1</c> or <c>leader</c> to a node number.</summary>
    public async Task<int> ResolveAsync(string? word, bool allowsLeader = true)
    {
        Load();
        if (word == "leader")
        {
            return !allowsLeader ? throw Refusal($"A stopped or paused node is not the leader. Give its number; see: {_self} status")
                : await FindLeaderAsync() ?? throw new ClusterException($"No node reports a leader; see: {_self} status");
        }

        if (NumberOf(word) is not { } node || node > _cluster.Size)
        {
            throw Refusal(string.IsNullOrEmpty(word) ? "Which node? Give a number (1), a name (n1), or 'leader'."
                : $"There is no node '{word}': this cluster has n1 to n{_cluster.Size}.");
        }

        if (Variable(NodeAddressVariable) is { } address && !address.EndsWith($":{_cluster.ClientPort(node)}", StringComparison.Ordinal))
        {
            throw Refusal($"{word} at {address} is not in {_cluster.Root}: set DATA_DIR to its cluster's directory.");
        }

        return _cluster.Nodes.Contains(node) ? node : throw Refusal($"n{node} was removed from this cluster; '{_self} add' adds another node.");
    }

    public async Task KillAsync(int node)
    {
        Running(node).Kill();
        await WaitForExitAsync(KillTimeout, node);
        Print($"n{node} was killed.");
    }

    public async Task StopAsync(int node)
    {
        RequireSignals($"Use: {_self} kill {node}");
        Running(node).Terminate();
        await WaitForExitAsync(StopTimeout, node);
        Print($"n{node} has stopped.");
    }

    public async Task StartAsync(int node)
    {
        if (_cluster.Find(node) is { } process)
        {
            Print(process.IsPaused ? $"n{node} is paused; wake it with: {_self} resume {node}" : $"n{node} is already running.");
            return;
        }

        await RequireFreePortsAsync(node);
        Launch(node);
        Print($"n{node} was started.");
    }

    public Task PauseAsync(int node)
    {
        RequireSignals($"To cut a node off, use: {_self} isolate {node}");
        Running(node).Pause();
        Print($"n{node} is paused.");
        return Task.CompletedTask;
    }

    public Task ResumeAsync(int node)
    {
        NodeProcess process = _cluster.Find(node) ?? throw new ClusterException($"n{node} is not running; start it with: {_self} start {node}");
        process.Resume();
        Print(process.IsPaused ? $"n{node} is running again." : $"n{node} was not paused.");
        return Task.CompletedTask;
    }

    public Task ChaosAsync(params string[] args)
    {
        Load();
        return ForwardAsync([.. TimeoutOr("3s"), "chaos", .. args]);
    }

    public async Task AddAsync(bool isReadReplica)
    {
        Load();
        RequireRunning();
        await AddNodeAsync(isReadReplica);
        await KvctlAsync(["status"]);
    }

    public async Task RemoveAsync(int node)
    {
        if (await KvctlAsync(["member", "remove", $"n{node}"]) != ExitCode.Ok)
        {
            throw new ClusterException($"n{node} was not removed; the reason is above.");
        }

        _cluster.Mark(node, "removed");
        await WaitForExitAsync(StopTimeout, node);
        ClusterDirectory.Delete(_cluster.Data(node));
        ClusterDirectory.Delete(_cluster.RunFile(node, "joins"));
        await KvctlAsync(["status"]);
    }

    public async Task ReplaceAsync(int node)
    {
        await RequireFreePortsAsync(node);
        await CreateJoinTokenAsync(node);
        string oldData = _cluster.Data(node) + ".replaced";

        // An earlier attempt to replace the node may already have replaced the member and moved its data aside.
        if (!File.Exists(_cluster.RunFile(node, "joins")) || !Directory.Exists(oldData))
        {
            // The old node is killed only after the cluster has accepted the replacement. The --force option is needed because the old node may still be
            // running.
            // A read replica needs no "member replace", because the new replica replaces the old member when it joins.
            string[] replace = [.. TimeoutOr("30s"), "member", "replace", $"n{node}", "--peer", _cluster.PeerAddress(node), "--force"];
            _ = (_cluster.IsReadReplica(node) ? "" : await QueryAsync(replace))
                ?? throw new ClusterException($"n{node} was not replaced; the reason is above. Its process and its data were left alone.");
            _cluster.Find(node)?.Kill();
            await WaitForExitAsync(KillTimeout, node);
            ClusterDirectory.Delete(oldData);
            if (Directory.Exists(_cluster.Data(node)))
            {
                Directory.Move(_cluster.Data(node), oldData);
            }

            _cluster.Mark(node, "joins");
        }

        await JoinAsync(node);
        ClusterDirectory.Delete(oldData);
        await KvctlAsync(["status"]);
    }

    public async Task LogsAsync(int node, bool follow)
    {
        await using FileStream log = File.Exists(_cluster.Log(node)) ? _cluster.OpenLog(node) : throw new ClusterException($"n{node} has no log yet.");
        _io.Output.Write(Encoding.UTF8.GetBytes(ClusterDirectory.Tail(log, 200)));
        while (follow)
        {
            await Task.Delay(PollInterval, _cancellation);
            log.CopyTo(_io.Output);
        }
    }

    private static ClusterException Refusal(string message) => new(message, ExitCode.Usage);

    private static int? NumberOf(string? name) => name is [>= '1' and <= '9'] or ['n', >= '1' and <= '9'] ? name[^1] - '0' : null;

    private static void RequireSignals(string advice)
    {
        if (OperatingSystem.IsWindows())
        {
            throw Refusal($"Windows has no signal for that. {advice}");
        }
    }

    private string? Variable(string name) => _io.Environment(name) is { Length: > 0 } value ? value : null;

    private string[] TimeoutOr(string byDefault) => ["--timeout", Variable("KVCTL_TIMEOUT") ?? byDefault];

    private void Print(string line) => _io.Output.Write(Encoding.UTF8.GetBytes(line + "\n"));

    private void Say(string line) => _io.Error.WriteLine(line);

    private NodeProcess Running(int node) => _cluster.Find(node) ?? throw new ClusterException($"n{node} is not running.");

    private void Load()
    {
        if (!TryLoad())
        {
            throw Refusal($"There is no cluster in {_cluster.Root}"
                + (Variable(NodeAddressVariable) is null ? $"; start one with: {_self} up" : ": set DATA_DIR to its cluster's directory."));
        }
    }

    /// <param name="discardLeftover">Whether to delete the files left by a failed attempt to create the cluster, if that attempt used a different base
    /// port.</param>
    private bool TryLoad(bool discardLeftover = false)
    {
        if (!_cluster.TryLoad())
        {
            return false;
        }

        if (Variable("BASE_PORT") is { } port && port != $"{_cluster.BasePort}")
        {
            if (discardLeftover && _cluster.IsLeftover)
            {
                _cluster.DeleteFiles();
                return false;
            }

            throw Refusal($"""
                {_cluster.Root} holds a cluster on base port {_cluster.BasePort}.
                To use it, leave out BASE_PORT. To start a second one, set DATA_DIR too.
                To delete it and its data:  {_self} wipe
                """);
        }

        // Detect nodes that were removed with 'kvctl member remove'. On this machine, only a line in the node's log shows that the node was removed.
        foreach (int node in _cluster.Nodes.Where(node =>
            _cluster.Find(node) is null && _cluster.Tail(node, 5).Contains("was removed from its cluster", StringComparison.Ordinal)))
        {
            _cluster.Mark(node, "removed");
            Say($"n{node} was removed from the cluster, so it stays out.");
        }

        return true;
    }

    private void CheckZones(string? zones, bool isNew)
    {
        if (zones is not null && !ClusterDirectory.AreZones(zones))
        {
            throw Refusal($"--zones '{zones}' is not a list of ZONE or ZONE=PRIORITY, such as a=10,b,c.");
        }

        if (zones is not null && !isNew && zones != _cluster.Zones)
        {
            throw Refusal($"{_cluster.Root} holds a cluster with {(_cluster.Zones is null ? "no" : "other")} zones. To delete it and its data:  {_self} wipe");
        }
    }

    /// <summary>Waits until the nodes have published their zones, which they do just after the first election.</summary>
    private async Task WaitForZonesAsync()
    {
        for (var waited = Stopwatch.StartNew(); _cluster.Zones is not null && waited.Elapsed < ReadyTimeout; await Task.Delay(PollInterval, _cancellation))
        {
            if (await ListMembersAsync() is [_, ..] members && members.All(member => member.TryGetProperty("zone", out _)))
            {
                return;
            }
        }
    }

    /// <summary>Checks the settings of a new cluster. Writes nothing.</summary>
    private void Plan(int size)
    {
        string text = Variable("BASE_PORT") ?? $"{ClusterDirectory.DefaultBasePort}";
        if (text[0] == '0' || !int.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out int port) || port > MaxBasePort)
        {
            throw Refusal($"BASE_PORT={text} is not a number from 1 to {MaxBasePort}.");
        }

        if (File.Exists(_cluster.Root))
        {
            throw Refusal($"DATA_DIR={_cluster.Root} is not a directory: choose another.");
        }

        if (Directory.Exists(_cluster.Root) && Directory.EnumerateFileSystemEntries(_cluster.Root).Any())
        {
            throw Refusal($"{_cluster.Root} holds files that are not a local cluster's: set DATA_DIR to another directory.");
        }

        (_cluster.Size, _cluster.InitialSize, _cluster.BasePort) = (size, size, port);
    }

    private async Task CreateAsync(bool useTls, string? zones)
    {
        try
        {
            Directory.CreateDirectory(_cluster.Root);
            string[] init = ["tls", "init", _cluster.TlsDirectory, .. Enumerable.Range(1, MaxNodes).Select(node => $"n{node}")];
            if (useTls && await _kvctl(init, NestedIo(Stream.Null, _io.Error), _cancellation) != ExitCode.Ok)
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
            throw Refusal($"Cannot write to {_cluster.Root}: set DATA_DIR to another directory.");
        }
    }

    /// <summary>Fails if another program listens on a port of a stopped node. Without this check, kvctl could mistake another program for the node.</summary>
    private async Task RequireFreePortsAsync(params int[] nodes)
    {
        foreach (int port in nodes.Where(node => _cluster.Find(node) is null).SelectMany(node => new[] { _cluster.ClientPort(node), _cluster.PeerPort(node) }))
        {
            try
            {
                using var probe = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
                await probe.ConnectAsync(IPAddress.Loopback, port, _cancellation);
            }
            catch (SocketException)
            {
                continue;
            }

            throw new ClusterException($"Port {port} is in use, perhaps by another cluster"
                + (_cluster.IsBootstrapped ? ": stop that first." : $". Choose others:\n  {OtherPorts} {_self} up"));
        }
    }

    /// <summary>Fails if no node is running. If this cluster is stopped, another cluster may be using its ports and would receive the requests.</summary>
    private void RequireRunning()
    {
        if (_cluster.Nodes.All(node => _cluster.Find(node) is null))
        {
            throw new ClusterException($"No node of this cluster runs; start them with: {_self} up");
        }
    }

    /// <summary>Returns the command that runs the server. kvctl also looks for the server in the directory where the build scripts put it.</summary>
    private string[] FindServer()
    {
        string name = OperatingSystem.IsWindows() ? "raftstore.exe" : "raftstore";
        string[] candidates = Variable("RAFTSTORE") is { } given ? [given] :
        [
            Path.Combine(AppContext.BaseDirectory, name), Path.Combine(AppContext.BaseDirectory, "..", "raftstore", "raftstore.dll"),
            .. (Variable("PATH") ?? "").Split(Path.PathSeparator, StringSplitOptions.RemoveEmptyEntries).Select(directory => Path.Combine(directory, name)),
        ];
        string server = Path.GetFullPath(candidates.FirstOrDefault(File.Exists)
            ?? throw Refusal($"The server {Variable("RAFTSTORE") ?? name} was not found: set RAFTSTORE to its path."));
        return server.EndsWith(".dll", StringComparison.Ordinal) ? ["dotnet", server] : [server];
    }

    /// <summary>Starts a stopped node, or resumes a paused one.</summary>
    private void Launch(int node)
    {
        _cancellation.ThrowIfCancellationRequested();
        if (_cluster.Find(node) is { } process)
        {
            process.Resume();
            return;
        }

        // An initial member must not restart without its data. If all members restarted without data, they would bootstrap an empty cluster that looks like the
        // old one.
        if (node <= _cluster.InitialSize && _cluster.IsBootstrapped && !File.Exists(_cluster.RunFile(node, "joins")) && !Directory.Exists(_cluster.Data(node)))
        {
            throw new ClusterException(
                $"n{node} has lost its data, including its votes, so it must not restart. Replace it:  {_self} replace {node}");
        }

        // The server refuses unknown RAFTSTORE_ variables.
        Environment.SetEnvironmentVariable(NodeAddressVariable, null);
        if (!_cluster.TryStart(node, FindServer()))
        {
            throw new ClusterException($"n{node} ended at once; see {_cluster.Log(node)}");
        }

        _started?.Add(node);
    }

    private Task StopNodesAsync(int[] nodes)
    {
        Array.ForEach(nodes, node => _cluster.Find(node)?.Terminate());
        return WaitForExitAsync(StopTimeout, nodes);
    }

    /// <summary>Waits until the nodes have exited, and kills any node that still runs after the timeout. Ctrl-C does not interrupt this method.</summary>
    private async Task WaitForExitAsync(TimeSpan timeout, params int[] nodes)
    {
        var waited = Stopwatch.StartNew();
        foreach (int node in nodes)
        {
            for (bool isKilled = false; _cluster.Find(node) is { } process; await Task.Delay(PollInterval, CancellationToken.None))
            {
                if (!isKilled && waited.Elapsed >= timeout)
                {
                    Say($"n{node} did not end within {timeout.TotalSeconds} s: killing it.");
                    process.Kill();
                    isKilled = true;
                }
            }

            ClusterDirectory.Delete(_cluster.RunFile(node, "pid"));
        }
    }

    private async Task WaitUntilReadyAsync(params int[] nodes)
    {
        using HttpClient http = CreateHttpClient();
        for (var waited = Stopwatch.StartNew(); ; await Task.Delay(2 * PollInterval, _cancellation))
        {
            List<string> waiting = [];
            foreach (int node in nodes)
            {
                if (_cluster.Find(node) is null)
                {
                    string tail = _cluster.Tail(node, 5);
                    bool isPortTaken = !_cluster.IsBootstrapped && tail.Contains("in use", StringComparison.OrdinalIgnoreCase);
                    throw new ClusterException($"{tail}n{node} did not start; its last lines are above, the rest is in {_cluster.Log(node)}"
                        + (isPortTaken ? $"\nIf another program has the port, choose others: {OtherPorts} {_self} up" : ""));
                }

                using HttpResponseMessage? response = await ProbeAsync(http, node, "/readyz");
                if (response?.StatusCode != HttpStatusCode.OK)
                {
                    waiting.Add($"n{node}");
                }
            }

            if (waiting.Count == 0)
            {
                return;
            }

            if (waited.Elapsed >= ReadyTimeout)
            {
                throw new ClusterException(
                    $"Not ready after {ReadyTimeout.TotalSeconds} s: {string.Join(' ', waiting)}. Their logs are in {_cluster.Root}/logs/.");
            }
        }
    }

    /// <summary>Returns the running node that leads. Waits for an election if a majority of the voters runs.</summary>
    /// <remarks>For a while, followers still report a dead leader, and an isolated leader still reports itself. So the node must confirm a read.</remarks>
    private async Task<int?> FindLeaderAsync()
    {
        using HttpClient http = CreateHttpClient();
        for (var waited = Stopwatch.StartNew(); ; await Task.Delay(PollInterval, _cancellation))
        {
            int[] running = [.. _cluster.Voters.Where(node => _cluster.Find(node) is { IsPaused: false })];
            foreach (int node in running)
            {
                using HttpResponseMessage? response = await ProbeAsync(http, node, "/readyz/linearizable_read");
                if (response is { IsSuccessStatusCode: true } && response.Headers.TryGetValues("RaftStore-Leader", out var names)
                    && NumberOf(names.First()) == node)
                {
                    return node;
                }
            }

            if (2 * running.Length <= _cluster.Voters.Length || waited.Elapsed >= LeaderTimeout)
            {
                return null;
            }
        }
    }

    private HttpClient CreateHttpClient()
    {
        var handler = new SocketsHttpHandler { UseProxy = false, SslOptions = TlsFiles.Read(("the CA", "", ""), _cluster.CaFile, null, null) ?? new() };
        return new HttpClient(handler) { Timeout = ProbeTimeout };
    }

    /// <summary>Sends a GET to a node. Returns null if no response comes in time.</summary>
    private async Task<HttpResponseMessage?> ProbeAsync(HttpClient http, int node, string path)
    {
        try
        {
            return await http.GetAsync(_cluster.ClientUrl(node) + path, _cancellation);
        }
        catch (Exception e) when (e is HttpRequestException or SocketException or OperationCanceledException)
        {
            // Only the token tells Ctrl-C from a timeout. HttpClient (.NET 10) omits the inner TimeoutException if the connection fails at the same time.
            _cancellation.ThrowIfCancellationRequested();
            return null;
        }
    }

    private async Task AddNodeAsync(bool isReadReplica)
    {
        int node = _cluster.Size < MaxNodes ? _cluster.Size + 1 : throw Refusal($"Nodes are numbered from 1 to {MaxNodes}, and all numbers have been used.");
        await RequireFreePortsAsync(node);
        await CreateJoinTokenAsync(node);
        if (isReadReplica)
        {
            _cluster.Mark(node, "replica");
        }

        _cluster.Size = node;
        _cluster.Save();
        await JoinAsync(node);
        Say(isReadReplica ? $"n{node} has joined as a read replica." : $"n{node} has joined and has a vote.");
    }

    /// <summary>With authentication on, a node needs a token to join.</summary>
    private async Task CreateJoinTokenAsync(int node)
    {
        string file = _cluster.RunFile(node, "token");
        ClusterDirectory.Delete(file);
        if ((await QueryAsync(["auth", "status"]))?.StartsWith("on:", StringComparison.Ordinal) != true)
        {
            return;
        }

        _ = await QueryAsync(["role", "set", "joins", "--admin", "members"])
            ?? throw new ClusterException($"n{node} cannot join without a token, and you may not make one; the reason is above.");
        await QueryAsync(["token", "delete", $"n{node}-joins"], TextWriter.Null);
        string token = await QueryAsync(["token", "create", $"n{node}-joins", "--role", "joins", "--ttl", "1h"])
            ?? throw new ClusterException($"n{node} got no token to join with; the reason is above.");
        var options = new FileStreamOptions { Mode = FileMode.CreateNew, Access = FileAccess.Write };
        if (!OperatingSystem.IsWindows())
        {
            options.UnixCreateMode = UnixFileMode.UserRead | UnixFileMode.UserWrite;
        }

        await using var writer = new StreamWriter(file, options);
        writer.Write(token);
    }

    /// <summary>Starts a node that joins the cluster, and waits until it is ready and, unless it is a read replica, has a vote.</summary>
    private async Task JoinAsync(int node)
    {
        Launch(node);
        bool isReplica = _cluster.IsReadReplica(node);
        await (isReplica ? WaitUntilReadyAsync(node) : Task.CompletedTask);
        for (var waited = Stopwatch.StartNew(); !isReplica && !await IsHealthyVoterAsync(node); await Task.Delay(5 * PollInterval, _cancellation))
        {
            if (_cluster.Find(node) is null)
            {
                throw new ClusterException(
                    $"{_cluster.Tail(node, 3)}n{node} ended instead of joining; its last lines are above, the rest in {_cluster.Log(node)}");
            }

            if (waited.Elapsed >= JoinTimeout)
            {
                throw new ClusterException($"n{node} has no vote after {JoinTimeout.TotalSeconds} s; see: {_self} status");
            }
        }

        if (File.Exists(_cluster.RunFile(node, "token")))
        {
            await QueryAsync(["token", "delete", $"n{node}-joins"]);
            File.Delete(_cluster.RunFile(node, "token"));
        }

        await WaitUntilReadyAsync(node);
    }

    private async Task<bool> IsHealthyVoterAsync(int node) => (await ListMembersAsync()).Any(member =>
        member.GetProperty("name").ValueEquals($"n{node}") && member.GetProperty("role").ValueEquals("voter")
        && member.TryGetProperty("healthy", out JsonElement healthy) && healthy.ValueKind == JsonValueKind.True);

    /// <summary>The entries of <c>kvctl member list</c>; empty if that command fails.</summary>
    private async Task<JsonElement[]> ListMembersAsync() => await QueryAsync(["member", "list", "-o", "json"], TextWriter.Null) is { } json
        ? [.. JsonElement.Parse(json).GetProperty("members").EnumerateArray()] : [];

    /// <summary>Runs another kvctl command as the last step, and propagates its exit code.</summary>
    private async Task ForwardAsync(params string[] args)
    {
        if (await KvctlAsync(args) is not ExitCode.Ok and var code)
        {
            throw new ClusterException("", code);
        }
    }

    /// <summary>Returns the output of a kvctl command; null if it failed.</summary>
    private async Task<string?> QueryAsync(string[] args, TextWriter? error = null)
    {
        using var output = new MemoryStream();
        return await KvctlAsync(args, output, error) == ExitCode.Ok ? Encoding.UTF8.GetString(output.ToArray()) : null;
    }

    /// <summary>Runs a kvctl command against this cluster, and returns its exit code.</summary>
    private async Task<int> KvctlAsync(string[] args, Stream? output = null, TextWriter? error = null)
    {
        RequireRunning();
        int code = await _kvctl(args, NestedIo(output, error ?? _io.Error), _cancellation);
        _cancellation.ThrowIfCancellationRequested();
        return code;
    }

    private CommandIo NestedIo(Stream? output, TextWriter error) => _io with
    {
        Output = output ?? _io.Output,
        Error = error,
        IsOutputTerminal = output is null && _io.IsOutputTerminal,
        Environment = name => name switch
        {
            "KVCTL_ENDPOINTS" => _cluster.Endpoints,
            "KVCTL_CACERT" => _cluster.CaFile ?? _io.Environment(name),
            _ => _io.Environment(name),
        },
    };
}
