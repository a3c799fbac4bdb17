using System.Net;
using System.Security.Cryptography;
using RaftStore.Node.Bootstrap;
using RaftStore.Storage.Encryption;
using RaftStore.Storage.Snapshots;

namespace RaftStore.Node.Recovery;

/// <summary>
/// A new one-member cluster with the state of another cluster. The state comes from a backup, or from a surviving node
/// after quorum loss.
/// </summary>
/// <remarks>
/// The cluster gets a new id, so it rejects all members and files of the old cluster. <see cref="RevisionBump"/>
/// chooses the first revision. All revisions before the new cluster's first revision are compacted, so clients that
/// hold an old revision must read the store again.
/// </remarks>
/// <param name="Cluster">The new cluster's id.</param>
/// <param name="Name">The name of the new cluster's only member.</param>
/// <param name="PeerAddress">The only member's peer address, host:port.</param>
/// <param name="Index">The index of the new cluster's snapshot.</param>
/// <param name="Revision">The new cluster's first revision.</param>
public sealed record RestoredCluster(ClusterId Cluster, string Name, string PeerAddress, long Index, long Revision)
{
    /// <summary>The help for <c>--bump-revision</c>.</summary>
    public const string BumpHelp =
        "Raise the revision by exactly N. Default: above every revision of the old cluster and of earlier restores, "
        + "which needs a correct clock.";

    /// <summary>
    /// The bits that a restored cluster's id takes from its source's id. Clients recognize a restore of their cluster
    /// by them (ADR 46).
    /// </summary>
    private const ulong InheritedBits = 0xFFFF_FFFF_0000_0000;

    /// <summary>
    /// The clusters that it descends from. Even without any, a former address tells it from a node that formed alone.
    /// </summary>
    public Lineage Lineage { get; init; } = new() { FormerAddresses = [PeerAddress] };

    /// <summary>The command line that starts the member; see <see cref="PeerFlags"/>.</summary>
    /// <param name="path">The member's data directory.</param>
    /// <param name="keyFile">The key file that encrypts the directory; null for none.</param>
    public string StartCommand(string path, string? keyFile) =>
        $"raftstore --name {Name} --data {path}{(keyFile is null ? "" : $" --data-key-file {keyFile}")} {PeerFlags(PeerAddress)}";

    /// <summary>
    /// The end of a command line that starts a member. If that needs <c>--insecure</c>, a note about TLS follows on the
    /// next line.
    /// </summary>
    /// <param name="peerAddress">The member's <c>HOST:PORT</c>.</param>
    /// <param name="usesTls">True if the nodes are known to use certificates between them.</param>
    public static string PeerFlags(string peerAddress, bool usesTls = false)
    {
        int colon = peerAddress.LastIndexOf(':');
        string host = peerAddress[..colon];
        bool isLoopback =
            host == "localhost" || (IPAddress.TryParse(host, out IPAddress? address) && IPAddress.IsLoopback(address));
        string anyHost = host.StartsWith('[') ? "[::]" : "0.0.0.0";
        string flags = isLoopback
            ? $"--peer-listen {peerAddress}"
            : $"--peer-listen {anyHost}{peerAddress[colon..]} --peer-advertise {peerAddress}";
        if (usesTls)
        {
            return $"{flags} --peer-tls-cert FILE --peer-tls-key FILE --peer-tls-ca FILE";
        }

        return isLoopback
            ? flags
            : $"{flags} --insecure\nIf the cluster uses certificates between its nodes, give the --peer-tls flags in place of --insecure.";
    }

    /// <summary>Plans a new cluster whose id has the first half of its source's id, and a random second half.</summary>
    /// <param name="source">
    /// The old cluster; <see cref="ClusterId.None"/> for etcd, which makes the whole id random.
    /// </param>
    /// <param name="last">The old cluster's last known index and revision.</param>
    /// <param name="unixTimeMs">The wall clock.</param>
    /// <param name="bump">
    /// How far to raise the index and the revision, at least 0; null to let <see cref="RevisionBump"/> choose.
    /// </param>
    /// <returns>The plan, or null if the new cluster's first revision would be too high.</returns>
    public static RestoredCluster? Create(
        ClusterId source,
        string name,
        string peerAddress,
        (long Index, long Revision) last,
        long unixTimeMs,
        long? bump = null
    )
    {
        Span<byte> bytes = stackalloc byte[sizeof(ulong)];
        ulong inherited = source == ClusterId.None ? 0 : InheritedBits;
        ClusterId cluster;
        do
        {
            RandomNumberGenerator.Fill(bytes);
            cluster = new ClusterId((source.Value & inherited) | (BitConverter.ToUInt64(bytes) & ~inherited));
        } while (cluster == source || cluster == ClusterId.None);

        return
            RevisionBump.Above(last.Index, unixTimeMs, bump) is { } index
            && RevisionBump.Above(last.Revision, unixTimeMs, bump) is { } revision
            ? new RestoredCluster(cluster, name, peerAddress, index, revision)
            : null;
    }

    /// <summary>
    /// Creates the member's data directory with a snapshot of the state, an empty log and the identity. The identity is
    /// written last, so that a node refuses to start from an unfinished directory.
    /// </summary>
    /// <param name="path">An empty directory, or a path that does not exist.</param>
    /// <param name="store">
    /// The state. This method raises the store's revision, so do not use the store afterwards.
    /// </param>
    /// <param name="term">The term of the last entry applied to the store.</param>
    /// <param name="founders">
    /// All members, if each of them gets a directory with the same state; null for this member alone.
    /// </param>
    /// <param name="keys">The keys that encrypt the snapshot; null for no encryption.</param>
    /// <exception cref="DataDirectoryException">The directory is not empty.</exception>
    /// <exception cref="StorageIoException">
    /// The disk is full or failed. The partly written data directory is unusable and must be removed.
    /// </exception>
    public void Write(
        IFileSystem files,
        string path,
        KvStore store,
        long term,
        IEnumerable<(string Name, string PeerAddress)>? founders = null,
        DataKeys? keys = null
    )
    {
        using DataDirectory directory = DataDirectory.Open(files, path);
        if (directory.Identity is { } owner)
        {
            throw new DataDirectoryException(
                path,
                offsetBytes: -1,
                $"the directory is not empty: it belongs to node {owner.Name} of cluster {owner.Cluster}"
            );
        }

        store.Fork(Index, Revision);
        using KvReader reader = store.Current.OpenReader(ReaderKind.Node);
        KvView view = reader.View;
        Configuration members = InitialCluster.Create([.. founders ?? [(Name, PeerAddress)]]);
        SnapshotStore snapshots = SnapshotStore.Open(files, directory.SnapshotPath, Cluster, keys);
        SnapshotMetadata metadata = new(
            new EntryId(view.AppliedIndex, Math.Max(1, term)),
            view.ClusterTimeMs,
            members,
            LengthBytes: 0
        );
        using (SnapshotFileWriter writer = snapshots.Create(metadata))
        {
            reader.WriteCompressedSnapshot(writer);
            writer.Commit();
        }

        directory.WriteIdentity(
            new NodeIdentity(
                Cluster,
                members.Members.Single(member => member.Name == Name).Id,
                Name,
                BootstrapPhase.Formed,
                members
            )
            {
                Lineage = Lineage,
            }
        );
    }
}
