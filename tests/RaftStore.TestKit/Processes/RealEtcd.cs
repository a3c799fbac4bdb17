using System.Diagnostics;

namespace RaftStore.TestKit.Processes;

/// <summary>An etcd of its own, with its data in a temporary directory.</summary>
public sealed class RealEtcd : IDisposable
{
    private readonly TempDirectory _data = new();
    private readonly Process _process;

    private RealEtcd(string? dataPath)
    {
        string peers = $"http://127.0.0.1:{Ports.Next()}";
        _process = Process.Start(
            new ProcessStartInfo(
                "etcd",
                [
                    "--data-dir",
                    dataPath ?? _data.FullName,
                    "--listen-client-urls",
                    Address,
                    "--advertise-client-urls",
                    Address,
                    "--listen-peer-urls",
                    peers,
                    "--initial-advertise-peer-urls",
                    peers,
                    "--initial-cluster",
                    $"default={peers}",
                    "--log-level",
                    "panic",
                    "--bcrypt-cost",
                    "4",
                    // With batches, 3.5.30 now and then refuses root just after users have changed.
                    "--backend-batch-limit",
                    "1",
                ]
            )
        )!;
    }

    public string Address { get; } = $"http://127.0.0.1:{Ports.Next()}";

    /// <summary>Starts it, empty or on restored data.</summary>
    public static async Task<RealEtcd> StartAsync(string? dataPath = null)
    {
        RealEtcd etcd = new(dataPath);
        using HttpClient http = new();
        await Eventually.HoldsAsync("etcd is healthy", async () =>
        {
            try
            {
                return (await http.GetStringAsync(etcd.Address + "/health")).Contains("true");
            }
            catch (HttpRequestException)
            {
                return false;
            }
        });
        return etcd;
    }

    public void Dispose()
    {
        _process.Kill();
        _process.WaitForExit();
        _process.Dispose();
        _data.Dispose();
    }
}
