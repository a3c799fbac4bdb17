using System.Buffers;
using System.Diagnostics;
using Microsoft.Extensions.Caching.Distributed;

namespace RaftStore.Providers.Tests.Caching;

/// <summary>What users expect of any <see cref="IDistributedCache"/>. Running these tests against Microsoft's caches too checks the tests themselves.</summary>
public abstract class CacheContractTests
{
    private static readonly TimeSpan Second = TimeSpan.FromSeconds(1);

    protected abstract IDistributedCache Cache { get; }

    protected virtual bool RoundsLifetimesDownToSeconds => false;

    protected virtual bool RefusesPastExpiration => true;

    protected virtual bool HasBufferMethods => true;

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    [InlineData(1024 * 1024)]
    public async Task Get_AfterSetOverwriteAndRemove_GivesTheLatestValue(int length)
    {
        byte[] value = new byte[length];
        new Random(length).NextBytes(value);
        Assert.Null(await Cache.GetAsync("k"));

        await Cache.SetStringAsync("k", "old");
        await Cache.SetAsync("k", value);
        Assert.True(await Cache.GetAsync("k") is { } read && read.AsSpan().SequenceEqual(value));

        await Cache.RemoveAsync("k");
        await Cache.RemoveAsync("k");
        await Cache.RefreshAsync("k");
        Assert.Null(await Cache.GetAsync("k"));
    }

    [Fact]
    public async Task Set_AnyKey_IsAnEntryOfItsOwn()
    {
        string tooLong = new('x', 70_000);
        string[] keys = ["", " ", "..", "a", "A", "a/", "a/b", "a%2Fb", "a\0", "a\r\n?#\\", "ü😀", "s/e/a", new('€', 2048), tooLong + "1", tooLong + "2"];

        await Task.WhenAll(keys.Select((key, i) => Cache.SetAsync(key, [(byte)i], new() { SlidingExpiration = TimeSpan.FromHours(1) })));

        Assert.Equal(keys.Select((_, i) => new[] { (byte)i }), await Task.WhenAll(keys.Select(key => Cache.GetAsync(key))));
    }

    [Fact]
    public async Task Arguments_Null_Throw()
    {
        await Assert.ThrowsAsync<ArgumentNullException>("key", () => Cache.GetAsync(null!));
        await Assert.ThrowsAsync<ArgumentNullException>("key", () => Cache.RefreshAsync(null!));
        await Assert.ThrowsAsync<ArgumentNullException>("key", () => Cache.RemoveAsync(null!));
        await Assert.ThrowsAsync<ArgumentNullException>("key", () => Cache.SetAsync(null!, [], new()));
        await Assert.ThrowsAsync<ArgumentNullException>(() => Cache.SetAsync("k", null!, new()));
        await Assert.ThrowsAsync<ArgumentNullException>("options", () => Cache.SetAsync("k", [], null!));
    }

    [Fact]
    public Task SynchronousMethods_OnABlockedContext_Complete() => BlockedContext.RunAsync(() =>
    {
        Cache.Set("k", [1], new() { SlidingExpiration = TimeSpan.FromHours(1) });
        Cache.Refresh("k");
        Assert.Equal([1], Cache.Get("k"));
        Cache.Remove("k");
        Assert.Null(Cache.Get("k"));
    });

    [Fact]
    public async Task BufferMethods_WithSeveralSegments_AppendTheValue()
    {
        Assert.Equal(HasBufferMethods, Cache is IBufferDistributedCache);
        if (Cache is not IBufferDistributedCache cache)
        {
            return;
        }

        Segment last = new([3], 2, null);
        ReadOnlySequence<byte> value = new(new Segment([1, 2], 0, last), 0, last, 1);
        ArrayBufferWriter<byte> read = new();
        Assert.False(await cache.TryGetAsync("a", read));

        await cache.SetAsync("a", value, new());
        Assert.True(await cache.TryGetAsync("a", read));
        await BlockedContext.RunAsync(() =>
        {
            cache.Set("b", value.Slice(1), new());
            Assert.True(cache.TryGet("b", read));
        });

        Assert.Equal([1, 2, 3, 2, 3], read.WrittenSpan.ToArray());
    }

    [Fact]
    public async Task Set_WithAPastExpiration_StoresNothing()
    {
        Exception? error = await Record.ExceptionAsync(() => Cache.SetAsync("k", [1], new() { AbsoluteExpiration = DateTimeOffset.UtcNow - Second }));

        Assert.Equal(RefusesPastExpiration ? typeof(ArgumentOutOfRangeException) : null, error?.GetType());
        Assert.Null(await Cache.GetAsync("k"));
    }

