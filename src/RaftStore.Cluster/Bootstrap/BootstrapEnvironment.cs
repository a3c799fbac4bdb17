using System.Security.Cryptography;
using RaftStore.Cluster.Transport;

namespace RaftStore.Cluster.Bootstrap;

/// <summary>
/// Everything outside the process that bootstrapping and joining depend on, except the disk. The simulator supplies its
/// own, so code that uses this class must never leave its <see cref="SynchronizationContext"/>.
/// </summary>
/// <param name="Peers">The limits, counters and log of the peer connections.</param>
/// <param name="NextRandom">Returns unpredictable random numbers. Thread-safe.</param>
internal sealed record BootstrapEnvironment(
    IBootstrapNetwork Network,
    PeerNetwork Peers,
    Supervisor Supervisor,
    Func<ulong> NextRandom
)
{
    public TimeProvider Time => Supervisor.Time;

    /// <summary>Monotonic milliseconds.</summary>
    public long NowMs => Supervisor.NowMs;

    /// <inheritdoc cref="PeerDiscovery.FindObstacle"/>
    public Func<string?>? FindObstacle { get; init; }

    /// <summary>The environment of a real node.</summary>
    public static BootstrapEnvironment OfSystem(PeerNetwork peers, Supervisor supervisor, string? joinTokenFile) =>
        new(new SocketBootstrapNetwork(peers.Sockets, joinTokenFile), peers, supervisor, () =>
            BitConverter.ToUInt64(RandomNumberGenerator.GetBytes(sizeof(ulong)))
        );

    /// <summary>A random number from 0 to below 1, for jitter.</summary>
    public double NextFraction() => NextRandom() % 1000 / 1000.0;

    /// <summary>Starts a job. No part of it runs under the caller's locks.</summary>
    public void Start(Job job, Func<Task> run) => Supervisor.Start(job, async () =>
        {
            await Task.Yield();
            await run();
        });

    /// <summary>Stops the node, because it cannot form or join a cluster. Does not block.</summary>
    public void Fail(Exception failure) => Supervisor.Report(Job.Startup, failure);

    /// <summary>Probes an address, and gives up after <paramref name="limitMs"/> even if the resolver hangs.</summary>
    public async Task<ProbeResult> ProbeAsync(PeerIdentity asker, string address, int timeoutMs, int limitMs)
    {
        try
        {
            PeerProbeResult probe = await Network
                .ProbeAsync(asker, address, timeoutMs)
                .WaitAsync(TimeSpan.FromMilliseconds(limitMs), Time);
            return new ProbeResult(address, probe.Node, probe.Error) { IsRefused = probe.IsRefused };
        }
        catch (TimeoutException)
        {
            return new ProbeResult(address, null, "no response in time");
        }
    }
}
