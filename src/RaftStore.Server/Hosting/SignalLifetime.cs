using System.Runtime.InteropServices;
using RaftStore.Cluster.Hosting;
using RaftStore.Cluster.Tls;

namespace RaftStore.Server.Hosting;

/// <summary>Stops the process cleanly on the first SIGTERM or SIGINT, and ends it at once on the second. SIGHUP reloads the certificates.</summary>
internal sealed class SignalLifetime(IHostApplicationLifetime lifetime, NodeHost host, ImmediateExit exit, ILogger<SignalLifetime> log)
    : IHostLifetime, IDisposable
{
    /// <summary>What a shell reports for a process ended by SIGTERM.</summary>
    private const int SecondSignalExitCode = 128 + 15;

    private readonly List<PosixSignalRegistration> _registrations = [];
    private int _signals;

    /// <inheritdoc/>
    public Task WaitForStartAsync(CancellationToken cancellationToken)
    {
        _registrations.Add(PosixSignalRegistration.Create(PosixSignal.SIGTERM, OnSignal));
        _registrations.Add(PosixSignalRegistration.Create(PosixSignal.SIGINT, OnSignal));
        _registrations.Add(PosixSignalRegistration.Create(PosixSignal.SIGHUP, OnHangup));
        return Task.CompletedTask;
    }

    /// <inheritdoc/>
    public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    /// <inheritdoc/>
    public void Dispose()
    {
        foreach (PosixSignalRegistration registration in _registrations)
        {
            registration.Dispose();
        }

        _registrations.Clear();
    }

    private void OnHangup(PosixSignalContext context)
    {
        context.Cancel = true;
        ServerLog.Reloading(log);
        foreach (TlsFiles files in host.Certificates)
        {
            files.Look();
        }
    }

    private void OnSignal(PosixSignalContext context)
    {
        context.Cancel = true;
        if (Interlocked.Increment(ref _signals) > 1)
        {
            exit.Now(SecondSignalExitCode, "A second signal ended the node at once. No acknowledged write is lost.");
        }

        lifetime.StopApplication();
    }
}

/// <summary>Ends the process at once, without any cleanup. <c>Program</c> provides the function that does it.</summary>
/// <param name="now">Takes the exit code and the last line to print.</param>
internal sealed class ImmediateExit(Action<int, string> now)
{
    /// <summary>Ends the process.</summary>
    public void Now(int exitCode, string lastLine) => now(exitCode, lastLine);
}
