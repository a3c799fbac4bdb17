using System.Globalization;
using System.Text;
using Grpc.Core;
using RaftStore.Etcd;
using RaftStore.Kv;
using RaftStore.Node;
using RaftStore.Server.Service;
using RaftStore.Server.Startup;
using RaftStore.Server.Watches;

namespace RaftStore.Server.Etcd;

/// <summary>etcd's services <c>Lock</c> and <c>Election</c>. Everyone who waits has a key under the name of the lock, and the oldest key wins. etcd's clients
/// make the same keys themselves, so both queue together.</summary>
internal sealed class QueueCalls(NodeHost host, StoreService store, KvCalls keys, TxnCalls transactions, CancellationToken stopping)
{
    /// <summary>The time to live of a lease that is made for a caller without one.</summary>
    private const long LeaseTtlMs = 60_000;

    /// <summary>How long to try to leave a queue. Then the lease has ended, unless its owner still renews it.</summary>
    private const int LeavingTriesMax = 120;

    private static readonly TimeSpan LeavingPause = TimeSpan.FromMilliseconds(500);

    /// <summary>Waits for a lock.</summary>
    public async Task<LockResponse> LockAsync(EtcdCall call, LockRequest request)
    {
        KeyValue own = await EnterAsync(call, request.Name, request.Lease, default);
        return new LockResponse { Header = host.Header(), Key = own.Key };
    }

    /// <summary>Gives a lock back.</summary>
    public async Task<HeaderResponse> UnlockAsync(EtcdCall call, UnlockRequest request) =>
        new() { Header = (await keys.DeleteRangeAsync(call, new DeleteRangeRequest { Key = request.Key })).Header };

    /// <summary>Waits until the caller is elected.</summary>
    public async Task<CampaignResponse> CampaignAsync(EtcdCall call, CampaignRequest request)
    {
        KeyValue own = await EnterAsync(call, request.Name, request.Lease, request.Value);
        return new CampaignResponse
        {
            Header = host.Header(),
            Leader = new LeaderKey { Name = request.Name, Key = own.Key, Rev = own.CreateRevision, Lease = own.Lease },
        };
    }

    /// <summary>Changes the leader's value.</summary>
    public async Task<HeaderResponse> ProclaimAsync(EtcdCall call, ProclaimRequest request)
    {
        LeaderKey leader = request.Leader ?? throw MissingLeader();
        PutRequest put = new() { Key = leader.Key, Value = request.Value, Lease = leader.Lease };
        return await IfLeaderAsync(call, leader, new RequestOp { RequestPut = put }) ?? throw NotLeader();
    }

    /// <summary>Steps down. Whoever does not lead has nothing to do.</summary>
    public async Task<HeaderResponse> ResignAsync(EtcdCall call, ResignRequest request)
    {
        LeaderKey leader = request.Leader ?? throw MissingLeader();
        DeleteRangeRequest delete = new() { Key = leader.Key };
        return await IfLeaderAsync(call, leader, new RequestOp { RequestDeleteRange = delete }) ?? new HeaderResponse { Header = host.Header() };
    }

    /// <summary>Reads the leader's key.</summary>
    public async Task<LeaderResponse> LeaderAsync(EtcdCall call, LeaderRequest request)
    {
        RangeResponse found = await OldestAsync(call, request.Name);
        return found.Kvs is [var leader]
            ? new LeaderResponse { Header = found.Header, Kv = leader } : throw new RpcException(new Status(StatusCode.Unknown, "election: no leader"));
    }

    /// <summary>Sends the leader's key whenever it changes.</summary>
    public async Task ObserveAsync(EtcdCall call, LeaderRequest request, IServerStreamWriter<LeaderResponse> answers)
    {
        KeyRange range = Under(request.Name);
        long sent = 0;
        while (true)
        {
            RangeResponse found = await OldestAsync(call, request.Name);
            if (found.Kvs is [var leader] && leader.ModRevision != sent)
            {
                sent = leader.ModRevision;
                await answers.WriteAsync(new LeaderResponse { Header = found.Header, Kv = leader }, call.Cancelled);
            }

            await WaitAsync(call, new WatchQuery(range), found.Header!.Revision);
        }
    }

