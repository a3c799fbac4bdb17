using System.Text.Json.Nodes;
using Grpc.Core;
using RaftStore.Etcd;
using RaftStore.Simulation;
using RaftStore.Simulation.Machines;
using static RaftStore.Server.Tests.Security.TestAccounts;

namespace RaftStore.Server.Tests.Security;

/// <summary>When a credential ends, and what ends with it (ADR 49).</summary>
public sealed class CredentialTests
{
    private const long DayMs = 24 * 3_600_000;
    private const string LogOut = "POST /v1/auth/logout";
    private const string StaleRead = "GET /v1/kv?prefix=ada/&consistency=stale";

    [Theory]
    [InlineData(-DayMs)]
    [InlineData(DayMs)]
    public void Expiry_FollowersClockIsWrong_FollowsTheLeader(long errorMs) =>
        Run(
            async (cluster, accounts, follower) =>
            {
                follower.TimeOfDayOffsetMs = errorMs;
                using HttpClient wrong = cluster.Http(follower);
                using HttpClient leader = cluster.Http(cluster.Leader);
                string earlier = await accounts.LogInAsync("ada");
                string login = await new TestAccounts(wrong).LogInAsync("ada");
                string token = await accounts.MakeTokenAsync("ada", ttl: "5s");
                Assert.Equal(200, await StatusAsync(wrong, token, StaleRead));
                Assert.Equal(200, await StatusAsync(leader, earlier, StaleRead));
                Assert.Equal(200, await StatusAsync(leader, login, StaleRead));

                await cluster.DelayAsync(TimeSpan.FromSeconds(11));

                Assert.Equal(401, await StatusAsync(wrong, token, StaleRead));
                Assert.Equal(401, await StatusAsync(leader, login, StaleRead));
            }
        );

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void StaleRead_NodeHearsNoLeader_EndsWithItsToken(bool restarts) =>
        Run(
            async (cluster, accounts, follower) =>
            {
                using HttpClient alone = cluster.Http(follower);
                string token = await accounts.MakeTokenAsync("ada", ttl: "60s");
                await cluster.DelayAsync(TimeSpan.FromSeconds(15));
                cluster.Isolate(follower);
                follower.TimeOfDayOffsetMs = DayMs;
                if (restarts)
                {
                    follower.Kill("restarted");
                    follower.Start();
                }

                await cluster.DelayAsync(TimeSpan.FromSeconds(5));
                Assert.Equal(200, await StatusAsync(alone, token, StaleRead));
                await cluster.DelayAsync(TimeSpan.FromSeconds(60));
                Assert.Equal(401, await StatusAsync(alone, token, StaleRead));
            }
        );

    [Fact]
    public void StaleRead_NodeHearsNoLeader_RefusesAnExpiredLoginWithoutWaiting() =>
        Run(
            async (cluster, accounts, follower) =>
            {
                using HttpClient alone = cluster.Http(follower);
                string login = await accounts.LogInAsync("ada");
                Assert.Equal(200, await StatusAsync(alone, login, StaleRead));
                cluster.Isolate(follower);

                await cluster.DelayAsync(TimeSpan.FromSeconds(11));

                Assert.Equal(401, await StatusAsync(alone, login, StaleRead));
            }
        );

    [Fact]
    public void Put_TokenExpiresOnTheWayToTheLeader_IsNotApplied() =>
        Run(
            async (cluster, accounts, follower) =>
            {
                using HttpClient slow = cluster.Http(follower);
                string token = await accounts.MakeTokenAsync("ada", ttl: "2s");
                await cluster.DelayAsync(TimeSpan.FromMilliseconds(1800));
                cluster.Delay(follower, cluster.Leader!, TimeSpan.FromMilliseconds(400));
                Assert.Equal(200, await StatusAsync(slow, token, StaleRead));

                Assert.Equal(401, await StatusAsync(slow, token, "PUT /v1/kv/ada/late", "1"));

                Assert.Equal(0, (int)(await accounts.AsRootAsync("GET /v1/kv?prefix=ada/"))["count"]!);
            }
        );

