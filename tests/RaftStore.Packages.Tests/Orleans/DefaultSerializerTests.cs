using System.Collections.Concurrent;
using System.Diagnostics.CodeAnalysis;
using Microsoft.Extensions.Hosting;
using Orleans.Storage;

namespace RaftStore.Orleans.Tests;

/// <summary>Orleans 10.4.2's default JSON serializer leaves out zeros and nulls, and adds to the collections of initializers. Source: the settings in
/// src/Orleans.Core/Serialization/OrleansJsonSerializerSettings.cs.</summary>
public sealed class DefaultSerializerTests(Stores stores) : IDisposable
{
    private readonly GrainId _grain = GrainId.Create("product", Guid.NewGuid().ToString("N"));
    private readonly IHost _silo = Build(stores);

    private IGrainStorage Storage => _silo.Services.GetRequiredService<IGrainStorage>();

    private string Key => $"orleans/state/default/product/{_grain.Key}/state";

    public void Dispose() => _silo.Dispose();

    [Fact]
    public async Task State_WithIds_IsBinaryAndReadsBackExactly()
    {
        MarkedProduct written = new() { Stock = 0, Listed = false, Note = null, Extra = 7, Prices = { ["Tea"] = 1.50m } };
        written.Undo.Push(1);
        written.Undo.Push(2);

        MarkedProduct read = await RoundTripAsync(written);

        Assert.Equal((0, false, null, 7, 1.50m), (read.Stock, read.Listed, read.Note, read.Extra, read.Prices["TEA"]));
        Assert.Equal([1], read.Sizes);
        Assert.Equal([2, 1], read.Undo);
        Assert.Equal(0, (await stores.ForSilos.GetAsync(Key))!.Value.Span[0]);
    }

    [Fact]
    public async Task State_WithoutAttributes_IsJsonAndReadsBack()
    {
        PlainProduct written = new() { Stock = 0, Note = null, Tags = { "hot" } };
        written.Sell();

        PlainProduct read = await RoundTripAsync(written);

        Assert.Equal((0, null, 1), (read.Stock, read.Note, read.Sold));
        Assert.Equal(["new", "hot"], read.Tags);
        Assert.Equal(0, Assert.Single(await RoundTripAsync<List<PlainProduct>>([written], "list")).Stock);
        Assert.Contains("\"Stock\":0", await stores.ForSilos.GetStringAsync(Key));
    }

    [Fact]
    public async Task State_MemberWithoutAnId_KeepsAllMembers()
    {
        HalfMarkedProduct written = new() { Stock = 0 };
        written.Sell();

        HalfMarkedProduct read = Assert.Single(await RoundTripAsync<HalfMarkedProduct[]>([written]));

        Assert.Equal((0, 2), (read.Stock, read.Sell()));
    }

    [Fact]
    public async Task State_MemberWithoutAnIdBehindABaseType_IsKept()
    {
        MarkedProduct written = new() { Extra = new Dictionary<int, object> { [1] = new HalfMarkedProduct { Stock = 3 } } };
        List<object> list = [new HalfMarkedProduct { Stock = 3 }];

        Assert.Equal(3, ((HalfMarkedProduct)(await RoundTripAsync(list, "list"))[0]).Stock);
        Assert.Equal(3, ((HalfMarkedProduct)((Dictionary<int, object>)(await RoundTripAsync(written)).Extra!)[1]).Stock);
    }

    [Fact]
    public async Task State_HandWrittenPropertyOrOmittedDefault_IsKept()
    {
        Assert.Equal(3, (await RoundTripAsync(new ClampedProduct { Stock = 3 })).Stock);
        Assert.Equal(0, (await RoundTripAsync(new SparseProduct { Stock = 0 }, "sparse")).Stock);
        Assert.Equal("tea", (await RoundTripAsync(new Label("tea"), "label")).Name);
    }

