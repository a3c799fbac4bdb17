using System.Diagnostics.CodeAnalysis;
using System.Reflection;
using System.Text.RegularExpressions;
using Newtonsoft.Json;
using Newtonsoft.Json.Serialization;

namespace RaftStore.Orleans;

/// <summary>
/// Makes Json.NET read every member that it writes, and refuses to write the types for which that is impossible.
/// </summary>
/// <param name="binder">Orleans' binder, which writes any type's name, but reads only those that it allows.</param>
internal sealed class RoundTripResolver(ISerializationBinder binder) : DefaultContractResolver, ISerializationBinder
{
    public Type BindToType(string? assemblyName, string typeName) => binder.BindToType(assemblyName, typeName);

    public void BindToName(Type serializedType, out string? assemblyName, out string? typeName)
    {
        binder.BindToName(serializedType, out assemblyName, out typeName);

        // Throws for a name that could not be read. Json.NET writes it without the assemblies' versions.
        BindToType(assemblyName, Regex.Replace(typeName!, @", \w+=[^,\]]*", ""));
    }

    protected override JsonContract CreateContract(Type objectType)
    {
        JsonContract contract = base.CreateContract(objectType);
        if (
            objectType.IsStack()
            || contract is JsonObjectContract { DefaultCreator: null, OverrideCreator: null, CreatorParameters: [] }
        )
        {
            contract.OnSerializingCallbacks.Add((_, _) => throw StoredMember.Refuse(objectType.Name));
        }

        // Json.NET would read these keys as its own metadata.
        (contract as JsonDictionaryContract)?.DictionaryKeyResolver = key =>
            key is "$id" or "$ref" or "$type" or "$values"
                ? throw new NotSupportedException($"The key {key} is reserved.")
                : key;
        return contract;
    }

    [UnconditionalSuppressMessage("Trimming", "IL2072", Justification = "Json.NET cannot be trimmed.")]
    protected override JsonProperty CreateProperty(MemberInfo member, MemberSerialization memberSerialization)
    {
        JsonProperty property = base.CreateProperty(member, memberSerialization);
        bool isReadable = member.TryFindStorage(out MemberInfo? storage);
        Type type = property.PropertyType = (storage as FieldInfo)?.FieldType ?? property.PropertyType!;

        // The declared type is enough to read these, and Orleans would refuse many of the actual types' names.
        if (type is { Namespace: "System.Collections.Generic", Name: not "IReadOnlySet`1" })
        {
            property.TypeNameHandling ??= TypeNameHandling.None;
        }

        if (storage is not null)
        {
            property.Writable = true;
            property.ObjectCreationHandling = ObjectCreationHandling.Replace;
            property.ValueProvider = new Provider(property.ValueProvider!, storage);
        }
        else if (!isReadable)
        {
            property.ShouldSerialize = _ => throw StoredMember.Refuse($"{member.DeclaringType}.{member.Name}");
        }
        else if (!type.IsValueType && type != typeof(string))
        {
            // Json.NET would add to a computed collection, and other members could refer to the objects in it.
            property.ShouldSerialize = property.ShouldDeserialize = _ => false;
        }

        return property;
    }

    /// <summary>A member that the constructor takes needs no storage of its own.</summary>
    protected override JsonProperty CreatePropertyFromConstructorParameter(
        JsonProperty? matchingMemberProperty,
        ParameterInfo parameterInfo
    )
    {
        matchingMemberProperty?.ShouldSerialize = null;
        return base.CreatePropertyFromConstructorParameter(matchingMemberProperty, parameterInfo);
    }

    private sealed class Provider(IValueProvider getter, MemberInfo storage) : IValueProvider
    {
        public object? GetValue(object target) => getter.GetValue(target);

        public void SetValue(object target, object? value) => storage.Store(target, value);
    }
}
