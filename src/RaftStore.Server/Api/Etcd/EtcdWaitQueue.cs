using System.IO.Hashing;
using Grpc.Core;
using RaftStore.Etcd;
using RaftStore.Kv;
using RaftStore.Node.Watches;
using RaftStore.Services.Watches;

namespace RaftStore.Server.Api.Etcd;

/// <summary>The queue behind etcd's locks and elections. Each waiter has a key under the queue's name, and the oldest key wins. etcd's client libraries create
/// keys in the same format, so they can share a queue with callers of this service.</summary>
internal sealed class EtcdWaitQueue(NodeService node, KvService store, WatchService watches, EtcdKvService keys, EtcdTxnService transactions)
{
    /// <summary>The TTL of the lease that the server grants if the caller passes no lease.</summary>
    private const long LeaseTtlMs = 60_000;

    /// <summary>How many times to retry leaving a queue. Together, the retries take as long as the default lease TTL. Once the lease TTL has passed, the
    /// waiter's key expires unless the client renews the lease.</summary>
    private const int MaxLeaveRetries = 120;

    private static readonly TimeSpan LeaveRetryDelay = TimeSpan.FromMilliseconds(500);

    /// <summary>The key range that holds the waiters of the named queue.</summary>
    public static KeyRange Under(ReadOnlyMemory<byte> name) => KeyRange.Prefix((byte[])[.. name.Span, (byte)'/']);

    /// <summary>Returns a call context whose idempotency key is derived from the waiter's key. Calls with the same lock name and lease share one entry in the
    /// queue. One call may try to delete that entry (<see cref="TryLeaveAsync"/>) while another tries to keep it (<see cref="PinAsync"/>).
    /// Both methods use the same idempotency key, so the store applies only the write that arrives first.</summary>
    private static ServiceCallContext Idempotent(EtcdCall call, KeyValue own) => call.Service with
    {
        Caller = Caller.Cluster,
        Guard = new WriteGuard(FormattableString.Invariant($"queue-{own.CreateRevision}-{XxHash64.HashToUInt64(own.Key.Span):x}"), 0, Lock: null, 0),
    };

    /// <summary>Joins a queue, and waits until the caller is first.</summary>
    /// <param name="value">The value to store in the caller's key; null to keep the value of an existing key.</param>
    /// <returns>The caller's key, and the response header of the transaction that added the caller to the queue.</returns>
    public async Task<(KeyValue Own, ResponseHeader Entered)> EnterAsync(EtcdCall call, ReadOnlyMemory<byte> name, long lease, ReadOnlyMemory<byte>? value)
    {
        if (lease == 0)
        {
            ChangeOutcome granted = await store.WriteAsync(call.Service, new GrantLeaseCommand(0, LeaseTtlMs));
            lease = granted.Problem is { } refused ? throw EtcdErrors.Of(refused) : granted.Result.Lease!.Value.Id;
        }

        string digits = lease < 0 ? FormattableString.Invariant($"-{-(Int128)lease:x}") : FormattableString.Invariant($"{lease:x}");
        byte[] key = [.. name.Span, .. Encoding.ASCII.GetBytes("/" + digits)];
        RequestOp read = new() { RequestRange = new RangeRequest { Key = key } };
        RequestOp put = new() { RequestPut = new PutRequest { Key = key, Value = value.GetValueOrDefault(), Lease = lease } };
        using var end = CancellationTokenSource.CreateLinkedTokenSource(call.Cancelled, node.Stopping);
        call = call with { Cancelled = end.Token, Http = null };
        while (true)
        {
            Compare isNew = new() { Key = key, Target = CompareTarget.Create };
            TxnResponse entered = await TxnAsync(call, new TxnRequest { Compare = [isNew], Success = [put, read], Failure = [read] });
            KeyValue own = entered.Responses![^1].ResponseRange!.Kvs![0];
            try
            {
                if (value is { } wanted && !wanted.Span.SequenceEqual(own.Value.Span))
                {
                    await IfLeaderAsync(call, new LeaderKey { Key = key, Rev = own.CreateRevision }, put);
                }

                bool isOldest = await WaitForTurnAsync(call, Under(name), own);
                if (isOldest && entered.Succeeded)
                {
                    return (own, entered.Header!);
                }

                // Calls with the same lease share one entry in the queue. Protect the shared key, so that a failed call cannot delete it while this call holds
                // the lock.
                bool hasAnotherLeft = await PinAsync(call, own);
                if (isOldest && await WaitForTurnAsync(call, Under(name), own))
                {
                    return (own, entered.Header!);
                }

                // If another call failed and deleted the key, this call joins the queue again.
                if (!hasAnotherLeft)
                {
                    throw EtcdErrors.Unknown("mutex: session is expired");
                }
            }
            catch (Exception e) when (e is OperationCanceledException or RpcException or AccessDeniedException)
            {
                // Delete the key of a cancelled or failed call, so that it does not block later waiters. The key is deleted even if the caller has lost its
                // write permission.
                Func<Task<bool>> leave = () => TryLeaveAsync(Idempotent(call, own), Under(name), own, isCreator: entered.Succeeded);
                if (!await leave())
                {
                    _ = RetryLeaveAsync(leave);
                }

                throw node.Stopping.IsCancellationRequested ? EtcdErrors.Stopped() : e;
            }
        }
    }

