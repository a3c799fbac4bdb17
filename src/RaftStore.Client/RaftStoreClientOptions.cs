using System.Net.Http.Headers;
using System.Net.Security;

namespace RaftStore.Client;

/// <summary>How a <see cref="RaftStoreClient"/> reaches the cluster. Read once, when the client is created.</summary>
public sealed class RaftStoreClientOptions
{
    /// <summary>The client addresses of the nodes, <c>http://host:port</c> or <c>https://host:port</c>; at least one. Any node can serve any request.</summary>
    public required IReadOnlyList<Uri> Endpoints { get; init; }

    /// <summary>The certificate validation and client certificate for <c>https</c> endpoints. Null uses the system's trust store.</summary>
    public SslClientAuthenticationOptions? Tls { get; init; }

    /// <summary>The credentials: the scheme <c>Bearer</c> with a token, or <c>Basic</c> with a name and password. Null to be
    /// anonymous, or to authenticate with the certificate in <see cref="Tls"/>.</summary>
    public AuthenticationHeaderValue? Authorization { get; init; }

    /// <summary>The id of the cluster to talk to, as <c>GET /v1/cluster</c> shows it. If null, any cluster is accepted, but all responding endpoints must
    /// belong to the same cluster.</summary>
    public string? ClusterId { get; init; }

    /// <summary>True if the endpoints are guesses, some of which may not be nodes of the cluster. If false, requests fail while at least half of the endpoints
    /// neither respond nor appear in the member list. This guards against using the wrong cluster.</summary>
    public bool EndpointsAreGuesses { get; init; }

    /// <summary>The default fence. Writes and transactions fail unless this lock is still held. A call can specify another fence.</summary>
    public Fence? Fence { get; init; }

    /// <summary> How long one call may take, retries and backoff included. The default of 10 s is twice the server's own request timeout, so that the server
    /// times out first and can report the outcome. </summary>
    public TimeSpan Timeout { get; init; } = TimeSpan.FromSeconds(10);

    /// <summary>How long a read waits for one node before it is also sent to the next node. The first response wins. Writes are never hedged, because they
    /// might be applied twice.</summary>
    public TimeSpan HedgingDelay { get; init; } = TimeSpan.FromSeconds(2);

    /// <summary>How long connecting to one node may take before the next node is tried.</summary>
    public TimeSpan ConnectTimeout { get; init; } = TimeSpan.FromSeconds(1);

    /// <summary>
    /// The first backoff after all endpoints have failed once. It doubles up to 16 times this value, with jitter. The default finds a new leader
    /// soon after an election without flooding the nodes.
    /// </summary>
    public TimeSpan RetryDelay { get; init; } = TimeSpan.FromMilliseconds(40);

    /// <summary>A call fails early if all endpoints refuse the connection this many times in a row. Repeated refusals mean that the nodes are down, so waiting
    /// for the timeout rarely helps.</summary>
    public int UnreachableRounds { get; init; } = 4;

    /// <summary>
    /// The largest accepted response, in bytes. The default is enough for the largest possible value (16 MiB) and for the largest page of a
    /// listing (4 MiB before base64).
    /// </summary>
    public int MaxResponseBytes { get; init; } = 32 * 1024 * 1024;

    internal void Validate()
    {
        ArgumentNullException.ThrowIfNull(Endpoints);
        if (Endpoints.Count == 0)
        {
            throw new ArgumentException("Give at least one endpoint.", nameof(Endpoints));
        }

        foreach (Uri endpoint in Endpoints)
        {
            if (!endpoint.IsAbsoluteUri || (endpoint.Scheme != Uri.UriSchemeHttp && endpoint.Scheme != Uri.UriSchemeHttps)
                || endpoint.PathAndQuery != "/" || endpoint.UserInfo.Length > 0 || endpoint.Fragment.Length > 0)
            {
                throw new ArgumentException($"The endpoint '{endpoint}' is not http://host:port.", nameof(Endpoints));
            }
        }

        ArgumentOutOfRangeException.ThrowIfLessThanOrEqual(Timeout, TimeSpan.Zero);
        ArgumentOutOfRangeException.ThrowIfLessThanOrEqual(HedgingDelay, TimeSpan.Zero);
        ArgumentOutOfRangeException.ThrowIfLessThanOrEqual(ConnectTimeout, TimeSpan.Zero);
        ArgumentOutOfRangeException.ThrowIfLessThan(RetryDelay, TimeSpan.Zero);
        ArgumentOutOfRangeException.ThrowIfLessThan(UnreachableRounds, 1);
        ArgumentOutOfRangeException.ThrowIfLessThan(MaxResponseBytes, 1);
    }
}
