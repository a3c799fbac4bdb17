using System.Buffers;
using System.Buffers.Binary;
using Microsoft.Extensions.Caching.Distributed;

namespace RaftStore.Caching;

/// <summary>An entry as it is stored. Each entry holds its own expiration time, because the store's TTLs cannot be shorter than a second and may expire
/// late.</summary>
/// <param name="Writer">The random id of the cache instance that wrote the entry.</param>
/// <remarks><code>
///  0  u8   the format, 1
///  1  i64  the writer (all numbers are big-endian)
///  9  i64  the absolute expiration in UTC ticks
/// 17  i64  the sliding expiration in ticks, or 0
/// 25  the value
/// </code></remarks>
internal readonly record struct CacheEntry(long Writer, CacheEntryExpiration Expiration, ReadOnlyMemory<byte> Value)
{
    public const int HeaderBytes = 25;

    private const byte Format = 1;

    public static byte[] Encode(long writer, CacheEntryExpiration expiration, in ReadOnlySequence<byte> value)
    {
        byte[] bytes = new byte[HeaderBytes + value.Length];
        bytes[0] = Format;
        BinaryPrimitives.WriteInt64BigEndian(bytes.AsSpan(1), writer);
        BinaryPrimitives.WriteInt64BigEndian(bytes.AsSpan(9), expiration.AbsoluteTicks);
        BinaryPrimitives.WriteInt64BigEndian(bytes.AsSpan(17), expiration.SlidingTicks);
        value.CopyTo(bytes.AsSpan(HeaderBytes));
        return bytes;
    }

    /// <summary>Null if the bytes have another format. The value is not copied.</summary>
    public static CacheEntry? Decode(ReadOnlyMemory<byte> bytes)
    {
        if (bytes.Length < HeaderBytes || bytes.Span[0] != Format)
        {
            return null;
        }

        return new CacheEntry(Number(1), new CacheEntryExpiration(AbsoluteTicks: Number(9), SlidingTicks: Number(17)), bytes[HeaderBytes..]);

        long Number(int offset) => BinaryPrimitives.ReadInt64BigEndian(bytes.Span[offset..]);
    }
}

/// <summary>When an entry expires.</summary>
/// <param name="AbsoluteTicks">The time at which the entry expires, in UTC ticks; <see cref="long.MaxValue"/> for never.</param>
/// <param name="SlidingTicks">How long the entry lives after each access; 0 for no sliding expiration.</param>
internal readonly record struct CacheEntryExpiration(long AbsoluteTicks, long SlidingTicks)
{
    /// <summary>A lifetime of more than 100 years counts as unlimited. Capping the lifetime avoids overflows, and keeps TTLs below the store's limit of 285
    /// years.</summary>
    private const long MaxLifetimeTicks = 100 * 365 * TimeSpan.TicksPerDay;

    /// <summary>How much longer a key's TTL is than the lifetime of its cache entry. The extra second satisfies the store's minimum TTL, and lets a read renew
    /// an entry that is about to expire.</summary>
    private const long TtlMarginTicks = TimeSpan.TicksPerSecond;

    public bool IsSliding => SlidingTicks > 0;

    /// <exception cref="ArgumentOutOfRangeException">The absolute expiration time is not in the future.</exception>
    public static CacheEntryExpiration Of(DistributedCacheEntryOptions options, long nowTicks)
    {
        long untilAbsolute = options.AbsoluteExpiration?.UtcTicks - nowTicks ?? long.MaxValue;
        long lifetime = Math.Min(untilAbsolute, options.AbsoluteExpirationRelativeToNow?.Ticks ?? long.MaxValue);
        if (lifetime <= 0)
        {
            throw new ArgumentOutOfRangeException(nameof(options), options.AbsoluteExpiration, "AbsoluteExpiration must be in the future.");
        }

        // A sliding expiration matters only if it is shorter than the absolute one. Drop a sliding expiration that has no effect, to make reads cheaper.
        long sliding = options.SlidingExpiration?.Ticks ?? 0;
        return new CacheEntryExpiration(
            lifetime > MaxLifetimeTicks ? long.MaxValue : nowTicks + lifetime, sliding < Math.Min(lifetime, MaxLifetimeTicks) ? sliding : 0);
    }

    /// <summary>The TTL for the entry's keys; null for none. The TTL only reclaims space, because readers enforce the expiration.</summary>
    public TimeSpan? Ttl(long nowTicks) => IsSliding ? TimeSpan.FromTicks(SlidingTicks + TtlMarginTicks)
        : AbsoluteTicks == long.MaxValue ? null : TimeSpan.FromTicks(AbsoluteTicks - nowTicks + TtlMarginTicks);
}
