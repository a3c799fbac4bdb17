using System.Text.Json.Nodes;
using RaftStore.Cluster.Hosting;
using RaftStore.Services.Status;
using RaftStore.Simulation.Http;
using RaftStore.Simulation.Machines;
using RaftStore.Simulation.Time;
using RaftStore.Simulation.Tracing;

namespace RaftStore.Simulation.Deployment;

/// <summary>
/// Sends requests and probes to every process, whether it starts, serves or is frozen. A node must acknowledge nothing
/// that its state forbids, nor anything that the scenario forbids. A probe must tell the truth.
/// </summary>
internal sealed class AvailabilityInvariants(DeployedCluster cluster)
{
    private const long MaxPauseUs = 60_000;

    /// <summary>The most requests that wait for one process. A frozen one finds them when it thaws.</summary>
    private const int MaxPending = 12;

    private const string Put = "PUT /v1/kv/key";
    private const string Read = "GET /v1/kv/key";

    private readonly RandomStream _random = new(cluster.World.Seed, "requests and probes");
    private readonly SimulatedServers _servers = new(cluster.World);
    private readonly Dictionary<SimulatedProcess, int> _pending = [];
    private string? _lease;

    /// <summary>Says why a process must acknowledge nothing now, from facts that it need not know; else null.</summary>
    public Func<SimulatedProcess, string?> Forbids { get; set; } = _ => null;

    /// <summary>True while every node must serve at once.</summary>
    public bool IsHealthy { get; set; }

    /// <summary>The clusters that have acknowledged something.</summary>
    public HashSet<ClusterId> Served { get; } = [];

    /// <summary>Sends requests until the run ends.</summary>
    public void Start()
    {
        cluster.World.Events.After(_random.Between(1, MaxPauseUs), Start);
        if (cluster.Nodes[_random.Below(cluster.Nodes.Count)].Process is not { } process)
        {
            return;
        }

        if (_pending.GetValueOrDefault(process) < MaxPending)
        {
            _pending[process] = _pending.GetValueOrDefault(process) + 1;
            process.Start(async () =>
            {
                await SendOneAsync(process);
                _pending[process]--;
            });
        }
    }

    /// <summary>Adds a user, but leaves authentication off. A node cannot know that until it has caught up.</summary>
    public void AddUser(SimulatedProcess process) =>
        process.Start(async () =>
        {
            (int status, string body) = await _servers.AskAsync(
                process.Services!,
                "PUT /v1/auth/users/ann",
                """{"password":"a long password"}"""
            );
            SimAssert.That(status < 300, $"a healthy cluster refuses a user: {body}");
        });

    private static bool IsAnswer(int status) => status is < 300 or 404;

    private static bool MayAcknowledge(LocalNode node) =>
        Availability.Decide(node.State, RequestKind.Linearizable).Verdict <= Verdict.Drain;

    private async Task SendOneAsync(SimulatedProcess process)
    {
        switch (_random.Below(6))
        {
            case 0:
                await AskAsync(process, Put, "value");
                break;
            case 1:
                await AskAsync(process, Read);
                break;
            case 2 when _lease is null:
                string? granted = await AskAsync(process, "POST /v1/leases", """{"ttl":"10m"}""");
                _lease ??= granted is null ? null : (string?)JsonNode.Parse(granted)!["id"];
                break;
            case 2:
                await AskAsync(process, $"POST /v1/leases/{_lease}/keepalive");
                break;
            case 3:
                await ProbeReadsAsync(process, _random.OneIn(2) ? "/readyz/linearizable_read" : "/health");
                break;
            default:
                await ProbeStaleReadsAsync(
                    process,
                    _random.OneIn(2) ? "/readyz/serializable_read" : "/health?serializable=true&exclude=NOSPACE"
                );
                break;
        }
    }

    /// <summary>Sends a write, a renewal or a linearizable read.</summary>
    /// <returns>The response; null unless it is an acknowledgement.</returns>
    private async Task<string?> AskAsync(SimulatedProcess process, string request, string content = "")
    {
        LocalNode node = process.Node;
        string? forbidden = Forbids(process);
        Task<bool> allowed = node.Changes.WaitUntilAsync(() => MayAcknowledge(node), process.Settings.RequestTimeoutMs);
        SimAssert.That(!IsHealthy || allowed.IsCompleted, $"{process.Machine.Name} is healthy, but holds {request}");
        cluster.World.Coverage.Hit("request held after the deadline", node.State.IsOverdue ? 1 : 0);
        cluster.World.Coverage.Hit("request sent to a node that must not serve", forbidden is null ? 0 : 1);

        (int status, string body) = await _servers.AskAsync(process.Services!, request, content);

        if (!IsAnswer(status))
        {
            SimAssert.That(!IsHealthy, $"{process.Machine.Name} is healthy, but refuses {request}: {body}");
            return null;
        }

        string ack = $"{process.Machine.Name} acknowledges {request}";
        SimAssert.That(forbidden is null || Forbids(process) is null, $"{ack}, although {forbidden}");
        SimAssert.That(
            (allowed.IsCompleted && await allowed) || MayAcknowledge(node),
            $"{ack}, although its state forbids that"
        );
        Served.Add(node.Cluster);
        return body;
    }

    /// <summary>A probe and a read that arrive together wait for the same confirmation, unless the process freezes.</summary>
    private async Task ProbeReadsAsync(SimulatedProcess process, string probe)
    {
        long resumedMs = process.Machine.ResumedMs;
        string? forbidden = Forbids(process);
        Task<(int Status, string Body)> probing = _servers.AskAsync(process.Services!, $"GET {probe}");
        bool isServed = await AskAsync(process, Read) is not null;
        bool passes = (await probing).Status == 200;
        string passing = $"{probe} passes on {process.Machine.Name}";
        SimAssert.That(!passes || forbidden is null || Forbids(process) is null, $"{passing}, although {forbidden}");
        SimAssert.That(
            !passes || isServed || process.Machine.ResumedMs != resumedMs,
            $"{passing}, which refuses a read"
        );
        SimAssert.That(passes || !IsHealthy, $"{probe} fails on {process.Machine.Name}, which is healthy");
    }

    private async Task ProbeStaleReadsAsync(SimulatedProcess process, string probe)
    {
        bool wasServing = process.Node.Check(RequestKind.StaleRead) is null;
        Task<(int Status, string Body)> reading = _servers.AskAsync(process.Services!, $"{Read}?consistency=stale");
        (int probed, _) = await _servers.AskAsync(process.Services!, $"GET {probe}");
        (int live, _) = await _servers.AskAsync(process.Services!, "GET /livez");
        (int status, string body) = await reading;
        SimAssert.That(live == 200, $"/livez fails on {process.Machine.Name}");

        // If the state changes between the two requests, both answers are true.
        bool hasChanged = wasServing != (process.Node.Check(RequestKind.StaleRead) is null);
        SimAssert.That(
            hasChanged || (probed == 200) == IsAnswer(status),
            $"{probe} is {probed} on {process.Machine.Name}, but a stale read is {status}: {body}"
        );
        cluster.World.Coverage.Hit("probe failed on a running node", probed != 200 && process.Machine.IsUp ? 1 : 0);
    }
}
