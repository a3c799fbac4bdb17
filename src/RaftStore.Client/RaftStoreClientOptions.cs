using System.Net.Security;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Primitives;

namespace RaftStore.Client;

/// <summary>
/// How a <see cref="RaftStoreClient"/> reaches the cluster. The client copies the options when it is created.
/// </summary>
public sealed class RaftStoreClientOptions
{
    /// <summary>The longest time that a timer accepts is about 24 days.</summary>
    internal static readonly TimeSpan MaxTime = TimeSpan.FromDays(24);

    /// <summary>
    /// The client addresses of one or more nodes, <c>http://host:port</c> or <c>https://host:port</c>. Any node can
    /// serve any request.
    /// </summary>
    public IList<Uri> Endpoints { get; set; } = [];

    /// <summary>
    /// Whether to also use the addresses that the members advertise; true by default. An advertised address is used
    /// only after a node of this cluster has responded there. The address must have the same URL scheme as
    /// <see cref="Endpoints"/>. Set this option to false to send everything through a load balancer.
    /// </summary>
    public bool DiscoverMembers { get; set; } = true;

    /// <summary>
    /// The zone that this program runs in, as in the nodes' <c>--zone</c>; null for none. If a zone is set, reads of
    /// keys (get, list, count and watch) go to the zone's read replicas, or else to the zone's voters. Other zones are
    /// used only if this zone has no healthy read replica or voter. Setting a zone does not affect consistency, and
    /// writes still go to the leader.
    /// </summary>
    public string? Zone { get; set; }

    /// <summary>The user's name; null without a password.</summary>
    public string? User { get; set; }

    /// <summary>The password of <see cref="User"/>.</summary>
    public string? Password { get; set; }

    /// <summary>
    /// A file with the password of <see cref="User"/>, instead of <see cref="Password"/>. A final line break is
    /// ignored. The file is read again whenever a node refuses a request.
    /// </summary>
    public string? PasswordFile { get; set; }

    /// <summary>
    /// A machine token. For a token that expires, use <see cref="TokenFile"/> or <see cref="CredentialProvider"/>.
    /// </summary>
    public string? Token { get; set; }

    /// <summary>
    /// A file with a token, such as a pod's JWT. The file is read again whenever a node refuses a request.
    /// </summary>
    public string? TokenFile { get; set; }

    /// <summary>
    /// Reads the options again when a node refuses a request; null if they never change. The client takes only the
    /// user, the password and the token from the result, and only if one of the endpoints is still the same.
    /// <c>AddRaftStoreClient</c> sets this property to read the configuration.
    /// </summary>
    public Func<RaftStoreClientOptions>? ReloadOptions { get; set; }

    /// <summary>
    /// Returns a token that tells when <see cref="ReloadOptions"/> may give other options; null without a host's
    /// configuration.
    /// </summary>
    internal Func<IChangeToken?>? WatchConfiguration { get; set; }

    /// <summary>
    /// Supplies the credentials before the first call, and again whenever a node refuses them. Concurrent requests
    /// share one call to the credential provider.
    /// </summary>
    public Func<CancellationToken, ValueTask<RaftStoreCredentials>>? CredentialProvider { get; set; }

    /// <summary>
    /// A PEM file with the CAs to trust; null for the system's trust store. An intermediate CA is trusted even without
    /// its root.
    /// </summary>
    /// <remarks>
    /// The client notices within a second when this file, <see cref="CertificateFile"/> or <see cref="KeyFile"/>
    /// changes, and opens new connections. If the new content cannot be used, it logs a warning and keeps the old.
    /// </remarks>
    public string? CaFile { get; set; }

    /// <summary>A PEM file with the client certificate, followed by its intermediate CAs; null for none.</summary>
    public string? CertificateFile { get; set; }

    /// <summary>
    /// A PEM file with the certificate's private key; null if the key is in <see cref="CertificateFile"/>.
    /// </summary>
    public string? KeyFile { get; set; }

