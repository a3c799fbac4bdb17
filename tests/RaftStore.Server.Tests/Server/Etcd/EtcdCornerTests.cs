using Grpc.Core;
using RaftStore.Etcd;
using RaftStore.Server.Tests.Support;
using RaftStore.Simulation;
using RaftStore.Simulation.Http;
using static RaftStore.TestKit.EtcdCaller;

namespace RaftStore.Server.Tests.Etcd;

/// <summary>
/// Unusual requests to a new store with default settings. The expected values are what etcd 3.5.30 returns.
/// </summary>
public sealed class EtcdCornerTests : IAsyncLifetime
{
    private TestServer _server = null!;
    private EtcdCaller _etcd = null!;

    public async ValueTask InitializeAsync()
    {
        _server = await TestServer.StartReadyAsync();
        _etcd = new EtcdCaller(_server.BaseAddress, sharesOneConnection: true);
    }

    public async ValueTask DisposeAsync()
    {
        await _server.DisposeAsync();
        _etcd.Dispose();
    }

    // The one difference: etcd takes any key that fits into a request.
    [Fact]
    public async Task Put_LongKeyOrValue_IsStored()
    {
        string longest = new('k', 64 << 10);

        await _etcd.PutAsync(longest, new string('v', 1_400_000));
        await _etcd.PutAsync(longest[..^1] + "l", "");

        Assert.Equal(1_400_000, (await _etcd.ListAsync("k")).Kvs![0].Value.Length);
        Assert.Equal(2, await CountPagesAsync(""));
        Assert.Equal(
            1,
            (await _etcd.CallAsync(EtcdMethods.DeleteRange, new DeleteRangeRequest { Key = Bytes(longest) })).Deleted
        );
        Assert.Contains(
            "65536",
            (await _etcd.RefusalAsync(EtcdMethods.Put, new PutRequest { Key = Bytes(longest + "k") })).Message
        );
        Assert.Equal(
            (StatusCode.InvalidArgument, "etcdserver: request is too large"),
            await _etcd.RefusalAsync(EtcdMethods.Put, new PutRequest { Key = Bytes("k"), Value = new byte[1_600_000] })
        );

        async Task<int> CountPagesAsync(string more) =>
            (await _server.Client.GetAsync("/v1/kv?prefix=k&limit=1&keys_only=true" + more).JsonAsync())["cursor"]
                is { } cursor
                ? 1 + await CountPagesAsync($"&cursor={cursor}")
                : 1;
    }

    [Fact]
    public async Task Keys_TwentyThousandWithOneLease_AreWrittenReadAndRevoked()
    {
        long lease = await _etcd.GrantAsync(600);

        // 60 nested transactions and 60 puts in each are 120 operations, as etcd counts.
        foreach (int[] batch in Enumerable.Range(0, 20_000).Chunk(3600))
        {
            await TxnAsync([
                .. batch
                    .Chunk(60)
                    .Select(part => new RequestOp
                    {
                        RequestTxn = new() { Success = [.. part.Select(i => Put($"k{i}", lease))] },
                    }),
            ]);
        }

        TxnResponse read = await TxnAsync(
            Put("other"),
            new RequestOp
            {
                RequestRange = new RangeRequest { Key = Bytes("k"), RangeEnd = Bytes("l") },
            }
        );
        LeaseRevokeResponse revoked = await _etcd.CallAsync(
            EtcdMethods.LeaseRevoke,
            new LeaseRevokeRequest { Id = lease }
        );

        Assert.Equal(20_000, read.Responses![1].ResponseRange!.Kvs!.Count);
        Assert.Equal((read.Header!.Revision + 1, 0), (revoked.Header!.Revision, (await _etcd.ListAsync("k")).Count));
    }

    [Fact]
    public async Task Txn_DeletesAllAndPutsOne_HasTheEventsInThatOrder()
    {
        await _etcd.PutAsync("k", "old");
        using var watch = await WatchAsync(new WatchCreateRequest { Key = Bytes("k") });

        await TxnAsync(
            new RequestOp
            {
                RequestDeleteRange = new DeleteRangeRequest { Key = new byte[1], RangeEnd = new byte[1] },
            },
            Put("k")
        );

        Assert.Equal(
            [(EventType.Delete, 3L, 0L), (EventType.Put, 3L, 1L)],
            (await watch.NextAsync()).Events!.Select(change => (change.Type, change.Kv!.ModRevision, change.Kv.Version))
        );
    }

