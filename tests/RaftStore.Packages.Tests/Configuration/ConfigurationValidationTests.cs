using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Options;
using RaftStore.Testing.Tests.Support;
using static RaftStore.Client.Tests.Hosting.TestHosts;

namespace RaftStore.Configuration.Tests;

/// <summary>With <c>ValidateOptions</c>, an application keeps its last valid settings.</summary>
public sealed class ConfigurationValidationTests(SingleNode node) : IDisposable
{
    private readonly string _prefix = $"config/{Guid.NewGuid():N}/";
    private readonly TempDirectory _directory = new();

    public void Dispose() => _directory.Dispose();

    [Theory]
    [InlineData("Limits/Max", "fifty", "Limits cannot be bound")]
    [InlineData("Limits/Max", "-1", "Limits is invalid: must be positive")]
    [InlineData("Unused/Max", "fifty", "Limits cannot be bound")]
    public async Task Revision_ThatFails_IsNamedAndNeitherPublishedNorSaved(string key, string value, string reason)
    {
        await node.Client.Txn().Put(_prefix + "Limits/Max", "5").Put(_prefix + "Text", "old").CommitAsync();
        using (IHost host = await StartAsync())
        {
            long bad = (
                await node.Client.Txn().Put(_prefix + key, value).Put(_prefix + "Text", "new").CommitAsync()
            ).Revision;
            await host.LoggedAsync($"Revision {bad} of the configuration");

            HealthReportEntry health = await HealthOfAsync(host);
            Assert.Equal(HealthStatus.Degraded, health.Status);
            Assert.Matches($"^Revision {bad} .*{reason}.*Check {key.Replace('/', ':')}\\.$", health.Description);
            Assert.DoesNotContain("fifty", health.Description + host.Get<LineLogger>());
            Assert.Equal((5, "old"), (MaxOf(host), host.Get<IConfiguration>()["Text"]));
        }

        using IHost restarted = await StartAsync();
        Assert.Equal((5, HealthStatus.Degraded), (MaxOf(restarted), (await HealthOfAsync(restarted)).Status));

        await node.Client.Txn().Put(_prefix + "Limits/Max", "7").Delete(_prefix + "Unused/Max").CommitAsync();
        await UntilAsync("the next valid revision applies", () => MaxOf(restarted) == 7);
        Assert.Equal(
            ("new", HealthStatus.Healthy),
            (restarted.Get<IConfiguration>()["Text"], (await HealthOfAsync(restarted)).Status)
        );
    }

    [Fact]
    public async Task Start_InvalidRevisionAndNoCopy_FailsAndSavesNothing()
    {
        await node.Client.PutAsync(_prefix + "Limits/Max", "fifty");

        var failure = await Assert.ThrowsAsync<InvalidOperationException>(() => StartAsync());

        Assert.Contains("Check Limits:Max. There is no valid last good copy", failure.Message);
        Assert.False(File.Exists(_directory.PathOf("copy")));
    }

    [Fact]
    public async Task Revision_ThatAnotherSourceMends_IsTriedAgain()
    {
        string overrides = $"config/{Guid.NewGuid():N}/";
        await node.Client.PutAsync(_prefix + "Limits/Max", "5");
        using IHost host = await StartAsync(builder => builder.Configuration.AddRaftStore("store", overrides));
        await node.Client.Txn().Delete(_prefix + "Limits/Max").Put(_prefix + "Text", "new").CommitAsync();
        await host.LoggedAsync("is rejected");

        await node.Client.PutAsync(overrides + "Limits/Max", "6");

        await UntilAsync("it applies", () => host.Get<IConfiguration>()["Text"] == "new");
    }

    [Fact]
    public async Task Validation_AgainstAnotherClass_SeesThatClassesCandidate()
    {
        await node.Client.Txn().Put(_prefix + "Limits/Max", "10").Put(_prefix + "Size", "5").CommitAsync();
        using IHost host = await StartAsync(builder =>
            builder
                .Services.AddOptions<Pool>()
                .Bind(builder.Configuration)
                .Validate<IOptionsMonitor<Limits>>((pool, limits) => pool.Size <= limits.CurrentValue.Max)
                .ValidateOnStart()
        );

        await node.Client.PutAsync(_prefix + "Limits/Max", "2");
        await host.LoggedAsync("Pool is invalid");
        Assert.Equal(10, MaxOf(host));
        await node.Client.Txn().Put(_prefix + "Limits/Max", "100").Put(_prefix + "Size", "50").CommitAsync();

        await UntilAsync("both apply", () =>
            Record.Exception(() => Assert.Equal(50, host.Get<IOptionsMonitor<Pool>>().CurrentValue.Size)) is null
        );
    }

    [Fact]
    public async Task HostBuilder_WithTheServices_Validates()
    {
        await node.Client.PutAsync(_prefix + "Max", "fifty");
        IHostBuilder builder = new HostBuilder()
            .ConfigureAppConfiguration(sources =>
                sources.AddRaftStore(
                    RaftStoreClientOptions.Parse(node.Cluster.ConnectionString + ";Timeout=80s"),
                    _prefix,
                    options => options.ValidateOptions = true
                )
            )
            .ConfigureServices(
                (context, services) => services.AddRaftStoreConfiguration().Configure<Limits>(context.Configuration)
            );

        Assert.Contains("is rejected", Assert.Throws<InvalidOperationException>(builder.Build).Message);
    }

    private static int MaxOf(IHost host) => host.Get<IOptionsMonitor<Limits>>().CurrentValue.Max;

    private static async Task<HealthReportEntry> HealthOfAsync(IHost host) =>
        (await host.Get<HealthCheckService>().CheckHealthAsync()).Entries["raftstore-configuration"];

    private Task<IHost> StartAsync(Action<HostApplicationBuilder>? configure = null)
    {
        HostApplicationBuilder builder = Builder(node.Cluster.ConnectionString);
        builder.Configuration.AddRaftStore("store", _prefix, options =>
        {
            options.ValidateOptions = true;
            options.LastGoodCopyPath = _directory.PathOf("copy");
        });
        configure?.Invoke(builder);
        builder.Services.AddHealthChecks();
        builder
            .Services.AddOptions<Limits>()
            .BindConfiguration("Limits")
            .Validate(limits => limits.Max > 0, "must be positive")
            .ValidateOnStart();
        builder.Services.Configure<Limits>("never read", builder.Configuration.GetSection("Unused"));
        return builder.StartAsync();
    }

    private sealed class Pool
    {
        public int Size { get; set; }
    }

    private sealed class Limits
    {
        public int Max { get; set; }
    }
}
