using RaftStore.Kv.Commands;
using RaftStore.Services.Errors;
using RaftStore.Services.Keys;
using RaftStore.Services.Leases;

namespace RaftStore.Server.Tests.Limits;

/// <summary>Whose renewals get into the next log entry.</summary>
public sealed class LeaseRenewalBatcherTests
{
    [Fact]
    public async Task Renewal_BehindAFloodOfAnotherConnection_IsInTheNextBatch()
    {
        const long modest = -1;
        List<long[]> batches = [];
        List<Task<ChangeOutcome>> renewals = [];
        LeaseRenewalBatcher? batcher = null;
        batcher = new(TimeProvider.System, ids =>
        {
            batches.Add(ids);
            if (batches.Count == 1)
            {
                // These arrive while the first batch is in flight.
                renewals.AddRange(Enumerable.Range(1, 3 * RenewLeasesCommand.MaxCount).Select(id => batcher!.RenewAsync(id, connection: 1)));
                renewals.Add(batcher!.RenewAsync(modest, connection: 2));
            }

            return Task.FromResult(new ChangeOutcome(default, OutcomeMapper.ShuttingDown()));
        });

        await batcher.RenewAsync(id: 1, connection: 1);
        await Task.WhenAll(renewals);

        Assert.Contains(modest, batches[1]);
        Assert.Equal(1 + renewals.Count, batches.Sum(batch => batch.Length));
    }
}
