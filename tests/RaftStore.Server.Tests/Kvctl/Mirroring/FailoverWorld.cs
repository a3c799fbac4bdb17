using RaftStore.Kv;
using RaftStore.Kv.Commands;
using RaftStore.Kv.Tables;
using RaftStore.Kvctl.Migration;
using RaftStore.Kvctl.Mirroring;
using RaftStore.Simulation.Time;
using static RaftStore.Kvctl.Tests.Fakes.RecordedStore;
using static RaftStore.Kvctl.Tests.Mirroring.FaultyStore;

namespace RaftStore.Kvctl.Tests.Mirroring;

/// <summary>A primary and a standby in virtual time, with clients, mirrors and an operator. As a <see cref="TimeProvider"/>, it is the mirrors' clock.
/// </summary>
internal sealed class FailoverWorld : TimeProvider, IDisposable
{
    /// <summary>Only placeholders have a longer TTL.</summary>
    public const long MaxOrdinaryTtlMs = 1_000_000_000;

    private const string CheckpointKey = "__mirror/";

    private static readonly long[] Ttls = [4, 9, 15, 25, 40, 600, 600];

    private readonly RandomStream _random;
    private readonly List<PrefixMirror> _mirrors = [];

    /// <summary>The first ordinary lease that each key had during the promotion. Some expire before it ends.</summary>
    private readonly Dictionary<string, KvLease> _started = [];

    private long _nowMs = 1;
    private long _clockErrorMs = 1_000_000_000;
    private int _starts;

    public FailoverWorld(ulong seed)
    {
        _random = new RandomStream(seed, "failover");
        (Primary, Standby) = (new FaultyStore(1, _random, () => _nowMs), new FaultyStore(2, _random, () => _nowMs));
    }

    public FaultyStore Primary { get; private set; }

    public FaultyStore Standby { get; private set; }

    public MirrorDestination Destination => new(Standby, []);

    /// <summary>What the mirrors have told the operator.</summary>
    public List<string> Notes { get; } = [];

    /// <summary>The rare events that have happened.</summary>
    public HashSet<string> Covered { get; } = [];

    public MirrorCheckpoint Checkpoint => Standby.Keys.TryGetValue(CheckpointKey, out KvItem stored)
        ? MirrorCheckpoint.Parse(stored.Value.Span)! with { ModRevision = stored.ModRevision } : MirrorCheckpoint.None;

    public override DateTimeOffset GetUtcNow() => DateTimeOffset.FromUnixTimeMilliseconds(_nowMs + _clockErrorMs);

    public void Dispose()
    {
        Primary.Dispose();
        Standby.Dispose();
    }

    public PrefixMirror StartMirror() => new(
        new MirrorSource(Primary, []), Destination, new MirrorOptions($"{++_starts}", AllowsSplit: true) { BatchBytes = 400, Clock = this, Note = Notes.Add });

    /// <summary>Lets time pass, and leases expire.</summary>
    public void Advance(long ms)
    {
        _nowMs += ms;
        Primary.ExpireLeases();
        Standby.ExpireLeases();
    }

    /// <summary>Runs a mirror without faults, for at least ten seconds, until it has caught up.</summary>
    public async Task ConvergeAsync(PrefixMirror mirror)
    {
        for (int step = 0; step < 20 || Checkpoint.State != MirrorState.Following || Checkpoint.Revision < Primary.Revision; step++)
        {
            Assert.True(step < 1000, "the mirror does not catch up");
            Advance(500);
            await mirror.StepAsync(default);
        }
    }

    /// <summary>Lets the primary's clients do one thing.</summary>
    public void RunClient()
    {
        long[] leases = [.. Primary.Leases.All.Where(lease => !lease.IsSingleKey).Select(lease => lease.Id)];
        long ttl = Ttls[_random.Below(Ttls.Length)];
        (string key, string value) = ($"k{_random.Below(70):00}", $"{_random.Below(3)}");
        long lease = leases is [] || _random.OneIn(5) ? Primary.Grant(ttl) : leases[_random.Below(leases.Length)];
        Action action = _random.Below(20) switch
        {
            0 => () => Primary.Revoke(lease),
            < 3 => () => Primary.Write(Delete(key)),
            < 5 => () => Primary.Apply(new PutCommand(Bytes(key), Bytes(value), lease: LeaseBinding.WithTtl(ttl * 1000)).Encode()),
            < 11 => () => Primary.Write(Put(key, value)),
            _ => () => Primary.Write(Put(key, value, lease)),
        };
        action();
    }

    /// <summary>Mirrors under faults until the copy is complete, and for some more steps. Checks every revision of the standby.</summary>
    public async Task MirrorUnderFaultsAsync(int steps)
    {
        (Primary.FailuresPerMille, Standby.FailuresPerMille) = (20, 30);
        (Primary.OnCall, Standby.OnCall, Standby.OnRevision) = (Disturb, Disturb, CheckRevision);
        for (int step = 0; step < steps || Checkpoint.State != MirrorState.Following; step++)
        {
            Assert.True(step < 3000, "the copy does not become complete");
            if (_mirrors.Count == 0 || _random.OneIn(30))
            {
                // An old mirror has either crashed, or is a zombie that continues later.
                _mirrors.RemoveAll(_ => _random.OneIn(2));
                _mirrors.Add(StartMirror());
            }

            Disturb();
            int leases = Standby.Leases.All.Count(lease => lease.TtlMs > MaxOrdinaryTtlMs);
            await StepAsync(_mirrors[_random.OneIn(4) ? 0 : ^1]);
            Cover("placeholder revoked", Standby.Leases.All.Count(lease => lease.TtlMs > MaxOrdinaryTtlMs) < leases);
        }
    }