    private static RpcException MissingLeader() => new(new Status(StatusCode.Unknown, "\"leader\" field must be provided"));

    private static RpcException NotLeader() => new(new Status(StatusCode.Unknown, "election: not leader"));

    private static KeyRange Under(ReadOnlyMemory<byte> name) => KeyRange.Prefix((byte[])[.. name.Span, (byte)'/']);

    /// <summary>Joins a queue, and waits until nobody is before the caller.</summary>
    /// <returns>The caller's key.</returns>
    private async Task<KeyValue> EnterAsync(EtcdCall call, ReadOnlyMemory<byte> name, long lease, ReadOnlyMemory<byte> value)
    {
        if (lease == 0)
        {
            ChangeOutcome granted = await store.WriteAsync(call.Service, new GrantLeaseCommand(0, LeaseTtlMs));
            lease = granted.Problem is { } refused ? throw EtcdErrors.Of(refused) : granted.Result.Lease!.Value.Id;
        }

        byte[] key = [.. name.Span, .. Encoding.ASCII.GetBytes(string.Create(CultureInfo.InvariantCulture, $"/{lease:x}"))];
        RequestOp read = new() { RequestRange = new RangeRequest { Key = key } };
        RequestOp put = new() { RequestPut = new PutRequest { Key = key, Value = value, Lease = lease } };
        using var end = CancellationTokenSource.CreateLinkedTokenSource(call.Cancelled, stopping);
        call = call with { Cancelled = end.Token, Http = null };
        while (true)
        {
            TxnResponse entered = await transactions.TxnAsync(call, new TxnRequest { Success = [put, read] });
            KeyValue own = entered.Responses![^1].ResponseRange!.Kvs![0];
            try
            {
                if (await WaitForTurnAsync(call, Under(name), own))
                {
                    return own;
                }

                // If another call has written the key, its failure may have deleted it. That must not end this call, which joins the queue again.
                if (await WaitAsync(call, new WatchQuery(KeyRange.Only(key)), own.ModRevision) is not { Version: > 0 })
                {
                    throw new RpcException(new Status(StatusCode.Unknown, "mutex: session is expired"));
                }
            }
            catch (Exception e) when (e is OperationCanceledException or RpcException or AccessDeniedException)
            {
                // The caller has gone, or hears that it has no place in the queue. Then its key must not hold up those behind it.
                // That also holds if they have lost the permission for it.
                ServiceCall leaving = call.Service with { Caller = Caller.Cluster };
                if (!await TryLeaveAsync(leaving, Under(name), own))
                {
                    _ = Task.Run(() => LeaveAsync(leaving, Under(name), own), CancellationToken.None);
                }

                throw stopping.IsCancellationRequested ? EtcdErrors.Stopped() : e;
            }
        }
    }

    /// <summary>Waits until a key is the oldest of its queue. It watches only that key and the one before it, so an unlock wakes one caller.</summary>
    /// <returns>False if the key is gone.</returns>
    private async Task<bool> WaitForTurnAsync(EtcdCall call, KeyRange queue, KeyValue own)
    {
        while (true)
        {
            RangeResponse last = await keys.RangeAsync(call, new RangeRequest
            {
                Key = queue.Start,
                RangeEnd = queue.End!.Value,
                MaxCreateRevision = own.CreateRevision,
                SortTarget = SortTarget.Create,
                SortOrder = SortOrder.Descend,
                Limit = 2,
                KeysOnly = true,
            });
            if (last.Kvs is not [var newest, ..] || newest.CreateRevision != own.CreateRevision)
            {
                return false;
            }

            if (last.Kvs is not [_, var before])
            {
                return true;
            }

            using var either = CancellationTokenSource.CreateLinkedTokenSource(call.Cancelled);
            Task[] deletes = [.. new[] { before, own }.Select(key => WaitAsync(
                call with { Cancelled = either.Token }, new WatchQuery(KeyRange.Only(key.Key)) { HasPuts = false }, last.Header!.Revision))];
            Task first = await Task.WhenAny(deletes);
            await either.CancelAsync();
            await Task.WhenAll(deletes).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            await first;
        }
    }

