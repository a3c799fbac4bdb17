using System.Diagnostics;
using RaftStore.Cluster.Bootstrap;
using RaftStore.Cluster.Faults;
using RaftStore.Cluster.Settings;
using RaftStore.Cluster.Tls;
using RaftStore.Cluster.Transport;
using RaftStore.Node;
using RaftStore.Node.Recovery;
using RaftStore.Node.Runtime;
using RaftStore.Node.Threads;
using RaftStore.Storage;
using RaftStore.Storage.Encryption;
using RaftStore.Storage.Files;

namespace RaftStore.Cluster.Hosting;

/// <summary>The lifecycle phase of a node.</summary>
internal enum NodePhase
{
    /// <summary>Starting, or waiting for the other initial members.</summary>
    Forming,

    /// <summary>The cluster is formed and the node takes part in it.</summary>
    Running,

    /// <summary>The node is shutting down.</summary>
    Stopping,
}

/// <summary>
/// Starts and stops one node: data directory, bootstrap, peers, log, state machine, event loop. Thread-safe.
/// </summary>
/// <remarks>
/// <see cref="StartAsync"/> opens the data directory and the peer port. Once the node belongs to a cluster, which is at
/// once after a restart, <see cref="Run"/> creates the <see cref="RunningNode"/>. An orderly end has two steps:
/// <see cref="BeginShutdown"/> only signals it, and <see cref="StopAsync"/> finishes pending work and closes
/// everything. A removal from the cluster calls the first. A fatal error calls <see cref="Fail"/>, which halts the node
/// at once. A data directory is an "older copy" if it lacks the latest state of its member; see
/// <see cref="OlderCopyGuard"/>.
/// </remarks>
internal sealed class NodeHost : MemberHost, IAsyncDisposable
{
    /// <summary>
    /// How long <see cref="DisposeAsync"/> waits for unfinished work if <see cref="StopAsync"/> was not called.
    /// </summary>
    private static readonly TimeSpan DisposeLimit = TimeSpan.FromSeconds(1);

    private readonly Action<Exception> _onFatal;
    private readonly ILogger _log;
    private readonly PeerNetwork _network;
    private readonly PeerIdentity _self;
    private readonly StartupProgress _progress;
    private readonly IdentityChecker _identityChecker;
    private readonly RemovalHandler _removals;
    private readonly TaskCompletionSource<Replica> _started = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly CancellationTokenSource _shutdown = new();
    private readonly CancellationTokenSource _failed = new();
    private readonly Lock _gate = new();

    /// <summary>Held while the node starts and while it stops, so that the two never overlap.</summary>
    private readonly Lock _lifecycle = new();

    private ServerSettings _settings;
    private DataDirectory? _directory;
    private PeerListener? _listener;
    private Bootstrapper? _bootstrapper;
    private RecoveredNode? _recovered; // under _lifecycle; set between the recovery and the start
    private RunningNode? _running;
    private MembersView? _members;
    private Task? _stopping; // written under _gate
    private Task? _transfer; // under _gate
    private Exception? _failure;

    /// <summary>Prepares a node; touches neither disk nor network.</summary>
    /// <param name="onFatal">
    /// Called at most once, from any thread, when the node has failed and sends nothing more.
    /// </param>
    public NodeHost(ServerSettings settings, ILoggerFactory loggers, Action<Exception> onFatal)
        : base(settings, time: null, Environment.ProcessorCount)
    {
        _settings = settings;
        _onFatal = onFatal;
        _log = loggers.CreateLogger<NodeHost>();
        _progress = new StartupProgress(_log);
        _self = new PeerIdentity(
            ClusterId.None,
            NodeId.None,
            settings.Name,
            settings.Advertise,
            settings.PeerAdvertise
        );

        ILogger security = loggers.CreateLogger("RaftStore.Security");
        RevocationFile? revocations = settings.TlsCrl is { } crl ? new RevocationFile(crl, Supervisor, security) : null;
        ClientCertificates = settings.Tls is { } forClients
            ? new TlsFiles(
                forClients,
                "clients",
                (next, current) => CertificateChecks.ForClients(next, current, settings),
                Supervisor,
                security,
                revocations
            )
            : null;
        PeerCertificates = settings.PeerTls is { } forPeers
            ? new TlsFiles(
                forPeers,
                "nodes",
                (next, _) => CertificateChecks.ForPeers(next, settings),
                Supervisor,
                security,
                revocations
            )
            : null;
        revocations?.KnownCas = Certificates.SelectMany(files => files.Current.Cas);
        revocations?.Reload();

        // Leave time for several keep-alives, even with a very short election timeout.
        PeerLimits limits = new() { SilenceTimeoutMs = 3 * settings.MaxElectionTimeoutMs };
        _network = new PeerNetwork(
            limits with
            {
                SilenceTimeoutMs = Math.Max(limits.SilenceTimeoutMs, 4 * limits.KeepAliveMs),
            },
            new PeerSockets(new PeerCounterCollector(), PeerCertificates) { TrustedNames = settings.TrustedPeers },
            loggers.CreateLogger("RaftStore.Peers")
        );
        _identityChecker = new IdentityChecker(settings, _self, _network, _log);
        _removals = new RemovalHandler(this, settings, _log);
        if (settings.InjectsFaults)
        {
            ILogger faultLog = loggers.CreateLogger("RaftStore.Faults");
            Faults = new FaultInjector(Clock, _network.Sockets.Meter, Supervisor, faultLog);
            FaultLog.Enabled(faultLog);
        }
    }

