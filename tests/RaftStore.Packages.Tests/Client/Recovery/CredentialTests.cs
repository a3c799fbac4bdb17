using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;
using RaftStore.Client.Tests.Hosting;
using RaftStore.Testing.Tests.Support;

namespace RaftStore.Client.Tests.Recovery;

/// <summary>Passwords and tokens that change under a running application.</summary>
public sealed class CredentialTests(SingleNode node) : IDisposable
{
    private static readonly LockOptions Long = new() { Ttl = TimeSpan.FromHours(1) };

    private readonly string _file = Path.GetTempFileName();
    private readonly string _prefix = SingleNode.NewPrefix();
    private readonly string _user = $"u{Guid.NewGuid():N}";

    public void Dispose() => File.Delete(_file);

    [Theory]
    [InlineData("PasswordFile")]
    [InlineData("TokenFile")]
    [InlineData("configuration")]
    [InlineData("callback")]
    public async Task Secret_RevokedBeforeTheApplicationHasTheNewOne_EverythingResumes(string source)
    {
        await node.Cluster.AddUserAsync(_user, "password0", [_prefix]);
        string secret = await RenewAsync(source, 1);
        await File.WriteAllTextAsync(_file, secret + "\n");
        HostApplicationBuilder builder = TestHosts.Builder(
            $"{node.Cluster.AnonymousConnectionString};Timeout=2m;AttemptTimeout=2m"
                + source switch
                {
                    "TokenFile" => $";TokenFile={_file}",
                    "PasswordFile" => $";User={_user};PasswordFile={_file}",
                    _ => $";User={_user}",
                },
            "RaftStore:Client:HealthCheckTimeout=2m"
        );
        string setting = source == "configuration" ? "RaftStore:Client:Password" : "Secret";
        builder.Configuration[setting] = secret;
        Action<RaftStoreClientOptions>? configure =
            source == "callback" ? options => options.Password = builder.Configuration[setting] : null;
        builder.Configuration.AddRaftStore("store", _prefix, options => options.ConfigureClient = configure);
        builder.AddKeyedRaftStoreClient("store", configure);
        using IHost host = await builder.StartAsync();
        IRaftStoreClient store = host.Services.GetRequiredKeyedService<IRaftStoreClient>("store");
        await using IAsyncEnumerator<WatchUpdate> watch = store
            .WatchAsync(KeyRange.Only(_prefix + "Mode"))
            .GetAsyncEnumerator();
        await store.PutAsync(_prefix + "Mode", "old");
        Assert.True(await watch.MoveNextAsync());
        ILockHandle held = await store.Locks.AcquireAsync(_prefix + "job", Long);
        Task<ILockHandle> waiting = store.Locks.AcquireAsync(_prefix + "job", Long);
        Task<bool> next = watch.MoveNextAsync().AsTask();

        secret = await RenewAsync(source, 2);
        await node.Client.PutAsync(_prefix + "Mode", "missed");
        await host.LoggedAsync("no longer accepts the credentials");
        RaftStoreException error = await Assert.ThrowsAsync<RaftStoreException>(() =>
            store.PutAsync(_prefix + "Mode", "refused")
        );
        Assert.Equal(
            (RaftStoreErrorCode.Unauthenticated, WriteOutcome.NotApplied, true),
            (error.Code, error.Outcome, error.IsTransient)
        );
        string? health = (await host.Get<HealthCheckService>().CheckHealthAsync())
            .Entries["raftstore_store"]
            .Description;
        Assert.Contains(source == "TokenFile" ? "token is unknown" : "password is wrong", health);
        await File.WriteAllTextAsync(_file, secret);
        builder.Configuration[setting] = secret;

        await store.PutAsync(_prefix + "Mode", "new", new PutOptions { Fence = held.Fence });
        Assert.True(await next.WaitAsync(Eventually.Deadline) && watch.Current.Changes[0].Entry.Value == "missed");
        await TestHosts.UntilAsync("the configuration follows", () => host.Get<IConfiguration>()["Mode"] == "new");
        await held.DisposeAsync();
        await (await waiting.WaitAsync(Eventually.Deadline)).DisposeAsync();
    }

