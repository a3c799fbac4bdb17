namespace RaftStore.Client.Tests.Fakes;

internal static class Clients
{
    /// <summary>A client that sends only what a test asks for, as kvctl's does: no session and no discovery.</summary>
    public static RaftStoreClient Plain(RaftStoreClientOptions options)
    {
        (options.ExactlyOnce, options.DiscoverMembers, options.UnreachableRounds) = (false, false, 4);
        return new RaftStoreClient(options);
    }

    /// <summary>A client with sessions and generous limits.</summary>
    public static RaftStoreClient Default(Uri[] endpoints, Action<RaftStoreClientOptions>? configure = null)
    {
        RaftStoreClientOptions options = new()
        {
            Endpoints = endpoints,
            ClusterId = "c1",
            DiscoverMembers = false,
            Timeout = TimeSpan.FromMinutes(5),
            AttemptTimeout = TimeSpan.FromMinutes(5),
            ConnectTimeout = TimeSpan.FromSeconds(30),
            RetryDelay = TimeSpan.FromMilliseconds(1),
        };
        configure?.Invoke(options);
        return new RaftStoreClient(options);
    }

    /// <summary>Completes when a token is cancelled.</summary>
    public static Task CancelledAsync(CancellationToken token) =>
        Eventually.HoldsAsync("it is cancelled", () => token.IsCancellationRequested);

    /// <summary>A client with generous limits, so that no test depends on a quick machine.</summary>
    public static RaftStoreClient WithLongTimeouts(params Uri[] endpoints) =>
        Plain(
            new RaftStoreClientOptions
            {
                Endpoints = endpoints,
                ClusterId = "c1",
                Timeout = TimeSpan.FromSeconds(30),
                AttemptTimeout = TimeSpan.FromSeconds(30),
                ConnectTimeout = TimeSpan.FromSeconds(30),
                RetryDelay = TimeSpan.FromMilliseconds(1),
            }
        );

    /// <summary>A client that gives up soon, for tests of timeouts.</summary>
    public static RaftStoreClient Hasty(TimeSpan timeout, params Uri[] endpoints) =>
        Plain(
            new RaftStoreClientOptions
            {
                Endpoints = endpoints,
                ClusterId = "c1",
                Timeout = timeout,
                AttemptTimeout = timeout / 3,
                ConnectTimeout = TimeSpan.FromSeconds(30),
                RetryDelay = TimeSpan.FromMilliseconds(1),
            }
        );

    /// <summary>A client whose time passes only when the test says so, however slow the machine is.</summary>
    public static RaftStoreClient OnClock(ManualClock clock, TimeSpan timeout, Uri endpoint) =>
        Plain(
            new RaftStoreClientOptions
            {
                Endpoints = [endpoint],
                ClusterId = "c1",
                Timeout = timeout,
                ConnectTimeout = TimeSpan.FromSeconds(30),
                TimeProvider = clock,
            }
        );

    /// <summary>
    /// Runs a test with a short timeout. On a busy machine that may end before the servers have seen the call: then the
    /// test runs again with twice the time.
    /// </summary>
    /// <param name="test">Returns false if the servers had not seen the call in time.</param>
    public static async Task WithEnoughTimeAsync(Func<TimeSpan, Task<bool>> test)
    {
        var timeout = TimeSpan.FromMilliseconds(500);
        while (!await test(timeout))
        {
            timeout *= 2;
            Assert.True(timeout < TimeSpan.FromMinutes(2), $"The servers did not see the call within {timeout / 2}.");
        }
    }

    public static async Task<RaftStoreException> FailsAsync(Func<Task> call) =>
        await Assert.ThrowsAsync<RaftStoreException>(call);
}
