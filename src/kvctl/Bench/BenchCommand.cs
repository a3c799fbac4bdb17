using RaftStore.Client;
using RaftStore.Contracts;
using RaftStore.Kvctl.Sessions;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.Bench;

/// <summary><c>kvctl bench</c>: a closed-loop load generator.</summary>
internal static class BenchCommand
{
    private const int MaxClients = 10_000;
    private const int MaxValueBytes = 16 * 1024 * 1024;
    private const long DefaultReadKeys = 10_000;
    private const long MaxKeys = 1_000_000_000_000;

    private static readonly (string Name, BenchWorkload Value)[] Workloads =
    [
        ("put", BenchWorkload.Put),
        ("get", BenchWorkload.Get),
        ("stale", BenchWorkload.Stale),
        ("mixed", BenchWorkload.Mixed),
    ];

    private static readonly (string Name, BenchTarget Value)[] Targets =
    [
        ("raftstore", BenchTarget.RaftStore),
        ("etcd", BenchTarget.Etcd),
        ("null", BenchTarget.Null),
    ];

    public static Command Create()
    {
        var workload = new Argument<string>("WORKLOAD")
        {
            Description =
                "put: writes · get: linearizable reads · stale: stale reads · mixed: writes and linearizable reads",
            HelpName = "put|get|stale|mixed",
        };
        Option<string> clients = SharedOptions.Text(
            "--clients",
            "N,…",
            "1,16,64,256",
            "How many clients to run; several numbers give several runs. A client sends one request at a time on its own connection "
                + "(etcd: about 20 share one)."
        );
        var duration = new DurationOption("--duration", "How long to measure each run.", "10s");
        var warmup = new DurationOption("--warmup", "How long to run before measuring.", "2s") { AllowsZero = true };
        var valueSize = new NumberOption<int>("--value-size", "The size of each value.", 256)
        {
            HelpName = "BYTES",
            Max = MaxValueBytes,
        };
        var keys = new Option<long?>("--keys")
        {
            Description = "The number of keys; 0 gives every write a new key. Default: 0 for put, else 10000.",
            HelpName = "N",
        };
        var reads = new NumberOption<int>("--reads", "The percentage of reads in a mixed workload.", 50)
        {
            HelpName = "PERCENT",
            Max = 100,
        };
        var skipPreload = new FlagOption("--skip-preload", "Do not write the keys first, because an earlier run did.");
        Option<string> target = SharedOptions.Text(
            "--target",
            "raftstore|etcd|null",
            "raftstore",
            "raftstore; etcd: over gRPC, by default at 127.0.0.1:2379; null: an empty endpoint, by default at 127.0.0.1:7480."
        );
        var pids = new TextOption(
            "--pids",
            "PID,…",
            "Server processes on this machine. Prints the CPU time they use per operation."
        );
        var seed = new NumberOption<int>("--seed", "The seed for the keys and values.", 1) { Min = int.MinValue };
        var threads = new NumberOption<int>(
            "--threads",
            "The thread limit of the load generator. Default: about one per core."
        )
        {
            Min = 1,
            Max = 64,
        };
        var command = new Command(
            "bench",
            "Measures throughput and latency. A narrow terminal gets fewer columns; -o json has everything. "
                + $"Its keys begin with {RequestGenerator.KeyPrefix}; remove them with kvctl del --prefix {RequestGenerator.KeyPrefix}"
        )
        {
            workload,
            clients,
            duration,
            warmup,
            valueSize,
            keys,
            reads,
            skipPreload,
            target,
            pids,
            seed,
            threads,
        };
        command.SetAction(isWrite: false, (session, cancellationToken) =>
        {
            BenchWorkload benchWorkload = ParseName("WORKLOAD", session.Parsed.GetValue(workload)!, Workloads);
            BenchTarget benchTarget = ParseName("--target", session.Parsed.GetValue(target)!, Targets);

            if (benchWorkload != BenchWorkload.Mixed)
            {
                session.Refuse("unless the workload is mixed", reads);
            }

            if (benchTarget != BenchTarget.RaftStore)
            {
                session.Refuse(
                    "on this --target",
                    session.Parsed.RootCommandResult.Command.Options.Where(option =>
                        option.Name is "--user" or "--token-file" or "--cluster-id" or "--timeout"
                    )
                );
            }

            // 0 keys gives every write a new key. That leaves nothing to read, so only put allows it.
            long minKeys = benchWorkload == BenchWorkload.Put ? 0 : 1;
            long keyCount = session.Parsed.GetValue(keys) ?? (benchWorkload == BenchWorkload.Put ? 0 : DefaultReadKeys);
            return RunAsync(
                session,
                new BenchOptions
                {
                    Workload = benchWorkload,
                    Target = benchTarget,
                    Endpoints = EndpointsOf(session, benchTarget),
                    Authorization = session.Authorization,
                    Tls = session.Tls,
                    Clients = ParseNumbers("--clients", session.Parsed.GetValue(clients)!, MaxClients),
                    Duration = duration.GetRequiredValue(session),
                    Warmup = warmup.GetRequiredValue(session),
                    ValueBytes = valueSize.GetRequiredValue(session),
                    Keys = Numbers.InRange<long>(keys.Name, keyCount, minKeys, MaxKeys),
                    ReadPercent = reads.GetRequiredValue(session),
                    SkipsPreload = skipPreload.GetValue(session),
                    Seed = seed.GetRequiredValue(session),
                    Threads = threads.GetValue(session),
                    Pids = pids.GetValue(session) is { } list ? ParsePids(list) : [],
                },
                cancellationToken
            );
        });
        return command;
    }

