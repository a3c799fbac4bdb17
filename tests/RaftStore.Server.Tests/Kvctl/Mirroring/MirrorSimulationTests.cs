using System.Collections.Immutable;
using RaftStore.Kv;
using RaftStore.Kvctl.Migration;
using RaftStore.Kvctl.Mirroring;
using RaftStore.Simulation.Faults;
using RaftStore.Simulation.Machines;
using RaftStore.Simulation.Scenarios;
using RaftStore.Simulation.Time;
using static RaftStore.Kvctl.Tests.Fakes.RecordedStore;

namespace RaftStore.Kvctl.Tests.Mirroring;

/// <summary>The mirror between two clusters in the simulator. Each cluster has its own workload, faults and invariants. <c>MIRROR_SEEDS=N</c> runs more
/// seeds.</summary>
[Trait("Category", "Extended")]
public sealed class MirrorSimulationTests
{
    [Fact]
    public async Task Mirror_BetweenSimulatedClusters_CopiesOnlyWholeRevisions()
    {
        HashSet<string> covered = [];
        ulong seeds = ulong.Parse(Environment.GetEnvironmentVariable("MIRROR_SEEDS") ?? "12");
        string[] points = ["leased key mirrored", "machine lost power", "mirror's watch compacted", "repeated transaction refused", "zombie fenced"];

        // A change of the simulated code changes every run, so the first seeds may miss a point.
        for (ulong seed = 1; seed <= seeds || (seed <= 30 && !covered.IsSupersetOf(points)); seed++)
        {
            TestContext.Current.TestOutputHelper!.WriteLine($"mirror seed {seed}");
            covered.UnionWith(await new ClusterPair(seed).RunAsync());
        }

        Assert.All(points, point => Assert.Contains(point, covered));
    }

    private sealed class ClusterPair(ulong seed) : TimeProvider
    {
        private const string CopyRoot = "~";
        private const string CheckpointKey = "__mirror/";

        private readonly ClusterScenario _source = StartCluster(2 * seed);
        private readonly ClusterScenario _destination = StartCluster((2 * seed) + 1);
        private readonly RandomStream _random = new(seed, "mirrors");
        private long _nowMs;

        private MirrorSource Source => field ??= new(new SimulatedEtcdClient(_source.World, [], () => Advance(1)), []);

        private MirrorDestination Destination => field ??= new(new SimulatedEtcdClient(_destination.World, Bytes(CopyRoot), () => Advance(1)), []);

        public override DateTimeOffset GetUtcNow() => DateTimeOffset.FromUnixTimeMilliseconds(_nowMs);

        /// <returns>The coverage points that were reached.</returns>
        public async Task<IEnumerable<string>> RunAsync()
        {
            List<PrefixMirror> mirrors = [];
            while (_nowMs < ClusterScenario.FaultyMs)
            {
                await StepAsync(mirrors, restarts: _random.OneIn(50));
            }

            _source.Finish();
            _destination.Finish();
            long revision = _source.CommittedKeys.Revision;
            while (!mirrors.Exists(mirror => mirror.Status.State == MirrorState.Following && mirror.Status.Revision >= revision))
            {
                Assert.True(_nowMs < ClusterScenario.FaultyMs + 60_000, "the mirror has not caught up a minute after the faults ended");
                await StepAsync(mirrors, restarts: false);
            }

            Assert.InRange(CheckEveryRevision(), revision, long.MaxValue);
            return _source.World.Coverage.Hits.Concat(_destination.World.Coverage.Hits).Where(point => point.Value > 0).Select(point => point.Key);
        }

        /// <summary>Starts a cluster without memory corruption, because a mirror cannot tell that a node returns a corrupted value.</summary>
        private static ClusterScenario StartCluster(ulong seed)
        {
            ClusterScenario cluster = new(new SimulatedWorld(seed, FaultProfile.Draw(seed).Without(Fault.CorruptState)));
            cluster.Start();
            return cluster;
        }

        /// <summary>The keys under a prefix at each revision, from revision 0, according to the cluster's committed log.</summary>
        private static IEnumerable<ImmutableSortedDictionary<string, (string Value, bool HasLease)>> StatesOf(ClusterScenario cluster, string root)
        {
            var state = ImmutableSortedDictionary.Create<string, (string, bool)>(StringComparer.Ordinal);
            for (long revision = 0; revision <= cluster.CommittedKeys.Revision; revision++)
            {
                foreach (KvItem item in cluster.CommittedKeys[revision].Changes.Select(change => change.Item))
                {
                    if (item.Key.Span.StartsWith(Bytes(root)))
                    {
                        string key = Text(item.Key[root.Length..]);
                        state = item.Version == 0 ? state.Remove(key) : state.SetItem(key, (Text(item.Value), item.Lease != 0));
                    }
                }

                yield return state;
            }
        }

        private void Advance(long ms)
        {
            _nowMs += ms;
            foreach (ClusterScenario cluster in new[] { _source, _destination })
            {
                // Without an event at the end, an idle cluster's clock would jump further.
                cluster.World.Events.After(ms * 1000, () => { });
                cluster.World.RunFor(ms);
            }
        }

        private async Task StepAsync(List<PrefixMirror> mirrors, bool restarts)
        {
            Advance(_random.Between(1, 40));
            if (mirrors.Count == 0 || restarts)
            {
                // An old mirror is either dead, or a zombie that continues later.
                mirrors.RemoveAll(_ => _random.OneIn(2));
                mirrors.Add(new PrefixMirror(Source, Destination, new MirrorOptions($"{_nowMs}", AllowsSplit: false) { BatchBytes = 400, Clock = this }));
            }

            PrefixMirror mirror = mirrors[_random.OneIn(8) ? 0 : ^1];
            try
            {
                await mirror.StepAsync(default);
            }
            catch (EtcdException e) when (PrefixMirror.IsTransient(e))
            {
                // The next step tries again.
            }
            catch (MirrorException) when (mirror.IsFenced)
            {
                _destination.World.Coverage.Hit("zombie fenced");
                mirrors.Remove(mirror);
            }
        }

        /// <returns>The last revision of the source that was mirrored.</returns>
        private long CheckEveryRevision()
        {
            var sourceStates = StatesOf(_source, "").ToList();
            long mirrored = 0;
            foreach (var copy in StatesOf(_destination, CopyRoot).Where(state => !state.IsEmpty).Distinct())
            {
                MirrorCheckpoint checkpoint = MirrorCheckpoint.Parse(Bytes(copy[CheckpointKey].Value))!;
                Assert.True(checkpoint.Revision >= mirrored, "the checkpoint went back");
                mirrored = checkpoint.Revision;
                Assert.Equal(sourceStates[(int)mirrored].Where(item => IsCopied(item.Key)), copy.Where(item => IsCopied(item.Key)));
                _destination.World.Coverage.Hit("leased key mirrored", copy.Values.Count(item => item.HasLease));

                bool IsCopied(string key) => key != CheckpointKey && (checkpoint.Cursor is not { } cursor || string.CompareOrdinal(key, Text(cursor)) < 0);
            }

            return mirrored;
        }
    }
}
