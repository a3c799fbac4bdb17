using RaftStore.Client;
using RaftStore.Kvctl.Sessions;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.Bench;

/// <summary><c>kvctl bench</c>: a closed-loop load generator.</summary>
internal static class BenchCommand
{
    private const int MaxClients = 10_000;
    private const int MaxValueBytes = 16 * 1024 * 1024;
    private const long DefaultReadKeys = 10_000;

    private static readonly (string Name, BenchWorkload Value)[] Workloads =
        [("put", BenchWorkload.Put), ("get", BenchWorkload.Get), ("stale", BenchWorkload.Stale), ("mixed", BenchWorkload.Mixed)];

    private static readonly (string Name, BenchTarget Value)[] Targets =
        [("raftstore", BenchTarget.RaftStore), ("etcd", BenchTarget.Etcd), ("null", BenchTarget.Null)];

    public static Command Create()
    {
        var workload = new Argument<string>("WORKLOAD")
        {
            Description = "put: writes · get: linearizable reads · stale: stale reads · mixed: writes and linearizable reads",
            HelpName = "put|get|stale|mixed",
        };
        Option<string> clients = Option("--clients", "N,…", "1,16,64,256",
            "How many clients to run; several numbers give several runs. A client sends one request at a time on its own connection "
            + "(etcd: about 20 share one).");
        Option<string> duration = Option("--duration", "DURATION", "10s", "How long to measure each run.");
        Option<string> warmup = Option("--warmup", "DURATION", "2s", "How long to run before measuring.");
        Option<int> valueSize = Option("--value-size", "BYTES", 256, "The size of each value.");
        Option<long?> keys = Option<long?>("--keys", "N", null, "The number of keys; 0 gives every write a new key. Default: 0 for put, else 10000.");
        Option<int> reads = Option("--reads", "PERCENT", 50, "The percentage of reads in a mixed workload.");
        var skipPreload = new Option<bool>("--skip-preload") { Description = "Do not write the keys first, because an earlier run did." };
        Option<string> target = Option("--target", "raftstore|etcd|null", "raftstore",
            "raftstore; etcd: over gRPC, by default at 127.0.0.1:2379; null: an empty endpoint, by default at 127.0.0.1:7480.");
        Option<string?> pids = Option<string?>("--pids", "PID,…", null, "Server processes on this machine. Prints the CPU time they use per operation.");
        Option<int> seed = Option("--seed", "N", 1, "The seed for the keys and values.");
        Option<int?> threads = Option<int?>("--threads", "N", null, "The thread limit of the load generator. Default: about one per core.");
        var command = new Command("bench", "Measures throughput and latency. A narrow terminal gets fewer columns; -o json has everything. "
            + $"Its keys begin with {RequestGenerator.KeyPrefix}; remove them with kvctl del --prefix {RequestGenerator.KeyPrefix}")
        {
            workload, clients, duration, warmup, valueSize, keys, reads, skipPreload, target, pids, seed, threads,
        };
        command.SetAction(isWrite: false, (session, cancellationToken) =>
        {
            ParseResult parsed = session.Parsed;
            BenchWorkload benchWorkload = ParseName("WORKLOAD", parsed.GetValue(workload)!, Workloads);
            BenchTarget benchTarget = ParseName("--target", parsed.GetValue(target)!, Targets);
            long keyCount = parsed.GetValue(keys) ?? (benchWorkload == BenchWorkload.Put ? 0 : DefaultReadKeys);
            return RunAsync(session, new BenchOptions
            {
                Workload = benchWorkload,
                Target = benchTarget,
                Endpoints = EndpointsOf(session, benchTarget),
                Authorization = session.Authorization,
                Tls = session.Tls,
                Clients = ParseNumbers("--clients", parsed.GetValue(clients)!, MaxClients),
                Duration = Durations.Parse("--duration", parsed.GetValue(duration)!),
                Warmup = parsed.GetValue(warmup) is "0" or "0s" ? TimeSpan.Zero : Durations.Parse("--warmup", parsed.GetValue(warmup)!),
                ValueBytes = InRange("--value-size", parsed.GetValue(valueSize), 0, MaxValueBytes),
                Keys = InRange("--keys", keyCount, benchWorkload == BenchWorkload.Put ? 0 : 1, 1_000_000_000_000),
                ReadPercent = InRange("--reads", parsed.GetValue(reads), 0, 100),
                SkipsPreload = parsed.GetValue(skipPreload),
                Seed = parsed.GetValue(seed),
                Threads = parsed.GetValue(threads) is { } count ? InRange("--threads", count, 1, 64) : null,
                Pids = parsed.GetValue(pids) is { } list ? ParsePids(list) : [],
            }, cancellationToken);
        });
        return command;
    }

    private static Option<T> Option<T>(string name, string helpName, T defaultValue, string description)
    {
        var option = new Option<T>(name) { HelpName = helpName, Description = description };
        if (defaultValue is not null)
        {
            option.DefaultValueFactory = _ => defaultValue;
        }

        return option;
    }

    private static async Task<int> RunAsync(Session session, BenchOptions options, CancellationToken cancellationToken)
    {
        if (options.Threads is { } threads)
        {
            ThreadPool.SetMinThreads(1, 1);
            ThreadPool.SetMaxThreads(threads, threads);
            ThreadPool.SetMinThreads(threads, threads);
        }

        List<Uri> reachable = await options.Endpoints.ToAsyncEnumerable().Where(IsReachableAsync).ToListAsync(cancellationToken);
        if (reachable.Count == 0)
        {
            session.Note($"bench: no endpoint accepts a connection ({string.Join(", ", options.Endpoints.Select(endpoint => endpoint.Authority))})");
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
            session.Note("bench: there is no leader, so every request would be refused; kvctl status shows which nodes are down");
            return ExitCode.Unavailable;
        }

        string? version = options.Target == BenchTarget.RaftStore ? await VersionAsync(session, reachable[0], cancellationToken) : null;
        var run = new BenchRun(options, session.Io.Error, cancellationToken);
        if (options.NeedsPreload && await run.PreloadAsync() is var preload && preload.Succeeded < options.Keys)
        {
            session.Note("bench: the keys to read could not be written");
            return preload.IsDenied ? ExitCode.Denied : ExitCode.Unavailable;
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
        return session.HasExplicitEndpoints ? session.Endpoints : target switch
        {
            BenchTarget.Etcd => [new Uri("http://127.0.0.1:2379")],
            BenchTarget.Null => [new Uri("http://127.0.0.1:7480")],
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
            if (!int.TryParse(part, NumberStyles.None, CultureInfo.InvariantCulture, out int number) || number < 1 || number > max)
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
        return pids.Find(pid => BenchRun.CpuTime(pid) is null) is > 0 and var missing
            ? throw new UsageException($"--pids: there is no process {missing} on this machine") : pids;
    }

    private static T InRange<T>(string option, T value, T min, T max)
        where T : IComparable<T> =>
        value.CompareTo(min) >= 0 && value.CompareTo(max) <= 0 ? value : throw new UsageException($"{option} {value} is not between {min} and {max}");
}
