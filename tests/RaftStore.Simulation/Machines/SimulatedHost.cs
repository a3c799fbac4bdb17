using Microsoft.AspNetCore.Identity;
using Microsoft.Extensions.Logging.Abstractions;
using RaftStore.Cluster.Hosting;
using RaftStore.Cluster.Settings;
using RaftStore.Cluster.Transport;
using RaftStore.Node.Runtime;
using RaftStore.Services.Accounts;
using RaftStore.Services.Auth;
using RaftStore.Services.Etcd;
using RaftStore.Services.History;
using RaftStore.Services.Inspection;
using RaftStore.Services.Issuers;
using RaftStore.Services.Keys;
using RaftStore.Services.Leases;
using RaftStore.Services.Limits;
using RaftStore.Services.Locks;
using RaftStore.Services.Overload;
using RaftStore.Services.Watches;
using RaftStore.Simulation.Time;
using RaftStore.Simulation.Tracing;

namespace RaftStore.Simulation.Machines;

/// <summary>
/// The product's services in one simulated process. Only the hash function for passwords and the way to issuers are
/// replaced.
/// </summary>
internal sealed class SimulatedHost : MemberHost, IIssuerTransport, IDisposable
{
    private readonly SimulatedWorld _world;
    private readonly RandomStream _random;
    private readonly VirtualScheduler _scheduler;
    private readonly CancellationTokenSource _ended = new();
    private StartedNode? _started;

    public SimulatedHost(SimulatedWorld world, SimulatedMachine machine)
        : this(world, machine, DrawSettings(world, machine), new MachineClock(machine)) { }

    private SimulatedHost(SimulatedWorld world, SimulatedMachine machine, ServerSettings settings, MachineClock clock)
        : base(settings, clock, processors: 2)
    {
        Machine = machine;
        MachineClock = clock;
        Settings = settings;
        Ended = _ended.Token;
        _world = world;
        _random = new RandomStream(world.Seed, $"process {machine.Incarnation} of machine {machine.Number}");
        _scheduler = new VirtualScheduler(clock, _random);
        Passwords = new PasswordHashing(NullLogger<PasswordHashing>.Instance, clock, new CheapHasher(machine));

        // Leave the clients only what a full store would, or even less, so that a few megabytes of traffic exhaust
        // their memory.
        Budget.ReportStore(Budget.Shares.MaxStore, Kv.HardLimits.MaxValueBytes);
        long residentBytes = Budget.Resident.CapacityBytes / 8;
        Budget.Resident.Resize(residentBytes, limitBytes: residentBytes, maxPermitBytes: residentBytes);
        long transferBytes = _random.Between(2, 6) << 20;
        Budget.Transfers.Resize(transferBytes, limitBytes: transferBytes / 2 * 3, maxPermitBytes: transferBytes);
        Limits = new RequestRateLimiter(settings);
        Permissions = new Authorizer(this);
        IssuerKeys = new IssuerKeys(this, Permissions, this, NullLogger<IssuerKeys>.Instance);
        Jwts = new JwtVerifier(this, Permissions, IssuerKeys, NullLogger<JwtVerifier>.Instance);
        Authenticator = new Authenticator(this, Permissions, Passwords, Jwts, settings);
        Fairness = new FairQueuing(this, settings, NullLoggerFactory.Instance);
        NodeQuota quota = new(this, settings, NullLogger<NodeQuota>.Instance);
        Traffic = new TrafficSampler(clock);
        Store = new KvService(this, Permissions, quota, Traffic, Fairness, settings);
        Watches = new WatchService(this, Store, Permissions, Fairness, settings);
        History = new HistoryService(Store, Fairness, this);
        Leases = new LeaseService(this, Store, Permissions);
        Locks = new LockService(this, Store, Leases, Permissions, settings);
        Accounts = new AuthService(this, Store, Permissions, Passwords, Authenticator, settings);
        Supervisor.Failpoint = new JobFailures(world, machine).Draw;
    }

