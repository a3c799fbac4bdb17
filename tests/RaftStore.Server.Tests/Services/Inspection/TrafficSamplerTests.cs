using System.Net;
using System.Text;
using Microsoft.Extensions.Time.Testing;
using RaftStore.Kv;
using RaftStore.Kv.Auth;
using RaftStore.Services.Auth;
using RaftStore.Services.Inspection;

namespace RaftStore.Services.Tests.Inspection;

public sealed class TrafficSamplerTests
{
    private static readonly Caller Ada = new(7, "ada", IPAddress.Loopback);

    private readonly FakeTimeProvider _time = new();
    private readonly TrafficSampler _sampler;

    public TrafficSamplerTests() => _sampler = new TrafficSampler(_time);

    [Fact]
    public void Sample_NobodyReads_IsOff()
    {
        Assert.Null(_sampler.Sample(Ada, isWrite: true));
        _sampler.Read();
        Write("a");
        Assert.Single(_sampler.Read().Keys);

        _time.Advance(TrafficSampler.IdleTimeout + TimeSpan.FromSeconds(1));

        Assert.Null(_sampler.Sample(Ada, isWrite: true));
        Assert.Empty(_sampler.Read().Keys);
    }

    [Fact]
    public void Read_HotKeyAmongManyOthers_FindsItWithBoundedCounters()
    {
        _sampler.Read();
        for (int i = 0; i < 100_000; i++)
        {
            Write(i % 25 == 0 ? "hot" : $"cold/{i}");
        }

        TrafficEstimate traffic = _sampler.Read();

        Assert.Equal(
            [new("cold/", IsPrefix: true), new("hot", IsPrefix: false)],
            traffic.Keys.Take(2).Select(key => key.Item)
        );
        Assert.InRange(traffic.Keys[1].Writes, 4000 - (300_000 / TrafficSampler.Counters), 4000);
        Assert.Equal((new SampledClient("ada", IPAddress.Loopback), 0L, 100_000L), Assert.Single(traffic.Clients));
    }

    [Theory]
    [InlineData("sessions/{0}", "sessions/")]
    [InlineData("cart:user:{0}:items", "cart:user:")]
    [InlineData("/registry/pods/{0}/status", "/registry/pods/")]
    [InlineData("config/flood-{0}", "config/")]
    [InlineData("no-separator-{0}", "")]
    public void Read_FloodOverManyKeys_NamesItsPrefixFirst(string format, string prefix)
    {
        _sampler.Read();
        for (int i = 0; i < 3000; i++)
        {
            Write(i % 16 == 0 ? $"config/{i % 10}" : string.Format(format, i));
        }

        (SampledKey top, _, long writes) = _sampler.Read().Keys[0];

        Assert.Equal(new SampledKey(prefix, IsPrefix: true), top);
        Assert.InRange(writes, 2700, 3000);
    }

    [Fact]
    public void Read_RequestsWithoutKeys_CountForTheirClient()
    {
        _sampler.Read();
        _sampler.Sample(Ada, isWrite: true);

        Assert.Equal(1, Assert.Single(_sampler.Read().Clients).Writes);
    }

    [Fact]
    public void Sample_HighRate_TakesAShareAndScalesItUp()
    {
        const int Requests = 200_000;
        int sampled = 0;
        _sampler.Read();
        for (int window = 0; window < 2; window++)
        {
            sampled = Enumerable.Range(0, Requests).Count(_ => Write("a"));
            _time.Advance(TrafficSampler.WindowLength);
            _sampler.Read();
        }

        // Both bounds are more than ten standard deviations away.
        double wanted = TrafficSampler.MaxSamplesPerSecond * TrafficSampler.WindowLength.TotalSeconds;
        Assert.InRange(sampled, 0.8 * wanted, 1.2 * wanted);
        Assert.InRange(Assert.Single(_sampler.Read().Keys).Writes, 0.8 * Requests, 1.2 * Requests);
    }

    [Theory]
    [InlineData("a/b", "a/b\0", "a/b", false)]
    [InlineData("a/", "a0", "a/", true)]
    [InlineData("a/1", "a/7", "a/", true)]
    [InlineData("a", null, "", true)]
    public void SampledKey_Range_IsCoveredByIt(string start, string? end, string expected, bool isPrefix)
    {
        KvRange range = end is null ? KvRange.From(Bytes(start)) : KvRange.Between(Bytes(start), Bytes(end));

        Assert.Equal(new SampledKey(expected, isPrefix), SampledKey.Of(range));
        Assert.True(SampledKey.Of(range).ToRange().Contains(range));
    }

    [Fact]
    public void SampledKey_LongKey_BecomesAPrefix() =>
        Assert.Equal(
            new SampledKey(new string('k', 256), IsPrefix: true),
            SampledKey.Of(KvRange.Only(Bytes(new string('k', 60_000))))
        );

    private static byte[] Bytes(string text) => Encoding.UTF8.GetBytes(text);

    private bool Write(string key)
    {
        Action<KvRange, KeyAccess>? observer = _sampler.Sample(Ada, isWrite: true);
        observer?.Invoke(KvRange.Only(Bytes(key)), KeyAccess.Write);
        return observer is not null;
    }
}
