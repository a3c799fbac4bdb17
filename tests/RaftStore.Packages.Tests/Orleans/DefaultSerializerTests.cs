using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Options;
using Newtonsoft.Json;
using Orleans.Serialization;
using Orleans.Storage;
using RaftStore.TestKit.StoredTypes;

namespace RaftStore.Orleans.Tests;

/// <summary>
/// Orleans 10.4.2's default JSON serializer leaves out zeros and nulls. Source: the settings in
/// src/Orleans.Core/Serialization/OrleansJsonSerializerSettings.cs.
/// </summary>
public sealed class DefaultSerializerTests(Stores stores)
{
    private readonly GrainId _grain = GrainId.Create("product", Guid.NewGuid().ToString("N"));

    private string Key => $"orleans/state/default/product/{_grain.Key}/state";

    [Fact]
    public async Task State_ZeroFalseAndNullOverInitializers_ReadBack()
    {
        using IHost silo = Build();

        MarkedProduct read = await RoundTripAsync(
            silo,
            new MarkedProduct
            {
                Stock = 0,
                Listed = false,
                Note = null,
            }
        );

        Assert.Equal((0, false, null), (read.Stock, read.Listed, read.Note));
        Assert.Contains("\"Stock\":0", await stores.ForSilos.GetStringAsync(Key));
    }

    [Fact]
    public async Task SilosOwnSerializer_AfterTheProviderHasRun_KeepsItsSettings()
    {
        using IHost silo = Build();
        await RoundTripAsync(silo, new MarkedProduct());

        string json = silo
            .Services.GetRequiredService<IGrainStorageSerializer>()
            .Serialize(new MarkedProduct { Stock = 0, Note = null })
            .ToString();

        Assert.DoesNotContain("Stock", json);
        Assert.DoesNotContain("Note", json);
        Assert.Contains(nameof(MarkedProduct), json);
    }

    [Fact]
    public async Task State_SiloHasOtherJsonSettings_FollowsThem()
    {
        using IHost silo = Build(services =>
            services.Configure<OrleansJsonSerializerOptions>(options =>
                options.JsonSerializerSettings.Formatting = Formatting.Indented
            )
        );

        await RoundTripAsync(silo, new MarkedProduct { Stock = 0 });

        Assert.Contains("\"Stock\": 0", await stores.ForSilos.GetStringAsync(Key));
    }

    // Orleans' own settings write such state, and refuse to read it: only a read checks the allowed types.
    [Fact]
    public async Task State_WithoutAttributes_ReadsBack()
    {
        using IHost silo = Build();

        Assert.Equal(0, (await RoundTripAsync(silo, new PlainProduct { Stock = 0 })).Stock);
        Assert.Equal(
            0,
            Assert
                .Single(await RoundTripAsync<List<PlainProduct>>(silo, [new PlainProduct { Stock = 0 }], "list"))
                .Stock
        );
    }

    [Fact]
    public async Task State_GrainReferenceDerivedTypeOrNull_ReadsBack()
    {
        using IHost silo = Build();
        var counter = silo.Services.GetRequiredService<IGrainFactory>().GetGrain<Silos.ICounterGrain>(7);

        Assert.Equal(new Order(0, counter), await RoundTripAsync(silo, new Order(0, counter)));
        Assert.IsType<MarkedProduct>(await RoundTripAsync<object>(silo, new MarkedProduct(), "derived"));
        Assert.IsType<List<MarkedProduct>>(await RoundTripAsync<object>(silo, new List<MarkedProduct>(), "generic"));
        Assert.Null(await RoundTripAsync<PlainProduct?>(silo, null, "null"));
    }

    [Fact]
    public async Task Read_JsonOfOrleansDefault_IsAccepted()
    {
        using IHost silo = Build();
        BinaryData json = silo
            .Services.GetRequiredService<IGrainStorageSerializer>()
            .Serialize(new MarkedProduct { Stock = 3 });
        await stores.ForSilos.PutAsync(Key, json.ToMemory());
        GrainState<MarkedProduct> state = new();

        await silo.Services.GetRequiredService<IGrainStorage>().ReadStateAsync("state", _grain, state);

        Assert.Equal(3, state.State!.Stock);
    }

    [Fact]
    public async Task State_MembersWithoutPublicSetters_ReadBackEachTime()
    {
        using IHost silo = Build();
        Account account = Account.Used();

        Account read = await RoundTripAsync(silo, await RoundTripAsync(silo, account), "again");

        Assert.Equal(account.ToString(), read.ToString());
        Assert.True(read.Limits.ContainsKey("DAY"));
    }

    [Fact]
    public async Task State_SettableCollections_LoseInitialItemsButKeepTheirComparer()
    {
        using IHost silo = Build();
        Shelf shelf = new() { Tags = ["old"], Products = [new PlainProduct()] };
        shelf.Counts["a"] = 1;

        Shelf read = await RoundTripAsync(silo, shelf);

        Assert.Equal(["old"], read.Tags);
        Assert.Equal(["new"], Shelf.DefaultTags);
        Assert.Equal(1, read.Counts["A"]);
        Assert.Single(read.Products);
        Assert.Equal([1], read.Set);
    }