    private static async Task<int> RunAsync(Session session, BenchOptions options, CancellationToken cancellationToken)
    {
        if (options.Threads is { } threads)
        {
            // Lower the minimum first, because the pool refuses a maximum below its minimum.
            ThreadPool.SetMinThreads(1, 1);
            ThreadPool.SetMaxThreads(threads, threads);
            ThreadPool.SetMinThreads(threads, threads);
        }

        List<Uri> reachable = await options
            .Endpoints.ToAsyncEnumerable()
            .Where(IsReachableAsync)
            .ToListAsync(cancellationToken);
        if (reachable.Count == 0)
        {
            session.Note(
                $"bench: no endpoint accepts a connection ({string.Join(", ", options.Endpoints.Select(endpoint => endpoint.Authority))})"
            );
            return ExitCode.Unavailable;
        }

        if (session.HasExplicitEndpoints && reachable.Count < options.Endpoints.Count)
        {
            IEnumerable<string> missing = options.Endpoints.Except(reachable).Select(endpoint => endpoint.Authority);
            session.Note($"bench: skipping unreachable endpoints: {string.Join(", ", missing)}");
        }

        options = options with { Endpoints = reachable };
        if (options.Target == BenchTarget.RaftStore && await session.WaitForLeaderAsync(cancellationToken) is null)
        {
            session.Note(
                "bench: there is no leader, so every request would be refused; kvctl status shows which nodes are down"
            );
            return ExitCode.Unavailable;
        }

        string? version =
            options.Target == BenchTarget.RaftStore
                ? await VersionAsync(session, reachable[0], cancellationToken)
                : null;
        var run = new BenchRun(options, session.Io.Error, cancellationToken);
        if (options.NeedsPreload)
        {
            BenchStats preload = await run.PreloadAsync();
            if (preload.Succeeded < options.Keys)
            {
                session.Note("bench: the keys to read could not be written");
                return preload.IsDenied ? ExitCode.Denied : ExitCode.Unavailable;
            }
        }

        List<BenchResult> results = [];
        foreach (int clients in options.Clients)
        {
            results.Add(await run.RunAsync(clients));
        }

        if (session.IsJson)
        {
            session.Print(BenchReport.ToJson(options, version, results) + "\n");
        }
        else
        {
            BenchReport.PrintTable(session.Io, options, results);
        }

        foreach (string line in BenchReport.ErrorLines(results))
        {
            session.Note("bench: errors with " + line);
        }

        if (results.Any(result => result.Stats.Operations == 0))
        {
            session.Note("bench: no request succeeded in at least one run, so that run measured nothing");
            return results.Any(result => result.Stats.IsDenied) ? ExitCode.Denied : ExitCode.Unavailable;
        }

        return ExitCode.Ok;
    }

    private static async ValueTask<bool> IsReachableAsync(Uri endpoint, CancellationToken cancellationToken)
    {
        await using Stream? connection = await BenchConnection.TryConnectAsync([endpoint], cancellationToken);
        return connection is not null;
    }

    private static IReadOnlyList<Uri> EndpointsOf(Session session, BenchTarget target)
    {
        return session.HasExplicitEndpoints
            ? session.Endpoints
            : target switch
            {
                BenchTarget.Etcd => [new Uri($"{session.Endpoints[0].Scheme}://127.0.0.1:2379")],
                BenchTarget.Null => [new Uri($"{session.Endpoints[0].Scheme}://127.0.0.1:7480")],
                _ => session.Endpoints,
            };
    }

    /// <summary>The server version for the report; null if the node does not report its version.</summary>
    private static async Task<string?> VersionAsync(Session session, Uri endpoint, CancellationToken cancellationToken)
    {
        try
        {
            return (await session.Client.Maintenance.StatusAsync(endpoint, cancellationToken)).Version;
        }
        catch (RaftStoreException)
        {
            return null;
        }
    }

    private static T ParseName<T>(string option, string text, (string Name, T Value)[] known)
    {
        foreach ((string name, T value) in known)
        {
            if (name == text)
            {
                return value;
            }
        }

        throw new UsageException($"{option} '{text}' is not one of {string.Join(", ", known.Select(one => one.Name))}");
    }

    private static List<int> ParseNumbers(string option, string text, int max)
    {
        var numbers = new List<int>();
        foreach (string part in text.Split(',', StringSplitOptions.TrimEntries))
        {
            if (!Digits.TryParse(part, out int number) || number < 1 || number > max)
            {
                throw new UsageException($"{option} '{text}' is not a list of numbers from 1 to {max}");
            }

            numbers.Add(number);
        }

        return numbers;
    }

    private static List<int> ParsePids(string text)
    {
        List<int> pids = ParseNumbers("--pids", text, int.MaxValue);
        foreach (int pid in pids)
        {
            if (BenchRun.CpuTime(pid) is null)
            {
                throw new UsageException($"--pids: there is no process {pid} on this machine");
            }
        }

        return pids;
    }
}
