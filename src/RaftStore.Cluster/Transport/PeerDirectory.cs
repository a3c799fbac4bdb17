using System.Collections.Concurrent;
using System.Collections.Immutable;
using RaftStore.Cluster.Settings;
using RaftStore.Node.Messages;

namespace RaftStore.Cluster.Transport;

/// <summary>
/// What a running node has learned about its peers from their handshakes. This class opens no connections. Thread-safe.
/// </summary>
/// <param name="addressesOf">Addresses to try for a member, the most likely first; at least one.</param>
internal sealed class PeerDirectory(PeerIdentity self, Func<Member, IReadOnlyList<string>> addressesOf)
{
    private readonly Lock _gate = new();
    private readonly ConcurrentDictionary<NodeId, (string Version, ulong Incarnation)> _processes = []; // written under _gate
    private ImmutableSortedDictionary<NodeId, string> _clientAddresses = ImmutableSortedDictionary<
        NodeId,
        string
    >.Empty.Add(self.Id, self.ClientAddress);

    /// <summary>The peer address that each peer stated in its last handshake request.</summary>
    private ImmutableSortedDictionary<NodeId, string> _heardAddresses = ImmutableSortedDictionary<NodeId, string>.Empty;

    /// <summary>The members' client addresses.</summary>
    public ImmutableSortedDictionary<NodeId, string> ClientAddresses => Volatile.Read(ref _clientAddresses);

    /// <summary>
    /// A member's program version, as of this node's last connection to it; null if there was no connection, or the
    /// member reported no version.
    /// </summary>
    public string? VersionOf(NodeId member)
    {
        string? version = member == self.Id ? ServerVersion.Text : _processes.GetValueOrDefault(member).Version;
        return string.IsNullOrEmpty(version) ? null : version;
    }

    /// <summary>
    /// Addresses to try for a peer; the address from the peer's handshake comes last. If a peer has moved, its
    /// handshake reports the new address before the configuration does. A wrong address does no harm, because the
    /// handshake checks the cluster id and both node ids.
    /// </summary>
    public IReadOnlyList<string> AddressesOf(Member peer)
    {
        IReadOnlyList<string> configured = addressesOf(peer);
        string? heard = Volatile.Read(ref _heardAddresses).GetValueOrDefault(peer.Id);
        return heard is null || configured.Contains(heard, StringComparer.OrdinalIgnoreCase)
            ? configured
            : [.. configured, heard];
    }

    /// <summary>Records the addresses of a peer whose connection this node has accepted.</summary>
    public void NoteCaller(Member caller)
    {
        lock (_gate)
        {
            Learn(ref _clientAddresses, caller.Id, caller.ClientAddress);
            Learn(ref _heardAddresses, caller.Id, caller.PeerAddress);
        }
    }

    /// <summary>Records the response of a peer that has accepted this node's connection.</summary>
    /// <returns>
    /// True if the peer has restarted since its last response. This detects a restart even if it was too quick for a
    /// probe to fail.
    /// </returns>
    public bool NoteResponse(NodeId peer, HandshakeResponse response)
    {
        lock (_gate)
        {
            Learn(ref _clientAddresses, peer, response.ClientAddress);
            ulong previous = _processes.GetValueOrDefault(peer).Incarnation;
            _processes[peer] = (response.ProgramVersion, response.Incarnation);
            return previous != 0 && response.Incarnation != 0 && previous != response.Incarnation;
        }
    }

    /// <summary>Forgets a node that is no longer a member.</summary>
    public void Forget(NodeId peer)
    {
        lock (_gate)
        {
            Volatile.Write(ref _clientAddresses, _clientAddresses.Remove(peer));
            Volatile.Write(ref _heardAddresses, _heardAddresses.Remove(peer));
            _processes.TryRemove(peer, out _);
        }
    }

    private static void Learn(ref ImmutableSortedDictionary<NodeId, string> addresses, NodeId peer, string address)
    {
        if (address.Length > 0)
        {
            Volatile.Write(ref addresses, addresses.SetItem(peer, address));
        }
    }
}
