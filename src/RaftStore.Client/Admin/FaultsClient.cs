namespace RaftStore.Client;

/// <summary>Injects faults into nodes that run with <c>--enable-fault-injection</c>. Thread-safe.</summary>
/// <remarks>
/// Every call targets one node, and throws <see cref="RaftStoreException"/> if that node does not respond or refuses.
/// Status 404 means that fault injection is off. Faults last until <see cref="HealAsync"/> or a restart of the node.
/// </remarks>
public sealed class FaultsClient
{
    private readonly RequestRunner _runner;

    internal FaultsClient(RequestRunner runner) => _runner = runner;

    /// <summary>Reads the faults of a node.</summary>
    public Task<NodeFaults> GetAsync(Uri node, CancellationToken cancellationToken = default) =>
        SendAsync(Request(HttpMethod.Get, node), cancellationToken);

    /// <summary>Changes the faults of a node.</summary>
    /// <returns>All faults that are now active on the node.</returns>
    public Task<NodeFaults> ChangeAsync(Uri node, FaultChange change, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(change);
        FaultsRequest body = new(
            StallLogMs: change.StallLogMs,
            TickFactor: change.TickFactor,
            Reset: change.Reset.Count > 0 ? change.Reset : null
        );
        if (change.To.Count + change.From.Count > 0)
        {
            body = body with { To = change.To, From = change.From, Drop = change.Drop, DelayMs = change.DelayMs };
        }

        return SendAsync(
            Request(HttpMethod.Post, node).WithJson(body, ApiJson.Default.FaultsRequest),
            cancellationToken
        );
    }

    /// <summary>Ends all faults of a node.</summary>
    public Task<NodeFaults> HealAsync(Uri node, CancellationToken cancellationToken = default) =>
        SendAsync(Request(HttpMethod.Delete, node), cancellationToken);

    // A change is a write, and so is not sent twice. A delayed attempt could bring back a fault that was healed.
    private static ApiRequest Request(HttpMethod method, Uri node) =>
        new()
        {
            Method = method,
            Target = "/v1/faults",
            IsWrite = method != HttpMethod.Get,
            OnlyEndpoint = node,
        };

    private Task<NodeFaults> SendAsync(ApiRequest call, CancellationToken cancellationToken) =>
        _runner.RunAsync(call, ApiJson.Default.NodeFaults, cancellationToken);
}

/// <summary>A change of one node's faults. Faults that are not specified remain unchanged.</summary>
public sealed class FaultChange
{
    /// <summary>The fault applies to messages from this node to these members.</summary>
    public IReadOnlyList<string> To { get; init; } = [];

    /// <summary>The fault applies to messages from these members to this node.</summary>
    public IReadOnlyList<string> From { get; init; } = [];

    /// <summary>
    /// Whether to drop the messages sent to the members in <c>To</c>, and those received from the members in
    /// <c>From</c>. To restore normal delivery, set <c>Drop</c> to false and specify no delay.
    /// </summary>
    public bool Drop { get; init; }

    /// <summary>
    /// The delay of the messages that <c>To</c> and <c>From</c> select, in milliseconds; at most 60,000.
    /// </summary>
    public int DelayMs { get; init; }

    /// <summary>The members whose connections the node closes once. Both sides then reconnect.</summary>
    public IReadOnlyList<string> Reset { get; init; } = [];

    /// <summary>How long each write to the log is delayed, in milliseconds; at most 600,000.</summary>
    public int? StallLogMs { get; init; }

    /// <summary>The speed of the clock, from 0.1 to 10; 1 is normal.</summary>
    public double? TickFactor { get; init; }
}
