using System.Buffers;
using System.Collections.Concurrent;
using System.Diagnostics.CodeAnalysis;
using System.Reflection;
using Microsoft.Extensions.Options;
using Newtonsoft.Json;
using Newtonsoft.Json.Serialization;
using Orleans.Serialization;
using Orleans.Storage;

namespace RaftStore.Orleans;

/// <summary>The default serializer of grain state. It replaces Orleans' default, which reads a zero, false or null back as the member's initializer.</summary>
/// <remarks>A value is either a zero byte followed by Orleans' binary format, or JSON. The binary format is exact, but covers only members with an
/// <see cref="IdAttribute"/>. Any other state is written as JSON, and refused if it does not read back.</remarks>
[UnconditionalSuppressMessage("Trimming", "IL2026", Justification = NotTrimmed)]
[UnconditionalSuppressMessage("Trimming", "IL2070", Justification = NotTrimmed)]
[UnconditionalSuppressMessage("Trimming", "IL2075", Justification = NotTrimmed)]
[UnconditionalSuppressMessage("AOT", "IL3050", Justification = NotTrimmed)]
internal sealed class RoundTripSerializer(Serializer binary, JsonSerializerSettings siloSettings) : IGrainStorageSerializer
{
    private const string NotTrimmed = "Orleans' default serializer reflects on the same state types.";
    private const byte BinaryMarker = 0;
    private const BindingFlags OwnMembers = BindingFlags.Instance | BindingFlags.Public | BindingFlags.NonPublic | BindingFlags.DeclaredOnly;

    private readonly ConcurrentDictionary<Type, bool> _hasAllIds = [];

    private readonly OrleansJsonSerializer _json = new(Options.Create(new OrleansJsonSerializerOptions
    {
        JsonSerializerSettings = new JsonSerializerSettings(siloSettings)
        {
            DefaultValueHandling = DefaultValueHandling.Include,
            NullValueHandling = NullValueHandling.Include,
            DateParseHandling = DateParseHandling.None,

            // Orleans refuses to read the name of a type without [GenerateSerializer], so write names only where they are needed.
            TypeNameHandling = TypeNameHandling.Auto,
            ContractResolver = siloSettings.ContractResolver ?? new StateContractResolver(),
        },
    }));

    public BinaryData Serialize<T>(T? input)
    {
        if (_hasAllIds.GetOrAdd(input?.GetType() ?? typeof(T), static type => HasAllIds(type, [])) && TrySerializeBinary(input) is { } bytes)
        {
            return bytes;
        }

        string json = _json.Serialize(input, typeof(T));
        return _json.Serialize(_json.Deserialize(typeof(T), json), typeof(T)) == json ? new BinaryData(json) : throw new InvalidOperationException(
            $"This {typeof(T)} does not read back as it is written. Mark its classes with [GenerateSerializer], and their members with [Id].");
    }

    public T? Deserialize<T>(BinaryData input) => input.ToMemory() is { Span: [BinaryMarker, ..] } bytes
        ? binary.Deserialize<T>(bytes[1..]) : (T?)_json.Deserialize(typeof(T), input.ToString());

    /// <summary>False if the binary format would silently leave out a public member of this type, or of a type that it contains.</summary>
    private static bool HasAllIds(Type type, HashSet<Type> visited)
    {
        if (!visited.Add(type))
        {
            return true;
        }

        List<Type> parts = type.HasElementType ? [type.GetElementType()!] : [.. type.GenericTypeArguments];
        for (Type? level = type.IsDefined(typeof(GenerateSerializerAttribute), inherit: false) ? type : null; level is not null; level = level.BaseType)
        {
            foreach (FieldInfo field in level.GetFields(OwnMembers).Where(field => !field.IsDefined(typeof(NonSerializedAttribute))))
            {
                PropertyInfo? property = Array.Find(level.GetProperties(OwnMembers), property => BackingFieldOf(property) == field);
                if (field.IsDefined(typeof(IdAttribute)) || (property is not null && HasId(level, property)))
                {
                    parts.Add(field.FieldType);
                }
                else if (field.IsPublic || property?.GetMethod?.IsPublic == true)
                {
                    return false;
                }
            }
        }

        return parts.TrueForAll(part => HasAllIds(part, visited));
    }

    /// <summary>Orleans numbers the parameters of a record by itself, and all public properties on request.</summary>
    private static bool HasId(Type type, PropertyInfo property) => property.IsDefined(typeof(IdAttribute))
        || (type.GetCustomAttribute<GenerateSerializerAttribute>(inherit: false) is { } generated
            && (generated.GenerateFieldIds == GenerateFieldIds.PublicProperties || (type.GetMethod("PrintMembers", OwnMembers) is not null
                && type.GetConstructors().Any(constructor => constructor.GetParameters().Any(parameter => parameter.Name == property.Name)))));

    private static FieldInfo? BackingFieldOf(PropertyInfo property) => property.DeclaringType!.GetField($"<{property.Name}>k__BackingField", OwnMembers);

    /// <returns>Null if Orleans has no serializer for a part of the state.</returns>
    private BinaryData? TrySerializeBinary<T>(T? input)
    {
        ArrayBufferWriter<byte> buffer = new();
        buffer.Write([BinaryMarker]);
        try
        {
            binary.Serialize(input, buffer);
            return new BinaryData(buffer.WrittenMemory);
        }
        catch (Exception e) when (e.GetBaseException() is CodecNotFoundException)
        {
            return null;
        }
    }

    /// <summary>Adds private members that have an id, and replaces an initializer's value instead of adding to it, also without a public setter.</summary>
    [UnconditionalSuppressMessage("Trimming", "IL2109", Justification = NotTrimmed)]
    private sealed class StateContractResolver : DefaultContractResolver
    {
        protected override List<MemberInfo> GetSerializableMembers(Type objectType)
        {
            List<MemberInfo> members = base.GetSerializableMembers(objectType);
            for (Type? level = objectType; level is not null; level = level.BaseType)
            {
                members = [.. members.UnionBy(level.GetMembers(OwnMembers).Where(member => member.IsDefined(typeof(IdAttribute))), member => member.Name)];
            }

            return members;
        }

        protected override JsonProperty CreateProperty(MemberInfo member, MemberSerialization memberSerialization)
        {
            JsonProperty property = base.CreateProperty(member, memberSerialization);
            FieldInfo? field = member is PropertyInfo { CanWrite: false } readOnly ? BackingFieldOf(readOnly) : member as FieldInfo;
            property.ValueProvider = field is null ? property.ValueProvider : new ReflectionValueProvider(field);
            property.Readable |= member.IsDefined(typeof(IdAttribute));
            property.Writable = field is not null || member is PropertyInfo { CanWrite: true };
            property.ObjectCreationHandling ??= property.Writable ? ObjectCreationHandling.Replace : null;
            return property;
        }
    }
}
