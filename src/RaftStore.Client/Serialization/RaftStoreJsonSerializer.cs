using System.Diagnostics.CodeAnalysis;
using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;

namespace RaftStore.Client;

/// <summary>Stores values as JSON, with System.Text.Json. A value that is not JSON of the requested type throws <see cref="JsonException"/>.</summary>
/// <remarks>Unless you pass your own options, this serializer differs from the framework's defaults, which silently lose data. It keeps public fields, tuples,
/// NaN, infinities, and properties without a public setter. It reads names in any case. It reads each value back before it is stored, and throws
/// <see cref="NotSupportedException"/> if that fails or gives other values. As in all JSON, a member of type <see cref="object"/> is read as a
/// <see cref="JsonElement"/>.</remarks>
public sealed class RaftStoreJsonSerializer : RaftStoreSerializer
{
    private readonly Lazy<JsonSerializerOptions> _options;
    private readonly bool _verifies = true;

    /// <summary>Uses reflection, which trimmed and native applications turn off.</summary>
    public RaftStoreJsonSerializer() => _options = new(() => JsonRoundTrip.Apply(new JsonSerializerOptions(), Reflection()));

    /// <summary>Uses the types and options of a source-generated context. Works in trimmed and native applications.</summary>
    public RaftStoreJsonSerializer(JsonSerializerContext context)
    {
        ArgumentNullException.ThrowIfNull(context);
        _options = new(JsonRoundTrip.Apply(new JsonSerializerOptions(context.Options), context));
    }

    /// <summary>Uses a copy of these options, without the differences that the remarks describe.</summary>
    public RaftStoreJsonSerializer(JsonSerializerOptions options)
    {
        ArgumentNullException.ThrowIfNull(options);
        _options = new(new JsonSerializerOptions(options) { TypeInfoResolver = options.TypeInfoResolver ?? Reflection() });
        _verifies = false;
    }

    /// <inheritdoc/>
    protected override ByteSequence Write<T>(T value)
    {
        JsonTypeInfo<T> type = TypeOf<T>();
        byte[] json = JsonSerializer.SerializeToUtf8Bytes(value, type);
        if (_verifies)
        {
            JsonRoundTrip.Verify(value, json, type);
        }

        return json;
    }

    /// <inheritdoc/>
    protected override T Read<T>(ByteSequence bytes) => JsonSerializer.Deserialize(bytes.Span, TypeOf<T>())!;

    [UnconditionalSuppressMessage("Trimming", "IL2026", Justification = "Trimming turns IsReflectionEnabledByDefault off.")]
    [UnconditionalSuppressMessage("AOT", "IL3050", Justification = "Native compilation turns IsReflectionEnabledByDefault off.")]
    private static IJsonTypeInfoResolver Reflection() =>
        JsonSerializer.IsReflectionEnabledByDefault ? new DefaultJsonTypeInfoResolver() : JsonTypeInfoResolver.Combine();

    private JsonTypeInfo<T> TypeOf<T>()
    {
        // Only read-only options cache their types.
        _options.Value.MakeReadOnly();
        return _options.Value.TryGetTypeInfo(typeof(T), out JsonTypeInfo? type) ? (JsonTypeInfo<T>)type : throw new NotSupportedException(
            $"The serializer does not know {typeof(T)}. Add it to a JsonSerializerContext, and set Serializer = new RaftStoreJsonSerializer(context).");
    }
}
