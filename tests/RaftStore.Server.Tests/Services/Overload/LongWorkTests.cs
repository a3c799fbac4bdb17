using System.Net;
using System.Text;
using Grpc.Core;
using RaftStore.Cluster.Overload;
using RaftStore.Etcd;
using RaftStore.Simulation;
using RaftStore.Simulation.Http;
using static RaftStore.Server.Tests.Support.Budgets;
using static RaftStore.TestKit.EtcdCaller;

namespace RaftStore.Services.Tests.Overload;

/// <summary>Which requests are long work, and at what rate they run. All tests run in virtual time.</summary>
public sealed class LongWorkTests
{
    private const int CostPerSecond = 3_000_000;

    private const int Keys = 1000;

    /// <summary>
    /// What one comparison of <see cref="Comparing"/> costs: ten for each key, and ten more for each KiB of the
    /// operand.
    /// </summary>
    private const int CostPerCompare = Keys * 10 * (1 + OperandKiB);

    private const int OperandKiB = 9;

    /// <summary>The lease of all keys of <see cref="FillAsync"/>.</summary>
    private const long LargeLease = 7;

    private const long EmptyLease = 8;

    /// <summary>One write of each long kind. Each deletes all keys of <see cref="FillAsync"/>.</summary>
    public static TheoryData<string, string, string?> LongWrites =>
        new()
        {
            { "DELETE", "/v1/kv?prefix=k/", null },
            { "POST", "/v3/kv/deleterange", """{"key":"aw==","range_end":"bA=="}""" },
            { "POST", "/v3/kv/txn", """{"success":[{"request_delete_range":{"key":"aw==","range_end":"bA=="}}]}""" },
            { "DELETE", $"/v1/leases/{LargeLease}", null },
            { "POST", "/v3/lease/revoke", $$"""{"ID":{{LargeLease}}}""" },
            { "POST", "/v1/revert?prefix=k/", """{"to":"1"}""" },
        };

    // Defect: reverts and revocations were charged, but never waited.
    [Theory]
    [MemberData(nameof(LongWrites))]
    public void LongWrite_OfAClientInDebt_IsRefusedAndChangesNothing(string method, string target, string? body) =>
        SimulatedCluster.Run(nodes: 1, async cluster =>
        {
            await FillAsync(cluster.Grpc(), isLeased: !target.Contains("revert"));
            (await OwnLoadAsync(cluster)).AddDebt(TimeSpan.FromSeconds(30));

            HttpResponseMessage refused = await SendAsync(cluster, method, target, body);

            Assert.Equal(HttpStatusCode.TooManyRequests, refused.StatusCode);
            Assert.Equal(HttpStatusCode.OK, (await SendAsync(cluster, "GET", "/v1/kv/k/0")).StatusCode);
            await cluster.DelayAsync(refused.Headers.RetryAfter!.Delta!.Value);
            Assert.True((await SendAsync(cluster, method, target, body)).IsSuccessStatusCode);
            Assert.Equal(HttpStatusCode.NotFound, (await SendAsync(cluster, "GET", "/v1/kv/k/0")).StatusCode);
        });

    [Theory]
    [MemberData(nameof(LongWrites))]
    public void LongWrite_OfEachKind_BecomesDebt(string method, string target, string? body) =>
        SimulatedCluster.Run(nodes: 1, async cluster =>
        {
            await FillAsync(cluster.Grpc(), isLeased: !target.Contains("revert"));
            ClientLoad own = await OwnLoadAsync(cluster);
            own.AddDebt(ClientLoad.Allowance);

            // Each other client in debt raises the price, until even these few keys cost a noticeable time.
            for (int other = 0; other < 1000; other++)
            {
                cluster
                    .Nodes[0]
                    .Services!.Fairness.Clients.OfWorking(Account($"{other}"))
                    .AddDebt(TimeSpan.FromHours(1));
            }

            Assert.True((await SendAsync(cluster, method, target, body)).IsSuccessStatusCode);

            Assert.True(own.Wait > TimeSpan.FromMilliseconds(100), $"the client must wait {own.Wait}");
        });

