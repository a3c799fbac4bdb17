using Microsoft.AspNetCore.Identity;
using Microsoft.Extensions.Logging.Abstractions;
using RaftStore.Cluster.Hosting;
using RaftStore.Cluster.Overload;
using RaftStore.Cluster.Settings;
using RaftStore.Services.Accounts;
using RaftStore.Services.Auth;
using RaftStore.Services.Etcd;
using RaftStore.Services.Health;
using RaftStore.Services.History;
using RaftStore.Services.Inspection;
using RaftStore.Services.Issuers;
using RaftStore.Services.Keys;
using RaftStore.Services.Leases;
using RaftStore.Services.Limits;
using RaftStore.Services.Locks;
using RaftStore.Services.Overload;
using RaftStore.Services.Watches;
using RaftStore.Simulation.Tracing;

namespace RaftStore.Simulation.Machines;

/// <summary>
/// The product's services in one simulated process. Only the hash function for passwords and the way to issuers are
/// replaced.
/// </summary>
internal sealed class SimulatedServices : IIssuerTransport, IDisposable
{
    private readonly SimulatedWorld _world;
    private readonly SimulatedProcess _process;

    public SimulatedServices(SimulatedWorld world, SimulatedProcess process)
    {
        _world = world;
        _process = process;
        Passwords = new PasswordHashing(NullLogger<PasswordHashing>.Instance, MachineClock, new CheapHasher(Machine));

        // Leave the clients only what a full store would, or even less, so that a few megabytes of traffic exhaust
        // their memory.
        MemoryBudget budget = Node.Budget;
        budget.ReportStore(budget.Shares.MaxStore, Kv.HardLimits.MaxValueBytes);
        long residentBytes = budget.Resident.CapacityBytes / 8;
        budget.Resident.Resize(residentBytes, limitBytes: residentBytes, maxPermitBytes: residentBytes);
        long transferBytes = process.Random.Between(2, 6) << 20;
        budget.Transfers.Resize(transferBytes, limitBytes: transferBytes / 2 * 3, maxPermitBytes: transferBytes);
        Limits = new RequestRateLimiter(Settings);
        Permissions = new Authorizer(Node);
        IssuerKeys = new IssuerKeys(Node, Permissions, this, NullLogger<IssuerKeys>.Instance);
        Jwts = new JwtVerifier(Node, Permissions, IssuerKeys, NullLogger<JwtVerifier>.Instance);
        Authenticator = new Authenticator(Node, Permissions, Passwords, Jwts, Settings);
        Fairness = new FairQueuing(Node, Settings, NullLoggerFactory.Instance);
        NodeQuota quota = new(Node, Settings, NullLogger<NodeQuota>.Instance);
        Traffic = new TrafficSampler(MachineClock);
        Store = new KvService(Node, Permissions, quota, Traffic, Fairness, Settings);
        Watches = new WatchService(Node, Store, Permissions, Fairness, Settings);
        History = new HistoryService(Store, Fairness, Node);
        Leases = new LeaseService(Node, Store, Permissions, Traffic);
        Locks = new LockService(Node, Store, Leases, Permissions, Settings);
        Accounts = new AuthService(Node, Store, Permissions, Passwords, Authenticator, Settings);
        Health = new HealthService(Node, Settings, Authenticator, Permissions, IssuerKeys, Watches);
        Node.Supervisor.Failpoint = new JobFailures(world, Machine).Draw;
    }

    public LocalNode Node => _process.Node;

    public SimulatedMachine Machine => _process.Machine;

    public MachineClock MachineClock => _process.MachineClock;

    public ServerSettings Settings => _process.Settings;

    public HealthService Health { get; }

    public RequestRateLimiter Limits { get; }

    public Authorizer Permissions { get; }

    public PasswordHashing Passwords { get; }

    public TrafficSampler Traffic { get; }

    public IssuerKeys IssuerKeys { get; }

    public JwtVerifier Jwts { get; }

    public Authenticator Authenticator { get; }

    public FairQueuing Fairness { get; }

    public KvService Store { get; }

    public WatchService Watches { get; }

    public HistoryService History { get; }

    public LeaseService Leases { get; }

    public LockService Locks { get; }

    public AuthService Accounts { get; }

    /// <summary>
    /// True if this learner or read replica has not yet applied the entry that added it. Its state may lack the
    /// cluster's users.
    /// </summary>
    public bool IsNewMember =>
        Node.Running is { Identity: var identity, Replica.Status.AppliedConfiguration: var applied }
        && !applied.IsVoter(identity.Node)
        && (ReferenceEquals(applied, identity.InitialMembers) || applied.NextId <= identity.Node);

    /// <summary>The open streams of watches.</summary>
    public List<WatchSession> Sessions { get; } = [];

    /// <inheritdoc cref="SimulatedProcess.Ended"/>
    public CancellationToken Ended => _process.Ended;

    /// <summary>Called when the process has loaded its data.</summary>
    public void OnStarted()
    {
        if (_world.Issuers is not null)
        {
            Start(() => Node.Supervisor.RunAsync(Job.IssuerRefresh, () => IssuerKeys.RunAsync(Node.Stopping)));
        }
    }

    /// <inheritdoc/>
    public async Task<byte[]> SendAsync(IssuerRequest request)
    {
        // The response may be out of date when it arrives.
        byte[] response = _world.Issuers!(request);
        await Node.DelayAsync(1 + _process.Random.Below(200));
        return response;
    }

    /// <inheritdoc cref="SimulatedProcess.Start"/>
    public void Start(Func<Task> work) => _process.Start(work);

    public void Dispose()
    {
        Passwords.Dispose();
        Jwts.Dispose();
        Limits.Dispose();
    }

    /// <summary>The real hash takes 0.1 s, so a process must not compute it twice for the same guess.</summary>
    private sealed class CheapHasher(SimulatedMachine machine) : IPasswordHasher<string>
    {
        private readonly HashSet<(string, string)> _verified = [];

        public string HashPassword(string user, string password) => $"hash of {password}";

        public PasswordVerificationResult VerifyHashedPassword(
            string user,
            string hashedPassword,
            string providedPassword
        )
        {
            SimAssert.That(
                _verified.Add((hashedPassword, providedPassword)),
                $"{machine.Id} hashes the password '{providedPassword}' again"
            );
            return hashedPassword == HashPassword(user, providedPassword)
                ? PasswordVerificationResult.Success
                : PasswordVerificationResult.Failed;
        }
    }
}
