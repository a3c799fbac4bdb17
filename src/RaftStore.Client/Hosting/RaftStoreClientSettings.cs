namespace RaftStore.Client.Hosting;

/// <summary>What <c>AddRaftStoreClient</c> registers besides the client.</summary>
public sealed class RaftStoreClientSettings
{
    /// <summary>Leaves out the health check, which is named <c>raftstore</c>, or <c>raftstore_NAME</c> for a keyed client.</summary>
    public bool DisableHealthChecks { get; set; }

    /// <summary>How long the health check waits for the cluster. The default of 5 seconds outlasts an election.</summary>
    public TimeSpan HealthCheckTimeout { get; set; } = TimeSpan.FromSeconds(5);

    /// <summary>Does not subscribe the application's OpenTelemetry to the client's traces. All clients share one source, so set this for all.</summary>
    public bool DisableTracing { get; set; }

    /// <summary>Does not subscribe the application's OpenTelemetry to the client's metrics. All clients share one meter, so set this for all.</summary>
    public bool DisableMetrics { get; set; }
}
