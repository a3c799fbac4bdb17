using System.Formats.Tar;
using System.IO.Compression;
using System.Text.Json.Serialization.Metadata;
using RaftStore.Contracts;
using RaftStore.Kvctl.Sessions;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.Doctor;

/// <summary><c>kvctl debug bundle</c>: saves a cluster's diagnostics in one archive, for a bug report.</summary>
/// <remarks>The bundle must not contain keys, values or secrets. The bundle is built only from a fixed list of safe endpoints, never from logs, flags, the
/// environment or accounts. Status responses are parsed and serialized again, which drops any field that a newer server adds.</remarks>
internal static class DebugCommand
{
    private const UnixFileMode OwnerOnly = UnixFileMode.UserRead | UnixFileMode.UserWrite;

    public static Command Create()
    {
        var file = new OptionalArgument("FILE",
            "The archive to create, or - for standard output. Default: raftstore-debug-TIME.tar.gz. An existing file is never overwritten.");
        var bundle = new Command("bundle", "Saves an archive for a bug report. It has the findings of doctor, and each member's status, settings and metrics. "
            + "The archive holds no keys, values, accounts or secrets. It does hold the members' names and addresses. It needs no quorum.") { file };
        bundle.SetAction(isWrite: false, (session, cancellationToken) => RunAsync(
            session, file.GetValue(session) ?? $"raftstore-debug-{DateTime.UtcNow:yyyyMMdd-HHmmss}.tar.gz", cancellationToken));
        return new Command("debug", "Collects diagnostics for a bug report.") { bundle };
    }

    private static async Task<int> RunAsync(Session session, string path, CancellationToken cancellationToken)
    {
        await using OutputPipe? pipe = await session.OpenPipeAsync(path, cancellationToken);
        if (pipe is null && Path.Exists(path))
        {
            throw new UsageException($"'{path}' exists already; name a new file");
        }

        ClusterView view = await ClusterView.TakeAsync(session, cancellationToken);
        if (!view.HasReachableNode)
        {
            session.Note("debug bundle: " + view.DescribeUnreachable(session));
            return ExitCode.Unavailable;
        }

        view = new ClusterView(view.ClusterId, view.Cluster, [.. view.Rows.Select(Redact)], view.ForeignNodes);
        DoctorReport diagnosis = new(view);
        using NodeDiagnosticsClient reader = new(session);
        DebugBundleFile[][] ofNodes = await Task.WhenAll(
            view.Rows.Where(row => row.Status is not null).Select((node, index) => ReadNodeAsync(reader, node, index + 1, cancellationToken)));
        DebugBundleFile[] parts =
        [
            DebugBundleFile.Text("doctor.txt", diagnosis.ToText(int.MaxValue)),
            DebugBundleFile.Text("doctor.json", diagnosis.ToJson()),
            DebugBundleFile.Of("cluster.json", new(view.Cluster, Status: 0), ApiJson.Default.ClusterStatus),
            .. ofNodes.SelectMany(node => node),
        ];
        string[] missing = [.. view.Rows.Where(row => row.Status is null).Select(row => $"{row.Name ?? row.Address}: no response"),
            .. parts.Where(part => part.Reply.Body is null).Select(part => $"{part.Name}: {part.Reply.Failure}")];
        string? version = typeof(DebugCommand).Assembly.GetName().Version?.ToString(fieldCount: 3);
        string manifest = Json.Line(new(DateTime.UtcNow, version, missing), DoctorJson.Default.ManifestOutput);
        byte[] archive = Pack(parts.Prepend(DebugBundleFile.Text("manifest.json", manifest)));
        if (pipe is null)
        {
            Save(path, archive);
        }
        else
        {
            await pipe.WriteAsync(archive, cancellationToken);
        }

        Array.ForEach(missing, part => session.Note($"missing in the bundle: {part}"));
        session.Print(new(path), DoctorJson.Default.DebugOutput,
            $"saved the diagnostics of {TextFormat.Count(ofNodes.Length, "member")} to {pipe?.Name ?? path}\n");
        return ExitCode.Ok;
    }

    /// <summary>Removes the error from a failing check of the backups, because it may contain credentials or a signed URL.</summary>
    private static MemberRow Redact(MemberRow row)
    {
        return row.Status is { Problems: { } problems } ? row with { Status = row.Status with { Problems = [.. problems.Select(WithoutBackupError)] } } : row;

        static HealthProblem WithoutBackupError(HealthProblem problem) =>
            problem.Check == "backups" && problem.Message.Split(':') is [var text, _, ..] ? problem with { Message = $"{text}: (redacted)." } : problem;
    }

