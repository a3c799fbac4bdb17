using System.Security.Cryptography;
using RaftStore.Cluster.Transport;

namespace RaftStore.Cluster.Bootstrap;

/// <summary>Everything outside the process that bootstrapping and joining depend on, except the disk. The simulator supplies its own, so code that uses this
/// class must never leave its <see cref="SynchronizationContext"/>.</summary>
/// <param name="Peers">The limits, counters and log of the peer connections.</param>
/// <param name="NextRandom">Returns unpredictable random numbers. Thread-safe.</param>
/// <param name="Fail">Called if a fatal error prevents this node from forming or joining a cluster. The callback must not block.</param>
internal sealed record BootstrapEnvironment(IBootstrapNetwork Network, PeerNetwork Peers, TimeProvider Time, Func<ulong> NextRandom, Action<Exception> Fail)
{
    /// <summary>Monotonic milliseconds.</summary>
    public long NowMs => (long)Time.GetElapsedTime(0).TotalMilliseconds;

    /// <summary>The environment of a real node.</summary>
    public static BootstrapEnvironment OfSystem(PeerNetwork peers, TimeProvider time, string? joinTokenFile, Action<Exception> fail) => new(
        new SocketBootstrapNetwork(peers.Sockets, joinTokenFile), peers, time,
        () => BitConverter.ToUInt64(RandomNumberGenerator.GetBytes(sizeof(ulong))), fail);

    /// <summary>A random number from 0 to below 1, for jitter.</summary>
    public double NextFraction() => NextRandom() % 1000 / 1000.0;

    /// <summary>Runs work in the background. No part of it runs under the caller's locks, and any exception is fatal.</summary>
    public void Start(Func<Task> work) => _ = RunAsync(work);

    /// <summary>Probes an address, and gives up after <paramref name="limitMs"/> even if the resolver hangs.</summary>
    public async Task<ProbeResult> ProbeAsync(PeerIdentity asker, string address, int timeoutMs, int limitMs)
    {
        try
        {
            PeerProbeResult probe = await Network.ProbeAsync(asker, address, timeoutMs).WaitAsync(TimeSpan.FromMilliseconds(limitMs), Time);
            return new ProbeResult(address, probe.Node, probe.Error);
        }
        catch (TimeoutException)
        {
            return new ProbeResult(address, null, "no response in time");
        }
    }

    private async Task RunAsync(Func<Task> work)
    {
        await Task.Yield();
        try
        {
            await work();
        }
        catch (Exception e)
        {
            Fail(e);
        }
    }
}
