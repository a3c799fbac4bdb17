using System.Security.Cryptography;
using System.Text.Json;
using RaftStore.Contracts;
using RaftStore.Server.Tests.Support;
using RaftStore.Services.Health;

namespace RaftStore.Server.Tests.Api;

/// <summary>The rows of <see cref="HealthService"/> that only <c>kvctl doctor</c> shows.</summary>
public sealed class AdviceTests
{
    private const string BackupsAreOff = "backups: Automatic backups are off.";

    /// <summary>Just below every threshold.</summary>
    private static readonly NodeStatus Calm = new(
        Role: "leader",
        HasMemory: true,
        Certificates: [],
        Memory: new(94 << 20, 100 << 20),
        SyncLatency: new(1, 25_000, 900_000),
        Connections: new(799, 1000, "max-memory")
    )
    {
        Queued = [new("account ci", "writes", 9)],
    };

    [Fact]
    public async Task Advice_OneThresholdIsPassed_IsGivenWithItsRemedy()
    {
        await using TestServer server = await TestServer.StartReadyAsync();
        (NodeStatus Status, string Advice)[] cases =
        [
            (Calm with { SyncLatency = new(1, 40_000, 40_000) }, "^sync: The node needs 40 ms .* on an SSD"),
            (
                Calm with
                {
                    Connections = new(800, 1000, "max-memory"),
                },
                "^limits: The node has 800 of 1000 .* raise its --max-memory"
            ),
            (
                Calm with
                {
                    Connections = new(1, 800, "open-files"),
                },
                "^limits: The node may open too few files.* to 65536"
            ),
            (
                Calm with
                {
                    Queued = [new("account ci", "writes", 10)],
                },
                "^limits: The node is overloaded: 10 requests of account ci .* fewer requests"
            ),
            (
                Calm with
                {
                    Memory = new(96 << 20, 100 << 20),
                },
                "^memory: The node uses 96 MiB .* Raise its --max-memory"
            ),
        ];

        Assert.Empty(AdviceOf(server, Calm));
        Assert.All(cases, one => Assert.Matches(one.Advice, Assert.Single(AdviceOf(server, one.Status))));
    }

    [Fact]
    public async Task Advice_DevelopmentNode_IsInTheStatusButInNoProbeOrMetric()
    {
        await using TestServer server = await TestServer.StartReadyAsync();

        NodeStatus status = JsonSerializer.Deserialize(
            await server.Client.GetStringAsync("/v1/status"),
            ApiJson.Default.NodeStatus
        )!;

        Assert.Contains(BackupsAreOff, status.Advice!.Select(advice => $"{advice.Check}: {advice.Message}"));
        Assert.Null(status.Problems);
        Assert.DoesNotMatch(@"\[[-!]\]", await server.Client.GetStringAsync("/readyz?verbose"));
        string[] checks =
        [
            .. (await server.Client.GetStringAsync("/metrics"))
                .Split('\n')
                .Where(line => line.StartsWith("raftstore_health_check_failing")),
        ];
        Assert.NotEmpty(checks);
        Assert.All(checks, line => Assert.EndsWith(" 0", line));
    }

    [Fact]
    public async Task Advice_StoreAt85Percent_IsToMakeSpace()
    {
        await using TestServer server = await TestServer.StartReadyAsync();
        await server.SetAsync("quotaBytes", 1_000_000);

        await KvctlAsync(server, "put", "k", new string('v', 850_000));

        Assert.StartsWith(
            "limits: The store uses 80 % of its quota, or more. Delete keys",
            Assert.Single(AdviceOf(server, Calm))
        );
    }

    [Fact]
    public async Task Advice_HistoryIsDroppedForSpace_SaysThatItIsTooShortUntilSomebodyCompacts()
    {
        await using TestServer server = await TestServer.StartReadyAsync();
        using EtcdCaller etcd = new(server.BaseAddress);
        await server.SetAsync("quotaBytes", 1_000_000);
        await etcd.PutAsync("k", "first");
        await etcd.PutAsync("k", "second");
        Assert.Empty(AdviceOf(server, Calm));

        long revision = 0;
        for (int i = 0; i < 40; i++)
        {
            revision = await etcd.PutAsync("k", RandomNumberGenerator.GetHexString(20_000));
        }

        Assert.StartsWith("history: History is too short", Assert.Single(AdviceOf(server, Calm)));
        await KvctlAsync(server, "compact", $"{revision}");
        Assert.Empty(AdviceOf(server, Calm));
    }

    [Fact]
    public async Task Advice_PrefixAtItsQuota_DoesNotNameIt()
    {
        await using TestServer server = await TestServer.StartReadyAsync();
        await KvctlAsync(server, "quota", "set", "tenant/", "--keys", "1");
        Assert.Empty(AdviceOf(server, Calm));

        await KvctlAsync(server, "put", "tenant/k", "v");

        Assert.StartsWith(
            "limits: A prefix is at or near its quota. See kvctl quota list.",
            Assert.Single(AdviceOf(server, Calm))
        );
    }

    [Fact]
    public async Task Advice_CallerWithoutThePermissionMetrics_SaysOnlyThatQuotasAndBackupsAreHidden()
    {
        await using TestServer server = await TestServer.StartReadyAsync();
        await KvctlAsync(server, "quota", "set", "tenant/", "--keys", "0");

        HealthProblem advice = Assert.Single(server.Service<HealthService>().FindAdvice(Calm, showsDetails: false));

        Assert.Equal(("permissions", "Quotas and backups were not checked."), (advice.Check, advice.Message));
    }

    [Fact]
    public async Task Advice_NetworkAddressWithoutACertificate_IsToSetUpTls()
    {
        await using TestServer server = await TestServer.StartReadyAsync(("advertise", "http://db.invalid:7400"));

        await Eventually.HoldsAsync("the address is recorded", () => AdviceOf(server, Calm).Length > 0);

        Assert.StartsWith(
            "certificates: The node serves without TLS: clients at db.invalid:7400.",
            Assert.Single(AdviceOf(server, Calm))
        );
        Assert.Empty(AdviceOf(server, Calm with { Certificates = [new("clients", DateTime.MaxValue)] }));
    }

    [Fact]
    public async Task Advice_NoBackupHasSucceeded_ComesOnlyFromTheLeader()
    {
        using TempDirectory directory = new();
        await File.WriteAllTextAsync(directory.PathOf("file"), "");
        await using TestServer server = await TestServer.StartReadyAsync(
            ("backup-to", directory.PathOf("file", "backups"))
        );

        Assert.StartsWith("backups: No backup has succeeded yet.", Assert.Single(AdviceOf(server, Calm)));
        Assert.Empty(AdviceOf(server, Calm with { Role = "follower" }));
    }

    private static async Task KvctlAsync(TestServer server, params string[] arguments)
    {
        (int code, string output) = await InProcessKvctl.RunAsync([
            .. arguments,
            "--endpoints",
            server.BaseAddress.ToString(),
        ]);
        Assert.True(code == 0, output);
    }

    private static string[] AdviceOf(TestServer server, NodeStatus status) =>
        [
            .. server
                .Service<HealthService>()
                .FindAdvice(status, showsDetails: true)
                .Select(advice => $"{advice.Check}: {advice.Message} {advice.Remedy}")
                .Where(advice => !advice.StartsWith(BackupsAreOff)),
        ];
}
