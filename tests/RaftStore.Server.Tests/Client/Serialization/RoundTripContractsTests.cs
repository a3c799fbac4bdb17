using System.Collections.Immutable;
using System.Collections.ObjectModel;
using System.Text.Json;
using System.Text.Json.Serialization;
using RaftStore.TestKit.StoredTypes;

namespace RaftStore.Client.Tests.Serialization;

public sealed partial class RoundTripContractsTests
{
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void RoundTrip_MembersWithoutPublicSetters_ReadBackEachTime(bool isGenerated)
    {
        RaftStoreSerializer serializer = Serializer(isGenerated);
        Account account = Account.Used();

        Account read = RoundTrip(serializer, RoundTrip(serializer, account));

        Assert.Equal(account.ToString(), read.ToString());
        Assert.True(read.Limits.ContainsKey("DAY"));
        Assert.Equal(JsonSerializer.Serialize(account), serializer.Serialize(read).ToString());
        Assert.Equal(["opened", "a"], RoundTrip(serializer, new Journal { Entries = { "a" } }).Entries);
        Assert.Equal(["new"], serializer.Deserialize<Account>("{}").Tags);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void RoundTrip_ComputedAndSharedValues_ChangeNothingElse(bool isGenerated)
    {
        Invoice invoice = RoundTrip(Serializer(isGenerated), new Invoice { Name = "old", Lines = ["b", "a"] });
        invoice.Name = "new";
        invoice.Touch();
        User admin = RoundTrip(Serializer(isGenerated), User.Admin());

        Assert.Equal(("NEW", 2, 0), (invoice.Title, invoice.Count, invoice.Flush()));
        Assert.Equal(("admin", "user"), (Assert.Single(admin.Roles), Assert.Single(new User().Roles)));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void RoundTrip_DerivedAndImmutableTypes_ReadBack(bool isGenerated)
    {
        Drawing drawing = new([new Circle(2)]) { Title = "t", Pair = new(1, 2) };

        Drawing read = RoundTrip(Serializer(isGenerated), drawing);

        Assert.Equal((2, "t", 2), (Assert.IsType<Circle>(read.Shapes[0]).Radius, read.Title, read.Pair.Value));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Serialize_TypeThatCouldNotBeRead_NamesTheMember(bool isGenerated)
    {
        AssertRefused(new Wallet(), "Wallet.Balance");
        AssertRefused(new Dictionary<string, Wallet[]>(), ".Balance");
        AssertRefused(new Undo(), "Undo.Steps");
        AssertRefused(new Page(1), "Page.Number");
        AssertRefused(new Views(), "Views.Items");
        AssertRefused(new Unreadable.Gross(), "Gross.Price");
        AssertRefused(new Unreadable.Ledger<int>(), ".IsEmpty");
        AssertRefused(new Unreadable.Index(), "Index.Items");
        AssertRefused(new Unreadable.Iterator(), "Iterator.Items");
        AssertRefused(new Unreadable.View(), "View.Items");
        AssertRefused(new Unreadable.Results(), "Results");
        AssertRefused<Entity>(new Account(), "Account.Balance");

        void AssertRefused<T>(T value, string named) =>
            Assert.Contains(
                named,
                Assert.Throws<NotSupportedException>(() => Serializer(isGenerated).Serialize(value)).Message
            );
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Deserialize_StoredValueOfARefusedType_ReadsTheRest(bool isGenerated)
    {
        RaftStoreSerializer serializer = Serializer(isGenerated);

        Assert.Equal("w", serializer.Deserialize<Wallet>("""{"Name":"w","Balance":1}""").Name);
        Assert.Equal(3, serializer.Deserialize<Views>("""{"Items":[1],"Pages":[{"Number":1}],"Size":3}""").Size);
    }

    private static RaftStoreSerializer Serializer(bool isGenerated) =>
        isGenerated ? new RaftStoreJsonSerializer(StoredJson.Default) : RaftStoreSerializer.Default;

    private static T RoundTrip<T>(RaftStoreSerializer serializer, T value) =>
        serializer.Deserialize<T>(serializer.Serialize(value));

    [JsonDerivedType(typeof(Circle), "circle")]
    internal abstract class Shape;

    internal sealed class Circle : Shape
    {
        public Circle() { }

        public Circle(int size) => Radius = size;

        public int Radius { get; }
    }

    internal sealed record Drawing(ImmutableArray<Shape> Shapes)
    {
        public required string Title { get; init; }

        public KeyValuePair<int, int> Pair { get; init; }
    }

    internal sealed class Page(int index)
    {
        public int Number { get; } = index;
    }

    internal sealed class Views
    {
        public ReadOnlyCollection<int> Items { get; } = new([]);

        public List<Page> Pages { get; } = [];

        public int Size { get; private set; }
    }

    [JsonSerializable(typeof(Account))]
    [JsonSerializable(typeof(Journal))]
    [JsonSerializable(typeof(Drawing))]
    [JsonSerializable(typeof(Dictionary<string, Wallet[]>))]
    [JsonSerializable(typeof(Undo))]
    [JsonSerializable(typeof(Views))]
    [JsonSerializable(typeof(Entity))]
    [JsonSerializable(typeof(Invoice))]
    [JsonSerializable(typeof(User))]
    [JsonSerializable(typeof(Unreadable.Gross))]
    [JsonSerializable(typeof(Unreadable.Ledger<int>))]
    [JsonSerializable(typeof(Unreadable.Index))]
    [JsonSerializable(typeof(Unreadable.Iterator))]
    [JsonSerializable(typeof(Unreadable.View))]
    [JsonSerializable(typeof(Unreadable.Results))]
    internal sealed partial class StoredJson : JsonSerializerContext;
}
