using System.Collections.Concurrent;
using System.Diagnostics.CodeAnalysis;
using System.Reflection;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using MemberInfo = System.Reflection.MemberInfo;

namespace RaftStore.Client;

/// <summary>
/// Makes System.Text.Json read every member that it writes, and refuses to write the types for which that is
/// impossible. Each type is judged once, by its contract. Thread-safe.
/// </summary>
/// <param name="plain">The options without <see cref="AddSetters"/>, which cannot ask for its own results.</param>
[UnconditionalSuppressMessage("Trimming", "IL2026", Justification = "Trimmed storage is refused.")]
[UnconditionalSuppressMessage("Trimming", "IL2075", Justification = "Trimmed properties hold nothing.")]
internal sealed class RoundTripContracts(JsonSerializerOptions plain)
{
    private readonly ConcurrentDictionary<Type, string?> _losses = [];

    /// <exception cref="NotSupportedException">The type, or one within it, could not be read back.</exception>
    public void RequireReadable(Type type)
    {
        if (_losses.GetOrAdd(type, root => LossIn(root, [])) is { } loss)
        {
            throw StoredMember.Refuse(type.Name + loss);
        }
    }

    public void AddSetters(JsonTypeInfo contract)
    {
        var found = FindStorage(contract);
        foreach (JsonPropertyInfo property in contract.Properties)
        {
            // A member of an unreadable type gets no setter, so that the rest of a stored value can still be read.
            if (
                property.AttributeProvider is MemberInfo member
                && found.GetValueOrDefault(member) is { } storage
                && LossIn(property.PropertyType, []) is null
            )
            {
                property.Set = storage.Store;
            }
        }

        // An object is written as its declared type, so only the write itself can notice a derived one.
        if (contract is { Kind: JsonTypeInfoKind.Object, Type.IsSealed: false, PolymorphismOptions: null })
        {
            contract.OnSerializing += value =>
            {
                PropertyInfo[] properties = value.GetType() == contract.Type ? [] : value.GetType().GetProperties();
                if (Array.Find(properties, one => one.CanWrite && contract.Type.GetMember(one.Name) is []) is { } lost)
                {
                    throw new NotSupportedException(
                        $"{lost.DeclaringType}.{lost.Name} would be lost. Add its type to {contract.Type.Name} with [JsonDerivedType]."
                    );
                }
            };
        }
    }

    private static bool IsUnread(JsonPropertyInfo property) =>
        property is { Get: not null, Set: null, AssociatedParameter: null };

    private static Dictionary<MemberInfo, MemberInfo?> FindStorage(JsonTypeInfo contract)
    {
        var members = contract.Properties.ToLookup(IsUnread, property => property.AttributeProvider);
        return StoredMember.FindStorage(members[false].OfType<MemberInfo>(), members[true].OfType<MemberInfo>());
    }

    private static bool CanCreate(JsonTypeInfo contract)
    {
        if (contract.Kind == JsonTypeInfoKind.Object)
        {
            return contract is { Type.IsValueType: true } or { PolymorphismOptions: not null }
                || (contract.ConstructorAttributeProvider as MethodBase)?.GetParameters().Length
                    == contract.Properties.Count(property =>
                        property.AssociatedParameter?.IsMemberInitializer is false
                    );
        }

        // The contract of a collection does not say whether it can be created.
        try
        {
            JsonSerializer.Deserialize(contract.Kind == JsonTypeInfoKind.Enumerable ? "[]" : "{}", contract);
            return !contract.Type.IsLossyCollection();
        }
        catch (NotSupportedException)
        {
            return false;
        }
    }

    /// <returns>The path to what would be lost, such as <c>.Lines.Price</c>; null if the type reads back.</returns>
    private string? LossIn(Type? type, HashSet<Type> seen)
    {
        if (
            type is null
            || !seen.Add(type)
            || !plain.TryGetTypeInfo(type, out var contract)
            || contract.Kind == JsonTypeInfoKind.None
        )
        {
            return null;
        }

        bool canCreate = CanCreate(contract);
        var found = FindStorage(contract);
        foreach (JsonPropertyInfo property in contract.Properties)
        {
            var member = (MemberInfo?)property.AttributeProvider;
            MemberInfo? storage = member;
            if (IsUnread(property) && !(found.TryGetValue(member!, out storage) && (canCreate || storage is null)))
            {
                return $".{member!.Name}";
            }

            if (
                storage is not null
                && property is { Get: not null, CustomConverter: null }
                && LossIn(property.PropertyType, seen) is { } loss
            )
            {
                return $".{member!.Name}{loss}";
            }
        }

        return !canCreate
            ? ""
            : LossIn(contract.ElementType, seen)
                ?? contract
                    .PolymorphismOptions?.DerivedTypes.Select(derived => LossIn(derived.DerivedType, seen))
                    .OfType<string>()
                    .FirstOrDefault();
    }
}
