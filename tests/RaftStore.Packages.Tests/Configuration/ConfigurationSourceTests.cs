using System.Collections.Concurrent;
using System.Net.Sockets;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Options;
using Microsoft.Extensions.Primitives;
using RaftStore.Testing.Tests.Support;
using static RaftStore.Client.Tests.Hosting.TestHosts;

namespace RaftStore.Configuration.Tests;

public sealed class ConfigurationSourceTests(SingleNode node) : IDisposable
{
    private readonly string _prefix = $"config/{Guid.NewGuid():N}/";
    private readonly TempDirectory _directory = new();

    private string CopyPath => _directory.PathOf("state", "copy");

    public void Dispose() => _directory.Dispose();

    [Fact]
    public async Task Keys_OfEveryKind_BecomePathsOrAreLeftOutWithAWarning()
    {
        await node
            .Client.Txn()
            .Put(_prefix + "Limits/Max", "older")
            .Put(_prefix + "Hosts/0", "ä")
            .Put(_prefix + "Hosts:1", "")
            .Put(_prefix, "no path")
            .Put(_prefix + "Logo", new byte[] { 0xFF })
            .Put(_prefix.TrimEnd('/') + "2/Other", "1")
            .CommitAsync();
        await node.Client.PutAsync(_prefix + "LIMITS/max", "newer");

        using IHost host = await StartAsync(node.Cluster.ConnectionString);

        IConfiguration configuration = host.Get<IConfiguration>();
        Assert.Equal(["ä", ""], configuration.GetSection("Hosts").Get<string[]>()!);
        Assert.Equal(
            ("newer", null, null),
            (configuration["Limits:Max"], configuration["Logo"], configuration["Other"])
        );
        await host.LoggedAsync("Logo' is left out");
        await host.LoggedAsync("Limits/Max' is left out");
        await node.Client.DeleteAsync(_prefix + "LIMITS/max");
        await UntilAsync("the other key applies", () => configuration["Limits:Max"] == "older");
    }

    [Fact]
    public async Task Transactions_InRapidSuccession_ReloadInOrderWithoutMixedOptions()
    {
        const int Count = 200;
        await WritePairAsync(node.Client, 0);
        using IHost host = await StartAsync(node.Cluster.ConnectionString);
        ConcurrentQueue<(int, int)> reloads = [];
        host.Get<IOptionsMonitor<Pair>>().OnChange(pair => reloads.Enqueue((pair.First, pair.Second)));

        for (int i = 1; i <= Count; i++)
        {
            await WritePairAsync(node.Client, i);
            using IServiceScope request = host.Services.CreateScope();
            Pair seen = request.ServiceProvider.GetRequiredService<IOptionsSnapshot<Pair>>().Value;
            Assert.Equal(seen.First, seen.Second);
        }

        await UntilAsync("the last revision has arrived", () => reloads.Contains((Count, Count)));
        Assert.Equal(reloads.Select(pair => pair.Item1).Distinct().Order().Select(i => (i, i)), reloads);
    }

    [Fact]
    public async Task Reload_AfterASlowCallback_SkipsToTheNewestRevision()
    {
        const int Count = 50;
        using IHost host = await StartAsync(node.Cluster.ConnectionString);
        using ManualResetEventSlim written = new();
        ConcurrentQueue<int> reloads = [];
        host.Get<IOptionsMonitor<Pair>>()
            .OnChange(pair =>
            {
                reloads.Enqueue(pair.First);
                written.Wait(Eventually.Deadline);
            });

        for (int i = 1; i <= Count; i++)
        {
            await WritePairAsync(node.Client, i);
        }

        written.Set();
        await UntilAsync("the last revision has arrived", () => reloads.Contains(Count));

        // Usually there are two. On a busy machine, the last changes are still on their way.
        Assert.InRange(reloads.Count, 1, Count - 1);
    }

