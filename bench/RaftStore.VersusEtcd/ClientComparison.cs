using System.Diagnostics;
using dotnet_etcd;
using Etcdserverpb;
using Google.Protobuf;
using Grpc.Core;
using RaftStore.Client;
using V3Lockpb;

namespace RaftStore.VersusEtcd;

/// <summary>
/// Measures RaftStore.Client on RaftStore beside dotnet-etcd on etcd. Both clients have their default options, and take
/// turns. Both stores use mutual TLS, and check the permissions of the certificate's user.
/// </summary>
internal sealed class ClientComparison(int rounds, TimeSpan roundTime)
{
    private const int Callers = 64;
    private const int Contenders = 8;
    private const int KeyCount = 1000;
    private const string LockName = "bench/lock";

    /// <summary>
    /// These rounds do not count. On two busy cores, the JIT compiler needs several seconds to optimize the client and
    /// a managed server.
    /// </summary>
    private const int WarmUpRounds = 3;

    public static readonly string[] Keys = [.. Enumerable.Range(0, KeyCount).Select(key => $"bench/{key:D18}")];
    public static readonly string Value = new('v', 100);

    private int _holders;

    /// <summary>Starts both clusters, and prints a table.</summary>
    public async Task RunAsync(Cluster raftStore, Cluster etcd)
    {
        await Task.WhenAll(raftStore.StartEmptyAsync(), etcd.StartEmptyAsync());
        await Task.WhenAll(EnableUsersAsync(raftStore), EnableUsersAsync(etcd));
        await using RaftStoreClient ours = new(OptionsFor(raftStore));
        using EtcdClient theirs = Connect(etcd);
        await Parallel.ForEachAsync(
            Keys,
            new ParallelOptions { MaxDegreeOfParallelism = Callers },
            async (key, cancellationToken) =>
                await Task.WhenAll(
                    ours.PutAsync(key, Value, cancellationToken),
                    theirs.PutAsync(key, Value, cancellationToken: cancellationToken)
                )
        );

        // etcd's contenders keep one lease each, as its own lock recipe does. RaftStore.Client creates a lease for
        // every acquisition.
        LeaseGrantResponse[] leases = await Task.WhenAll(
            Enumerable.Range(0, Contenders).Select(_ => theirs.LeaseGrantAsync(new() { TTL = 3600 }))
        );
        Console.WriteLine(
            $"Median of {rounds} rounds of {roundTime.TotalSeconds} s. A ratio is RaftStore's figure divided by etcd's.\n"
        );
        Console.WriteLine(
            "| workload | RaftStore ops/s | etcd | ratio | RaftStore bytes/op | etcd | ratio | RaftStore CPU µs/op, client + nodes | etcd |"
        );
        Console.WriteLine("| --- | --: | --: | --: | --: | --: | --: | --: | --: |");
        await CompareAsync(
            $"put, {Callers} callers",
            Callers,
            (raftStore, _ => ours.PutAsync(AnyKey(), Value)),
            (etcd, _ => theirs.PutAsync(AnyKey(), Value))
        );
        await CompareAsync(
            $"get, {Callers} callers",
            Callers,
            (raftStore, async _ => Check(await ours.GetStringAsync(AnyKey()))),
            (etcd, async _ => Check(await theirs.GetValAsync(AnyKey())))
        );
        await CompareAsync(
            $"lock handoff, {Contenders} contenders",
            Contenders,
            (raftStore, _ => LockAsync(ours)),
            (etcd, caller => LockAsync(theirs, leases[caller].ID))
        );
    }

    public static RaftStoreClientOptions OptionsFor(Cluster raftStore)
    {
        RaftStoreClientOptions options = RaftStoreClientOptions.Parse(raftStore.Urls);
        options.Tls = Credentials.ClientOptions();
        return options;
    }

    public static void Check(string? value) =>
        _ = value == Value ? value : throw new InvalidDataException("A get returned a wrong value.");

    private static EtcdClient Connect(Cluster cluster) =>
        new(cluster.Urls, serverName: "127.0.0.1", configureChannelOptions: channel =>
        {
            channel.Credentials = ChannelCredentials.SecureSsl;
            ((SocketsHttpHandler)(channel.HttpHandler ??= new SocketsHttpHandler())).SslOptions =
                Credentials.ClientOptions();
        });

