using System.Text.Json;
using RaftStore.Contracts;
using RaftStore.Kvctl.Tests.Fakes;

namespace RaftStore.Kvctl.Tests.Doctor;

/// <summary>Three scripted members of a healthy cluster that n1 leads. A test changes what they report.</summary>
internal sealed class FakeCluster : IDisposable
{
    private readonly ScriptedServer[] _servers;

    public FakeCluster() =>
        _servers = [
            .. Enumerable.Range(1, 3).Select(number => new ScriptedServer(request => Respond(number, request.Target))),
        ];

    /// <summary>Changes the status of n2.</summary>
    public Func<NodeStatus, NodeStatus> Second { get; set; } = status => status;

    /// <summary>Changes the status of every member.</summary>
    public Func<NodeStatus, NodeStatus> Every { get; set; } = status => status;

    /// <summary>Changes an entry of the member list.</summary>
    public Func<ClusterMember, ClusterMember> Listed { get; set; } = member => member;

    /// <summary>Changes the response to <c>/v1/cluster</c>.</summary>
    public Func<ClusterStatus, ClusterStatus> Whole { get; set; } = cluster => cluster;

    /// <summary>The response to <c>/v1/backups</c>, by the member's number.</summary>
    public Func<int, Reply> Backups { get; set; } = _ => BackupsOf(TimeSpan.FromMinutes(10));

    /// <summary>A prefix that has a quota, and so appears in the metrics.</summary>
    public string QuotaPrefix { get; set; } = "tenant/";

    /// <summary>More fields for every status, each with a leading comma.</summary>
    public string UnknownFields { get; set; } = "";

    public Uri[] Endpoints => [.. _servers.Select(server => server.Endpoint)];

    public IEnumerable<ScriptedRequest> Requests => _servers.SelectMany(server => server.Requests);

    /// <summary>Hourly backups, the last of which has this age.</summary>
    public static Reply BackupsOf(TimeSpan age, string more = "", string target = "s3://bucket/prod") =>
        Reply.Json(
            200,
            $$"""{"target":"{{target}}","intervalMs":3600000,"lastSuccess":"{{DateTime.UtcNow - age:O}}","backups":[]{{more}} }"""
        );

    public void Stop(int number) => _servers[number - 1].Dispose();

    /// <summary>Runs kvctl with the first member as its only endpoint.</summary>
    public Task<Shell.Ran> RunAsync(params string[] args) => Shell.RunAsync(_servers[0], args);

    public void Dispose() => Array.ForEach(_servers, server => server.Dispose());

    private Reply Respond(int number, string target) =>
        target.Split('?')[0] switch
        {
            "/v1/status" => Reply.Json(
                200,
                JsonSerializer.Serialize(StatusOf(number), ApiJson.Default.NodeStatus)[..^1] + UnknownFields + "}"
            ),
            "/v1/cluster" => Reply.Json(200, JsonSerializer.Serialize(Whole(Members()), ApiJson.Default.ClusterStatus)),
            "/v1/backups" => Backups(number),
            "/metrics" => Reply.Json(
                200,
                $"raftstore_raft_term 4\nraftstore_prefix_quota_used_bytes{{prefix=\"{QuotaPrefix}\"}} 89\n"
            ),
            _ => Reply.Problem(403, "forbidden", outcome: null),
        };

    private ClusterStatus Members() =>
        new("000000000000000c", "n1", Term: 4, CommitIndex: 50_000)
        {
            Members =
            [
                .. _servers.Select(
                    (server, i) =>
                        Listed(
                            new(
                                $"{i + 1}",
                                $"n{i + 1}",
                                "voter",
                                "127.0.0.1:1",
                                server.Endpoint.ToString(),
                                Healthy: true
                            )
                        )
                ),
            ],
        };

    private NodeStatus StatusOf(int number)
    {
        NodeStatus status = Every(
            new(
                $"{number}",
                $"n{number}",
                "000000000000000c",
                "running",
                number == 1 ? "leader" : "follower",
                Term: 4,
                "n1"
            )
            {
                CommitIndex = 50_000,
                AppliedIndex = 50_000,
                Revision = 7,
                Version = "1.0.0",
                RulesVersion = 4,
                MaxRulesVersion = 4,
                Memory = new(100 << 20, 1 << 30),
                StateHash = new(50_000, "aa"),
                Time = DateTime.UtcNow,
                Timeouts = new(100, 1000),
            }
        );
        return number == 2 ? Second(status) : status;
    }
}
