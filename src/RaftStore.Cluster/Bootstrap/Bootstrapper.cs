using System.Collections.Immutable;
using RaftStore.Cluster.Settings;
using RaftStore.Cluster.Transport;
using RaftStore.Node.Messages;
using RaftStore.Storage;
using RaftStore.Storage.Files;

namespace RaftStore.Cluster.Bootstrap;

/// <summary>
/// Gets this node into a cluster: bootstraps a new cluster from a list of nodes, joins a running cluster, or uses DNS
/// to choose between the two. Once this node is in a cluster, the bootstrapper still responds to initial members, and
/// finds members whose addresses have changed.
/// </summary>
/// <remarks>
/// A node without a cluster takes one of two paths. In a bootstrap, the initial members agree on a new cluster
/// (<see cref="_bootstrap"/>). In a join, the node asks a running cluster to add it (<see cref="_join"/>). With
/// <c>--cluster</c>, the node bootstraps, but switches to a join if the others turn out to expect it in a cluster that
/// they have formed already. With <c>--discover</c>, each round of discovery may start or abort a bootstrap, or start a
/// join. Both paths write the identity to disk and complete <see cref="Formed"/>. The running node then calls
/// <see cref="Enter"/>.
/// </remarks>
internal sealed class Bootstrapper : IDisposable
{
    /// <summary>
    /// The probe interval and timeout, in milliseconds. An initial member with an empty disk probes the other members,
    /// in case they have already formed a cluster and added it.
    /// </summary>
    private const int ProbeIntervalMs = 1000;

    /// <summary>When a probe is abandoned even if the resolver hangs: a little after its own timeout.</summary>
    private const int ProbeLimitMs = ProbeIntervalMs + 200;

    /// <summary>The offset of an error that concerns the data directory as a whole.</summary>
    private const long NoOffset = -1;

    private readonly ServerSettings _settings;
    private readonly DataDirectory _directory;

    /// <summary>The identity that the data directory had at the start. It is not updated.</summary>
    private readonly NodeIdentity? _identity;

    private readonly PeerIdentity _self;
    private readonly BootstrapEnvironment _environment;
    private readonly ILogger _log;
    private readonly Func<PeerInfo, PeerInfo> _describe;
    private readonly TaskCompletionSource<NodeIdentity> _formed = new();
    private readonly BootstrapState _state;

    /// <summary>
    /// The lock that serializes the bootstrap steps and the shutdown, so that no step starts after the shutdown.
    /// </summary>
    private readonly Lock _gate = new();
    private readonly DiscoveryClient? _discovery;
    private BootstrapClient? _bootstrap;
    private JoinClient? _join;

    /// <summary>Null until this node runs as a member.</summary>
    private IMemberTransport? _transport;

    private ImmutableArray<string> _joinUrls;
    private bool _isStopped; // under _gate

    /// <summary>Creates the bootstrapper. No connections are opened yet.</summary>
    /// <param name="directory">The open data directory; the caller still owns it.</param>
    /// <param name="identity">The identity in the data directory; null if the directory is empty.</param>
    /// <param name="initialMembers">The members in <c>--cluster</c>; without that flag, only this node.</param>
    /// <param name="describe">Adds to this node's response to a probe.</param>
    public Bootstrapper(
        ServerSettings settings,
        DataDirectory directory,
        NodeIdentity? identity,
        Configuration initialMembers,
        BootstrapEnvironment environment,
        ILogger log,
        Func<PeerInfo, PeerInfo> describe
    )
    {
        PeerNetwork network = environment.Peers;
        _settings = settings;
        _directory = directory;
        _identity = identity;
        _self = new PeerIdentity(
            ClusterId.None,
            NodeId.None,
            settings.Name,
            settings.Advertise,
            settings.PeerAdvertise
        );
        _environment = environment;
        _log = log;
        _describe = describe;
        _joinUrls = settings.Join;
        PeerDiscovery? discovery = null;
        if (settings.Discover is { } target)
        {
            discovery = new PeerDiscovery(
                settings.Name,
                settings.PeerAdvertise,
                network.Incarnation,
                settings.BootstrapExpect
            )
            {
                FindObstacle = environment.FindObstacle,
            };
            _discovery = new DiscoveryClient(target, _self, discovery, environment)
            {
                Unserved = UnboundAddressFilter.Of(settings.PeerListen),
            };
        }

        PeerInfo self = new()
        {
            Name = _self.Name,
            Stage = NodeStage.Unknown,
            Incarnation = network.Incarnation,
            PeerAddress = _self.PeerAddress,
            ClientAddress = _self.ClientAddress,
            UnboundAddresses = _discovery?.Unserved ?? [],
        };

        // An empty node that joins or uses DNS learns the members from others.
        bool areMembersKnown = identity is not null || (settings.Join.IsEmpty && discovery is null);
        _state = new BootstrapState(self, discovery, identity, areMembersKnown ? initialMembers : null);
        Acceptor = new PeerAcceptor(_self, RespondToProbe, network.Limits, network.Sockets, network.Log);
        if (IsFormed)
        {
            // Other nodes must learn of this cluster even while the node loads its data, or may not run at all. Initial
            // members are refused until it runs, because it cannot tell them yet whether they are expected.
            _state.BecameMember(identity!.Cluster, identity.Node);
        }
        else if (_state.InitialMembers is { } list)
        {
            OpenBootstrap(list, identity);
        }
    }