    [Fact]
    public async Task State_ThatOnlyLooksFullyMarked_IsKept()
    {
        Assert.Equal([3], (await RoundTripAsync(new Shelf { Sizes = { 3 } }, "shelf")).Sizes);
        Assert.Equal(3, (await RoundTripAsync(new Crate { Stock = 3 }, "crate")).Stock);
        Assert.Equal(3, (await RoundTripAsync(new Pallet(3), "pallet")).Stock);
        Assert.Equal(3, (await RoundTripAsync(new Barrel { Stock = 3 }, "barrel")).Stock);
    }

    [Fact]
    public async Task Write_JsonThatVariesHarmlessly_IsAccepted()
    {
        ConcurrentDictionary<string, PlainProduct> unordered = new(concurrencyLevel: 1, capacity: 5000);
        Assert.All(Enumerable.Range(0, 100), i => unordered.TryAdd($"key {i}", new PlainProduct { Stock = i }));
        Delivery delivery = new(DateTime.UtcNow);

        Assert.Equal(99, (await RoundTripAsync(unordered))["key 99"].Stock);
        Assert.Equal(delivery, await RoundTripAsync(delivery, "delivery"));
    }

    [Fact]
    public async Task State_RecordWithAGrainReferenceOrNull_ReadsBack()
    {
        var counter = _silo.Services.GetRequiredService<IGrainFactory>().GetGrain<Silos.ICounterGrain>(7);

        Assert.Equal(new Order(0, counter), await RoundTripAsync(new Order(0, counter)));
        Assert.Equal(0, (await stores.ForSilos.GetAsync(Key))!.Value.Span[0]);
        Assert.Null(await RoundTripAsync<PlainProduct?>(null, "null"));
    }

    [Fact]
    public async Task Write_StateThatWouldReadBackChanged_IsRefused()
    {
        GrainState<Stack<PlainProduct>> state = new(new Stack<PlainProduct>([new PlainProduct { Stock = 1 }, new PlainProduct { Stock = 2 }]));

        var failure = await Assert.ThrowsAsync<OrleansException>(() => Storage.WriteStateAsync("state", _grain, state));

        Assert.Contains("[GenerateSerializer]", failure.Message);
        await Assert.ThrowsAsync<OrleansException>(() => RoundTripAsync((new Delivery(DateTime.UtcNow), state.State)));
        await Assert.ThrowsAsync<OrleansException>(() => RoundTripAsync(new Rack { Height = 4 }));
        Assert.Null(await stores.ForSilos.GetAsync(Key));
    }

    [Fact]
    public async Task Read_JsonOfOrleansDefault_IsAccepted()
    {
        BinaryData json = _silo.Services.GetRequiredService<IGrainStorageSerializer>().Serialize(new MarkedProduct { Stock = 3, Sizes = [1, 2] });
        await stores.ForSilos.PutAsync(Key, json.ToMemory());
        GrainState<MarkedProduct> state = new();

        await Storage.ReadStateAsync("state", _grain, state);

        Assert.Equal(3, state.State!.Stock);
        Assert.Equal([1, 2], state.State.Sizes);
    }

    [Fact]
    public async Task Read_ClassHasChanged_KeepsMembersByIdAndInitializesNewOnes()
    {
        await RoundTripAsync(new MarkedProduct { Stock = 0 });
        GrainState<NextProduct> state = new();

        await Storage.ReadStateAsync("state", _grain, state);

        Assert.Equal((0, "EUR"), (state.State!.Quantity, state.State.Currency));
    }

    private static IHost Build(Stores stores)
    {
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(settings: null);
        builder.Services.AddSingleton(stores.ForSilos);
        builder.UseOrleans(silo => silo.UseRaftStoreClustering().AddRaftStoreGrainStorageAsDefault());
        return builder.Build();
    }

    private async Task<T> RoundTripAsync<T>(T value, string name = "state")
    {
        await Storage.WriteStateAsync(name, _grain, new GrainState<T>(value));
        GrainState<T> read = new();
        await Storage.ReadStateAsync(name, _grain, read);
        return read.State!;
    }
}

[GenerateSerializer]
[SuppressMessage("Usage", "ORLEANS0004", Justification = "The field holds no state.")]
public sealed class MarkedProduct
{
    private int _looks;