    [Fact]
    public Task Expiration_OfEachKind_IsNeitherEarlyNorLate() => Task.WhenAll(
        CheckExpirationAsync("below a second", absolute: Second * 0.6, sliding: null),
        CheckExpirationAsync("a fraction", absolute: Second * 1.6, sliding: null),
        CheckExpirationAsync("sliding", absolute: null, sliding: Second),
        CheckExpirationAsync("sliding below a second", absolute: null, sliding: Second * 0.6),
        CheckExpirationAsync("both", absolute: Second * 2, sliding: Second));

    [Fact]
    public async Task Refresh_Repeated_KeepsOnlyASlidingEntry()
    {
        Stopwatch clock = Stopwatch.StartNew();
        await Cache.SetAsync("sliding", [1], new() { SlidingExpiration = Second });
        await Cache.SetAsync("absolute", [1], new() { AbsoluteExpirationRelativeToNow = Second });
        TimeSpan lastAccess = TimeSpan.Zero;
        bool wasInTime = true;

        // Longer than the TTL of our keys too, which is a second more.
        for (int i = 0; i < 12; i++)
        {
            await Eventually.PassAsync(Second / 5);
            TimeSpan began = clock.Elapsed;
            await Cache.RefreshAsync("sliding");
            wasInTime &= clock.Elapsed - lastAccess < Second;
            lastAccess = began;
            await Cache.RefreshAsync("absolute");
        }

        Assert.True(await Cache.GetAsync("sliding") is not null || !wasInTime || clock.Elapsed - lastAccess >= Second);
        Assert.Null(await Cache.GetAsync("absolute"));
    }

    [Fact]
    public async Task Set_OverAnEntryThatExpires_ReplacesTheExpiration()
    {
        await Cache.SetAsync("k", [1], new() { SlidingExpiration = Second });
        await Cache.SetAsync("k", [2], new() { AbsoluteExpirationRelativeToNow = TimeSpan.FromHours(1) });

        await Eventually.PassAsync(Second * 1.1);

        Assert.Equal([2], await Cache.GetAsync("k"));
    }

    /// <summary>Reads an entry until it is gone. Each call takes effect somewhere between its start and its end, so the expiration lies between two bounds.
    /// A slow machine only widens them.</summary>
    private async Task CheckExpirationAsync(string key, TimeSpan? absolute, TimeSpan? sliding)
    {
        TimeSpan never = TimeSpan.FromDays(1);
        TimeSpan tolerance = TimeSpan.FromMilliseconds(5);
        TimeSpan lifetime = Min(absolute ?? never, sliding ?? never);
        lifetime = RoundsLifetimesDownToSeconds ? TimeSpan.FromSeconds(Math.Floor(lifetime.TotalSeconds)) : lifetime;
        Stopwatch clock = Stopwatch.StartNew();
        await Cache.SetAsync(key, [1], new() { AbsoluteExpirationRelativeToNow = absolute, SlidingExpiration = sliding });
        TimeSpan written = clock.Elapsed;
        (TimeSpan earliest, TimeSpan latest) = (lifetime, written + lifetime);
        while (true)
        {
            // After 2.5 s, a sliding entry is left alone for long enough to expire.
            await Eventually.PassAsync(clock.Elapsed < Second * 2.5 ? Second / 10 : Second * 1.1);
            TimeSpan began = clock.Elapsed;
            byte[]? value = await Cache.GetAsync(key);
            TimeSpan ended = clock.Elapsed;
            if (value is null)
            {
                Assert.True(ended > earliest - tolerance, $"'{key}' was gone at {ended}, before {earliest}.");
                return;
            }

            Assert.True(began < latest + tolerance, $"'{key}' was still there at {began}, after {latest}.");
            if (sliding is { } window)
            {
                earliest = Min(began + window, absolute ?? never);
                latest = Min(ended + window, written + (absolute ?? never) + (ended - began));
            }
        }

        static TimeSpan Min(TimeSpan a, TimeSpan b) => a < b ? a : b;
    }

    private sealed class Segment : ReadOnlySequenceSegment<byte>
    {
        public Segment(byte[] bytes, long index, Segment? next) => (Memory, RunningIndex, Next) = (bytes, index, next);
    }
}