    /// <summary>Serves connections on the peer port.</summary>
    public PeerAcceptor Acceptor { get; }

    /// <summary>What this node is waiting for, in one sentence; empty if nothing.</summary>
    public string Detail =>
        Volatile.Read(ref _join)?.Detail
        ?? (Volatile.Read(ref _bootstrap)?.Detail is { Length: > 0 } detail ? detail : _discovery?.Detail ?? "");

    /// <summary>Completes after <see cref="Begin"/>, once the node has a cluster and its identity is on disk.</summary>
    public Task<NodeIdentity> Formed => _formed.Task;

    private bool IsFormed => _identity is { State: BootstrapPhase.Formed };

    /// <summary>
    /// Starts looking for a cluster. Open the peer port first, because a cluster probes a node before adding it.
    /// </summary>
    /// <exception cref="DataDirectoryException">The data directory contradicts the settings.</exception>
    public void Begin()
    {
        if (!_settings.Join.IsEmpty)
        {
            Join();
        }
        else if (_discovery is not null)
        {
            // Resume a bootstrap that a restart has interrupted, if there is one.
            _bootstrap?.Start(OnBootstrapped);
            _discovery.Start(Conclude);
        }
        else
        {
            _bootstrap!.Start(OnBootstrapped);
            _environment.Start(Job.Discovery, WaitToBeAddedAsync);
        }
    }

    /// <summary>Ends the search for a cluster, and responds to probes as a running member from now on.</summary>
    public void Enter(IMemberTransport transport)
    {
        Volatile.Write(ref _transport, transport);
        _state.BecameMember(transport.Self.Cluster, transport.Self.Id);
        _discovery?.Settle();
        if (IsFormed)
        {
            // DNS still helps to find members that have moved.
            _discovery?.Start(conclude: null);
        }

        lock (_gate)
        {
            // A node that has just joined must respond to initial members too. If all members have joined, an empty
            // node would otherwise never hear of them.
            if (_bootstrap is null && !_isStopped && _directory.Identity is { } joined)
            {
                OpenBootstrap(BootstrapState.ListOf(joined), joined);
            }
        }
    }

    /// <summary>
    /// The addresses to try for a member that may have moved: first from the configuration, then from <c>--cluster</c>,
    /// then from DNS. Called when the member is not connected, so this method also requests a new discovery round. A
    /// read replica reports its new address when it connects.
    /// </summary>
    public IReadOnlyList<string> AddressesToTry(Member member)
    {
        DiscoveryClient? discovery = member.IsReadReplica ? null : _discovery;
        discovery?.Want();
        return
        [
            .. _settings
                .InitialMembers.Where(initialMember => initialMember.Name == member.Name)
                .Select(initialMember => initialMember.PeerAddress)
                .Prepend(member.PeerAddress)
                .Concat(discovery?.Book.Find(member.Name) ?? [])
                .Distinct(StringComparer.OrdinalIgnoreCase),
        ];
    }

    /// <inheritdoc/>
    public void Dispose()
    {
        _discovery?.Dispose();
        lock (_gate)
        {
            _isStopped = true;
            _bootstrap?.Dispose();
            _join?.Dispose();
        }
    }

    private PeerInfo RespondToProbe(string asker, string address)
    {
        PeerInfo self = _state.RespondToProbe(asker, address, _environment.NowMs) with
        {
            ExpectsSender = Volatile.Read(ref _transport) is { } running && Expects(running.Members, asker, address),
        };
        return _describe(self);
    }

    /// <summary>
    /// A cluster expects the learners that an operator has added. A cluster that began with this node alone, as a
    /// restored one does, also expects the other nodes of the original <c>--cluster</c>. It cannot know their names, so
    /// it expects every node whose name and address are free.
    /// </summary>
    private bool Expects(Configuration members, string name, string address) =>
        // A learner that etcd's API has added has its peer address as its name.
        members.Learners.Any(learner => learner.Name == name || learner.Name == address)
        || (
            _identity is { InitialMembers.Members.Length: 1 }
            && !members.Members.Any(member => member.Name == name || member.PeerAddress == address)
        );

    /// <summary>
    /// Waits until a cluster that another initial member has formed expects this node, for example after a restore.
    /// Then joins that cluster. The wait ends as soon as the data directory has an identity.
    /// </summary>
    private async Task WaitToBeAddedAsync()
    {
        while (!Volatile.Read(ref _isStopped) && _directory.Identity is null && !await JoinIfExpectedAsync())
        {
            await Task.Delay(TimeSpan.FromMilliseconds(ProbeIntervalMs), _environment.Time);
        }
    }

