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
[RequiresUnreferencedCode("Looks for fields and constructors.")]
internal static class StoredMember
{
    /// <summary>Finds where the members of one type keep their values.</summary>
    /// <param name="handled">The members that the serializer reads or ignores by itself.</param>
    /// <param name="others">The other members that it writes.</param>
    /// <returns>
    /// For each of the others, a field or a property with any setter; null if it is computed. It is missing if it shows
    /// state that cannot be restored.
    /// </returns>
    public static Dictionary<MemberInfo, MemberInfo?> FindStorage(
        IEnumerable<MemberInfo> handled,
        IEnumerable<MemberInfo> others
    )
    {
        var getOnly = others.OfType<PropertyInfo>().Where(property => !property.CanWrite);
        var storage = others.Except(getOnly).ToDictionary(member => member, MemberInfo? (member) => member);

        // A native application has no code to look at, and hides its fields.
        if (!getOnly.Any() || !RuntimeFeature.IsDynamicCodeSupported)
        {
            return storage;
        }

        Getter[] getters = [.. getOnly.Select(property => new Getter(property))];
        var restored = handled
            .Concat(storage.Keys)
            .SelectMany(member => member is PropertyInfo property ? new Getter(property).Fields : [(FieldInfo)member])
            .Select(field => field.FieldHandle)
            .ToHashSet();
        bool IsRestored(FieldInfo field) => restored.Contains(field.FieldHandle);

        foreach (Getter getter in getters)
        {
            if (
                getter.Fields is [var field]
                && (getter.ReturnsField || (getter.OnlyWraps && field.FieldType.IsCollection()))
                && Fits(field, getter.Property.PropertyType)
                && restored.Add(field.FieldHandle)
            )
            {
                storage[getter.Property] = field;
            }
        }

        foreach (Getter getter in getters)
        {
            Type type = getter.Property.PropertyType;

            // A constructor may have made this property a view of a private collection, which would stay empty.
            if (
                getter.IsAutomatic
                && type.IsInterface
                && getter
                    .Property.DeclaringType!.GetRuntimeFields()
                    .Any(field => !field.IsStatic && !IsRestored(field) && type.IsAssignableFrom(field.FieldType))
            )
            {
                storage.Remove(getter.Property);
            }
            else if (
                // Locks hold no state. Neither do caches of what is restored.
                getter.Fields.All(field =>
                    IsRestored(field)
                    || field is { IsInitOnly: true, FieldType.Name: "Object" or "Lock" or "Lazy`1" }
                    || (getter.Assigns(field) && getter.Fields.Any(IsRestored))
                )
            )
            {
                storage.TryAdd(getter.Property, null);
            }
        }

        return storage;
    }

    /// <summary>Sets a value. The initial collection is replaced, because other objects may share it.</summary>
    public static void Store(this MemberInfo storage, object owner, object? value)
    {
        if (storage is FieldInfo field)
        {
            field.SetValue(owner, Convert(field.FieldType, field.GetValue));
            return;
        }

        var property = (PropertyInfo)storage;
        try
        {
            property.SetValue(owner, Convert(property.PropertyType, property.GetValue));
        }
        catch (TargetInvocationException) when (Equals(property.GetValue(owner), value))
        {
            // A setter may refuse the value of a member that was never set.
        }

        // JSON stores no comparer, so a collection gets that of the initial one.
        object? Convert(Type declared, Func<object, object?> get)
        {
            if (value?.GetType().IsCollection() != true)
            {
                return value;
            }

            object? initial = get(owner);
            if (
                ComparerOf(initial) is { } comparer
                && comparer != ComparerOf(value)
                && initial!.GetType().GetConstructor([value.GetType(), comparer.GetType()]) is { } copy
            )
            {
                return copy.Invoke([value, comparer]);
            }

            return declared.IsInstanceOfType(value) ? value : Activator.CreateInstance(declared, value);
        }
    }

    /// <summary>
    /// True for a stack, which both serializers would reverse, and for a collection with data beside its items.
    /// </summary>
    public static bool IsLossyCollection(this Type type) =>
        type.IsCollection()
        && (
            type.GetMember("Push") is not []
            || type.GetProperties()
                .Any(property => property.GetSetMethod()?.IsDefined(typeof(CompilerGeneratedAttribute)) == true)
        );

    /// <summary>The error for a write that would lose a member.</summary>
    public static NotSupportedException Refuse(string member) =>
        new(
            $"{member} could not be read back. Give it a setter and a type that JSON can create, or mark it with the serializer's [JsonIgnore]."
        );

    /// <summary>True if a field can take what is read for a type. A sequence interface is read as a list.</summary>
    private static bool Fits(FieldInfo field, Type read) =>
        field.FieldType is var held
        && (
            held.IsAssignableFrom(read)
            || (read.IsCollection() && !held.IsLossyCollection() && held.GetConstructor([read]) is not null)
            || (
                held.Name is "IList`1" or "ICollection`1"
                && read.IsInterface
                && read.GenericTypeArguments.SequenceEqual(held.GenericTypeArguments)
            )
        );

    private static bool IsCollection(this Type type) =>
        type != typeof(string) && type.IsAssignableTo(typeof(IEnumerable));

    private static object? ComparerOf(object? collection) =>
        collection?.GetType().GetProperty("Comparer")?.GetValue(collection);
}
