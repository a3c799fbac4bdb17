using System.Net;
using Grpc.Core;
using RaftStore.Client;
using RaftStore.Contracts;
using RaftStore.Etcd;
using RaftStore.Simulation;
using RaftStore.Simulation.Http;
using RaftStore.Simulation.Machines;
using static RaftStore.TestKit.EtcdCaller;

namespace RaftStore.EndToEnd.Tests.EtcdApi;

/// <summary>
/// The HTTP API, the .NET client and etcd's API share their locks and elections. Each test runs in virtual time.
/// </summary>
public sealed class SharedLockTests
{
    private const string Name = "job";

    /// <summary>Long enough for any request that could end to do so.</summary>
    private static readonly TimeSpan Settling = TimeSpan.FromSeconds(3);

    [Fact]
    public void Lock_CallersOfEveryKind_GetItInTheOrderOfArrival() => SimulatedCluster.Run(nodes: 3, async cluster =>
        {
            GrpcCaller etcd = cluster.Grpc(cluster.Nodes[0]);
            using HttpClient http = cluster.Http(cluster.Nodes[1]);
            await using RaftStoreClient client = cluster.Client();
            await client.PutAsync(Name + "/state", "not a claim");

            LockResponse first = await LockAsync(etcd, await GrantAsync(etcd));
            Task<HttpResponseMessage> second = http.PostAsJsonAsync(
                "/v1/locks/" + Name,
                new { ttl = "2s", wait = "1m" }
            );
            await QueuedAsync(cluster, 2);
            Task<ILockHandle> third = client.Locks.AcquireAsync(Name);
            await QueuedAsync(cluster, 3);
            Task<LockResponse> fourth = LockAsync(etcd, await GrantAsync(etcd));
            await cluster.DelayAsync(Settling);
            Assert.False(second.IsCompleted || third.IsCompleted || fourth.IsCompleted);

            await etcd.CallAsync(EtcdMethods.Unlock, new UnlockRequest { Key = first.Key });
            using HttpResponseMessage granted = await second;
            LockInfo held = (await granted.Content.ReadFromJsonAsync<LockInfo>())!;
            Assert.False(third.IsCompleted || fourth.IsCompleted);

            // Nobody renews the second holder's lease.
            ILockHandle handle = await third;
            await cluster.DelayAsync(Settling);
            Assert.True(handle.Fence.Token > held.Token);
            Assert.False(fourth.IsCompleted);

            await handle.DisposeAsync();
            await fourth;
        });

    [Fact]
    public void Election_DotNetCandidate_IsSeenByEtcdsObserversAndFollowedByEtcdsCandidate() =>
        SimulatedCluster.Run(nodes: 3, async cluster =>
        {
            GrpcCaller etcd = cluster.Grpc();
            await using RaftStoreClient client = cluster.Client();
            using GrpcStream<LeaderRequest, LeaderResponse> observer = etcd.Open(
                EtcdMethods.Observe,
                new LeaderRequest { Name = Bytes(Name) }
            );
            observer.Complete();
            await cluster.DelayAsync(Settling);
            await client.PutAsync(Name + "/state", "not a candidate");

            ILeadership leader = await client.Elections.CampaignAsync(Name, "first");
            CampaignRequest rival = new()
            {
                Name = Bytes(Name),
                Value = Bytes("rival"),
                Lease = await GrantAsync(etcd),
            };
            Task<CampaignResponse> campaign = etcd.CallAsync(EtcdMethods.Campaign, rival);
            await leader.ProclaimAsync("second");
            Assert.Equal("second", (await client.GetAsync(Name))!.Value.ToString());
            await cluster.DelayAsync(Settling);
            Assert.False(campaign.IsCompleted);
            await leader.ResignAsync();
            await campaign;

            foreach (string value in (string[])["first", "second", "rival"])
            {
                LeaderResponse? seen = await observer.ReadAsync();
                Assert.Equal(value, Text(seen!.Kv!.Value));
            }
        });

    // Defect: the other call heard that its session had expired.
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Lock_OtherCallWithTheSameLeaseFails_KeepsWaiting(bool isFirstThatFails) =>
        SimulatedCluster.Run(nodes: 1, async cluster =>
        {
            GrpcCaller etcd = cluster.Grpc();
            LockResponse holder = await LockAsync(etcd, await GrantAsync(etcd));
            LockRequest request = new() { Name = Bytes(Name), Lease = await GrantAsync(etcd) };
            using GrpcStream<LockRequest, LockResponse> first = await StartAsync();
            using GrpcStream<LockRequest, LockResponse> second = await StartAsync();

            (isFirstThatFails ? first : second).Dispose();

            Task<LockResponse?> staying = (isFirstThatFails ? second : first).ReadAsync();
            await cluster.DelayAsync(Settling);
            Assert.False(staying.IsCompleted);
            await etcd.CallAsync(EtcdMethods.Unlock, new UnlockRequest { Key = holder.Key });
            Assert.NotNull(await staying);

            async Task<GrpcStream<LockRequest, LockResponse>> StartAsync()
            {
                GrpcStream<LockRequest, LockResponse> call = etcd.Open(EtcdMethods.Lock, request);
                call.Complete();
                await cluster.DelayAsync(Settling);
                return call;
            }
        });