    public SimulatedMachine Machine { get; }

    public MachineClock MachineClock { get; }

    public ServerSettings Settings { get; }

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
        _started is { Identity: var identity, Replica.Status.AppliedConfiguration: var applied }
        && !applied.IsVoter(identity.Node)
        && (ReferenceEquals(applied, identity.InitialMembers) || applied.NextId <= identity.Node);

    /// <summary>The open streams of watches.</summary>
    public List<WatchSession> Sessions { get; } = [];

    /// <summary>Cancelled when the process has ended. Its clients then lose their connections.</summary>
    public CancellationToken Ended { get; }

    /// <summary>What <see cref="MustAskForSuccessor"/> says. This host looks for no other clusters.</summary>
    public bool WasCutOff { get; set; }

    public override bool MustAskForSuccessor => WasCutOff;

    /// <summary>Never cancelled, because a simulated process ends without warning.</summary>
    public override CancellationToken Stopping => CancellationToken.None;

    protected override StartedNode? Started => _started;

    /// <summary>Gives a replica this process's timers, time of day and memory limits.</summary>
    public NodeOptions Adapt(NodeOptions options) =>
        options with
        {
            Time = Time,
            TimeOfDayOffsetMs = Clock.TimeOfDayOffsetMs,
            MemoryQuotaBytes = Budget.Shares.Quota,
            MaxStoreBytes = Budget.Shares.MaxStore,
            MaxInputBytes = Budget.Shares.Queued,
        };

    /// <summary>Called when the process has loaded its data.</summary>
    public void OnStarted(NodeIdentity identity, Replica replica)
    {
        _started = new StartedNode(identity, replica, Clock.NowMs);
        if (_world.Issuers is not null)
        {
            Start(() => Supervisor.RunAsync(Job.IssuerRefresh, () => IssuerKeys.RunAsync(CancellationToken.None)));
        }
    }

    /// <inheritdoc/>
    public async Task<byte[]> SendAsync(IssuerRequest request)
    {
        // The response may be out of date when it arrives.
        byte[] response = _world.Issuers!(request);
        await DelayAsync(1 + _random.Below(200), CancellationToken.None);
        return response;
    }

    /// <summary>Runs async code in this process, as soon as the process runs.</summary>
    public void Start(Func<Task> work) => _scheduler.Post(_ => _scheduler.Start(work), state: null);

    // The caller may catch every exception, so this one has to leave through an event.
    public override void Fail(Exception exception) =>
        _world.Events.After(0, () =>
            throw new SimulationFailureException($"{Id} stops after a fatal error: {exception.Message}", exception)
        );

    /// <summary>Only <see cref="Deployment.NodeProcess"/> has a peer port.</summary>
    public override Task<PeerProbeResult> ProbeAsync(string peer, int timeoutMs) =>
        Task.FromResult(new PeerProbeResult(null, "nobody responds"));

    public override void FillRandom(Span<byte> bytes)
    {
        foreach (ref byte one in bytes)
        {
            one = (byte)_random.Below(256);
        }
    }

    public void Dispose()
    {
        _ended.Cancel();
        _ended.Dispose();
        Passwords.Dispose();
        Jwts.Dispose();
        Limits.Dispose();
    }

    // The end of a process unwinds its backup thread with an exception.
    protected override void LogFailure(Job job, Exception failure)
    {
        if (failure is not InjectedFailureException && !Ended.IsCancellationRequested)
        {
            _world.Events.After(0, () =>
                throw new SimulationFailureException($"the job '{job.Name}' fails on {Id}: {failure.Message}", failure)
            );
        }
    }

    // The machines have little memory, and unequal amounts.
    private static ServerSettings DrawSettings(SimulatedWorld world, SimulatedMachine machine)
    {
        ServerSettings settings = new()
        {
            MaxMemoryBytes = new RandomStream(world.Seed, $"settings of {machine.Name}").Between(128, 160) << 20,
        };
        return world.Profile.Configure?.Invoke(settings) ?? settings;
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
