using System.Collections.Concurrent;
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
        foreach (JsonPropertyInfo property in contract.Properties)
        {
            // A member of an unreadable type gets no setter, so that the rest of a stored value can still be read.
            if (
                Unread(property) is { } member
                && member.TryFindStorage(out MemberInfo? storage)
                && storage is not null
                && LossIn(property.PropertyType, []) is null
            )
            {
                property.Set = storage.Store;
            }
        }
    }

    /// <summary>The member of a property that is written but not read; otherwise null.</summary>
    private static MemberInfo? Unread(JsonPropertyInfo property) =>
        property is { Get: not null, Set: null, AssociatedParameter: null }
            ? property.AttributeProvider as MemberInfo
            : null;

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
            return !contract.Type.IsStack();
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
        foreach (JsonPropertyInfo property in contract.Properties)
        {
            var member = (MemberInfo?)property.AttributeProvider;
            MemberInfo? storage = member;
            if (
                Unread(property) is not null
                && !(member!.TryFindStorage(out storage) && (canCreate || storage is null))
            )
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
