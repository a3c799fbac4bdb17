using System.Globalization;
using RaftStore.Storage.Files;

namespace RaftStore.Storage.Wal;

/// <summary>
/// The files in the log's directory: <c>hardstate</c>, <c>durable</c>, and segments named with sixteen hexadecimal
/// digits. The files are created in a fixed order, so startup can distinguish an uninitialized log from a log with a
/// missing file.
/// </summary>
internal static class WalDirectory
{
    /// <summary>The advice that error messages give the operator when the log cannot be trusted.</summary>
    internal const string Advice = "Keep this directory. Replace the node, or restore a backup if it was the only one";

    private const string DamageAdvice =
        "Keep this directory. If the other members have a majority, replace the node. Otherwise run 'raftstore recover "
        + "--data DIR --dry-run': it offers the last good state, and says what would be lost";

    private const string SegmentSuffix = ".wal";
    private const int SequenceDigits = 16;

    internal static string SegmentPath(string directory, long sequence) =>
        DurableFiles.Combine(directory, sequence.ToString("x16", CultureInfo.InvariantCulture) + SegmentSuffix);

    /// <summary>The error for corrupt or missing data in a segment or a snapshot.</summary>
    internal static DataDirectoryException Damage(string path, long offsetBytes, string finding) =>
        new(path, offsetBytes, finding, DamageAdvice) { IsDamage = true };

    /// <summary>The sequence numbers of all segment files, including spares, in ascending order.</summary>
    internal static List<long> ListSegments(IFileSystem files, string directory)
    {
        List<long> sequences = [];
        foreach (string name in files.ListFiles(directory))
        {
            if (
                name.Length == SequenceDigits + SegmentSuffix.Length
                && name.EndsWith(SegmentSuffix, StringComparison.Ordinal)
                && long.TryParse(
                    name.AsSpan(0, SequenceDigits),
                    NumberStyles.AllowHexSpecifier,
                    CultureInfo.InvariantCulture,
                    out long sequence
                )
                && sequence > 0
            )
            {
                sequences.Add(sequence);
            }
        }

        sequences.Sort();
        return sequences;
    }

    /// <summary>
    /// True if a log was initialized in this directory. If a file is missing from an initialized log, data has been
    /// lost.
    /// </summary>
    internal static bool IsInitialized(IFileSystem files, string directory) =>
        files.FileExists(DurableFiles.Combine(directory, HardStateFile.Name))
        && files.FileExists(DurableFiles.Combine(directory, DurableLogEndFile.Name));

    /// <summary>Checks the directory of a log that was initialized once.</summary>
    /// <exception cref="DataDirectoryException">The directory or one of its first files is missing.</exception>
    internal static void CheckInitialized(IFileSystem files, string directory)
    {
        if (!files.DirectoryExists(directory) || !IsInitialized(files, directory))
        {
            throw Damage(
                directory,
                offsetBytes: -1,
                $"the log is missing, or its file {HardStateFile.Name} or {DurableLogEndFile.Name}"
            );
        }
    }

    /// <summary>
    /// Starts an empty log in an existing directory: term 0, no vote, no entry. Call this method only if the node has
    /// never voted or acknowledged an entry while using this directory.
    /// </summary>
    /// <exception cref="DataDirectoryException">The directory holds segments.</exception>
    internal static void Begin(IFileSystem files, string directory, ClusterId cluster)
    {
        if (ListSegments(files, directory) is [long first, ..])
        {
            throw new DataDirectoryException(
                SegmentPath(directory, first),
                offsetBytes: -1,
                "this directory holds a segment, but no log was started here. Move the segment away"
            );
        }

        HardStateFile.Create(files, directory, cluster);
        DurableLogEndFile.Create(files, directory, cluster);
    }

    /// <summary>
    /// Makes sure that the <c>hardstate</c> and <c>durable</c> files exist, and initializes the log if necessary.
    /// </summary>
    /// <exception cref="DataDirectoryException">A file is missing, and a crash cannot explain the loss.</exception>
    internal static void InitializeIfEmpty(IFileSystem files, string directory, ClusterId cluster)
    {
        if (!files.DirectoryExists(directory))
        {
            files.CreateDirectory(directory);
        }

        if (IsInitialized(files, directory))
        {
            return;
        }

        // The files are created in this order, each synced before the next: "hardstate", "durable", then the segments.
        string hardState = DurableFiles.Combine(directory, HardStateFile.Name);
        string durable = DurableFiles.Combine(directory, DurableLogEndFile.Name);
        bool hasSegments = ListSegments(files, directory).Count > 0;
        if (!files.FileExists(hardState) && (hasSegments || files.FileExists(durable)))
        {
            throw new DataDirectoryException(
                hardState,
                offsetBytes: -1,
                $"the file is missing, and with it this node's term and vote. {Advice}"
            );
        }

        if (hasSegments)
        {
            throw new DataDirectoryException(
                durable,
                offsetBytes: -1,
                $"the file is missing. Without it, lost entries look like entries that were never written. {Advice}"
            );
        }

        if (files.FileExists(hardState))
        {
            // Only "hardstate" exists. A crash during initialization explains that, unless the file holds a term or a
            // vote.
            using HardStateFile existing = HardStateFile.Open(files, directory, cluster);
            if (existing.Value != default)
            {
                throw new DataDirectoryException(
                    durable,
                    offsetBytes: -1,
                    $"the log is missing, although the node has reached term {existing.Value.Term}. {Advice}"
                );
            }
        }

        Begin(files, directory, cluster);
    }
}
