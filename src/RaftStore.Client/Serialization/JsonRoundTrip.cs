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
    private const BindingFlags Visible = BindingFlags.Instance | BindingFlags.Public;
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

        byte[] readJson = JsonSerializer.SerializeToUtf8Bytes(read, type);
        if (!readJson.AsSpan().SequenceEqual(json)
            && !IsKept(JsonElement.Parse(json), JsonElement.Parse(readJson), JsonSerializer.SerializeToElement(value, type)))
        {
            throw new NotSupportedException(
                $"This {typeof(T)} would be read back with other values. Give each property a setter, which may be private, or mark it with [JsonIgnore].");
        }
    }

    /// <summary>Compares all members but those that change by themselves, such as a property that reads the clock.</summary>
    /// <param name="again">The original, written a second time.</param>
    private static bool IsKept(JsonElement written, JsonElement read, JsonElement again)
    {
        if (JsonElement.DeepEquals(written, again))
        {
            return JsonElement.DeepEquals(written, read);
        }

        if (written.ValueKind == JsonValueKind.Array && again.ValueKind == JsonValueKind.Array && written.GetArrayLength() == again.GetArrayLength())
        {
            return read.ValueKind == JsonValueKind.Array && read.GetArrayLength() == written.GetArrayLength()
                && written.EnumerateArray().Zip(read.EnumerateArray(), again.EnumerateArray()).All(item => IsKept(item.First, item.Second, item.Third));
        }

        if (written.ValueKind != JsonValueKind.Object || again.ValueKind != JsonValueKind.Object)
        {
            return true;
        }

        return read.ValueKind == JsonValueKind.Object && written.EnumerateObject().All(member => !again.TryGetProperty(member.Name, out JsonElement second)
            || (read.TryGetProperty(member.Name, out JsonElement kept) && IsKept(member.Value, kept, second)));
    }

    private static void Modify(JsonTypeInfo type)
    {
        if (type is { Kind: JsonTypeInfoKind.Enumerable, Type.IsGenericType: true } && Stacks.Contains(type.Type.GetGenericTypeDefinition()))
        {
            throw new NotSupportedException($"{type.Type} would be read back in reverse order. Use a list.");
        }

        if (type.Kind is JsonTypeInfoKind.Enumerable or JsonTypeInfoKind.Dictionary && Array.Find(type.Type.GetMembers(Visible), IsOwnData) is { } lost)
        {
            throw new NotSupportedException(
                $"{type.Type} would be read back without {lost.Name}. Mark that with [JsonIgnore], or put the collection into a member of its own.");
        }

        if (type.Kind != JsonTypeInfoKind.Object || Nullable.GetUnderlyingType(type.Type) is not null)
        {
            return;
        }

        foreach (JsonPropertyInfo property in type.Properties.Where(property => property is { Get: not null, Set: null, AssociatedParameter: null }))
        {
            property.Set = SetterOf(property.AttributeProvider);
        }

        bool isOpaque = type.Type == typeof(System.Text.StringBuilder)
            || (type.Properties.All(property => property is { Get: not null, Set: null, AssociatedParameter: null }) && type.Type.GetFields(Hidden).Length > 0);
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

    /// <summary>True for a field or a stored property that an application has added to a collection. JSON keeps only a collection's items.</summary>
    private static bool IsOwnData(System.Reflection.MemberInfo member)
    {
        Type owner = member.DeclaringType!;
        bool isFramework = owner.Namespace?.Split('.')[0] == "System";
        bool hasValue = member is FieldInfo || owner.GetField($"<{member.Name}>k__BackingField", Hidden) is not null;
        bool isSettable = member is PropertyInfo { CanWrite: true } property && property.GetIndexParameters().Length == 0;
        return (hasValue || isSettable) && !isFramework && !member.IsDefined(typeof(JsonIgnoreAttribute));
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