    /// <summary>
    /// Joins the running cluster if the other initial members have formed it, and it expects this node. This method
    /// lets a node that uses <c>--cluster</c> rejoin after losing its disk.
    /// </summary>
    /// <returns>True if this node is joining the cluster.</returns>
    private async Task<bool> JoinIfExpectedAsync()
    {
        ProbeResult[] probes = await Task.WhenAll(
            (Volatile.Read(ref _bootstrap)?.OthersIfFormed ?? []).Select(other =>
                _environment.ProbeAsync(_self, other.PeerAddress, ProbeIntervalMs, ProbeLimitMs)
            )
        );
        ImmutableArray<string> urls =
        [
            .. probes.Where(probe => probe.Node is { ExpectsSender: true }).Select(probe => probe.Node!.ClientAddress),
        ];
        if (!urls.IsEmpty && _directory.Identity is null)
        {
            // Abort this node's own bootstrap, and then join.
            Conclude(new DiscoveryStep(DiscoveryAction.Release, Detail: "", InitialMembers: null));
            Conclude(new DiscoveryStep(DiscoveryAction.Join, Detail: "", InitialMembers: null, urls));
        }

        return Volatile.Read(ref _join) is not null;
    }

    /// <summary>Creates the bootstrap client for these initial members, and lets it serve incoming requests.</summary>
    private BootstrapClient OpenBootstrap(Configuration initialMembers, NodeIdentity? identity)
    {
        BootstrapClient bootstrap = new(_self, initialMembers, identity, WriteIdentity, AddressesOf, _environment);
        Volatile.Write(ref _bootstrap, bootstrap);
        Acceptor.Open(bootstrap);
        return bootstrap;
    }

    private IReadOnlyList<string> AddressesOf(Member initialMember) =>
        [initialMember.PeerAddress, .. _discovery?.Book.Find(initialMember.Name) ?? []];

    private void WriteIdentity(NodeIdentity identity)
    {
        _directory.WriteIdentity(identity);
        _state.IdentityWritten(identity);
    }

    /// <summary>Acts on the result of a DNS discovery round, or on a switch from a bootstrap to a join.</summary>
    private void Conclude(DiscoveryStep step)
    {
        lock (_gate)
        {
            if (_isStopped)
            {
                return;
            }

            try
            {
                Execute(step);
            }
            catch (Exception e)
            {
                _environment.Fail(e);
            }
        }
    }

    private void Execute(DiscoveryStep step)
    {
        if (step.Action == DiscoveryAction.Join)
        {
            ImmutableInterlocked.InterlockedExchange(ref _joinUrls, step.Clients);
        }

        switch (_state.Handle(step))
        {
            case BootstrapTransition.Start:
                Configuration initialMembers = _state.InitialMembers!;
                DiscoveryLog.Bootstrapping(
                    _log,
                    _self.Name,
                    string.Join(", ", initialMembers.Voters.Select(member => $"{member.Name}={member.PeerAddress}")),
                    _settings.Discover!.ToString()
                );
                OpenBootstrap(initialMembers, _directory.Identity).Start(OnBootstrapped);
                break;
            case BootstrapTransition.Abort:
                EndBootstrap();
                break;
            case BootstrapTransition.Join:
                Join();
                break;
            default:
                break;
        }
    }

    private void EndBootstrap()
    {
        BootstrapClient? bootstrap = _bootstrap;
        Acceptor.CloseBootstrap();
        bootstrap?.Dispose();
        Volatile.Write(ref _bootstrap, null);
        _state.BootstrapAborted();
    }

    /// <summary>Sends join requests in the background, until the node has joined.</summary>
    private void Join()
    {
        if (_directory.Identity is not null)
        {
            throw new DataDirectoryException(
                _directory.Path,
                NoOffset,
                $"it belongs to an initial member of a cluster that was never formed. Remove it, or start {_settings.Name} with --cluster"
            );
        }

        ulong instance = _directory.GetOrCreateInstance(_environment.NextRandom);
        JoinClient join = new(_settings, instance, () => _joinUrls, _environment, _log);
        _state.Joining(instance);
        Volatile.Write(ref _join, join);
        _environment.Start(Job.Startup, async () =>
        {
            if (await join.RunAsync() is { } joined && TryWriteJoinedIdentity(joined))
            {
                _formed.TrySetResult(joined);
            }
        });
    }

    /// <returns>
    /// False after the shutdown, when another process may own the data directory. The node then repeats its request at
    /// the next start.
    /// </returns>
    private bool TryWriteJoinedIdentity(NodeIdentity identity)
    {
        lock (_gate)
        {
            if (_isStopped)
            {
                return false;
            }

            BootstrapLog.Joined(_log, identity.Cluster, identity.Name, identity.Node);
            _directory.WriteIdentity(identity);
            return true;
        }
    }

    /// <summary>
    /// Reports that the bootstrap has formed the cluster. Otherwise the node fails, unless it can join instead.
    /// This happens in the background, because the caller has to serve other initial members.
    /// </summary>
    private void OnBootstrapped(BootstrapStep step) => _environment.Start(Job.Startup, async () =>
        {
            if (step.Action == BootstrapAction.Formed)
            {
                _formed.TrySetResult(step.Identity!);
            }
            else if (!await JoinIfExpectedAsync())
            {
                _environment.Fail(new DataDirectoryException(_settings.DataPath, NoOffset, step.Reason!));
            }
        });
}
