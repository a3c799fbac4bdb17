using System.Net.Security;
using System.Net.Sockets;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text.Json;
using RaftStore.Contracts;
using RaftStore.Kvctl.Tests.Fakes;

namespace RaftStore.Kvctl.Tests.Doctor;

public sealed class DoctorCommandTests : IDisposable
{
    /// <summary>Each problem, by the start of its only finding: severity, check and message.</summary>
    private static readonly Dictionary<string, Action<FakeCluster>> Problems = new()
    {
        ["warning members: n3 does not respond"] = cluster => cluster.Stop(3),
        ["error members: n2 is running, but has no contact"] = cluster =>
            cluster.Listed = one => one.Id == "2" ? one with { Healthy = false } : one,
        ["error files: n2: It fails."] = Second(Failing("files", HealthImpacts.OutOfService)),
        ["error quota: n1, n2, n3: It fails."] = cluster => cluster.Every = Failing("quota", HealthImpacts.Degraded),
        ["warning certificates: n2: It fails."] = Second(Failing("certificates", HealthImpacts.Warning)),
        ["warning memory: n2: It fails."] = SecondAsReplica(Failing("memory", HealthImpacts.Degraded)),
        ["warning members: n2 is 49999 entries behind"] = Second(status => status with { AppliedIndex = 1 }),
        ["error members: n2 responds to the leader's heartbeats"] = cluster =>
            cluster.Listed = one => one.Id == "2" ? one with { Stalled = true } : one,
        ["warning members: The link between n2 and n3 is cut"] = Second(status =>
            status with
            {
                DisconnectedPeers = ["n3"],
            }
        ),
        ["error members: Two processes ran as n3: at a:1, and at b:1"] = Second(status =>
            status with
            {
                DuplicatePeers = [new("n3", "a:1", "b:1")],
            }
        ),
        ["warning members: n2 does not respond: a different node is at"] = Second(status =>
            status with
            {
                ClusterId = "000000000000000d",
            }
        ),
        ["error members: n3 does not respond, and n2 has moved to its address"] = cluster =>
            cluster.Whole = whole =>
                whole with
                {
                    Members =
                    [
                        .. whole.Members.Select(one =>
                            one.Id == "3" ? one with { Client = whole.Members[1].Client, Healthy = false } : one
                        ),
                    ],
                },
        ["error members: n3 is down, because its data directory was refused as an older copy"] = cluster =>
        {
            cluster.Stop(3);
            cluster.Listed = one => one.Id == "3" ? one with { Healthy = false } : one;
            cluster.Second = status => status with { OlderCopyPeers = ["n3"] };
        },
        ["warning members: A cluster of 2 voters survives 0"] = cluster =>
            cluster.Listed = one => one.Id == "3" ? one with { Role = "learner" } : one,
        ["warning zones: The cluster has not recorded the --zone"] = Second(status => status with { Zone = "b" }),
        ["warning zones: The cluster does not survive the loss of zone a"] = Zones(_ => "a"),
        ["warning faults: Faults are injected. n2: log writes wait 9 ms."] = Second(status =>
            status with
            {
                Faults = new([], [], StallLogMs: 9),
            }
        ),
        ["error agreement: The states of n1 and n2 differ at applied index 50000"] = Second(status =>
            status with
            {
                StateHash = new(50_000, "bb"),
            }
        ),
        ["warning agreement: The heartbeat intervals and election timeouts differ"] = Second(status =>
            status with
            {
                Timeouts = new(500, 5000),
            }
        ),
        ["warning versions: The members run different versions"] = Second(status => status with { Version = "1.1.0" }),
        ["warning versions: The upgrade is not finalized"] = cluster =>
            cluster.Every = status => status with { MaxRulesVersion = 5 },
        ["warning clock: The clock of n2 is 12"] = Second(status =>
            status with
            {
                Time = DateTime.UtcNow.AddHours(-3.5),
            }
        ),
        ["warning clock: The clock of n2 is 36"] = Second(status =>
            status with
            {
                Time = DateTime.UtcNow.AddSeconds(3690),
            }
        ),
        ["error memory: n2 has too little memory"] = cluster =>
            cluster.Listed = one => one.Id == "2" ? one with { TooSmall = true } : one,
        ["warning memory: n2 has a memory budget of 256 MiB"] = Second(status =>
            status with
            {
                Memory = new(1, 256 << 20),
            }
        ),
        ["warning backups: n2: They are off."] = Second(Advised),
    };

    private readonly FakeCluster _cluster = new();

    public static TheoryData<string> Findings => [.. Problems.Keys];

    public void Dispose() => _cluster.Dispose();

    [Fact]
    public async Task Doctor_HealthyCluster_FindsNothingAndOnlyReads()
    {
        Shell.Ran ran = await _cluster.RunAsync("doctor", "--strict");

        Assert.Equal(
            (0, "cluster 000000000000000c, leader n1, term 4\nSurvives 1 more failure.\n\n0 errors, 0 warnings\n"),
            (ran.Code, ran.Text)
        );
        Assert.All(_cluster.Requests, request => Assert.Equal("GET", request.Method));
    }

