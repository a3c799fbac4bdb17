using System.Net.Http.Headers;
using System.Net.Security;

namespace RaftStore.Kvctl.Bench;

/// <summary>The options of a benchmark.</summary>
internal sealed record BenchOptions
{
    public required BenchWorkload Workload { get; init; }

    public required BenchTarget Target { get; init; }

    public required IReadOnlyList<Uri> Endpoints { get; init; }

    /// <summary>Who the user is; null for nobody.</summary>
    public AuthenticationHeaderValue? Authorization { get; init; }

    /// <summary>Certificates for https:// endpoints; null to trust the system's authorities.</summary>
    public SslClientAuthenticationOptions? Tls { get; init; }

    /// <summary>The numbers of clients, with a run for each.</summary>
    public required IReadOnlyList<int> Clients { get; init; }

    public required TimeSpan Duration { get; init; }

    public required TimeSpan Warmup { get; init; }

    public required int ValueBytes { get; init; }

    /// <summary>The number of keys; 0 gives every write a new key.</summary>
    public required long Keys { get; init; }

    /// <summary>The percentage of reads in a mixed workload.</summary>
    public required int ReadPercent { get; init; }

    /// <summary>Whether the keys exist already.</summary>
    public required bool SkipsPreload { get; init; }

    public required int Seed { get; init; }

    /// <summary>The number of threads for the connections.</summary>
    public required int Threads { get; init; }

    /// <summary>The server processes on this machine whose CPU time is measured.</summary>
    public required IReadOnlyList<int> Pids { get; init; }

    public bool Reads => Workload != BenchWorkload.Put;
}