    [Fact]
    public async Task State_ComputedAndSharedValues_ChangeNothingElse()
    {
        using IHost silo = Build();

        Invoice invoice = await RoundTripAsync(silo, new Invoice { Name = "old", Lines = ["b", "a"] });
        invoice.Name = "new";
        invoice.Touch();
        User admin = await RoundTripAsync(silo, User.Admin(), "admin");

        Assert.Equal(("NEW", 2, 0), (invoice.Title, invoice.Count, invoice.Flush()));
        Assert.Equal(("admin", "user"), (Assert.Single(admin.Roles), Assert.Single(new User().Roles)));
        Assert.Equal(1, admin.Limits["day"]);
    }

    [Fact]
    public async Task Write_StateThatCouldNotBeRead_ThrowsAndStoresNothing()
    {
        using IHost silo = Build();

        await AssertRefusedAsync(new List<Wallet> { new() }, "Wallet.Balance");
        await AssertRefusedAsync(new Undo(), "Steps");
        await AssertRefusedAsync(new Unreadable.Gross(), "Gross.Price");
        await AssertRefusedAsync(new Unreadable.Index(), "Index.Items");
        await AssertRefusedAsync(new Unreadable.Results(), "Results");
        await AssertRefusedAsync(new Dictionary<(int, int), int>(), "Dictionary");
        await AssertRefusedAsync<object>(new PlainProduct(), nameof(PlainProduct));
        await AssertRefusedAsync(new Dictionary<string, string> { ["$id"] = "a" }, "$id");

        async Task AssertRefusedAsync<T>(T state, string named)
        {
            Assert.Contains(
                named,
                (await Assert.ThrowsAsync<OrleansException>(() => RoundTripAsync(silo, state))).Message
            );
            Assert.Null(await stores.ForSilos.GetAsync(Key));
        }
    }

    [Fact]
    public async Task Read_StateOfOrleansOwnRules_KeepsWhatWasWritten()
    {
        using IHost silo = Build();
        JsonSerializerSettings settings = new(
            silo.Services.GetRequiredService<IOptions<OrleansJsonSerializerOptions>>().Value.JsonSerializerSettings
        )
        {
            TypeNameHandling = TypeNameHandling.Auto,
        };

        Assert.Equal(Account.Used().ToString(), (await ReadAsync(Account.Used())).ToString());
        Assert.Equal("w", (await ReadAsync(new Wallet { Name = "w" })).Name);
        Assert.Equal(1, (await ReadAsync(User.Admin())).Limits["day"]);
        Assert.Empty((await ReadAsync(new Undo())).Steps);

        async Task<T> ReadAsync<T>(T written)
        {
            await stores.ForSilos.PutAsync(Key, JsonConvert.SerializeObject(written, typeof(T), settings));
            GrainState<T> state = new();
            await silo.Services.GetRequiredService<IGrainStorage>().ReadStateAsync("state", _grain, state);
            return state.State!;
        }
    }

    [Theory]
    [InlineData(null)]
    [InlineData("Default")]
    public async Task State_BinarySerializerForTheSiloOrTheProvider_KeepsMembersById(string? key)
    {
        using IHost silo = Build(services =>
            services.AddKeyedSingleton<IGrainStorageSerializer, OrleansGrainStorageSerializer>(key)
        );
        IGrainStorage storage = silo.Services.GetRequiredService<IGrainStorage>();
        await storage.WriteStateAsync("state", _grain, new GrainState<MarkedProduct>(new MarkedProduct { Stock = 0 }));
        GrainState<RenamedProduct> state = new();

        await storage.ReadStateAsync("state", _grain, state);

        Assert.Equal(0, state.State!.Quantity);
    }

    private IHost Build(Action<IServiceCollection>? configure = null)
    {
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(settings: null);
        builder.Services.AddSingleton(stores.ForSilos);
        builder.UseOrleans(silo => silo.UseRaftStoreClustering().AddRaftStoreGrainStorageAsDefault());
        configure?.Invoke(builder.Services);
        return builder.Build();
    }

    private async Task<T> RoundTripAsync<T>(IHost silo, T value, string name = "state")
    {
        IGrainStorage storage = silo.Services.GetRequiredService<IGrainStorage>();
        await storage.WriteStateAsync(name, _grain, new GrainState<T>(value));
        GrainState<T> read = new();
        await storage.ReadStateAsync(name, _grain, read);
        return read.State!;
    }
}

[GenerateSerializer]
public sealed class MarkedProduct
{
    [Id(0)]
    public int Stock { get; set; } = 10;

    [Id(1)]
    public bool Listed { get; set; } = true;

    [Id(2)]
    public string? Note { get; set; } = "none";
}

/// <summary>A later version of <see cref="MarkedProduct"/>.</summary>
[GenerateSerializer]
public sealed class RenamedProduct
{
    [Id(0)]
    public int Quantity { get; set; } = 10;
}

[GenerateSerializer]
public sealed record Order(int Count, Silos.ICounterGrain Counter);

public sealed class PlainProduct
{
    public int Stock { get; set; } = 10;
}

public sealed class Shelf
{
    public static readonly List<string> DefaultTags = ["new"];

    public List<string> Tags { get; set; } = DefaultTags;

    public Dictionary<string, int> Counts { get; set; } = new(StringComparer.OrdinalIgnoreCase);

    public IReadOnlyList<PlainProduct> Products { get; set; } = [];

    public IReadOnlySet<int> Set { get; set; } = new HashSet<int> { 1 };
}
