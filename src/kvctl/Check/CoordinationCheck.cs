using RaftStore.Verification.Coordination;

namespace RaftStore.Kvctl.Check;

/// <summary>Runs the lease, session, lock and quota clients, and checks their responses against the models.</summary>
internal sealed class CoordinationCheck
{
    /// <summary>The key prefix of the lease, session, lock and quota clients, relative to the run's prefix.</summary>
    public const string Folder = "c/";

    /// <summary>
    /// The number of clients of each kind. With three lock clients, one holds the lock while two wait for it.
    /// </summary>
    private const int ClientsPerKind = 3;

    /// <summary>The maximum number of reported violations of one rule.</summary>
    private const int MaxViolationsPerRule = 3;

    private readonly List<CoordinationWorker> _clients = [];

    private readonly long _quotaBytes;

    /// <param name="hasQuota">
    /// True if a quota was set on the prefix that the quota clients write to. See <see cref="QuotaPrefixOf"/> for the
    /// prefix, and <see cref="QuotaWorker.MaxBytesOf"/> for the quota's size.
    /// </param>
    public CoordinationCheck(CheckRunOptions options, CheckContext load, bool hasQuota = false)
    {
        _quotaBytes = QuotaWorker.MaxBytesOf(QuotaPrefixOf(options));
        Random seeds = new(options.Seed);
        for (int i = 0; i < ClientsPerKind; i++)
        {
            _clients.Add(new LeaseWorker(load, seeds.Next(), $"{options.Prefix}{Folder}lease/"));
            _clients.Add(new SessionWorker(load, seeds.Next(), $"{options.Prefix}{Folder}session/"));

            // One lock client uses etcd's API, so that both APIs compete for the same lock.
            _clients.Add(new LockWorker(load, seeds.Next(), $"{options.Prefix}{Folder}lock", usesEtcdApi: i == 1));
        }

        int quotaClients = hasQuota ? ClientsPerKind : 0;
        for (int i = 0; i < quotaClients; i++)
        {
            _clients.Add(new QuotaWorker(load, seeds.Next(), QuotaPrefixOf(options), i));
        }
    }

    /// <summary>The leases that the clients held when they stopped, including session and lock leases.</summary>
    public IEnumerable<long> OpenLeases => _clients.Select(client => client.OpenLease).Where(lease => lease != 0);

    public static string QuotaPrefixOf(CheckRunOptions options) => $"{options.Prefix}{Folder}quota/";

    public Task RunAsync(CancellationToken stop) =>
        Task.WhenAll(_clients.Select(client => Task.Run(() => client.RunAsync(stop), CancellationToken.None)));

    /// <summary>Checks the responses. The clients must have stopped.</summary>
    public CoordinationResult Evaluate()
    {
        Lifetime[] leases = LifetimesOf<LeaseWorker>();
        Lifetime[] sessions = LifetimesOf<SessionWorker>();
        Lifetime[] holds = LifetimesOf<LockWorker>();
        CoordinationCall[] quotaCalls = [.. _clients.OfType<QuotaWorker>().SelectMany(client => client.Calls)];
        int readings = quotaCalls.Count(call => call.Quota is not null);

        // The lock model lists the newest violation first. Reverse that, because only the first few are reported.
        IEnumerable<RuleViolation> violations = leases
            .Select(LeaseModel.Check)
            .Concat(sessions.Select(SessionModel.Check))
            .OfType<RuleViolation>()
            .Concat(LockModel.Check(holds).Reverse())
            .Concat(QuotaModel.Check(_quotaBytes, quotaCalls));

        // One group for each acknowledged session write, with all attempts to send it.
        IGrouping<long, CoordinationCall>[] sessionWrites =
        [
            .. sessions
                .SelectMany(session => Writes(session).GroupBy(write => write.Sequence))
                .Where(attempts => attempts.Any(write => write.IsDone)),
        ];
        int etcdHolds = _clients.OfType<LockWorker>().Sum(client => client.EtcdGrants);
        (string Name, int Count)[] kinds =
        [
            ("leases", leases.Length),
            ("sessions", sessionWrites.Length),
            ("locks", holds.Length),
            ("locks through etcd's API", etcdHolds),
            ("quotas", readings),
        ];
        return new CoordinationResult(
            [.. violations.GroupBy(violation => violation.Title).SelectMany(rule => rule.Take(MaxViolationsPerRule))],
            [
                ("leases", "leases", leases.Length),
                ("leasesExpired", "leases that expired", leases.Count(HasExpired)),
                ("sessionWrites", "session writes", sessionWrites.Length),
                (
                    "sessionWritesRetried",
                    "session writes retried after no response",
                    sessionWrites.Count(attempts =>
                        attempts.TakeWhile(write => !write.IsDone).Any(write => write.Outcome == CallOutcome.Unknown)
                    )
                ),
                ("lockGrants", "lock grants", holds.Length),
                ("fencedWrites", "fenced writes applied", holds.SelectMany(Writes).Count(write => write.IsDone)),
                (
                    "fencedWritesRefused",
                    "fenced writes refused",
                    holds.SelectMany(Writes).Count(write => write.Outcome == CallOutcome.Gone)
                ),
                ("quotaReadings", "readings of a quota's usage", readings),
                (
                    "quotaWrites",
                    "writes within a quota",
                    quotaCalls.Count(call => call is { Kind: CallKind.Write, IsDone: true })
                ),
                (
                    "quotaWritesRefused",
                    "writes refused by a quota",
                    quotaCalls.Count(call => call.Outcome == CallOutcome.Gone)
                ),
            ],
            [.. kinds.Where(kind => kind.Count == 0).Select(kind => kind.Name)]
        );
    }

    /// <summary>True if a request found the lease gone before its client had tried to revoke it.</summary>
    private static bool HasExpired(Lifetime lease) =>
        lease.Calls.FirstOrDefault(call => call.Kind == CallKind.Release || call.Outcome == CallOutcome.Gone)
            is { Outcome: CallOutcome.Gone };

    private static IEnumerable<CoordinationCall> Writes(Lifetime lifetime) =>
        lifetime.Calls.Where(call => call.Kind == CallKind.Write);

    private Lifetime[] LifetimesOf<T>()
        where T : CoordinationWorker => [.. _clients.OfType<T>().SelectMany(client => client.Lifetimes)];
}

/// <summary>The result of checking leases, sessions, locks and quotas.</summary>
/// <param name="RuleViolations">The first few violations of each rule.</param>
/// <param name="Counts">
/// How many items of each kind were checked. Each count has a JSON name and a display label.
/// </param>
/// <param name="Unchecked">The features, such as "leases", that no client could use.</param>
internal sealed record CoordinationResult(
    IReadOnlyList<RuleViolation> RuleViolations,
    IReadOnlyList<(string Name, string Label, int Count)> Counts,
    IReadOnlyList<string> Unchecked
);
