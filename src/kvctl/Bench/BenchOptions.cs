using System.Net.Http.Headers;
using System.Net.Security;

namespace RaftStore.Kvctl.Bench;

/// <summary>The requests to send. <see cref="Get"/> and <see cref="Mixed"/> use linearizable reads.</summary>
internal enum BenchWorkload
{
    Put,
    Get,
    Stale,
    Mixed,
}

/// <summary>The kind of server to measure.</summary>
internal enum BenchTarget
{
    /// <summary>RaftStore's HTTP API.</summary>
    RaftStore,

    /// <summary>etcd's gRPC API.</summary>
    Etcd,

    /// <summary>
    /// A no-op HTTP endpoint. Benchmarking the no-op endpoint measures the overhead of the load generator and the HTTP
    /// server.
    /// </summary>
    Null,
}

/// <summary>The validated command line of <c>kvctl bench</c>.</summary>
internal sealed record BenchOptions
{
    public required BenchWorkload Workload { get; init; }

    public required BenchTarget Target { get; init; }

    public required IReadOnlyList<Uri> Endpoints { get; init; }

    /// <summary>The <c>Authorization</c> header of HTTP requests; null to send none.</summary>
    public AuthenticationHeaderValue? Authorization { get; init; }

    /// <summary>TLS options for https:// endpoints; null for the system's defaults.</summary>
    public SslClientAuthenticationOptions? Tls { get; init; }

    /// <summary>The number of clients in each run.</summary>
    public required IReadOnlyList<int> Clients { get; init; }

    public required TimeSpan Duration { get; init; }

    public required TimeSpan Warmup { get; init; }

    public required int ValueBytes { get; init; }

    /// <summary>The number of keys; if 0, every write creates a new key.</summary>
    public required long Keys { get; init; }

    /// <summary>The percentage of reads in a mixed workload.</summary>
    public required int ReadPercent { get; init; }

    public required bool SkipsPreload { get; init; }

    public required int Seed { get; init; }

    /// <summary>The size of the thread pool; null leaves it to the runtime.</summary>
    public int? Threads { get; init; }

    /// <summary>The local server processes whose CPU time is measured.</summary>
    public required IReadOnlyList<int> Pids { get; init; }

    public bool NeedsPreload => Workload != BenchWorkload.Put && Target != BenchTarget.Null && !SkipsPreload;
}
