using System.Net.Sockets;
using RaftStore.Cluster.Bootstrap;
using RaftStore.Cluster.Settings;
using RaftStore.Storage;

namespace RaftStore.Cluster.Successors;

/// <summary>
/// Knows where a member expects its peers, and asks who is there: at the addresses of its members, in <c>--cluster</c>
/// and behind <c>--discover</c>. It draws no conclusions.
/// </summary>
/// <param name="stopping">Ends every wait with an <see cref="OperationCanceledException"/>.</param>
internal sealed class PeerProber(
    ServerSettings settings,
    PeerIdentity self,
    BootstrapEnvironment environment,
    CancellationToken stopping
)
{
    /// <summary>
    /// The pause between two rounds of a node that waits or has no leader, in milliseconds. It is about an election
    /// timeout, so that such a node usually meets a successor before it is part of a quorum again.
    /// </summary>
    public const int RetryMs = 1000;

    /// <summary>How long a lookup or a probe may take, in milliseconds.</summary>
    private const int TimeoutMs = 2000;

    public PeerIdentity Self => self;

    public long NowMs => environment.NowMs;

    /// <summary>Returns the members: first those on the disk, and then those of the running node.</summary>
    public required Func<Configuration> Members { get; set; }

    /// <summary>The members that this node connects to, the voters first.</summary>
    public Member[] OtherMembers =>
        [.. Members().Members.Where(self.ConnectsTo).OrderBy(member => !Members().IsVoter(member.Id))];

    public static IEnumerable<string> AddressesOf(IEnumerable<Member> members) =>
        members.Select(member => member.PeerAddress).Distinct().Take(PeerDiscovery.MaxProbed);

    /// <summary>
    /// The addresses of the ancestors' other members, if this node has taken the place of one. A copy that runs
    /// elsewhere, as in a restore drill, has nothing to do with them.
    /// </summary>
    public IEnumerable<string> FormerAddresses(Lineage lineage) =>
        lineage.FormerAddresses.Contains(self.PeerAddress)
            ? lineage.FormerAddresses.Remove(self.PeerAddress).Take(PeerDiscovery.MaxProbed)
            : [];

    /// <inheritdoc cref="Succession.Believe"/>
    public PeerInfo[] Believe(IEnumerable<ProbeResult> probes) =>
        Succession.Believe(probes, Members().Members, usesTls: settings.PeerTls is not null);

    public bool HasPeerWithQuorum(IEnumerable<ProbeResult> probes) =>
        Believe(probes).Any(node => node.Cluster == self.Cluster && node.HasQuorum);

    public Task<ProbeResult> ProbeAsync(string address) =>
        environment.ProbeAsync(self, address, TimeoutMs, limitMs: TimeoutMs).WaitAsync(stopping);

    /// <inheritdoc cref="IBootstrapNetwork.IdentifyAsync"/>
    public Task<ProbedNode?> IdentifyAsync(string url) =>
        environment.Network.IdentifyAsync(url, TimeoutMs).WaitAsync(stopping);

    /// <summary>Waits for <see cref="RetryMs"/>.</summary>
    public Task PauseAsync() => Task.Delay(TimeSpan.FromMilliseconds(RetryMs), environment.Time, stopping);

    /// <summary>The peer addresses in <c>--cluster</c> and behind <c>--discover</c>.</summary>
    /// <returns>Null if the lookup has failed.</returns>
    public async Task<string[]?> ListConfiguredAsync()
    {
        if (settings.Discover is not { } target)
        {
            IEnumerable<InitialMember> others = settings.InitialMembers.Where(member => member.Name != self.Name);
            return [.. others.Select(member => member.PeerAddress)];
        }

        try
        {
            string[] listed = await environment
                .Network.ResolveAsync(target)
                .WaitAsync(TimeSpan.FromMilliseconds(TimeoutMs), environment.Time, stopping);
            return [.. listed.Order(StringComparer.Ordinal).Take(PeerDiscovery.MaxProbed)];
        }
        catch (Exception e) when (e is SocketException or TimeoutException)
        {
            return null;
        }
    }
}
