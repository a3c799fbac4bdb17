using System.Net.Sockets;
using Grpc.Core;
using RaftStore.Etcd;
using RaftStore.Server.Tests.Support;
using static RaftStore.TestKit.EtcdCaller;

namespace RaftStore.Server.Tests.Etcd;

/// <summary>
/// etcd's services KV and Lease over gRPC. Go clients compare the messages, so every character of them counts.
/// </summary>
public sealed class EtcdKvTests(OneNode node) : IDisposable, IClassFixture<OneNode>
{
    private readonly EtcdCaller _etcd = new(node.BaseAddress);

    public void Dispose() => _etcd.Dispose();

    [Fact]
    public async Task Put_KeyOfTheHttpApi_IsTheSameKey()
    {
        string key = OneNode.Key();
        long first = await node.PutAsync(key, "one");
        PutResponse put = await _etcd.CallAsync(
            EtcdMethods.Put,
            new PutRequest
            {
                Key = Bytes(key),
                Value = Bytes("two"),
                PrevKv = true,
            }
        );

        Assert.Equal((first + 1, "one"), (put.Header!.Revision, Text(put.PrevKv!.Value)));
        Assert.All([put.Header.ClusterId, put.Header.MemberId, put.Header.RaftTerm], number =>
            Assert.NotEqual(0UL, number)
        );
        KeyValue item = Assert.Single((await _etcd.GetAsync(key)).Kvs!);
        Assert.Equal(
            (first, first + 1, 2L, "two"),
            (item.CreateRevision, item.ModRevision, item.Version, Text(item.Value))
        );
        Assert.Equal("two", await node.Client.GetStringAsync("/v1/kv/" + key));
    }

    [Fact]
    public async Task Range_LimitSortAndFilters_AreAppliedInEtcdsOrder()
    {
        string prefix = OneNode.Key() + "/";
        long first = await _etcd.PutAsync(prefix + "c", "1");
        await _etcd.PutAsync(prefix + "a", "2");
        await _etcd.PutAsync(prefix + "b", "3");

        RangeResponse oldest = await _etcd.ListAsync(prefix, range =>
            range with
            {
                Limit = 1,
                SortTarget = SortTarget.Create,
            }
        );
        RangeResponse newer = await _etcd.ListAsync(prefix, range =>
            range with
            {
                MinModRevision = first + 1,
                KeysOnly = true,
            }
        );
        RangeResponse counted = await _etcd.ListAsync(prefix, range => range with { CountOnly = true });

        Assert.Equal((prefix + "c", 3L, true), (Text(Assert.Single(oldest.Kvs!).Key), oldest.Count, oldest.More));
        Assert.Equal((3L, false), (newer.Count, newer.More));
        Assert.Equal(
            [(prefix + "a", ""), (prefix + "b", "")],
            newer.Kvs!.Select(item => (Text(item.Key), Text(item.Value)))
        );
        Assert.Equal((3L, true), (counted.Count, counted.Kvs is null or []));
    }

    [Fact]
    public async Task Range_Revisions_HaveEtcdsErrors()
    {
        string key = OneNode.Key();
        long revision = await _etcd.PutAsync(key, "old");
        await _etcd.PutAsync(key, "new");

        RangeResponse old = await _etcd.CallAsync(
            EtcdMethods.Range,
            new RangeRequest { Key = Bytes(key), Revision = revision }
        );

        Assert.Equal("old", Text(Assert.Single(old.Kvs!).Value));
        Assert.True(old.Header!.Revision > revision, "the header has the present revision");
        Assert.Equal(
            (StatusCode.OutOfRange, "etcdserver: mvcc: required revision is a future revision"),
            await _etcd.RefusalAsync(
                EtcdMethods.Range,
                new RangeRequest { Key = Bytes(key), Revision = revision + 1000 }
            )
        );
    }

    // etcd issue 18667: there the member that is asked refuses, and the others apply the put.
    [Fact]
    public async Task Txn_PutAndReadOfAnInvalidRevision_ChangesNothing()
    {
        string key = OneNode.Key();
        long revision = await _etcd.PutAsync(key, "1");
        TxnRequest invalid = new()
        {
            Success =
            [
                new RequestOp
                {
                    RequestPut = new PutRequest { Key = Bytes(key), Value = Bytes("2") },
                },
                new RequestOp
                {
                    RequestRange = new RangeRequest { Key = Bytes(key), Revision = revision + 1000 },
                },
            ],
        };

        Assert.Equal(
            (StatusCode.OutOfRange, "etcdserver: mvcc: required revision is a future revision"),
            await _etcd.RefusalAsync(EtcdMethods.Txn, invalid)
        );
        Assert.Equal("1", await node.Client.GetStringAsync("/v1/kv/" + key));
    }

