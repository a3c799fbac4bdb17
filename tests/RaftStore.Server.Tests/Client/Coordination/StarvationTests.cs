using System.Diagnostics;
using RaftStore.Client.Tests.Fakes;

namespace RaftStore.Client.Tests.Coordination;

/// <summary>A client whose thread pool runs nothing. The situation is from https://github.com/madelson/DistributedLock/issues/190.</summary>
public sealed class StarvationTests(NodeWithUsers node) : IClassFixture<NodeWithUsers>
{
    private const string StoreVariable = "RAFTSTORE_STARVED_CLIENT";

    private static readonly TimeSpan Ttl = TimeSpan.FromSeconds(12);

    /// <summary>Runs <see cref="Child"/> in a process of its own, so that no other test starves.</summary>
    [Fact]
    public async Task Lock_PoolStarvedForLongerThanItsTtl_IsKeptAndNoNodeIsBlamed()
    {
        ProcessStartInfo start = new(Path.ChangeExtension(typeof(Child).Assembly.Location, null), ["-class", typeof(Child).FullName!, "-explicit", "only"])
        {
            Environment = { [StoreVariable] = node.ConnectionString },
            RedirectStandardOutput = true,
        };
        using Process child = Process.Start(start)!;

        string output = await child.StandardOutput.ReadToEndAsync();

        Assert.True(await node.Root.GetStringAsync("starved") == "survived", output);
    }

    public sealed class Child
    {
        [Fact(Explicit = true)]
        public async Task Lock_InTheStarvedProcess_IsKept()
        {
            using LineLogger log = new();
            RaftStoreClientOptions options = RaftStoreClientOptions.Parse(Environment.GetEnvironmentVariable(StoreVariable) + ";Timeout=1m");
            options.LoggerFactory = log;
            await using RaftStoreClient store = new(options);
            await using ILockHandle held = await store.Locks.AcquireAsync("job", new LockOptions { Ttl = Ttl });
            await using ILeaseHandle lease = await store.Leases.HoldAsync(Ttl);
            options.Timeout = TimeSpan.FromSeconds(1);
            await using RaftStoreClient hasty = new(options);
            Task? late = null;
            log.Lines.Clear();

            bool hasRun = await Task.Factory.StartNew(
                () => Starve(() => late = hasty.GetAsync("k"), held.Lost), CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);

            Assert.False(hasRun, "The pool was not starved.");
            Assert.Contains("thread pool of this process is starved", (await Clients.FailsAsync(() => late!)).Message);
            string lines = string.Join('\n', log.Lines);
            Assert.False(held.Lost.IsCancellationRequested || lease.Lost.IsCancellationRequested, lines);
            Assert.Contains("Thread pool starvation", lines);
            Assert.DoesNotContain("Requests avoid it", lines);
            await store.Txn().Fenced(held).Put("starved", "survived").CommitAsync();
        }

        /// <summary>Blocks all threads of the pool for longer than the TTL.</summary>
        /// <returns>Whether the pool ran other work meanwhile.</returns>
        private static bool Starve(Action meanwhile, CancellationToken lost)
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
            meanwhile();
            lost.WaitHandle.WaitOne(Ttl * 1.25);
            bool hasRun = end.Task.IsCompleted;
            release.Set();
            return hasRun;
        }
    }
}