    [Theory]
    [InlineData(100)]
    [InlineData(700)] // No read index arrives in time.
    public void Renewal_FollowerHasNotHeardOfTheRevokedRole_IsRefused(int delayMs) =>
        Run(
            async (cluster, accounts, follower) =>
            {
                using HttpClient behind = cluster.Http(follower);
                await accounts.AsRootAsync("POST /v1/leases", """{"id":"7","ttl":"1m"}""");
                await accounts.AsRootAsync("PUT /v1/kv/ada/k?lease=7", "1");
                string ada = await accounts.LogInAsync("ada");
                Assert.Equal(200, await StatusAsync(behind, ada, "POST /v1/leases/7/keepalive"));
                cluster.Delay(cluster.Leader!, follower, TimeSpan.FromMilliseconds(delayMs));
                await cluster.DelayAsync(TimeSpan.FromSeconds(2));
                Assert.Equal(200, await StatusAsync(behind, ada, "POST /v1/leases/7/keepalive"));

                await accounts.RevokeRolesAsync("ada");

                Assert.Equal(403, await StatusAsync(behind, ada, "POST /v1/leases/7/keepalive"));
            }
        );

    [Fact]
    public void Logout_OneOfTwoLogins_EndsOnlyThatOneOnEveryNode() =>
        Run(
            async (cluster, accounts, follower) =>
            {
                using HttpClient http = cluster.Http(follower);
                string ended = await accounts.LogInAsync("ada");
                string other = await accounts.LogInAsync("ada");
                await AssertOnEveryNodeAsync(ended, 200);

                Assert.Equal(200, await StatusAsync(http, ended, LogOut));

                Assert.Equal(401, await StatusAsync(http, ended, StaleRead));
                await AssertOnEveryNodeAsync(ended, 401);
                await AssertOnEveryNodeAsync(other, 200);
                Assert.Equal(401, await StatusAsync(http, ended, LogOut));
                Assert.Equal(409, await StatusAsync(http, accounts.Root!, LogOut));

                async Task AssertOnEveryNodeAsync(string token, int status)
                {
                    foreach (SimulatedMachine node in cluster.Nodes)
                    {
                        using HttpClient client = cluster.Http(node);
                        Assert.Equal(status, await StatusAsync(client, token, "GET /v1/kv?prefix=ada/"));
                    }
                }
            }
        );

    // A request to etcd's API also asks to extend the login.
    [Theory]
    [InlineData("PUT /v1/kv/ada/late", "1")]
    [InlineData("POST /v3/kv/put", """{"key":"YWRhL2xhdGU="}""")]
    public void Put_FollowerHasNotHeardOfTheLogout_IsNotApplied(string line, string body) =>
        Run(
            async (cluster, accounts, follower) =>
            {
                using HttpClient leader = cluster.Http(cluster.Leader);
                using HttpClient behind = cluster.Http(follower);
                string ada = await accounts.LogInAsync("ada");
                Assert.Equal(200, await StatusAsync(behind, ada, StaleRead));
                cluster.Delay(cluster.Leader!, follower, TimeSpan.FromMilliseconds(100));
                Assert.Equal(200, await StatusAsync(leader, ada, LogOut));
                Assert.Equal(200, await StatusAsync(behind, ada, StaleRead));

                Assert.Equal(401, await StatusAsync(behind, ada, line, body));

                Assert.Equal(0, (int)(await accounts.AsRootAsync("GET /v1/kv?prefix=ada/"))["count"]!);
                Assert.Equal(401, await StatusAsync(leader, ada, StaleRead));
            }
        );