    /// <summary>Waits until a key is the oldest in its queue. Each waiter watches only its own key and the key just ahead in the queue, so an unlock wakes only
    /// one waiter.</summary>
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
            Task[] deletes = [.. new[] { before, own }.Select(key => new WatchQuery(KeyRange.Only(key.Key)) { HasPuts = false })
                .Select(query => ChangesAsync(call with { Cancelled = either.Token }, query, last.Header!.Revision).AnyAsync().AsTask())];
            Task first = await Task.WhenAny(deletes);
            await either.CancelOnContextAsync();
            await Task.WhenAll(deletes).SuppressThrowing();
            await first;
        }
    }

    /// <summary>Keeps trying, in the background, to remove a failed call's key from the queue.</summary>
    private async Task RetryLeaveAsync(Func<Task<bool>> leave)
    {
        for (int i = 0; i < MaxLeaveRetries && !node.Stopping.IsCancellationRequested; i++)
        {
            await Task.Delay(LeaveRetryDelay, node.Host.Time, node.Stopping).SuppressThrowing();
            if (await leave())
            {
                return;
            }
        }
    }

    /// <summary>Protects a key that several calls share, so that a call that fails later cannot delete the key.</summary>
    /// <returns>True if a failed call has already tried to delete the key.</returns>
    private async Task<bool> PinAsync(EtcdCall call, KeyValue own) =>
        (await store.WriteAsync(Idempotent(call, own), new KvTransaction([], new KvOperations(), new KvOperations()))).Problem is { } refused
        && (refused.Type == ProblemType.KeyReused ? true : throw EtcdErrors.Of(refused));

    /// <summary>Deletes a failed call's key, unless another call has protected the key with <see cref="PinAsync"/>.</summary>
    /// <param name="isCreator">False if an earlier call created the key. A key created by an earlier call is kept if it is first in the queue, because the
    /// earlier call may hold the lock.</param>
    /// <returns>False if the cluster did not respond.</returns>
    private async Task<bool> TryLeaveAsync(ServiceCallContext once, KeyRange queue, KeyValue own, bool isCreator)
    {
        (KvOperations delete, KvOperations unlessOldest) = (new(), new());
        delete.Delete(new DeleteCommand(own.Key.Span));
        KvCompare isOldest = new(queue.Start, queue, KvCompareTarget.CreateRevision, KvCompareOperator.Greater, own.CreateRevision - 1, default);
        unlessOldest.Transact(new KvTransaction([isOldest], new KvOperations(), delete));
        KvCompare isSame = KvCompare.Of(own.Key, KvCompareTarget.CreateRevision, KvCompareOperator.Equal, own.CreateRevision);
        ChangeOutcome left = await store.WriteAsync(once, new KvTransaction([isSame], isCreator ? delete : unlessOldest, new KvOperations()));
        if (left.Result.Status == KvStatus.TooManyKeys)
        {
            // The store has reached its limit on idempotency keys, so retry the delete without an idempotency key. Skip the delete if the key is first in the
            // queue, because the key's owner then holds the lock.
            await store.WriteAsync(once with { Guard = null }, new KvTransaction([isSame], unlessOldest, new KvOperations()));
        }

        return left.Problem is null || left.Problem.Type == ProblemType.KeyReused;
    }

    /// <summary>Applies an operation only if the key of the election's leader still exists.</summary>
    /// <returns>Null if the leader's key is gone.</returns>
    public async Task<HeaderResponse?> IfLeaderAsync(EtcdCall call, LeaderKey leader, RequestOp then)
    {
        TxnResponse done = await TxnAsync(call, new TxnRequest
        {
            Compare = [new Compare { Key = leader.Key, Target = CompareTarget.Create, CreateRevision = leader.Rev }],
            Success = [then],
        });
        return done.Succeeded ? new HeaderResponse { Header = done.Header } : null;
    }

    /// <summary>Runs a transaction. As in etcd 3.5.30, the lock and election services return the store's errors without their status codes.</summary>
    private async Task<TxnResponse> TxnAsync(EtcdCall call, TxnRequest request)
    {
        try
        {
            return await transactions.TxnAsync(call, request);
        }
        catch (RpcException refused) when (refused.StatusCode is StatusCode.NotFound or StatusCode.InvalidArgument)
        {
            throw EtcdErrors.Unknown(refused.Status.Detail);
        }
    }

    /// <summary>Streams the changes after a revision. A deleted key has version 0. The stream ends if the next changes have been compacted.</summary>
    public async IAsyncEnumerable<KeyValue> ChangesAsync(EtcdCall call, WatchQuery query, long afterRevision)
    {
        (WatchStream? stream, Problem? problem) = await watches.WatchAsync(call.Service, query, afterRevision);
        using WatchStream? changes = problem is null || problem.Type == ProblemType.Compacted ? stream : throw EtcdErrors.Of(problem);
        changes?.Owner.MemoryOwner = call.MemoryOwner;
        for (List<WatchMessage> messages = []; changes is { ResumeAt: 0 }; messages.Clear())
        {
            if (changes.IsStalled)
            {
                throw node.Status.Leader.IsNone ? EtcdErrors.NoLeader() : EtcdErrors.Stalled();
            }

            await changes.ReadAsync(messages, TimeSpan.FromMinutes(1), call.Cancelled);
            foreach (WatchedChange change in messages.SelectMany(message => message.Changes))
            {
                yield return change.Item.ToMessage();
            }
        }
    }
}
