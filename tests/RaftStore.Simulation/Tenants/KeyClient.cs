using RaftStore.Kv.Commands;
using RaftStore.Services.Errors;
using RaftStore.Simulation.Clients;
using RaftStore.Simulation.Model;
using RaftStore.Simulation.Time;

namespace RaftStore.Simulation.Tenants;

/// <summary>
/// A well-behaved client that reads and writes a few keys, one request at a time. Its history must be linearizable.
/// </summary>
internal sealed class KeyClient(ClientContext context, ServiceClient client, ClientHistory history, int number)
{
    private readonly RandomStream _random = context.RandomFor($"key client {number}");
    private int _values;

    public async Task RunAsync()
    {
        while (!context.IsEnding)
        {
            string key = Workload.AllKeys.ElementAt(_random.Below(Workload.AllKeys.Count()));
            await (_random.OneIn(2) ? ReadAsync(key) : WriteAsync(key, isDelete: _random.OneIn(4)));
            await context.DelayAsync(_random.Between(1, 100));
        }

        await client.RetryAsync(() => WriteAsync(Workload.AllKeys.First(), isDelete: false));
        await client.RetryAsync(() => ReadAsync(Workload.AllKeys.First()));
    }

    private async Task<Problem?> ReadAsync(string key)
    {
        (long sentMs, long sentAt) = (context.NowMs, history.Now());
        ((StoredItem? item, long revision), Problem? problem) = await client.GetAsync(key);
        if (context.Expect("a get", problem, sentMs))
        {
            history.Read(number, sentAt, key, item, atRevision: -1, revision);
        }

        return problem;
    }

    private async Task<Problem?> WriteAsync(string key, bool isDelete)
    {
        (long sentMs, long sentAt) = (context.NowMs, history.Now());

        // Some values are too long for a watch to take without a permit.
        string value = $"value {++_values} of {number}".PadRight(_random.OneIn(20) ? 3000 : 0, '.');
        SimulatedRequest request = isDelete ? SimulatedRequest.Delete(key) : SimulatedRequest.Put(key, value);
        (KvResult result, Problem? problem) = await (
            isDelete
                ? client.WriteAsync(
                    (host, call) => host.Store.WriteAsync(call, new DeleteCommand(Encoding.ASCII.GetBytes(key)))
                )
                : client.PutAsync(key, Encoding.ASCII.GetBytes(value))
        );
        if (context.Expect("a write", problem, sentMs))
        {
            history.Written(number, sentAt, request, result);
        }
        else if (problem!.Type.LeavesOutcomeUnknown)
        {
            history.Unknown(number, sentAt, request);
        }

        return problem;
    }
}
