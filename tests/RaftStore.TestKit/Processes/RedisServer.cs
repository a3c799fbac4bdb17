using System.Diagnostics;
using System.Net;
using System.Net.Sockets;

namespace RaftStore.TestKit.Processes;

/// <summary>
/// An empty Redis of its own, which saves nothing. The contract tests also run against it, so that they are checked
/// themselves.
/// </summary>
public sealed class RedisServer : IDisposable
{
    private readonly Process _process;

    private RedisServer() =>
        _process = Process.Start(
            new ProcessStartInfo(
                "redis-server",
                [
                    "--bind",
                    "127.0.0.1",
                    "--port",
                    Port.ToString(),
                    "--save",
                    "",
                    "--logfile",
                    "/dev/null",
                    "--dir",
                    Path.GetTempPath(),
                ]
            )
        )!;

    public int Port { get; } = Ports.Next();

    /// <summary>For StackExchange.Redis.</summary>
    public string ConnectionString => $"127.0.0.1:{Port}";

    /// <summary>The process, for <see cref="Signals"/>.</summary>
    public int ProcessId => _process.Id;

    /// <summary>
    /// Starts Redis, or skips the running test if it is not installed. Call this from a test or its class, since a
    /// fixture cannot skip.
    /// </summary>
    public static async Task<RedisServer> StartAsync()
    {
        Requires.Programs("redis-server");
        RedisServer redis = new();
        await Eventually.HoldsAsync("Redis listens", async () =>
        {
            Assert.False(redis._process.HasExited, "redis-server exited.");
            try
            {
                using TcpClient probe = new();
                await probe.ConnectAsync(IPAddress.Loopback, redis.Port);
                return true;
            }
            catch (SocketException)
            {
                return false;
            }
        });
        return redis;
    }

    public void Dispose()
    {
        _process.Kill();
        _process.WaitForExit();
        _process.Dispose();
    }
}