    /// <summary>The last row shows that the test does provoke a mix, and what the guide warns of.</summary>
    [Theory]
    [InlineData("IOptions", 1)]
    [InlineData("IOptionsSnapshot", 1)]
    [InlineData("IOptionsMonitor", 1)]
    [InlineData("ReadConsistently", 1)]
    [InlineData("Bind", 2)]
    public async Task Binding_ReloadArrivesBetweenTwoProperties_SeesOneRevision(string reader, int expectedSecond)
    {
        await WritePairAsync(node.Client, 1);
        WebApplicationBuilder builder = WebApplication.CreateEmptyBuilder(new());
        builder.WebHost.UseKestrelCore();
        builder.Configuration["ConnectionStrings:store"] = node.Cluster.ConnectionString;
        builder.Configuration.AddRaftStore("store", prefix: _prefix);
        Action? interrupt = () =>
        {
            using ManualResetEventSlim reloaded = new();
            using IDisposable listening = ((IConfiguration)builder.Configuration)
                .GetReloadToken()
                .RegisterChangeCallback(_ => reloaded.Set(), null);
            WritePairAsync(node.Client, 2).GetAwaiter().GetResult();
            Assert.True(reloaded.Wait(Eventually.Deadline));
        };
        builder
            .Services.Configure<Pair>(pair => pair.OnFirstSet(Interlocked.Exchange(ref interrupt, null)))
            .Configure<Pair>(builder.Configuration);
        await using WebApplication app = builder.Build();

        Pair seen = reader switch
        {
            "IOptions" => app.Get<IOptions<Pair>>().Value,
            "IOptionsSnapshot" => app.Get<IOptionsSnapshot<Pair>>().Value,
            "IOptionsMonitor" => app.Get<IOptionsMonitor<Pair>>().CurrentValue,
            "ReadConsistently" => app.Configuration.ReadConsistently(Bind),
            _ => Bind(app.Configuration),
        };

        Assert.Equal((1, expectedSecond), (seen.First, seen.Second));
        await UntilAsync("the monitor is current", () =>
            app.Get<IOptionsMonitor<Pair>>().CurrentValue is { First: 2, Second: 2 }
        );

        Pair Bind(IConfiguration configuration)
        {
            Pair pair = new();
            pair.OnFirstSet(Interlocked.Exchange(ref interrupt, null));
            configuration.Bind(pair);
            return pair;
        }
    }

    [Fact]
    public async Task Reload_CallbackThrowsOrValueIsInvalid_IsLoggedAndLaterRevisionsArrive()
    {
        using IHost host = await StartAsync(node.Cluster.ConnectionString);
        IOptionsMonitor<Pair> monitor = host.Get<IOptionsMonitor<Pair>>();
        ChangeToken.OnChange(host.Get<IConfiguration>().GetReloadToken, () =>
            throw new InvalidOperationException("a bug")
        );

        await node.Client.PutAsync(_prefix + "First", "many");
        await host.LoggedAsync("A callback failed");
        Assert.Throws<InvalidOperationException>(() => monitor.CurrentValue);
        TaskCompletionSource<Pair> corrected = new();
        monitor.OnChange(pair => corrected.TrySetResult(pair));
        await WritePairAsync(node.Client, 3);

        Assert.Equal(3, (await corrected.Task.WaitAsync(Eventually.Deadline)).First);
    }

    [Fact]
    public async Task Start_WhileTheStoreIsDown_UsesTheLatestCopyAndThenCatchesUp()
    {
        await WritePairAsync(node.Client, 1);
        using (
            IHost first = await StartAsync(node.Cluster.ConnectionString, options =>
                options.LastGoodCopyPath = CopyPath
            )
        )
        {
            await WritePairAsync(node.Client, 2);
            await UntilAsync("the copy is saved", () => File.ReadAllText(CopyPath).Contains("\"First\": \"2\""));
        }

        await WritePairAsync(node.Client, 3);
        RaftStoreTestLink link = node.Cluster.CreateLink();
        link.Cut();
        using IHost second = await StartAsync(node.Cluster.ConnectionString + ";Timeout=1s", options =>
            (options.LastGoodCopyPath, options.ConfigureClient) = (CopyPath, link.Attach)
        );

        Assert.Equal(2, second.Get<IOptionsMonitor<Pair>>().CurrentValue.Second);
        Assert.Equal([CopyPath], Directory.GetFiles(Path.GetDirectoryName(CopyPath)!));
        Assert.True(
            OperatingSystem.IsWindows()
                || File.GetUnixFileMode(CopyPath) == (UnixFileMode.UserRead | UnixFileMode.UserWrite)
        );
        await second.LoggedAsync("starts with the last good copy");
        link.Restore();
        await UntilAsync("the store's values arrive", () =>
            second.Get<IOptionsMonitor<Pair>>().CurrentValue.Second == 3
        );
    }

    [Theory]
    [InlineData("set LastGoodCopyPath or Optional")]
    [InlineData("does not exist yet")]
    [InlineData("is damaged")]
    [InlineData("belongs to the prefix")]
    [InlineData("belongs to another cluster")]
    public async Task Start_WithoutStoreOrUsableCopy_SaysWhyUnlessOptional(string reason)
    {
        await node.Client.PutAsync(_prefix + "Name", "value");
        RaftStoreClientOptions client = RaftStoreClientOptions.Parse(node.Cluster.ConnectionString);
        (
            (IDisposable)
                new ConfigurationBuilder()
                    .AddRaftStore(client, _prefix, options => options.LastGoodCopyPath = CopyPath)
                    .Build()
        ).Dispose();
        if (reason == "is damaged")
        {
            await File.WriteAllTextAsync(
                CopyPath,
                (await File.ReadAllTextAsync(CopyPath)).Replace("\"value\"", "\"valve\"")
            );
        }

        string prefix = reason == "belongs to the prefix" ? "other/" : _prefix;
        string? path = reason switch
        {
            "set LastGoodCopyPath or Optional" => null,
            "does not exist yet" => CopyPath + "2",
            _ => CopyPath,
        };
        IConfigurationRoot Build(bool isOptional) =>
            new ConfigurationBuilder()
                .AddRaftStore(RaftStoreClientOptions.Parse(Nowhere), prefix, options =>
                    (options.Optional, options.LastGoodCopyPath) = (isOptional, path)
                )
                .Build();

        Assert.Matches(
            $@"\. T.*{reason}",
            Assert.Throws<InvalidOperationException>(() => Build(isOptional: false)).Message
        ); // A sentence of its own.
        using ConfigurationRoot optional = (ConfigurationRoot)Build(isOptional: true);
        Assert.Empty(optional.GetChildren());
    }

