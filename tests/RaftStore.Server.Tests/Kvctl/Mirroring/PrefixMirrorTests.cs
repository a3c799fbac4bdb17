using RaftStore.Etcd;
using RaftStore.Kv;
using RaftStore.Kvctl.Migration;
using RaftStore.Kvctl.Mirroring;
using RaftStore.Simulation.Time;
using static RaftStore.Kvctl.Tests.Fakes.RecordedStore;
using static RaftStore.Kvctl.Tests.Mirroring.FaultyStore;

namespace RaftStore.Kvctl.Tests.Mirroring;

/// <summary>The mirror between two stores, with seeded writes, compactions, crashes, zombies, and lost or late requests. Its invariant is checked at
/// every revision of the destination.</summary>
public sealed class PrefixMirrorTests
{
    private const int Seeds = 24;

    [Fact]
    public async Task Mirror_SeededFaults_EveryRevisionOfTheCopyIsARevisionOfTheSource()
    {
        HashSet<string> covered = [];
        for (int seed = 1; seed <= Seeds; seed++)
        {
            using World world = new(seed, covered);
            await world.DisturbAsync(steps: 150);
            await world.ConvergeAsync();
            world.RewriteKeys();
            await world.PromoteAsync();
        }

        Assert.Equal(
            ["copy changed by the watch", "copy restarted", "gap crossed atomically", "large revision kept whole", "late request refused", "lease started",
                "split refused", "zombie fenced"],
            covered.Order(StringComparer.Ordinal));
    }

    [Theory]
    [InlineData(false, false)]
    [InlineData(false, true)]
    [InlineData(true, false)]
    [InlineData(true, true)]
    public async Task Mirror_ForeignWrite_StopsUntilItIsReset(bool isDelete, bool isCompactedWhileDown)
    {
        using World world = new(seed: 1, []);
        world.From.Write(Put("p/kept", "1"));
        PrefixMirror mirror = await world.ConvergeAsync();
        world.To.OnRevision = () => { };
        world.To.Write(isDelete ? Delete("p/kept") : Put("p/foreign", "1"));
        if (isCompactedWhileDown)
        {
            world.To.Write(Put("other", "1"));
            world.To.Compact();
            mirror = world.Start();
        }

        Assert.Contains(isDelete ? "'p/kept'" : "'p/foreign'", await StopOfAsync(mirror));
        Assert.Equal("diverged", new MirrorStatus([], (await world.Destination.ReadAsync(revision: 0, default)).Checkpoint, NowMs: 0).State);
        Assert.Contains("kvctl mirror reset", await StopOfAsync(world.Start()));

        await MirrorCutover.ResetAsync(world.Destination, default);
        await world.ConvergeAsync();
    }

    [Fact]
    public async Task Mirror_FarBehindAndDestinationCompacted_ReplaysTheChangesWithoutASplit()
    {
        using World world = new(seed: 1, []);
        await world.ConvergeAsync();
        for (int i = 0; i < 100; i++)
        {
            world.From.Write(Put($"p/new/{i}", "1"));
        }

        world.To.Write(new RequestOp { RequestPut = new PutRequest { Key = Bytes("__mirror/p/"), IgnoreValue = true } });
        world.To.Compact();

        await world.ConvergeAsync(allowsSplit: false);
    }

    [Fact]
    public async Task Mirror_ForeignPutHiddenByACompaction_StopsAndKeepsTheKey()
    {
        using World world = new(seed: 1, []);
        await world.ConvergeAsync();
        world.To.OnRevision = () => { };

        // The mirror wrote once more, and died before it saw the foreign put.
        world.To.Write(Put("p/foreign", "1"));
        await world.Destination.UpdateAsync((current, _) => current, default);
        world.To.Compact();

        Assert.Contains("'p/foreign'", await StopOfAsync(world.Start()));
        Assert.Contains("p/foreign", world.To.Keys.Keys);
    }

    [Fact]
    public async Task Compare_IdlePrefixOfASourceWithoutHistory_Succeeds()
    {
        using World world = new(seed: 1, []);
        await world.ConvergeAsync();
        world.From.OnCall = () =>
        {
            world.From.Write(Put("q/busy", "1"));
            world.From.Compact();
        };

        MirrorComparison result = await MirrorCutover.CompareAsync(new MirrorSource(world.From, Bytes("p/")), world.Destination, isIdle: true, default);

        Assert.Equal((true, 0), (result.Keys > 0, result.Different));
    }