    /// <summary>The file system that holds the data directory.</summary>
    public IFileSystem Files { get; init; } = FileSystems.Default;

    /// <summary>
    /// Controls process-wide behaviour, such as garbage collection. Null if the node is embedded in another program.
    /// </summary>
    public IProcessTuning? Tuning { get; init; }

    /// <summary>Receives the node's latencies. Set it before <see cref="StartAsync"/>.</summary>
    public INodeObserver? Observer { get; set; }

    /// <summary>The bound address for peers, as host:port; empty before the start.</summary>
    public string PeerAddress { get; private set; } = "";

    public NodePhase Phase
    {
        get
        {
            if (Volatile.Read(ref _stopping) is not null)
            {
                return NodePhase.Stopping;
            }

            return Running is null ? NodePhase.Forming : NodePhase.Running;
        }
    }

    /// <summary>
    /// What the node is waiting for before it can start, in one sentence for the status and health endpoints.
    /// </summary>
    public string PhaseDetail =>
        Phase switch
        {
            NodePhase.Running => "",
            NodePhase.Stopping => "the node is shutting down",
            _ => Finder?.Obstacle ?? WaitsFor ?? _progress.Detail,
        };

    /// <summary>What a node without a cluster is waiting for; null if the node is only loading its own data.</summary>
    public string? WaitsFor => Volatile.Read(ref _bootstrapper)?.Detail is { Length: > 0 } detail ? detail : null;

    /// <inheritdoc/>
    public override CancellationToken Stopping => _shutdown.Token;

    /// <summary>Cancelled by a fatal error. After a fatal error, all client connections must be aborted.</summary>
    public CancellationToken Failed => _failed.Token;

    /// <summary>Counts the clients that sent requests recently.</summary>
    public ActiveClientCounter Clients { get; } = new();

    /// <summary>The certificates for clients; null without TLS.</summary>
    internal TlsFiles? ClientCertificates { get; }

    /// <summary>The certificates for peers; null without TLS.</summary>
    internal TlsFiles? PeerCertificates { get; }

    /// <inheritdoc/>
    public override IEnumerable<TlsFiles> Certificates =>
        new[] { ClientCertificates, PeerCertificates }.OfType<TlsFiles>();

    /// <inheritdoc/>
    public override ForeignNodes ForeignNodes => Finder?.Found ?? ForeignNodes.None;

    /// <inheritdoc/>
    public override bool MustAskForSuccessor => Finder?.IsCutOff == true;

    /// <inheritdoc/>
    public override Standing Standing => Finder?.Standing ?? Standing.Serving;

    /// <summary>The open data directory. Use this only after <see cref="StartAsync"/>.</summary>
    internal DataDirectory DataDirectory => _directory!;

    /// <inheritdoc cref="BootstrapEnvironment.FindObstacle"/>
    internal Func<string?>? FindBootstrapObstacle { get; set; }

    /// <summary>A superseded node names its cluster too, so that clients follow the successor (ADR 46).</summary>
    public override ClusterId Cluster => Standing == Standing.Superseded ? _directory!.Identity!.Cluster : base.Cluster;

    /// <summary>The fault injector, or null if it is off.</summary>
    internal FaultInjector? Faults { get; }