    /// <summary>
    /// TLS options to use instead of <see cref="CaFile"/>, <see cref="CertificateFile"/> and <see cref="KeyFile"/>.
    /// Like those, they need https in all <see cref="Endpoints"/>.
    /// </summary>
    public SslClientAuthenticationOptions? Tls { get; set; }

    internal bool UsesTls => (Tls ?? (object?)CaFile ?? CertificateFile) is not null;

    /// <summary>
    /// Pins the client to the cluster with this id, as <c>kvctl status</c> shows it. A pinned client does not follow a
    /// restore. If null, the client adopts the cluster at its endpoints, and later switches only to a cluster that was
    /// restored from that one.
    /// </summary>
    public string? ClusterId { get; set; }

    /// <summary>
    /// The <see cref="IRaftStoreClient.Cluster"/> of an earlier client; null for none. The new client accepts only that
    /// cluster, or one that was restored from it. <see cref="ClusterId"/> takes precedence.
    /// </summary>
    public ClusterPosition? LastSeenCluster { get; set; }

    /// <summary>False to stay with the first cluster seen, even without <see cref="ClusterId"/>.</summary>
    internal bool FollowsRestores { get; set; } = true;

    /// <summary>
    /// How long the client's cluster must stay without a leader before the client switches to a restored one. This is
    /// longer than an election, and longer than the 3.3 s between renewals of a lock with the default TTL. So a holder
    /// learns of the restore before another client switches.
    /// </summary>
    internal TimeSpan RestoreDelay { get; set; } = TimeSpan.FromSeconds(5);

    /// <summary>
    /// Allows endpoints that are not members of the cluster. By default, requests fail if at least half of the
    /// endpoints are both unreachable and missing from the member list, because the client may then have reached the
    /// wrong cluster.
    /// </summary>
    public bool EndpointsAreGuesses { get; set; }

    /// <summary>
    /// Whether writes are numbered in a server session, so that the client can repeat them and each takes effect once;
    /// true by default. If false, a write that gets no response is not repeated, and fails with
    /// <see cref="WriteOutcome.Unknown"/>. A full store may refuse to open a session. The client can safely retry only
    /// its first 256 writes without a session.
    /// </summary>
    public bool ExactlyOnce { get; set; } = true;

    /// <summary>
    /// Whether requests share HTTP/2 connections, normally one or two per node; true by default. The client falls back
    /// to HTTP/1.1 for a proxy that refuses HTTP/2. Over HTTP/1.1, at most 32 writes and 12 linearizable reads run at a
    /// time, and each watch and lock wait needs a connection.
    /// </summary>
    public bool UseHttp2 { get; set; } = true;

    /// <summary>
    /// The default fence. Calls that change keys or revoke a lease fail unless this lock is still held. A call's own
    /// fence overrides it.
    /// </summary>
    public Fence? Fence { get; set; }

    /// <summary>
    /// How long one call may take, retries included. The default of 10 s is twice the server's own request timeout. In
    /// a burst, calls queue in the client. The time in the queue does not count while earlier calls get responses, but
    /// a call waits there for at most six times this long.
    /// </summary>
    public TimeSpan Timeout { get; set; } = TimeSpan.FromSeconds(10);

    /// <summary>
    /// How long a repeatable request waits for one node before it tries the next node. The default is 2 s, and the wait
    /// doubles after each timeout. The client detects a frozen or isolated node long before this timeout, and switches
    /// to another node.
    /// </summary>
    public TimeSpan AttemptTimeout { get; set; } = TimeSpan.FromSeconds(2);

    /// <summary>
    /// How long opening a TCP connection to one node may take; 1 s by default. A TLS handshake may take 10 s, or this
    /// time if it is longer.
    /// </summary>
    public TimeSpan ConnectTimeout { get; set; } = TimeSpan.FromSeconds(1);

    /// <summary>
    /// The first backoff after all endpoints have failed once; 40 ms by default. The backoff has jitter, and doubles
    /// until it is 8 times this value.
    /// </summary>
    public TimeSpan RetryDelay { get; set; } = TimeSpan.FromMilliseconds(40);