    // Clients refuse a message above 4 MiB by default.
    [Fact]
    public async Task Watch_LongHistory_ComesInMessagesOfAThousandRevisions()
    {
        await Parallel.ForAsync(0, 2500, new ParallelOptions { MaxDegreeOfParallelism = 50 }, async (_, _) =>
            await _etcd.PutAsync("k", new string('v', 2000))
        );

        using var watch = await WatchAsync(new WatchCreateRequest { Key = Bytes("k"), StartRevision = 1 });

        Assert.Equal(
            [1000, 1000, 500],
            await watch.ResponseStream.ReadAllAsync().Take(3).Select(message => message.Events!.Count).ToListAsync()
        );
    }

    // jetcd opens a stream for each watch.
    [Fact]
    public async Task Watches_ThreeHundredStreamsOfOneConnection_AllGetAPut()
    {
        var watches = await Concurrently.RunAsync(300, _ => WatchAsync(new WatchCreateRequest { Key = Bytes("k") }));

        await _etcd.PutAsync("k", "v");

        Assert.All(await Task.WhenAll(watches.Select(EtcdStreams.NextAsync)), message =>
            Assert.Single(message.Events!)
        );
    }

    [Fact]
    public async Task Compact_AtZeroAndThenUnderAWatch_WorksOnceAndCancelsTwice()
    {
        await _etcd.CallAsync(EtcdMethods.Compact, new CompactionRequest());
        Assert.Equal(
            StatusCode.OutOfRange,
            (await _etcd.RefusalAsync(EtcdMethods.Compact, new CompactionRequest())).Code
        );
        await _etcd.PutAsync("k", "1");
        await _etcd.CallAsync(EtcdMethods.Compact, new CompactionRequest { Revision = await _etcd.PutAsync("k", "2") });

        using var watch = await WatchAsync(new WatchCreateRequest { Key = Bytes("k"), StartRevision = 2 });
        Assert.Equal(
            (true, 3),
            (await watch.NextAsync() is var compacted && compacted.Canceled, compacted.CompactRevision)
        );
        await watch.RequestStream.WriteAsync(new WatchRequest { CancelRequest = new WatchCancelRequest() });

        Assert.Equal(
            (true, 0),
            (await watch.NextAsync() is var canceled && canceled.Canceled, canceled.CompactRevision)
        );
    }

    [Fact]
    public async Task Alarm_OfTheTypeNone_ChangesNothing()
    {
        Assert.Null(
            (await _etcd.CallAsync(EtcdMethods.Alarm, new AlarmRequest { Action = AlarmAction.Activate })).Alarms
        );

        Assert.Equal(2, await _etcd.PutAsync("k", "v"));
    }

    // The fields are those of etcd 3.6's rpc.proto.
    [Fact]
    public async Task Maintenance_HasTheFieldsOfLaterVersions()
    {
        await _server.HasQuotaAsync();
        long revision = await _etcd.PutAsync("k", "v");

        StatusResponse status = await _etcd.CallAsync(EtcdMethods.Status, new EmptyRequest());

        Assert.Equal(("3.6.0", false), (status.StorageVersion, status.DowngradeInfo!.Enabled));
        Assert.InRange(status.DbSize, 1, status.DbSizeQuota);
        Assert.Equal(revision, (await _etcd.CallAsync(EtcdMethods.HashKv, new HashKvRequest())).HashRevision);
        Assert.Equal("3.6.0", (await _etcd.ReadAllAsync(EtcdMethods.Snapshot, new EmptyRequest()))[^1].Version);
        Assert.Equal(
            StatusCode.InvalidArgument,
            (await _etcd.RefusalAsync(EtcdMethods.Downgrade, new DowngradeRequest { Version = "3.4" })).Code
        );
    }

