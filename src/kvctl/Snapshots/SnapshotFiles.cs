using System.Globalization;
using System.Text;
using System.Text.Json;
using RaftStore.Kvctl.Sessions;
using RaftStore.Kvctl.Terminal;
using RaftStore.Node.Bootstrap;
using RaftStore.Node.Recovery;
using RaftStore.Raft.Membership;
using RaftStore.Storage.Files;
using RaftStore.Storage.Snapshots;

namespace RaftStore.Kvctl.Snapshots;

/// <summary>What a restore makes.</summary>
/// <param name="Data">The data directory.</param>
/// <param name="Name">The only member.</param>
/// <param name="Peer">Where later members reach it.</param>
/// <param name="Bump">How far to raise the revision; null for the default.</param>
internal sealed record RestoreTarget(string Data, string Name, string Peer, long? Bump);

/// <summary><c>snapshot inspect</c> and <c>snapshot restore</c>: work on snapshot files, without any node.</summary>
internal static class SnapshotFiles
{
    public static int Inspect(Session session, string file) => WithFile(session, file, kept =>
    {
        if (EmbeddedSnapshot.IsWrapperDamaged(FileSystems.Default, file))
        {
            session.Note($"{file}: the part for etcd is damaged, so etcdctl cannot restore this file. kvctl snapshot restore still can");
            return ExitCode.CheckFailed;
        }

        session.Print(session.IsJson ? Json.Write(json => Write(json, file, kept)) + "\n" : Text(kept));
        return ExitCode.Ok;
    });

    public static int Restore(Session session, string file, RestoreTarget target)
    {
        Check(target);
        return WithFile(session, file, kept =>
        {
            long nowMs = TimeProvider.System.GetUtcNow().ToUnixTimeMilliseconds();
            NewCluster plan = NewCluster.Create(target.Name, target.Peer, (kept.Metadata.LastIncluded.Index, kept.Facts.Revision), nowMs, target.Bump)
                ?? throw new UsageException($"{HistoryFork.TooHigh} Give a smaller --bump-revision");
            IFileSystem files = FileSystems.Default;
            try
            {
                plan.Write(files, target.Data, BackupFile.Load(files, file), kept.Metadata.LastIncluded.Term);
                session.Print(session.IsJson ? Json.Write(json => WriteRestored(json, plan, target, kept)) + "\n" : Restored(plan, target, kept));
                return ExitCode.Ok;
            }
            catch (DataDirectoryException refusal) when (refusal.Path != file)
            {
                throw new UsageException($"--data {refusal.Message}");
            }
        });
    }

    /// <summary>Writes the JSON members that describe a snapshot.</summary>
    public static void Write(Utf8JsonWriter json, string file, BackupFile kept)
    {
        json.WriteString("file", file);
        json.WriteString("clusterId", kept.Cluster.ToString());
        json.WriteNumber("index", kept.Metadata.LastIncluded.Index);
        json.WriteNumber("term", kept.Metadata.LastIncluded.Term);
        json.WriteNumber("revision", kept.Facts.Revision);
        json.WriteNumber("compactedRevision", kept.Facts.CompactedRevision);
        json.WriteNumber("keys", kept.Facts.Keys);
        json.WriteNumber("versions", kept.Facts.Versions);
        json.WriteNumber("bytes", kept.Facts.StoredBytes);
        json.WriteNumber("fileBytes", kept.Metadata.LengthBytes);
        json.WriteString("stateHash", kept.Facts.StateHash);
        json.WriteStartArray("members");
        foreach (Member member in kept.Metadata.Configuration.Members)
        {
            json.WriteStartObject();
            json.WriteString("id", member.Id.ToString());
            json.WriteString("name", member.Name);
            json.WriteString("role", kept.Metadata.Configuration.IsLearner(member.Id) ? "learner" : "voter");
            json.WriteString("peer", member.PeerAddress);
            json.WriteEndObject();
        }

        json.WriteEndArray();
    }