    /// <summary>Keeps trying to leave after the call has failed.</summary>
    private async Task LeaveAsync(ServiceCall call, KeyRange queue, KeyValue own)
    {
        for (int i = 0; i < LeavingTriesMax && !stopping.IsCancellationRequested; i++)
        {
            await Task.Delay(LeavingPause, stopping).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (await TryLeaveAsync(call, queue, own))
            {
                return;
            }
        }
    }

    /// <summary>Deletes a call's key, unless a later call has written it. All calls with one name and lease share the key.</summary>
    /// <remarks>If an earlier call has written it, that one may have been given the lock. Then the key stays if it is the oldest.</remarks>
    /// <returns>False if the cluster did not answer.</returns>
    private async Task<bool> TryLeaveAsync(ServiceCall call, KeyRange queue, KeyValue own)
    {
        RequestOp delete = new() { RequestDeleteRange = new DeleteRangeRequest { Key = own.Key } };
        Compare isOldest = new()
        {
            Key = queue.Start,
            RangeEnd = queue.End!.Value,
            Target = CompareTarget.Create,
            Result = CompareResult.Greater,
            CreateRevision = own.CreateRevision - 1,
        };
        try
        {
            await transactions.TxnAsync(new EtcdCall(call, CancellationToken.None), new TxnRequest
            {
                Compare = [new Compare { Key = own.Key, Target = CompareTarget.Mod, ModRevision = own.ModRevision }],
                Success = [own.Version == 1 ? delete : new RequestOp { RequestTxn = new TxnRequest { Compare = [isOldest], Failure = [delete] } }],
            });
            return true;
        }
        catch (RpcException)
        {
            return false;
        }
    }

    private async Task<HeaderResponse?> IfLeaderAsync(EtcdCall call, LeaderKey leader, RequestOp then)
    {
        TxnResponse done = await transactions.TxnAsync(call, new TxnRequest
        {
            Compare = [new Compare { Key = leader.Key, Target = CompareTarget.Create, CreateRevision = leader.Rev }],
            Success = [then],
        });
        return done.Succeeded ? new HeaderResponse { Header = done.Header } : null;
    }

    private Task<RangeResponse> OldestAsync(EtcdCall call, ReadOnlyMemory<byte> name)
    {
        KeyRange range = Under(name);
        return keys.RangeAsync(call with { Http = null }, new RangeRequest
        {
            Key = range.Start,
            RangeEnd = range.End!.Value,
            SortTarget = SortTarget.Create,
            Limit = 1,
        });
    }

    /// <summary>Waits for a change after a revision.</summary>
    /// <returns>The first change, with version 0 for a delete; null if history no longer tells.</returns>
    private async Task<KvItem?> WaitAsync(EtcdCall call, WatchQuery query, long afterRevision)
    {
        (WatchStream? stream, Problem? problem) = await store.WatchAsync(call.Service, query, afterRevision);
        using WatchStream? changes = problem is null || problem.Type == ProblemType.Compacted ? stream : throw EtcdErrors.Of(problem);
        List<WatchMessage> messages = [];
        while (changes is { ResumeAt: 0 } && messages.Count == 0)
        {
            if (changes.IsStalled)
            {
                throw host.Replica!.Status.Leader.IsNone ? EtcdErrors.NoLeader() : EtcdErrors.Stalled();
            }

            await changes.ReadAsync(messages, TimeSpan.FromMinutes(1), call.Cancelled);
        }

        return messages is [var first, ..] ? first.Changes[0].Item : null;
    }
}