    public bool IsPopular => ++_looks > 100;

    [Id(0)]
    public int Stock { get; set; } = 10;

    [Id(1)]
    public bool Listed { get; set; } = true;

    [Id(2)]
    public List<int> Sizes { get; set; } = [1];

    [Id(3)]
    public string? Note { get; set; } = "none";

    [Id(4)]
    public object? Extra { get; set; }

    [Id(5)]
    public Dictionary<string, decimal> Prices { get; } = new(StringComparer.OrdinalIgnoreCase);

    [Id(6)]
    public Stack<int> Undo { get; } = new();
}

/// <summary>A later version of <see cref="MarkedProduct"/>.</summary>
[GenerateSerializer]
public sealed class NextProduct
{
    [Id(0)]
    public int Quantity { get; set; } = 10;

    [Id(7)]
    public string Currency { get; set; } = "EUR";
}

[GenerateSerializer]
[SuppressMessage("Usage", "ORLEANS0004", Justification = "The test is about the missing attribute.")]
public sealed class HalfMarkedProduct
{
    [Id(0)]
    [Newtonsoft.Json.JsonIgnore]
    private int _sold;

    public int Stock { get; set; } = 10;

    public int Sell() => ++_sold;
}

[GenerateSerializer]
public sealed record Order(int Count, Silos.ICounterGrain Counter);

[GenerateSerializer]
[SuppressMessage("Usage", "ORLEANS0004", Justification = "The test is about the missing attribute.")]
public sealed class ClampedProduct
{
    private int _stock;

    [Id(0)]
    public string? Name { get; set; }

    public int Stock
    {
        get => _stock;
        set => _stock = Math.Max(0, value);
    }
}

[GenerateSerializer]
[OmitDefaultMemberValues]
public sealed class SparseProduct
{
    [Id(0)]
    public int Stock { get; set; } = 10;
}

[GenerateSerializer(IncludePrimaryConstructorParameters = false)]
public sealed record Label(string Name)
{
    [Id(0)]
    public int Copies { get; init; }
}

[GenerateSerializer]
[SuppressMessage("Usage", "ORLEANS0004", Justification = "The test is about the missing attribute.")]
[SuppressMessage("Style", "IDE0032", Justification = "The test is about a hand-written property.")]
public sealed class Shelf
{
    private readonly List<int> _sizes = [];

    [Id(0)]
    public string? Name { get; set; }

    public List<int> Sizes => _sizes;
}

[GenerateSerializer(GenerateFieldIds = GenerateFieldIds.PublicProperties)]
[SuppressMessage("Usage", "ORLEANS0004", Justification = "The test is about the missing attribute.")]
public sealed class Crate
{
    [Id(0)]
    public string? Name { get; set; }

    public int Stock { get; set; }
}

[GenerateSerializer]
[SuppressMessage("Usage", "ORLEANS0004", Justification = "The test is about the missing attribute.")]
[SuppressMessage("Style", "IDE1006", Justification = "The constructor must look like a primary one.")]
public sealed record Pallet
{
    public Pallet(int Stock) => this.Stock = Stock;

    [Id(0)]
    public string? Name { get; set; }

    public int Stock { get; }
}

[GenerateSerializer]
[SuppressMessage("Naming", "CA1710", Justification = "Applications name their state as they like.")]
public sealed class Rack : System.Collections.ObjectModel.ObservableCollection<int>
{
    [Id(0)]
    public int Height { get; set; }
}

public abstract class UnmarkedBase;

[GenerateSerializer]
public sealed class Barrel : UnmarkedBase
{
    [Id(0)]
    public int Stock { get; set; }
}

public sealed record Delivery(DateTime SentAt)
{
    public TimeSpan Age => DateTime.UtcNow - SentAt;
}

public sealed class PlainProduct
{
    public int Stock { get; set; } = 10;

    public string? Note { get; set; } = "none";

    public List<string> Tags { get; } = ["new"];

    public int Sold { get; private set; }

    public void Sell() => Sold++;
}
