using System.Diagnostics.CodeAnalysis;
using System.Net;
using System.Runtime.CompilerServices;
using RaftStore.Client;
using RaftStore.Contracts;
using RaftStore.Testing.Network;

namespace RaftStore.Testing;

/// <summary>
/// A real cluster in this process, for tests. The nodes use free ports on 127.0.0.1, and keep their data in memory.
/// Thread-safe.
/// </summary>
/// <example><code>await using var cluster = await RaftStoreTestCluster.StartAsync();</code></example>
[SuppressMessage("Usage", "CA2213", Justification = "Calls may race with disposal, and neither object holds a handle.")]
public sealed class RaftStoreTestCluster : IAsyncDisposable
{
    private const string Root = "root";
    private const string RootPassword = "root-password";

    /// <summary>
    /// The timeout for every wait, such as for a leader. A working cluster needs only seconds, even on a busy machine.
    /// </summary>
    private static readonly TimeSpan Deadline = TimeSpan.FromMinutes(1);

    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(10);

    /// <summary>The flags that the test cluster sets itself, and that a test may not set.</summary>
    private static readonly string[] OwnFlags =
    [
        "name",
        "data",
        "listen",
        "advertise",
        "peer-listen",
        "peer-advertise",
        "cluster",
        "join",
        "discover",
    ];

    private readonly Lock _gate = new();

    /// <summary>Held while nodes start or stop; see <see cref="InTurnAsync"/>.</summary>
    private readonly SemaphoreSlim _turn = new(1);

    private readonly CancellationTokenSource _disposed = new();
    private readonly List<ReservedPort> _ports = [];
    private readonly List<RaftStoreClient> _clients = []; // under _gate

    /// <summary>Each partition is given by the nodes on one of its sides.</summary>
    private readonly List<RaftStoreTestNode[]> _partitions = []; // under _gate
    private readonly bool _hasUsers;
    private readonly bool _requiresCertificates;

    private RaftStoreTestCluster(RaftStoreTestClusterOptions options)
    {
        _hasUsers = options.UseAuthentication;
        _requiresCertificates = options.RequireClientCertificates;
        Certificates = options.UseTls || _requiresCertificates ? new RaftStoreTestCertificates() : null;
    }

    /// <summary>All nodes, also those that are down.</summary>
    public IReadOnlyList<RaftStoreTestNode> Nodes { get; private set; } = [];

    /// <summary>
    /// The connection string, with the endpoints of all nodes, the TLS files, and the password of <c>root</c> if
    /// authentication is on. It never changes.
    /// </summary>
    public string ConnectionString =>
        AnonymousConnectionString + (_hasUsers ? $";User={Root};Password={RootPassword}" : "");

    /// <summary>
    /// Like <see cref="ConnectionString"/>, but without a user. Append your own credentials, such as <c>;Token=...</c>.
    /// </summary>
    public string AnonymousConnectionString =>
        string.Join(',', Nodes.Select(node => node.Endpoint.GetLeftPart(UriPartial.Authority)))
        + (Certificates is null ? "" : $";CaFile=\"{Certificates.CaFile}\"")
        + (_requiresCertificates ? $";CertificateFile=\"{Certificates!.ClientFile}\"" : "");

    /// <summary>The cluster's CA; null without <see cref="RaftStoreTestClusterOptions.UseTls"/>.</summary>
    public RaftStoreTestCertificates? Certificates { get; }

    /// <summary>Starts a cluster of 1, 3 or 5 nodes, and waits until every node is ready.</summary>
    /// <exception cref="ArgumentException">The number of nodes is invalid.</exception>
    /// <exception cref="TimeoutException">The cluster was not ready within a minute.</exception>
    public static Task<RaftStoreTestCluster> StartAsync(
        int nodeCount = 3,
        CancellationToken cancellationToken = default
    ) => StartAsync(new RaftStoreTestClusterOptions { NodeCount = nodeCount }, cancellationToken);

