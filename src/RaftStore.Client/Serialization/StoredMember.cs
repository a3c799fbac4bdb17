using System.Collections;
using System.Diagnostics.CodeAnalysis;
using System.Reflection;
using System.Runtime.CompilerServices;
using MemberInfo = System.Reflection.MemberInfo;

namespace RaftStore.Client;

/// <summary>
/// Finds and sets the storage of a serialized member, by the declared members of its type. The default serializers of
/// the client and of RaftStore.Orleans share this file.
/// </summary>
[UnconditionalSuppressMessage("Trimming", "IL2070", Justification = "Trimmed storage is refused.")]
[UnconditionalSuppressMessage("Trimming", "IL2075", Justification = "Trimmed storage is refused.")]
internal static class StoredMember
{
    /// <summary>Finds where a member keeps its value.</summary>
    /// <param name="member">A property or a field.</param>
    /// <param name="storage">A field, or a property with any setter. Null for a computed property.</param>
    /// <returns>False if the member may have a value of its own that cannot be set.</returns>
    public static bool TryFindStorage(this MemberInfo member, out MemberInfo? storage)
    {
        storage = member;
        if (member is not PropertyInfo { CanWrite: false, PropertyType: var type, DeclaringType: { } owner } property)
        {
            return true;
        }

        // A Lazy<T> only caches a computed value.
        var fields = owner
            .GetFields(BindingFlags.Instance | BindingFlags.NonPublic)
            .Where(field => field.FieldType.Name != "Lazy`1");
        if (fields.FirstOrDefault(field => NameOf(field) == NameOf(member)) is { FieldType: var held } named)
        {
            bool fits = held.IsAssignableFrom(type) || (type.IsCollection() && held.IsRefillable());
            storage = fits ? named : null;
            return fits;
        }

        // The property may expose a field of another name, which no other member restores.
        FieldInfo[] suspects =
        [
            .. fields
                .ExceptBy(owner.GetProperties().Select(NameOf), NameOf)
                .Where(field =>
                    type.IsAssignableFrom(field.FieldType) || (type.IsCollection() && field.FieldType.IsCollection())
                ),
        ];
        storage = suspects is [var only] && only.FieldType == type && type.IsRefillable() ? only : null;

        // Native compilation hides the field of an auto-property.
        return storage is not null
            || (suspects is [] && !property.GetMethod!.IsDefined(typeof(CompilerGeneratedAttribute)));
    }

    /// <summary>
    /// Sets a value. A collection is refilled if it has no setter, or if it has a comparer, which JSON does not store.
    /// </summary>
    public static void Store(this MemberInfo storage, object owner, object? value)
    {
        if (storage is FieldInfo field)
        {
            field.SetValue(owner, field.FieldType.IsRefillable() ? Refill(field.GetValue(owner), value) : value);
            return;
        }

        var property = (PropertyInfo)storage;
        object? initial = property.PropertyType.IsCollection() ? property.GetValue(owner) : null;
        property.SetValue(owner, initial?.GetType().GetProperty("Comparer") is null ? value : Refill(initial, value));
    }

    /// <summary>True for a stack, which both serializers would reverse.</summary>
    public static bool IsStack(this Type type) => type.IsCollection() && type.GetMember("Push") is not [];

    /// <summary>The error for a write that would lose a member.</summary>
    public static NotSupportedException Refuse(string member) =>
        new(
            $"{member} could not be read back. Give it a setter and a type that JSON can create, or mark it [JsonIgnore]."
        );

    /// <summary>The same text for <c>Items</c>, <c>_items</c>, <c>m_items</c> and the compiler's fields.</summary>
    private static string NameOf(MemberInfo member) =>
        member.Name.Split('>')[0].Replace("m_", "").Trim('<', '_').ToUpperInvariant();

    private static bool IsCollection(this Type type) =>
        type != typeof(string) && type.IsAssignableTo(typeof(IEnumerable));

    /// <summary>False for arrays, and for read-only and immutable collections.</summary>
    private static bool IsRefillable(this Type type) =>
        type.GetInterface("ICollection`1") is not null
        && (type.IsInterface || type.GetMethod("Clear", [])?.ReturnType == typeof(void));

    /// <returns>The initial collection with the value's items; the value itself if that is impossible.</returns>
    private static object? Refill(object? initial, object? value)
    {
        Type? collection = initial?.GetType().GetInterface("ICollection`1");
        if (
            value == initial
            || value is not IEnumerable items
            || collection?.GetProperty("IsReadOnly")?.GetValue(initial) is not false
        )
        {
            return value;
        }

        collection.GetMethod("Clear")!.Invoke(initial, null);
        foreach (object? item in items)
        {
            collection.GetMethod("Add")!.Invoke(initial, [item]);
        }

        return initial;
    }
}