    [Fact]
    public void Logout_WatchesAndALockWaitOnAnotherNode_End() =>
        Run(
            async (cluster, accounts, follower) =>
            {
                using HttpClient leader = cluster.Http(cluster.Leader);
                using HttpClient http = cluster.Http(follower);
                string ada = await accounts.LogInAsync("ada");
                await accounts.AsRootAsync("POST /v1/locks/ada/job", """{"ttl":"10m"}""");
                Task<int> waiting = StatusAsync(http, ada, "POST /v1/locks/ada/job", """{"ttl":"10m","wait":"5m"}""");
                using HttpRequestMessage request = Request(ada, "GET /v1/watch?key=ada/k");
                Task<HttpResponseMessage> watching = http.SendAsync(request);
                using var watch = cluster
                    .Grpc(follower, ada)
                    .Open(EtcdMethods.Watch, new WatchRequest { CreateRequest = new() { Key = "ada/k"u8.ToArray() } });
                await watch.ReadAsync();
                await cluster.DelayAsync(TimeSpan.FromSeconds(1));
                Assert.False(watching.IsCompleted);
                Task tooLate = cluster.DelayAsync(TimeSpan.FromSeconds(1));

                Assert.Equal(200, await StatusAsync(leader, ada, LogOut));

                Assert.Equal(401, await waiting);
                Assert.Equal(
                    StatusCode.Unavailable,
                    (await Assert.ThrowsAsync<RpcException>(watch.ReadAsync)).StatusCode
                );
                Assert.False(tooLate.IsCompleted);

                // A watch over HTTP checks its credential before each message.
                await accounts.AsRootAsync("PUT /v1/kv/ada/k", "unseen");
                using HttpResponseMessage watched = await watching;
                Assert.DoesNotContain("events", await watched.Content.ReadAsStringAsync());
            }
        );

    [Fact]
    public void LockWait_TokenExpires_LeavesTheQueueAtOnce() =>
        Run(
            async (cluster, accounts, follower) =>
            {
                using HttpClient http = cluster.Http(follower);
                await accounts.AsRootAsync("POST /v1/locks/ada/job", """{"ttl":"10m"}""");
                Task<int> waiting = StatusAsync(
                    http,
                    await accounts.MakeTokenAsync("ada", ttl: "2s"),
                    "POST /v1/locks/ada/job",
                    """{"ttl":"10m","wait":"5m"}"""
                );

                await cluster.DelayAsync(TimeSpan.FromSeconds(1));
                Assert.Equal(1, (int?)(await accounts.AsRootAsync("GET /v1/locks/ada/job"))["waiting"]);
                await cluster.DelayAsync(TimeSpan.FromSeconds(2));

                Assert.Equal(0, (int?)(await accounts.AsRootAsync("GET /v1/locks/ada/job"))["waiting"]);
                Assert.Equal(401, await waiting);
            }
        );

    [Fact]
    public void LockWait_ForeignLock_IsRefusedAtOnceWhetherHeldOrFree() =>
        Run(
            async (cluster, accounts, follower) =>
            {
                using HttpClient http = cluster.Http(follower);
                JsonObject held = await accounts.AsRootAsync("POST /v1/locks/ada/held", """{"ttl":"10m"}""");
                string bob = await accounts.LogInAsync("bob");
                Task second = cluster.DelayAsync(TimeSpan.FromSeconds(1));

                Assert.Equal(
                    403,
                    await StatusAsync(http, bob, $"GET /v1/locks/ada/held?lease={held["lease"]}&wait=6s")
                );
                Assert.Equal(
                    403,
                    await StatusAsync(http, bob, $"GET /v1/locks/ada/free?lease={held["lease"]}&wait=6s")
                );
                Assert.False(second.IsCompleted);
            }
        );

    // etcd's clients resume after Unavailable, and give up after any other code.
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void EtcdStreams_LoginIsResetOrTokenExpires_AreUnavailable(bool isReset) =>
        Run(
            async (cluster, accounts, follower) =>
            {
                string ada = isReset
                    ? await accounts.LogInAsync("ada")
                    : await accounts.MakeTokenAsync("ada", ttl: "10s");
                using var watch = cluster
                    .Grpc(follower, ada)
                    .Open(EtcdMethods.Watch, new WatchRequest { CreateRequest = new() { Key = "ada/k"u8.ToArray() } });
                using var renewals = cluster
                    .Grpc(follower, ada)
                    .Open(EtcdMethods.LeaseKeepAlive, new LeaseKeepAliveRequest { Id = 1 });
                await watch.ReadAsync();
                await renewals.ReadAsync();
                Task tooLate = cluster.DelayAsync(TimeSpan.FromSeconds(isReset ? 1 : 12));
                if (isReset)
                {
                    await accounts.ResetPasswordAsync("ada");
                    await accounts.AsRootAsync("PUT /v1/kv/ada/k", "unseen");
                }

                Assert.Equal(
                    StatusCode.Unavailable,
                    (await Assert.ThrowsAsync<RpcException>(watch.ReadAsync)).StatusCode
                );
                Assert.Equal(
                    StatusCode.Unavailable,
                    (await Assert.ThrowsAsync<RpcException>(renewals.ReadAsync)).StatusCode
                );
                Assert.False(tooLate.IsCompleted);
            }
        );

