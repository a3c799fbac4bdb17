using System.Numerics;
using System.Security.Cryptography;
using RaftStore.Etcd;

namespace RaftStore.Kvctl.Mirroring;

/// <summary>Encodes the placeholder leases of one prefix. A lease has only an id and a TTL, so these two numbers hold all that a promotion needs.</summary>
/// <remarks>A placeholder usually stands for one lease of the source. A shared placeholder stands for unknown leases with the same TTL: leases that ended
/// before the mirror could look them up, and all leases under a checkpoint of format 1.
/// <code>
///            id                                                granted TTL, in seconds
/// separate   the source's id XOR a hash of the prefix, the     Forever + 1 + (16 bits of the prefix's hash,
///            source's cluster id and the TTL, with bit 62 set  5 bits of the TTL's exponent, 5 of its mantissa)
/// shared     bit 62, 28 bits of the prefix's hash, 34 of TTL   Forever
/// </code>
/// </remarks>
internal sealed class PlaceholderFormat(byte[] prefix)
{
    /// <summary>The lowest TTL that placeholders are granted with, in seconds: 282 years, a little less than the maximum TTL.</summary>
    private const long Forever = 8_900_000_000;

    /// <summary>The longest TTL that a lease gets at a promotion, in seconds: 272 years. It needs no rounding, and is below <see cref="Forever"/>.</summary>
    private const long MaxTtl = 1L << 33;

    /// <summary>TTLs are rounded up to this many significant bits, which adds at most 6 %.</summary>
    private const int SignificantBits = 5;

    private const int CodeBits = 2 * SignificantBits;
    private const int TagBits = 16;
    private const int SharedTtlBits = 34;
    private const long SharedTtlMask = (1L << SharedTtlBits) - 1;
    private const long HighBit = 1L << 62;

    private readonly long _hash = BitConverter.ToUInt32(SHA256.HashData(prefix));

    private long Tag => _hash >> (32 - TagBits);

    /// <summary>The TTL of the original lease, in seconds, rounded up. In a chain of mirrors, the source's lease is itself a placeholder.</summary>
    /// <param name="lease">A placeholder of any prefix, or an ordinary lease. A lease that has ended counts as one of 1 s.</param>
    public static long OriginalTtlOf(LeaseTimeToLiveResponse lease)
    {
        long code = lease.GrantedTtl - Forever - 1;
        long ttl = lease.GrantedTtl == Forever ? lease.Id & SharedTtlMask
            : code >> (TagBits + CodeBits) == 0 ? (code % (1 << SignificantBits)) << (int)(code % (1 << CodeBits) >> SignificantBits) : lease.GrantedTtl;
        ttl = Math.Clamp(ttl, 1, MaxTtl);
        long step = 1L << ExponentOf(ttl);
        return (ttl + step - 1) / step * step;
    }

    /// <summary>True if it is known which keys share the lease. That is not known for a shared placeholder, or for a lease that has ended.</summary>
    public static bool IsSeparate(LeaseTimeToLiveResponse lease) => lease.GrantedTtl is > 0 and not Forever;

    /// <summary>True if the destination's lease is a placeholder of this prefix.</summary>
    public bool IsPlaceholder(LeaseTimeToLiveResponse lease) => lease.GrantedTtl == Forever
        ? lease.Id == Shared(lease.Id & SharedTtlMask).Id : (lease.GrantedTtl - Forever - 1) >> CodeBits == Tag;

    /// <summary>The shared placeholder for a TTL in seconds.</summary>
    public LeaseGrantRequest Shared(long ttl) => new() { Id = HighBit | (_hash >> 4 << SharedTtlBits) | ttl, Ttl = Forever };

    /// <summary>The placeholder for a lease of the source.</summary>
    /// <param name="source">The source's cluster id.</param>
    public LeaseGrantRequest For(string? source, LeaseTimeToLiveResponse lease)
    {
        long ttl = OriginalTtlOf(lease);
        int exponent = ExponentOf(ttl);
        long code = (Tag << CodeBits) | ((long)exponent << SignificantBits) | (ttl >> exponent);
        return IsSeparate(lease) ? new LeaseGrantRequest { Id = CounterpartOf(source, lease), Ttl = Forever + 1 + code } : Shared(ttl);
    }

    /// <summary>Turns a lease of the source into its separate placeholder's id, and such a placeholder into the id of the source's lease.</summary>
    public long CounterpartOf(string? source, LeaseTimeToLiveResponse lease) => lease.Id ^ Hash($"{source} {OriginalTtlOf(lease)}");

    /// <summary>A positive lease id that depends only on the prefix and the text. It is far above the ids that a RaftStore cluster gives out.</summary>
    public long Hash(string text) =>
        HighBit | (BitConverter.ToInt64(SHA256.HashData([.. prefix, 0, .. Encoding.UTF8.GetBytes(text)])) & (HighBit - 1));

    private static int ExponentOf(long ttl) => Math.Max(0, BitOperations.Log2((ulong)ttl) + 1 - SignificantBits);
}