    [Fact]
    public async Task Compare_AfterThePromotion_ShowsLateWritesToTheSource()
    {
        using World world = new(seed: 1, []);
        await world.PromoteAsync();

        MirrorComparison result = await MirrorCutover.CompareAsync(new MirrorSource(world.From, Bytes("p/")), world.Destination, isIdle: false, default);

        Assert.Equal(["'p/late': only the source has it"], result.Examples);
    }

    [Fact]
    public async Task Mirror_DeletedKeysAroundTheCheckpoints_KeepsTheCheckpoints()
    {
        using World world = new(seed: 2, []);
        await world.ConvergeAsync();
        world.From.Write(Delete("\0", "\0"));

        await world.ConvergeAsync();

        Assert.Equal(["__mirror/", "__mirror/a", "__mirror/z"], world.To.Keys.Keys);
    }

    [Fact]
    public async Task Mirror_OtherSourceOrKeysInTheDestination_ChangesNothing()
    {
        using World world = new(seed: 1, []);
        await world.ConvergeAsync();
        long before = world.To.Revision;
        using FaultyStore other = world.CreateStore(clusterId: 3), emptied = world.CreateStore(clusterId: 1);

        Assert.Contains("the source is cluster 0000000000000003", await StopOfAsync(From(other)));
        Assert.Contains("has gone back", await StopOfAsync(From(emptied)));
        Assert.Contains("the same cluster", await StopOfAsync(From(world.To)));
        Assert.Contains("already has keys", await StopOfAsync(From(world.From, "p/1")));
        Assert.Equal(before, world.To.Revision);

        PrefixMirror From(FaultyStore store, string prefix = "p/") =>
            new(new MirrorSource(store, Bytes(prefix)), new MirrorDestination(world.To, Bytes(prefix)), new MirrorOptions("other", AllowsSplit: true));
    }

    [Fact]
    public void Status_SourceIsSilent_LagGrowsInSecondsAndIsUnknownInRevisions()
    {
        MirrorCheckpoint checkpoint = MirrorCheckpoint.None with
        {
            ModRevision = 5,
            State = MirrorState.Following,
            Revision = 7,
            SourceRevision = 9,
            SyncedAtMs = 1000,
            ProbedAtMs = 2000,
        };
        MirrorStatus fresh = new(Bytes("a\"/"), checkpoint, NowMs: 2500);
        MirrorStatus silent = fresh with { NowMs = 61_000 };

        Assert.Equal("following: consistent at the source's revision 7; lag 2 revisions, 1.5 s", fresh.ToText());
        Assert.Equal("""{"prefix":"a\"/","state":"following","consistent":true,"revision":7,"lagSeconds":60}""", silent.ToJson());
        Assert.Contains("\nkvctl_mirror_lag_seconds{prefix=\"a\\\"/\"} 60\n", silent.ToMetrics());
        Assert.DoesNotContain("lag_revisions", silent.ToMetrics());
    }

    private static async Task<string> StopOfAsync(PrefixMirror mirror) => (await Assert.ThrowsAsync<MirrorException>(async () =>
    {
        for (int step = 0; step < 100; step++)
        {
            try
            {
                await mirror.StepAsync(default);
            }
            catch (EtcdException e) when (e.Code == Grpc.Core.StatusCode.Aborted)
            {
                // The next step reads the checkpoint again.
            }
        }
    })).Message;

    /// <summary>Two stores, their writers and a clock. Odd seeds mirror <c>p/</c>, and even seeds all keys.</summary>
    private sealed class World : TimeProvider, IDisposable
    {
        private const long MaxTransactionBytes = 1200;

        private static readonly string[] Folders = ["A/", "__mirror/p/", "p/", "p/", "p/", "p/\u00ff", "q/"];

        private readonly int _seed;
        private readonly HashSet<string> _covered;
        private readonly RandomStream _random;
        private readonly string _prefix;

        /// <summary>When each revision of the source was written.</summary>
        private readonly List<long> _writtenAtMs = [0];

        private MirrorCheckpoint _last = MirrorCheckpoint.None;
        private long _nowMs = 1;
        private int _starts;
        private bool _allowsSplit;
        private string _note = "";

        public World(int seed, HashSet<string> covered)
        {
            _seed = seed;
            _covered = covered;
            _random = new RandomStream((ulong)seed, "mirror");
            _prefix = seed % 2 == 1 ? "p/" : "";
            From = CreateStore(clusterId: 1);
            From.OnRevision = () => _writtenAtMs.Add(_nowMs);
            To = CreateStore(clusterId: 2);
            To.Write(Put("__mirror/a", "another mirror's"), Put(_prefix == "" ? "__mirror/z" : "q/1", "not the mirror's"));
            To.OnRevision = CheckRevision;
            Destination = new MirrorDestination(To, Bytes(_prefix));
            From.Write(RandomKeys(80).Select(RandomPut));
        }

