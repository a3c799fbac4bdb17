using RaftStore.Simulation.Clients;
using RaftStore.Simulation.Machines;
using RaftStore.Simulation.Network;
using RaftStore.Simulation.Tracing;

namespace RaftStore.Simulation.Tenants;

/// <summary>
/// The clients of a run with services: an administrator, well-behaved clients of several kinds, and hostile tenants.
/// </summary>
internal sealed class ServiceWorkload
{
    private const string Modest = "modest";
    private const int KeyClients = 3;
    private const int QuotaBytes = 8 << 20;
    private const int CheckEveryMs = 50;
    private const long MaxSetUpMs = 300_000;

    private readonly ClientContext _context;
    private readonly ClientHistory _history;
    private readonly Administrator _administrator;
    private readonly ServiceClient _modest;
    private readonly LeaseClients _leases;
    private readonly HostileTenant[] _tenants;

    /// <param name="workload">
    /// Has no clients of its own in this run. It records the requests, and checks their history.
    /// </param>
    public ServiceWorkload(SimulatedWorld world, Workload workload)
    {
        _context = new ClientContext(world);
        _history = workload.Operations;
        _administrator = new Administrator(_context);
        _modest = new ServiceClient(_context, Modest, address: 3);
        _leases = new LeaseClients(_context, _modest);
        _tenants =
        [
            .. Enumerable
                .Range(1, _context.Profile.HostileTenants)
                .Select(number => new HostileTenant(_context, _leases, number)),
        ];
    }

    /// <summary>
    /// True once every client has finished. The well-behaved ones must have succeeded after the faults ended.
    /// </summary>
    public bool IsFinished => _context.IsIdle;

    private SimulatedWorld World => _context.World;

    private IEnumerable<SimulatedServices> Hosts =>
        World.Machines.Select(machine => machine.Services).OfType<SimulatedServices>();

    /// <summary>Sets up the accounts on a network without faults, and starts the clients.</summary>
    public void Start()
    {
        LockMeter.Restart();
        World.Network.Faults = NetworkFaults.None;
        _context.Start(SetUpAsync);
        World.RunUntil(() => _context.IsIdle || _context.NowMs > MaxSetUpMs);
        SimAssert.That(_context.IsIdle, "the administrator cannot set up the accounts");
        World.Network.Faults = World.Profile.Network;
        World.Trace.Print("the accounts are set up, and the clients start");

        for (int number = 0; number < KeyClients; number++)
        {
            _context.Start(new KeyClient(_context, _modest, _history, number).RunAsync);
        }

        _context.Start(new WatchClient(_context, _modest, ["key", "key3", "own/"], isPrompt: true).RunAsync);
        _context.Start(
            new WatchClient(
                _context,
                _administrator.Root,
                ["key", "quiet/", _tenants[0].Prefix],
                isPrompt: false
            ).RunAsync
        );
        _context.Start(new HistoryClient(_context, _modest).RunAsync);
        _context.Start(_administrator.CompactAsync);
        _context.Start(MonitorAsync);
        _leases.Start();
        Array.ForEach(_tenants, tenant => tenant.Start());
        if (_context.Profile.HasAccounts)
        {
            _context.Start(_administrator.RevokeWhileWatchingAsync);
            new LoginClients(_context).Start();
        }
    }

    /// <summary>Checks the processes. Call this method a while after the clients have finished.</summary>
    public void CheckIdle()
    {
        HostInvariants.CheckLocks();
        foreach (SimulatedServices host in Hosts)
        {
            HostInvariants.CheckIdle(host);
            World.Coverage.Hit(
                "request waited in a queue of the services",
                host.Fairness.Totals.Sum(total => total.Load.Totals.Queued)
            );
        }
    }

    private async Task SetUpAsync()
    {
        await _administrator.SetAsync("quotaBytes", QuotaBytes);
        await _administrator.SetAsync("requestCostMax", ServiceProfile.MaxRequestCost);
        foreach (HostileTenant tenant in _tenants)
        {
            await _administrator.SetQuotaAsync(tenant.Prefix, HostileTenant.MaxBytes, HostileTenant.MaxKeys);
        }

        if (_context.Profile.HasAccounts)
        {
            await _administrator.AddUserAsync(Modest, "key", "own/");
            await _administrator.AddUserAsync(LoginClients.User, "key");
            foreach (HostileTenant tenant in _tenants)
            {
                await _administrator.AddUserAsync(tenant.Client.User, tenant.Prefixes);
            }

            await _administrator.EnableAuthenticationAsync([_modest, .. _tenants.Select(tenant => tenant.Client)]);
        }

        // Give every follower time to catch up.
        await _context.DelayAsync(ClientContext.MaxLatencyMs);
    }

    /// <summary>Checks the processes regularly.</summary>
    private async Task MonitorAsync()
    {
        long term = Hosts.Max(host => host.Node.StartedReplica.Status.Term);
        for (; !_context.IsEnding; await _context.DelayAsync(CheckEveryMs))
        {
            HostInvariants.CheckLocks();
            foreach (SimulatedServices host in Hosts)
            {
                HostInvariants.Check(host);
                SimAssert.That(
                    !_context.IsCalm || host.Node.StartedReplica.Status.Term == term,
                    $"the clients alone have caused an election on {host.Node.Id}"
                );
            }
        }
    }
}
