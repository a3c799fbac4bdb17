using RaftStore.Verification.Coordination;

namespace RaftStore.Kvctl.Check;

/// <summary>
/// Writes one key in a session. Retries each write until it is acknowledged, then resends the same or an earlier write,
/// and reads the key.
/// </summary>
internal sealed class SessionWorker(CheckContext load, int seed, string prefix) : CoordinationWorker(load, seed)
{
    /// <summary>The API promises to keep sessions and their results for ten minutes.</summary>
    private const long TtlMs = 10 * 60 * 1000;

    protected override async Task UseOneAsync(CancellationToken stop)
    {
        CoordinationCall grant = await OpenAsync(stop);
        List<CoordinationCall> calls = Begin(grant, TtlMs);
        string key = Uri.EscapeDataString($"{prefix}{grant.Lease}/count");
        Request read = new(CallKind.Read, HttpMethod.Get, $"/v1/kv?prefix={key}")
        {
            Read = (done, json) =>
                done with
                {
                    Version = json.GetProperty("items")
                        .EnumerateArray()
                        .Sum(item => item.GetProperty("version").GetInt64()),
                },
        };
        for (long sequence = 1; calls[^1].Outcome != CallOutcome.Gone; )
        {
            calls.Add(await WriteAsync(grant.Lease, key, sequence, stop));
            if (calls[^1].IsDone)
            {
                // Resend a recent write. A resent write must never be applied again, even if the cluster has discarded
                // the write's result.
                calls.Add(
                    await WriteAsync(
                        grant.Lease,
                        key,
                        Math.Max(1, sequence - Random.Next(SessionModel.ResultsKept + 1)),
                        stop
                    )
                );
                calls.Add(await SendAsync(read, stop));
                sequence++;
            }
        }
    }

    /// <summary>
    /// Opens a session. All attempts share one idempotency key, so a lost response does not leak a session. The send
    /// time of the first attempt is recorded, because even an attempt without a response may have opened the session.
    /// </summary>
    private async Task<CoordinationCall> OpenAsync(CancellationToken stop)
    {
        Request open = new(CallKind.Grant, HttpMethod.Post, "/v1/sessions")
        {
            Headers = [("Idempotency-Key", $"check-{Guid.NewGuid():n}")],
            Read = (done, json) => done with { Lease = IdOf(json, "id") },
        };
        CoordinationCall grant = await SendAsync(open, stop);
        while (!grant.IsDone)
        {
            grant = await SendAsync(open, stop) with { SentUs = grant.SentUs };
        }

        return grant;
    }

    private async Task<CoordinationCall> WriteAsync(long session, string key, long sequence, CancellationToken stop)
    {
        (string, string) once = ("Idempotency-Key", $"{session}.{sequence}");
        Request write = new(CallKind.Write, HttpMethod.Put, $"/v1/kv/{key}", $"{sequence}")
        {
            Headers =
                sequence > SessionModel.ResultsKept
                    ? [once, ("RaftStore-Session-Ack", $"{sequence - SessionModel.ResultsKept}")]
                    : [once],
            GoneErrors = ["session-expired"],
            Read = (done, json) =>
                done with
                {
                    Revision = json.GetProperty("revision").GetInt64(),
                    Version = json.GetProperty("version").GetInt64(),
                },
        };
        return await SendAsync(write, stop) with { Sequence = sequence };
    }
}
