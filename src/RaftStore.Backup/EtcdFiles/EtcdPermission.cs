using RaftStore.Kv;
using RaftStore.Kv.Auth;

namespace RaftStore.Backup.EtcdFiles;

/// <summary>
/// A permission as etcd stores and sends it (<c>authpb.Permission</c>). Both conversions allow exactly the same keys.
/// </summary>
/// <param name="Type">0 to read, 1 to write, 2 for both.</param>
/// <param name="Key">The first key.</param>
/// <param name="RangeEnd">The exclusive end; empty for one key, and a zero byte for no end.</param>
public readonly record struct EtcdPermission(long Type, ReadOnlyMemory<byte> Key, ReadOnlyMemory<byte> RangeEnd)
{
    /// <summary>Converts a permission for etcd.</summary>
    /// <returns>
    /// Null if the range holds no key. etcd would read the end of such a range as "one key" or as "no end".
    /// </returns>
    public static EtcdPermission? Of(KeyPermission permission)
    {
        // In etcd, a single zero byte stands for an open start or end. Its types are one lower than KeyAccess.
        KvRange keys = permission.Keys.Start.IsEmpty ? permission.Keys with { Start = new byte[1] } : permission.Keys;
        return keys.IsEmpty
            ? null
            : new EtcdPermission(
                (long)permission.Access - 1,
                keys.Start,
                keys.IsSameAs(KvRange.Only(keys.Start)) ? default : keys.End ?? new byte[1]
            );
    }

    /// <summary>Converts the permission for RaftStore. The result shares its memory.</summary>
    /// <returns>
    /// Null if it allows nothing in etcd: its type is unknown, or its range holds no key. etcd 3.4.23 stores such
    /// permissions. etcd sorts an empty first key after all others.
    /// </returns>
    public KeyPermission? ToKeyPermission()
    {
        KvRange keys = ToKeyRange();
        if (Type is < 0 or > 2 || Key.IsEmpty || keys.IsEmpty)
        {
            return null;
        }

        return new KeyPermission(keys, (KeyAccess)(Type + 1));
    }

    private KvRange ToKeyRange()
    {
        if (RangeEnd.IsEmpty)
        {
            return KvRange.Only(Key);
        }

        return RangeEnd.Span is [0] ? KvRange.From(Key) : KvRange.Between(Key, RangeEnd);
    }
}
