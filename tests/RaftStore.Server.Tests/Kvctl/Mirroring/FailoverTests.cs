using RaftStore.Etcd;
using RaftStore.Kvctl.Migration;
using RaftStore.Kvctl.Mirroring;
using static RaftStore.Kvctl.Tests.Fakes.RecordedStore;
using static RaftStore.Kvctl.Tests.Mirroring.FaultyStore;

namespace RaftStore.Kvctl.Tests.Mirroring;

/// <summary>Mirror, promotion and failback between two real state machines whose leases expire. <c>MIRROR_SEEDS=N</c> runs more seeds.</summary>
public sealed class FailoverTests : IDisposable
{
    private readonly FailoverWorld _world = new(seed: 1);

    public void Dispose() => _world.Dispose();

    [Fact]
    public async Task Failover_SeededFaults_KeepsKeysAndLeasesThereAndBack()
    {
        HashSet<string> covered = [];
        ulong seeds = ulong.Parse(Environment.GetEnvironmentVariable("MIRROR_SEEDS") ?? "8");
        for (ulong seed = 1; seed <= seeds; seed++)
        {
            TestContext.Current.TestOutputHelper!.WriteLine($"failover seed {seed}");
            using FailoverWorld world = new(seed);
            world.Primary.Protections = Protections.Authentication;
            for (int i = 0; i < 100; i++)
            {
                world.RunClient();
            }

            for (int round = 0; round < 2; round++)
            {
                await world.MirrorUnderFaultsAsync(steps: 60);
                await world.FailOverAsync();
            }

            covered.UnionWith(world.Covered);
        }

        Assert.Equal(
            ["lease expired during the failback", "placeholder revoked", "promotion resumed among its leases", "shared lease kept together", "zombie fenced"],
            covered.Order(StringComparer.Ordinal));
    }

    // In etcd 3.5.30 and in the source, a revocation deletes only the keys of that lease.
    [Fact]
    public async Task Promote_FiftyLeasesWithOneTtl_KeepsThemApartAndLeavesNoPlaceholder()
    {
        _world.Primary.Write([.. Enumerable.Range(0, 50).Select(i => Put($"k{i}", "v", _world.Primary.Grant(600)))]);
        await _world.ConvergeAsync(_world.StartMirror());
        _world.Primary.Write(Delete("k49"));
        await _world.ConvergeAsync(_world.StartMirror());

        await PromoteAsync();
        _world.Standby.Revoke(_world.Standby.Keys["k7"].Lease);

        Assert.Equal(48, _world.Standby.Keys.Values.Count(item => item.Lease != 0));
        Assert.Equal(Enumerable.Repeat(608_000L, 48), _world.Standby.Leases.All.Select(lease => lease.TtlMs));
    }

