namespace RaftStore.Kv;

/// <summary>Reads and writes a row of little-endian i64 fields, which most of the store's records consist of.</summary>
internal static class Int64Fields
{
    /// <summary>Reads a field. The first has position 0.</summary>
    /// <exception cref="ArgumentOutOfRangeException">The bytes end before the field does.</exception>
    internal static long FieldAt(this ReadOnlySpan<byte> bytes, int position) =>
        BinaryPrimitives.ReadInt64LittleEndian(bytes[(position * sizeof(long))..]);

    /// <summary>Writes fields at the start of a buffer.</summary>
    /// <exception cref="ArgumentOutOfRangeException">The buffer is too short.</exception>
    internal static void WriteFields(this Span<byte> target, params ReadOnlySpan<long> fields)
    {
        for (int i = 0; i < fields.Length; i++)
        {
            BinaryPrimitives.WriteInt64LittleEndian(target[(i * sizeof(long))..], fields[i]);
        }
    }

    /// <summary>Appends fields.</summary>
    internal static void WriteFields(this IBufferWriter<byte> target, params ReadOnlySpan<long> fields)
    {
        int length = fields.Length * sizeof(long);
        target.GetSpan(length).WriteFields(fields);
        target.Advance(length);
    }

    /// <summary>Returns a record that has only these fields.</summary>
    internal static byte[] Encode(params ReadOnlySpan<long> fields)
    {
        byte[] record = new byte[fields.Length * sizeof(long)];
        record.WriteFields(fields);
        return record;
    }
}
