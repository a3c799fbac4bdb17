using Microsoft.Extensions.Options;
using RaftStore.Client;
using RaftStore.Client.Hosting;

namespace Sample.Web;

/// <summary>Runs on one instance at a time. It is stopped when that instance loses the leadership.</summary>
internal sealed class Job(IRaftStoreClient store, LeaderTerm term, IOptions<Site> site) : BackgroundService
{
    public const string RunsOnKey = "job/runs-on";

    protected override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        using var timer = new PeriodicTimer(TimeSpan.FromSeconds(1));
        do
        {
            await store
                .Txn()
                .Fenced(term.Fence)
                .Put(RunsOnKey, site.Value.Instance, ttl: TimeSpan.FromSeconds(5))
                .CommitAsync(stoppingToken);
        } while (await timer.WaitForNextTickAsync(stoppingToken));
    }
}
