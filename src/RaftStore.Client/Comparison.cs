using System.Text;
using System.Text.Json;

namespace RaftStore.Client;

/// <summary>The field that a <see cref="Comparison"/> tests.</summary>
public enum ComparisonTarget
{
    /// <summary>How many times the key was written since it was created; 0 if it does not exist.</summary>
    Version,

    /// <summary>The revision that created the key; 0 if it does not exist.</summary>
    CreateRevision,

    /// <summary>The revision that last changed the key; 0 if it does not exist.</summary>
    ModRevision,
}

/// <summary>The operator of a <see cref="Comparison"/>.</summary>
public enum ComparisonOperator
{
    /// <summary>The stored value equals the given one.</summary>
    Equal,

    /// <summary>The stored value differs from the given one.</summary>
    NotEqual,

    /// <summary>The stored value is less than the given one.</summary>
    Less,

    /// <summary>The stored value is greater than the given one.</summary>
    Greater,
}

/// <summary>A condition of a <see cref="Transaction"/>. It is evaluated against the state before the transaction.</summary>
public sealed class Comparison
{
    private static readonly string[] Targets = ["version", "createRevision", "modRevision"];
    private static readonly string[] Operators = ["=", "!=", "<", ">"];

    private Comparison(ReadOnlyMemory<byte> key, string target, ComparisonOperator how, JsonElement value) =>
        Request = new TransactionCompare(target, Operators[(int)how], value) { Key = key };

    internal TransactionCompare Request { get; }

    /// <summary>Compares the key's version, create revision or mod revision.</summary>
    public static Comparison Of(ReadOnlyMemory<byte> key, ComparisonTarget target, ComparisonOperator how, long number) =>
        new(key, Targets[(int)target], how, JsonSerializer.SerializeToElement(number, ApiJson.Default.Int64));

    /// <summary>Compares the key's version, create revision or mod revision.</summary>
    public static Comparison Of(string key, ComparisonTarget target, ComparisonOperator how, long number) =>
        Of(Encoding.UTF8.GetBytes(key), target, how, number);

    /// <summary>Compares the value, in byte order. For a missing key, the comparison fails with every operator.</summary>
    public static Comparison OfValue(ReadOnlyMemory<byte> key, ComparisonOperator how, ReadOnlyMemory<byte> value) =>
        new(key, "value", how, JsonSerializer.SerializeToElement(value, ApiJson.Default.ReadOnlyMemoryByte));

    /// <summary>Compares the value, in the order of its UTF-8 bytes. For a missing key, the comparison fails with every operator.</summary>
    public static Comparison OfValue(string key, ComparisonOperator how, string value) =>
        OfValue(Encoding.UTF8.GetBytes(key), how, Encoding.UTF8.GetBytes(value));

    /// <summary>Tests that the key exists or, if <c>exists</c> is false, that it is missing.</summary>
    public static Comparison Exists(ReadOnlyMemory<byte> key, bool exists = true) =>
        new(key, "exists", ComparisonOperator.Equal, JsonSerializer.SerializeToElement(exists, ApiJson.Default.Boolean));

    /// <summary>Tests that the key exists or, if <c>exists</c> is false, that it is missing.</summary>
    public static Comparison Exists(string key, bool exists = true) => Exists(Encoding.UTF8.GetBytes(key), exists);
}