    /// <summary>
    /// A call fails early if all endpoints refuse the connection this many times in a row. Failing early suits
    /// command-line tools. If null (the default), the client keeps trying until <see cref="Timeout"/>.
    /// </summary>
    public int? UnreachableRounds { get; set; }

    /// <summary>
    /// The largest accepted response, in bytes. The default of 32 MiB is enough for the largest possible value.
    /// </summary>
    public int MaxResponseBytes { get; set; } = 32 * 1024 * 1024;

    /// <summary>
    /// Adjusts, wraps or replaces an HTTP handler. The function is called once for each of the client's connection
    /// pools, and the client disposes of the result. Do not add retries: the client has its own.
    /// </summary>
    public Func<SocketsHttpHandler, HttpMessageHandler>? ConfigureHandler { get; set; }

    /// <summary>
    /// Converts the values of typed calls, such as <c>GetAsync&lt;T&gt;</c>; JSON by default. A trimmed or native
    /// application needs a <see cref="RaftStoreJsonSerializer"/> with its source-generated context.
    /// </summary>
    public RaftStoreSerializer Serializer { get; set; } = RaftStoreSerializer.Default;

    /// <summary>The clock for timeouts, backoff, probes and leases.</summary>
    public TimeProvider TimeProvider { get; set; } = TimeProvider.System;

    /// <summary>
    /// Creates the logger of the category <c>RaftStore.Client</c>; null for no logs. Keys, values and credentials are
    /// never logged.
    /// </summary>
    public ILoggerFactory? LoggerFactory { get; set; }

    /// <summary>
    /// Reads a connection string, such as <c>http://a:7400,http://b:7400;User=web;Password=secret</c>.
    /// </summary>
    /// <inheritdoc cref="ApplyConnectionString" path="/remarks"/>
    /// <exception cref="ArgumentException">
    /// The string is malformed. The exception message names the invalid part of the connection string, and never
    /// contains a secret.
    /// </exception>
    public static RaftStoreClientOptions Parse(string connectionString)
    {
        RaftStoreClientOptions options = new();
        options.ApplyConnectionString(connectionString);
        return options;
    }

    /// <summary>Applies a connection string. Options that the string does not mention keep their values.</summary>
    /// <remarks>
    /// The string has <c>Name=value</c> parts, separated by semicolons. The names are case-insensitive: Endpoints,
    /// User, Password, PasswordFile, Token, TokenFile, Tls, CaFile, CertificateFile, KeyFile, ClusterId, Zone,
    /// DiscoverMembers, ExactlyOnce, UseHttp2, Timeout, AttemptTimeout and ConnectTimeout. If the endpoints come first
    /// in the string, you can omit <c>Endpoints=</c>. An endpoint without a scheme uses port 7400 by default, and https
    /// if there is a TLS file or <c>Tls=true</c>. Times look like <c>500ms</c> or <c>10s</c>. If a value contains a
    /// semicolon, enclose the value in quotes. Inside a quoted value, write the quote character twice.
    /// </remarks>
    /// <exception cref="ArgumentException">
    /// The string is malformed. The exception message names the invalid part of the connection string, and never
    /// contains a secret.
    /// </exception>
    public void ApplyConnectionString(string connectionString) => ConnectionString.Apply(connectionString, this);

