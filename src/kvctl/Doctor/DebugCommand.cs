using System.Formats.Tar;
using System.IO.Compression;
using System.Net;
using System.Net.Sockets;
using RaftStore.Client;
using RaftStore.Cluster.Diagnostics;
using RaftStore.Contracts;
using RaftStore.Kvctl.Sessions;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.Doctor;

/// <summary><c>kvctl debug bundle</c>: saves a cluster's diagnostics in one archive, for a bug report.</summary>
/// <remarks>
/// The bundle must not contain keys, values or secrets. The bundle is built only from a fixed list of safe endpoints,
/// never from logs, flags, the environment or accounts. Status responses are parsed and serialized again, which drops
/// any field that a newer server adds.
/// </remarks>
internal static class DebugCommand
{
    private const UnixFileMode OwnerOnly = UnixFileMode.UserRead | UnixFileMode.UserWrite;

    /// <summary>The size limit of a response. The largest response, the metrics, is far below 1 MiB.</summary>
    private const int MaxResponseBytes = 16 << 20;

    public static Command Create()
    {
        var file = new OptionalArgument(
            "FILE",
            "The archive to create, or - for standard output. Default: raftstore-debug-TIME.tar.gz. An existing file is never overwritten."
        );
        var bundle = new Command(
            "bundle",
            "Saves an archive for a bug report. It has the findings of doctor, and each member's status, settings and metrics. "
                + "The archive holds no keys, values, accounts or secrets. It does hold the members' names and addresses. It needs no quorum."
        )
        {
            file,
        };
        bundle.SetAction(isWrite: false, (session, cancellationToken) =>
            RunAsync(
                session,
                file.GetValue(session) ?? $"raftstore-debug-{DateTime.UtcNow:yyyyMMdd-HHmmss}.tar.gz",
                cancellationToken
            )
        );
        return new Command("debug", "Collects diagnostics for a bug report.") { bundle };
    }

    private static async Task<int> RunAsync(Session session, string path, CancellationToken cancellationToken)
    {
        await using OutputPipe? pipe = await session.OpenPipeAsync(path, cancellationToken);
        if (pipe is null && Path.Exists(path))
        {
            throw new UsageException($"'{path}' exists already; name a new file");
        }

        ClusterSurvey view = await SessionSurveyor.TakeAsync(session, cancellationToken);
        if (!view.HasReachableNode)
        {
            return SessionSurveyor.ReportUnreachable(session, view, "debug bundle");
        }

        view = view with { Rows = [.. view.Rows.Select(Redact)] };
        DoctorReport diagnosis = new(view);
        using HttpClient http = new(DirectHandler.Create(session.Tls))
        {
            Timeout = session.Timeout,
            MaxResponseContentBufferSize = MaxResponseBytes,
        };
        http.DefaultRequestHeaders.Authorization = session.Authorization;
        BundleFile[][] filesByNode = await Task.WhenAll(
            view.Rows.Where(row => row.Status is not null)
                .Select((node, index) => ReadNodeAsync(http, node, index + 1, cancellationToken))
        );
        BundleFile[] parts =
        [
            new("doctor.txt", diagnosis.ToText(int.MaxValue)),
            new("doctor.json", diagnosis.ToJson()),
            new("cluster.json", view.Cluster is null ? null : Json.Line(view.Cluster, ApiJson.Default.ClusterStatus)),
            .. filesByNode.SelectMany(node => node),
        ];
        string[] missing =
        [
            .. view.Rows.Where(row => row.Status is null).Select(row => $"{row.Name ?? row.Address}: no response"),
            .. parts.Where(part => part.Text is null).Select(part => $"{part.Name}: {part.Failure}"),
        ];
        string? version = typeof(DebugCommand).Assembly.GetName().Version?.ToString(fieldCount: 3);
        string manifest = Json.Line(new(DateTime.UtcNow, version, missing), DoctorJson.Default.ManifestOutput);
        byte[] archive = Pack(parts.Prepend(new("manifest.json", manifest)));
        if (pipe is null)
        {
            Save(path, archive);
        }
        else
        {
            await pipe.WriteAsync(archive, cancellationToken);
        }

        Array.ForEach(missing, part => session.Note($"missing in the bundle: {part}"));
        session.Print(
            new(path),
            DoctorJson.Default.DebugOutput,
            $"saved the diagnostics of {TextFormat.Count(filesByNode.Length, "member")} to {pipe?.Name ?? path}\n"
        );
        return ExitCode.Ok;
    }

