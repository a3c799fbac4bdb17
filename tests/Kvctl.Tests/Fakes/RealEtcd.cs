using System.Diagnostics;

namespace RaftStore.Kvctl.Tests.Fakes;

/// <summary>An etcd of one member in a process of its own, with a new data directory.</summary>
internal sealed class RealEtcd : IDisposable
{
    private static readonly TimeSpan MaxStartTime = TimeSpan.FromSeconds(60);

    private readonly string _directory = Directory.CreateTempSubdirectory("kvctl-etcd-").FullName;
    private readonly TaskCompletionSource _isReady = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly Process _process;

    private RealEtcd()
    {
        string peer = $"http://127.0.0.1:{Ports.Next()}";
        string client = Endpoint.GetLeftPart(UriPartial.Authority);
        _process = new Process
        {
            StartInfo = new ProcessStartInfo("etcd", [
                "--data-dir", _directory, "--listen-client-urls", client, "--advertise-client-urls", client,
                "--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer, "--initial-cluster", $"default={peer}",
            ])
            { RedirectStandardError = true },
        };
        _process.ErrorDataReceived += (_, line) =>
        {
            if (line.Data?.Contains("ready to serve client requests", StringComparison.Ordinal) is true)
            {
                _isReady.TrySetResult();
            }
        };
        _process.Start();
        _process.BeginErrorReadLine();
    }

    public Uri Endpoint { get; } = new($"http://127.0.0.1:{Ports.Next()}");

    public static async Task<RealEtcd> StartAsync()
    {
        var etcd = new RealEtcd();
        await etcd._isReady.Task.WaitAsync(MaxStartTime);
        return etcd;
    }

    public void Dispose()
    {
        _process.Kill();
        _process.WaitForExit();
        _process.Dispose();
        Directory.Delete(_directory, recursive: true);
    }
}