    /// <summary>Checks the options and reads the TLS files, as the client's constructor does.</summary>
    /// <exception cref="ArgumentException">
    /// An option is invalid. The message names the option, and never shows a secret.
    /// </exception>
    public void Validate()
    {
        Require(Endpoints is { Count: > 0 }, "Endpoints is empty. Give at least one, such as http://127.0.0.1:7400.");
        foreach (Uri? endpoint in Endpoints)
        {
            Require(
                IsEndpoint(endpoint),
                $"Endpoints: {ConnectionString.Show(endpoint?.OriginalString ?? "")} is not http://HOST:PORT or https://HOST:PORT."
            );
        }

        Require(Password is null || PasswordFile is null, "Give either Password or PasswordFile.");
        Require(Token is null || TokenFile is null, "Give either Token or TokenFile.");
        Require((User is null) == ((Password ?? PasswordFile) is null), "User and Password must be given together.");
        Require(
            new object?[] { User, Token ?? TokenFile, CredentialProvider }.Count(given => given is not null) <= 1,
            "Give one of User, Token and CredentialProvider."
        );

        // Reading throws if the credentials or their files are invalid.
        _ = ReadCredentials();
        Require(
            LastSeenCluster is null || HeaderValueValidator.IsVisibleAscii(LastSeenCluster.ClusterId),
            "LastSeenCluster has an invalid id."
        );
        Require(
            ClusterId is null || HeaderValueValidator.IsVisibleAscii(ClusterId),
            "ClusterId must be the id that kvctl status shows."
        );
        Require(
            Zone is null || HeaderValueValidator.IsVisibleAscii(Zone),
            "Zone must be the name of a zone, as kvctl status shows it, or null."
        );
        RequireTime(Timeout, nameof(Timeout));
        RequireTime(AttemptTimeout, nameof(AttemptTimeout));
        RequireTime(ConnectTimeout, nameof(ConnectTimeout));
        RequireTime(RetryDelay, nameof(RetryDelay));
        Require(UnreachableRounds is null or > 0, "UnreachableRounds must be at least 1.");
        Require(MaxResponseBytes > 0, "MaxResponseBytes must be at least 1.");
        Require(Serializer is not null, "Serializer must not be null.");
        Require(TimeProvider is not null, "TimeProvider must not be null.");
        Require(KeyFile is null || CertificateFile is not null, "KeyFile needs CertificateFile.");
        Require(
            (CaFile ?? CertificateFile) is null || Tls is null,
            "Give either Tls, or CaFile, CertificateFile and KeyFile."
        );
        Require(
            !UsesTls || Endpoints.All(endpoint => endpoint.Scheme == Uri.UriSchemeHttps),
            "Tls, CaFile and CertificateFile need https:// in Endpoints."
        );

        // Reading throws if a TLS file is missing or invalid.
        _ = PemFiles.Read(this);
    }

    /// <summary>Copies the options.</summary>
    public RaftStoreClientOptions Clone()
    {
        var copy = (RaftStoreClientOptions)MemberwiseClone();
        copy.Endpoints = [.. Endpoints ?? []];
        return copy;
    }

    /// <summary>The endpoints and the user, without any secret.</summary>
    public override string ToString() =>
        string.Join(
            ',',
            (Endpoints ?? []).Where(IsEndpoint).Select(endpoint => endpoint.GetLeftPart(UriPartial.Authority))
        )
        + (User is null ? "" : $";User={User}")
        + (Password is null ? "" : ";Password=***")
        + (Token is null ? "" : ";Token=***");

    internal static bool IsEndpoint(Uri? endpoint) =>
        endpoint is { IsAbsoluteUri: true, Scheme: "http" or "https", PathAndQuery: "/", UserInfo: "", Fragment: "" };

    /// <exception cref="ArgumentException">
    /// The credentials are malformed, or their file is missing or empty.
    /// </exception>
    internal RaftStoreCredentials? ReadCredentials()
    {
        string? token = Token ?? ReadSecret(TokenFile, nameof(TokenFile))?.Trim();
        if (token is not null)
        {
            return RaftStoreCredentials.FromToken(token);
        }

        if (User is null)
        {
            return null;
        }

        string password = Password ?? ReadSecret(PasswordFile, nameof(PasswordFile)) ?? "";
        return RaftStoreCredentials.FromPassword(User, password);
    }

    private static string? ReadSecret(string? path, string name)
    {
        try
        {
            string? secret = path is null ? null : File.ReadAllText(path).TrimEnd('\r', '\n');
            if (secret is "")
            {
                throw new ArgumentException($"{name} '{path}' is empty.");
            }

            return secret;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw new ArgumentException($"{name} '{path}' cannot be read: {e.Message}", e);
        }
    }

    private static void RequireTime(TimeSpan time, string name) =>
        Require(time > TimeSpan.Zero && time <= MaxTime, $"{name} must be above 0, up to 24 days.");

    private static void Require(bool holds, string message)
    {
        if (!holds)
        {
            throw new ArgumentException(message);
        }
    }
}