    [Fact]
    public async Task Status_FaultAndAdvice_SaysWhatDoctorSaysOfTheFaultOnly()
    {
        _cluster.Listed = one => one.Id == "3" ? one with { Stalled = true } : one;
        _cluster.Second = Advised;

        Shell.Ran status = await _cluster.RunAsync("status");
        JsonElement[] findings =
        [
            .. JsonElement.Parse((await _cluster.RunAsync("doctor", "-o", "json")).Text).Items("findings"),
        ];

        Assert.Equal(["members", "backups"], findings.Select(finding => finding.Text("check")));
        Assert.Equal(
            (0, $"kvctl: {findings[0].Text("message")} {findings[0].Text("advice")}"),
            (status.Code, status.Error.TrimEnd())
        );
    }

    [Theory]
    [MemberData(nameof(Findings))]
    public async Task Doctor_OneProblem_IsTheOnlyFindingAndHasAdvice(string expected)
    {
        Problems[expected](_cluster);

        Shell.Ran ran = await _cluster.RunAsync("doctor", "-o", "json");

        Assert.StartsWith(expected, Assert.Single(ProblemsIn(ran)));
        Assert.Equal(expected.StartsWith("error") ? 6 : 0, ran.Code);
        Assert.Equal(6, (await _cluster.RunAsync("doctor", "--strict")).Code);
    }

    [Theory]
    [InlineData("error members: n2 is running, but has no contact", "One more failure stops writes.")]
    [InlineData("error files: n2: It fails.", "One more failure stops writes.")]
    [InlineData("error members: n2 responds to the leader's heartbeats", "One more failure stops writes.")]
    [InlineData("warning members: The link between n2 and n3 is cut", "One more failure stops writes.")]
    [InlineData("error memory: n2 has too little memory", "One more failure stops writes.")]
    [InlineData("warning members: n3 does not respond", "unknown, because n3 could not be checked.")]
    [InlineData("warning certificates: n2: It fails.", "Survives 1 more failure.")]
    [InlineData("warning faults: Faults are injected. n2: log writes wait 9 ms.", "Survives 1 more failure.")]
    public async Task StatusAndDoctor_OneProblem_CountOnlyVotersThatAreKnownToWrite(string problem, string verdict)
    {
        Problems[problem](_cluster);

        Assert.Contains(verdict, (await _cluster.RunAsync("status")).Text);
        Assert.Contains(verdict, (await _cluster.RunAsync("doctor")).Text);
    }

    [Fact]
    public async Task Status_AVoterRespondsButItsDiskIsStuck_DoesNotCountItForTheZones()
    {
        Zones(name => $"z{name}")(_cluster);
        _cluster.Second = Failing("disk_io", HealthImpacts.Degraded);

        Shell.Ran ran = await _cluster.RunAsync("status");

        Assert.Matches("n2 .* disk stuck", ran.Text);
        Assert.Contains(
            "not survive the loss of zone zn1 or zn3, because it cannot count on n2",
            ran.Text.ReplaceLineEndings(" ")
        );
    }

    [Fact]
    public async Task Doctor_AVoterThatOnlyTheLeaderReaches_IsNoFindingAboutTheZones()
    {
        Zones(name => $"z{name}")(_cluster);
        _cluster.Stop(3);

        Assert.StartsWith(
            "warning members: n3",
            Assert.Single(ProblemsIn(await _cluster.RunAsync("doctor", "-o", "json")))
        );
    }

    [Fact]
    public async Task Status_TheStoreIsAtItsQuota_PromisesNoWrite()
    {
        _cluster.Every = status => status with { Quota = new(UsedBytes: 9, LimitBytes: 9) };

        Assert.Contains("writes may fail", (await _cluster.RunAsync("status")).Text);
    }

    [Theory]
    [InlineData(true, "kvctl chaos heal")]
    [InlineData(false, "Check the network")]
    public async Task Status_AllRunButOneHasNoQuorum_AdvisesToStartNone(bool isInjected, string advice)
    {
        PeerFault[] cuts = isInjected ? [new("n1", Drop: true, 0), new("n3", Drop: true, 0)] : [];
        _cluster.Second = status =>
            Failing("linearizable_read", HealthImpacts.OutOfService)(status) with
            {
                Faults = new(cuts, cuts),
            };

        Shell.Ran ran = await _cluster.RunAsync("status");

        Assert.All(ran.Error.TrimEnd().Split('\n'), line => Assert.Contains(advice, line));
        Assert.Equal(isInjected, ran.Error.Contains("Faults are injected. n2: cut off from n1, n3."));
    }

