using RaftStore.Kv.Commands;
using RaftStore.Kv.Tables;
using RaftStore.Services.Auth;
using RaftStore.Services.Errors;
using RaftStore.Services.Keys;
using RaftStore.Simulation.Machines;
using RaftStore.Simulation.Tenants;
using RaftStore.Simulation.Time;
using RaftStore.Simulation.Tracing;

namespace RaftStore.Simulation.Leases;

/// <summary>The phases of a run with leases, in order.</summary>
internal enum LeasePhase
{
    /// <summary>No faults. Each holder keeps its lease, and renews it within half its TTL.</summary>
    Steady,

    /// <summary>No faults. Holders also renew late, and revoke or abandon their leases.</summary>
    Calm,

    /// <summary>The same holders, with faults.</summary>
    Faulty,

    /// <summary>Nobody sends any more requests.</summary>
    Abandoned,
}

/// <summary>Clients that hold one lease after another, and send each request to a random machine.</summary>
internal sealed class LeaseHolders(ClientContext context, LeaseInvariants rules)
{
    /// <summary>
    /// How much too long the remaining time of a lease may be, in milliseconds, if the leader renews it in memory.
    /// </summary>
    private const long MaxLeaderErrorMs = 300;

    /// <summary>The same for other leases. A node's cluster time may be a second old.</summary>
    private const long MaxLogErrorMs = MaxLeaderErrorMs + 1_100;

    private const long RetryMs = 100;
    private const int Count = 8;
    private const string User = "holder";

    private readonly RandomStream _random = context.RandomFor("lease holders");
    private readonly Administrator _administrator = new(context);
    private readonly ServiceClient[] _clients =
    [
        .. Enumerable.Range(1, Count).Select(address => new ServiceClient(context, User, address)),
    ];

    public LeasePhase Phase { get; set; }

    public int PendingRequests { get; private set; }

    /// <summary>Turns authentication on, and logs the holders in.</summary>
    public async Task SetUpAccountsAsync()
    {
        await _administrator.AddUserAsync(User);
        await _administrator.EnableAuthenticationAsync(_clients);
    }

    public void Start()
    {
        foreach (ServiceClient client in _clients)
        {
            context.Start(() => RunAsync(client));
        }
    }

    /// <summary>Keeps taking the permission from one more holder.</summary>
    public async Task RevokePermissionsAsync()
    {
        PendingRequests++;
        for (; Phase != LeasePhase.Abandoned; await context.DelayAsync(RetryMs))
        {
            await _administrator.RevokeWhileRenewingAsync();
        }

        PendingRequests--;
    }

    private async Task RunAsync(ServiceClient client)
    {
        for (; Phase != LeasePhase.Abandoned; await context.DelayAsync(RetryMs))
        {
            // The grace period of a new leader covers only the first ten seconds of a TTL.
            long ttlMs = _random.OneIn(6) ? _random.Between(11_000, 15_000) : _random.Between(1_000, 3_000);
            long sentMs = context.NowMs;
            if ((await CountAsync(client.WriteAsync(new GrantLeaseCommand(0, ttlMs)))).Value.Lease is { } lease)
            {
                rules.Promise(lease.Id, sentMs + ttlMs);
                await HoldAsync(client, lease);
            }
        }
    }

    private async Task HoldAsync(ServiceClient client, LeaseGrant lease)
    {
        bool isPunctual = _random.OneIn(2);
        long untilMs = context.NowMs + _random.Between(0, 20_000);
        while (Phase != LeasePhase.Abandoned && await RenewAsync(client, lease))
        {
            long renewedMs = context.NowMs;
            if (Phase != LeasePhase.Steady && renewedMs >= untilMs)
            {
                await (_random.OneIn(3) ? RevokeAsync(client, lease) : Task.CompletedTask);
                return;
            }

            await context.DelayAsync(
                _random.Between(0, isPunctual || Phase == LeasePhase.Steady ? lease.TtlMs / 2 : lease.TtlMs)
            );
            await (
                Phase != LeasePhase.Abandoned && _random.OneIn(3)
                    ? QueryAsync(client, lease, renewedMs + lease.TtlMs)
                    : Task.CompletedTask
            );
        }
    }

    /// <returns>False if the lease has ended.</returns>
    private async Task<bool> RenewAsync(ServiceClient client, LeaseGrant lease)
    {
        SentRenewal sent = rules.Renewing(lease);
        (SimulatedMachine? machine, Problem? problem) = await CountAsync(
            client.CallAsync<SimulatedMachine>(
                async (host, call) =>
                {
                    using ChangeOutcome outcome = await host.Leases.RenewAsync(call, lease.Id);
                    if (outcome.Problem is null)
                    {
                        rules.Renewed(sent, host.Machine, isDelayed: host.Machine.ResumedMs >= sent.SentMs);
                    }

                    return (host.Machine, outcome.Problem);
                },
                RequiredPermission.Authenticated
            )
        );
        bool hasEnded = problem?.Type == ProblemType.LeaseNotFound;
        SimAssert.That(
            problem is null || hasEnded || Phase > LeasePhase.Calm,
            $"{machine?.Id} fails to renew a lease without any fault: {problem?.Detail}"
        );
        return !hasEnded;
    }

    private async Task RevokeAsync(ServiceClient client, LeaseGrant lease)
    {
        rules.Release(lease.Id);
        if (
            (await CountAsync(client.WriteAsync(new RevokeLeaseCommand(lease.Id)))).Problem is null
            && Phase != LeasePhase.Abandoned
        )
        {
            context.World.Coverage.Hit("renewal refused after a revocation", await RenewAsync(client, lease) ? 0 : 1);
        }
    }

    private async Task QueryAsync(ServiceClient client, LeaseGrant lease, long endMs)
    {
        ((long Ms, bool IsFromLeader)? remaining, _) = await CountAsync(
            client.CallAsync<(long, bool)?>(
                async (host, call) =>
                {
                    using ReadOutcome read = await host.Store.ReadAsync(call, default);
                    return read.View is { } view && view.Table<LeasesView>().Find(lease.Id) is { } found
                        ? ((await host.Leases.RemainingMsAsync(call, view, found), found.IsRenewedInMemory), null)
                        : (null, read.Problem);
                }
            )
        );
        if (Phase <= LeasePhase.Calm && remaining is (long reportedMs, bool isFromLeader))
        {
            long errorMs = reportedMs - Math.Max(0, endMs - context.NowMs);
            SimAssert.That(
                errorMs >= -LeaseInvariants.ToleranceMs && errorMs <= (isFromLeader ? MaxLeaderErrorMs : MaxLogErrorMs),
                $"lease {lease.Id} has {endMs - context.NowMs} ms left, but a node reports {reportedMs}"
            );
            context.World.Coverage.Hit("remaining time of a lease came from the leader", isFromLeader ? 1 : 0);
        }
    }

    private async Task<(T Value, Problem? Problem)> CountAsync<T>(Task<(T, Problem?)> request)
    {
        PendingRequests++;
        (T, Problem?) response = await request;
        PendingRequests--;
        return response;
    }
}