    /// <summary>Completes with the replica once the node has started.</summary>
    public Task<Replica> WaitUntilStartedAsync(CancellationToken cancel) => _started.Task.WaitAsync(cancel);

    /// <summary>
    /// The members with their client addresses, as learned from handshakes; an unknown address is empty.
    /// </summary>
    public override Configuration? Members
    {
        get
        {
            if (Running is not { } running)
            {
                return null;
            }

            MembersView? view = Volatile.Read(ref _members);
            Configuration configuration = running.Replica.Status.Configuration;
            IReadOnlyDictionary<NodeId, string> addresses = running.Transport.Peers.ClientAddresses;
            if (
                view is null
                || !ReferenceEquals(view.Configuration, configuration)
                || !ReferenceEquals(view.Addresses, addresses)
            )
            {
                view = new MembersView(configuration, addresses);
                Volatile.Write(ref _members, view);
            }

            return view.Members;
        }
    }

    /// <inheritdoc cref="RemovalHandler.WantsToRestart"/>
    public bool WantsToRestart => _removals.WantsToRestart;

    /// <summary>Counters of the peer connections, for metrics.</summary>
    public PeerCounters PeerCounters => _network.Sockets.Meter.Snapshot;

    /// <summary>The latest elections and membership changes since the node started, oldest first.</summary>
    public IReadOnlyList<TimelineEvent> Events => Running?.Timeline.Events ?? [];

    /// <summary>The members that should be connected to this node, but are not.</summary>
    public IEnumerable<Member> DisconnectedPeers =>
        Running is { } running
            ? running.Replica.Status.Configuration.Members.Where(member =>
                running.Transport.Self.ConnectsTo(member) && !running.Transport.HasConnectionFrom(member.Id)
            )
            : [];

    /// <inheritdoc cref="DuplicateGuard.Recent"/>
    public IReadOnlyList<DuplicateProcess> DuplicatePeers => Running?.Transport.Duplicates.Recent ?? [];

    /// <summary>
    /// The members that have told this node that their directories are refused as older copies, and have not connected
    /// since.
    /// </summary>
    public IEnumerable<Member> OlderCopyPeers =>
        Running is { } running
            ? running.Replica.Status.Configuration.Members.Where(member =>
                running.Transport.Duplicates.HasOlderCopy(member.Id)
            )
            : [];

    /// <inheritdoc/>
    protected override StartedNode? Started => Running?.Started;

    private RunningNode? Running => Volatile.Read(ref _running);

    private ForeignNodeFinder? Finder => Volatile.Read(ref _bootstrapper)?.ForeignNodes;

    /// <summary>
    /// Opens and locks the data directory and starts listening for peers. Forming or joining a cluster continues in the
    /// background, and so does the wait of a node that is held.
    /// </summary>
    /// <exception cref="DataDirectoryException">The directory cannot be used.</exception>
    /// <exception cref="StorageIoException">The disk refused an operation.</exception>
    /// <exception cref="IOException">The peer address cannot be bound.</exception>
    public Task StartAsync() => Offload.RunAsync(OpenAsync);

    /// <summary>
    /// Sets the advertised URL to the bound URL if <c>--listen</c> specified port 0. Call this method before
    /// <see cref="StartAsync"/>.
    /// </summary>
    public void UseBoundUrl(string url)
    {
        if (ClientUrl.TryParse(_settings.Advertise, out ClientUrl advertised) && advertised.Endpoint.Port == 0)
        {
            _settings = _settings with { Advertise = url };
        }
    }

    /// <summary>Cancels <see cref="Stopping"/>, and ends the startup if the node is still reading its disk.</summary>
    public void BeginShutdown()
    {
        _progress.Abandon();
        Supervisor.BeginShutdown();
        Cancel(_shutdown);
    }

    /// <inheritdoc cref="PeerDirectory.VersionOf"/>
    public string? VersionOf(NodeId member) => Running?.Transport.Peers.VersionOf(member);

    /// <inheritdoc/>
    public override Task<PeerProbeResult> ProbeAsync(string peer, int timeoutMs) =>
        PeerProbeResult.AskAsync(Running?.Transport.Self ?? _self, peer, timeoutMs, _network.Sockets);