    [Fact]
    public async Task Users_AnyNameAndAnyPassword_AreAdded()
    {
        string bcrypt = Convert.ToBase64String(Bytes(BCrypt.Net.BCrypt.HashPassword("hashed", workFactor: 4)).Span);
        await _etcd.CallAsync(
            EtcdMethods.UserAdd,
            new AuthNameRequest { Name = "a@b.example", HashedPassword = bcrypt }
        );
        await _etcd.CallAsync(EtcdMethods.UserAdd, new AuthNameRequest { Name = "system:node:a", Password = "plain" });
        await _etcd.CallAsync(EtcdMethods.UserAdd, new AuthNameRequest { Name = "empty" });
        await EnableAuthAsync(_etcd);

        await LogInAsync(_etcd, "a@b.example", "hashed");
        await Concurrently.RunAsync(30, _ => LogInAsync(_etcd, "system:node:a", "plain"));

        // The difference: etcd lets anybody in as this user.
        Assert.Equal(
            StatusCode.InvalidArgument,
            (await _etcd.RefusalAsync(EtcdMethods.Authenticate, new AuthenticateRequest { Name = "empty" })).Code
        );
    }

    [Fact]
    public async Task Role_RangeGrantedAgainAndRevoked_HasTheLastPermissionAndThenNone()
    {
        AuthRoleRequest range = new()
        {
            Role = "app",
            Key = Bytes("a"),
            RangeEnd = Bytes("c"),
        };
        await _etcd.CallAsync(EtcdMethods.RoleAdd, new AuthNameRequest { Name = "app" });
        foreach (PermissionType type in new[] { PermissionType.Read, PermissionType.Readwrite })
        {
            Permission permission = new()
            {
                PermType = type,
                Key = range.Key,
                RangeEnd = range.RangeEnd,
            };
            await _etcd.CallAsync(
                EtcdMethods.RoleGrantPermission,
                new RoleGrantPermissionRequest { Name = "app", Perm = permission }
            );
        }

        Permission granted = Assert.Single((await _etcd.CallAsync(EtcdMethods.RoleGet, range)).Perm!);
        await _etcd.CallAsync(EtcdMethods.RoleRevokePermission, range);

        Assert.Equal(PermissionType.Readwrite, granted.PermType);
        Assert.Equal("c"u8, granted.RangeEnd.Span);
        Assert.Null((await _etcd.CallAsync(EtcdMethods.RoleGet, range)).Perm);
    }

    // jetcd logs in again when it reads this reason.
    [Fact]
    public async Task Watch_InvalidToken_IsCancelledAndTheStreamLives()
    {
        await EnableAuthAsync(_etcd);
        using var stream = _etcd.Open(EtcdMethods.Watch, [new("token", "invalid.1")]);

        for (int i = 0; i < 2; i++)
        {
            await stream.RequestStream.WriteAsync(new WatchRequest { ProgressRequest = new WatchProgressRequest() });
            await stream.CreateAsync(new WatchCreateRequest { Key = Bytes("k") });
            WatchResponse refused = await stream.NextAsync();
            Assert.Equal(
                (true, true, -1, "rpc error: code = Unauthenticated desc = etcdserver: invalid auth token"),
                (refused.Created, refused.Canceled, refused.WatchId, refused.CancelReason)
            );
        }
    }

    [Fact]
    public async Task Calls_WithoutThePermission_GetNoLeasesAndNoMemory()
    {
        await _etcd.PutAsync("k", "v", await _etcd.GrantAsync(600));
        await _etcd.CallAsync(EtcdMethods.UserAdd, new AuthNameRequest { Name = "ada", Password = "hers" });
        await EnableAuthAsync(_etcd);
        using StringContent watches = new(
            string.Concat(Enumerable.Repeat("""{"create_request":{"key":"aw=="}}""", 1000))
        );

        Metadata ada = await LogInAsync(_etcd, "ada", "hers");

        Assert.Equal(
            StatusCode.PermissionDenied,
            (await _etcd.RefusalAsync(EtcdMethods.LeaseLeases, new LeaseLeasesRequest(), ada)).Code
        );
        Assert.Contains(
            "too large",
            await (await _server.Client.PostAsync("/v3/watch", watches)).Content.ReadAsStringAsync()
        );
    }

