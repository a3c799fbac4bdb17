using System.Runtime.ExceptionServices;
using RaftStore.Cluster.Bootstrap;
using RaftStore.Cluster.Settings;
using RaftStore.Cluster.Successors;
using RaftStore.Cluster.Transport;
using RaftStore.Node.Recovery;
using RaftStore.Storage;
using RaftStore.Storage.Files;
using RaftStore.Storage.Wal;

namespace RaftStore.Cluster.Hosting;

/// <summary>
/// Runs one node from its start to its end, on a real machine or in the simulator. <see cref="RunAsync"/> has all the
/// steps. Thread-safe.
/// </summary>
/// <remarks>
/// <see cref="BeginShutdown"/> ends the step that is running, and the node then stops in order. A fatal error calls
/// <see cref="Fail"/>, which first halts the node at once.
/// </remarks>
[System.Diagnostics.CodeAnalysis.SuppressMessage("Design", "CA1001", Justification = "RunAsync closes what it opens.")]
internal sealed class NodeHost
{
    /// <summary>How long a stopping node may take for pending work. No acknowledged write is lost after that.</summary>
    private static readonly TimeSpan StopTimeout = TimeSpan.FromSeconds(10);

    private readonly NodeEnvironment _machine;
    private readonly Action<Exception> _onFatal;
    private readonly StartupProgress _progress;
    private readonly RemovalHandler _removals;
    private readonly TaskCompletionSource _started = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly CancellationTokenSource _shutdown = new();
    private readonly CancellationTokenSource _failed = new();
    private ServerSettings _settings;
    private Exception? _failure;

    // What the steps have opened, besides the node's own parts.
    private Bootstrapper? _bootstrapper;
    private IDisposable? _listener;
    private WriteAheadLog? _wal;

    /// <summary>Prepares a node; touches neither disk nor network.</summary>
    /// <param name="onFatal">
    /// Called at most once, from any thread, when the node has failed and sends nothing more.
    /// </param>
    public NodeHost(ServerSettings settings, NodeEnvironment machine, Action<Exception> onFatal)
    {
        _settings = settings;
        _machine = machine;
        _onFatal = onFatal;
        machine.OnFatal = Fail;
        Node = new LocalNode(settings, machine, _shutdown.Token, _failed.Token) { DescribeStart = DescribeStart };
        _progress = new StartupProgress(Node);
        _removals = new RemovalHandler(this, settings, Log);
    }

    public LocalNode Node { get; }

    /// <summary>Completes when the node has released its directory. Faults with a fatal error.</summary>
    public Task Completion { get; private set; } = Task.CompletedTask;

    /// <inheritdoc cref="RemovalHandler.WantsToRestart"/>
    public bool WantsToRestart => _removals.WantsToRestart;

    /// <inheritdoc cref="BootstrapEnvironment.FindObstacle"/>
    public Func<string?>? FindBootstrapObstacle { get; set; }

    /// <summary>
    /// Lets the open requests finish when the node stops. Its argument is the transfer of leadership, which runs
    /// meanwhile, so that the clients of the other nodes hardly notice.
    /// </summary>
    public Func<Task, Task> Drain { get; set; } = transfer => transfer;

    private IdentityChecker Identities => new(_settings, _machine);

    private ILogger Log => _machine.Log;

    private CancellationToken Stopping => Node.Stopping;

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

    /// <summary>Starts the node. Blocks on the disk, and completes once the node runs or waits for others.</summary>
    /// <exception cref="StorageException">The directory cannot be used.</exception>
    /// <exception cref="IOException">The peer address cannot be bound.</exception>
    public Task StartAsync()
    {
        Completion = RunAsync();
        return Task.WhenAny(_started.Task, Completion).Unwrap();
    }

    /// <summary>Makes the node stop in order, whatever it is doing.</summary>
    public void BeginShutdown()
    {
        Node.Supervisor.BeginShutdown();
        Cancel(_shutdown);
        Node.Changes.Notify();
    }

    /// <summary>
    /// Halts the node after a fatal error: from now on it applies nothing and sends nothing. Only the first fatal error
    /// is handled.
    /// </summary>
    public void Fail(Exception exception)
    {
        if (Interlocked.CompareExchange(ref _failure, exception, null) is not null)
        {
            return;
        }

        // If the error reveals an older copy, mark the directory (unless it is a read replica's) for the next start.
        _failure = OlderCopyGuard.Shows(exception)
            ? OlderCopyGuard.Refuse(Node.DataDirectory, _settings, exception)
            : exception;
        try
        {
            Cancel(_failed);
            _listener?.Dispose();
            Node.Running?.Driver.Halt();

            // Log a stack trace only for bugs. A storage error's message tells the operator what to do, and a stack
            // trace would distract from it.
            NodeLog.Fatal(Log, _failure.Message, _failure is StorageException ? null : _failure);
            if (exception is LostEntriesException && Node.Running is { } running)
            {
                Identities.ReportOlderCopy(running.Identity, running.Members);
            }
        }
        catch (Exception)
        {
            // _onFatal must run even if the cleanup above fails, as it does without memory, or once the node is closed.
        }

        _onFatal(_failure);
        BeginShutdown();
    }

