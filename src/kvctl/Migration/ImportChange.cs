using RaftStore.Client;
using RaftStore.Kv;

namespace RaftStore.Kvctl.Migration;

/// <summary>A put or a delete of an import.</summary>
/// <param name="Value">The new value; null to delete the key.</param>
internal sealed record ImportChange(ByteSequence Key, byte[]? Value)
{
    /// <summary>An upper bound on the encoding of one operation or comparison in a transaction, in bytes.</summary>
    private const int OverheadBytes = 48;

    /// <summary>The entry that the change replaces; null if the key is new, or was not compared.</summary>
    public StoreEntry? Before { get; init; }

    /// <summary>The size in a transaction, in bytes. A delete has a comparison.</summary>
    public long Bytes => OverheadBytes + Key.Length + (Value?.Length ?? ComparisonBytes);

    /// <summary>The size of a comparison of the key in a transaction, in bytes.</summary>
    public long ComparisonBytes => OverheadBytes + Key.Length;

    /// <summary>
    /// Why no cluster accepts this change, as the end of a sentence; null if the sizes are within the fixed limits.
    /// </summary>
    public string? Fault
    {
        get
        {
            if (Key.IsEmpty)
            {
                return "has an empty key";
            }

            if (Key.Length > HardLimits.MaxKeyBytes)
            {
                return $"has a key longer than {HardLimits.MaxKeyBytes >> 10} KiB";
            }

            if (Value?.Length > HardLimits.MaxValueBytes)
            {
                return $"has a value longer than {HardLimits.MaxValueBytes >> 20} MiB";
            }

            return null;
        }
    }
}