    [Fact]
    public async Task Token_InUse_OutlivesItsTimeToLive()
    {
        await using TestServer server = await TestServer.StartReadyAsync(("login-ttl", "4s"));
        using EtcdCaller etcd = new(server.BaseAddress);
        await EnableAuthAsync(etcd);
        Metadata unused = await LogInAsync(etcd, "root", "secret");
        Metadata used = await LogInAsync(etcd, "root", "secret");
        long lease = (await etcd.CallAsync(EtcdMethods.LeaseGrant, new LeaseGrantRequest { Ttl = 6 }, used)).Id;

        await Eventually.HoldsAsync("6 s have passed", async () =>
            (await etcd.CallAsync(EtcdMethods.LeaseTimeToLive, new LeaseTimeToLiveRequest { Id = lease }, used)).Ttl
            == -1
        );

        Assert.Equal(
            StatusCode.Unauthenticated,
            (await etcd.RefusalAsync(EtcdMethods.Range, new RangeRequest { Key = Bytes("k") }, unused)).Code
        );
    }

    // aetcd 1.0.0rc3 does not log in again when its watch ends.
    [Fact]
    public void Login_OfAWatchThatOnlyListens_LastsUntilTheWatchEnds() =>
        SimulatedCluster.Run(
            nodes: 3,
            flags => flags with { LoginMs = 4_000 },
            async cluster =>
            {
                await EnableAuthAsync(cluster.Grpc());
                GrpcCaller listener = await LogInAsync(cluster);
                using (var watch = listener.Open(EtcdMethods.Watch, WatchOfK))
                {
                    Assert.True((await watch.ReadAsync())!.Created);
                    await cluster.DelayAsync(TimeSpan.FromSeconds(20));
                    GrpcCaller writer = await LogInAsync(cluster);
                    await writer.CallAsync(EtcdMethods.Put, new PutRequest { Key = Bytes("k") });

                    Assert.Single((await watch.ReadAsync())!.Events!);
                }

                await cluster.DelayAsync(TimeSpan.FromSeconds(6));
                RpcException expired = await Assert.ThrowsAsync<RpcException>(() =>
                    listener.CallAsync(EtcdMethods.Range, new RangeRequest { Key = Bytes("k") })
                );
                Assert.Equal(StatusCode.Unauthenticated, expired.StatusCode);
            }
        );

    [Fact]
    public void Login_ExtendedByAWatch_EndsWithANewPassword() =>
        SimulatedCluster.Run(
            nodes: 3,
            flags => flags with { LoginMs = 4_000 },
            async cluster =>
            {
                await EnableAuthAsync(cluster.Grpc());
                GrpcCaller listener = await LogInAsync(cluster);
                using var watch = listener.Open(EtcdMethods.Watch, WatchOfK);
                await watch.ReadAsync();
                await cluster.DelayAsync(TimeSpan.FromSeconds(10));

                await listener.CallAsync(
                    EtcdMethods.UserChangePassword,
                    new UserChangePasswordRequest { Name = "root", Password = "another" }
                );

                RpcException ended = await Assert.ThrowsAsync<RpcException>(watch.ReadAsync);
                Assert.Contains("the credential of this stream has ended", ended.Status.Detail);
            }
        );

    [Fact]
    public async Task Authorization_MeantForAProxy_IsIgnored()
    {
        const string Range = """{"key":"aw=="}""";
        _server.Client.DefaultRequestHeaders.Authorization = new("Basic", "YTpi");
        Assert.Equal(200, await PostAsync("/v3/kv/range", Range));
        Assert.True((await _server.Client.GetAsync("/metrics")).IsSuccessStatusCode);

        await EnableAuthAsync(_etcd);
        Metadata root = await LogInAsync(_etcd, "root", "secret");

        Assert.Equal(400, await PostAsync("/v3/kv/range", Range));
        Assert.Equal(200, await PostAsync("/v3/kv/range", Range, ("Grpc-Metadata-Token", root[0].Value)));
        Assert.Equal(
            0,
            (
                await _etcd.CallAsync(
                    EtcdMethods.Range,
                    new() { Key = Bytes("k") },
                    [.. root, new("authorization", "Bearer proxy")]
                )
            ).Count
        );
    }

