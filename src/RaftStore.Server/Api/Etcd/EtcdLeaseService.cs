using System.Runtime.ExceptionServices;
using Grpc.Core;
using RaftStore.Cluster.Overload;
using RaftStore.Etcd;
using RaftStore.Server.Overload;
using RaftStore.Services.Leases;

namespace RaftStore.Server.Api.Etcd;

/// <summary>etcd's service <c>Lease</c>. Times are in seconds.</summary>
internal sealed class EtcdLeaseService(LocalNode node, KvService store, LeaseService leases, ServerSettings settings)
{
    private const long MaxTtl = KvLease.MaxTtlMs / 1000;

    /// <summary>The maximum number of renewals in flight on one stream.</summary>
    private const int MaxRenewals = 1000;

    /// <summary>The memory of a renewal in flight. 300,000 of them took a node to 483 MiB.</summary>
    private const int RenewalBytes = 1536;

    /// <summary>
    /// A renewal's response may wait this many milliseconds behind earlier responses, and still report the whole TTL.
    /// The leader allows for that delay.
    /// </summary>
    private const int MaxLateMs = Node.LeaseReport.ResponseTimeMs / 2;

    /// <summary>The memory overhead of a key or a lease in a response.</summary>
    private const int ItemBytes = 32;

    /// <summary>
    /// The minimum TTL is 1.5 election timeouts, so that a lease does not expire during an election. It is rounded up
    /// to whole seconds.
    /// </summary>
    private long MinTtl => ((settings.MinElectionTimeoutMs * 3 / 2) + 999) / 1000;

    /// <summary>Grants a lease.</summary>
    public async Task<LeaseGrantResponse> GrantAsync(EtcdCall call, LeaseGrantRequest request)
    {
        if (request.Ttl > MaxTtl)
        {
            throw EtcdErrors.LeaseTtlTooLarge();
        }

        call.Service.Audit?.Lease = request.Id;
        long ttl = Math.Max(request.Ttl, MinTtl);
        ChangeOutcome outcome = await store.WriteAsync(call.Service, new GrantLeaseCommand(request.Id, ttl * 1000));
        EtcdErrors.ThrowIfAny(outcome.Problem);
        return new LeaseGrantResponse
        {
            Header = node.HeaderAt(outcome.Result.Revision),
            Id = outcome.Result.Lease!.Value.Id,
            Ttl = ttl,
        };
    }

    /// <summary>Revokes a lease and deletes its keys.</summary>
    public async Task<LeaseRevokeResponse> RevokeAsync(EtcdCall call, LeaseRevokeRequest request)
    {
        ChangeOutcome outcome = await leases.RevokeAsync(call.Service, request.Id);
        EtcdErrors.ThrowIfAny(outcome.Problem);
        return new LeaseRevokeResponse { Header = node.HeaderAt(outcome.Result.Revision) };
    }

    /// <summary>Renews leases until the client ends the stream. Responses are in the order of the requests.</summary>
    /// <remarks>
    /// Renewals run concurrently. Each one waits for the one before it to respond, so their tasks form a chain, and
    /// awaiting the last one awaits them all. The first failure cancels the rest, and is thrown at the end.
    /// </remarks>
    public async Task KeepAliveAsync(
        EtcdCall call,
        IAsyncStreamReader<LeaseKeepAliveRequest> requests,
        IServerStreamWriter<LeaseKeepAliveResponse> responses
    )
    {
        using CancellationTokenSource failed = CancellationTokenSource.CreateLinkedTokenSource(call.Cancelled);
        ConnectionMemory? memory = call.Service.Memory;
        Task responding = Task.CompletedTask;
        ExceptionDispatchInfo? failure = null;
        try
        {
            for (long count = 1; failure is null && await requests.MoveNext(failed.Token); count++)
            {
                // The stream's own charge covers one renewal. So without memory, the stream only becomes slower.
                bool isCharged = memory?.TryAddWork(RenewalBytes) != false;
                responding = RespondAsync(responding, requests.Current.Id, isCharged ? RenewalBytes : 0);
                if (!isCharged || count % MaxRenewals == 0)
                {
                    await responding;
                }
            }
        }
        catch (OperationCanceledException) when (!call.Cancelled.IsCancellationRequested)
        {
            // A failed lease renewal caused this cancellation, and the renewal's error is thrown below.
        }
        finally
        {
            await responding;
        }

        failure?.Throw();

        async Task RespondAsync(Task previous, long id, int chargedBytes)
        {
            try
            {
                LeaseKeepAliveResponse response = await RenewInTurnAsync(
                    call with
                    {
                        Cancelled = failed.Token,
                    },
                    id,
                    previous
                );
                if (!failed.IsCancellationRequested)
                {
                    await responses.WriteWholeAsync(response, call.Cancelled);
                }
            }
            catch (Exception exception)
            {
                // If each renewal rethrew the error of the one before, the copies of its growing stack trace would take
                // quadratic memory.
                await previous;
                failure ??= ExceptionDispatchInfo.Capture(exception);
                await failed.CancelOnContextAsync();
            }
            finally
            {
                memory?.AddWork(-chargedBytes);
            }
        }
    }

