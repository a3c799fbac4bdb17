using RaftStore.Verification.Coordination;

namespace RaftStore.Kvctl.Check;

/// <summary>
/// Attaches keys to a lease and renews the lease for a while. Finally, the worker revokes the lease or lets it expire,
/// and checks that the lease can no longer be renewed.
/// </summary>
internal sealed class LeaseWorker(CheckContext load, int seed, string prefix) : CoordinationWorker(load, seed)
{
    protected override async Task UseOneAsync(CancellationToken stop)
    {
        // The TTL is random, so that some leases outlast an election and some do not.
        int ttlMs = Random.Next(1000, 3000);
        CoordinationCall grant = await GrantAsync(ttlMs, stop);
        if (!grant.IsDone)
        {
            return;
        }

        List<CoordinationCall> calls = Begin(grant, ttlMs);
        string keys = $"{prefix}{grant.Lease}/";
        Request attach = Attach(keys, grant.Lease);
        Request revoke = new(CallKind.Release, HttpMethod.Delete, $"/v1/leases/{grant.Lease}")
        {
            GoneErrors = ["lease-not-found"],
        };
        Request list = new(CallKind.Read, HttpMethod.Get, $"/v1/kv?prefix={Uri.EscapeDataString(keys)}")
        {
            Read = (done, json) => done with { Keys = json.GetProperty("items").GetArrayLength() },
        };
        do
        {
            calls.Add(await SendAsync(attach, stop));
        } while (calls[^1].Outcome is CallOutcome.Unknown or CallOutcome.NotApplied);

        int renewals = Random.Next(10);
        bool revokes = Random.Next(2) == 0;
        do
        {
            if (renewals > 0)
            {
                renewals--;
                calls.Add(await RenewAsync(grant.Lease, stop));
            }
            else if (revokes)
            {
                calls.Add(await SendAsync(revoke, stop));
            }

            calls.Add(await SendAsync(list, stop));
        } while (calls[^1] is not { IsDone: true, Keys: 0 });

        calls.Add(await RenewAsync(grant.Lease, stop));
        calls.Add(await SendAsync(attach, stop));
        calls.Add(await SendAsync(list, stop));
    }

    private static Request Attach(string keys, long lease)
    {
        IEnumerable<string> puts = Enumerable
            .Range(0, LeaseModel.Keys)
            .Select(key => $$$"""{"put":{"key":"{{{keys}}}{{{key}}}","value":"held","lease":"{{{lease}}}"}}""");
        return new(
            CallKind.Write,
            HttpMethod.Post,
            "/v1/txn",
            $$"""{"encoding":"utf8","success":[{{string.Join(',', puts)}}]}"""
        )
        {
            GoneErrors = ["lease-not-found"],
        };
    }
}