    [Fact]
    public void ShortRequests_OfAClientInDebt_AreServed() => SimulatedCluster.Run(nodes: 1, async cluster =>
        {
            GrpcCaller etcd = cluster.Grpc();
            await FillAsync(etcd, isLeased: true);
            (await OwnLoadAsync(cluster)).AddDebt(TimeSpan.FromHours(1));

            await etcd.CallAsync(EtcdMethods.Txn, new TxnRequest { Success = [Put("a"), Put("b")] });
            await etcd.CallAsync(EtcdMethods.Range, new RangeRequest { Key = Bytes("a") });
            await etcd.CallAsync(
                EtcdMethods.Txn,
                new TxnRequest { Success = [new RequestOp { RequestRange = new() { Key = Bytes("a") } }] }
            );
            await etcd.CallAsync(EtcdMethods.DeleteRange, new DeleteRangeRequest { Key = Bytes("a") });
            (await SendAsync(cluster, "POST", $"/v1/leases/{LargeLease}/keepalive")).EnsureSuccessStatusCode();
            (await SendAsync(cluster, "DELETE", $"/v1/leases/{EmptyLease}")).EnsureSuccessStatusCode();
            await using Client.RaftStoreClient client = cluster.Client();
            Assert.All(await Concurrently.RunAsync(20, n => client.GetAsync($"k/{n}")), Assert.NotNull);

            Assert.Equal(HttpStatusCode.TooManyRequests, (await SendAsync(cluster, "GET", "/v1/kv")).StatusCode);
        });

    [Theory]
    [InlineData(1)]
    [InlineData(3)]
    public void Comparisons_FloodAFollower_AreAppliedAtTheRate(int callers) =>
        SimulatedCluster.Run(nodes: 3, async cluster =>
        {
            const int Compares = 5,
                Calls = 24;
            GrpcCaller etcd = cluster.Grpc(cluster.Nodes.First(node => node != cluster.Leader));
            await FillAsync(etcd);
            DateTimeOffset start = cluster.TimeOfDay;

            await Task.WhenAll(
                Enumerable
                    .Range(0, callers)
                    .Select(async _ =>
                    {
                        for (int call = 0; call < Calls / callers; call++)
                        {
                            Assert.True((await etcd.CallAsync(EtcdMethods.Txn, Comparing(Compares))).Succeeded);
                        }
                    })
            );

            // The first second's worth does not wait, and those in flight at the end are paid for later.
            double seconds = (double)Calls * Compares * CostPerCompare / CostPerSecond;
            Assert.InRange((cluster.TimeOfDay - start).TotalSeconds, seconds - 2, seconds);
        });

    [Fact]
    public void Comparisons_AllSentBeforeAnyIsCharged_AreRefusedBeyondTheClientsSeats() =>
        SimulatedCluster.Run(nodes: 1, async cluster =>
        {
            GrpcCaller etcd = cluster.Grpc();
            await FillAsync(etcd);
            TxnRequest costly = Comparing(times: CostPerSecond / CostPerCompare);

            Exception?[] failures = await Task.WhenAll(
                Enumerable
                    .Range(0, 2 * ClientLoad.WriteSeats)
                    .Select(async _ => await Record.ExceptionAsync(() => etcd.CallAsync(EtcdMethods.Txn, costly)))
            );

            // The first of them costs exactly the allowance, so one more starts in its seat.
            int applied = failures.Count(failure => failure is null);
            Assert.InRange(applied, ClientLoad.WriteSeats, ClientLoad.WriteSeats + 1);
            Assert.All(failures.OfType<Exception>(), failure =>
                Assert.Equal(StatusCode.ResourceExhausted, Assert.IsType<RpcException>(failure).StatusCode)
            );
            RangeResponse written = await etcd.CallAsync(EtcdMethods.Range, new RangeRequest { Key = Bytes("y") });
            Assert.Equal(applied, written.Kvs![0].Version);
            Assert.All(cluster.Nodes[0].Services!.Fairness.Levels, level => Assert.Equal(0, level.Load.UsedSeats));
        });

    // Defect: eight large reverts through each node made another client's puts time out.
    [Fact]
    public void LongWrites_KnownToBeLarge_RunOneAtATime() => SimulatedCluster.Run(nodes: 3, async cluster =>
        {
            GrpcCaller etcd = cluster.Grpc(cluster.Nodes[0]);
            await FillAsync(etcd);
            ClientLoad load = await OwnLoadAsync(cluster);
            cluster.Isolate(cluster.Nodes[0]);

            Task both = Task.WhenAll(
                etcd.CallAsync(EtcdMethods.Txn, Comparing(100)),
                etcd.CallAsync(EtcdMethods.Txn, Comparing(100))
            );
            await cluster.DelayAsync(TimeSpan.FromSeconds(1));
            Assert.Equal(1, load.Writes.Load.Waiting);

            await Assert.ThrowsAsync<RpcException>(() => both);
        });

