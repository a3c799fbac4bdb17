using RaftStore.Cluster.Settings;
using RaftStore.Cluster.Successors;
using RaftStore.Cluster.Transport;
using RaftStore.Node;
using RaftStore.Node.Runtime;
using RaftStore.Storage;

namespace RaftStore.Cluster.Hosting;

/// <summary>A member of a formed cluster that has loaded its data, and what it knows of its peers.</summary>
/// <param name="StartedMs">When the node had loaded its data, on the node's clock.</param>
/// <param name="Timeline">The latest elections and membership changes since then.</param>
internal sealed record RunningNode(
    NodeIdentity Identity,
    IReplicaDriver Driver,
    long StartedMs,
    ClusterTimeline Timeline
)
{
    private volatile MembersView? _members;

    public Replica Replica { get; } = Driver.Replica;

    /// <summary>True for a <see cref="ForeignNodes.IsStray"/> directory, until it has a second voter.</summary>
    public bool IsStray
    {
        get => field && (field = Replica.Status.Configuration.IsSoleVoter(Identity.Node));
        init;
    }

    public IMemberTransport Transport => Driver.Transport;

    /// <summary>
    /// The members with their client addresses, as learned from handshakes; an unknown address is empty.
    /// </summary>
    public Configuration Members
    {
        get
        {
            MembersView? view = _members;
            Configuration configuration = Replica.Status.Configuration;
            IReadOnlyDictionary<NodeId, string> addresses = Transport.Peers.ClientAddresses;
            if (!ReferenceEquals(view?.Configuration, configuration) || !ReferenceEquals(view.Addresses, addresses))
            {
                _members = view = new MembersView(configuration, addresses);
            }

            return view.Members;
        }
    }

    /// <summary>The members that should be connected to this node, but are not.</summary>
    public IEnumerable<Member> DisconnectedPeers =>
        Members.Members.Where(member => Transport.Self.ConnectsTo(member) && !Transport.HasConnectionFrom(member.Id));

    /// <summary>
    /// The members that have told this node that their directories are refused as older copies, and have not connected
    /// since.
    /// </summary>
    public IEnumerable<Member> OlderCopyPeers =>
        Members.Members.Where(member => Transport.Duplicates.HasOlderCopy(member.Id));

    /// <summary>The options of a node's replica.</summary>
    public static NodeOptions OptionsOf(ServerSettings settings, NodeIdentity identity, LocalNode node) =>
        new()
        {
            Raft = new RaftOptions
            {
                Id = identity.Node,
                Seed = node.Machine.Bootstrap.NextRandom(),
                HeartbeatIntervalMs = settings.HeartbeatMs,
                MinElectionTimeoutMs = settings.MinElectionTimeoutMs,
                MaxElectionTimeoutMs = settings.MaxElectionTimeoutMs,
                ShortensFirstElection = true,
                ReadReplicaTimeoutMs = settings.ReadReplicaTimeoutMs,
                DeadMemberTimeoutMs = settings.DeadMemberTimeoutMs,
                CatchUpBytes = node.Budget.Shares.LogCache,
                MaxUnappliedBytes = node.Budget.Shares.Unapplied,
            },
            Cluster = identity.Cluster,
            Placement = new Placement(settings.Zone, settings.LeaderPriority),
            HandsOverVote = settings.ReplacesVoters,
            Time = node.Time,
            Changes = node.Changes,
            TimeOfDayOffsetMs = node.Clock.TimeOfDayOffsetMs,
            SnapshotLogBytes = settings.SnapshotLogBytes,
            MaxInputBytes = node.Budget.Shares.Queued,
            MemoryQuotaBytes = node.Budget.Shares.Quota,
            MaxStoreBytes = node.Budget.Shares.MaxStore,
        };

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
