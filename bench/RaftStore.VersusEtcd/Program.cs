using System.Runtime;
using System.Runtime.InteropServices;
using System.Text.Json;
using Grpc.Core;
using RaftStore.VersusEtcd;

if (args is not [string json, string output, string dataRoot, string port, string server, string etcd, string mode])
{
    Console.Error.WriteLine("Run scripts/bench.sh, which starts this program.");
    return 2;
}

Settings settings = JsonSerializer.Deserialize<Settings>(json, Results.Json)!;
int basePort = int.Parse(port);
Store[] stores =
[
    Store.RaftStore(server, basePort),
    .. etcd.Length > 0 ? [Store.Etcd(etcd, basePort + Store.PortCount)] : Array.Empty<Store>(),
];
Part part = Enum.TryParse(mode, ignoreCase: true, out Part named) ? named : Part.Busy;
stores =
[
    .. stores.Select(store =>
        store with
        {
            HasTls = part != Part.Busy || mode is "dotnet-clients",
            IsDelayed = part == Part.Cloud,
        }
    ),
];
stores = mode is "read-replicas" || part == Part.Replicas ? [stores[0], stores[0].ReadReplicas()] : stores;

// Background collections take CPU from the servers. But a blocking one would stop thousands of agents for seconds.
GCSettings.LatencyMode = part is Part.Fleet or Part.Replicas or Part.Cloud
    ? GCLatencyMode.SustainedLowLatency
    : GCLatencyMode.Batch;
Cluster[] clusters =
[
    .. stores.Select(store => new Cluster(
        store,
        Path.Combine(dataRoot, $"bench-{Environment.ProcessId}-{store.Name}")
    )),
];

using RedisProcess redis = new(
    Path.Combine(dataRoot, $"bench-{Environment.ProcessId}-redis"),
    basePort + (2 * Store.PortCount) - 1
);

// The nodes have sessions of their own, so a Ctrl-C does not reach them.
PosixSignal? signalled = null;
void Stop(PosixSignalContext? context)
{
    signalled ??= context?.Signal;
    Array.ForEach(clusters, cluster => cluster.Dispose());
    redis.Dispose();
}

using PosixSignalRegistration interrupt = PosixSignalRegistration.Create(PosixSignal.SIGINT, Stop);
using PosixSignalRegistration terminate = PosixSignalRegistration.Create(PosixSignal.SIGTERM, Stop);
using PosixSignalRegistration hangUp = PosixSignalRegistration.Create(PosixSignal.SIGHUP, Stop);

List<Sample> samples = [];
string? delays = null;
bool isComplete = false;
try
{
    Directory.CreateDirectory(dataRoot);
    if (mode is "dotnet-clients")
    {
        await new ClientComparison(settings.Rounds, TimeSpan.FromSeconds(settings.Seconds)).RunAsync(
            raftStore: clusters[0],
            etcd: clusters[1]
        );
        clusters[1].Wipe();
        await new BurstComparison(settings.Rounds).RunAsync(clusters[0], redis);
    }
    else if (mode is "read-replicas")
    {
        await new ReplicaWatchers(settings, voters: clusters[0], replicas: clusters[1]).RunAsync();
    }
    else
    {
        Directory.CreateDirectory(output);
        delays = part == Part.Cloud ? Cloud.Verify(dataRoot) : null;
        await (
            part == Part.Busy
                ? new Comparison(settings, clusters, samples).RunAsync()
                : new Production(settings, samples).RunAsync(part, clusters)
        );
    }

    isComplete = true;
}
catch (Exception) when (signalled is not null)
{
    // The signal has killed the nodes.
}
catch (Exception e)
{
    // Nothing is rethrown: an unhandled exception would leave the nodes running.
    bool isExpected = e is IOException or InvalidDataException or UnauthorizedAccessException or RpcException;
    Console.Error.WriteLine($"The benchmark failed: {(isExpected ? e.Message : e)}");
}

Stop(null);
if (signalled is not null)
{
    return 130;
}

if (samples.Count > 0)
{
    StoreInfo[] measured = [.. stores.Take(part == Part.Replicas ? 1 : stores.Length).Select(store => store.Info)];
    Report.Write(
        new(DateOnly.FromDateTime(DateTime.UtcNow), Machine(), settings, measured, samples, isComplete)
        {
            Part = part,
            Delays = delays,
        },
        output
    );
    Summary.Write(output);
    Console.WriteLine($"The results are in {Path.Combine(output, Report.PageOf(part))}");
}

// A failure of etcd is a result. One of RaftStore is also an error.
return isComplete && !samples.Exists(sample => sample.Failure is not null && sample.Store == stores[0].Name) ? 0 : 1;

string Machine()
{
    string? cpu = File.ReadLines("/proc/cpuinfo")
        .FirstOrDefault(line => line.StartsWith("model name"))
        ?.Split(':', 2)[1]
        .Trim();
    return $"{Environment.ProcessorCount} cores ({cpu ?? RuntimeInformation.OSArchitecture.ToString()}), "
        + $"{GC.GetGCMemoryInfo().TotalAvailableMemoryBytes / (double)(1 << 30):F0} GiB of memory, "
        + $"data on {new DriveInfo(Path.GetFullPath(dataRoot)).DriveFormat}, "
        + $"{RuntimeInformation.OSDescription}, Linux {Environment.OSVersion.Version.ToString(2)}, {RuntimeInformation.FrameworkDescription}";
}
