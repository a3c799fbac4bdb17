using RaftStore.Backup;
using RaftStore.Client;
using RaftStore.Kvctl.Sessions;
using RaftStore.Kvctl.Terminal;
using RaftStore.Node.Recovery;
using RaftStore.Storage.Files;

namespace RaftStore.Kvctl.Snapshots;

/// <summary><c>kvctl snapshot save</c>: downloads a snapshot to a file or a pipe, and verifies it.</summary>
internal static class SnapshotSaveCommand
{
    public static async Task<int> RunAsync(Session session, string file, CancellationToken cancellationToken)
    {
        await using OutputPipe? pipe = await session.OpenPipeAsync(file, cancellationToken);
        try
        {
            if (pipe is null)
            {
                await SaveAsync(session, file, cancellationToken);
            }
            else
            {
                await StreamAsync(session, file, pipe, cancellationToken);
            }

            return ExitCode.Ok;
        }
        catch (DataDirectoryException damaged)
        {
            string consequence = pipe is null ? "was discarded" : $"what was written to {pipe.Name} cannot be restored";
            session.Note(
                $"the snapshot arrived damaged, and {consequence}: offset {damaged.OffsetBytes}: {damaged.Finding}"
            );
            return ExitCode.CheckFailed;
        }
        catch (Exception failure) when (failure is StorageIoException or IOException)
        {
            session.Note($"the snapshot could not be saved: {failure.Message}");
            return ExitCode.Unavailable;
        }
    }

    /// <summary>
    /// Passes the snapshot on as it arrives. That needs no disk and little memory, so it also works in a node's own
    /// container.
    /// </summary>
    private static async Task StreamAsync(
        Session session,
        string file,
        OutputPipe pipe,
        CancellationToken cancellationToken
    )
    {
        await using CheckedSnapshotStream target = new(pipe, pipe.Name);
        SnapshotResult received = await session.Client.Maintenance.SnapshotAsync(
            target,
            session.Consistency,
            new DownloadProgress(session, written: null),
            cancellationToken
        );
        await target.CompleteAsync(cancellationToken);
        session.Print(
            new(file, received.Revision, received.LengthBytes),
            SnapshotJson.Default.StreamedSnapshotOutput,
            $"saved revision {received.Revision} to {pipe.Name}: {received.LengthBytes} bytes, checksum verified\n"
        );
    }

    /// <summary>Downloads to a temporary file, verifies and syncs it, then renames it.</summary>
    private static async Task SaveAsync(Session session, string file, CancellationToken cancellationToken)
    {
        string path = ResolveTarget(file);

        // The temporary file needs a unique name, because another backup to the same file may be running.
        string temporary = $"{path}.{Path.GetRandomFileName()}.tmp";
        IFileSystem files = LocalDisk.Open();

        // The file is open twice: the stream below writes it, and this handle syncs it.
        using IFile written = Create(files, file, temporary);
        try
        {
            await using FileStream target = new(
                temporary,
                FileMode.Open,
                FileAccess.Write,
                FileShare.ReadWrite | FileShare.Delete
            );
            SnapshotResult received = await session.Client.Maintenance.SnapshotAsync(
                target,
                session.Consistency,
                new DownloadProgress(session, written),
                cancellationToken
            );
            await target.FlushAsync(cancellationToken);
            BackupFile backup = BackupFile.Check(files, temporary);
            if (backup.Facts.Revision != received.Revision)
            {
                throw new DataDirectoryException(
                    temporary,
                    offsetBytes: -1,
                    $"it holds revision {backup.Facts.Revision}, but the node announced {received.Revision}"
                );
            }

            written.DataSync();
            files.Rename(temporary, path);
            files.SyncDirectory(Path.GetDirectoryName(path)!);
            string size = $"{TextFormat.Count(backup.Facts.Keys, "key")}, {backup.Metadata.LengthBytes} bytes";
            session.Print(
                session.IsJson
                    ? SnapshotFiles.ToJson(file, backup)
                    : $"saved revision {received.Revision} to {file}: {size}, verified\n"
            );
        }
        finally
        {
            File.Delete(temporary);
        }
    }

    /// <summary>
    /// The file to replace. A symbolic link is resolved to its target, so that the link itself is preserved.
    /// </summary>
    private static string ResolveTarget(string file)
    {
        if (Directory.Exists(file))
        {
            throw new UsageException($"'{file}' is a directory; name the file to write");
        }

        if (FileSystems.IsSpecialFile(file))
        {
            throw new UsageException(
                $"'{file}' is a device or a socket; name a file, a pipe, or - for standard output"
            );
        }

        try
        {
            return FileSystems.FollowLinks(file);
        }
        catch (StorageIoException failure)
        {
            throw new UsageException($"'{file}' cannot be written: {FileErrors.Of(file, failure)}");
        }
    }

    /// <summary>Creates a file that only its owner may read, because a snapshot holds the whole store.</summary>
    private static IFile Create(IFileSystem files, string file, string temporary)
    {
        try
        {
            return files.Open(temporary, FileOpenMode.CreateNew);
        }
        catch (StorageIoException failure)
        {
            throw new UsageException($"'{file}' cannot be written: {FileErrors.Of(file, failure)}");
        }
    }

    /// <summary>
    /// Prints progress, and syncs the file as it grows. Syncing the whole file at the end would stall any node that
    /// uses the same disk.
    /// </summary>
    private sealed class DownloadProgress(Session session, IFile? written) : IProgress<long>
    {
        private const int MaxUnsyncedBytes = 2 << 20;

        private readonly ProgressTimer _progress = new();
        private long _syncedBytes;

        public void Report(long value)
        {
            if (value - _syncedBytes >= MaxUnsyncedBytes)
            {
                written?.DataSync();
                _syncedBytes = value;
            }

            if (!session.IsJson && _progress.TryPass())
            {
                session.Note($"received {value >> 20} MiB so far");
            }
        }
    }
}