    [Fact]
    public async Task Start_NoKeysAndAnUnreadableCopy_FailsAndKeepsTheCopy()
    {
        Directory.CreateDirectory(Path.GetDirectoryName(CopyPath)!);
        await File.WriteAllTextAsync(CopyPath, "the only copy");
        IConfigurationBuilder builder = new ConfigurationBuilder().AddRaftStore(
            RaftStoreClientOptions.Parse(node.Cluster.ConnectionString),
            _prefix,
            options => options.LastGoodCopyPath = CopyPath
        );

        await using (File.Open(CopyPath, FileMode.Open, FileAccess.Write, FileShare.None))
        {
            Assert.Contains("cannot be read", Assert.Throws<InvalidOperationException>(builder.Build).Message);
        }

        Assert.Equal("the only copy", await File.ReadAllTextAsync(CopyPath));
    }

    [Fact]
    public async Task Start_Mistakes_FailAndNameThemselvesEvenIfOptional()
    {
        await using RaftStoreTestCluster cluster = await RaftStoreTestCluster.StartAsync(1);
        string reader = await cluster.RestrictAsync(_prefix, "read");
        await File.WriteAllTextAsync(Path.GetDirectoryName(CopyPath)!, "a file where the directory should be");

        Assert.Contains("ConnectionStrings:store is missing", Failure(null, _prefix));
        Assert.Contains("must end with", Failure(reader, "config"));
        Assert.Contains("403", Failure(reader, "secret/"));
        Assert.Contains("LastGoodCopyPath", Failure(reader, _prefix));

        string Failure(string? connectionString, string prefix) =>
            Assert
                .ThrowsAny<Exception>(() =>
                    Builder(connectionString)
                        .Configuration.AddRaftStore("store", prefix, options =>
                            (options.Optional, options.LastGoodCopyPath) = (true, CopyPath)
                        )
                )
                .Message;
    }

    [Fact]
    public async Task Source_AfterACompactionAndARestore_CatchesUp()
    {
        await using RaftStoreTestCluster cluster = await RaftStoreTestCluster.StartAsync(
            new()
            {
                NodeCount = 1,
                UseTls = true,
                UseAuthentication = true,
            }
        );
        RaftStoreClient client = cluster.CreateClient(options => options.Timeout = Eventually.Deadline);
        await client.PutAsync(_prefix + "Old", "1");
        RaftStoreTestSnapshot backup = await cluster.SaveSnapshotAsync();
        RaftStoreTestLink link = cluster.CreateLink();
        using IHost host = await StartAsync(cluster.ConnectionString, options => options.ConfigureClient = link.Attach);
        IConfiguration configuration = host.Get<IConfiguration>();

        link.Cut();
        await client.DeleteAsync(_prefix + "Old");
        await WritePairAsync(client, 1);
        await client.Maintenance.CompactAsync((await WritePairAsync(client, 2)).Revision);
        link.Restore();
        await UntilAsync("the compacted changes arrive", () =>
            configuration["Second"] == "2" && configuration["Old"] is null
        );

        await cluster.RestoreAsync(backup);
        await UntilAsync("the restored values arrive", () =>
            configuration["Second"] is null && configuration["Old"] == "1"
        );
    }