    /// <summary>
    /// If this node is the leader, transfers leadership to another voter. The minimum election timeout limits how long
    /// the transfer may take. If the transfer fails, the other voters hold an election. Calling this method again does
    /// not start a second transfer, but waits for the first.
    /// </summary>
    public Task TransferLeadershipAsync()
    {
        lock (_gate)
        {
            return _transfer ??= Offload.RunAsync(TransferOnceAsync);
        }
    }

    private async Task TransferOnceAsync()
    {
        // A follower does this too, so that the leader does not pick it as its successor.
        Running?.Replica?.Drain();
        if (
            Running is not { Replica: { } replica }
            || replica.Status is not { Role: RaftRole.Leader } status
            || status.Configuration.IsSoleVoter(status.Id)
        )
        {
            return;
        }

        AdminOutcome outcome = await replica
            .TransferLeadershipAsync(NodeId.None, Clock.NowMs + _settings.MinElectionTimeoutMs)
            .ConfigureAwait(false);
        NodeLog.TransferredLeadership(_log, outcome.Result, outcome.Member);
    }

    /// <inheritdoc cref="RemovalHandler.LeaveIfWantedAsync"/>
    public Task LeaveIfWantedAsync() =>
        Running is { } running ? _removals.LeaveIfWantedAsync(running) : Task.CompletedTask;

    /// <summary>
    /// Deletes the data that a read replica had before it joined again, once its new copy is durable. Call this after
    /// the node has caught up. Any other member keeps its old data.
    /// </summary>
    public async Task DiscardOldCopyAsync()
    {
        // A node may apply entries before they are on its own disk.
        long caughtUpIndex = StartedReplica.Status.AppliedIndex;
        while (StartedReplica.Status.DurableIndex < caughtUpIndex)
        {
            await DelayAsync(_settings.HeartbeatMs, Stopping);
        }

        lock (_lifecycle)
        {
            if (IsReadReplica && Volatile.Read(ref _stopping) is null)
            {
                _directory!.DiscardSetAside();
            }
        }
    }

    /// <summary>
    /// Finishes pending work within <paramref name="limit"/>, then syncs and closes the node. Calling this method again
    /// waits for the shutdown that is already in progress.
    /// </summary>
    public Task StopAsync(TimeSpan limit)
    {
        lock (_gate)
        {
            return _stopping ??= Offload.RunAsync(() => Stop(limit));
        }
    }

    /// <inheritdoc/>
    public async ValueTask DisposeAsync() => await StopAsync(DisposeLimit).ConfigureAwait(false);

    /// <inheritdoc/>
    protected override void LogFailure(Job job, Exception failure) => NodeLog.JobFailed(_log, job.Name, failure);

    /// <summary>
    /// Cancels a token. Its callbacks belong to connections, or to an embedding program. All of them run, even if one
    /// throws.
    /// </summary>
    private void Cancel(CancellationTokenSource source) => Supervisor.TryRun(Job.Callback, source.Cancel);

    private async Task OpenAsync()
    {
        Configuration initialMembers = InitialCluster.Create(
            _settings.InitialMembers.Select(initialMember => (initialMember.Name, initialMember.PeerAddress))
        );
        string cluster = DescribeBootstrap(initialMembers);
        NodeLog.Starting(_log, _settings.Name, _settings.DataPath, _settings.PeerListen, cluster);
        try
        {
            _directory = DataDirectory.Open(Files, _settings.DataPath, keys: LoadDataKeys());
            NodeIdentity? identity = _identityChecker.Check(_directory, initialMembers);
            bool isFormed = identity is { State: BootstrapPhase.Formed };
            BootstrapEnvironment environment = BootstrapEnvironment.OfSystem(
                _network,
                Supervisor,
                _settings.JoinTokenFile,
                FindBootstrapObstacle
            );
            Bootstrapper bootstrapper = new(
                _settings,
                _directory,
                identity,
                initialMembers,
                environment,
                _log,
                formed => Run(formed, environment)
            );
            Volatile.Write(ref _bootstrapper, bootstrapper);
            _listener = new PeerListener(
                _settings.PeerListen,
                bootstrapper.Acceptor,
                _network.Limits,
                _network.Sockets,
                Supervisor,
                _network.Log
            );
            PeerAddress = _listener.Address;
            if (isFormed)
            {
                await ResumeAsync(identity!, environment).ConfigureAwait(false);
                return;
            }

            // Listen before asking to join: the cluster checks first whether this node responds.
            _listener.Start();
            bootstrapper.Begin();
        }
        catch
        {
            Close();
            throw;
        }
    }

