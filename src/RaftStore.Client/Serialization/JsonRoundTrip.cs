using System.Collections.Concurrent;
using System.Collections.Immutable;
using System.Diagnostics.CodeAnalysis;
using System.Reflection;
using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;

namespace RaftStore.Client;

/// <summary>Makes System.Text.Json read back what it wrote, or refuse to write it.</summary>
[UnconditionalSuppressMessage("Trimming", "IL2070", Justification = "A field that reflection does not find gets the framework's default behavior.")]
[UnconditionalSuppressMessage("Trimming", "IL2075", Justification = "A field that reflection does not find gets the framework's default behavior.")]
internal static class JsonRoundTrip
{
    private const BindingFlags Hidden = BindingFlags.Instance | BindingFlags.NonPublic;

    private static readonly Type[] Stacks = [typeof(Stack<>), typeof(ConcurrentStack<>), typeof(ImmutableStack<>), typeof(IImmutableStack<>)];

    public static JsonSerializerOptions Apply(JsonSerializerOptions options, IJsonTypeInfoResolver resolver)
    {
        options.IncludeFields = true;
        options.PropertyNameCaseInsensitive = true;
        options.NumberHandling |= JsonNumberHandling.AllowNamedFloatingPointLiterals;

        // A member of type object is read as a JsonElement, which the application's context may not list.
        options.TypeInfoResolver = JsonTypeInfoResolver.Combine(resolver, ApiJson.Default).WithAddedModifier(Modify);
        return options;
    }

    /// <summary>Throws <see cref="NotSupportedException"/> unless the value's JSON can be read, and the result gives the same JSON again.</summary>
    public static void Verify<T>(T value, byte[] json, JsonTypeInfo<T> type)
    {
        T read;
        try
        {
            read = JsonSerializer.Deserialize(json, type)!;
        }
        catch (Exception e) when (e is JsonException or NotSupportedException or InvalidOperationException)
        {
            throw new NotSupportedException($"This {typeof(T)} could not be read back. {e.Message}", e);
        }

        // A difference proves nothing if the original has changed too, such as by a property that reads the clock.
        if (!Matches(read) && Matches(value))
        {
            throw new NotSupportedException(
                $"This {typeof(T)} would be read back with other values. Give each property a setter, which may be private, or mark it with [JsonIgnore].");
        }

        bool Matches(T candidate)
        {
            byte[] again = JsonSerializer.SerializeToUtf8Bytes(candidate, type);
            return again.AsSpan().SequenceEqual(json) || JsonElement.DeepEquals(JsonElement.Parse(again), JsonElement.Parse(json));
        }
    }

    private static void Modify(JsonTypeInfo type)
    {
        if (type is { Kind: JsonTypeInfoKind.Enumerable, Type.IsGenericType: true } && Stacks.Contains(type.Type.GetGenericTypeDefinition()))
        {
            throw new NotSupportedException($"{type.Type} would be read back in reverse order. Use a list.");
        }

        if (type.Kind != JsonTypeInfoKind.Object || Nullable.GetUnderlyingType(type.Type) is not null)
        {
            return;
        }

        foreach (JsonPropertyInfo property in type.Properties.Where(property => property is { Get: not null, Set: null, AssociatedParameter: null }))
        {
            property.Set = SetterOf(property.AttributeProvider);
        }

        bool isOpaque = type.Properties.All(property => property is { Get: not null, Set: null, AssociatedParameter: null })
            && type.Type.GetFields(Hidden).Length > 0;
        Action<object>? next = type.OnSerializing;
        type.OnSerializing = value =>
        {
            if (isOpaque)
            {
                throw new NotSupportedException($"{type.Type} would be read back empty, because all its state is private. Give it a JsonConverter.");
            }

            if (value.GetType() != type.Type && type.PolymorphismOptions is null)
            {
                throw new NotSupportedException($"{value.GetType()} would be read back as {type.Type}. Add [JsonDerivedType] to {type.Type.Name}.");
            }

            next?.Invoke(value);
        };
    }

    /// <returns>Null for a computed property.</returns>
    private static Action<object, object?>? SetterOf(ICustomAttributeProvider? member) => member switch
    {
        FieldInfo field => field.SetValue,
        PropertyInfo { SetMethod: not null } property => property.SetValue,
        PropertyInfo property => SetterOf(property.DeclaringType!.GetField($"<{property.Name}>k__BackingField", Hidden)),
        _ => null,
    };
}
