using RaftStore.Backup.EtcdFiles;
using RaftStore.Contracts;
using RaftStore.Kv.Reads;
using RaftStore.Kv.Store;
using RaftStore.Kv.Tables;
using RaftStore.Kvctl.Sessions;
using RaftStore.Kvctl.Terminal;
using RaftStore.Node.Bootstrap;
using RaftStore.Node.Recovery;
using RaftStore.Raft;
using RaftStore.Raft.Membership;
using RaftStore.Storage;
using RaftStore.Storage.Encryption;
using RaftStore.Storage.Files;
using RaftStore.Storage.Snapshots;

namespace RaftStore.Kvctl.Snapshots;

/// <summary>The options of <c>snapshot restore</c>.</summary>
/// <param name="Data">The data directory.</param>
/// <param name="Name">The name of the new cluster's only member.</param>
/// <param name="Peer">The member's peer address.</param>
/// <param name="Bump">How much to add to the restored store's revision; null for the default.</param>
/// <param name="KeyFile">Encrypts the data directory, and decrypts a snapshot that comes from one.</param>
internal sealed record RestoreTarget(string Data, string Name, string Peer, long? Bump, DataKeyFile KeyFile);

/// <summary><c>snapshot inspect</c> and <c>snapshot restore</c>: work on snapshot files, without any node.</summary>
/// <remarks>
/// A file is one of three kinds: a RaftStore snapshot, a snapshot that etcd wrote, or a file in etcd's format that
/// RaftStore wrote. Only the last kind has an <c>Origin</c>, which describes the cluster that it came from.
/// </remarks>
internal static class SnapshotFiles
{
    private const string NoProtection =
        "authentication is off, and a snapshot holds no TLS settings, so the new cluster is open to everybody. If etcd "
        + "required client certificates, start each node with --tls-cert, --tls-key, --tls-client-ca and --tls-client-auth required";

    /// <param name="skipsHash">True to accept a file of etcd without a matching SHA-256.</param>
    public static Task<int> InspectAsync(
        Session session,
        string file,
        bool skipsHash,
        DataKeyFile keyFile,
        CancellationToken cancellationToken
    ) =>
        WithFileAsync(
            session,
            file,
            () => keyFile.CreateTemporary(destination: null),
            (files, path, progress) =>
            {
                EtcdSnapshot? etcd = EtcdSnapshot.Recognizes(files, path)
                    ? EtcdSnapshot.Read(files, path, checksOnly: true, skipsHash, progress)
                    : null;

                // etcd itself wrote this file.
                if (etcd is { Origin: null })
                {
                    session.Warn(etcd.Warnings);
                    session.Print(session.IsJson ? ToJson(file, etcd) : Text(etcd, skipsHash));
                    return ExitCode.Ok;
                }

                BackupFile backup = etcd?.Origin
                    ?? Read(files, path, keyFile, reader => BackupFile.Check(reader, path, progress));
                IEnumerable<string> losses = etcd is not null ? EtcdAuthBuckets.FindLosses(etcd.Auth) : [];
                session.Warn(losses.Select(loss => $"if you restore etcd from this file: {loss}"));
                session.Print(session.IsJson ? ToJson(file, backup) : Text(backup) + Verdict(skipsHash));
                return ExitCode.Ok;
            },
            cancellationToken
        );