    // Defect: the previews of reverts that had to wait took the processor from the revert that was being applied.
    [Fact]
    public void Reverts_OfOneClient_TakeTurnsBeforeTheirPreviews() => SimulatedCluster.Run(nodes: 3, async cluster =>
        {
            ClientLoad load = await OwnLoadAsync(cluster);
            cluster.Isolate(cluster.Nodes[0]);

            Task all = Concurrently.RunAsync(3, _ =>
                SendAsync(cluster, "POST", "/v1/revert?prefix=k/", """{"to":"1"}""")
            );
            await cluster.DelayAsync(TimeSpan.FromMilliseconds(100));
            Assert.Equal(2, load.Writes.Load.Waiting);

            await all;
            Assert.True(load.Writes.IsIdle);
        });

    // Defect: two nodes that had waited for the same large write proposed theirs together.
    [Theory]
    [InlineData(1, 0)]
    [InlineData(100, 3)]
    public void LongWrite_KnownToBeLarge_CatchesUpSeveralTimesFirst(int compares, int looks) =>
        SimulatedCluster.Run(nodes: 3, async cluster =>
        {
            GrpcCaller etcd = cluster.Grpc(cluster.Nodes[0]);
            await FillAsync(etcd);
            Node.NodeCounters counters = cluster.Nodes[0].Services!.Node.StartedReplica.Counters;
            long before = counters.ConfirmedReads;

            await Record.ExceptionAsync(() => etcd.CallAsync(EtcdMethods.Txn, Comparing(compares)));

            Assert.Equal(looks, counters.ConfirmedReads - before);
        });

    // Defect: a write that timed out was free, though it was applied later.
    [Fact]
    public void LongWrite_ThatTimesOut_PaysItsEstimate() => SimulatedCluster.Run(nodes: 3, async cluster =>
        {
            GrpcCaller etcd = cluster.Grpc(cluster.Nodes[0]);
            await FillAsync(etcd);
            ClientLoad load = await OwnLoadAsync(cluster);
            cluster.Isolate(cluster.Nodes[0]);

            await Assert.ThrowsAsync<RpcException>(() => etcd.CallAsync(EtcdMethods.Txn, Comparing(50)));

            Assert.True(load.HasDebt);
        });

    /// <summary>The load of the test's client on the first node.</summary>
    private static async Task<ClientLoad> OwnLoadAsync(SimulatedCluster cluster)
    {
        await SendAsync(cluster, "DELETE", "/v1/kv?prefix=none/");
        return cluster.Nodes[0].Services!.Fairness.Clients.Levels[0].Owner!;
    }

    private static Task<HttpResponseMessage> SendAsync(
        SimulatedCluster cluster,
        string method,
        string target,
        string? body = null
    )
    {
        StringContent? content = body is null ? null : new(body, Encoding.UTF8, "application/json");
        return cluster.Http().SendAsync(new HttpRequestMessage(new HttpMethod(method), target) { Content = content });
    }

    private static RequestOp Put(string key, long lease = 0) =>
        new()
        {
            RequestPut = new() { Key = Bytes(key), Lease = lease },
        };

    private static async Task FillAsync(GrpcCaller etcd, bool isLeased = false)
    {
        await etcd.CallAsync(EtcdMethods.LeaseGrant, new LeaseGrantRequest { Id = LargeLease, Ttl = 3600 });
        await etcd.CallAsync(EtcdMethods.LeaseGrant, new LeaseGrantRequest { Id = EmptyLease, Ttl = 3600 });
        long lease = isLeased ? LargeLease : 0;
        foreach (int[] keys in Enumerable.Range(0, Keys).Chunk(100))
        {
            await etcd.CallAsync(
                EtcdMethods.Txn,
                new TxnRequest { Success = [.. keys.Select(key => Put($"k/{key}", lease))] }
            );
        }
    }

    /// <summary>Writes the key <c>y</c> after comparing the values of <see cref="FillAsync"/>.</summary>
    private static TxnRequest Comparing(int times)
    {
        Compare differs = new()
        {
            Key = Bytes("k"),
            RangeEnd = Bytes("l"),
            Target = CompareTarget.Value,
            Result = CompareResult.NotEqual,
            Value = new byte[OperandKiB << 10],
        };
        return new TxnRequest { Compare = [.. Enumerable.Repeat(differs, times)], Success = [Put("y")] };
    }
}