    [Fact]
    public async Task Doctor_AMemberHasJustStarted_DoesNotCallItsLinksCut()
    {
        _cluster.Second = status => status with { DisconnectedPeers = ["n3"], UptimeMs = 300 };

        Assert.Empty(ProblemsIn(await _cluster.RunAsync("doctor", "-o", "json")));
    }

    [Fact]
    public async Task Doctor_MemberServesAnExpiredCertificate_IsAnError()
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        using X509Certificate2 expired = new CertificateRequest(
            "CN=127.0.0.1",
            key,
            HashAlgorithmName.SHA256
        ).CreateSelfSigned(DateTimeOffset.UtcNow.AddDays(-2), DateTimeOffset.UtcNow.AddDays(-1));
        using TcpListener listener = Ports.Listen();
        _cluster.Listed = one => one.Id == "2" ? one with { Client = $"https://{listener.LocalEndpoint}" } : one;

        // kvctl waits only 2 s for a status, so a busy machine may need another try.
        Shell.Ran? ran = null;
        _ = ServeAsync();
        await Eventually.HoldsAsync(
            "doctor reports an error",
            async () => (ran = await _cluster.RunAsync("doctor")).Code == 6,
            () => ran?.Text ?? ""
        );

        Assert.Contains("certificate or its CA has expired", ran!.Text);

        async Task ServeAsync()
        {
            while (true)
            {
                await using SslStream stream = new(
                    new NetworkStream(await listener.AcceptSocketAsync(), ownsSocket: true)
                );
                await stream.AuthenticateAsServerAsync(expired).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }
        }
    }

    [Fact]
    public async Task Doctor_EndpointOfAMemberWithoutAddressIsDown_ReportsItOnce()
    {
        Uri[] endpoints = _cluster.Endpoints;
        _cluster.Stop(3);
        _cluster.Listed = one => one.Id == "3" ? one with { Client = null, Healthy = false } : one;

        Shell.Ran ran = await Shell.RunAsync(endpoints, "doctor", "-o", "json");

        Assert.StartsWith("error members: n3 does not respond", Assert.Single(ProblemsIn(ran)));
    }

    [Fact]
    public async Task Doctor_NoNodeResponds_ExitsWith4()
    {
        _cluster.Stop(1);

        Shell.Ran ran = await _cluster.RunAsync("doctor", "-o", "json");

        Assert.Equal(4, ran.Code);
        Assert.Contains("error members: No node responds.", ProblemsIn(ran));
    }

    [Fact]
    public async Task Status_MixedVersions_ShowsThemAndTheNextStep()
    {
        _cluster.Second = status => status with { Version = "1.1.0", MaxRulesVersion = 5 };

        Shell.Ran ran = await _cluster.RunAsync("status");

        Assert.Matches(@"n2 .* 1\.1\.0 +healthy", ran.Text);
        Assert.Contains(
            "1.0.0 (rules up to 4) on n1, n3; 1.1.0 (rules up to 5) on n2. The cluster uses rules version 4.",
            ran.Error
        );
        Assert.Equal(0, ran.Code);
    }

    /// <summary>The findings. Each must say what to do.</summary>
    private static string[] ProblemsIn(Shell.Ran ran)
    {
        JsonElement[] found = [.. JsonSerializer.Deserialize<JsonElement>(ran.Text).Items("findings")];
        Assert.All(found, finding => Assert.NotEmpty(finding.Text("advice")!));
        return
        [
            .. found.Select(finding =>
                $"{finding.GetProperty("severity")} {finding.GetProperty("check")}: {finding.GetProperty("message")}"
            ),
        ];
    }

    private static Action<FakeCluster> Zones(Func<string, string> zoneOf) =>
        cluster =>
        {
            cluster.Every = status => status with { Zone = zoneOf(status.Name!) };
            cluster.Listed = member => member with { Zone = zoneOf(member.Name) };
            cluster.Whole = whole =>
                whole with
                {
                    Zones =
                    [
                        .. whole
                            .Members.CountBy(one => one.Zone!)
                            .Select(zone => new ZoneStatus(zone.Key, zone.Value, zone.Value == 1, true)),
                    ],
                };
        };

    private static Action<FakeCluster> Second(Func<NodeStatus, NodeStatus> change) =>
        cluster => cluster.Second = change;

    private static Func<NodeStatus, NodeStatus> Failing(string check, string impact) =>
        status => status with { Problems = [new(check, impact, "It fails.", "Mend it.")] };

    private static Action<FakeCluster> SecondAsReplica(Func<NodeStatus, NodeStatus> change) =>
        Second(status => change(status) with { Role = "learner" })
        + (cluster => cluster.Listed = one => one.Id == "2" ? one with { ReadReplica = true } : one);

    private static NodeStatus Advised(NodeStatus status) =>
        status with
        {
            Advice = [new("backups", HealthImpacts.Warning, "They are off.", "Turn them on.")],
        };
}
