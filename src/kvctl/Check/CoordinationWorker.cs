using RaftStore.Verification.Coordination;

namespace RaftStore.Kvctl.Check;

/// <summary>
/// A client of leases, sessions, locks or a quota. Sends one request at a time to the nodes in turn, and records the
/// responses. Not thread-safe.
/// </summary>
internal abstract class CoordinationWorker(CheckContext load, int seed)
{
    /// <summary>
    /// The pause before each request. Pausing keeps the coordination clients' share of the load small.
    /// </summary>
    private static readonly TimeSpan RequestDelay = TimeSpan.FromMilliseconds(20);

    private int _lastNodeIndex;

    /// <summary>The leases, sessions or locks that were granted to this client.</summary>
    public List<Lifetime> Lifetimes { get; } = [];

    /// <summary>The lease that must still be revoked; 0 for none.</summary>
    public long OpenLease { get; private set; }

    protected Random Random { get; } = new(seed);

    /// <summary>Runs until <c>stop</c> is cancelled or the run reaches its maximum number of operations.</summary>
    public async Task RunAsync(CancellationToken stop)
    {
        try
        {
            while (true)
            {
                await UseOneAsync(stop);
                OpenLease = 0;
            }
        }
        catch (OperationCanceledException)
        {
            // The run is over.
        }
    }

    /// <summary>Acquires one lease, session or lock, and uses it until it expires or is released.</summary>
    protected abstract Task UseOneAsync(CancellationToken stop);

    /// <summary>
    /// Records a grant. Returns the list in which the caller records all later requests for the same lease, session or
    /// lock.
    /// </summary>
    protected List<CoordinationCall> Begin(CoordinationCall grant, long ttlMs)
    {
        List<CoordinationCall> calls = [grant];
        Lifetimes.Add(new Lifetime(ttlMs * 1000, calls));
        OpenLease = grant.Lease;
        return calls;
    }

    /// <summary>Asks for a new lease.</summary>
    protected Task<CoordinationCall> GrantAsync(int ttlMs, CancellationToken stop)
    {
        Request grant = new(CallKind.Grant, HttpMethod.Post, "/v1/leases", $$"""{"ttl":"{{ttlMs}}ms"}""")
        {
            Read = (done, json) => done with { Lease = IdOf(json, "id") },
        };
        return SendAsync(grant, stop);
    }

    protected Task<CoordinationCall> RenewAsync(long lease, CancellationToken stop) =>
        SendAsync(
            new(CallKind.Renewal, HttpMethod.Post, $"/v1/leases/{lease}/keepalive")
            {
                GoneErrors = ["lease-not-found"],
            },
            stop
        );

    protected static long IdOf(JsonElement json, string name) =>
        long.Parse(json.GetProperty(name).ToString(), CultureInfo.InvariantCulture);

    /// <summary>Sends a request once. A request in flight is not cancelled when the run stops.</summary>
    /// <exception cref="OperationCanceledException">The run ended before the request was sent.</exception>
    protected async Task<CoordinationCall> SendAsync(Request request, CancellationToken stop)
    {
        await Task.Delay(RequestDelay, stop);
        if (!await load.TakeTurnAsync(stop))
        {
            throw new OperationCanceledException();
        }

        using HttpRequestMessage message = new(request.Method, request.Target);

        // Give every write a body, because the HTTP handler may automatically resend a request that has none.
        message.Content =
            request.Method == HttpMethod.Get
                ? null
                : new StringContent(request.Body, Encoding.UTF8, "application/json");
        foreach ((string name, string value) in request.Headers)
        {
            message.Headers.Add(name, value);
        }

        NodeConnection node = NextNode();
        long sentUs = load.NowUs;
        (bool IsOk, byte[] Body)? response = await node.SendAsync(message);
        CoordinationCall unknown = new(
            request.Kind,
            CallOutcome.Unknown,
            node.Node.Name,
            SentUs: sentUs,
            CompletedUs: load.NowUs
        );
        try
        {
            return response switch
            {
                (true, var body) => request.Read(unknown with { Outcome = CallOutcome.Done }, JsonElement.Parse(body)),
                (false, var body) => unknown with { Outcome = OutcomeOf(request, JsonElement.Parse(body)) },
                null => unknown,
            };
        }
        catch (Exception exception)
            when (exception
                    is JsonException
                        or InvalidOperationException
                        or KeyNotFoundException
                        or FormatException
                        or OverflowException
            )
        {
            // If the response body is invalid, the outcome is unknown.
            return unknown;
        }
    }

    private static CallOutcome OutcomeOf(Request request, JsonElement problem)
    {
        if (request.GoneErrors.Any(name => problem.GetProperty("type").ValueEquals("urn:raftstore:error:" + name)))
        {
            return CallOutcome.Gone;
        }

        if (problem.TryGetProperty("outcome", out JsonElement outcome) && outcome.ValueEquals("not-applied"))
        {
            return CallOutcome.NotApplied;
        }

        return CallOutcome.Unknown;
    }

    /// <summary>
    /// Picks the next node round-robin. Skips nodes that are in backoff after a failure, unless all nodes are in
    /// backoff.
    /// </summary>
    private NodeConnection NextNode()
    {
        IEnumerable<int> turns = Enumerable
            .Range(_lastNodeIndex + 1, load.Nodes.Count)
            .Select(turn => turn % load.Nodes.Count);

        // False sorts before true, so this is the first node that is not in backoff, or else the first node.
        _lastNodeIndex = turns.MinBy(node => load.Nodes[node].BackoffUntilUs > load.NowUs);
        return load.Nodes[_lastNodeIndex];
    }

    /// <summary>An HTTP request, and the way to interpret its response.</summary>
    protected sealed record Request(CallKind Kind, HttpMethod Method, string Target, string Body = "")
    {
        public IReadOnlyList<(string Name, string Value)> Headers { get; init; } = [];

        /// <summary>
        /// The error codes that are recorded as the outcome <see cref="CallOutcome.Gone"/>: the lease, session or lock
        /// has ended, or the quota is full.
        /// </summary>
        public IReadOnlyList<string> GoneErrors { get; init; } = [];

        /// <summary>Copies the fields of a successful response into the call.</summary>
        public Func<CoordinationCall, JsonElement, CoordinationCall> Read { get; init; } = (done, _) => done;
    }
}