    /// <summary>Starts a cluster, and waits until every node is ready.</summary>
    /// <exception cref="ArgumentException">
    /// The number of nodes is invalid, or a flag sets a name or an address.
    /// </exception>
    /// <exception cref="Cluster.Settings.SettingsException">A flag is unknown or has an invalid value.</exception>
    /// <exception cref="TimeoutException">The cluster was not ready within a minute.</exception>
    [OverloadResolutionPriority(1)] // Lets callers write StartAsync(new() { ... }).
    public static async Task<RaftStoreTestCluster> StartAsync(
        RaftStoreTestClusterOptions options,
        CancellationToken cancellationToken = default
    )
    {
        ArgumentNullException.ThrowIfNull(options);
        if (options.NodeCount is not (1 or 3 or 5))
        {
            throw new ArgumentException($"NodeCount is {options.NodeCount}: use 1, 3 or 5.", nameof(options));
        }

        if (Array.Find(OwnFlags, options.Flags.ContainsKey) is { } flag)
        {
            throw new ArgumentException(
                $"Flags[\"{flag}\"] is set by the test cluster: leave it out.",
                nameof(options)
            );
        }

        RaftStoreTestCluster cluster = new(options);
        try
        {
            Dictionary<string, string> peerAddresses = Enumerable
                .Range(1, options.NodeCount)
                .ToDictionary(i => $"n{i}", _ => cluster.ReservePort().ToString());
            cluster.Nodes =
            [
                .. peerAddresses.Keys.Select(
                    (name, i) =>
                        new RaftStoreTestNode(
                            cluster,
                            name,
                            options.Zones.Count == 0 ? null : options.Zones[i % options.Zones.Count],
                            cluster.ReservePort(),
                            peerAddresses,
                            options
                        )
                ),
            ];
            await Task.WhenAll(cluster.Nodes.Select(node => node.StartAsync(cancellationToken))).ConfigureAwait(false);
            await Task.WhenAll(cluster.Nodes.Select(node => node.WaitUntilReadyAsync(cancellationToken)))
                .ConfigureAwait(false);
            await cluster.WaitForZonesAsync(options, cancellationToken).ConfigureAwait(false);
            if (options.UseAuthentication)
            {
                await cluster.EnableAuthenticationAsync(cancellationToken).ConfigureAwait(false);
            }

            return cluster;
        }
        catch
        {
            await cluster.DisposeAsync().ConfigureAwait(false);
            throw;
        }
    }

    /// <summary>Creates a client for all nodes. Disposing of the cluster also disposes of the client.</summary>
    /// <remarks>
    /// If authentication is on, the client is <c>root</c>, unless the callback sets credentials or a certificate.
    /// </remarks>
    /// <param name="configure">
    /// A callback that changes the client's options, such as <see cref="RaftStoreTestLink.Attach"/>.
    /// </param>
    public RaftStoreClient CreateClient(Action<RaftStoreClientOptions>? configure = null)
    {
        RaftStoreClientOptions options = RaftStoreClientOptions.Parse(AnonymousConnectionString);
        string? defaultCertificate = options.CertificateFile;
        configure?.Invoke(options);
        if (
            _hasUsers
            && options is { User: null, Token: null, TokenFile: null, CredentialProvider: null }
            && options.CertificateFile == defaultCertificate
        )
        {
            options.User = Root;
            options.Password = RootPassword;
        }

        lock (_gate)
        {
            ThrowIfDisposed();
            _clients.Add(new RaftStoreClient(options));
            return _clients[^1];
        }
    }

