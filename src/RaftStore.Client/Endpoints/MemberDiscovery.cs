namespace RaftStore.Client;

/// <summary>
/// Adds the addresses that the members advertise to the endpoints, learns the members' zones, and keeps both current.
/// </summary>
/// <remarks>Thread-safe.</remarks>
internal sealed class MemberDiscovery : IDisposable
{
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(30);

    /// <summary>
    /// How soon the member list is refreshed after a failure or an election. While a member's address is unknown,
    /// refreshes repeat with a backoff that starts at this value.
    /// </summary>
    private static readonly TimeSpan SoonDelay = TimeSpan.FromMilliseconds(500);

    /// <summary>
    /// The refresh backoff at which the client warns, once, that it has found no member in its own zone.
    /// </summary>
    private static readonly TimeSpan ZoneWarningDelay = 8 * SoonDelay;

    private readonly object _gate = new();
    private readonly ClientContext _context;
    private readonly RequestRunner _runner;
    private readonly ITimer _timer;
    private readonly TaskCompletionSource _first = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>The backoff after a refresh that fails or is incomplete.</summary>
    private TimeSpan _backoff = SoonDelay;

    private bool _hasWarned;

    /// <summary>
    /// When the next refresh begins; null before <see cref="StartAsync"/>. While a refresh is running, its due time
    /// stays in this field.
    /// </summary>
    private TimeSpan? _dueAt;

    public MemberDiscovery(ClientContext context, RequestRunner runner)
    {
        _context = context;
        _runner = runner;
        _timer = context.CreateTimer(() => _ = RefreshAsync());
    }

    /// <summary>Starts the first refresh, unless it has begun already.</summary>
    /// <returns>Completes when the first refresh has ended.</returns>
    public Task StartAsync()
    {
        lock (_gate)
        {
            if (_dueAt is null)
            {
                Schedule(TimeSpan.Zero);
            }
        }

        return _first.Task.OnPool();
    }

    /// <summary>Schedules an early refresh of the member list, because the members may have changed.</summary>
    public void Hurry()
    {
        lock (_gate)
        {
            if (_dueAt is { } dueAt && dueAt > _context.Now + SoonDelay)
            {
                Schedule(SoonDelay);
            }
        }
    }

    public void Dispose()
    {
        _timer.Dispose();
        _first.TrySetResult();
    }

    private async Task RefreshAsync()
    {
        // The next refresh follows after the backoff, unless this one shows that the full interval will do.
        TimeSpan next = _backoff;
        try
        {
            ApiRequest request = ApiRequest.Get("/v1/cluster", "discover") with
            {
                Lane = CallLane.Housekeeping,
                IsBackground = true,
            };
            ApiResponse response = await _runner.RunAsync(request, CancellationToken.None).ConfigureAwait(false);
            ClusterStatus cluster = response.Read(ApiJson.Default.ClusterStatus);

            // Credentials must never move from https to http.
            string scheme = _context.Options.Endpoints.Any(seed => seed.Scheme == Uri.UriSchemeHttps)
                ? Uri.UriSchemeHttps
                : Uri.UriSchemeHttp;
            Uri[] addresses =
            [
                .. cluster
                    .Members.Select(member =>
                        Uri.TryCreate(member.Client, UriKind.Absolute, out Uri? address) ? address : null
                    )
                    .Where(address => RaftStoreClientOptions.IsEndpoint(address) && address!.Scheme == scheme)
                    .OfType<Uri>(),
            ];
            bool isComplete =
                cluster.Leader is not null && cluster.Members.All(member => !string.IsNullOrEmpty(member.Client));

            // A node that has no leader may not know every member's address. If the member list is incomplete, keep the
            // old addresses too.
            _runner.Advertise(
                isComplete ? addresses : [.. addresses.Union(_runner.Endpoints.All.Select(node => node.Address))],
                cluster.Members
            );

            // The members of a new cluster publish their zones just after the first election.
            string? zone = _context.Options.Zone;
            bool lacksZone = zone is not null && cluster.Members.All(member => member.Zone != zone);
            if (lacksZone && _backoff >= ZoneWarningDelay && !_hasWarned)
            {
                _hasWarned = true;
                ClientLog.UnknownZone(_context.Log, zone!);
            }

            // Keep refreshing quickly while an address is unknown, or the client's zone may still appear.
            if (isComplete && (!lacksZone || _hasWarned))
            {
                next = Interval;
            }
        }
        catch (Exception e)
        {
            // Do not retry quickly with a wrong password, because the server would lock the user out.
            if (e is not RaftStoreException { IsTransient: true })
            {
                next = Interval;
            }

            ClientLog.BackgroundFailed(_context.Log, "discover", e);
        }

        _first.TrySetResult();
        lock (_gate)
        {
            _backoff = next == Interval ? SoonDelay : ClientContext.Min(2 * _backoff, Interval);
            Schedule(next);
        }
    }

    private void Schedule(TimeSpan delay)
    {
        _dueAt = _context.Now + delay;
        _timer.Change(delay, Timeout.InfiniteTimeSpan);
    }
}