    private async Task RunAsync()
    {
        try
        {
            Bootstrapper bootstrapper = Open();
            bool isNew = Node.DataDirectory.Identity is not { State: BootstrapPhase.Formed };
            ForeignNodeFinder finder = CreateFinder(
                isNew ? await BootstrapAsync(bootstrapper) : Node.DataDirectory.Identity!
            );
            if (await RecoverAsync(finder, asks: !isNew) is { } recovered)
            {
                Run(recovered, finder);
                await ServeAsync(finder);
            }

            // A superseded node stays up, so that its peers can ask it, and so that its probes say why.
            await Node.DelayAsync(Timeout.Infinite, Stopping);
        }
        catch (OperationCanceledException) when (Stopping.IsCancellationRequested)
        {
            // The stop waits for the node's threads, so it must not run on the one that has begun the shutdown.
            await Task.Yield();
        }
        catch (Exception failure) when (_started.Task.IsCompleted)
        {
            Fail(failure);
        }
        finally
        {
            await StopAsync();
        }

        if (_failure is not null)
        {
            ExceptionDispatchInfo.Throw(_failure);
        }
    }

    /// <summary>Opens and checks the data directory.</summary>
    private Bootstrapper Open()
    {
        Configuration initialMembers = InitialCluster.Create(
            _settings.InitialMembers.Select(member => (member.Name, member.PeerAddress))
        );
        NodeLog.Starting(Log, _settings.Name, _settings.DataPath, _settings.PeerListen, DescribeBootstrap());
        Node.DataDirectory = _machine.OpenDirectory();
        return _bootstrapper = new Bootstrapper(
            _settings,
            Node.DataDirectory,
            Identities.Check(Node.DataDirectory, initialMembers),
            initialMembers,
            _machine.Bootstrap with
            {
                FindObstacle = FindBootstrapObstacle,
            },
            Log,
            self => Node.Finder?.Describe(self, Node.State.IsStray) ?? self
        );
    }

    /// <summary>Forms or joins a cluster.</summary>
    private async Task<NodeIdentity> BootstrapAsync(Bootstrapper bootstrapper)
    {
        // Listen before asking to join: the cluster checks first whether this node responds.
        _listener = _machine.Listen(bootstrapper.Acceptor);
        bootstrapper.Begin();
        Node.Phase = NodePhase.Forming;
        _started.SetResult();
        NodeIdentity identity = await bootstrapper.Formed.WaitAsync(Stopping);
        Node.Phase = NodePhase.Starting;
        return identity;
    }

    /// <summary>From now on, the node tells those who probe it about its lineage.</summary>
    private ForeignNodeFinder CreateFinder(NodeIdentity identity)
    {
        Configuration members = NodeRecovery.ReadMembers(_machine.Files, Node.DataDirectory, identity, readsLog: false);
        PeerProber prober = new(_settings, Identities.PeerOf(identity), _machine.Bootstrap, Stopping)
        {
            Members = () => members,
        };
        return Node.Finder = new(_settings, prober, new StoredLineage(identity, Save), _machine.Bootstrap, Log);
    }

    /// <summary>Asks for an ancestor or a successor, and loads the data.</summary>
    /// <param name="asks">False for a node that has just formed or joined its cluster.</param>
    /// <returns>Null if the node is superseded.</returns>
    private async Task<RecoveredNode?> RecoverAsync(ForeignNodeFinder finder, bool asks)
    {
        DataDirectory directory = Node.DataDirectory;
        StartCheck check = new(finder.Prober, finder.Lineage, () => _started.TrySetResult(), Log);

        // Listen before asking. Of two nodes that start at the same time, at least one then finds the other.
        _listener ??= _machine.Listen(_bootstrapper!.Acceptor);
        if (
            asks
            && !await check.WaitToRecoverAsync(() =>
                NodeRecovery.ReadMembers(_machine.Files, directory, directory.Identity!, readsLog: true)
            )
        )
        {
            return null;
        }

        RecoveredNode recovered = await _progress.RecoverAsync();
        _wal = recovered.Log;
        if (!asks || await check.WaitToRunAsync(recovered.FindMembers()))
        {
            return recovered;
        }

        _wal.Dispose();
        _wal = null;
        return null;
    }