    /// <inheritdoc cref="InspectAsync"/>
    public static Task<int> RestoreAsync(
        Session session,
        string file,
        bool skipsHash,
        RestoreTarget target,
        CancellationToken cancellationToken
    )
    {
        Check(target);
        return WithFileAsync(
            session,
            file,
            () => target.KeyFile.CreateTemporary(target.Data),
            (files, path, progress) =>
            {
                EtcdSnapshot? etcd = EtcdSnapshot.Recognizes(files, path)
                    ? EtcdSnapshot.Read(files, path, checksOnly: false, skipsHash, progress)
                    : null;

                // A file in etcd's format is loaded by now. A RaftStore snapshot is read twice: to check it, and to
                // load it. The backup is null if etcd wrote the file, so there is no cluster id or last entry to
                // continue from.
                BackupFile? backup = etcd is null
                    ? Read(files, path, target.KeyFile, reader => BackupFile.Check(reader, path, progress))
                    : etcd.Origin;
                using KvStore store = etcd?.Store
                    ?? Read(files, path, target.KeyFile, reader => BackupFile.Load(reader, path, progress));
                session.Warn(
                    etcd is { Origin: null, Auth.IsEnabled: false }
                        ? [.. etcd.Warnings, NoProtection]
                        : etcd?.Warnings ?? []
                );
                return CreateCluster(
                    session,
                    target,
                    backup?.Cluster ?? ClusterId.None,
                    backup?.Metadata.Configuration.Members ?? [],
                    backup?.Metadata.LastIncluded ?? new EntryId(Index: 1, Term: 1),
                    store.Current.Revision,
                    store
                );
            },
            cancellationToken
        );
    }

    /// <summary>Writes the data directory of a new cluster, and prints how to start it.</summary>
    /// <param name="from">The id of the source cluster; <see cref="ClusterId.None"/> for etcd.</param>
    /// <param name="members">The source cluster's members; empty for etcd.</param>
    /// <param name="last">The source cluster's last known entry.</param>
    /// <param name="lastRevision">
    /// The source cluster's last known revision. The source cluster may have reached a higher revision than the
    /// restored store.
    /// </param>
    /// <param name="store">The restored state. The caller must not use the store after this call.</param>
    public static int CreateCluster(
        Session session,
        RestoreTarget target,
        ClusterId from,
        IEnumerable<Member> members,
        EntryId last,
        long lastRevision,
        KvStore store
    )
    {
        KvView restored = store.Current;
        long nowMs = TimeProvider.System.GetUtcNow().ToUnixTimeMilliseconds();
        RestoredCluster plan = RestoredCluster.Create(
            from,
            target.Name,
            target.Peer,
            (last.Index, lastRevision),
            nowMs,
            target.Bump
        ) ?? throw new UsageException($"{RevisionBump.TooHigh} Give a smaller --bump-revision");
        if (from != ClusterId.None)
        {
            plan = plan with { Lineage = Lineage.None.Descend(from, members.Select(member => member.PeerAddress)) };
        }

        try
        {
            plan.Write(LocalDisk.Open(), target.Data, store, last.Term, keys: target.KeyFile.Keys);
        }
        catch (DataDirectoryException refusal)
        {
            throw new UsageException($"--data {refusal.Message}");
        }
        catch (StorageIoException failure)
        {
            session.Note(failure.Message);
            return ExitCode.Unavailable;
        }

        session.Print(session.IsJson ? ToJson(plan, target, from, restored) : Restored(plan, target, from, restored));
        return ExitCode.Ok;
    }

    /// <summary>Describes a snapshot as one line of JSON.</summary>
    public static string ToJson(string file, BackupFile backup) =>
        Json.Line(
            new(
                file,
                backup.Cluster.ToString(),
                backup.Metadata.LastIncluded.Index,
                backup.Metadata.LastIncluded.Term,
                backup.Facts.Revision,
                backup.Facts.CompactedRevision,
                backup.Facts.Keys,
                backup.Facts.Versions,
                Bytes: backup.Facts.StoredBytes,
                FileBytes: backup.Metadata.LengthBytes,
                backup.Facts.StateHash,
                backup.Metadata.Configuration.Members.Select(member => new MemberInfo(
                    member.Id.ToString(),
                    member.Name,
                    backup.Metadata.Configuration.IsLearner(member.Id) ? "learner" : "voter",
                    member.PeerAddress
                ))
            ),
            SnapshotJson.Default.SnapshotOutput
        );

