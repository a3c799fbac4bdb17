namespace RaftStore.Client.Hosting;

/// <summary>
/// Settings for the client, health check, traces and metrics that <c>AddRaftStoreClient</c> registers.
/// </summary>
public sealed class RaftStoreClientSettings
{
    /// <summary>
    /// Limits the registered <see cref="IRaftStoreClient"/>, and every provider that uses it, to a prefix; null for
    /// none. See <see cref="RaftStoreClientExtensions.WithPrefix"/>. The registered <see cref="RaftStoreClient"/> and
    /// live configuration see all keys.
    /// </summary>
    public string? KeyPrefix { get; set; }

    /// <summary>
    /// Leaves out the health check, which is named <c>raftstore</c>, or <c>raftstore_NAME</c> for a keyed client.
    /// </summary>
    public bool DisableHealthChecks { get; set; }

    /// <summary>
    /// How long the health check waits for the cluster. The default is 5 seconds, which is longer than a leader
    /// election takes.
    /// </summary>
    public TimeSpan HealthCheckTimeout { get; set; } = TimeSpan.FromSeconds(5);

    /// <summary>
    /// Whether to leave the client's traces out of OpenTelemetry. All clients share one activity source, so tracing is
    /// off only if every client sets this property.
    /// </summary>
    public bool DisableTracing { get; set; }

    /// <summary>
    /// Whether to leave the client's metrics out of OpenTelemetry. All clients share one meter, so metrics are off only
    /// if every client sets this property.
    /// </summary>
    public bool DisableMetrics { get; set; }
}
