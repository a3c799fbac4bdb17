using System.Globalization;
using System.Net;
using System.Net.Sockets;
using System.Text.Json;
using RaftStore.Cluster.Settings;
using RaftStore.Contracts;
using RaftStore.Storage;
using RaftStore.Storage.Files;

namespace RaftStore.Cluster.Bootstrap;

/// <summary>
/// Asks a running cluster to add this node (<c>--join</c> or DNS). Retries until a member accepts or permanently
/// rejects the request.
/// </summary>
/// <param name="instance">
/// The instance id of this node's data directory. The caller must already have written the instance id to disk.
/// </param>
/// <param name="urls">Returns the members' client addresses; called for every attempt.</param>
internal sealed class JoinClient(
    ServerSettings settings,
    ulong instance,
    Func<IReadOnlyList<string>> urls,
    BootstrapEnvironment environment,
    ILogger log
) : IDisposable
{
    /// <summary>Time between two attempts, in milliseconds.</summary>
    private const int PauseMs = 500;

    private const string NoResponse =
        "it closed the connection without an HTTP response; use the member's client URL, not its peer address";

    private readonly CancellationTokenSource _stop = new();
    private volatile string _detail = "asking the cluster to add this node";

    /// <summary>What this node is waiting for, in one sentence. Any thread may read this property.</summary>
    public string Detail => _detail;

    /// <summary>Repeats the join request until the cluster accepts or permanently refuses it.</summary>
    /// <returns>This node's identity in the cluster; null if <see cref="Dispose"/> was called first.</returns>
    /// <exception cref="DataDirectoryException">The cluster permanently rejects this node.</exception>
    public async Task<NodeIdentity?> RunAsync()
    {
        try
        {
            while (true)
            {
                foreach (string url in urls())
                {
                    if (await AskAsync(url) is { } identity)
                    {
                        return identity;
                    }
                }

                await Task.Delay(TimeSpan.FromMilliseconds(PauseMs), environment.Time, _stop.Token);
            }
        }
        catch (OperationCanceledException) when (_stop.IsCancellationRequested)
        {
            return null;
        }
    }

    /// <inheritdoc/>
    public void Dispose() => _stop.Cancel();

    /// <returns>This node's identity; null if the request should be retried.</returns>
    private async Task<NodeIdentity?> AskAsync(string url)
    {
        try
        {
            (HttpStatusCode status, string text) = await environment.Network.PostAsync(
                url.TrimEnd('/') + "/v1/cluster/members",
                Body(),
                // The member may wait for a whole request timeout before it responds.
                timeoutMs: 2 * settings.RequestTimeoutMs,
                _stop.Token
            );
            if (status is >= HttpStatusCode.OK and < HttpStatusCode.MultipleChoices)
            {
                return ReadIdentity(text);
            }

            // The other node's "not ready" error may say that it is waiting for this node. That text would be confusing
            // in this node's own status, so replace it.
            ProblemResponse? problem = ReadProblem(text);
            string reason =
                problem?.Type == ErrorTypes.NotReady
                    ? "it is not in a cluster yet, or has no leader"
                    : problem?.Detail ?? $"it responded with status {(int)status}";

            // Retry a "member unreachable" error, because this node's address may not be resolvable yet.
            bool isTemporary = problem?.Type == ErrorTypes.MemberUnreachable;
            if (
                !isTemporary
                && status is HttpStatusCode.Conflict or HttpStatusCode.BadRequest or HttpStatusCode.NotFound
            )
            {
                throw new DataDirectoryException(
                    settings.DataPath,
                    offsetBytes: -1,
                    $"the cluster refuses to add {settings.Name}: {reason.TrimEnd('.')} (says {url})"
                );
            }

            const string Remedy =
                " Give this node --join-token-file, or add a user without a password for its certificate: see docs/users-roles-and-tokens.md.";
            Note($"{url}: {reason}{(status == HttpStatusCode.Unauthorized ? Remedy : "")}");
        }
        catch (Exception exception)
            when (exception is HttpRequestException or SocketException or JsonException or FormatException
                || (exception is OperationCanceledException && !_stop.IsCancellationRequested)
            )
        {
            bool wasClosed = exception is HttpRequestException { InnerException: IOException };
            Note($"{url}: {(wasClosed ? NoResponse : exception.GetBaseException().Message)}");
        }

        return null;
    }

    private void Note(string error)
    {
        string detail = $"waiting to join the cluster ({error})";
        if (detail != _detail)
        {
            _detail = detail;
            BootstrapLog.Joining(log, detail);
        }
    }

    private byte[] Body()
    {
        bool hasPlacement = settings.Zone.Length > 0 || settings.LeaderPriority != 0;
        bool isSpare = settings.ReplacesVoters;
        AddMemberRequest member = new(
            settings.Name,
            settings.PeerAdvertise,
            settings.Advertise,
            Instance: instance.ToString("x16", CultureInfo.InvariantCulture),
            Rejoin: settings.Rejoins ? true : null,
            Zone: hasPlacement ? settings.Zone : null,
            LeaderPriority: hasPlacement ? settings.LeaderPriority : null,
            ReadReplica: settings.IsReadReplica ? true : null,
            Spare: isSpare ? true : null,
            BootstrapExpect: isSpare ? settings.BootstrapExpect : null
        );
        return JsonSerializer.SerializeToUtf8Bytes(member, ApiJson.Default.AddMemberRequest);
    }

    private NodeIdentity ReadIdentity(string text)
    {
        MemberChangeResponse added = JsonSerializer.Deserialize(text, ApiJson.Default.MemberChangeResponse)
            ?? throw new FormatException("its body is null");
        if (added.Warning is { } warning)
        {
            BootstrapLog.JoinWarning(log, warning);
        }

        Configuration configuration = ConfigurationCodec.TryDecode(added.Configuration ?? [])
            ?? throw new FormatException("its configuration comes from a newer version");
        NodeId id = new(uint.Parse(added.Id ?? "", NumberStyles.None, CultureInfo.InvariantCulture));
        ClusterId cluster = new(
            ulong.Parse(added.ClusterId ?? "", NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture)
        );
        return configuration.Find(id) is { } self && self.Instance == instance && !configuration.IsJoint
            ? new NodeIdentity(cluster, id, settings.Name, BootstrapPhase.Formed, configuration) { Instance = instance }
            : throw new FormatException("its members do not include this node as requested, or are being changed");
    }

    /// <summary>Parses an error response; null if it is not JSON.</summary>
    private static ProblemResponse? ReadProblem(string text)
    {
        try
        {
            return JsonSerializer.Deserialize(text, ApiJson.Default.ProblemResponse);
        }
        catch (JsonException)
        {
            return null;
        }
    }
}