    [Fact]
    public async Task ConfigurationBuilder_PasswordChangesInAFile_KeepsFollowing()
    {
        await WriteAsync(await node.Cluster.AddUserAsync(_user, "first", [_prefix]));
        using var configuration = (ConfigurationRoot)
            new ConfigurationBuilder().AddIniFile(_file).AddRaftStore("store", _prefix).Build();

        await WriteAsync(await node.Cluster.AddUserAsync(_user, "second", [_prefix]));
        await node.Client.PutAsync(_prefix + "Mode", "new");

        await TestHosts.UntilAsync("the configuration follows", () => configuration["Mode"] == "new");

        Task WriteAsync(string connectionString) =>
            File.WriteAllTextAsync(_file, $"ConnectionStrings:store={connectionString};Timeout=2m");
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Configuration_NamesAnotherUser_IsFollowedIfTheClusterKnowsThatUser(bool isKnown)
    {
        string next = _user + "-next";
        HostApplicationBuilder builder = TestHosts.Builder(
            await node.Cluster.AddUserAsync(_user, "first", [_prefix]) + ";Timeout=2m;AttemptTimeout=2m"
        );
        builder.Configuration.AddIniFile(_file);
        builder.AddRaftStoreClient("store");
        using IHost host = await builder.StartAsync();
        Assert.Equal(_user, await WriteAndReadAuthorAsync());
        if (isKnown)
        {
            await node.Cluster.AddUserAsync(next, "second", [_prefix]);
        }

        await File.WriteAllTextAsync(
            _file,
            $"ConnectionStrings:store={node.Cluster.AnonymousConnectionString};User={next};Password=second"
        );
        ((IConfigurationRoot)builder.Configuration).Reload();

        Assert.Equal(isKnown ? next : _user, await WriteAndReadAuthorAsync());
        await node.Cluster.AddUserAsync(next, "second", [_prefix]);
        await node.Client.Auth.DeleteUserAsync(_user);
        Assert.Equal(next, await WriteAndReadAuthorAsync());

        async Task<string?> WriteAndReadAuthorAsync()
        {
            await host.Get<IRaftStoreClient>().PutAsync(_prefix, "value");
            return (await node.Client.GetAsync(_prefix, new ReadOptions { WithLastChange = true }))!.LastChange?.Author;
        }
    }

    [Fact]
    public async Task PasswordFile_ChangedBeforeTheCluster_IsNotUsedYet()
    {
        await node.Cluster.AddUserAsync(_user, "first", [_prefix]);
        await File.WriteAllTextAsync(_file, "first");
        RaftStoreClient store = node.Cluster.CreateClient(options =>
            options.ApplyConnectionString($"User={_user};PasswordFile={_file};Timeout=2m")
        );

        await File.WriteAllTextAsync(_file, "second");

        Assert.Equal(
            RaftStoreErrorCode.Forbidden,
            (await Assert.ThrowsAsync<RaftStoreException>(() => store.GetAsync("other"))).Code
        );
        await store.PutAsync(_prefix, "with the first");
        await node.Cluster.AddUserAsync(_user, "second", [_prefix]);

        // A write would not change its credentials after an attempt that timed out, which happens on a busy machine.
        Assert.Equal("with the first", await store.GetStringAsync(_prefix));
    }

    [Fact]
    public async Task Reload_WithOtherEndpoints_DoesNotSendTheirPasswordToThisCluster()
    {
        RaftStoreClient store = node.Cluster.CreateClient(options =>
        {
            (options.Token, options.Timeout) = ("wrong", Eventually.Deadline);
            options.ReloadOptions = () =>
                RaftStoreClientOptions.Parse("https://elsewhere;User=root;Password=root-password");
        });

        RaftStoreException error = await Assert.ThrowsAsync<RaftStoreException>(() => store.GetAsync("k"));

        Assert.Equal((RaftStoreErrorCode.Unauthenticated, false), (error.Code, error.IsTransient));
    }

    [Fact]
    public async Task Watch_FixedPasswordChanged_Ends()
    {
        await using RaftStoreClient store = new(
            await node.Cluster.AddUserAsync(_user, "first", [_prefix]) + ";Timeout=2m"
        );
        await using IAsyncEnumerator<WatchUpdate> watch = store
            .WatchAsync(KeyRange.Prefix(_prefix))
            .GetAsyncEnumerator();
        await store.PutAsync(_prefix, "1");
        Assert.True(await watch.MoveNextAsync());

        await node.Cluster.AddUserAsync(_user, "second", [_prefix]);
        await node.Client.PutAsync(_prefix, "2");

        Assert.True(
            (
                await Assert.ThrowsAsync<RaftStoreException>(() =>
                    watch.MoveNextAsync().AsTask().WaitAsync(Eventually.Deadline)
                )
            ).IsDenied
        );
    }

    /// <summary>Revokes the previous secret, and returns a new one.</summary>
    private async Task<string> RenewAsync(string source, int number)
    {
        if (source == "TokenFile")
        {
            await node.Client.Auth.DeleteTokenAsync($"{_user}-{number - 1}");
            return (await node.Client.Auth.MakeTokenAsync($"{_user}-{number}", [_user])).Token!;
        }

        await node.Client.Auth.PutUserAsync(_user, $"password{number}", roles: null);
        return $"password{number}";
    }
}
