using System.Diagnostics;
using RaftStore.Client.Tests.Fakes;
using RaftStore.DistributedLock;

namespace RaftStore.Client.Tests.Coordination;

/// <summary>
/// A client whose thread pool runs nothing. The situation is from
/// https://github.com/madelson/DistributedLock/issues/190.
/// </summary>
public sealed class StarvationTests(NodeWithUsers node) : IClassFixture<NodeWithUsers>
{
    private const string StoreVariable = "RAFTSTORE_STARVED_CLIENT";

    private static readonly TimeSpan Ttl = TimeSpan.FromHours(1);

    /// <summary>Runs <see cref="Child"/> in a process of its own, so that no other test starves.</summary>
    [Fact]
    [Trait("Category", "Processes")]
    public async Task Lock_PoolStarvedForLongerThanItsTtl_IsReportedLostWithoutThePool()
    {
        ProcessStartInfo start = new(
            Path.ChangeExtension(typeof(Child).Assembly.Location, null),
            ["-class", typeof(Child).FullName!, "-explicit", "only"]
        )
        {
            Environment = { [StoreVariable] = node.ConnectionString },
            RedirectStandardOutput = true,
        };
        using Process child = Process.Start(start)!;

        string output = await child.StandardOutput.ReadToEndAsync();

        Assert.True(await node.Root.GetStringAsync("starved") == "noticed", output);
    }

    public sealed class Child
    {
        [Fact(Explicit = true)]
        public async Task Lock_InTheStarvedProcess_IsLost()
        {
            ManualClock clock = new();
            RaftStoreClientOptions options = RaftStoreClientOptions.Parse(
                Environment.GetEnvironmentVariable(StoreVariable) + ";Timeout=1m"
            );
            options.TimeProvider = clock;
            await using RaftStoreClient store = new(options);
            await using ILockHandle asked = await store.Locks.AcquireAsync("asked", new LockOptions { Ttl = Ttl });
            await using ILeaseHandle lease = await store.Leases.HoldAsync(Ttl);
            await using var handle = await new RaftStoreDistributedLockProvider(store, new() { Ttl = Ttl })
                .CreateLock("job")
                .AcquireAsync();

            // A linked token is cancelled by a callback, as the stopping token of a leader-elected service is.
            CancellationToken[] tokens = [asked.Lost, lease.Lost, handle.HandleLostToken];
            CancellationTokenSource[] linked =
            [
                .. tokens.Select(token => CancellationTokenSource.CreateLinkedTokenSource(token)),
            ];

            bool hasRun = await Task.Factory.StartNew(
                () => Starve(Expire),
                CancellationToken.None,
                TaskCreationOptions.LongRunning,
                TaskScheduler.Default
            );

            Assert.False(hasRun, "The pool was not starved.");
            await store.PutAsync("starved", "noticed");

            void Expire()
            {
                clock.Advance(Ttl);
                Assert.True(asked.Lost.IsCancellationRequested);
                Assert.True(handle.HandleLostToken.IsCancellationRequested);
                Assert.All(linked, source => Assert.True(source.Token.WaitHandle.WaitOne(Eventually.Deadline)));
            }
        }

        /// <summary>Blocks all threads of the pool during an action.</summary>
        /// <returns>Whether the pool ran other work meanwhile.</returns>
        private static bool Starve(Action meanwhile)
        {
            ThreadPool.GetMinThreads(out int threads, out int ports);
            Assert.True(ThreadPool.SetMaxThreads(Math.Max(threads, Environment.ProcessorCount), ports));
            TaskCompletionSource end = new();
            ManualResetEventSlim release = new();
            for (int i = 0; i < 10 * (threads + Environment.ProcessorCount); i++)
            {
                ThreadPool.QueueUserWorkItem(_ => release.Wait(CancellationToken.None));
            }

            ThreadPool.QueueUserWorkItem(_ => end.SetResult());
            try
            {
                meanwhile();
                return end.Task.IsCompleted;
            }
            finally
            {
                release.Set();
            }
        }
    }
}