    /// <summary>Checks a whole file, and passes what it holds to a function.</summary>
    private static int WithFile(Session session, string file, Func<BackupFile, int> run)
    {
        // Reading a pipe would wait for a writer.
        if (FileSystems.IsSpecialFile(file))
        {
            throw new UsageException($"'{file}' is a device or a pipe; name a file");
        }

        try
        {
            return run(BackupFile.Check(FileSystems.Default, file));
        }
        catch (DataDirectoryException damaged)
        {
            string place = damaged.OffsetBytes < 0 ? "" : string.Create(CultureInfo.InvariantCulture, $", offset {damaged.OffsetBytes}");
            session.Note($"{file}{place}: {damaged.Finding}");
            return ExitCode.CheckFailed;
        }
        catch (StorageIoException failure) when (failure.Path == file && (failure.Operation == "open" || Directory.Exists(file)))
        {
            throw new UsageException($"'{file}' cannot be read: {FileProblem.Of(file, failure)}");
        }
        catch (StorageIoException failure)
        {
            session.Note(failure.Message);
            return ExitCode.Unavailable;
        }
    }

    private static void Check(RestoreTarget target)
    {
        if (!NodeName.IsValid(target.Name))
        {
            throw new UsageException($"--name '{target.Name}' is not a name: {NodeName.Rule}");
        }

        int colon = target.Peer.LastIndexOf(':');
        if (colon < 1 || !ushort.TryParse(target.Peer.AsSpan(colon + 1), NumberStyles.None, CultureInfo.InvariantCulture, out ushort port) || port == 0
            || target.Peer.Contains('/', StringComparison.Ordinal))
        {
            throw new UsageException($"--peer '{target.Peer}' is not HOST:PORT");
        }

        if (target.Bump < 0)
        {
            throw new UsageException(string.Create(CultureInfo.InvariantCulture, $"--bump-revision must be 0 or more, not {target.Bump}"));
        }
    }

    private static string Text(BackupFile kept)
    {
        var text = new StringBuilder();
        text.Append(string.Create(CultureInfo.InvariantCulture, $"""
            cluster             {kept.Cluster}
            last entry          {kept.Metadata.LastIncluded.Index} of term {kept.Metadata.LastIncluded.Term}
            revision            {kept.Facts.Revision}
            compacted revision  {kept.Facts.CompactedRevision}
            keys                {kept.Facts.Keys}
            versions            {kept.Facts.Versions}
            bytes               {kept.Facts.StoredBytes} of keys and values, {kept.Metadata.LengthBytes} of file
            state hash          {kept.Facts.StateHash}

            """));
        foreach (Member member in kept.Metadata.Configuration.Members)
        {
            text.Append(string.Create(CultureInfo.InvariantCulture,
                $"member              {member.Name} (id {member.Id}) at "
                + $"{member.PeerAddress}{(kept.Metadata.Configuration.IsLearner(member.Id) ? ", learner" : "")}\n"));
        }

        return text.Append("every checksum matches\n").ToString();
    }

    private static string Restored(NewCluster plan, RestoreTarget target, BackupFile kept) => string.Create(CultureInfo.InvariantCulture, $"""
        restored revision {kept.Facts.Revision} of cluster {kept.Cluster}: {Words.Count(kept.Facts.Keys, "key")}
        new cluster {plan.Cluster}, its only member {plan.Name}; its revision continues from {plan.Revision}
        all earlier revisions are compacted
        start it:  {plan.StartCommand(target.Data)}

        """);

    private static void WriteRestored(Utf8JsonWriter json, NewCluster plan, RestoreTarget target, BackupFile kept)
    {
        json.WriteString("clusterId", plan.Cluster.ToString());
        json.WriteString("name", plan.Name);
        json.WriteString("data", target.Data);
        json.WriteNumber("revision", plan.Revision);
        json.WriteString("fromClusterId", kept.Cluster.ToString());
        json.WriteNumber("fromRevision", kept.Facts.Revision);
        json.WriteNumber("keys", kept.Facts.Keys);
    }
}