        public FaultyStore From { get; }

        public FaultyStore To { get; }

        public MirrorDestination Destination { get; }

        public override DateTimeOffset GetUtcNow() => DateTimeOffset.FromUnixTimeMilliseconds(_nowMs);

        public FaultyStore CreateStore(ulong clusterId) => new(clusterId, _random, () => _nowMs) { HasLateWatches = true, HidesLeases = true };

        public void Dispose()
        {
            From.Dispose();
            To.Dispose();
        }

        public PrefixMirror Start() => new(new MirrorSource(From, Bytes(_prefix)), Destination, new MirrorOptions($"{++_starts}", _allowsSplit)
        {
            BatchBytes = 400,
            MaxTransactionBytes = MaxTransactionBytes,
            Clock = this,
            Note = line => _note = line,
        });

        public async Task DisturbAsync(int steps)
        {
            (From.FailuresPerMille, To.FailuresPerMille, From.OnCall, To.OnCall) = (20, 30, Disturb, Disturb);
            List<PrefixMirror> mirrors = [];
            for (int step = 0; step < steps; step++)
            {
                // An old mirror is either dead, or a zombie that continues later.
                if (mirrors.Count == 0 || _random.OneIn(25))
                {
                    mirrors = [.. mirrors.TakeLast(_random.Below(2)), Start()];
                }

                Disturb();
                PrefixMirror mirror = mirrors[_random.OneIn(4) ? 0 : ^1];
                try
                {
                    await mirror.StepAsync(default);
                }
                catch (EtcdException e) when (PrefixMirror.IsTransient(e))
                {
                    // The next step tries again.
                }
                catch (MirrorException e) when (mirror.IsFenced || e.Message.Contains("--allow-split"))
                {
                    _covered.Add(mirror.IsFenced ? "zombie fenced" : "split refused");
                    _allowsSplit |= !mirror.IsFenced;
                    mirrors.Remove(mirror);
                }
            }

            (From.FailuresPerMille, To.FailuresPerMille, From.OnCall, To.OnCall) = (0, 0, () => { }, () => { });
            Cover("late request refused", To.LateRefusals > 0);
        }

        /// <summary>Writes a revision that is too large for the watch, but changes only one value.</summary>
        public void RewriteKeys() =>
            From.Write([.. From.Keys.Take(100).Select(item => Put(item.Key, Text(item.Value.Value), item.Value.Lease)), Put("p/rewritten", "1")]);

        /// <summary>Runs a new mirror without faults until it has caught up.</summary>
        public async Task<PrefixMirror> ConvergeAsync(bool allowsSplit = true)
        {
            _allowsSplit = allowsSplit;
            PrefixMirror mirror = Start();
            for (int step = 0; step < 2 || mirror.Status is not { State: MirrorState.Following } status || status.Revision < From.Revision; step++)
            {
                Assert.True(step < 1000, $"seed {_seed}: the mirror does not catch up");
                _nowMs += 300;
                await mirror.StepAsync(default);
            }

            Assert.Equal(Contents(From, From.Revision), Contents(To, To.Revision));
            Assert.Equal(0, (await MirrorCutover.CompareAsync(new MirrorSource(From, Bytes(_prefix)), Destination, isIdle: false, default)).Different);
            return mirror;
        }

        /// <summary>Promotes the copy beside a running mirror. The source's later writes must not arrive, and no key may keep a lease that never ends.
        /// </summary>
        public async Task PromoteAsync()
        {
            PrefixMirror zombie = await ConvergeAsync();
            MirrorCheckpoint fenced = await MirrorCutover.FenceAsync(Destination, acceptsIncomplete: false, default);
            From.Write(Put("p/late", "1"));
            Assert.Contains("promoted", await StopOfAsync(zombie));
            Assert.Contains("promoted", await StopOfAsync(Start()));

            Cover("lease started", await new LeasePromotion(Destination, fenced).RunAsync(_ => { }, default) > 0);
            foreach ((string key, KvItem copy) in To.Keys.Where(item => item.Value.Lease != 0))
            {
                long ttlMs = From.Leases.Find(From.At(fenced.Revision)[key].Lease)!.TtlMs;
                Assert.InRange(To.Leases.Find(copy.Lease)!.TtlMs, ttlMs, ttlMs * 1.07);
            }
        }

