using RaftStore.Verification.Coordination;

namespace RaftStore.Kvctl.Check;

/// <summary>
/// Acquires a lock and writes the fencing token to a key named after the lock. After writing, the worker releases the
/// lock or lets it expire. Like a paused lock holder, the worker keeps writing until fencing rejects a write.
/// </summary>
/// <param name="usesEtcdApi">
/// True to acquire the lock through etcd's API. It must exclude the workers that use the HTTP API.
/// </param>
internal sealed class LockWorker(CheckContext load, int seed, string name, bool usesEtcdApi)
    : CoordinationWorker(load, seed)
{
    /// <summary>
    /// The shortest TTL that the API allows. A short TTL lets a lock expire while its holder is waiting for a response
    /// from a paused node.
    /// </summary>
    private const int TtlMs = 1000;

    private readonly string _escapedName = Uri.EscapeDataString(name);

    /// <summary>How often this client got the lock through etcd's API.</summary>
    public int EtcdGrants { get; private set; }

    protected override async Task UseOneAsync(CancellationToken stop)
    {
        int waitMs = Random.Next(3) * 250;
        CoordinationCall grant = await (usesEtcdApi ? AcquireWithEtcdAsync(waitMs, stop) : AcquireAsync(waitMs, stop));
        if (!grant.IsDone)
        {
            return;
        }

        EtcdGrants += usesEtcdApi ? 1 : 0;
        List<CoordinationCall> calls = Begin(grant, TtlMs);
        long token = grant.Revision;
        Request release = new(CallKind.Release, HttpMethod.Delete, $"/v1/locks/{_escapedName}?token={token}")
        {
            GoneErrors = ["lock-held", "lock-not-held"],
        };
        Request write = new(CallKind.Write, HttpMethod.Put, $"/v1/kv/{_escapedName}?prev=true", $"{token}")
        {
            Headers = [("RaftStore-Fence", $"{_escapedName}={token}")],
            GoneErrors = ["fence-failed"],
            Read = (done, json) =>
                done with
                {
                    Revision = json.GetProperty("revision").GetInt64(),
                    Replaced = WriteOf(json.GetProperty("prev")),
                },
        };
        for (int writes = Random.Next(1, 4); writes > 0; writes--)
        {
            calls.Add(await SendAsync(write, stop));
            calls.Add(await RenewAsync(grant.Lease, stop));
        }

        // One time in eight, the lock is left to expire.
        if (Random.Next(8) > 0)
        {
            calls.Add(await SendAsync(release, stop));
        }

        // Keep writing with the old token until fencing rejects it.
        do
        {
            calls.Add(await SendAsync(write, stop));
        } while (calls[^1].Outcome != CallOutcome.Gone);
    }

    /// <summary>The fencing token that a stored item holds, and the revision that wrote it; null for no item.</summary>
    private static (long Token, long Revision)? WriteOf(JsonElement item) =>
        item.ValueKind == JsonValueKind.Null
            ? null
            : (long.Parse(item.GetProperty("value").GetBytesFromBase64()), item.GetProperty("modRevision").GetInt64());

    private static string Base64(string text) => Convert.ToBase64String(Encoding.UTF8.GetBytes(text));

    private Task<CoordinationCall> AcquireAsync(int waitMs, CancellationToken stop)
    {
        // The request names no owner, so each request is a separate acquisition. No two acquisitions may get the same
        // token.
        string body = $$"""{"ttl":"{{TtlMs}}ms","wait":"{{waitMs}}ms"}""";
        Request acquire = new(CallKind.Grant, HttpMethod.Post, $"/v1/locks/{_escapedName}", body)
        {
            Read = (done, json) =>
                done with
                {
                    Lease = IdOf(json, "lease"),
                    Revision = json.GetProperty("token").GetInt64(),
                },
        };
        return SendAsync(acquire, stop);
    }

    /// <summary>
    /// Gets a lease, waits for the lock, and reads the token from the lock's key, as a client of etcd would.
    /// </summary>
    /// <returns>The three requests as one grant, or the request that failed.</returns>
    private async Task<CoordinationCall> AcquireWithEtcdAsync(int waitMs, CancellationToken stop)
    {
        CoordinationCall lease = await GrantAsync(TtlMs, stop);
        if (!lease.IsDone)
        {
            return lease;
        }

        // etcd's API cannot try a lock without waiting, so the timeout also allows for the request itself. In
        // gRPC's timeout header, "m" means milliseconds.
        Request acquire = new(
            CallKind.Grant,
            HttpMethod.Post,
            "/v3/lock/lock",
            $$"""{"name":"{{Base64(name)}}","lease":"{{lease.Lease}}"}"""
        )
        {
            Headers = [("Grpc-Timeout", $"{waitMs + 250}m")],
        };
        CoordinationCall locked = await SendAsync(acquire, stop);
        if (!locked.IsDone)
        {
            return locked;
        }

        // As in etcd, the holder's key ends in its lease id in hex, and the key's create revision is the token.
        string key = $"{name}/{lease.Lease:x}";
        Request readToken = new(CallKind.Grant, HttpMethod.Post, "/v3/kv/range", $$"""{"key":"{{Base64(key)}}"}""")
        {
            Read = (done, json) => done with { Revision = IdOf(json.GetProperty("kvs")[0], "create_revision") },
        };
        CoordinationCall token = await SendAsync(readToken, stop);
        return locked with
        {
            Outcome = token.Outcome,
            SentUs = lease.SentUs,
            Lease = lease.Lease,
            Revision = token.Revision,
        };
    }
}
