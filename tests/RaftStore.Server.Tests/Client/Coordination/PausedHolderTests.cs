using RaftStore.DistributedLock;
using RaftStore.Simulation;

namespace RaftStore.Client.Tests.Coordination;

/// <summary>
/// A process that does not run for a TTL loses what it holds, and knows that as soon as it runs again. In virtual time.
/// </summary>
public sealed class PausedHolderTests
{
    private static readonly TimeSpan Ttl = TimeSpan.FromSeconds(10);

    public static TheoryData<string> Kinds => ["lock", "lease", "leadership", "DistributedLock"];

    [Theory]
    [MemberData(nameof(Kinds))]
    public void Lost_ReadBeforeThePause_IsCancelledWhenTheProcessWakes(string kind) =>
        SimulatedCluster.Run(1, async cluster =>
        {
            await using RaftStoreClient client = cluster.Client();
            Func<CancellationToken> readLost = await HoldAsync(client, kind);
            CancellationToken lost = readLost();
            Assert.False(lost.IsCancellationRequested);

            // The cluster still has the lease after this pause, so only the client's clock can tell.
            await cluster.PauseProcessAsync(Ttl * 0.96);

            Assert.True(lost.IsCancellationRequested);
        });

    [Theory]
    [MemberData(nameof(Kinds))]
    public void Lost_ReadBeforeAnyOtherThreadWakes_IsCancelled(string kind) => SimulatedCluster.Run(1, async cluster =>
        {
            JumpingClock clock = null!;
            await using RaftStoreClient client = cluster.Client(options =>
                options.TimeProvider = clock = new JumpingClock(options.TimeProvider)
            );
            Func<CancellationToken> readLost = await HoldAsync(client, kind);

            clock.Jump(Ttl * 0.9);
            Assert.False(readLost().IsCancellationRequested);
            clock.Jump(Ttl * 0.06);
            Assert.True(readLost().IsCancellationRequested);
        });

    [Theory]
    [MemberData(nameof(Kinds))]
    public void Lost_RenewalIsConfirmedAfterTheExpiry_IsCancelled(string kind) =>
        SimulatedCluster.Run(1, async cluster =>
        {
            JumpingClock clock = null!;
            int renewals = 0;
            await using RaftStoreClient client = cluster.Client(options =>
            {
                clock = new JumpingClock(options.TimeProvider);
                options.TimeProvider = clock;
                Func<SocketsHttpHandler, HttpMessageHandler> connect = options.ConfigureHandler!;
                options.ConfigureHandler = sockets => new RenewalObserver(connect(sockets), OnRenewed);
            });
            Func<CancellationToken> readLost = await HoldAsync(client, kind);

            await cluster.UntilAsync(() => renewals > 0);
            await cluster.DelayAsync(Ttl);

            Assert.True(readLost().IsCancellationRequested);
            Assert.Equal(1, renewals);

            // The first renewal is sent after a third of the TTL. So this pause ends after the expiry, but within the
            // time that the renewal would add.
            void OnRenewed()
            {
                if (++renewals == 1)
                {
                    clock.Jump(Ttl * 0.65);
                }
            }
        });

    [Fact]
    public void Lock_HolderIsPausedForLongerThanItsTtl_GoesToTheNextHolder() => SimulatedCluster.Run(1, async cluster =>
        {
            await using RaftStoreClient paused = cluster.Client();
            await using RaftStoreClient other = cluster.Client();
            ILockHandle held = await paused.Locks.AcquireAsync("job", new LockOptions { Ttl = Ttl });

            await cluster.PauseProcessAsync(Ttl * 1.5);

            Assert.NotNull(await other.Locks.TryAcquireAsync("job"));
            RaftStoreException refusal = await Assert.ThrowsAsync<RaftStoreException>(() =>
                paused.Txn().Fenced(held).Put("done", "1").CommitAsync()
            );
            Assert.Equal(RaftStoreErrorCode.FenceFailed, refusal.Code);
        });

    /// <returns>Reads the handle's token anew.</returns>
    private static async Task<Func<CancellationToken>> HoldAsync(RaftStoreClient client, string kind)
    {
        switch (kind)
        {
            case "lock":
                ILockHandle held = await client.Locks.AcquireAsync("job", new LockOptions { Ttl = Ttl });
                return () => held.Lost;
            case "lease":
                ILeaseHandle lease = await client.Leases.HoldAsync(Ttl);
                return () => lease.Lost;
            case "leadership":
                ILeadership leadership = await client.Elections.CampaignAsync(
                    "job",
                    "me",
                    new LockOptions { Ttl = Ttl }
                );
                return () => leadership.Lost;
            default:
                var handle = await new RaftStoreDistributedLockProvider(client, new() { Ttl = Ttl })
                    .CreateLock("job")
                    .AcquireAsync();
                return () => handle.HandleLostToken;
        }
    }

    /// <summary>
    /// A jump is a pause as the thread that wakes first sees it: time has passed, and no timer has fired.
    /// </summary>
    private sealed class JumpingClock(TimeProvider inner) : TimeProvider
    {
        private long _offset;

        public override long TimestampFrequency => inner.TimestampFrequency;

        public void Jump(TimeSpan time) => _offset += (long)(time.TotalSeconds * TimestampFrequency);

        public override long GetTimestamp() => inner.GetTimestamp() + _offset;

        public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period) =>
            inner.CreateTimer(callback, state, dueTime, period);
    }

    /// <summary>Acts when a renewal is confirmed, before the client sees the response.</summary>
    private sealed class RenewalObserver(HttpMessageHandler inner, Action onRenewed) : DelegatingHandler(inner)
    {
        protected override async Task<HttpResponseMessage> SendAsync(
            HttpRequestMessage request,
            CancellationToken cancellationToken
        )
        {
            HttpResponseMessage response = await base.SendAsync(request, cancellationToken);
            if (response.IsSuccessStatusCode && request.RequestUri!.AbsolutePath.EndsWith("/keepalive"))
            {
                onRenewed();
            }

            return response;
        }
    }
}