    // Defect: the first call kept trying to leave the queue, and deleted the key that the second call had been given.
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Lock_FailedCallLeavesLate_ReleasesTheLockUnlessItWasRetried(bool isRetried) =>
        SimulatedCluster.Run(nodes: 3, async cluster =>
        {
            SimulatedMachine cut = cluster.Nodes.First(node => node != cluster.Leader);
            GrpcCaller etcd = cluster.Grpc(cluster.Leader);
            GrpcCaller isolated = cluster.Grpc(cut);
            foreach (long lease in (long[])[1, 2, 3])
            {
                await etcd.CallAsync(EtcdMethods.LeaseGrant, new LeaseGrantRequest { Id = lease, Ttl = 3600 });
            }

            LockResponse first = await LockAsync(etcd, 1);
            Task<LockResponse> failing = LockAsync(isolated, 2);
            await QueueIsAsync("job/1:1", "job/2:1");
            cluster.Isolate(cut);
            Assert.Equal(StatusCode.Unavailable, (await Assert.ThrowsAsync<RpcException>(() => failing)).StatusCode);
            Task again = isRetried ? LockAsync(etcd, 2) : Task.CompletedTask;
            Task<LockResponse> third = LockAsync(etcd, 3);
            await QueueIsAsync("job/1:1", "job/2:1", "job/3:1");
            await etcd.CallAsync(EtcdMethods.Unlock, new UnlockRequest { Key = first.Key });
            await again;

            cluster.Heal();
            await isolated.CallAsync(EtcdMethods.Put, new PutRequest { Key = Bytes("healed") });

            // Nothing shows that a failed call has given up without a change. It tries four times a second.
            await (isRetried ? cluster.DelayAsync(TimeSpan.FromSeconds(2)) : third);

            Assert.Equal(isRetried ? ["job/2:1", "job/3:1"] : (string[])["job/3:1"], await QueueAsync());
            Assert.Equal(!isRetried, third.IsCompleted);

            async Task<string[]> QueueAsync()
            {
                RangeResponse queue = await etcd.CallAsync(
                    EtcdMethods.Range,
                    new RangeRequest { Key = Bytes("job/"), RangeEnd = Bytes("job0") }
                );
                return [.. queue.Kvs!.Select(key => $"{Text(key.Key)}:{key.Version}")];
            }

            Task QueueIsAsync(params string[] keys) =>
                cluster.UntilAsync(async () => (await QueueAsync()).SequenceEqual(keys));
        });

    // The later request is the one that may delete the key, so the earlier one must ask for it again before it returns
    // the lock.
    [Fact]
    public void Lock_LaterCallWithTheSameLeaseLeavesLate_DoesNotReleaseIt() =>
        SimulatedCluster.Run(nodes: 3, async cluster =>
        {
            SimulatedMachine cut = cluster.Nodes.First(node => node != cluster.Leader);
            GrpcCaller etcd = cluster.Grpc(cluster.Leader);
            LockResponse holder = await LockAsync(etcd, await GrantAsync(etcd));
            long lease = await GrantAsync(etcd);
            Task<LockResponse> staying = LockAsync(etcd, lease);
            await QueuedAsync(cluster, 2);
            Task<LockResponse> failing = LockAsync(cluster.Grpc(cut), lease);
            await cluster.DelayAsync(Settling);
            cluster.Isolate(cut);
            await Assert.ThrowsAsync<RpcException>(() => failing);

            await etcd.CallAsync(EtcdMethods.Unlock, new UnlockRequest { Key = holder.Key });
            await staying;
            cluster.Heal();
            await cluster.DelayAsync(5 * Settling);

            Assert.Equal(lease, cluster.Leader!.Replica!.View!.Locks.Holder(Bytes(Name).Span)?.Lease);
        });

