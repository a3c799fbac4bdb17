using System.Collections;
using System.ComponentModel;
using System.Diagnostics;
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
[UnconditionalSuppressMessage("Trimming", "IL2026", Justification = "Json.NET cannot be trimmed.")]
[UnconditionalSuppressMessage("Trimming", "IL2072", Justification = "Json.NET cannot be trimmed.")]
[UnconditionalSuppressMessage("Trimming", "IL2075", Justification = "Json.NET cannot be trimmed.")]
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
        if (contract is JsonObjectContract members)
        {
            AddSetters(members);
        }
        else if (objectType.IsLossyCollection() || HasUnreadableKeys(contract))
        {
            contract.Converter ??= new Refusal();
        }
        else if (contract is JsonDictionaryContract dictionary)
        {
            // Json.NET would read these keys as its own metadata.
            dictionary.DictionaryKeyResolver = key =>
                key is "$id" or "$ref" or "$type" or "$values"
                    ? throw new NotSupportedException($"The key {key} is reserved.")
                    : key;

            // It cannot read a read-only dictionary that has an id.
            dictionary.IsReference ??= dictionary.DefaultCreator is null ? false : null;
        }

        return contract;
    }

    /// <summary>Json.NET writes any key as its text, but reads only those with a converter.</summary>
    private static bool HasUnreadableKeys(JsonContract contract) =>
        contract is JsonDictionaryContract { DictionaryKeyType: { } key }
        && key != typeof(object)
        && !TypeDescriptor.GetConverter(key).CanConvertFrom(typeof(string));

    private static void AddSetters(JsonObjectContract contract)
    {
        if (contract is { DefaultCreator: null, OverrideCreator: null, CreatorParameters: [] })
        {
            contract.OnSerializingCallbacks.Add((_, _) => throw StoredMember.Refuse(contract.UnderlyingType.Name));
        }

        static MemberInfo MemberOf(JsonProperty property) =>
            property
                .DeclaringType!.GetTypeInfo()
                .DeclaredMembers.First(member => member.Name == property.UnderlyingName);

        // Orleans prefers a constructor without parameters, even a private one.
        var parameters = contract is { DefaultCreator: not null, OverrideCreator: null }
            ? null
            : contract.CreatorParameters;
        var byHandled = contract.Properties.ToLookup(property =>
            property.Ignored || parameters?.GetClosestMatchProperty(property.PropertyName!) is not null
        );
        var found = StoredMember.FindStorage(byHandled[true].Select(MemberOf), byHandled[false].Select(MemberOf));
        foreach (JsonProperty property in byHandled[false])
        {
            if (!found.TryGetValue(MemberOf(property), out MemberInfo? storage))
            {
                property.ShouldSerialize = _ =>
                    throw StoredMember.Refuse($"{property.DeclaringType}.{property.UnderlyingName}");
            }
            else if (storage is not null)
            {
                property.Writable = true;
                property.ObjectCreationHandling = ObjectCreationHandling.Replace;
                property.ValueProvider = new Provider(property.ValueProvider!, storage);

                // A view is read as the collection behind it.
                if (storage is FieldInfo field && field.FieldType != property.PropertyType)
                {
                    property.PropertyType = field.FieldType;
                    property.TypeNameHandling ??= TypeNameHandling.None;
                }
            }
            else if (!property.PropertyType!.IsValueType && property.PropertyType != typeof(string))
            {
                // Json.NET would add to a computed collection, and other members could refer to the objects in it.
                property.ShouldSerialize = property.ShouldDeserialize = _ => false;
            }
        }

        // The declared type is enough to read a sequence, and Orleans would refuse many of the actual types' names.
        foreach (JsonProperty property in contract.Properties.Concat(contract.CreatorParameters))
        {
            if (
                property.PropertyType!.Name
                is "IEnumerable`1"
                    or "IReadOnlyCollection`1"
                    or "IReadOnlyList`1"
                    or "IList`1"
            )
            {
                property.TypeNameHandling ??= TypeNameHandling.None;
            }
        }
    }

    /// <summary>Refuses to write a value. What is stored still reads.</summary>
    private sealed class Refusal : JsonConverter<IEnumerable>
    {
        public override bool CanRead => false;

        public override void WriteJson(JsonWriter writer, IEnumerable? value, JsonSerializer serializer) =>
            throw StoredMember.Refuse($"{value!.GetType().Name} at '{writer.Path}'");

        public override IEnumerable ReadJson(
            JsonReader reader,
            Type objectType,
            IEnumerable? existingValue,
            bool hasExistingValue,
            JsonSerializer serializer
        ) => throw new UnreachableException();
    }

    private sealed class Provider(IValueProvider getter, MemberInfo storage) : IValueProvider
    {
        public object? GetValue(object target) => getter.GetValue(target);

        public void SetValue(object target, object? value) => storage.Store(target, value);
    }
}