    private static T Read<T>(IFileSystem files, string path, DataKeyFile keyFile, Func<SnapshotFileReader, T> read)
    {
        using SnapshotFileReader reader = SnapshotFileReader.OpenBackup(
            EncryptedFile.Open(files.Open(path, FileOpenMode.Read), path, keyFile.Keys),
            path
        );
        return read(reader);
    }

    /// <summary>
    /// Calls <c>run</c> with the path of a seekable, uncompressed file and with a progress callback, and turns errors
    /// into exit codes. A stream or a compressed file is first copied to a temporary file.
    /// </summary>
    /// <param name="createTemporary">Creates the file for a copy.</param>
    private static async Task<int> WithFileAsync(
        Session session,
        string file,
        Func<FileStream> createTemporary,
        Func<IFileSystem, string, Action<int>, int> run,
        CancellationToken cancellationToken
    )
    {
        await using FileStream? copy = await CopyIfStreamAsync(session, file, createTemporary, cancellationToken);
        string path = copy is null ? file : TemporaryFile.PathOf(copy);
        try
        {
            IFileSystem files = LocalDisk.Open();
            Action<int> progress = session.ReadProgress(
                read => $"checking and reading the snapshot: {read} MiB so far",
                cancellationToken
            );
            await using FileStream? unpacked = CompressedFile.Unpack(files, path, createTemporary, progress);
            return run(files, unpacked is null ? path : TemporaryFile.PathOf(unpacked), progress);
        }
        catch (DataDirectoryException damaged)
        {
            string name = StandardStreams.IsInput(file) ? "standard input" : file;
            string offset = damaged.OffsetBytes < 0 ? "" : $", offset {damaged.OffsetBytes}";
            session.Note($"{name}{(damaged.Path == path ? "" : " (unpacked)")}{offset}: {damaged.Finding}");
            return damaged.IsKeyMissing ? ExitCode.Usage : ExitCode.CheckFailed;
        }
        catch (StorageIoException failure)
            when (failure.Path == file && (failure.Operation == "open" || Directory.Exists(file)))
        {
            throw new UsageException($"'{file}' cannot be read: {FileErrors.Of(file, failure)}");
        }
        catch (Exception failure) when (failure is StorageIoException or IOException or UnauthorizedAccessException)
        {
            session.Note(failure.Message);
            return ExitCode.Unavailable;
        }
    }

    /// <summary>Copies standard input or a pipe to a temporary file; null for any other file.</summary>
    /// <exception cref="UsageException">The input is a terminal or a device, or cannot be copied.</exception>
    private static async Task<FileStream?> CopyIfStreamAsync(
        Session session,
        string file,
        Func<FileStream> createTemporary,
        CancellationToken cancellationToken
    )
    {
        bool isStandardInput = StandardStreams.IsInput(file);
        if (isStandardInput && session.Io.IsInputTerminal)
        {
            throw new UsageException(
                "standard input is a terminal; redirect it, or name a file. With kubectl exec or docker exec, use -i without -t"
            );
        }

        if (isStandardInput || Inode.At(file) is { IsPipe: true })
        {
            return await SeekableInput.OpenAsync(file, session.Io.Input, createTemporary, cancellationToken);
        }

        if (FileSystems.IsSpecialFile(file))
        {
            throw new UsageException($"'{file}' is a device or a socket; name a file, a pipe, or - for standard input");
        }

        return null;
    }

    /// <exception cref="UsageException">An option is not valid.</exception>
    public static void Check(RestoreTarget target)
    {
        if (!NodeName.IsValid(target.Name))
        {
            throw new UsageException($"--name '{target.Name}' is not a name: {NodeName.Rule}");
        }

        int colon = target.Peer.LastIndexOf(':');
        if (
            colon < 1
            || !Digits.TryParse(target.Peer.AsSpan(colon + 1), out ushort port)
            || port == 0
            || target.Peer.Contains('/')
        )
        {
            throw new UsageException($"--peer '{target.Peer}' is not HOST:PORT");
        }

        if (target.Bump < 0)
        {
            throw new UsageException($"--bump-revision must be 0 or more, not {target.Bump}");
        }
    }