    /// <summary>
    /// Removes the error from a failing check of the backups, because it may contain credentials or a signed URL.
    /// </summary>
    private static MemberRow Redact(MemberRow row)
    {
        return row.Status is { Problems: { } problems }
            ? row with
            {
                Status = row.Status with { Problems = [.. problems.Select(WithoutBackupError)] },
            }
            : row;

        static HealthProblem WithoutBackupError(HealthProblem problem) =>
            problem.Check == "backups" && problem.Message.Split(':') is [var text, _, ..]
                ? problem with
                {
                    Message = $"{text}: (redacted).",
                }
                : problem;
    }

    /// <summary>Removes the backups' location and last error, for the same reason.</summary>
    private static string RedactBackups(string json)
    {
        BackupStatus backups = JsonSerializer.Deserialize(json, ApiJson.Default.BackupStatus)
            ?? throw new JsonException();
        return Json.Line(
            backups with
            {
                Target = Hide(backups.Target),
                LastError = Hide(backups.LastError),
            },
            ApiJson.Default.BackupStatus
        );

        static string? Hide(string? text) => string.IsNullOrEmpty(text) ? text : "(redacted)";
    }

    private static string WithoutUnknownFields(string events) =>
        Json.Line(
            JsonSerializer.Deserialize(events, ApiJson.Default.ClusterEventList) ?? throw new JsonException(),
            ApiJson.Default.ClusterEventList
        );

    /// <summary>Removes the quota metrics, because their labels contain key prefixes.</summary>
    private static string WithoutPrefixes(string metrics) =>
        string.Join('\n', metrics.Split('\n').Where(line => !line.StartsWith("raftstore_prefix_quota_")));

    /// <param name="number">
    /// A number that makes the node's folder name unique. During a replacement, two members have the same name.
    /// </param>
    private static async Task<BundleFile[]> ReadNodeAsync(
        HttpClient http,
        MemberRow node,
        int number,
        CancellationToken cancellationToken
    )
    {
        const int MaxNameLength = 63;
        string folder =
            $"members/{number}-{string.Concat((node.Name ?? "").Where(c => char.IsAsciiLetterOrDigit(c) || c is '-' or '_').Take(MaxNameLength))}";
        return
        [
            new($"{folder}/status.json", Json.Line(node.Status!, ApiJson.Default.NodeStatus)),
            await GetAsync($"{folder}/backups.json", "/v1/backups", RedactBackups),
            await GetAsync($"{folder}/events.json", "/v1/events", WithoutUnknownFields),
            await GetAsync($"{folder}/settings.json", "/v1/cluster/settings?consistency=stale", settings => settings),
            await GetAsync($"{folder}/metrics.txt", "/metrics", WithoutPrefixes),
        ];

        async Task<BundleFile> GetAsync(string name, string target, Func<string, string> filter)
        {
            try
            {
                using HttpResponseMessage response = await http.GetAsync(
                    new Uri(node.Endpoint!, target),
                    cancellationToken
                );
                if (response.IsSuccessStatusCode)
                {
                    return new(
                        name,
                        filter(Encoding.UTF8.GetString(await response.Content.ReadAsByteArrayAsync(cancellationToken)))
                    );
                }

                bool isDenied = response.StatusCode is HttpStatusCode.Unauthorized or HttpStatusCode.Forbidden;
                return new(
                    name,
                    Text: null,
                    isDenied ? "permission denied" : $"HTTP status {(int)response.StatusCode}"
                );
            }
            catch (Exception e)
                when (e is HttpRequestException or SocketException or JsonException
                    || (e is OperationCanceledException && !cancellationToken.IsCancellationRequested)
                )
            {
                return new(name, Text: null);
            }
        }
    }

    private static byte[] Pack(IEnumerable<BundleFile> parts)
    {
        MemoryStream packed = new();
        using (TarWriter archive = new(new GZipStream(packed, CompressionLevel.Optimal)))
        {
            foreach (BundleFile part in parts.Where(part => part.Text is not null))
            {
                archive.WriteEntry(
                    new PaxTarEntry(TarEntryType.RegularFile, $"raftstore-debug/{part.Name}")
                    {
                        DataStream = new MemoryStream(Encoding.UTF8.GetBytes(part.Text!)),
                        Mode = OwnerOnly,
                    }
                );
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

    /// <param name="Text">Null if the file is missing.</param>
    /// <param name="Failure">Why the file is missing. It never quotes the node's response.</param>
    private sealed record BundleFile(string Name, string? Text, string Failure = "no valid response");
}