    /// <summary>Loses the primary, promotes the standby under faults, and checks its leases. The old primary then returns as the standby.</summary>
    public async Task FailOverAsync()
    {
        Primary.FailuresPerMille = 1000;
        LeasesView originals = Primary.Leases;
        _started.Clear();
        for (int attempt = 0; Checkpoint.State != MirrorState.Promoted; attempt++)
        {
            Cover("promotion resumed among its leases", _started.Count > 0 && Standby.Keys.Values.Any(HasPlaceholder));
            Standby.FailuresPerMille = attempt < 5 ? 60 : 0;
            try
            {
                await MirrorCutover.PromoteAsync(Destination, acceptsIncomplete: false, RaiseRevisionAsync, _ => { }, default);
            }
            catch (EtcdException e) when (e.Code == Grpc.Core.StatusCode.Unavailable)
            {
                // The command has failed or crashed, and the operator runs it again.
            }

            foreach (PrefixMirror zombie in _mirrors.ToArray())
            {
                await StepAsync(zombie);
            }
        }

        CheckLeases(originals);
        _mirrors.Clear();
        (Standby.OnRevision, Primary.FailuresPerMille) = (() => { }, 0);
        (Primary, Standby) = (Standby, Primary);
        await MirrorCutover.ResetAsync(Destination, default);

        Task RaiseRevisionAsync(MirrorCheckpoint fenced) =>
            Task.FromResult(Standby.Apply(new BumpRevisionCommand(Math.Max(fenced.Revision, Standby.Revision) + 1000).Encode()));
    }

    private static IEnumerable<string> Contents(Dictionary<string, KvItem> keys, byte[]? cursor) =>
        from pair in keys
        where pair.Key != CheckpointKey && (cursor is null || pair.Value.Key.Span.SequenceCompareTo(cursor) < 0)
        select $"{pair.Key}={Text(pair.Value.Value)}{(pair.Value.Lease == 0 ? "" : "*")}";

    private bool HasPlaceholder(KvItem item) => Standby.Leases.Find(item.Lease)?.TtlMs > MaxOrdinaryTtlMs;

    private async Task StepAsync(PrefixMirror mirror)
    {
        try
        {
            await mirror.StepAsync(default);
        }
        catch (EtcdException e) when (PrefixMirror.IsTransient(e))
        {
            // The next step tries again.
        }
        catch (MirrorException) when (mirror.IsFenced || Checkpoint.IsPromoted)
        {
            Covered.Add("zombie fenced");
            _mirrors.Remove(mirror);
        }
    }

    private void Disturb()
    {
        Advance(_random.Between(1, 40));
        Action? action = _random.Below(600) switch
        {
            < 60 when Primary.FailuresPerMille < 1000 => RunClient,
            >= 60 and < 80 => Standby.DeliverDelayed,
            80 => Primary.Compact,
            81 => Standby.Compact,
            82 or 83 => () => _clockErrorMs += _random.Between(0, 7_200_000) - 3_600_000,
            _ => null,
        };
        action?.Invoke();
    }

    private void Cover(string coveragePoint, bool hasHappened)
    {
        if (hasHappened)
        {
            Covered.Add(coveragePoint);
        }
    }

    private void CheckRevision()
    {
        MirrorCheckpoint now = Checkpoint;
        if (now.IsPromoted)
        {
            foreach ((string key, KvItem item) in Standby.Keys.Where(pair => pair.Value.Lease != 0 && !HasPlaceholder(pair.Value)))
            {
                _started.TryAdd(key, Standby.Leases.Find(item.Lease)!);
            }
        }
        else if (now.State != MirrorState.Reset)
        {
            Assert.Equal(Contents(Primary.At(now.Revision), now.Cursor), Contents(Standby.Keys, now.Cursor));
            Assert.True((Primary.Protections & ~Standby.Protections) == 0 || Notes.Exists(note => note.StartsWith("warning")),
                "protected keys are copied without a warning");
            Cover("lease expired during the failback", now.ModRevision != Standby.Revision);
        }
    }

    /// <param name="originals">The primary's leases when it was lost. The mirror may have missed an earlier one, whose keys then expire alone.</param>
    private void CheckLeases(LeasesView originals)
    {
        var leased = Primary.At(Checkpoint.Revision).Where(pair => pair.Value.Lease != 0).ToDictionary(pair => pair.Key, pair => pair.Value.Lease);
        Assert.Equal(leased.Keys.Order(StringComparer.Ordinal), _started.Keys.Order(StringComparer.Ordinal));
        Assert.All(leased.GroupBy(pair => _started[pair.Key].Id, pair => pair.Value), sharers => Assert.Single(sharers.Distinct()));
        foreach (IGrouping<long, KvLease> copies in leased.GroupBy(pair => pair.Value, pair => _started[pair.Key]))
        {
            if (originals.Find(copies.Key) is { } original)
            {
                Assert.InRange(Assert.Single(copies.DistinctBy(copy => copy.Id)).TtlMs, original.TtlMs, original.TtlMs * 1.07);
                Cover("shared lease kept together", copies.Count() > 1);
            }
        }
    }
}