    private static string Text(BackupFile backup)
    {
        var text = new StringBuilder(
            $"""
            cluster             {backup.Cluster}
            last entry          {backup.Metadata.LastIncluded.Index} of term {backup.Metadata.LastIncluded.Term}
            revision            {backup.Facts.Revision}
            compacted revision  {backup.Facts.CompactedRevision}
            keys                {backup.Facts.Keys}
            versions            {backup.Facts.Versions}
            bytes               {backup.Facts.StoredBytes} of keys and uncompressed values, {backup.Metadata.LengthBytes} of file
            state hash          {backup.Facts.StateHash}

            """
        );
        foreach (Member member in backup.Metadata.Configuration.Members)
        {
            text.Append(
                $"member              {member.Name} (id {member.Id}) at "
                    + $"{member.PeerAddress}{(backup.Metadata.Configuration.IsLearner(member.Id) ? ", learner" : "")}\n"
            );
        }

        return text.ToString();
    }

    private static string Verdict(bool skipsHash) =>
        skipsHash ? "the file's SHA-256 was not checked\n" : "every checksum matches\n";

    private static string Text(EtcdSnapshot etcd, bool skipsHash) =>
        $"""
            written by          etcd
            revision            {etcd.Facts.Revision}
            keys                {etcd.Facts.Keys}
            bytes               {etcd.Facts.StoredBytes} of keys and values, without history
            leases              {etcd.Leases}
            users               {etcd.Auth.Accounts.Count()}
            roles               {etcd.Auth.Roles.Count()}
            authentication      {(etcd.Auth.IsEnabled ? "on" : "off")}
            {Verdict(skipsHash)}
            """;

    private static string ToJson(string file, EtcdSnapshot etcd) =>
        Json.Line(
            new(
                file,
                Source: "etcd",
                etcd.Facts.Revision,
                etcd.Facts.Keys,
                Bytes: etcd.Facts.StoredBytes,
                etcd.Leases,
                Users: etcd.Auth.Accounts.Count(),
                Roles: etcd.Auth.Roles.Count(),
                AuthEnabled: etcd.Auth.IsEnabled,
                etcd.Warnings
            ),
            SnapshotJson.Default.EtcdSnapshotOutput
        );

    private static string DescribeSource(ClusterId from, KvView restored)
    {
        string keys = TextFormat.Count(restored.KeyCount, "key");
        AuthView auth = restored.Table<AuthView>();
        if (from != ClusterId.None)
        {
            return $"cluster {from}: {keys}";
        }

        string leases = TextFormat.Count(restored.Table<LeasesView>().All.Count(), "lease");
        string users = TextFormat.Count(auth.Accounts.Count(), "user");
        string roles = TextFormat.Count(auth.Roles.Count(), "role");
        return $"etcd: {keys}, {leases}, {users}, {roles}; authentication is {(auth.IsEnabled ? "on" : "off")}";
    }

    private static string Restored(RestoredCluster plan, RestoreTarget target, ClusterId from, KvView restored) =>
        $"""
            restored revision {restored.Revision} of {DescribeSource(from, restored)}
            new cluster {plan.Cluster}, its only member {plan.Name}; its revision continues from {plan.Revision}
            earlier revisions are compacted, except in retentions; the store takes {TextFormat.Size(
                restored.LiveBytes
            )} of its quota
            start it:  {plan.StartCommand(target.Data, target.KeyFile.Path)}

            """;

    private static string ToJson(RestoredCluster plan, RestoreTarget target, ClusterId from, KvView restored) =>
        Json.Line(
            new(
                plan.Cluster.ToString(),
                plan.Name,
                target.Data,
                plan.Revision,
                FromClusterId: from == ClusterId.None ? null : from.ToString(),
                FromRevision: restored.Revision,
                Keys: restored.KeyCount
            ),
            SnapshotJson.Default.RestoreOutput
        );
}
