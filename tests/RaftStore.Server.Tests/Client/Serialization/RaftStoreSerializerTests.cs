using System.Collections.Concurrent;
using System.Numerics;
using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;

namespace RaftStore.Client.Tests.Serialization;

/// <summary>With the defaults of System.Text.Json 10, all these values are refused, or are silently read back as other values.</summary>
public sealed partial class RaftStoreSerializerTests
{
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void RoundTrip_ValuesThatTheFrameworkLoses_AreReadBack(bool isGenerated)
    {
        RaftStoreSerializer serializer = isGenerated ? new RaftStoreJsonSerializer(Types.Default) : RaftStoreSerializer.Default;
        Stock stock = new() { Count = 0, Name = null, Sizes = [2], Pair = (1, "a"), Ratio = double.NaN, Point = new(1, float.PositiveInfinity), When = null };
        stock.Reserve(7);

        Stock read = serializer.Deserialize<Stock>(serializer.Serialize(stock));

        Assert.Equal((0, null, (1, "a"), double.NaN, stock.Point, null), (read.Count, read.Name, read.Pair, read.Ratio, read.Point, read.When));
        Assert.Equal([2], read.Sizes);
        Assert.Equal([1, 7], read.Log);
        Assert.Equal((7, 14), (read.Reserved, read.Twice));
        Assert.Null(serializer.Deserialize<Stock?>(serializer.Serialize<Stock?>(null)));
        Assert.Equal(3, serializer.Deserialize<Stock>("""{"count":3}""").Count);
    }

    [Fact]
    public void RoundTrip_ConstructorsAndDeclaredDerivedTypes_AreReadBack()
    {
        Assert.Equal(5, RoundTrip(new Wrapped(5)).Number);
        Assert.Equal(new { Id = 1 }, RoundTrip(new { Id = 1 }));
        Assert.Equal(new Circle(2), RoundTrip<Shape>(new Circle(2)));
        Assert.Equal((1, 2), RoundTrip<(int, int)?>((1, 2)));
        Assert.Equal(KeyValuePair.Create(1, 2), RoundTrip(KeyValuePair.Create(1, 2)));

        static T RoundTrip<T>(T value) => RaftStoreSerializer.Default.Deserialize<T>(RaftStoreSerializer.Default.Serialize(value));
    }

    [Fact]
    public void Serialize_ValuesThatCannotBeReadBack_AreRefused()
    {
        Assert.Contains("reverse order", Refusal(new Stack<int>([1, 2])));
        Assert.Contains("all its state is private", Refusal(new BigInteger(5)));
        Assert.Contains("JsonDerivedType", Refusal<Animal>(new Dog("Rex")));
        Assert.Contains("with other values", Refusal(new Basket().With("tea")));
        Assert.Contains("with other values", Refusal((new Changing(), new Basket().With("tea"))));
        Assert.Contains("without Owner", Refusal(new Page()));
        Assert.Contains("all its state is private", Refusal(new System.Text.StringBuilder("abc")));
        Assert.Contains("could not be read back", Refusal(new Amount(1)));

        static string Refusal<T>(T value) => Assert.Throws<NotSupportedException>(() => RaftStoreSerializer.Default.Serialize(value)).Message;
    }

    [Fact]
    public void Serialize_JsonThatVariesHarmlessly_IsAccepted()
    {
        ConcurrentDictionary<string, int> unordered = new(concurrencyLevel: 1, capacity: 5000);
        Assert.All(Enumerable.Range(0, 100), i => unordered.TryAdd($"key {i}", i));

        Assert.Equal(100, RaftStoreSerializer.Default.Deserialize<Dictionary<string, int>>(RaftStoreSerializer.Default.Serialize(unordered)).Count);
        Assert.Contains("Reads", RaftStoreSerializer.Default.Serialize(new Changing()).ToString());
        Assert.Contains("\"Note\":\"a\"", new RaftStoreJsonSerializer(Types.Default).Serialize(new Stock { Note = "a" }).ToString());
    }

    [Fact]
    public void TextAndBytes_WithAnySerializer_AreStoredAsTheyAre()
    {
        RaftStoreJsonSerializer knowsNothing = new(new JsonSerializerOptions { TypeInfoResolver = JsonTypeInfoResolver.Combine() });
        byte[] bytes = "\"ä"u8.ToArray();

        Check("\"ä");
        Check(bytes);
        Check(new ByteSequence(bytes));
        Check<ByteSequence?>(new ByteSequence(bytes));
        Check(new ReadOnlyMemory<byte>(bytes));
        Check(new Memory<byte>(bytes));
        Check(new ArraySegment<byte>(bytes));
        Assert.Throws<ArgumentNullException>(() => knowsNothing.Serialize<string?>(null));
        Assert.Contains("JsonSerializerContext", Assert.Throws<NotSupportedException>(() => knowsNothing.Serialize(1)).Message);

        void Check<T>(T value)
        {
            Assert.Equal(bytes, knowsNothing.Serialize(value).ToArray());
            Assert.Equal(bytes, knowsNothing.Serialize(knowsNothing.Deserialize<T>(bytes)).ToArray());
        }
    }

    [JsonDerivedType(typeof(Circle), "circle")]
    private abstract record Shape;

    private sealed record Circle(int Radius) : Shape;

    private record Animal;

    private sealed record Dog(string Name) : Animal;

    private sealed class Wrapped(int number)
    {
        public int Number => number;
    }

    private sealed class Basket
    {
        private readonly List<string> _items = [];

        public int Id { get; set; }

        public IReadOnlyList<string> Items => _items;

        public Basket With(string item)
        {
            _items.Add(item);
            return this;
        }
    }

    private sealed class Amount(int euros)
    {
        public int Cents { get; } = euros * 100;
    }

    private sealed class Page : List<string>
    {
        public string Owner { get; } = "ada";
    }

    /// <summary>Stands for a type with a property that reads the clock.</summary>
    private sealed class Changing
    {
        private static int _reads;

        public int Start { get; set; }

        public int Reads => Start + ++_reads;
    }

    internal sealed class Stock
    {
        public int Count = 10;

        public object? Note { get; set; }

        public string? Name { get; set; } = "default";

        public List<int> Sizes { get; set; } = [1];

        public (int, string) Pair { get; init; }

        public double Ratio { get; set; }

        public Vector2 Point { get; set; }

        public int? When { get; set; } = 1;

        public int Reserved { get; private set; }

        public List<int> Log { get; } = [1];

        public int Twice => Reserved * 2;

        public void Reserve(int count) => Log.Add(Reserved = count);
    }

    [JsonSerializable(typeof(Stock))]
    internal sealed partial class Types : JsonSerializerContext;
}
