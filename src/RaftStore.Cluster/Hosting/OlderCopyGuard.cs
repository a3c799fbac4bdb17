using RaftStore.Storage;
using RaftStore.Storage.Files;

namespace RaftStore.Cluster.Hosting;

/// <summary>Keeps a node from running with a directory that has lost acknowledged entries.</summary>
internal static class OlderCopyGuard
{
    /// <summary>Checks a directory before its node starts.</summary>
    /// <exception cref="DataDirectoryException">An earlier run has refused the directory.</exception>
    public static void Check(DataDirectory directory)
    {
        if (directory is { Identity: not null, IsOlderCopy: true })
        {
            throw Describe(directory, "an earlier run found that the log lacks entries that this node had acknowledged");
        }
    }

    /// <summary>Marks the directory, because only the current leader can notice the lost entries. Under the next leader, the node would start and vote. A read
    /// replica never votes, so it may try again.</summary>
    /// <returns>The error with which the node exits.</returns>
    public static DataDirectoryException Refuse(DataDirectory directory, LostEntriesException lost)
    {
        try
        {
            if (directory.Identity is { IsReadReplica: false })
            {
                directory.MarkAsOlderCopy();
            }

            return Describe(directory, lost.Message);
        }
        catch (StorageIoException failure)
        {
            return Describe(directory, $"{lost.Message} (the next start may not notice this, because {failure.Message})");
        }
    }

    private static DataDirectoryException Describe(DataDirectory directory, string finding) => new(
        directory.Path, -1, $"{finding}: the directory was restored from an older copy, or its disk lost data that it had confirmed",
        $"The node may also have forgotten its votes, so {directory.Identity?.Name} must not run with this directory. Replace the node (kvctl member "
            + $"replace {directory.Identity?.Name}), or restore the latest state of the directory");
}