    /// <summary>Removes the backups' location and last error, for the same reason.</summary>
    private static NodeHttpResponse<BackupStatus> Redact(NodeHttpResponse<BackupStatus> reply)
    {
        return reply.Body is { } backups ? reply with { Body = backups with { Target = Hide(backups.Target), LastError = Hide(backups.LastError) } } : reply;

        static string? Hide(string? text) => string.IsNullOrEmpty(text) ? text : "(redacted)";
    }

    /// <summary>Removes the quota metrics, because their labels contain key prefixes.</summary>
    private static NodeHttpResponse<byte[]> WithoutPrefixes(NodeHttpResponse<byte[]> metrics) => metrics.Body is null ? metrics : metrics with
    {
        Body = Encoding.UTF8.GetBytes(string.Join('\n',
            Encoding.UTF8.GetString(metrics.Body).Split('\n').Where(line => !line.StartsWith("raftstore_prefix_quota_")))),
    };

    /// <param name="number">A number that makes the node's folder name unique. During a replacement, two members have the same name.</param>
    private static async Task<DebugBundleFile[]> ReadNodeAsync(
        NodeDiagnosticsClient reader, MemberRow node, int number, CancellationToken cancellationToken)
    {
        string folder = $"members/{number}-{string.Concat((node.Name ?? "").Where(c => char.IsAsciiLetterOrDigit(c) || c is '-' or '_').Take(63))}";
        Uri endpoint = node.Endpoint!;
        NodeHttpResponse<BackupStatus> backups = await reader.GetAsync(endpoint, "/v1/backups", ApiJson.Default.BackupStatus, cancellationToken);
        return
        [
            DebugBundleFile.Of($"{folder}/status.json", new(node.Status, Status: 200), ApiJson.Default.NodeStatus),
            DebugBundleFile.Of($"{folder}/backups.json", Redact(backups), ApiJson.Default.BackupStatus),
            DebugBundleFile.Of($"{folder}/events.json", await reader.GetAsync(endpoint, "/v1/events", ApiJson.Default.ClusterEventList, cancellationToken),
                ApiJson.Default.ClusterEventList),
            new($"{folder}/settings.json", await reader.GetAsync(endpoint, "/v1/cluster/settings?consistency=stale", cancellationToken)),
            new($"{folder}/metrics.txt", WithoutPrefixes(await reader.GetAsync(endpoint, "/metrics", cancellationToken))),
        ];
    }

    private static byte[] Pack(IEnumerable<DebugBundleFile> parts)
    {
        MemoryStream packed = new();
        using (TarWriter archive = new(new GZipStream(packed, CompressionLevel.Optimal)))
        {
            foreach (DebugBundleFile part in parts.Where(part => part.Reply.Body is not null))
            {
                archive.WriteEntry(new PaxTarEntry(TarEntryType.RegularFile, $"raftstore-debug/{part.Name}")
                {
                    DataStream = new MemoryStream(part.Reply.Body!),
                    Mode = OwnerOnly,
                });
            }
        }

        return packed.ToArray();
    }

    private static void Save(string path, byte[] archive)
    {
        bool isCreated = false;
        try
        {
            using FileStream file = new(path, FileMode.CreateNew, FileAccess.Write);
            isCreated = true;
            file.Write(archive);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or ArgumentException)
        {
            string reason = FileErrors.Of(path, e);
            if (isCreated)
            {
                File.Delete(path);
            }

            throw new UsageException($"'{path}' cannot be written: {reason}");
        }
    }

    /// <summary>A file of the bundle, or the reason why it is missing.</summary>
    private sealed record DebugBundleFile(string Name, NodeHttpResponse<byte[]> Reply)
    {
        public static DebugBundleFile Text(string name, string text) => new(name, new(Encoding.UTF8.GetBytes(text), Status: 200));

        public static DebugBundleFile Of<T>(string name, NodeHttpResponse<T> reply, JsonTypeInfo<T> type)
            where T : class => reply.Body is { } body ? Text(name, Json.Line(body, type)) : new(name, new(Body: null, reply.Status));
    }
}
