using RaftStore.Cluster.Settings;
using RaftStore.Kv;
using RaftStore.Kv.Commands;
using RaftStore.Node;
using RaftStore.Raft;
using RaftStore.Storage.Files;

namespace RaftStore.Daemon;

/// <summary>Why a node exited: an exit code, and a final output line that tells the operator what to do.</summary>
internal readonly record struct NodeFailure(int ExitCode, string Line)
{
    /// <summary>A setting cannot be used, or a port is taken.</summary>
    public const int Settings = 2;

    /// <summary>The data directory cannot be used.</summary>
    public const int DataDirectory = 3;

    /// <summary>
    /// A write or a sync to disk failed, or the data directory cannot be written. systemd starts the node again.
    /// </summary>
    public const int LogWrite = 4;

    /// <summary>A safety invariant was violated, a log entry could not be applied, or memory ran out.</summary>
    public const int Invariant = 5;

    /// <summary>Chooses the exit code and the message for an exception.</summary>
    public static NodeFailure From(Exception exception) =>
        exception switch
        {
            StorageIoException { IsDiskFull: true } io => new NodeFailure(
                LogWrite,
                $"{io.Message}. No acknowledged write is lost. Free space on that disk, then start the node again. "
                    + "A copy-on-write file system, such as btrfs or ZFS, must never fill up."
            ),
            StorageIoException io => new NodeFailure(
                LogWrite,
                $"{io.Message}. No acknowledged write is lost. Check the disk (dmesg, smartctl), then start the node "
                    + $"again: it recovers, or says what is damaged."
            ),
            DataDirectoryException { IsInaccessible: true } directory => new NodeFailure(LogWrite, directory.Message),
            DataDirectoryException directory => new NodeFailure(DataDirectory, directory.Message),
            RaftInvariantException broken => new NodeFailure(
                Invariant,
                $"A safety rule is broken: {broken.Message}. The node stopped before it could do harm. Copy its data "
                    + $"directory before you start it again, and please report this with the log."
            ),
            ApplyException { InnerException: OutOfMemoryException cause } failed => new NodeFailure(
                Invariant,
                $"{failed.Message}: {From(cause).Line}"
            ),
            ApplyException { InnerException: UnknownCommandException { IsRulesUpgrade: true } cause } =>
                new NodeFailure(
                    DataDirectory,
                    $"This build is too old: {cause.Message}. A finalized upgrade cannot be rolled back. No data is lost: start the newer version again."
                ),
            ApplyException { InnerException: UnknownCommandException { IsTooOld: true } cause } => new NodeFailure(
                DataDirectory,
                cause.Message
            ),
            ApplyException failed => new NodeFailure(Invariant, Describe(failed)),
            KvInvariantException broken => new NodeFailure(
                Invariant,
                $"The state in memory is corrupt: {broken.Message}. The node stopped before it could spread. Start it "
                    + $"again: it rebuilds its state from its snapshot and log. If this happens again, check the "
                    + $"machine's memory, and please report it with the log."
            ),
            OutOfMemoryException => new NodeFailure(
                Invariant,
                "Out of memory. No acknowledged write is lost. The whole store is held in memory: give the process "
                    + "more and start it again. On the other nodes, delete keys and compact, or lower the quota "
                    + "(kvctl settings), before they run out too."
            ),
            SettingsException or IOException or ArgumentException or FormatException => new NodeFailure(
                Settings,
                exception.Message
            ),
            _ => new NodeFailure(
                Invariant,
                $"Unexpected failure ({exception.GetType().Name}): {exception.Message.TrimEnd('.')}. The node stopped "
                    + "because its state can no longer be trusted. Please report this with the log."
            ),
        };

    private static string Describe(ApplyException failed)
    {
        Exception cause = failed.InnerException!;
        string advice = cause switch
        {
            UnknownCommandException => $"{cause.Message}. If a newer version wrote it, start that version.",
            KvInvariantException => From(cause).Line,
            _ => $"{cause.GetType().Name}: {cause.Message.TrimEnd('.')}. This is a bug; please report it with the log.",
        };
        return $"{failed.Message}: {advice} If the other members work, replace this one. If all stop at this entry, give it up: stop them, run "
            + $"'raftstore recover --data DIR --before-entry {failed.Entry.Index} --dry-run'. See 'An entry cannot be applied' in docs/troubleshooting.md.";
    }
}