    [Fact]
    public void EtcdWatch_LoginIsUsedOnAnotherNode_OutlivesItsFirstExpiry() =>
        Run(
            async (cluster, accounts, follower) =>
            {
                string ada = await accounts.LogInAsync("ada");
                byte[] key = "ada/k"u8.ToArray();
                using var watch = cluster
                    .Grpc(follower, ada)
                    .Open(EtcdMethods.Watch, new WatchRequest { CreateRequest = new() { Key = key } });
                await watch.ReadAsync();

                for (int i = 0; i < 4; i++)
                {
                    await cluster.DelayAsync(TimeSpan.FromSeconds(8));
                    await cluster.Grpc(cluster.Leader, ada).CallAsync(EtcdMethods.Put, new PutRequest { Key = key });
                    Assert.Single((await watch.ReadAsync())!.Events!);
                }
            }
        );

    // Defect: such a node showed its hottest keys to anybody, and told etcd's clients that authentication was off.
    [Fact]
    public void Node_MissedThatAuthenticationWasEnabled_CatchesUpBeforeItServes() =>
        SimulatedCluster.Run(nodes: 3, async cluster =>
        {
            SimulatedMachine follower = cluster.Nodes.First(node => node != cluster.Leader);
            using HttpClient leader = cluster.Http(cluster.Leader);
            using HttpClient behind = cluster.Http(follower);
            follower.Kill("stopped");
            await EnableAsync(leader);
            cluster.Delay(cluster.Leader!, follower, TimeSpan.FromMilliseconds(300));
            follower.Start();

            Task<HttpResponseMessage> stale = behind.GetAsync("/v1/kv/k?consistency=stale");
            Task<HttpResponseMessage> traffic = behind.GetAsync("/v1/traffic");
            Task<AuthenticateResponse> login = cluster
                .Grpc(follower)
                .CallAsync(EtcdMethods.Authenticate, new AuthenticateRequest { Name = "ada", Password = "p" });

            Assert.Equal(503, (int)(await stale).StatusCode);
            Assert.Equal(401, (int)(await traffic).StatusCode);
            Assert.NotEmpty((await login).Token!);
        });

    // Defect: a node that knew no users skipped the check, and its renewal succeeded once the others were back.
    [Fact]
    public void Renewal_NodeMissedAllUsersAndWasAlone_IsRefusedWithoutALogin() =>
        SimulatedCluster.Run(nodes: 3, async cluster =>
        {
            SimulatedMachine follower = cluster.Nodes.First(node => node != cluster.Leader);
            using HttpClient leader = cluster.Http(cluster.Leader);
            follower.Kill("stopped");
            TestAccounts accounts = await EnableAsync(leader);
            await accounts.AsRootAsync("POST /v1/leases", """{"ttl":"1h","id":"7"}""");
            cluster.Isolate(follower);
            follower.Start();
            await cluster.DelayAsync(TimeSpan.FromSeconds(2.5));

            using var renewals = cluster
                .Grpc(follower)
                .Open(EtcdMethods.LeaseKeepAlive, new LeaseKeepAliveRequest { Id = 7 });
            await cluster.DelayAsync(TimeSpan.FromMilliseconds(100));
            cluster.Heal();

            await Assert.ThrowsAsync<RpcException>(renewals.ReadAsync);
        });

    /// <summary>Runs a test with a follower. Logins last ten seconds.</summary>
    private static void Run(Func<SimulatedCluster, TestAccounts, SimulatedMachine, Task> test) =>
        SimulatedCluster.Run(
            nodes: 3,
            flags => flags with { LoginMs = 10_000 },
            async cluster =>
            {
                using HttpClient leader = cluster.Http(cluster.Leader);
                await test(cluster, await EnableAsync(leader), cluster.Nodes.First(node => node != cluster.Leader));
            }
        );
}
