using System.Net.Sockets;
using System.Text;
using RaftStore.Services.Limits;
using RaftStore.Services.Status;

namespace RaftStore.Server.Hosting;

/// <summary>Finds out when a starting node can serve, and tells gRPC connections and the service manager.</summary>
internal sealed class NodeReadiness(NodeService node, NodeQuota quota, IHostApplicationLifetime lifetime, ILogger<NodeReadiness> log) : BackgroundService
{
    /// <inheritdoc/>
    protected override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        lifetime.ApplicationStopping.Register(() => Notify("STOPPING=1"));
        await node.CatchUpAsync(stoppingToken);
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
