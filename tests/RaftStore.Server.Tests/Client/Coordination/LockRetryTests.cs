using System.Net;
using RaftStore.Contracts;
using RaftStore.Simulation;
using RaftStore.Simulation.Machines;

namespace RaftStore.Client.Tests.Coordination;

/// <summary>Only an idempotency key makes a lock request the retry of another. In virtual time.</summary>
public sealed class LockRetryTests
{
    private static readonly TimeSpan Ttl = TimeSpan.FromSeconds(10);

    [Fact]
    public void Waiter_RetriesOnAnotherNodeAndLeavesTheFirst_KeepsItsPlace() =>
        SimulatedCluster.Run(nodes: 3, async cluster =>
        {
            await using RaftStoreClient client = cluster.Client();
            ILockHandle holder = await client.Locks.AcquireAsync("job");
            using CancellationTokenSource leave = new();
            Task<HttpResponseMessage> first = PostAsync(cluster, cluster.Nodes[0], "mine", leave.Token);
            await cluster.DelayAsync(TimeSpan.FromSeconds(1));
            Task<HttpResponseMessage> rival = PostAsync(cluster, cluster.Nodes[2], "the-rivals");
            await cluster.DelayAsync(TimeSpan.FromSeconds(1));

            Task<HttpResponseMessage> retry = PostAsync(cluster, cluster.Nodes[1], "mine");
            await cluster.DelayAsync(TimeSpan.FromSeconds(1));
            await ClientRuntime.CancelAsync(leave);
            await Assert.ThrowsAnyAsync<OperationCanceledException>(() => first);
            await cluster.DelayAsync(2 * Ttl);
            await holder.DisposeAsync();

            using HttpResponseMessage granted = await retry;
            Assert.Equal(HttpStatusCode.OK, granted.StatusCode);
            Assert.False(rival.IsCompleted);
        });

    // Without a session, the client of 1.0.0-rc.2 sends no key, and repeats only its owner.
    [Theory]
    [InlineData(true, true)]
    [InlineData(false, true)]
    [InlineData(false, false)]
    public void Client_LosesThreeResponses_GetsTheLockAloneWithinOneTtl(bool hasSession, bool sendsKey) =>
        SimulatedCluster.Run(nodes: 3, async cluster =>
        {
            await using RaftStoreClient client = cluster.Client(options =>
            {
                options.ExactlyOnce = hasSession;
                Func<SocketsHttpHandler, HttpMessageHandler> connect = options.ConfigureHandler!;
                options.ConfigureHandler = sockets => new ResponseDropper(connect(sockets), count: 3, sendsKey);
            });
            DateTimeOffset start = cluster.TimeOfDay;

            await using ILockHandle held = await client.Locks.AcquireAsync("job", new LockOptions { Ttl = Ttl });

            TimeSpan slack = TimeSpan.FromSeconds(2);
            Assert.InRange(cluster.TimeOfDay - start, sendsKey ? TimeSpan.Zero : Ttl, sendsKey ? slack : Ttl + slack);
            using HttpClient http = cluster.Http();
            LockInfo seen = (await http.GetFromJsonAsync<LockInfo>("/v1/locks/job"))!;
            Assert.Equal((held.Fence.Token, held.Lease, 0), (seen.Token, seen.Lease, seen.Waiting));
        });

    /// <summary>Every caller has the same owner.</summary>
    private static async Task<HttpResponseMessage> PostAsync(
        SimulatedCluster cluster,
        SimulatedMachine node,
        string idempotencyKey,
        CancellationToken cancellationToken = default
    )
    {
        using HttpClient http = cluster.Http(node);
        http.DefaultRequestHeaders.Add("Idempotency-Key", idempotencyKey);
        return await http.PostAsJsonAsync("/v1/locks/job", new { wait = "1m", owner = "host-7" }, cancellationToken);
    }

    /// <summary>Loses the responses to the first lock requests, after the cluster has applied them.</summary>
    private sealed class ResponseDropper(HttpMessageHandler inner, int count, bool sendsKey) : DelegatingHandler(inner)
    {
        private int _dropped;

        protected override async Task<HttpResponseMessage> SendAsync(
            HttpRequestMessage request,
            CancellationToken cancellationToken
        )
        {
            if (!sendsKey)
            {
                request.Headers.Remove("Idempotency-Key");
            }

            HttpResponseMessage response = await base.SendAsync(request, cancellationToken);
            bool isLockRequest =
                request.Method == HttpMethod.Post && request.RequestUri!.AbsolutePath == "/v1/locks/job";
            if (isLockRequest && _dropped++ < count)
            {
                response.Dispose();
                throw new HttpRequestException(HttpRequestError.ResponseEnded, "The response was lost.");
            }

            return response;
        }
    }
}