    [Fact]
    public async Task Txn_NestedWithRangeCompare_RespondsToEachOperationInItsPlace()
    {
        string prefix = OneNode.Key() + "/";
        await _etcd.PutAsync(prefix + "a", "1");
        RangeRequest all = new() { Key = Bytes(prefix), RangeEnd = Bytes(prefix[..^1] + "0") };
        Compare isNew = new()
        {
            Key = all.Key,
            RangeEnd = all.RangeEnd,
            Target = CompareTarget.Version,
            Result = CompareResult.Equal,
            Version = 1,
        };
        TxnRequest inner = new() { Compare = [isNew], Success = [new RequestOp { RequestRange = all }] };
        RequestOp put = new()
        {
            RequestPut = new PutRequest { Key = Bytes(prefix + "b"), Value = Bytes("2") },
        };

        TxnResponse done = await _etcd.CallAsync(
            EtcdMethods.Txn,
            new TxnRequest { Compare = [isNew], Success = [put, new RequestOp { RequestTxn = inner }] }
        );

        Assert.True(done.Succeeded);
        Assert.Equal(done.Header!.Revision, done.Responses![0].ResponsePut!.Header!.Revision);
        TxnResponse nested = done.Responses[1].ResponseTxn!;
        Assert.True(nested.Succeeded);
        Assert.Equal(["1", "2"], nested.Responses![0].ResponseRange!.Kvs!.Select(item => Text(item.Value)));
        Assert.Equal(
            (StatusCode.InvalidArgument, "etcdserver: duplicate key given in txn request"),
            await _etcd.RefusalAsync(EtcdMethods.Txn, new TxnRequest { Success = [put, put] })
        );
    }

    [Fact]
    public async Task Put_IgnoreValueOrLease_KeepsThem()
    {
        string key = OneNode.Key();
        PutRequest keepsValue = new() { Key = Bytes(key), IgnoreValue = true };
        Assert.Equal(
            (StatusCode.InvalidArgument, "etcdserver: key not found"),
            await _etcd.RefusalAsync(EtcdMethods.Put, keepsValue)
        );
        LeaseGrantResponse lease = await _etcd.CallAsync(EtcdMethods.LeaseGrant, new LeaseGrantRequest { Ttl = 100 });
        await _etcd.PutAsync(key, "kept", lease.Id);

        await _etcd.CallAsync(
            EtcdMethods.Put,
            new PutRequest
            {
                Key = Bytes(key),
                Value = Bytes("other"),
                IgnoreLease = true,
            }
        );
        await _etcd.CallAsync(EtcdMethods.Put, keepsValue);

        KeyValue item = Assert.Single((await _etcd.GetAsync(key)).Kvs!);
        Assert.Equal(("other", 0L), (Text(item.Value), item.Lease));
        Assert.Equal(
            (StatusCode.InvalidArgument, "etcdserver: value is provided"),
            await _etcd.RefusalAsync(EtcdMethods.Put, keepsValue with { Value = Bytes("x") })
        );
    }

    [Fact]
    public async Task Lease_IdOfTheClient_ExpiresLikeAnyOther()
    {
        string prefix = OneNode.Key() + "/";
        const long Id = -7;
        await _etcd.CallAsync(EtcdMethods.LeaseGrant, new LeaseGrantRequest { Id = Id, Ttl = 100 });
        await _etcd.PutAsync(prefix + "a", "1", Id);
        await _etcd.PutAsync(prefix + "b", "1", Id);

        using var renewals = _etcd.Open(EtcdMethods.LeaseKeepAlive);
        await renewals.RequestStream.WriteAsync(new LeaseKeepAliveRequest { Id = Id });
        await renewals.RequestStream.WriteAsync(new LeaseKeepAliveRequest { Id = 123456789 });
        Assert.Equal((Id, 100L), (await renewals.NextAsync() is var renewed ? renewed.Id : 0, renewed.Ttl));
        Assert.Equal(0, (await renewals.NextAsync()).Ttl);
        LeaseTimeToLiveResponse life = await _etcd.CallAsync(
            EtcdMethods.LeaseTimeToLive,
            new LeaseTimeToLiveRequest { Id = Id, Keys = true }
        );
        Assert.Equal([prefix + "a", prefix + "b"], life.Keys!.Select(key => Text(key)));
        Assert.Equal("-7", (string?)(await node.Client.GetAsync("/v1/leases/-7").JsonAsync())["id"]);

        LeaseRevokeResponse revoked = await _etcd.CallAsync(
            EtcdMethods.LeaseRevoke,
            new LeaseRevokeRequest { Id = Id }
        );

        // Other tests' leases expire on this node too, so only the revisions next to the revocation are known.
        Assert.Equal(
            2,
            (await _etcd.ListAsync(prefix, request => request with { Revision = revoked.Header!.Revision - 1 })).Count
        );
        Assert.Equal(0, (await _etcd.ListAsync(prefix)).Count);
        Assert.Equal(
            -1,
            (await _etcd.CallAsync(EtcdMethods.LeaseTimeToLive, new LeaseTimeToLiveRequest { Id = Id })).Ttl
        );
        Assert.Equal(
            (StatusCode.NotFound, "etcdserver: requested lease not found"),
            await _etcd.RefusalAsync(EtcdMethods.LeaseRevoke, new LeaseRevokeRequest { Id = Id })
        );
    }

