using Grpc.Core;
using RaftStore.Cluster.Overload;
using RaftStore.Etcd;
using RaftStore.Kv;
using RaftStore.Node.Watches;
using RaftStore.Services.Locks;
using RaftStore.Services.Watches;

namespace RaftStore.Server.Api.Etcd;

/// <summary>etcd's service <c>Election</c>. An election is a lock whose keys hold the candidates' values.</summary>
internal sealed class EtcdElectionService(
    LocalNode node,
    KvService store,
    WatchService watches,
    EtcdLockService locks,
    EtcdTxnService transactions
)
{
    /// <summary>Waits until the caller is elected.</summary>
    public async Task<CampaignResponse> CampaignAsync(EtcdCall call, CampaignRequest request)
    {
        LockTicket ticket = await locks.AcquireAsync(call, request.Name, request.Lease, request.Value.ToArray());
        LockClaim claim = ticket.Claim;
        return new CampaignResponse
        {
            Header = node.HeaderAt(ticket.Revision),
            Leader = new LeaderKey
            {
                Name = request.Name,
                Key = claim.Key,
                Rev = claim.Token,
                Lease = claim.Lease,
            },
        };
    }

    /// <summary>Changes the leader's value.</summary>
    public async Task<HeaderResponse> ProclaimAsync(EtcdCall call, ProclaimRequest request)
    {
        LeaderKey leader = request.Leader ?? throw MissingLeader();
        PutRequest put = new()
        {
            Key = leader.Key,
            Value = request.Value,
            Lease = leader.Lease,
        };
        TxnResponse done = await IfLeaderAsync(call, leader, new RequestOp { RequestPut = put });
        if (!done.Succeeded)
        {
            throw EtcdErrors.Unknown("election: not leader");
        }

        return new HeaderResponse { Header = done.Header };
    }

    /// <summary>Gives up leadership of the election. Does nothing if the caller is not the leader.</summary>
    public async Task<HeaderResponse> ResignAsync(EtcdCall call, ResignRequest request)
    {
        LeaderKey leader = request.Leader ?? throw MissingLeader();
        DeleteRangeRequest delete = new() { Key = leader.Key };
        TxnResponse done = await IfLeaderAsync(call, leader, new RequestOp { RequestDeleteRange = delete });
        return new HeaderResponse { Header = done.Header };
    }

    /// <summary>Reads the leader's key.</summary>
    public async Task<LeaderResponse> LeaderAsync(EtcdCall call, LeaderRequest request)
    {
        (LeaderResponse found, IDisposable? permit) = await ReadLeaderAsync(call, request.Name);

        // The finished response gets its own permit.
        permit?.Dispose();
        if (found.Kv is null)
        {
            throw EtcdErrors.Unknown("election: no leader");
        }

        return found;
    }

    /// <summary>
    /// Streams the leader's key whenever a new leader is elected or the leader proclaims a value. The first message
    /// describes the current leader.
    /// </summary>
    public async Task ObserveAsync(EtcdCall call, LeaderRequest request, IServerStreamWriter<LeaderResponse> responses)
    {
        // Each pass of the loop sends the current leader, or waits for the first one, and then follows its key.
        // sentRevision is the mod revision of the last message, and keeps a version from being sent twice. The local
        // function SendLeaderAsync sets revision to the one after which the watch must begin.
        long sentRevision = 0;
        long revision = 0;
        while (true)
        {
            if (await SendLeaderAsync() is not { } leader)
            {
                // The changes to wait for were compacted, so read the leader again.
                continue;
            }

            IAsyncEnumerable<KeyValue> versions = ChangesAsync(
                call,
                new WatchQuery(KvRange.Only(leader.Key)),
                revision
            );

            // Follow the leader's key until it is deleted (version 0) or gets another lease.
            await foreach (
                KeyValue version in versions.TakeWhile(version => version.Lease == leader.Lease && version.Version > 0)
            )
            {
                await SendAsync(version);
            }
        }

        // Returns the leader without its value, which an idle stream must not hold.
        async Task<KeyValue?> SendLeaderAsync()
        {
            (LeaderResponse found, IDisposable? permit) = await ReadLeaderAsync(call, request.Name);
            revision = found.Header!.Revision;
            KeyValue? first = found.Kv ?? await WaitForCandidateAsync(call, request.Name, revision);
            if (first is null)
            {
                return null;
            }

            using IDisposable? sending = permit ?? await ReserveAsync(call, first.Value.Length);
            revision = Math.Max(revision, first.ModRevision);
            await SendAsync(first);
            return new KeyValue { Key = first.Key.ToArray(), Lease = first.Lease };
        }

        async Task SendAsync(KeyValue version)
        {
            if (version.ModRevision != sentRevision)
            {
                sentRevision = version.ModRevision;
                await responses.WriteWholeAsync(
                    new LeaderResponse { Header = node.HeaderAt(Math.Max(revision, sentRevision)), Kv = version },
                    call.Cancelled
                );
            }
        }
    }

    private static RpcException MissingLeader() => EtcdErrors.Unknown("\"leader\" field must be provided");

    /// <returns>The response, without a key if there is no leader, and the permit for a long value.</returns>
    private async Task<(LeaderResponse Response, IDisposable? Permit)> ReadLeaderAsync(
        EtcdCall call,
        ReadOnlyMemory<byte> name
    )
    {
        using ReadOutcome read = await store.ScanAsync(call.Service, default);
        EtcdErrors.ThrowIfAny(read.Problem);
        KvView view = read.View!;
        view.Demand(LockClaim.RangeOf(name.Span));

        // Look up only the length of the value at first, so that its memory is reserved before it is copied.
        LeaderResponse response = new() { Header = node.HeaderAt(view.Revision) };
        if (
            view.Locks.Holder(name.Span) is not { } holder
            || !read.Reader!.TryGet(holder.Key.Span, view.Revision, maxValueBytes: 0, out _, out int valueBytes, out _)
        )
        {
            return (response, null);
        }

        IDisposable? permit = await ReserveAsync(call, valueBytes);
        try
        {
            read.Reader.TryGet(holder.Key.Span, view.Revision, out StoredItem item);
            return (response with { Kv = item.ToMessage() }, permit);
        }
        catch
        {
            permit?.Dispose();
            throw;
        }
    }

    /// <summary>
    /// Waits for the memory to send a value: its copy, the encoded message, and the connection's buffers.
    /// </summary>
    /// <returns>Null for a short value.</returns>
    private static async ValueTask<IDisposable?> ReserveAsync(EtcdCall call, int valueBytes)
    {
        if (valueBytes <= MessageMemoryLimiter.FreeBytes)
        {
            return null;
        }

        ConnectionMemory memory = call.Service.Memory!;
        long bytes = Math.Min(3L * valueBytes, memory.MaxPermitBytes);
        return await memory.AcquireAsync(MemoryUse.Response, bytes, Timeout.InfiniteTimeSpan, call.Cancelled);
    }

    /// <summary>Waits for the first candidate of an election that had none at a revision.</summary>
    /// <returns>Null if the next changes have been compacted.</returns>
    private ValueTask<KeyValue?> WaitForCandidateAsync(EtcdCall call, ReadOnlyMemory<byte> name, long revision) =>
        ChangesAsync(call, new WatchQuery(LockClaim.RangeOf(name.Span)) { HasDeletes = false }, revision)
            .FirstOrDefaultAsync(put =>
                put.Lease != 0 && put.Key.Span.SequenceEqual(LockClaim.KeyOf(name.Span, put.Lease))
            );

    /// <summary>Applies an operation only if the key of the election's leader still exists.</summary>
    private async Task<TxnResponse> IfLeaderAsync(EtcdCall call, LeaderKey leader, RequestOp then)
    {
        Compare isLeader = new()
        {
            Key = leader.Key,
            Target = CompareTarget.Create,
            CreateRevision = leader.Rev,
        };
        try
        {
            return await transactions.TxnAsync(call, new TxnRequest { Compare = [isLeader], Success = [then] });
        }
        catch (RpcException refused)
        {
            throw EtcdLockService.WithoutCode(refused);
        }
    }

    /// <summary>
    /// Streams the changes after a revision. A deleted key has version 0. The stream ends if the next changes have been
    /// compacted.
    /// </summary>
    private async IAsyncEnumerable<KeyValue> ChangesAsync(EtcdCall call, WatchQuery query, long afterRevision)
    {
        (WatchStream? stream, Problem? problem) = await watches.WatchAsync(call.Service, query, afterRevision);
        if (problem is not null && problem.Type != ProblemType.Compacted)
        {
            throw EtcdErrors.Of(problem);
        }

        if (stream is null)
        {
            yield break;
        }

        using WatchStream changes = stream;
        WatchReader reader = new(changes);
        List<WatchedRevision> messages = [];

        // ResumeAt is set when the watch ends.
        while (changes.ResumeAt == 0)
        {
            if (changes.IsStalled)
            {
                throw node.Status.Leader.IsNone ? EtcdErrors.NoLeader() : EtcdErrors.Stalled();
            }

            // The timeout does not end the stream. The read then returns no messages, and the loop goes on.
            await reader.ReadAsync(messages, TimeSpan.FromMinutes(1), call.Cancelled);
            foreach (WatchedChange change in messages.SelectMany(message => message.Changes))
            {
                yield return change.Item.ToMessage();
            }
        }
    }
}