    // Defect: any write to a waiter's key was taken for a retry. So the key stayed when the call ended, and came back
    // when it was deleted.
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Lock_KeyOfAWaiterWasWritten_EndsWithTheCallOrItsDeletion(bool isCancelled) =>
        SimulatedCluster.Run(nodes: 1, async cluster =>
        {
            GrpcCaller etcd = cluster.Grpc();
            await LockAsync(etcd, await GrantAsync(etcd));
            long lease = await GrantAsync(etcd);
            byte[] key = Kv.Locks.LockClaim.KeyOf(Bytes(Name).Span, lease);
            using GrpcStream<LockRequest, LockResponse> call = etcd.Open(
                EtcdMethods.Lock,
                new LockRequest { Name = Bytes(Name), Lease = lease }
            );
            call.Complete();
            await QueuedAsync(cluster, 2);
            await etcd.CallAsync(
                EtcdMethods.Put,
                new PutRequest
                {
                    Key = key,
                    Value = Bytes("new"),
                    Lease = lease,
                }
            );

            if (isCancelled)
            {
                call.Dispose();
            }
            else
            {
                await etcd.CallAsync(EtcdMethods.Unlock, new UnlockRequest { Key = key });
                Assert.Equal(
                    "mutex: session is expired",
                    (await Assert.ThrowsAsync<RpcException>(call.ReadAsync)).Status.Detail
                );
            }

            await QueuedAsync(cluster, 1);
        });

    [Fact]
    public void Lock_WaitTimesOut_LeavesNeitherKeyNorLease() => SimulatedCluster.Run(nodes: 1, async cluster =>
        {
            GrpcCaller etcd = cluster.Grpc();
            using HttpClient http = cluster.Http();
            await LockAsync(etcd, await GrantAsync(etcd));

            using HttpResponseMessage refused = await http.PostAsJsonAsync(
                "/v1/locks/" + Name,
                new { ttl = "1h", wait = "1s" }
            );

            Assert.Equal(HttpStatusCode.Conflict, refused.StatusCode);
            Assert.Single((await http.GetFromJsonAsync<LeaseList>("/v1/leases"))!.Leases);
            await QueuedAsync(cluster, 1);
        });

    [Theory]
    [InlineData("3s")]
    [InlineData("6s")]
    [InlineData("9s")]
    public void Lock_WaiterCannotLeaveTheQueue_OutcomeIsUnknown(string wait) =>
        SimulatedCluster.Run(nodes: 3, async cluster =>
        {
            GrpcCaller etcd = cluster.Grpc();
            using HttpClient http = cluster.Http(cluster.Leader);
            await LockAsync(etcd, await GrantAsync(etcd));
            Task<HttpResponseMessage> waiting = http.PostAsJsonAsync("/v1/locks/" + Name, new { ttl = "1m", wait });
            await cluster.DelayAsync(TimeSpan.FromSeconds(1));

            cluster.Isolate(cluster.Leader!);

            using HttpResponseMessage refused = await waiting;
            Assert.Contains("\"outcome\":\"unknown\"", await refused.Content.ReadAsStringAsync());
        });

    [Fact]
    public void Lock_AllItsKeysAreDeleted_HolderIsToldAndWaiterAsksAgain() =>
        SimulatedCluster.Run(nodes: 3, async cluster =>
        {
            await using RaftStoreClient client = cluster.Client();
            await using ILockHandle held = await client.Locks.AcquireAsync(Name);
            Task<ILockHandle> waiting = client.Locks.AcquireAsync(Name);
            await cluster.DelayAsync(2 * Settling);

            await client.DeleteRangeAsync(KeyRange.Prefix(Name + "/"));

            await using ILockHandle next = await waiting;
            await cluster.DelayAsync(2 * Settling);
            Assert.True(held.Lost.IsCancellationRequested);
            Assert.False(next.Lost.IsCancellationRequested);
        });

    [Fact]
    public void Revert_OfALocksPrefix_NeitherRestoresNorDeletesAClaim() =>
        SimulatedCluster.Run(nodes: 1, async cluster =>
        {
            using HttpClient http = cluster.Http();
            await using RaftStoreClient client = cluster.Client();
            ILockHandle former = await client.Locks.AcquireAsync(Name);
            await former.DisposeAsync();
            await using ILockHandle held = await client.Locks.AcquireAsync(Name);

            using HttpResponseMessage reverted = await http.PostAsJsonAsync(
                $"/v1/revert?prefix={Name}/",
                new { to = $"{former.Fence.Token}" }
            );

            Assert.Equal(HttpStatusCode.OK, reverted.StatusCode);
            ListResult left = await client.ListAsync(KeyRange.Prefix(Name + "/"));
            Assert.Equal(held.Fence.Token, Assert.Single(left.Entries).CreateRevision);
        });

    private static async Task<long> GrantAsync(GrpcCaller etcd)
    {
        LeaseGrantResponse lease = await etcd.CallAsync(EtcdMethods.LeaseGrant, new LeaseGrantRequest { Ttl = 3600 });
        return lease.Id;
    }

    private static Task<LockResponse> LockAsync(GrpcCaller etcd, long lease) =>
        etcd.CallAsync(EtcdMethods.Lock, new LockRequest { Name = Bytes(Name), Lease = lease });

    private static Task QueuedAsync(SimulatedCluster cluster, int claims) =>
        cluster.UntilAsync(() => cluster.Leader!.Replica!.View!.Locks.QueueLength(Bytes(Name).Span) == claims);
}
