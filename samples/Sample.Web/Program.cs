using Microsoft.Extensions.Options;
using RaftStore.Client;
using Sample.Web;

var builder = WebApplication.CreateBuilder(args);

builder.AddRaftStoreClient("store");
builder.Configuration.AddRaftStore("store", prefix: "config/web/");
builder.Services.Configure<Site>(builder.Configuration);
builder.Services.AddLeaderElectedHostedService<Job>("job/leader");

var app = builder.Build();
app.MapHealthChecks("/health");

app.MapGet("/", async (IOptionsSnapshot<Site> site, IRaftStoreClient store, CancellationToken ct) => new
    {
        site.Value.Instance,
        site.Value.Greeting,
        JobRunsOn = await store.GetStringAsync(Job.RunsOnKey, ct),
    });

// Every instance reloads its configuration when a key below the prefix changes.
app.MapPut("/greeting/{text}", (string text, IRaftStoreClient store, CancellationToken ct) =>
    store.PutAsync("config/web/Greeting", text, ct)
);

// For a plain counter, UpdateAsync is simpler. A lock suits work with several steps.
app.MapPost("/tickets", async (IRaftStoreClient store, CancellationToken ct) =>
{
    await using ILockHandle held = await store.Locks.AcquireAsync("tickets/lock", ct);
    int ticket = int.Parse(await store.GetStringAsync("tickets/last", ct) ?? "0") + 1;

    // If this process was paused and has lost the lock, the fence makes the store refuse the write.
    await store.Txn().Fenced(held).Put("tickets/last", ticket.ToString()).CommitAsync(ct);
    return ticket;
});

app.Run();
