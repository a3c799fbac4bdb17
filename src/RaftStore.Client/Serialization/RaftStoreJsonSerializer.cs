using System.Diagnostics.CodeAnalysis;
using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;

namespace RaftStore.Client;

/// <summary>
/// Stores values as JSON, with System.Text.Json. A value that is not JSON of the requested type throws
/// <see cref="JsonException"/>.
/// </summary>
/// <remarks>
/// Unless you pass your own options, it includes public fields, reads names in any case, and allows NaN and infinities.
/// It also reads members without a public setter. Writing a type that it could not read back throws
/// <see cref="NotSupportedException"/>, which names the member.
/// </remarks>
public sealed class RaftStoreJsonSerializer : RaftStoreSerializer
{
    private readonly JsonSerializerOptions _options;

    /// <summary>Null with the caller's own options.</summary>
    private RoundTripContracts? _contracts;

    /// <summary>Uses reflection, which trimmed and native applications turn off.</summary>
    public RaftStoreJsonSerializer() =>
        _options = WithDefaults(new JsonSerializerOptions { TypeInfoResolver = Reflection() });

    /// <summary>
    /// Uses the types and options of a source-generated context. Works in trimmed and native applications.
    /// </summary>
    public RaftStoreJsonSerializer(JsonSerializerContext context)
    {
        ArgumentNullException.ThrowIfNull(context);
        _options = WithDefaults(new JsonSerializerOptions(context.Options));
    }

    /// <summary>Uses a copy of these options, without the settings that the remarks describe.</summary>
    public RaftStoreJsonSerializer(JsonSerializerOptions options)
    {
        ArgumentNullException.ThrowIfNull(options);
        _options = new JsonSerializerOptions(options) { TypeInfoResolver = options.TypeInfoResolver ?? Reflection() };
    }

    /// <inheritdoc/>
    protected override ByteSequence Write<T>(T value)
    {
        _contracts?.RequireReadable(typeof(T));
        return JsonSerializer.SerializeToUtf8Bytes(value, TypeOf<T>());
    }

    /// <inheritdoc/>
    protected override T Read<T>(ByteSequence bytes) => JsonSerializer.Deserialize(bytes.Span, TypeOf<T>())!;

    private JsonSerializerOptions WithDefaults(JsonSerializerOptions options)
    {
        // Without its fields, a tuple would be stored as {}.
        options.IncludeFields = true;
        options.PropertyNameCaseInsensitive = true;
        options.NumberHandling |= JsonNumberHandling.AllowNamedFloatingPointLiterals;
        options.MakeReadOnly();
        _contracts = new RoundTripContracts(options);
        return new(options) { TypeInfoResolver = options.TypeInfoResolver!.WithAddedModifier(_contracts.AddSetters) };
    }

    [UnconditionalSuppressMessage(
        "Trimming",
        "IL2026",
        Justification = "Trimming turns IsReflectionEnabledByDefault off."
    )]
    [UnconditionalSuppressMessage(
        "AOT",
        "IL3050",
        Justification = "Native compilation turns IsReflectionEnabledByDefault off."
    )]
    private static IJsonTypeInfoResolver Reflection() =>
        JsonSerializer.IsReflectionEnabledByDefault
            ? new DefaultJsonTypeInfoResolver()
            : JsonTypeInfoResolver.Combine();

    private JsonTypeInfo<T> TypeOf<T>()
    {
        // Only read-only options cache their types.
        _options.MakeReadOnly();
        return _options.TryGetTypeInfo(typeof(T), out JsonTypeInfo? type)
            ? (JsonTypeInfo<T>)type
            : throw new NotSupportedException(
                $"The serializer does not know {typeof(T)}. Add it to a JsonSerializerContext, and set Serializer = new RaftStoreJsonSerializer(context)."
            );
    }
}