    /// <summary>
    /// Creates a user, and a role of the same name that may read and write some prefixes. If the user exists, this
    /// changes its password.
    /// </summary>
    /// <returns>The user's connection string.</returns>
    public async Task<string> AddUserAsync(
        string name,
        string password,
        IEnumerable<string> prefixes,
        CancellationToken cancellationToken = default
    )
    {
        ArgumentNullException.ThrowIfNull(password);
        RaftStoreClient root = CreateClient(options => options.Timeout = Deadline);
        await using (root.ConfigureAwait(false))
        {
            RoleInfo role = new()
            {
                Name = name,
                Permissions =
                [
                    .. prefixes.Select(prefix => new RolePermission(Prefix: prefix) { Access = "readwrite" }),
                ],
            };
            await root.Auth.PutRoleAsync(role, cancellationToken).ConfigureAwait(false);
            await root
                .Auth.PutUserAsync(name, password, [name], cancellationToken: cancellationToken)
                .ConfigureAwait(false);
        }

        return $"{AnonymousConnectionString};User={name};Password=\"{password.Replace("\"", "\"\"")}\"";
    }

    /// <summary>
    /// The nodes of a zone. To simulate a zone outage, kill the zone's nodes or pass them to <see cref="Partition"/>.
    /// </summary>
    public IReadOnlyList<RaftStoreTestNode> NodesIn(string zone) => [.. Nodes.Where(node => node.Zone == zone)];

    /// <summary>Creates a link, through which you can cut some clients off from the cluster.</summary>
    public RaftStoreTestLink CreateLink() => new(_disposed.Token);

    /// <summary>
    /// Waits until a majority confirms a leader. A node that was killed, frozen or cut off is never returned, even if
    /// it still claims to lead.
    /// </summary>
    /// <exception cref="TimeoutException">There was no leader for a minute.</exception>
    public async Task<RaftStoreTestNode> WaitForLeaderAsync(CancellationToken cancellationToken = default)
    {
        RaftStoreTestNode? leader = null;
        await WithinDeadlineAsync(
                "The cluster elected no leader",
                async deadline =>
                {
                    while ((leader = await FindLeaderAsync().WaitAsync(deadline).ConfigureAwait(false)) is null)
                    {
                        ThrowIfDisposed();
                        await Task.Delay(PollInterval, deadline).ConfigureAwait(false);
                    }
                },
                cancellationToken
            )
            .ConfigureAwait(false);
        return leader!;
    }

    /// <summary>
    /// Drops all messages between these nodes and the others, until <see cref="Heal"/>. Pass a single node to isolate
    /// it. Earlier partitions remain. Clients still reach every node.
    /// </summary>
    /// <exception cref="ArgumentException">No node is given, or a node belongs to another cluster.</exception>
    public void Partition(params IEnumerable<RaftStoreTestNode> nodes)
    {
        RaftStoreTestNode[] side = [.. nodes];
        if (side.Length == 0 || side.Except(Nodes).Any())
        {
            throw new ArgumentException("Give one or more nodes of this cluster.", nameof(nodes));
        }

        lock (_gate)
        {
            _partitions.Add(side);
            ApplyFaults();
        }
    }

    /// <summary>Ends all partitions. Frozen nodes stay frozen, and cut links stay cut.</summary>
    public void Heal()
    {
        lock (_gate)
        {
            _partitions.Clear();
            ApplyFaults();
        }
    }

    /// <summary>Takes a backup for <see cref="RestoreAsync"/>.</summary>
    public async Task<RaftStoreTestSnapshot> SaveSnapshotAsync(CancellationToken cancellationToken = default)
    {
        using MemoryStream bytes = new();
        RaftStoreClient root = CreateClient(options => options.Timeout = Deadline);
        await using (root.ConfigureAwait(false))
        {
            await root.Maintenance.SnapshotAsync(bytes, cancellationToken: cancellationToken).ConfigureAwait(false);
        }

        return new RaftStoreTestSnapshot(bytes.ToArray());
    }

    /// <summary>
    /// Kills all nodes, restores a backup at the same addresses, and waits until every node is ready. As after any
    /// restore, the cluster has a new id and a higher revision. Running clients follow it after about five seconds.
    /// </summary>
    /// <exception cref="TimeoutException">The cluster was not ready within a minute.</exception>
    public async Task RestoreAsync(RaftStoreTestSnapshot snapshot, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(snapshot);
        await InTurnAsync(async () =>
            {
                ThrowIfDisposed();
                await Task.WhenAll(Nodes.Select(node => node.EndAsync(isGraceful: false))).ConfigureAwait(false);
                snapshot.RestoreTo(Nodes);
                await Task.WhenAll(Nodes.Select(node => node.StartAsync(cancellationToken))).ConfigureAwait(false);
            })
            .ConfigureAwait(false);
        await Task.WhenAll(Nodes.Select(node => node.WaitUntilReadyAsync(cancellationToken))).ConfigureAwait(false);
    }

    /// <summary>
    /// Disposes of the clients from <see cref="CreateClient"/>, ends all nodes and frees their ports. The data is lost.
    /// </summary>
    public async ValueTask DisposeAsync()
    {
        await _disposed.CancelAsync().ConfigureAwait(false);
        RaftStoreClient[] clients;
        lock (_gate)
        {
            clients = [.. _clients];
        }

        await Task.WhenAll(clients.Select(client => client.DisposeAsync().AsTask())).ConfigureAwait(false);
        await InTurnAsync(() => Task.WhenAll(Nodes.Select(node => node.EndAsync(isGraceful: false))))
            .ConfigureAwait(false);
        _ports.ForEach(port => port.Dispose());
        Certificates?.Dispose();
    }

    internal static async Task WithinDeadlineAsync(
        string failure,
        Func<CancellationToken, Task> wait,
        CancellationToken cancellationToken
    )
    {
        using CancellationTokenSource deadline = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        deadline.CancelAfter(Deadline);
        try
        {
            await wait(deadline.Token).ConfigureAwait(false);

            // The wait may end on a thread that a node needs, and the test may block it. So switch to another thread.
            await Task.CompletedTask.ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            throw new TimeoutException(
                $"{failure} within {Deadline.TotalSeconds} s. A majority of the nodes must run and reach each other."
            );
        }
    }

    /// <summary>
    /// Serializes node starts and stops. If the cluster is partitioned, a node starts only after all running nodes
    /// enforce the partition.
    /// </summary>
    internal async Task InTurnAsync(Func<Task> change)
    {
        await _turn.WaitAsync().ConfigureAwait(false);
        try
        {
            await change().ConfigureAwait(false);
        }
        finally
        {
            _turn.Release();
        }
    }

    /// <summary>Gives each node the list of peers whose messages it must drop.</summary>
    internal void ApplyFaults()
    {
        lock (_gate)
        {
            foreach (RaftStoreTestNode node in Nodes)
            {
                node.Drop([.. Nodes.Where(peer => peer != node && AreApart(node, peer)).Select(peer => peer.Name)]);
            }
        }
    }

    internal void ThrowIfDisposed() => ObjectDisposedException.ThrowIf(_disposed.IsCancellationRequested, this);

    /// <summary>Waits until every node knows the zones of all members, if the nodes have zones.</summary>
    private Task WaitForZonesAsync(RaftStoreTestClusterOptions options, CancellationToken cancellationToken) =>
        WithinDeadlineAsync(
            "The nodes did not publish their zones",
            async deadline =>
            {
                while (options.Zones.Count > 0 && !Nodes.All(node => node.KnowsAllZones))
                {
                    await Task.Delay(PollInterval, deadline).ConfigureAwait(false);
                }
            },
            cancellationToken
        );

    private async Task EnableAuthenticationAsync(CancellationToken cancellationToken)
    {
        RaftStoreClient anonymous = new($"{AnonymousConnectionString};Timeout=1m");
        await using (anonymous.ConfigureAwait(false))
        {
            await anonymous
                .Auth.PutUserAsync(Root, RootPassword, [Root], cancellationToken: cancellationToken)
                .ConfigureAwait(false);
        }

        RaftStoreClient root = new($"{ConnectionString};Timeout=1m");
        await using (root.ConfigureAwait(false))
        {
            await root.Auth.SwitchAsync(isOn: true, cancellationToken).ConfigureAwait(false);
        }
    }

    private bool AreApart(RaftStoreTestNode a, RaftStoreTestNode b) =>
        a.IsFrozen || b.IsFrozen || _partitions.Exists(side => side.Contains(a) != side.Contains(b));

    private IPEndPoint ReservePort()
    {
        _ports.Add(ReservedPort.Take());
        return _ports[^1].Address;
    }

    private async Task<RaftStoreTestNode?> FindLeaderAsync()
    {
        foreach (RaftStoreTestNode node in Nodes)
        {
            if (await node.IsLeaderAsync().ConfigureAwait(false))
            {
                return node;
            }
        }

        return null;
    }
}
