using System.Buffers;
using System.Collections.Concurrent;
using System.Diagnostics.CodeAnalysis;
using System.Reflection;
using System.Runtime.CompilerServices;
using Microsoft.Extensions.Options;
using Newtonsoft.Json;
using Newtonsoft.Json.Linq;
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

    private readonly ConcurrentDictionary<Type, FieldInfo[]?> _parts = [];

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
        if (HasAllIds(input) && TrySerializeBinary(input) is { } bytes)
        {
            return bytes;
        }

        string json = _json.Serialize(input, typeof(T));
        string read = _json.Serialize(_json.Deserialize(typeof(T), json), typeof(T));
        if (read != json && !IsKept(Normalize(json), Normalize(read), Normalize(_json.Serialize(input, typeof(T)))))
        {
            throw NotKept(typeof(T));
        }

        return new BinaryData(json);
    }

    public T? Deserialize<T>(BinaryData input) => input.ToMemory() is { Span: [BinaryMarker, ..] } bytes
        ? binary.Deserialize<T>(bytes[1..]) : (T?)_json.Deserialize(typeof(T), input.ToString());

    private static InvalidOperationException NotKept(Type type) => new($"This {type} does not read back as it is written. Mark its classes and their base "
        + "classes with [GenerateSerializer], and their members with [Id] or [NonSerialized].");

    /// <summary>Compares all members but those that change by themselves, such as a property that reads the clock.</summary>
    /// <param name="again">The original, written a second time.</param>
    private static bool IsKept(JToken written, JToken? read, JToken? again) => (written, again) switch
    {
        _ when JToken.DeepEquals(written, again) => JToken.DeepEquals(written, read),
        (JObject first, JObject second) => read is JObject && first.Properties().All(member => IsKept(member.Value, read[member.Name], second[member.Name])),
        (JArray first, JArray second) when first.Count == second.Count =>
            read is JArray kept && kept.Count == first.Count && first.Zip(kept, second).All(item => IsKept(item.First, item.Second, item.Third)),
        _ => true,
    };

    /// <summary>Ignores the order of members, which a concurrent dictionary does not keep, and the numbers of objects, which follow that order.</summary>
    private static JToken Normalize(string json)
    {
        var root = JToken.Parse(json);
        root.SelectTokens("$..['$id']").ToList().ForEach(id => id.Parent!.Remove());
        return root;
    }

    /// <summary>The fields that lead to further state: those of a marked class, and of a generic type, such as a list or a tuple.</summary>
    /// <returns>Null if the binary format would silently leave out a public member of the type.</returns>
    private static FieldInfo[]? PartsOf(Type type)
    {
        bool isMarked = type.IsDefined(typeof(GenerateSerializerAttribute), inherit: false);
        List<FieldInfo> parts = [];
        for (Type? level = type; level is not null && (isMarked || level.IsGenericType); level = level.BaseType)
        {
            FieldInfo[] fields = Array.FindAll(level.GetFields(OwnMembers), field => !field.IsDefined(typeof(NonSerializedAttribute)));
            if (isMarked && LosesMembers(level, fields))
            {
                return null;
            }

            parts.AddRange(fields.Where(field => !field.FieldType.IsPrimitive));
        }

        return [.. parts];
    }

    private static bool LosesMembers(Type type, FieldInfo[] fields) =>
        type.IsDefined(typeof(OmitDefaultMemberValuesAttribute)) || Array.Exists(fields, field => !field.IsDefined(typeof(IdAttribute)) && IsLost(type, field));

    /// <summary>True if a field without an id may hold the value of a public member without one.</summary>
    private static bool IsLost(Type type, FieldInfo field)
    {
        PropertyInfo[] properties = type.GetProperties(OwnMembers);
        PropertyInfo[] unmarked = Array.FindAll(properties, property => property is { GetMethod.IsPublic: true } && !HasId(type, property));
        if (Array.Find(properties, property => BackingFieldOf(property) == field) is { } owner)
        {
            return unmarked.Contains(owner);
        }

        if (field.IsPublic || type.Namespace?.StartsWith("System.", StringComparison.Ordinal) is true)
        {
            return field.IsPublic;
        }

        // A hand-written property without a setter is computed, unless it exposes a collection.
        bool isCollection = field.FieldType != typeof(string) && field.FieldType.IsAssignableTo(typeof(System.Collections.IEnumerable));
        return unmarked.Where(property => property.GetIndexParameters().Length == 0 && BackingFieldOf(property) is null)
            .Any(property => property.CanWrite || (isCollection && field.FieldType.IsAssignableTo(property.PropertyType)));
    }

    /// <summary>Orleans numbers the primary parameters of a record by itself. On request it numbers all public properties, unless a member has an id.</summary>
    private static bool HasId(Type type, PropertyInfo property)
    {
        if (property.IsDefined(typeof(IdAttribute)))
        {
            return true;
        }

        if (type.GetCustomAttribute<GenerateSerializerAttribute>(inherit: false) is not { } generated)
        {
            return false;
        }

        bool hasExplicitIds = Array.Exists(type.GetMembers(OwnMembers), member => member.IsDefined(typeof(IdAttribute)));
        if (generated.GenerateFieldIds == GenerateFieldIds.PublicProperties && !hasExplicitIds)
        {
            return true;
        }

        IEnumerable<ParameterInfo> primaryParameters = type.GetMethods(OwnMembers)
            .Where(method => method.Name == "Deconstruct" && method.IsDefined(typeof(CompilerGeneratedAttribute)))
            .SelectMany(method => method.GetParameters());
        return !ExcludesParameters(type) && primaryParameters.Any(parameter => parameter.Name == property.Name);
    }

    /// <summary>The attribute's property reads false by default, although the generator then includes a record's parameters. Only the source tells.</summary>
    private static bool ExcludesParameters(Type type) => type.CustomAttributes.SelectMany(attribute => attribute.NamedArguments)
        .Any(argument => argument is { MemberName: nameof(GenerateSerializerAttribute.IncludePrimaryConstructorParameters), TypedValue.Value: false });

    private static FieldInfo? BackingFieldOf(PropertyInfo property) => property.DeclaringType!.GetField($"<{property.Name}>k__BackingField", OwnMembers);

    /// <summary>Checks the objects and not their declared types, because a member may hold any derived class.</summary>
    private bool HasAllIds(object? state)
    {
        HashSet<object> visited = new(ReferenceEqualityComparer.Instance);
        Stack<object?> pending = new([state]);
        while (pending.TryPop(out object? value))
        {
            if (value is null or string || !visited.Add(value))
            {
                continue;
            }

            if (_parts.GetOrAdd(value.GetType(), PartsOf) is not { } fields)
            {
                return false;
            }

            bool hasElements = value.GetType().GetElementType() is { IsPrimitive: false };
            foreach (object? part in hasElements ? ((Array)value).Cast<object?>() : fields.Select(field => field.GetValue(value)))
            {
                pending.Push(part);
            }
        }

        return true;
    }

    /// <returns>Null if Orleans has no serializer for a part of the state, or for its base class.</returns>
    private BinaryData? TrySerializeBinary<T>(T? input)
    {
        ArrayBufferWriter<byte> buffer = new();
        buffer.Write([BinaryMarker]);
        try
        {
            binary.Serialize(input, buffer);
            return new BinaryData(buffer.WrittenMemory);
        }
        catch (Exception e) when (e.GetBaseException() is CodecNotFoundException or KeyNotFoundException)
        {
            return null;
        }
    }

    /// <summary>Adds private members that have an id, and replaces an initializer's value instead of adding to it, also without a public setter.</summary>
    [UnconditionalSuppressMessage("Trimming", "IL2109", Justification = NotTrimmed)]
    private sealed class StateContractResolver : DefaultContractResolver
    {
        /// <summary>Refuses to write members with an id that JSON has no place for: those of a collection, and two of one name.</summary>
        protected override JsonContract CreateContract(Type objectType)
        {
            JsonContract contract = base.CreateContract(objectType);
            string[] names = [.. MembersWithIds(objectType).Select(member => member.Name)];
            int places = contract is JsonArrayContract or JsonDictionaryContract ? 0 : names.Distinct().Count();
            if (places < names.Length)
            {
                contract.OnSerializingCallbacks.Add((_, _) => throw NotKept(objectType));
            }

            return contract;
        }

        protected override List<MemberInfo> GetSerializableMembers(Type objectType) =>
            [.. base.GetSerializableMembers(objectType).UnionBy(MembersWithIds(objectType), member => member.Name)];

        protected override JsonProperty CreateProperty(MemberInfo member, MemberSerialization memberSerialization)
        {
            JsonProperty property = base.CreateProperty(member, memberSerialization);
            FieldInfo? field = member is PropertyInfo { CanWrite: false } readOnly ? BackingFieldOf(readOnly) : member as FieldInfo;
            property.ValueProvider = field is null ? property.ValueProvider : new ReflectionValueProvider(field);
            property.Readable |= member.IsDefined(typeof(IdAttribute));
            property.Ignored &= !member.IsDefined(typeof(IdAttribute));
            property.Writable = field is not null || member is PropertyInfo { CanWrite: true };
            property.ObjectCreationHandling ??= property.Writable ? ObjectCreationHandling.Replace : null;
            return property;
        }

        private static IEnumerable<MemberInfo> MembersWithIds(Type? type) => type is null
            ? [] : type.GetMembers(OwnMembers).Where(member => member.IsDefined(typeof(IdAttribute))).Concat(MembersWithIds(type.BaseType));
    }
}