    /// <summary>Runs a node that has data, unless it has to leave the clients to an ancestor or a successor.</summary>
    private async Task ResumeAsync(NodeIdentity identity, BootstrapEnvironment environment)
    {
        ForeignNodeFinder finder = _bootstrapper!.LookForOtherClusters(
            identity,
            source => ReadMembers(identity, source),
            SaveIdentity
        );

        // Listen before asking. Of two nodes that start at the same time, at least one then finds the other.
        _listener!.Start();
        if (await finder.MayStartAsync().ConfigureAwait(false))
        {
            Begin();
            return;
        }

        environment.Start(Job.Startup, async () =>
        {
            if (await finder.WaitToStartAsync(Stopping))
            {
                Begin();
                return;
            }

            DropRecovered();
        });

        void Begin()
        {
            Run(identity, environment);
            if (Running is not null)
            {
                _bootstrapper.Begin();
            }
        }
    }

    private Configuration ReadMembers(NodeIdentity identity, MemberSource source)
    {
        if (source != MemberSource.Recovery)
        {
            return NodeRecovery.ReadMembers(Files, _directory!, identity, readsLog: source == MemberSource.Log);
        }

        lock (_lifecycle)
        {
            // A node that is stopping will not run, so any members will do.
            return Recover(identity)?.FindMembers() ?? identity.InitialMembers;
        }
    }

    /// <summary>Recovers the node, unless that is done already. Hold <see cref="_lifecycle"/>.</summary>
    /// <returns>Null if the node is stopping.</returns>
    private RecoveredNode? Recover(NodeIdentity identity)
    {
        if (Volatile.Read(ref _stopping) is not null || _progress.IsAbandoned)
        {
            return null;
        }

        try
        {
            _recovered ??= RunningNode.Recover(_settings, Files, _directory!, identity, Clock, _progress, _log);
            return _recovered;
        }
        catch (OperationCanceledException) when (_progress.IsAbandoned)
        {
            return null;
        }
    }

    /// <summary>Frees the store and closes the log of a node that has recovered, but will not run.</summary>
    private void DropRecovered()
    {
        lock (_lifecycle)
        {
            _recovered?.Log.Dispose();
            _recovered = null;
        }
    }

    /// <summary>Does nothing once the node is stopping, because another process may then own the directory.</summary>
    private void SaveIdentity(NodeIdentity identity)
    {
        lock (_lifecycle)
        {
            if (Volatile.Read(ref _stopping) is not null)
            {
                return;
            }

            try
            {
                _directory!.WriteIdentity(identity);
            }
            catch (StorageIoException failure)
                when (Running is not null && identity.Lineage.Standing == Standing.Superseded)
            {
                // A superseded node must stop even if it cannot record why.
                Fail(failure);
            }
        }
    }

    /// <summary>Says how this node finds its cluster, for the log.</summary>
    private string DescribeBootstrap(Configuration initialMembers)
    {
        if (_settings.Discover is { } target)
        {
            return $"other nodes at {target}";
        }

        if (!_settings.Join.IsEmpty)
        {
            return $"joining at {string.Join(',', _settings.Join)}";
        }

        IEnumerable<string> members = initialMembers.Voters.Select(member => $"{member.Name}={member.PeerAddress}");
        return $"initial members {string.Join(',', members)}";
    }

    private DataKeys LoadDataKeys()
    {
        try
        {
            return DataKeys.Load(_settings.DataKeyFile, _settings.DataPath);
        }
        catch (KeyFileException failure)
        {
            throw new SettingsException($"--data-key-file: {failure.Message}");
        }
    }

    /// <summary>Starts the node as a member of a formed cluster, unless it is already stopping.</summary>
    private void Run(NodeIdentity identity, BootstrapEnvironment environment)
    {
        lock (_lifecycle)
        {
            if (Recover(identity) is not { } recovered)
            {
                return;
            }

            _recovered = null;
            RunningNode running = RunningNode.Start(
                _settings,
                recovered,
                _directory!,
                identity,
                _bootstrapper!.AddressesToTry,
                new NodeDependencies(_network, Clock, Clients, Faults, _log, Budget, Tuning, Observer, Supervisor),
                _removals.OnRemoved
            );
            PeerTransport transport = running.Transport;
            ForeignNodeFinder finder = _bootstrapper.LookForOtherClusters(
                identity,
                _ => transport.Members,
                SaveIdentity
            );
            try
            {
                finder.Enter(running.Replica, transport.HasConnectionFrom);
            }
            catch (StorageIoException)
            {
                running.Stop(TimeSpan.Zero);
                running.Dispose();
                throw;
            }

            finder.Evicted = _removals.OnRemoved;
            environment.Start(Job.Discovery, () => finder.RunAsync(_removals.OnSuperseded, Stopping));

            // The node dials as soon as it runs, so a peer can refuse it before _running is set. Fail then had no node
            // to halt, so halt it here.
            Interlocked.Exchange(ref _running, running);
            if (Volatile.Read(ref _failure) is not null)
            {
                running.Halt();
            }

            _bootstrapper.Enter(transport);
            _started.SetResult(running.Replica);
        }
    }

