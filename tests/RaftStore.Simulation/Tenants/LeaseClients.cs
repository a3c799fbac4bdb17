using RaftStore.Kv.Commands;
using RaftStore.Kv.Locks;
using RaftStore.Kv.Tables;
using RaftStore.Services.Auth;
using RaftStore.Services.Errors;
using RaftStore.Services.Locks;
using RaftStore.Simulation.Time;
using RaftStore.Simulation.Tracing;

namespace RaftStore.Simulation.Tenants;

/// <summary>
/// Well-behaved clients that hold leases and take turns at a lock. I14: a lease lives as long as its last response
/// said.
/// </summary>
internal sealed class LeaseClients(ClientContext context, ServiceClient client)
{
    public const string LockName = "own/lock";

    private const int LockTtlMs = 2_000;
    private const int MaxRenewals = 5;

    /// <summary>
    /// How much sooner than promised a lease may end, in milliseconds: the time that a response takes in a cluster that
    /// is not stalled.
    /// </summary>
    private const int ToleranceMs = 500;

    private readonly RandomStream _random = context.RandomFor("lease clients");
    private readonly byte[] _lockName = Encoding.UTF8.GetBytes(LockName);

    /// <summary>For each lease that nobody has released: the time until which it must live.</summary>
    private readonly SortedDictionary<long, long> _promises = [];
    private long _highestFence;
    private long _freedMs;
    private bool _isLockHeld;

    /// <summary>The lease of the lock's latest holder; 0 before the first.</summary>
    public long LockLease { get; private set; }

    public void Start()
    {
        context.Reference.Committed += _ => CheckPromises();
        context.Start(HoldLeasesAsync);
        context.Start(TakeTurnsAsync);
        context.Start(TakeTurnsAsync);
    }

    private async Task HoldLeasesAsync()
    {
        while (!context.IsEnding)
        {
            (long sentMs, long ttlMs) = (context.NowMs, _random.Between(2_000, 4_000));
            (KvResult granted, Problem? problem) = await client.WriteAsync(new GrantLeaseCommand(0, ttlMs));
            if (!context.Expect("a grant", problem, sentMs))
            {
                await context.DelayAsync(100);
                continue;
            }

            long id = granted.Lease!.Value.Id;
            Promise(granted.Lease.Value, sentMs);
            for (int left = _random.Below(MaxRenewals); left > 0; left--)
            {
                await context.DelayAsync(_random.Between(0, ttlMs - ClientContext.MaxLatencyMs));
                await RenewAsync(id);
            }

            context.Start(() => AbandonAsync(id, ttlMs));
            await context.DelayAsync(_random.Between(0, 500));
        }
    }

    private async Task AbandonAsync(long id, long ttlMs)
    {
        await context.DelayAsync(ttlMs + (2 * ClientContext.MaxLatencyMs));
        SimAssert.That(
            !context.IsCalm || !_promises.ContainsKey(id),
            $"lease {id} outlives its {ttlMs} ms by more than {2 * ClientContext.MaxLatencyMs} ms"
        );
    }

    private async Task TakeTurnsAsync()
    {
        while (!context.IsEnding)
        {
            long sentMs = context.NowMs;
            AcquireLockCommand request = new(_lockName, Owner: "", LockTtlMs, Waits: true);
            (LockClaim? claim, Problem? problem) = await client.CallAsync<LockClaim?>(
                async (host, call) =>
                {
                    LockOutcome outcome = await host.Locks.AcquireAsync(
                        call,
                        request,
                        waitMs: 8_000,
                        CancellationToken.None
                    );
                    return (outcome.Ticket?.Claim, outcome.Problem);
                }
            );
            if (context.Expect("taking a free lock", problem, Math.Max(sentMs, _freedMs)))
            {
                SimAssert.That(
                    !context.IsCalm || !_isLockHeld,
                    $"token {claim!.Token} is issued while the lock's holder renews it on time"
                );
                context.World.Coverage.Hit("lock taken after a wait in the service", _freedMs > sentMs ? 1 : 0);
                Promise(new LeaseGrant(claim!.Lease, LockTtlMs), sentMs);
                await HoldAsync(claim);
            }

            await context.DelayAsync(_random.Between(1, 300));
        }
    }

    private async Task HoldAsync(LockClaim claim)
    {
        (_isLockHeld, LockLease) = (true, claim.Lease);
        for (int left = _random.Below(MaxRenewals); left > 0; left--)
        {
            await context.DelayAsync(LockTtlMs / 3);
            await RenewAsync(claim.Lease);
            (long sentMs, long fencedBefore) = (context.NowMs, _highestFence);
            (_, Problem? problem) = await client.PutAsync(
                "own/fenced",
                [1],
                new WriteGuard(OnceKey: null, Acknowledged: 0, LockName, claim.Token)
            );
            if (context.Expect("a fenced put", problem, sentMs))
            {
                SimAssert.That(
                    claim.Token >= fencedBefore,
                    $"a write with fence {claim.Token} was applied after one with {fencedBefore}"
                );
                _highestFence = Math.Max(_highestFence, claim.Token);
            }
        }

        _promises.Remove(claim.Lease);
        long freedMs = context.NowMs;
        (_isLockHeld, _freedMs) = (false, freedMs);
        (_, Problem? unreleased) = await client.CallAsync<bool>(
            async (host, call) => (true, await host.Locks.ReleaseAsync(call, _lockName, claim.Token))
        );
        context.Expect("releasing a lock", unreleased, freedMs);
    }

    private async Task RenewAsync(long id)
    {
        long sentMs = context.NowMs;
        (KvResult renewed, Problem? problem) = await client.WriteAsync(
            (host, call) => host.Leases.RenewAsync(call, id),
            RequiredPermission.Authenticated
        );
        if (context.Expect("a renewal", problem, sentMs))
        {
            Promise(renewed.Lease!.Value, sentMs);
        }
    }

    // If processes pause and links break, a response may arrive at any later time. A lease then counts only from its
    // request, on the fastest clock.
    private void Promise(LeaseGrant lease, long sentMs)
    {
        long untilMs = context.Profile.HasMachineFaults
            ? sentMs + (lease.TtlMs / 2)
            : context.NowMs - ToleranceMs + lease.TtlMs;
        _promises[lease.Id] = Math.Max(untilMs, _promises.GetValueOrDefault(lease.Id));
        CheckPromises();
    }

    private void CheckPromises()
    {
        LeasesView leases = context.Reference.View.Table<LeasesView>();
        foreach ((long id, long untilMs) in _promises.Where(promise => leases.Find(promise.Key) is null).ToArray())
        {
            SimAssert.That(
                context.NowMs >= untilMs,
                $"lease {id} ends {untilMs - context.NowMs} ms sooner than its holder was told"
            );
            context.World.Coverage.Hit("lease lived as long as its response said");
            _promises.Remove(id);
        }
    }
}