    [Fact]
    public async Task Authenticate_NoUsers_SaysThatItIsOff() =>
        Assert.Equal(
            (StatusCode.FailedPrecondition, "etcdserver: authentication is not enabled"),
            await _etcd.RefusalAsync(
                EtcdMethods.Authenticate,
                new AuthenticateRequest { Name = "root", Password = "x" }
            )
        );

    // etcdctl 3.4.23 names its first endpoint to every node, and a load balancer passes its own name on.
    [Theory]
    [InlineData("etcd.default.svc:2379")]
    [InlineData("[::1]:2379")]
    [InlineData("[::]:2379")]
    [InlineData(":2379")]
    [InlineData("http://a:1")]
    [InlineData("#initially=[a:1;b:2]")]
    [InlineData("a:1,b:2")]
    [InlineData("/run/etcd.sock")]
    [InlineData("[fe80::1%eth0]:2379")]
    public async Task AnyCall_ForeignHost_IsServed(string authority)
    {
        // HttpClient sends only valid authorities, so these are raw frames: empty settings, the headers, and a request
        // for the key "a".
        string[] fields =
        [
            ":method",
            "POST",
            ":scheme",
            "http",
            ":path",
            "/etcdserverpb.KV/Range",
            ":authority",
            authority,
            "content-type",
            "application/grpc",
        ];
        byte[] headers =
        [
            .. fields
                .Chunk(2)
                .SelectMany(field =>
                    Bytes($"\0{(char)field[0].Length}{field[0]}{(char)field[1].Length}{field[1]}").ToArray()
                ),
        ];
        using TcpClient connection = new("127.0.0.1", node.BaseAddress.Port);
        await connection
            .GetStream()
            .WriteAsync(
                (byte[])
                    [
                        .. "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"u8,
                        0,
                        0,
                        0,
                        4,
                        0,
                        0,
                        0,
                        0,
                        0,
                        0,
                        0,
                        (byte)headers.Length,
                        1,
                        4,
                        0,
                        0,
                        0,
                        1,
                        .. headers,
                        0,
                        0,
                        8,
                        0,
                        1,
                        0,
                        0,
                        0,
                        1,
                        0,
                        0,
                        0,
                        0,
                        3,
                        0x0A,
                        1,
                        (byte)'a',
                    ]
            );

        // Only a call that succeeds gets a DATA frame.
        const byte Data = 0,
            Reset = 3;
        byte[] frame = new byte[9];
        do
        {
            await connection.GetStream().ReadExactlyAsync(frame);
            await connection.GetStream().ReadExactlyAsync(new byte[(frame[1] << 8) + frame[2]]);
            Assert.NotEqual(Reset, frame[3]);
        } while (frame[3] != Data);
    }

    // As in rpc.proto of etcd 3.7. Kubernetes 1.37 asks for this first.
    [Fact]
    public async Task RangeStream_ManyKeys_OnlyTheLastMessageHasHeaderAndCount()
    {
        string prefix = OneNode.Key();
        await Task.WhenAll(
            Enumerable.Range(10, 40).Select(i => _etcd.PutAsync($"{prefix}/{i}", new string('x', 100_000)))
        );
        RangeRequest request = new()
        {
            Key = Bytes(prefix + "/"),
            RangeEnd = Bytes(prefix + "0"),
            Limit = 39,
        };

        List<RangeResponse> parts =
        [
            .. (await _etcd.ReadAllAsync(EtcdMethods.RangeStream, request)).Select(part => part.RangeResponse!),
        ];

        Assert.Equal(
            Enumerable.Range(10, 39).Select(i => $"{prefix}/{i}"),
            parts.SelectMany(part => part.Kvs ?? []).Select(key => Text(key.Key))
        );
        Assert.True(parts.Count > 1);
        Assert.All(parts[..^1], part => Assert.Equal((null, false, 0), (part.Header, part.More, part.Count)));
        Assert.Equal((true, 40), (parts[^1].More, parts[^1].Count));
        Assert.NotNull(parts[^1].Header);
        foreach (
            RangeRequest other in new[]
            {
                request with
                {
                    SortOrder = SortOrder.Descend,
                },
                request with
                {
                    MinModRevision = 1,
                },
            }
        )
        {
            Assert.Equal(StatusCode.Unimplemented, (await _etcd.RefusalAsync(EtcdMethods.RangeStream, other)).Code);
        }
    }
}
