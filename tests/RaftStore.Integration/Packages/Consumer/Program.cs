// A user's program: PackageTests builds it outside the checkout. Two hosts share a cluster, and use each package that
// supports native compilation.
using System.Text.Json.Serialization;
using Medallion.Threading;
using Microsoft.AspNetCore.DataProtection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using RaftStore.Client;

using var deadline = new CancellationTokenSource(TimeSpan.FromMinutes(2));
CancellationToken ct = deadline.Token;

await using var cluster = await RaftStore.Testing.RaftStoreTestCluster.StartAsync();
await (await cluster.WaitForLeaderAsync(ct)).KillAsync();
string connectionString = cluster.ConnectionString;

using IHost first = await StartAsync(),
    second = await StartAsync();
IRaftStoreClient store = Get<IRaftStoreClient>(first);

await Task.WhenAll(
    Enumerable.Range(0, 10).Select(_ => store.UpdateAsync("visits", Json.Default.Int32, n => n + 1, ct))
);
Check("updates", (await store.GetAsync("visits", Json.Default.Int32, ct))?.Value == 10);

await using (var held = await store.Locks.AcquireAsync("job", ct))
{
    Check(
        "fenced transaction",
        (
            await store.Txn().Fenced(held).IfAbsent("done").Put("done", "1", TimeSpan.FromHours(1)).CommitAsync(ct)
        ).Succeeded
    );
}

var reloaded = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
Get<IConfiguration>(second).GetReloadToken().RegisterChangeCallback(_ => reloaded.TrySetResult(), null);
await store.PutAsync("config/web/Color", "green", ct);
await reloaded.Task.WaitAsync(ct);
Check("configuration", Get<IConfiguration>(second)["Color"] == "green");

await using (await Get<IDistributedLockProvider>(first).AcquireLockAsync("invoices", cancellationToken: ct))
{
    Check(
        "DistributedLock",
        await Get<IDistributedLockProvider>(second).TryAcquireLockAsync("invoices", cancellationToken: ct) is null
    );
}

string secret = Get<IDataProtectionProvider>(first).CreateProtector("cookies").Protect("hello");
Check("key ring", Get<IDataProtectionProvider>(second).CreateProtector("cookies").Unprotect(secret) == "hello");
Check("keys in the store", (await store.ListAsync("keys/", ct)).Entries.Count > 0);

Check(
    "health",
    (await Get<HealthCheckService>(first).CheckHealthAsync(ct)).Entries["raftstore"].Status != HealthStatus.Unhealthy
);
await Billing.Started.Task.WaitAsync(ct);

await Task.WhenAll(first.StopAsync(ct), second.StopAsync(ct));
Console.WriteLine($"Everything works on .NET {Environment.Version}.");

async Task<IHost> StartAsync()
{
    HostApplicationBuilder builder = Host.CreateApplicationBuilder([$"ConnectionStrings:store={connectionString}"]);
    builder.AddRaftStoreClient("store");
    builder.Configuration.AddRaftStore("store", prefix: "config/web/");
    builder.Services.AddLeaderElectedHostedService<Billing>("billing");
    builder.Services.AddRaftStoreDistributedLock();
    builder.Services.AddDataProtection().SetApplicationName("shop").PersistKeysToRaftStore("keys/");
    IHost host = builder.Build();
    await host.StartAsync(ct);
    return host;
}

static T Get<T>(IHost host)
    where T : notnull => host.Services.GetRequiredService<T>();

static void Check(string what, bool works) =>
    Console.WriteLine(works ? $"{what}: ok" : throw new InvalidOperationException($"{what}: wrong result"));

internal sealed class Billing : BackgroundService
{
    public static TaskCompletionSource Started { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

    protected override Task ExecuteAsync(CancellationToken stoppingToken) => Task.FromResult(Started.TrySetResult());
}

[JsonSerializable(typeof(int))]
internal sealed partial class Json : JsonSerializerContext;
