using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Mvc.Testing;
using Microsoft.Extensions.Logging;
using RaftStore.Testing.Tests.Support;

namespace RaftStore.Client.Tests.Hosting;

/// <summary>
/// Two instances of the sample application on one store. Its own test, with Aspire, is too slow for every run.
/// </summary>
public sealed class SampleWebTests(SingleNode node) : IClassFixture<SingleNode>, IAsyncDisposable
{
    private readonly SampleWeb _first = new(node.Cluster, "web-1");
    private readonly SampleWeb _second = new(node.Cluster, "web-2");

    public async ValueTask DisposeAsync()
    {
        await _first.DisposeAsync();
        await _second.DisposeAsync();
    }

    [Fact]
    public async Task Greeting_WrittenByOneInstance_IsShownByTheOther()
    {
        Assert.Equal("Hello", (await _second.StatusAsync()).Greeting);

        (await _first.CreateClient().PutAsync("/greeting/Bonjour", null)).EnsureSuccessStatusCode();

        await Eventually.HoldsAsync("the other instance shows it", async () =>
            (await _second.StatusAsync()).Greeting == "Bonjour"
        );
    }

    [Fact]
    public async Task Tickets_BoughtFromBothAtOnce_AreNeverSoldTwice()
    {
        HttpClient[] instances = [_first.CreateClient(), _second.CreateClient()];

        int[] tickets = await Concurrently.RunAsync(20, async i =>
        {
            using HttpResponseMessage response = await instances[i % 2].PostAsync("/tickets", null);
            return await response.EnsureSuccessStatusCode().Content.ReadFromJsonAsync<int>();
        });

        Assert.Equal(Enumerable.Range(1, 20), tickets.Order());
    }

    [Fact]
    public async Task Job_ItsInstanceStops_MovesToTheOther()
    {
        await Eventually.HoldsAsync("the only instance runs the job", async () =>
            (await _first.StatusAsync()).JobRunsOn == "web-1"
        );
        await Eventually.HoldsAsync("the second is healthy", async () =>
            (await _second.CreateClient().GetAsync("/health")).IsSuccessStatusCode
        );

        await _first.DisposeAsync();

        await Eventually.HoldsAsync("the second takes the job over", async () =>
            (await _second.StatusAsync()).JobRunsOn == "web-2"
        );
    }

    private sealed record Status(string Greeting, string? JobRunsOn);

    /// <summary>An instance, with the settings that the AppHost gives it. It starts with its first client.</summary>
    private sealed class SampleWeb(RaftStoreTestCluster cluster, string instance) : WebApplicationFactory<Program>
    {
        public async Task<Status> StatusAsync()
        {
            using HttpClient client = CreateClient();
            return (await client.GetFromJsonAsync<Status>("/"))!;
        }

        protected override void ConfigureWebHost(IWebHostBuilder builder) =>
            builder
                .UseSetting("ConnectionStrings:store", cluster.ConnectionString)
                .UseSetting("Instance", instance)
                .ConfigureLogging(logging => logging.ClearProviders());
    }
}