    /// <summary>Starts the replica and its connections.</summary>
    private void Run(RecoveredNode recovered, ForeignNodeFinder finder)
    {
        Stopping.ThrowIfCancellationRequested();

        // Serving is recorded before it begins, because clients that follow a successor never go back.
        finder.Lineage.Change(finder.Lineage.Value with { Standing = Standing.Serving });
        NodeIdentity identity = Node.DataDirectory.Identity!;
        IReplicaDriver driver = _machine.CreateDriver(
            Node,
            RunningNode.OptionsOf(_settings, identity, Node),
            recovered.Start,
            finder.Prober.Self,
            _bootstrapper!.AddressesToTry
        );
        StatusLogger statusLogger = new(driver, Node.Clock, _settings, Log, _removals.OnRemoved);
        finder.Enter(driver);
        Node.Running = new RunningNode(identity, driver, Node.Clock.NowMs, statusLogger.Timeline)
        {
            IsStray = ForeignNodes.IsStray(_settings, identity),
        };
        Node.Phase = NodePhase.CatchingUp;
        _bootstrapper.Enter(driver.Transport);
        driver.Start(_removals.OnRemoved);
        Node.Supervisor.Start(Job.StatusLog, statusLogger.RunAsync);
        Node.Supervisor.Start(Job.AddressUpdate, new AddressPublisher(Node, finder.Prober.Self, Log).RunAsync);
        NodeLog.Running(
            Log,
            identity.Name,
            identity.Node,
            identity.Cluster,
            recovered.Found.HardState.Term,
            recovered.LastIndex
        );
        if (Node.State.IsStray)
        {
            BootstrapLog.DoesNotServe(Log, ForeignNodes.StrayAdvice);
        }

        _started.TrySetResult();
    }

    /// <summary>Catches up, and looks for other clusters until the shutdown begins.</summary>
    private Task ServeAsync(ForeignNodeFinder finder) =>
        Task.WhenAll(
            Node.Supervisor.RunAsync(Job.Startup, () => CatchUp.RunAsync(Node)),
            Node.Supervisor.RunAsync(Job.Discovery, async () =>
            {
                await finder.RunAsync(Node.Changes.Notify, _removals.OnRemoved, Stopping);
                _removals.OnSuperseded();
            })
        );

    /// <summary>Finishes the open requests, syncs the log, and closes everything.</summary>
    private async Task StopAsync()
    {
        long startedMs = Node.Clock.NowMs;
        BeginShutdown();
        _bootstrapper?.Dispose();
        RunningNode? running = Node.Running;
        try
        {
            Task transfer =
                _failure is null && running is not null ? _removals.TransferLeadershipAsync() : Task.CompletedTask;
            await Drain(Task.WhenAny(transfer, Task.Delay(StopTimeout, Node.Time, Node.Failed)));
            if (_failure is null && running is not null)
            {
                await _removals.LeaveIfWantedAsync(running);
                NodeLog.Stopping(Log, (long)StopTimeout.TotalMilliseconds);
            }
        }
        finally
        {
            Close(running);
        }

        if (running is not null)
        {
            NodeLog.Stopped(Log, Node.Clock.NowMs - startedMs);
        }
    }

    /// <summary>Closes everything in reverse order; the directory lock is released last.</summary>
    private void Close(RunningNode? running)
    {
        Node.Finder?.Dispose();
        try
        {
            running?.Driver.Stop(StopTimeout);
        }
        catch (StorageIoException hanging)
        {
            // A thread is still blocked on disk I/O, so do not close the log or the data directory. Closing the log
            // could block on the same disk. The directory must stay locked in case the blocked thread resumes writing.
            Fail(hanging);
            return;
        }

        // A running node writes vanished files again (ADR 53). If it has not managed that yet, its directory is
        // incomplete.
        using DataDirectory? directory = Node.DataDirectory;
        if (running is not null && directory.Guard().Loss is { } loss)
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

        _listener?.Dispose();
        running?.Driver.Dispose();
        _wal?.Dispose();
        try
        {
            if (_removals.ErasesDirectory)
            {
                directory.Erase(keepsCopy: !_removals.DeletesData);
            }

            if (_removals.StaysOut)
            {
                directory.MarkAsRemoved();
            }
        }
        catch (StorageIoException failure)
        {
            Fail(failure);
        }
    }

    private void Save(NodeIdentity identity)
    {
        try
        {
            Node.DataDirectory.WriteIdentity(identity);
        }
        catch (StorageIoException failure)
            when (Node.Running is not null && identity.Lineage.Standing == Standing.Superseded)
        {
            // A superseded node must stop even if it cannot record why.
            Fail(failure);
        }
    }

    /// <summary>
    /// Cancels a token. Its callbacks belong to connections, or to an embedding program. All of them run, even if one
    /// throws.
    /// </summary>
    private void Cancel(CancellationTokenSource source) => Node.Supervisor.TryRun(Job.Callback, source.Cancel);

    private string DescribeStart() =>
        Node.Finder?.Lineage.Obstacle ?? (_bootstrapper?.Detail is { Length: > 0 } detail ? detail : _progress.Detail);

    /// <summary>Says how this node finds its cluster, for the log.</summary>
    private string DescribeBootstrap() =>
        _settings switch
        {
            { Discover: { } target } => $"other nodes at {target}",
            { Join.IsEmpty: false } => $"joining at {string.Join(',', _settings.Join)}",
            _ =>
                $"initial members {string.Join(',', _settings.InitialMembers.Select(member => $"{member.Name}={member.PeerAddress}"))}",
        };
}
