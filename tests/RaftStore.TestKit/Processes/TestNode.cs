namespace RaftStore.TestKit.Processes;

/// <summary>One node of a cluster. Its name, ports and data directory stay the same over several runs.</summary>
public sealed class TestNode : IDisposable
{
    private readonly LoopbackCluster _cluster;
    private readonly List<string> _outputOfEarlierRuns = [];
    private IRunningProgram? _server;

    public TestNode(LoopbackCluster cluster, string name)
    {
        _cluster = cluster;
        Name = name;
        ClientPort = Ports.Next();
        PeerPort = Ports.Next();
        DataPath = Path.Combine(cluster.Directory, name);
        Http = new NodeClient(ClientAddress, cluster.Certificates?.ClientOptions("root"));
    }

    public string Name { get; }

    public int ClientPort { get; }

    public int PeerPort { get; }

    public string DataPath { get; set; }

    public NodeClient Http { get; }

    /// <summary>The members that it asks to join; null for an initial member.</summary>
    public string? Joins { get; set; }

    /// <summary>Where the other nodes reach it, if not at its own port.</summary>
    public string? PeerAdvertise { get; set; }

    /// <summary>The <c>raftstore.dll</c> of its next start; null for the build beside these tests.</summary>
    public string? DllPath { get; set; }

    public string ClientAddress => $"{Scheme}://127.0.0.1:{ClientPort}";

    public Uri ClientUrl => new(ClientAddress);

    public string PeerAddress => $"127.0.0.1:{PeerPort}";

    public bool IsRunning => _server is { HasExited: false };

    /// <summary>Its current or last run.</summary>
    public IRunningProgram Server => _server ?? throw new InvalidOperationException($"{Name} was not started.");

    /// <summary>The same as <see cref="Server"/>, for a node that runs as a process.</summary>
    public ServerProcess Process =>
        Server as ServerProcess
        ?? throw new InvalidOperationException($"{Name} is no process: use {nameof(ProcessLauncher)}.");

    /// <summary>The output of all its runs.</summary>
    public string Output => string.Join('\n', [.. _outputOfEarlierRuns, _server?.Output ?? string.Empty]);

    /// <summary>The arguments it is started with.</summary>
    public IReadOnlyList<string> Arguments =>
        [
            "--name",
            Name,
            "--data",
            DataPath,
            "--listen",
            ClientAddress,
            "--peer-listen",
            PeerAddress,
            .. (Joins is null ? (string[])["--cluster", _cluster.InitialMembers] : ["--join", Joins]),
            .. (PeerAdvertise is null ? (string[])[] : ["--peer-advertise", PeerAdvertise]),
            .. _cluster.ExtraArguments,
        ];

    private string Scheme => _cluster.Certificates is null ? "http" : "https";

    /// <summary>
    /// Starts it with the cluster's launcher. With a runner or a <see cref="DllPath"/>, it always gets a process.
    /// </summary>
    /// <param name="runner">A program that runs the server; see <see cref="ServerProcess.Start"/>.</param>
    public void Start(IReadOnlyList<string>? runner = null)
    {
        Assert.False(IsRunning, $"{Name} is running already");
        ForgetServer();
        _server =
            runner is null && DllPath is null
                ? _cluster.Launcher.Start(Arguments)
                : ServerProcess.Start(Arguments, runner, DllPath);
    }

    public void Kill()
    {
        MustRun();
        Server.Kill();
    }

    public void Pause()
    {
        MustRun();
        Process.Signal(Signals.Stop);
    }

    public void Resume()
    {
        MustRun();
        Process.Signal(Signals.Continue);
    }

    /// <summary>Asks it to stop and waits until it has.</summary>
    public async Task<int> StopAsync()
    {
        MustRun();
        Server.Terminate();
        return await Server.ExitCodeAsync();
    }

    public void Dispose()
    {
        ForgetServer();
        Http.Dispose();
    }

    /// <summary>Fails the test if the node ended although nobody asked it to.</summary>
    private void MustRun() => Assert.True(IsRunning, $"{Name} ended by itself:\n{Output}");

    private void ForgetServer()
    {
        if (_server is not null)
        {
            _server.Dispose();
            _outputOfEarlierRuns.Add(_server.Output);
            _server = null;
        }
    }
}
