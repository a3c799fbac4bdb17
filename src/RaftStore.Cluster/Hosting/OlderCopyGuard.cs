using RaftStore.Cluster.Settings;
using RaftStore.Node.Messages;
using RaftStore.Storage;
using RaftStore.Storage.Files;

namespace RaftStore.Cluster.Hosting;

/// <summary>
/// Keeps a node from running with a directory that does not have the member's latest state. The finding is stored in
/// that directory, because the others cannot repeat it: a new leader does not know what the node had acknowledged, and
/// a member that has restarted does not know which process was first.
/// </summary>
internal static class OlderCopyGuard
{
    /// <summary>Checks a directory before its node starts.</summary>
    /// <exception cref="DataDirectoryException">An earlier run has refused the directory.</exception>
    public static void Check(DataDirectory directory, ServerSettings settings)
    {
        if (directory is { Identity: not null, IsOlderCopy: true })
        {
            throw Describe(
                settings,
                "an earlier run lacked entries that it had acknowledged, ended while its files were missing, or was refused as a member's second process"
            );
        }
    }

    /// <summary>
    /// True if a fatal error shows that the directory is an older copy: it lacks acknowledged entries, or its original
    /// still runs.
    /// </summary>
    public static bool Shows(Exception failure) =>
        failure is LostEntriesException or HandshakeException { Refusal: HandshakeRefusal.Duplicate };

    /// <summary>Marks the directory. A read replica never votes, so it may try again.</summary>
    /// <returns>The error with which the node exits.</returns>
    public static DataDirectoryException Refuse(DataDirectory directory, ServerSettings settings, Exception finding)
    {
        try
        {
            if (directory.Identity is { IsReadReplica: false })
            {
                directory.MarkAsOlderCopy();
            }

            return Describe(settings, finding.Message);
        }
        catch (StorageIoException failure)
        {
            return Describe(
                settings,
                $"{finding.Message} (the next start may not notice this, because {failure.Message})"
            );
        }
    }

    private static DataDirectoryException Describe(ServerSettings settings, string finding) =>
        new(
            settings.DataPath,
            offsetBytes: -1,
            $"{finding}: the directory is a clone or an older copy, or its disk lost data that it had confirmed",
            $"The node may have forgotten its votes, so {settings.Name} must not run with this directory. Delete a clone. Otherwise run kvctl member replace "
                + $"{settings.Name} --peer {settings.PeerAdvertise}, and start the node with an empty directory. If you put the member's latest state here, "
                + $"delete the file {DataDirectory.OlderCopyName}. If no majority is left, see raftstore recover --data {settings.DataPath} --dry-run"
        );
}
