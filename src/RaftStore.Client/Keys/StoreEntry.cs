using System.Text.Json;
using System.Text.Json.Serialization.Metadata;

namespace RaftStore.Client;

/// <summary>One version of one key.</summary>
/// <param name="Key">The key. <c>ToString()</c> gives its text.</param>
/// <param name="Value">The value; empty if only keys were requested. <c>ToString()</c> gives its text.</param>
public sealed record StoreEntry(ByteSequence Key, ByteSequence Value)
{
    /// <summary>The revision that created the key.</summary>
    public long CreateRevision { get; init; }

    /// <summary>The revision that wrote this version. Use it in <see cref="WriteCondition.IfRevision"/>.</summary>
    public long ModRevision { get; init; }

    /// <summary>How many times the key was written since it was created; 1 for a new key.</summary>
    public long Version { get; init; }

    /// <summary>
    /// The id of the key's lease; 0 for none. A key with a TTL has a lease of its own, which can be renewed like any
    /// other.
    /// </summary>
    public long Lease { get; init; }

    /// <summary>
    /// The time and the author of this version. Only a get with <see cref="ReadOptions.WithLastChange"/> sets it. Null
    /// if they were not recorded, as for a key that was restored from a snapshot of etcd.
    /// </summary>
    public ChangeInfo? LastChange { get; init; }

    /// <summary>Reads the value as JSON.</summary>
    /// <exception cref="JsonException">The value is not JSON of that type.</exception>
    public Entry<T> As<T>(JsonTypeInfo<T> type) => With(JsonSerializer.Deserialize(Value.Span, type)!);

    /// <summary>Converts the value, usually with <see cref="IRaftStoreClient.Serializer"/>.</summary>
    /// <exception cref="JsonException">
    /// The value is not JSON of that type. Other serializers have their own exceptions.
    /// </exception>
    public Entry<T> As<T>(RaftStoreSerializer serializer)
    {
        ArgumentNullException.ThrowIfNull(serializer);
        try
        {
            return With(serializer.Deserialize<T>(Value));
        }
        catch (JsonException e)
        {
            throw new JsonException(
                $"The value of '{Key}' is not JSON of {typeof(T)}. {e.Message}",
                e.Path,
                e.LineNumber,
                e.BytePositionInLine,
                e
            );
        }
    }

    internal Entry<T> With<T>(T value) =>
        new(Key, value)
        {
            CreateRevision = CreateRevision,
            ModRevision = ModRevision,
            Version = Version,
            Lease = Lease,
            LastChange = LastChange,
        };

    internal static StoreEntry Of(KvItem item) =>
        new(item.Key, item.Value)
        {
            CreateRevision = item.CreateRevision,
            ModRevision = item.ModRevision,
            Version = item.Version,
            Lease = item.Lease,
        };

    internal static StoreEntry? OrNull(KvItem? item) => item is null ? null : Of(item);
}

/// <summary>One version of one key, with a typed value.</summary>
/// <param name="Key">The key. <c>ToString()</c> gives its text.</param>
/// <param name="Value">The value.</param>
public sealed record Entry<T>(ByteSequence Key, T Value)
{
    /// <inheritdoc cref="StoreEntry.CreateRevision"/>
    public long CreateRevision { get; init; }

    /// <inheritdoc cref="StoreEntry.ModRevision"/>
    public long ModRevision { get; init; }

    /// <inheritdoc cref="StoreEntry.Version"/>
    public long Version { get; init; }

    /// <inheritdoc cref="StoreEntry.Lease"/>
    public long Lease { get; init; }

    /// <inheritdoc cref="StoreEntry.LastChange"/>
    public ChangeInfo? LastChange { get; init; }
}
