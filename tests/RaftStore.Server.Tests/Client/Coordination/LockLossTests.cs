using RaftStore.Client.Tests.Fakes;

namespace RaftStore.Client.Tests.Coordination;

/// <summary>A holder learns of a loss before anybody else can get the lock, and no claim is left behind.</summary>
public sealed class LockLossTests
{
    private static readonly TimeSpan Ttl = TimeSpan.FromSeconds(10);
    private static readonly Reply Held = Reply.Json(200, """{"name":"job","token":9,"lease":"5"}""");
    private static readonly Reply Queued = Reply.Json(202, """{"name":"job","token":0,"lease":"5"}""");
    private static readonly Reply Renewed = Reply.Json(200, """{"id":"5","ttl":"10s"}""");
    private static readonly Reply Revoked = Reply.Json(200, """{"revision":7,"deleted":0}""");

    [Fact]
    public async Task Lost_NoTimerFires_IsCancelledBeforeTheTtlCountedFromSending()
    {
        ManualClock clock = new() { AreTimersStarved = true };
        using ScriptedServer server = new(request =>
        {
            clock.Advance(request.Method == "POST" ? Ttl * 0.4 : TimeSpan.Zero);
            return request.Method == "POST" ? Held : Revoked;
        });
        await using RaftStoreClient client = Client(server, clock);
        ILockHandle held = await client.Locks.AcquireAsync("job");
        CancellationToken lost = held.Lost;

        clock.Advance(Ttl * 0.54);
        Assert.False(held.Lost.IsCancellationRequested);
        clock.Advance(Ttl * 0.02);

        await Clients.CancelledAsync(lost);
    }

    [Fact]
    public async Task Acquire_GrantedAfterMoreThanItsTtl_IsRenewedBeforeItIsReturned()
    {
        ManualClock clock = new() { AreTimersStarved = true };
        using ScriptedServer server = new(request =>
        {
            clock.Advance(request.Method == "GET" ? Ttl * 1.5 : TimeSpan.Zero);
            return request.Method == "GET" ? Held
                : request.Target == "/v1/locks/job" ? Queued
                : Renewed;
        });
        await using RaftStoreClient client = Client(server, clock);

        ILockHandle held = await client.Locks.AcquireAsync("job");

        Assert.Equal(
            ("/v1/leases/5/keepalive", false),
            (server.Requests[^1].Target, held.Lost.IsCancellationRequested)
        );
        clock.Advance(Ttl * 0.96);
        Assert.True(held.Lost.IsCancellationRequested);
    }

    [Fact]
    public async Task Lost_LeaseRevoked_IsCancelledAtTheNextRenewal()
    {
        using ScriptedServer server = new(request =>
            request.Target == "/v1/locks/job" ? Held : Reply.Problem(404, "lease-not-found", "not-applied")
        );
        await using RaftStoreClient client = Client(server, new ManualClock());

        ILockHandle held = await client.Locks.AcquireAsync("job", new LockOptions { Ttl = TimeSpan.FromSeconds(1) });

        await Clients.CancelledAsync(held.Lost);
    }

    [Fact]
    public async Task ClientDisposed_CallbacksBlockAndThrow_LostFiresBeforeTheRelease()
    {
        CancellationToken lost = default;
        bool? wasLostAtRelease = null;
        using ScriptedServer server = new(request =>
        {
            wasLostAtRelease ??= request.Method == "DELETE" ? lost.IsCancellationRequested : null;
            return request.Method == "DELETE" ? Revoked : Held;
        });
        RaftStoreClient client = Client(server, new ManualClock());
        ILockHandle held = await client.Locks.AcquireAsync("job");
        TaskCompletionSource end = new();
        (lost = held.Lost).Register(() => end.Task.Wait());
        lost.Register(() => throw new InvalidOperationException());

        await client.DisposeAsync();
        await held.DisposeAsync();

        end.SetResult();
        Assert.True(wasLostAtRelease);
    }

    [Fact]
    public async Task Release_ResponseLostAndNoLeader_IsRepeated()
    {
        using ScriptedServer server = new(
            (_, before) =>
                before switch
                {
                    0 => Held,
                    1 => Reply.Close,
                    2 => Reply.Problem(504, "timeout", "unknown"),
                    _ => Revoked,
                }
        );
        await using RaftStoreClient client = Client(server, new ManualClock());

        await (await client.Locks.AcquireAsync("job", new LockOptions { Ttl = TimeSpan.FromHours(1) })).DisposeAsync();

        await Eventually.HoldsAsync("the release succeeds", () =>
            server.Requests.Count(request => request.Method == "DELETE") == 3
        );
    }

    [Fact]
    public async Task Acquire_CancelledBeforeTheResponse_RevokesItsClaim()
    {
        using CancellationTokenSource cancellation = new();
        TaskCompletionSource returned = new();
        using ScriptedServer server = new(request =>
        {
            cancellation.Cancel();
            returned.Task.Wait();
            return request.Method == "DELETE" ? Revoked : Held;
        });
        await using RaftStoreClient client = Client(server, new ManualClock());

        await Assert.ThrowsAsync<RaftStoreCanceledException>(() =>
            client.Locks.AcquireAsync("job", cancellation.Token)
        );
        returned.SetResult();

        await Eventually.HoldsAsync("the claim is revoked", () =>
            server.Requests[^1] is { Method: "DELETE", Target: "/v1/leases/5" }
        );
    }

    // Defect: the second claim had the first one's owner and so its lease, which a late revocation then ended.
    [Fact]
    public async Task Acquire_ClaimEndsWhileWaiting_MakesAClaimWithAnotherOwner()
    {
        using ScriptedServer server = new(
            (request, before) =>
                request.Target == "/v1/locks/job"
                    ? before == 0
                        ? Queued
                        : Held
                    : request.Method == "GET"
                        ? Reply.Silence
                        : Reply.Problem(404, "lease-not-found", "not-applied")
        );
        await using RaftStoreClient client = Client(server, new ManualClock());

        await client.Locks.AcquireAsync("job", new LockOptions { Ttl = TimeSpan.FromSeconds(1), Owner = "me" });

        Assert.Equal(
            2,
            server
                .Requests.Where(request => request.Target == "/v1/locks/job")
                .DistinctBy(request => request.BodyText)
                .Count()
        );
    }

    [Theory]
    [InlineData(null, "PROCESS:[0-9a-f]{16}")]
    [InlineData("me", @"me \(PROCESS:[0-9a-f]{16}\)")]
    public async Task Acquire_Owner_NamesTheHostAndTheProcess(string? label, string pattern)
    {
        using ScriptedServer server = new(request =>
            request.Target == "/v1/locks/job" ? Held : Reply.Problem(404, "lease-not-found", "not-applied")
        );
        await using RaftStoreClient client = Client(server, new ManualClock());

        await client.Locks.AcquireAsync("job", new LockOptions { Owner = label });

        string process = System.Text.RegularExpressions.Regex.Escape(
            $"{Environment.MachineName}:{Environment.ProcessId}"
        );
        Assert.Matches($"\"owner\":\"{pattern.Replace("PROCESS", process)}\"", server.Requests[0].BodyText);
    }

    private static RaftStoreClient Client(ScriptedServer server, ManualClock clock) =>
        Clients.Default([server.Endpoint], options => (options.TimeProvider, options.ExactlyOnce) = (clock, false));
}
