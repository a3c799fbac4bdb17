using System.Diagnostics;
using StackExchange.Redis;

namespace RaftStore.VersusEtcd;

/// <summary>One Redis process with mutual TLS and a user, which saves nothing.</summary>
/// <remarks>A signal handler may call <see cref="Dispose"/> at any time.</remarks>
internal sealed class RedisProcess(string directory, int port) : IDisposable
{
    private readonly Lock _lock = new();
    private readonly string _password = Guid.NewGuid().ToString("N");
    private Process? _process;
    private bool _isDisposed;

    /// <summary>Starts Redis, and waits until it listens.</summary>
    public async Task StartAsync()
    {
        StreamReader log = Start();
        string? last = null;
        for (string? line; (line = await log.ReadLineAsync()) is not null; last = line)
        {
            if (line.Contains("Ready to accept connections"))
            {
                return;
            }
        }

        throw new IOException($"redis-server has exited. Was it built with TLS? Its log ends: {last}");
    }

    public async Task<IConnectionMultiplexer> ConnectAsync() =>
        await ConnectionMultiplexer.ConnectAsync(
            new ConfigurationOptions
            {
                EndPoints = { { "127.0.0.1", port } },
                Ssl = true,
                SslClientAuthenticationOptions = host =>
                {
                    System.Net.Security.SslClientAuthenticationOptions tls = Credentials.ClientOptions();
                    tls.TargetHost = host;
                    return tls;
                },
                User = Credentials.User,
                Password = _password,
            }
        );

    public void Dispose()
    {
        lock (_lock)
        {
            using Process? process = _process;
            (_process, _isDisposed) = (null, true);
            process?.Kill();
            process?.WaitForExit();
            if (Directory.Exists(directory))
            {
                Directory.Delete(directory, recursive: true);
            }
        }
    }

    // Like a node, Redis gets its own session, and so the same share of the CPU.
    private StreamReader Start()
    {
        string[] command =
        [
            "redis-server",
            "--bind",
            "127.0.0.1",
            "--port",
            "0",
            "--tls-port",
            port.ToString(),
            "--save",
            "",
            "--tls-cert-file",
            Credentials.CertificateFile,
            "--tls-key-file",
            Credentials.KeyFile,
            "--tls-ca-cert-file",
            Credentials.CaFile,
            "--user",
            Credentials.User,
            "on",
            $">{_password}",
            "~*",
            "&*",
            "+@all",
        ];
        lock (_lock)
        {
            ObjectDisposedException.ThrowIf(_isDisposed, this);
            Directory.CreateDirectory(directory);
            Credentials.Write(directory);
            _process = Process.Start(
                new ProcessStartInfo("setsid", command) { WorkingDirectory = directory, RedirectStandardOutput = true }
            )!;
            return _process.StandardOutput;
        }
    }
}
