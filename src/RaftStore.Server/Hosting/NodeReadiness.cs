using System.Net.Sockets;
using System.Text;
using RaftStore.Cluster.Hosting;
using RaftStore.Node;
using RaftStore.Node.Runtime;
using RaftStore.Services.Limits;

namespace RaftStore.Server.Hosting;

/// <summary>Finds out when a starting node can serve, and tells gRPC connections and the service manager.</summary>
internal sealed class NodeReadiness(NodeHost host, NodeQuota quota, IHostApplicationLifetime lifetime, ILogger<NodeReadiness> log) : BackgroundService
{
    /// <summary>How long a node that has a leader may take to catch up, in milliseconds. After that its clients had better hear an error.</summary>
    private const int CatchUpTimeoutMs = 30_000;

    private const int PollIntervalMs = 10;

    private readonly TaskCompletionSource _serving = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>Completes once the node has caught up, or has found that there is no leader. It can serve stale reads then.</summary>
    public Task WaitUntilServingAsync(CancellationToken cancel) => _serving.Task.WaitAsync(cancel);

    /// <summary>Whether <see cref="WaitUntilServingAsync"/> has completed.</summary>
    public bool IsServing => _serving.Task.IsCompleted;

    /// <inheritdoc/>
    protected override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        lifetime.ApplicationStopping.Register(() => Notify("STOPPING=1"));
        Replica replica = await host.WaitUntilStartedAsync(stoppingToken);
        while (await replica.ConfirmReadAsync(host.Clock.NowMs + CatchUpTimeoutMs) is RefusalReason.Loading or RefusalReason.Overloaded)
        {
            await Task.Delay(PollIntervalMs, stoppingToken);
        }

        _serving.SetResult();
        if (!lifetime.ApplicationStopping.IsCancellationRequested)
        {
            Notify("READY=1");
        }

        await quota.RunAsync(stoppingToken);
    }

    /// <summary>Sends a state as sd_notify(3) describes it. Microsoft's package for systemd does so only if the parent process has that name.</summary>
    private void Notify(string state)
    {
        if (Environment.GetEnvironmentVariable("NOTIFY_SOCKET") is not { Length: > 0 } path)
        {
            return;
        }

        try
        {
            using Socket socket = new(AddressFamily.Unix, SocketType.Dgram, ProtocolType.Unspecified) { Blocking = false };
            socket.SendTo(Encoding.ASCII.GetBytes(state), new UnixDomainSocketEndPoint(path[0] == '@' ? "\0" + path[1..] : path));
        }
        catch (Exception e) when (e is SocketException or ArgumentException)
        {
            ServerLog.NotifyFailed(log, path, e.Message);
        }
    }
}
