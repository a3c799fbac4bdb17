using System.Text;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.Hosting;
using RaftStore.Client.Tests.Hosting;
using RaftStore.Testing.Tests.Support;
using static RaftStore.Client.Tests.Hosting.TestHosts;

namespace RaftStore.Configuration.Tests;

public sealed class ConfigurationJsonTests(SingleNode node) : IDisposable
{
    private readonly string _prefix = SingleNode.NewPrefix();
    private readonly TempDirectory _directory = new();

    private IRaftStoreClient Store => node.Client.WithPrefix(_prefix);

    public void Dispose() => _directory.Dispose();

    [Fact]
    public async Task Document_OfEveryShape_ReadsLikeAJsonFile()
    {
        const string Json =
            "\uFEFF"
            + """
                { /* a comment */ "A": { "b": 1.50, "C": [true, null, { "x/y": "ä" }], "": { "": 1 } }, "a:d": "", "Empty": {}, "None": [],
                  "Many": [0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10], }
                """;
        await Store.PutAsync("base.json", Json);
        IConfigurationRoot file = new ConfigurationBuilder()
            .AddJsonStream(new MemoryStream(Encoding.UTF8.GetBytes(Json)))
            .Build();

        using var stored = (ConfigurationRoot)
            new ConfigurationBuilder()
                .AddRaftStore(RaftStoreClientOptions.Parse(node.Cluster.ConnectionString), _prefix, options =>
                    options.JsonDocuments.Add("base.json")
                )
                .Build();

        Assert.Equal(Lines(file), Lines(stored), StringComparer.OrdinalIgnoreCase);

        static IEnumerable<string> Lines(IConfiguration configuration) =>
            configuration.AsEnumerable().Select(pair => $"{pair.Key}={pair.Value ?? "null"}");
    }

    [Fact]
    public async Task Keys_ThatOverlap_RankDocumentsThenSectionsThenSingleKeys()
    {
        await Store.PutAsync("Routes/shop/D", "single");
        await Store.PutAsync("Routes/shop", """{"C":"section","D":"section"}""");
        await Store.PutAsync("added.json", """{"Routes":{"shop":{"B":"added","C":"added"}}}""");
        await Store
            .Txn()
            .Put("base.json", """{"Routes":{"shop":{"A":"base","B":"base"}}}""")
            .Put("other.json", "{}")
            .CommitAsync();

        using IHost host = await StartAsync();

        IConfiguration configuration = host.Get<IConfiguration>();
        Assert.Equal(
            ["base", "added", "section", "single"],
            configuration.GetSection("Routes:shop").GetChildren().Select(child => child.Value)
        );
        Assert.Equal(("{}", null), (configuration["other.json"], configuration["base.json"]));
        await Store.DeleteAsync("added.json");
        await UntilAsync("the base applies", () => configuration["Routes:shop:B"] == "base");
    }

    [Theory]
    [InlineData("""{"A": tsecret}""")]
    [InlineData("""{"A": 2, "a": 3}""")]
    [InlineData("[1]")]
    [InlineData("")]
    public async Task Document_BecomesInvalid_KeepsItsValuesEvenAfterARestart(string invalid)
    {
        await Store.PutAsync("base.json", """{"A":1}""");
        using (IHost host = await StartAsync())
        {
            await Store.Txn().Put("base.json", invalid).Put("Mode", "closed").CommitAsync();
            await UntilAsync("other keys arrive", () => host.Get<IConfiguration>()["Mode"] == "closed");

            Assert.Equal("1", host.Get<IConfiguration>()["A"]);
            await host.LoggedAsync("base.json' is not a valid JSON object");
            Assert.DoesNotContain("tsecret", host.Get<LineLogger>().ToString());
        }

        Assert.Contains(
            "base.json' is not a valid",
            (await Assert.ThrowsAsync<InvalidOperationException>(() => StartAsync("no-copy"))).Message
        );
        using IHost restarted = await StartAsync();
        Assert.Equal("1", restarted.Get<IConfiguration>()["A"]);
        await Store.PutAsync("base.json", """{"A":4}""");
        await UntilAsync("the corrected document arrives", () => restarted.Get<IConfiguration>()["A"] == "4");
    }

    [Theory]
    [InlineData("Tenants/acme/Url Tenants/acme/Plan", "Tenants/Acme/Url Tenants/Acme/Plan")]
    [InlineData("Tenants/acme/Url", "Tenants/acme/Url Tenants/Acme/Plan")]
    [InlineData("Tenants/Acme/Url", "Tenants/Acme/Url Tenants/acme/Plan")]
    [InlineData("base.json", "base.json TENANTS/ACME/URL")]
    [InlineData("base.json tenants/acme/url", "base.json")]
    public async Task Section_AfterItsKeysChange_HasTheSpellingOfThoseThatAreLeft(string before, string after)
    {
        await ReleaseAsync(before);
        using IHost running = await StartAsync();
        IConfiguration configuration = running.Get<IConfiguration>();
        Assert.Single(configuration.GetSection("Tenants").GetChildren());

        await ReleaseAsync(after);

        await Eventually.HoldsAsync("the reload", () => configuration["Release"] == after);
        Assert.Equal("Acme", Assert.Single(configuration.GetSection("Tenants").GetChildren()).Key);

        async Task ReleaseAsync(string keys)
        {
            foreach (string key in before.Split(' ').Except(keys.Split(' ')))
            {
                await Store.DeleteAsync(key);
            }

            foreach (string key in keys.Split(' '))
            {
                await Store.PutAsync(key, """{"Tenants":{"Acme":{"Url":1}}}""");
            }

            await Store.PutAsync("Release", keys);
        }
    }

    // A reload maps only the keys that have changed, and a start maps them all.
    [Fact]
    public async Task Reload_AfterRandomChanges_ReadsLikeANewStart()
    {
        string[] singles = ["A/x", "a:X", "A/y/z", "B", "Routes/shop/C", "routes/SHOP/d", "Folder/"];
        string[] documents = ["base.json", "added.json", "Routes/shop"];
        string[] json = ["{}", """{"C":1,"A":{"x":2}}""", """{"B":{"deep":3},"Routes":{"shop":{"D":4}}}"""];
        Random random = new(1);
        using IHost running = await StartAsync();
        for (int round = 0; round < 15; round++)
        {
            foreach (string key in random.GetItems<string>([.. singles, .. documents], 4))
            {
                string value = documents.Contains(key) ? json[random.Next(json.Length)] : new('v', random.Next(3));
                await (random.Next(3) == 0 ? (Task)Store.DeleteAsync(key) : Store.PutAsync(key, value));
            }

            await Store.PutAsync("Round", $"{round}");
            await Eventually.HoldsAsync("the reload", () => running.Get<IConfiguration>()["Round"] == $"{round}");
            using IHost started = await StartAsync($"copy{round}");
            Assert.Equal(Lines(started), Lines(running));
        }

        static string[] Lines(IHost host) =>
            [.. host.Get<IConfiguration>().AsEnumerable().Select(pair => $"{pair.Key}={pair.Value ?? "null"}")];
    }

    private Task<IHost> StartAsync(string copy = "copy")
    {
        HostApplicationBuilder builder = Builder(node.Cluster.ConnectionString);
        builder.Configuration.AddRaftStore("store", _prefix, options =>
        {
            options.LastGoodCopyPath = _directory.PathOf(copy);
            options.JsonDocuments.Add("base.json");
            options.JsonDocuments.Add("added.json");
            options.IsJsonSection = key => key.Split('/') is ["Routes", _];
        });
        return builder.StartAsync();
    }
}
