using System.Text;
using System.Text.Json.Serialization;

namespace RaftStore.Client;

/// <summary>
/// A key or a value. Strings (as UTF-8), byte arrays and <see cref="ReadOnlyMemory{T}"/> convert implicitly to this
/// type. Compares in byte order.
/// </summary>
/// <remarks>Bytes are not copied, so do not change them during a call.</remarks>
public readonly struct ByteSequence(ReadOnlyMemory<byte> bytes) : IEquatable<ByteSequence>, IComparable<ByteSequence>
{
    /// <summary>The bytes.</summary>
    public ReadOnlyMemory<byte> Memory { get; } = bytes;

    /// <summary>The bytes.</summary>
    [JsonIgnore] // JSON refuses a span. An endpoint that returned any result of this client would then break its whole web application.
    public ReadOnlySpan<byte> Span => Memory.Span;

    /// <summary>The number of bytes.</summary>
    public int Length => Memory.Length;

    /// <summary>Whether there are no bytes.</summary>
    public bool IsEmpty => Memory.IsEmpty;

    /// <summary>Encodes text as UTF-8.</summary>
    public static implicit operator ByteSequence(string text) => new(Encoding.UTF8.GetBytes(text));

    /// <summary>Wraps an array.</summary>
    /// <exception cref="ArgumentNullException">The array is null.</exception>
    public static implicit operator ByteSequence(byte[] bytes) =>
        new(bytes ?? throw new ArgumentNullException(nameof(bytes)));

    /// <summary>Wraps bytes.</summary>
    public static implicit operator ByteSequence(ReadOnlyMemory<byte> bytes) => new(bytes);

    /// <summary>Unwraps the bytes.</summary>
    public static implicit operator ReadOnlyMemory<byte>(ByteSequence bytes) => bytes.Memory;

    /// <summary>Whether the bytes are equal.</summary>
    public static bool operator ==(ByteSequence left, ByteSequence right) => left.Equals(right);

    /// <summary>Whether the bytes differ.</summary>
    public static bool operator !=(ByteSequence left, ByteSequence right) => !left.Equals(right);

    /// <summary>Compares in byte order.</summary>
    public static bool operator <(ByteSequence left, ByteSequence right) => left.CompareTo(right) < 0;

    /// <summary>Compares in byte order.</summary>
    public static bool operator <=(ByteSequence left, ByteSequence right) => left.CompareTo(right) <= 0;

    /// <summary>Compares in byte order.</summary>
    public static bool operator >(ByteSequence left, ByteSequence right) => left.CompareTo(right) > 0;

    /// <summary>Compares in byte order.</summary>
    public static bool operator >=(ByteSequence left, ByteSequence right) => left.CompareTo(right) >= 0;

    /// <summary>Copies the bytes.</summary>
    public byte[] ToArray() => Memory.ToArray();

    /// <summary>Decodes the bytes as UTF-8. Invalid bytes become U+FFFD.</summary>
    public override string ToString() => Encoding.UTF8.GetString(Span);

    /// <inheritdoc/>
    public bool Equals(ByteSequence other) => Span.SequenceEqual(other.Span);

    /// <inheritdoc/>
    public override bool Equals(object? obj) => obj is ByteSequence other && Equals(other);

    /// <inheritdoc/>
    public int CompareTo(ByteSequence other) => Span.SequenceCompareTo(other.Span);

    /// <inheritdoc/>
    public override int GetHashCode()
    {
        HashCode hash = new();
        hash.AddBytes(Span);
        return hash.ToHashCode();
    }
}