        private void Disturb()
        {
            _nowMs += _random.Between(1, 199);
            Action? action = _random.Below(300) switch
            {
                < 40 => () => From.Write(RandomKeys(1 + _random.Below(4)).Select(key => _random.OneIn(4) ? Delete(key) : RandomPut(key))),
                < 42 => () => From.Write(RandomKeys(20 + _random.Below(50)).Select(RandomPut)),
                < 44 => () => From.Write(Delete(RandomKey(), "p/5")),
                < 46 => () => From.Revoke(From.Leases.All.Select(lease => lease.Id).FirstOrDefault(-1)),
                < 49 => From.Compact,
                < 50 => To.Compact,
                < 60 => To.DeliverDelayed,
                _ => null,
            };
            action?.Invoke();
        }

        private string RandomKey() => Folders[_random.Below(Folders.Length)] + _random.Below(60);

        private IEnumerable<string> RandomKeys(int maxCount) => Enumerable.Range(0, maxCount).Select(_ => RandomKey()).Distinct();

        /// <summary>Every ten revisions have a lease of their own. It is granted only at their start, so a revoked one stays away.</summary>
        private RequestOp RandomPut(string key)
        {
            string value = $"{_random.Below(1000)}";
            if (!_random.OneIn(4))
            {
                return Put(key, value);
            }

            long lease = 1 + (From.Revision / 10);
            if (From.Leases.Find(lease) is null && From.Revision % 10 < 2)
            {
                From.Grant(ttlSeconds: 33 * lease, lease);
            }

            return Put(key, value, From.Leases.Find(lease)?.Id ?? 0);
        }

        private bool IsMirrored(string key) => key.StartsWith(_prefix) && !MirrorKeys.Contains(Bytes(key));

        private string Contents(FaultyStore store, long revision, byte[]? cursor = null) => string.Join(' ', store.At(revision)
            .Where(item => IsMirrored(item.Key) && (cursor is null || item.Value.Key.Span.SequenceCompareTo(cursor) < 0))
            .Select(item => $"{item.Key}={Text(item.Value.Value)}{(item.Value.Lease == 0 ? "" : "*")}"));

        private void Cover(string coveragePoint, bool hasHappened)
        {
            if (hasHappened)
            {
                _covered.Add(coveragePoint);
            }
        }

        private void CheckRevision()
        {
            MirrorCheckpoint now = MirrorCheckpoint.Parse(To.Keys["__mirror/" + _prefix].Value.Span)!;
            (string expected, string actual) = (Contents(From, now.Revision, now.Cursor), Contents(To, To.Revision, now.Cursor));
            Assert.True(expected == actual, $"seed {_seed}: at revision {now.Revision} the source has\n{expected}\nbut the copy has\n{actual}");
            Assert.Equal(
                To.At(2).Select(item => (item.Key, item.Value.ModRevision)),
                To.Keys.Where(item => !IsMirrored(item.Key) && item.Key != "__mirror/" + _prefix).Select(item => (item.Key, item.Value.ModRevision)));
            Assert.True(now.Revision >= _last.Revision, $"seed {_seed}: the checkpoint went back");
            Assert.Equal(now.State == MirrorState.Copying, now.Cursor is not null);
            Assert.False(_last.IsPromoted && !now.IsPromoted, $"seed {_seed}: a mirror wrote after the promotion");
            Assert.False(now.State == MirrorState.Following && now.Revision < From.Revision && _writtenAtMs[(int)now.Revision] < now.SyncedAtMs,
                $"seed {_seed}: the lag is understated");

            bool isRestart = _last.State == MirrorState.Following && now.State == MirrorState.Copying;
            Assert.True(!isRestart || _allowsSplit, $"seed {_seed}: a complete copy became incomplete without permission");
            bool hasChanged = actual != Contents(To, To.Revision - 1, now.Cursor);
            bool isJump = hasChanged && _last.State == MirrorState.Following && now.State == MirrorState.Following;
            Cover("copy restarted", isRestart);
            Cover("copy changed by the watch", hasChanged && now.Cursor is { } cursor && cursor.AsSpan().SequenceEqual(_last.Cursor));
            Cover("gap crossed atomically", isJump && _note.Contains("cannot replay"));
            Cover("large revision kept whole", isJump && _note.Contains("is too large"));
            (_last, _note) = (now, "");
        }
    }
}