    [Theory]
    [InlineData("200m", 504)]
    [InlineData("1S", 504)]
    [InlineData("1s", 400)]
    public async Task Lock_ThroughTheGateway_EndsAtItsTimeout(string timeout, int status)
    {
        const string Lock = """{"name":"aw=="}""";
        Assert.Equal(200, await PostAsync("/v3/lock/lock", Lock, ("Grpc-Timeout", "99999999H")));

        Assert.Equal(status, await PostAsync("/v3/lock/lock", Lock, ("Grpc-Timeout", timeout)));

        await Eventually.HoldsAsync("the waiter has left the queue", async () =>
            (await _etcd.ListAsync("k/")).Count == 1
        );
    }

    // A difference: in etcd, such a comparison holds.
    [Theory]
    [InlineData("target")]
    [InlineData("result")]
    public async Task Compare_WithAnUndefinedEnum_IsRefused(string field) =>
        Assert.Equal(400, await PostAsync("/v3/kv/txn", $$"""{"compare":[{"key":"aw==","{{field}}":9}]}"""));

    private static RequestOp Put(string key, long lease = 0) =>
        new()
        {
            RequestPut = new PutRequest { Key = Bytes(key), Lease = lease },
        };

    private static async Task EnableAuthAsync(EtcdCaller etcd)
    {
        await etcd.CallAsync(EtcdMethods.UserAdd, new AuthNameRequest { Name = "root", Password = "secret" });
        await etcd.CallAsync(EtcdMethods.UserGrantRole, new UserGrantRoleRequest { User = "root", Role = "root" });
        await etcd.CallAsync(EtcdMethods.AuthEnable, new EmptyRequest());
    }

    private static async Task<Metadata> LogInAsync(EtcdCaller etcd, string name, string password) =>
        [
            new(
                "token",
                (
                    await etcd.CallAsync(
                        EtcdMethods.Authenticate,
                        new AuthenticateRequest { Name = name, Password = password }
                    )
                ).Token!
            ),
        ];

    private async Task<int> PostAsync(string path, string body, params (string Name, string Value)[] headers)
    {
        using HttpRequestMessage request = new(HttpMethod.Post, path) { Content = new StringContent(body) };
        Array.ForEach(headers, header => request.Headers.Add(header.Name, header.Value));
        using HttpResponseMessage response = await _server.Client.SendAsync(request);
        return (int)response.StatusCode;
    }

    private Task<TxnResponse> TxnAsync(params RequestOp[] operations) =>
        _etcd.CallAsync(EtcdMethods.Txn, new TxnRequest { Success = [.. operations] });

    private async Task<AsyncDuplexStreamingCall<WatchRequest, WatchResponse>> WatchAsync(WatchCreateRequest create)
    {
        var stream = _etcd.Open(EtcdMethods.Watch);
        await stream.CreateAsync(create);
        Assert.True((await stream.NextAsync()).Created);
        return stream;
    }

    private static WatchRequest WatchOfK => new() { CreateRequest = new WatchCreateRequest { Key = Bytes("k") } };

    private static async Task EnableAuthAsync(GrpcCaller etcd)
    {
        await etcd.CallAsync(EtcdMethods.UserAdd, new AuthNameRequest { Name = "root", Password = "secret" });
        await etcd.CallAsync(EtcdMethods.UserGrantRole, new UserGrantRoleRequest { User = "root", Role = "root" });
        await etcd.CallAsync(EtcdMethods.AuthEnable, new EmptyRequest());
    }

    private static async Task<GrpcCaller> LogInAsync(SimulatedCluster cluster)
    {
        AuthenticateRequest root = new() { Name = "root", Password = "secret" };
        AuthenticateResponse login = await cluster.Grpc().CallAsync(EtcdMethods.Authenticate, root);
        return cluster.Grpc(token: login.Token);
    }
}
