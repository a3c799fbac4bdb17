namespace RaftStore.Client;

/// <summary>
/// Converts the values of typed calls, such as <c>GetAsync&lt;T&gt;</c>, to bytes and back. Derive from this class for
/// another format than JSON. An implementation must be thread-safe.
/// </summary>
/// <remarks>
/// Text and bytes bypass the format: a <see cref="string"/> is stored as UTF-8, and a byte array, memory of bytes or
/// <see cref="ByteSequence"/> as it is. So a typed call and an untyped call store the same bytes for these types,
/// whichever overload the compiler chooses.
/// </remarks>
public abstract class RaftStoreSerializer
{
    /// <summary>A <see cref="RaftStoreJsonSerializer"/> that uses reflection.</summary>
    public static RaftStoreSerializer Default { get; } = new RaftStoreJsonSerializer();

    /// <summary>Converts a value to bytes.</summary>
    /// <exception cref="ArgumentNullException">
    /// The value is a null string or null bytes, which have no stored form.
    /// </exception>
    public ByteSequence Serialize<T>(T value) =>
        !IsRaw<T>()
            ? Write(value)
            : value switch
            {
                string text => (ByteSequence)text,
                byte[] bytes => new ByteSequence(bytes),
                ByteSequence bytes => bytes,
                ReadOnlyMemory<byte> bytes => new ByteSequence(bytes),
                Memory<byte> bytes => new ByteSequence(bytes),
                ArraySegment<byte> bytes => new ByteSequence(bytes),
                _ => throw new ArgumentNullException(
                    nameof(value),
                    "Text and bytes cannot be null. Delete the key instead."
                ),
            };

    /// <summary>Converts bytes to a value.</summary>
    public T Deserialize<T>(ByteSequence bytes)
    {
        if (!IsRaw<T>())
        {
            return Read<T>(bytes);
        }

        Type type = Nullable.GetUnderlyingType(typeof(T)) ?? typeof(T);
        if (type == typeof(string))
        {
            return (T)(object)bytes.ToString();
        }

        if (type == typeof(byte[]))
        {
            return (T)(object)bytes.ToArray();
        }

        if (type == typeof(ByteSequence))
        {
            return (T)(object)bytes;
        }

        if (type == typeof(ReadOnlyMemory<byte>))
        {
            return (T)(object)bytes.Memory;
        }

        if (type == typeof(Memory<byte>))
        {
            return (T)(object)new Memory<byte>(bytes.ToArray());
        }

        return (T)(object)new ArraySegment<byte>(bytes.ToArray());
    }

    /// <summary>Converts a value that is neither text nor bytes. The value may be null.</summary>
    protected abstract ByteSequence Write<T>(T value);

    /// <summary>
    /// Converts what <see cref="Write"/> returned back to a value. Throws if the bytes are not a value of that type.
    /// </summary>
    protected abstract T Read<T>(ByteSequence bytes);

    /// <summary>The client's serializer. A mock has none unless it is set up.</summary>
    internal static RaftStoreSerializer Of(IRaftStoreClient client) => client.Serializer ?? Default;

    private static bool IsRaw<T>() =>
        typeof(T) == typeof(string)
        || typeof(T) == typeof(byte[])
        || Is<T, ByteSequence>()
        || Is<T, ReadOnlyMemory<byte>>()
        || Is<T, Memory<byte>>()
        || Is<T, ArraySegment<byte>>();

    private static bool Is<T, TBytes>()
        where TBytes : struct => typeof(T) == typeof(TBytes) || typeof(T) == typeof(TBytes?);
}
