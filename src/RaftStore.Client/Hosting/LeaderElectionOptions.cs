using System.Text;

namespace RaftStore.Client.Hosting;

/// <summary>The options of <c>AddLeaderElectedHostedService</c>.</summary>
public sealed class LeaderElectionOptions
{
    private const int MaxNameBytes = 1024;
    private const int MaxIdentityBytes = 900;

    /// <summary>
    /// How long the other instances wait before they take over from a leader that died or is cut off. The TTL must be
    /// at least one second. The default is 10 seconds. With a TTL below 3 seconds, this instance may lose its
    /// leadership when the cluster elects a new Raft leader.
    /// </summary>
    public TimeSpan Ttl { get; set; } = TimeSpan.FromSeconds(10);

    /// <summary>
    /// How long this instance waits before it campaigns again, after the service or the campaign failed; 2 seconds by
    /// default.
    /// </summary>
    public TimeSpan RetryDelay { get; set; } = TimeSpan.FromSeconds(2);

    /// <summary>
    /// The name that operators and <see cref="IElectionClient.GetLeaderAsync"/> see while this instance is the leader;
    /// at most 900 bytes of UTF-8. The default is <c>MACHINE:PID</c>. The identity need not be unique.
    /// </summary>
    public string Identity { get; set; } =
        FormattableString.Invariant($"{Environment.MachineName}:{Environment.ProcessId}");

    /// <summary>The service key of the client; null for the default client.</summary>
    public object? ClientKey { get; set; }

    internal void Validate(string name)
    {
        Require(
            Encoding.UTF8.GetByteCount(name) <= MaxNameBytes && !name.Contains('\0'),
            "The name must have at most 1,024 bytes, and no zero byte."
        );
        Require(
            Ttl >= TimeSpan.FromSeconds(1) && Ttl <= RaftStoreClientOptions.MaxTime,
            "Ttl must be between 1 second and 24 days."
        );
        Require(
            RetryDelay > TimeSpan.Zero && RetryDelay <= RaftStoreClientOptions.MaxTime,
            "RetryDelay must be above 0, up to 24 days."
        );
        Require(
            Identity is { Length: > 0 } && Encoding.UTF8.GetByteCount(Identity) <= MaxIdentityBytes,
            "Identity must have 1 to 900 bytes."
        );

        void Require(bool holds, string message)
        {
            if (!holds)
            {
                throw new ArgumentException($"The election '{name}': {message}");
            }
        }
    }
}
