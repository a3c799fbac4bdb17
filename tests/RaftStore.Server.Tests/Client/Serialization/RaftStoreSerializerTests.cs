using System.Numerics;
using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;

namespace RaftStore.Client.Tests.Serialization;

public sealed partial class RaftStoreSerializerTests
{
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void RoundTrip_FieldsTuplesAndNaN_AreReadBack(bool isGenerated)
    {
        RaftStoreSerializer serializer = isGenerated
            ? new RaftStoreJsonSerializer(Types.Default)
            : RaftStoreSerializer.Default;
        Stock stock = new()
        {
            Count = 0,
            Name = null,
            Sizes = [2],
            Pair = (1, "a"),
            Ratio = double.NaN,
            Point = new(1, float.PositiveInfinity),
            When = null,
        };

        Stock read = serializer.Deserialize<Stock>(serializer.Serialize(stock));

        Assert.Equal(
            (0, null, (1, "a"), double.NaN, stock.Point, null),
            (read.Count, read.Name, read.Pair, read.Ratio, read.Point, read.When)
        );
        Assert.Equal([2], read.Sizes);
        Assert.Null(serializer.Deserialize<Stock?>(serializer.Serialize<Stock?>(null)));
        Assert.Equal(3, serializer.Deserialize<Stock>("""{"count":3}""").Count);
    }

    [Fact]
    public void Serialize_OwnOptionsOrAContext_AreUsed()
    {
        Assert.Equal("{}", new RaftStoreJsonSerializer(new JsonSerializerOptions()).Serialize((1, 2)).ToString());
        Assert.Contains("\"count\":10", new RaftStoreJsonSerializer(Types.Default).Serialize(new Stock()).ToString());
        Assert.Throws<NotSupportedException>(() => new RaftStoreJsonSerializer(Types.Default).Serialize(Guid.Empty));
    }

    [Fact]
    public void RoundTrip_LimitsThatTheReferenceNames_Hold()
    {
        Assert.Contains(
            "Dog.Name would be lost",
            Assert
                .Throws<NotSupportedException>(() => RaftStoreSerializer.Default.Serialize<Animal>(new Dog("Rex")))
                .Message
        );
        Assert.NotSame(
            StringComparer.OrdinalIgnoreCase,
            RoundTrip(new HashSet<string>(StringComparer.OrdinalIgnoreCase)).Comparer
        );

        static T RoundTrip<T>(T value) =>
            RaftStoreSerializer.Default.Deserialize<T>(RaftStoreSerializer.Default.Serialize(value));
    }

    [Fact]
    public void TextAndBytes_WithAnySerializer_AreStoredAsTheyAre()
    {
        RaftStoreJsonSerializer knowsNothing = new(
            new JsonSerializerOptions { TypeInfoResolver = JsonTypeInfoResolver.Combine() }
        );
        byte[] bytes = "\"ä"u8.ToArray();

        Check("\"ä");
        Check(bytes);
        Check(new ByteSequence(bytes));
        Check<ByteSequence?>(new ByteSequence(bytes));
        Check(new ReadOnlyMemory<byte>(bytes));
        Check(new Memory<byte>(bytes));
        Check(new ArraySegment<byte>(bytes));
        Assert.Throws<ArgumentNullException>(() => knowsNothing.Serialize<string?>(null));
        Assert.Contains(
            "JsonSerializerContext",
            Assert.Throws<NotSupportedException>(() => knowsNothing.Serialize(1)).Message
        );

        void Check<T>(T value)
        {
            Assert.Equal(bytes, knowsNothing.Serialize(value).ToArray());
            Assert.Equal(bytes, knowsNothing.Serialize(knowsNothing.Deserialize<T>(bytes)).ToArray());
        }
    }

    private record Animal;

    private sealed record Dog(string Name) : Animal;

    internal sealed class Stock
    {
        public int Count = 10;

        public string? Name { get; set; } = "default";

        public List<int> Sizes { get; set; } = [1];

        public (int, string) Pair { get; init; }

        public double Ratio { get; set; }

        public Vector2 Point { get; set; }

        public int? When { get; set; } = 1;
    }

    [JsonSourceGenerationOptions(PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase)]
    [JsonSerializable(typeof(Stock))]
    internal sealed partial class Types : JsonSerializerContext;
}