    /// <inheritdoc/>
    public override void Fail(Exception exception)
    {
        if (Interlocked.CompareExchange(ref _failure, exception, null) is not null)
        {
            return;
        }

        // If the error reveals an older copy, mark the directory (unless it is a read replica's) for the next start.
        Exception failure = OlderCopyGuard.Shows(exception)
            ? OlderCopyGuard.Refuse(_directory!, _settings, exception)
            : exception;
        try
        {
            Cancel(_failed);
            _listener?.Dispose();
            Running?.Halt();

            // Log a stack trace only for bugs. A storage error's message tells the operator what to do, and a stack
            // trace would distract from it.
            NodeLog.Fatal(_log, failure.Message, failure is StorageException ? null : failure);
            if (exception is LostEntriesException && _directory?.Identity is { } identity)
            {
                _identityChecker.ReportOlderCopy(identity, Replica?.Status.Configuration ?? identity.InitialMembers);
            }
        }
        catch (Exception)
        {
            // _onFatal must run even if the cleanup above fails, as it does without memory, or once the node is closed.
        }

        _onFatal(failure);
    }

    private void Stop(TimeSpan limit)
    {
        long started = Stopwatch.GetTimestamp();
        if (Running is not null)
        {
            NodeLog.Stopping(_log, (long)limit.TotalMilliseconds);
        }

        Volatile.Read(ref _bootstrapper)?.Dispose();
        lock (_lifecycle)
        {
            try
            {
                Running?.Stop(limit);
            }
            catch (StorageIoException hanging)
            {
                // A thread is still blocked on disk I/O, so do not close the log or the data directory. Closing the log
                // could block on the same disk. The directory must stay locked in case the blocked thread resumes
                // writing.
                Fail(hanging);
                return;
            }

            // A running node writes vanished files again (ADR 53). If it has not managed that yet, its directory is
            // incomplete.
            if (Running is not null && _directory!.Guard().Loss is { } loss)
            {
                Fail(
                    new DataDirectoryException(
                        loss.Path,
                        offsetBytes: -1,
                        $"the node has stopped while its files were missing: {loss.Obstacle}",
                        "Start it again only with its own directory back in place. See 'Files have vanished' in docs/troubleshooting.md"
                    )
                );
            }

            Close();
        }

        if (Running is not null)
        {
            NodeLog.Stopped(_log, (long)Stopwatch.GetElapsedTime(started).TotalMilliseconds);
        }
    }

    /// <summary>Closes everything in reverse order; the directory lock is released last.</summary>
    private void Close()
    {
        Supervisor.BeginShutdown();
        _bootstrapper?.Dispose();
        _listener?.Dispose();
        DropRecovered();
        Running?.Dispose();
        Faults?.Dispose();
        PeerCertificates?.Dispose();
        ClientCertificates?.Dispose();

        // Erase the directory before it is unlocked.
        using DataDirectory? directory = _directory;
        if (_removals.ErasesDirectory && directory?.Identity is not null)
        {
            try
            {
                directory.Erase(keepsCopy: !_removals.DeletesData);
            }
            catch (StorageIoException failure)
            {
                Fail(failure);
            }
        }
    }

    /// <summary>
    /// The configuration with client addresses filled in. A new instance is built whenever the configuration or a
    /// client address changes.
    /// </summary>
    private sealed record MembersView(Configuration Configuration, IReadOnlyDictionary<NodeId, string> Addresses)
    {
        public Configuration Members { get; } =
            Configuration.Map(member =>
                member with
                {
                    ClientAddress = Addresses.GetValueOrDefault(member.Id, member.ClientAddress),
                }
            );
    }
}