    /// <summary>
    /// Lets the certificate's user read and write the benchmark's keys and nothing else. Both stores understand etcd's
    /// API for this.
    /// </summary>
    private static async Task EnableUsersAsync(Cluster cluster)
    {
        using EtcdClient admin = Connect(cluster);
        foreach (string name in (string[])["root", Credentials.User])
        {
            await admin.UserAddAsync(new() { Name = name, Password = Guid.NewGuid().ToString() });
            await admin.RoleAddAsync(new() { Name = name });
            await admin.UserGrantRoleAsync(new() { User = name, Role = name });
        }

        (ByteString from, ByteString end) = (ByteString.CopyFromUtf8("bench/"), ByteString.CopyFromUtf8("bench0"));
        Authpb.Permission keys = new()
        {
            PermType = Authpb.Permission.Types.Type.Readwrite,
            Key = from,
            RangeEnd = end,
        };
        await admin.RoleGrantPermissionAsync(new() { Name = Credentials.User, Perm = keys });
        await admin.AuthEnableAsync(new AuthEnableRequest());
    }

    private static string AnyKey() => Keys[Random.Shared.Next(KeyCount)];

    private static Figures Median(List<Figures> all) =>
        new(
            Median(all, one => one.Rate),
            Median(all, one => one.Bytes),
            Median(all, one => one.ClientCpuUs),
            Median(all, one => one.NodesCpuUs)
        );

    private static double Median(List<Figures> all, Func<Figures, double> figure) =>
        all.Select(figure).Order().ElementAt(all.Count / 2);

    private async Task LockAsync(RaftStoreClient client)
    {
        await using ILockHandle held = await client.Locks.AcquireAsync(LockName);
        await HoldAsync();
    }

    private async Task LockAsync(EtcdClient client, long lease)
    {
        LockResponse held = await client.LockAsync(
            new LockRequest { Name = ByteString.CopyFromUtf8(LockName), Lease = lease }
        );
        await HoldAsync();
        await client.UnlockAsync(new UnlockRequest { Key = held.Key });
    }

    private async Task HoldAsync()
    {
        int holders = Interlocked.Increment(ref _holders);
        await Task.Yield();
        _ =
            Interlocked.Decrement(ref _holders) == 0 && holders == 1
                ? 0
                : throw new InvalidDataException("Two callers held the lock.");
    }

    private async Task CompareAsync(
        string name,
        int callers,
        (Cluster Nodes, Func<int, Task> Call) ours,
        (Cluster Nodes, Func<int, Task> Call) theirs
    )
    {
        (List<Figures> a, List<Figures> b) = ([], []);

        for (int round = 0; round < WarmUpRounds + rounds; round++)
        {
            a.Add(await MeasureAsync(callers, ours.Nodes, ours.Call));
            b.Add(await MeasureAsync(callers, theirs.Nodes, theirs.Call));
        }

        (Figures x, Figures y) = (Median(a[WarmUpRounds..]), Median(b[WarmUpRounds..]));
        Console.WriteLine(
            $"| {name} | {x.Rate:N0} | {y.Rate:N0} | {x.Rate / y.Rate:F2} | {x.Bytes:N0} | {y.Bytes:N0} | {x.Bytes / y.Bytes:F2} "
                + $"| {x.ClientCpuUs:N0} + {x.NodesCpuUs:N0} | {y.ClientCpuUs:N0} + {y.NodesCpuUs:N0} |"
        );
    }

    private async Task<Figures> MeasureAsync(int callers, Cluster nodes, Func<int, Task> call)
    {
        (TimeSpan nodesCpu, TimeSpan ownCpu, long bytes) = (
            nodes.CpuTime,
            Environment.CpuUsage.TotalTime,
            GC.GetTotalAllocatedBytes(precise: true)
        );
        Stopwatch clock = Stopwatch.StartNew();
        double calls = (
            await Task.WhenAll(
                Enumerable
                    .Range(0, callers)
                    .Select(caller =>
                        Task.Run(async () =>
                        {
                            long done = 0;
                            for (; clock.Elapsed < roundTime; done++)
                            {
                                await call(caller);
                            }

                            return done;
                        })
                    )
            )
        ).Sum();
        return new Figures(
            calls / clock.Elapsed.TotalSeconds,
            (GC.GetTotalAllocatedBytes(precise: true) - bytes) / calls,
            (Environment.CpuUsage.TotalTime - ownCpu).TotalMicroseconds / calls,
            (nodes.CpuTime - nodesCpu).TotalMicroseconds / calls
        );
    }

    /// <summary>Calls per second, and the cost of one call.</summary>
    private sealed record Figures(double Rate, double Bytes, double ClientCpuUs, double NodesCpuUs);
}