    /// <summary>The empty cluster has the higher revision, so only its id gives it away.</summary>
    [Theory]
    [InlineData("while the application runs")]
    [InlineData("after a start from the copy")]
    [InlineData("before the start")]
    public async Task Source_EmptyClusterAtTheSameAddress_ErasesNeitherValuesNorCopy(string when)
    {
        RaftStoreTestClusterOptions secured = new()
        {
            NodeCount = 1,
            UseTls = true,
            UseAuthentication = true,
        };
        await using RaftStoreTestCluster original = await RaftStoreTestCluster.StartAsync(secured),
            empty = await RaftStoreTestCluster.StartAsync(secured);
        await File.AppendAllTextAsync(
            original.Certificates!.CaFile,
            await File.ReadAllTextAsync(empty.Certificates!.CaFile)
        );
        await WritePairAsync(original.CreateClient(), 1);
        await empty.CreateClient().Maintenance.BumpRevisionAsync(100);
        int port = original.Nodes[0].Endpoint.Port;
        using IHost first = await StartAsync(original.ConnectionString, Configure);
        string copy = await File.ReadAllTextAsync(CopyPath);

        port = when == "after a start from the copy" ? 1 : empty.Nodes[0].Endpoint.Port;
        await original.Nodes[0].KillAsync();
        using IHost host =
            when == "while the application runs"
                ? first
                : await StartAsync(original.ConnectionString + ";Timeout=1s", Configure);
        port = empty.Nodes[0].Endpoint.Port;

        await host.LoggedAsync("was not restored from this client's cluster");
        Assert.Equal(("1", copy), (host.Get<IConfiguration>()["First"], await File.ReadAllTextAsync(CopyPath)));
        await original.Nodes[0].RestartAsync();
        await WritePairAsync(original.CreateClient(), 2);
        port = original.Nodes[0].Endpoint.Port;
        await empty.Nodes[0].KillAsync();
        await UntilAsync("its own cluster's values arrive", () => host.Get<IConfiguration>()["First"] == "2");

        void Configure(RaftStoreConfigurationOptions options)
        {
            (options.LastGoodCopyPath, options.Optional) = (CopyPath, true);
            options.ConfigureClient = client =>
                client.ConfigureHandler = handler =>
                {
                    handler.ConnectCallback = (_, _) =>
                        new(new TcpClient("127.0.0.1", Volatile.Read(ref port)).GetStream());
                    return handler;
                };
        }
    }

    [Fact]
    public async Task Start_WithTheCopyOfAnotherCluster_ReplacesItOnlyWithValues()
    {
        await WritePairAsync(node.Client, 1);
        (await StartAsync(node.Cluster.ConnectionString, options => options.LastGoodCopyPath = CopyPath)).Dispose();
        string copy = await File.ReadAllTextAsync(CopyPath);
        await using RaftStoreTestCluster other = await RaftStoreTestCluster.StartAsync(1);

        using IHost host = await StartAsync(other.ConnectionString, options => options.LastGoodCopyPath = CopyPath);

        Assert.Equal((null, copy), (host.Get<IConfiguration>()["First"], await File.ReadAllTextAsync(CopyPath)));
        await WritePairAsync(other.CreateClient(), 2);
        await UntilAsync("the copy is replaced", () => File.ReadAllText(CopyPath) != copy);
    }

    [Fact]
    public async Task PlainBuilder_DisposedOfInAReloadCallback_ReloadsNoMore()
    {
        IConfigurationBuilder builder = new ConfigurationBuilder()
            .AddCommandLine([$"ConnectionStrings:store={node.Cluster.ConnectionString}"])
            .AddJsonStream(new MemoryStream("""{"Kept":"1"}"""u8.ToArray()));
        ConfigurationRoot configuration = (ConfigurationRoot)builder.AddRaftStore("store", _prefix).Build();
        TaskCompletionSource disposed = new(TaskCreationOptions.RunContinuationsAsynchronously);
        configuration
            .GetReloadToken()
            .RegisterChangeCallback(
                _ =>
                {
                    configuration.Dispose();
                    disposed.SetResult();
                },
                null
            );
        using IHost witness = await StartAsync(node.Cluster.ConnectionString);

        await WritePairAsync(node.Client, 1);
        await disposed.Task.WaitAsync(Eventually.Deadline);
        await WritePairAsync(node.Client, 2);
        await UntilAsync("another source has the change", () => witness.Get<IConfiguration>()["First"] == "2");

        configuration.Dispose();
        Assert.Equal(("1", "1"), (configuration["First"], configuration["Kept"]));
    }

    private Task<TxnResult> WritePairAsync(RaftStoreClient client, int number)
    {
        string text = number.ToString();
        return client.Txn().Put(_prefix + "First", text).Put(_prefix + "Second", text).CommitAsync();
    }

    private Task<IHost> StartAsync(string connectionString, Action<RaftStoreConfigurationOptions>? configure = null)
    {
        HostApplicationBuilder builder = Builder(connectionString);
        builder.Configuration.AddRaftStore("store", _prefix, configure);
        builder.Services.Configure<Pair>(builder.Configuration);
        return builder.StartAsync();
    }

    /// <summary>Two values that are always written together.</summary>
    private sealed class Pair
    {
        private Action? _onFirstSet;

        public int First
        {
            get;
            set
            {
                field = value;
                _onFirstSet?.Invoke();
            }
        }

        public int Second { get; set; }

        public void OnFirstSet(Action? action) => _onFirstSet = action;
    }
}