    /// <summary>Reports a lease's remaining time.</summary>
    public async Task<LeaseTimeToLiveResponse> TimeToLiveAsync(EtcdCall call, LeaseTimeToLiveRequest request)
    {
        call.Service.Audit?.Lease = request.Id;
        KvView view = await call.ReadViewAsync(store);
        if (view.Table<LeasesView>().Find(request.Id) is not { } lease)
        {
            return new LeaseTimeToLiveResponse
            {
                Header = node.HeaderAt(view.Revision),
                Id = request.Id,
                Ttl = -1,
            };
        }

        if (request.Keys)
        {
            view.Demand(lease);
            call.Service.Audit?.NoteKeysOf(lease, KeyAccess.Read);
        }

        long remainingMs = await leases.RemainingMsAsync(call.Service, view, lease);
        using IDisposable? copying = await ReserveAsync(
            call,
            request.Keys ? lease.KeyBytes + ((long)lease.Keys.Count * ItemBytes) : 0
        );
        return new LeaseTimeToLiveResponse
        {
            Header = node.HeaderAt(view.Revision),
            Id = lease.Id,
            Ttl = remainingMs / 1000,
            GrantedTtl = lease.TtlMs / 1000,
            Keys = request.Keys ? [.. lease.Keys] : null,
        };
    }

    /// <summary>Lists all leases. As in etcd, this needs no leader.</summary>
    public async Task<LeaseLeasesResponse> LeasesAsync(EtcdCall call, LeaseLeasesRequest request)
    {
        KvView view = await call.ReadViewAsync(store, new ReadConstraints(IsStale: node.Status.IsLeaderless));
        LeasesView table = view.Table<LeasesView>();
        using IDisposable? copying = await ReserveAsync(call, (long)table.LeaseCount * ItemBytes);

        // The list is all or nothing: the caller must be allowed to read every lease.
        AccountPermissions permissions = view.Permissions;
        if (!permissions.IsUnrestricted && !table.All.All(lease => lease.MayBeReadBy(permissions)))
        {
            throw EtcdErrors.Of(Authorizer.Refuse(isAuthenticated: true));
        }

        return new LeaseLeasesResponse
        {
            Header = node.HeaderAt(view.Revision),
            Leases = [.. table.All.Select(lease => new LeaseStatus { Id = lease.Id })],
        };
    }

    /// <summary>Renews a lease, and waits for the stream's previous response.</summary>
    private async ValueTask<LeaseKeepAliveResponse> RenewInTurnAsync(EtcdCall call, long id, Task previous)
    {
        // Create the response header before renewing the lease, so that the lease is guaranteed to have existed at the
        // header's revision.
        ResponseHeader header = node.Header();
        ChangeOutcome outcome = await RenewAsync(call, id);
        long? renewedMs = previous.IsCompleted ? null : node.Clock.NowMs;
        await previous;

        // The leader renews some leases in memory and others through the log, so this renewal may have finished long
        // before the previous one. The client counts the TTL from the response, so it gets only the time that is left.
        // If too little is left, the lease is renewed again.
        long nowMs = node.Clock.NowMs;
        long waitedMs = nowMs - (renewedMs ?? nowMs);
        long lateMs = waitedMs > MaxLateMs ? waitedMs : 0;
        bool isNearlyExpired = outcome.Result.Lease is { } renewed && renewed.TtlMs - lateMs < KvLease.MinTtlMs;
        if (isNearlyExpired && !call.Cancelled.IsCancellationRequested)
        {
            outcome = await RenewAsync(call, id);
            lateMs = 0;
        }

        // Report a TTL of 0 if the lease does not exist or the caller may not renew it. Returning an error would end
        // the stream, and the client's other leases would no longer be renewed.
        if (
            outcome.Problem is { } refused
            && refused.Type != ProblemType.LeaseNotFound
            && refused.Type != ProblemType.Forbidden
        )
        {
            throw EtcdErrors.Of(refused);
        }

        long remainingMs = outcome.Result.Lease is { } lease ? lease.TtlMs - lateMs : 0;
        return new LeaseKeepAliveResponse
        {
            Header = header,
            Id = id,
            Ttl = remainingMs / 1000,
        };
    }

    /// <summary>Before a long list is copied: waits for its memory, and for a turn among the long reads.</summary>
    /// <returns>
    /// The permit, which is needed only until the finished response gets its own; null for a short list.
    /// </returns>
    private static async ValueTask<IDisposable?> ReserveAsync(EtcdCall call, long bytes)
    {
        if (bytes <= MessageMemoryLimiter.FreeBytes || call.Http is not { } http)
        {
            return null;
        }

        if (await http.HoldResponseAsync(bytes) is { } refused)
        {
            throw EtcdErrors.OfMemory(refused);
        }

        await http.NextTimeSlice();
        return http.Features.Get<MemoryPermit>();
    }

    private async ValueTask<ChangeOutcome> RenewAsync(EtcdCall call, long id)
    {
        // The renewals of a stream overlap, so they cannot share the fields of its audit entry.
        ChangeOutcome outcome = await leases.RenewAsync(call.Service with { Audit = null }, id);
        call.Service.Audit?.WriteRenewal(id, outcome.Problem);
        return outcome;
    }
}
