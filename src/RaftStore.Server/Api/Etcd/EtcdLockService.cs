using Grpc.Core;
using RaftStore.Etcd;
using RaftStore.Services.Locks;

namespace RaftStore.Server.Api.Etcd;

/// <summary>etcd's service <c>Lock</c>.</summary>
internal sealed class EtcdLockService(LocalNode node, KvService store, LockService locks, EtcdKvService keys)
{
    /// <summary>
    /// The TTL of the lease that the server grants if the caller passes none. As in etcd, nobody renews it.
    /// </summary>
    private const long LeaseTtlMs = 60_000;

    /// <summary>
    /// As in etcd 3.5.30, the lock and election services return the store's errors without their status codes.
    /// </summary>
    public static RpcException WithoutCode(RpcException refused) =>
        refused.StatusCode is StatusCode.NotFound or StatusCode.InvalidArgument
            ? EtcdErrors.Unknown(refused.Status.Detail)
            : refused;

    /// <summary>Waits for a lock.</summary>
    public async Task<LockResponse> LockAsync(EtcdCall call, LockRequest request)
    {
        LockTicket ticket = await AcquireAsync(call, request.Name, request.Lease, value: null);
        return new LockResponse { Header = node.Header(), Key = ticket.Claim.Key };
    }

    /// <summary>Releases a lock.</summary>
    public async Task<HeaderResponse> UnlockAsync(EtcdCall call, UnlockRequest request)
    {
        DeleteRangeResponse deleted = await keys.DeleteRangeAsync(call, new DeleteRangeRequest { Key = request.Key });
        return new HeaderResponse { Header = deleted.Header };
    }

    /// <summary>Waits until the caller holds a lock, or leads an election.</summary>
    /// <param name="lease">The caller's lease; 0 for a new one.</param>
    /// <param name="value">The value of the caller's key; null to keep the value of an existing key.</param>
    /// <exception cref="RpcException">The request was refused, or the lease has ended.</exception>
    public async Task<LockTicket> AcquireAsync(EtcdCall call, ReadOnlyMemory<byte> name, long lease, byte[]? value)
    {
        if (lease == 0)
        {
            ChangeOutcome granted = await store.WriteAsync(call.Service, new GrantLeaseCommand(Id: 0, LeaseTtlMs));
            EtcdErrors.ThrowIfAny(granted.Problem);
            lease = granted.Result.Lease!.Value.Id;
        }

        AcquireLockCommand request = new(name.ToArray(), Owner: "", TtlMs: 0, Waits: true)
        {
            Lease = lease,
            Value = value,
        };
        LockOutcome outcome = await locks.AcquireAsync(call.Service, request, waitMs: KvLease.MaxTtlMs, call.Cancelled);
        if (outcome.Problem is not { } problem)
        {
            return outcome.Ticket!;
        }

        if (node.Stopping.IsCancellationRequested)
        {
            throw EtcdErrors.Stopped();
        }

        call.Cancelled.ThrowIfCancellationRequested();
        throw problem.Type == ProblemType.LockNotHeld
            ? EtcdErrors.Unknown("mutex: session is expired")
            : WithoutCode(EtcdErrors.Of(problem));
    }
}