    [Fact]
    public async Task Promote_KeysOnASharedPlaceholder_GivesEachKeyItsOwnLease()
    {
        long placeholder = _world.Standby.Grant(8_900_000_000, id: 0x50B1_2C38_0000_0000 | 608);
        _world.Standby.Write(
            Put("a", "1", placeholder), Put("b", "1", placeholder), Put("__mirror/", """{"format":2,"state":"Following","revision":3,"ttls":[608]}"""));

        await PromoteAsync();

        Assert.Equal([(608_000L, 1), (608_000L, 1)], _world.Standby.Leases.All.Select(lease => (lease.TtlMs, lease.Keys.Count)));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Mirror_LeasesEndInTheSource_RevokesOnlyTheirPlaceholders(bool restarts)
    {
        long foreign = _world.Standby.Grant(3600);
        (long ended, long idle, long used) = (_world.Primary.Grant(600), _world.Primary.Grant(600), _world.Primary.Grant(600));
        _world.Primary.Write(Put("ended", "1", ended), Put("idle", "1", idle), Put("used", "1", used));
        PrefixMirror mirror = _world.StartMirror();
        await _world.ConvergeAsync(mirror);
        long[] kept = [foreign, _world.Standby.Keys["idle"].Lease, _world.Standby.Keys["used"].Lease];
        _world.Primary.Write(Delete("ended"), Delete("idle"));
        await _world.ConvergeAsync(mirror);

        _world.Primary.Revoke(ended);
        await _world.ConvergeAsync(restarts ? _world.StartMirror() : mirror);

        Assert.Equal(kept.Order(), _world.Standby.Leases.All.Select(lease => lease.Id));
    }

    [Theory]
    [InlineData(1, 1)]
    [InlineData(31, 31)]
    [InlineData(63, 64)]
    [InlineData(3600, 3712)]
    [InlineData(9_000_000_000, 1L << 33)]
    public void Placeholder_InAChainOfMirrors_KeepsTheTtlAndLeadsBackToItsLease(long ttl, long rounded)
    {
        PlaceholderFormat format = new(Bytes("p/"));
        LeaseTimeToLiveResponse lease = new() { Id = 1024, GrantedTtl = ttl };
        foreach (string source in new[] { "first", "second" })
        {
            LeaseGrantRequest grant = format.For(source, lease);
            LeaseTimeToLiveResponse placeholder = new() { Id = grant.Id, GrantedTtl = grant.Ttl };

            Assert.Equal((rounded, lease.Id), (PlaceholderFormat.OriginalTtlOf(placeholder), format.CounterpartOf(source, placeholder)));
            Assert.Equal((true, false), (format.IsPlaceholder(placeholder), new PlaceholderFormat(Bytes("q/")).IsPlaceholder(placeholder)));
            lease = placeholder;
        }
    }

    [Theory]
    [InlineData("expiry", null)]
    [InlineData("put", "z/new")]
    [InlineData("expiry beside a key without a lease", "z/plain")]
    [InlineData("expiry beside a copied key", "k00")]
    public async Task Failback_ChangeInTheOldPrimary_StopsTheMirrorUnlessItIsAnExpiry(string change, string? named)
    {
        _world.Primary.Write([.. Enumerable.Range(0, 60).Select(i => Put($"k{i:00}", "v", _world.Primary.Grant(3600)))]);
        long lease = _world.Standby.Grant(5);
        _world.Standby.Write(Put("z/event", "1", lease), Put("z/plain", "1"));
        await MirrorCutover.ResetAsync(_world.Destination, default);
        PrefixMirror mirror = _world.StartMirror();
        while (!_world.Standby.Keys.ContainsKey("k00"))
        {
            await mirror.StepAsync(default);
        }

        _world.Standby.Write(named is null ? [] : change == "put" ? [Put(named, "1")] : [Delete("z/event"), Delete(named)]);
        _world.Advance(1);
        _world.Advance(20_000);
        Assert.DoesNotContain("z/event", _world.Standby.Keys.Keys);
        Exception? stop = await Record.ExceptionAsync(() => _world.ConvergeAsync(mirror));

        Assert.Equal(named, stop?.Message.Split('\'')[1]);
    }

    [Theory]
    [InlineData("Authentication", "None", "the source has authentication")]
    [InlineData("Authentication, Tls", "ClientCertificates, Tls", "the source has authentication")]
    [InlineData("ClientCertificates, Tls", "Tls", "the source requires a client certificate")]
    [InlineData("Authentication, Tls", "Authentication", "the source uses TLS")]
    [InlineData("ClientCertificates, Tls", "Authentication, Tls", null)]
    [InlineData("None", "None", null)]
    public async Task Mirror_ProtectionOfBothClusters_WarnsOnceIfSomeIsLost(string source, string destination, string? warning)
    {
        (_world.Primary.Protections, _world.Standby.Protections) = (Enum.Parse<Protections>(source), Enum.Parse<Protections>(destination));
        PrefixMirror mirror = _world.StartMirror();

        await _world.ConvergeAsync(mirror);
        _world.Advance(60_000);
        await _world.ConvergeAsync(mirror);

        Assert.Equal(warning is null ? [] : [$"warning: {warning}"], _world.Notes.Select(note => note.Split(',')[0]));
        Assert.Equal(_world.Primary.Protections, _world.Checkpoint.SourceProtections);
    }

    [Fact]
    public async Task Mirror_AuthenticationIsDisabledLater_Warns()
    {
        _world.Primary.Protections = _world.Standby.Protections = Protections.Authentication;
        PrefixMirror mirror = _world.StartMirror();
        await _world.ConvergeAsync(mirror);

        _world.Standby.Protections = Protections.None;
        _world.Advance(60_000);
        await _world.ConvergeAsync(mirror);

        Assert.Contains("anybody who can connect", Assert.Single(_world.Notes));
    }

    private Task<MirrorCheckpoint> PromoteAsync() =>
        MirrorCutover.PromoteAsync(_world.Destination, acceptsIncomplete: false, _ => Task.CompletedTask, _ => { }, default);
}
