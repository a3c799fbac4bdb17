using RaftStore.Client.Tests.Fakes;

namespace RaftStore.Client.Tests.Configuration;

/// <summary>A credential provider that logs in through its own client, changes its token, or fails.</summary>
public sealed class LoginTests(NodeWithUsers node) : IClassFixture<NodeWithUsers>
{
    private static readonly Reply Refused = Reply.Problem(401, "unauthenticated", "not-applied");
    private static readonly Reply Held = Reply.Json(200, """{"name":"job","token":9,"lease":"5"}""");
    private static readonly Reply Done = Reply.Json(
        200,
        """{"revision":7,"version":1,"deleted":0}""",
        "RaftStore-Revision: 7"
    );
    private static readonly LockOptions Long = new() { Ttl = TimeSpan.FromHours(1) };

    // Defect: the login waited for the watch's first request, which waited for the login.
    [Fact]
    public async Task Watch_AsTheFirstCall_DoesNotBlockTheLogin()
    {
        using ScriptedServer server = Node(_ => Done);
        TaskCompletionSource watching = new();
        await using RaftStoreClient client = Client(server, watching.Task);

        _ = client.WatchAsync("k");
        watching.SetResult();

        Assert.True((await client.PutAsync("k", "v").WaitAsync(Eventually.Deadline)).Applied);
    }

    [Fact]
    public async Task Dispose_AfterTheLoginHasExpired_LogsInToReleaseTheLock()
    {
        using ScriptedServer server = Node(request =>
            request.Method == "POST" ? Held
            : request.Headers["Authorization"] == "Bearer t1" ? Refused
            : Done
        );
        RaftStoreClient client = Client(server, Task.CompletedTask);
        await client.Locks.AcquireAsync("job", Long);

        await client.DisposeAsync();

        Assert.Equal(
            ("DELETE", "Bearer t2"),
            (server.Requests[^1].Method, server.Requests[^1].Headers["Authorization"])
        );
    }

    [Fact]
    public async Task LogIn_ResponseLost_IsRepeated()
    {
        using ScriptedServer server = new((_, before) => before == 0 ? Reply.Close : Token(1));
        await using RaftStoreClient client = Clients.Default([server.Endpoint]);

        Assert.Equal("t1", (await client.Auth.LogInAsync("ada", "secret")).Token);
    }

    // Defect: the wait called the provider thousands of times per second.
    [Fact]
    public async Task Acquire_ProviderFailsDuringTheWait_PausesBetweenTheCalls()
    {
        int fetched = 0;
        using ScriptedServer server = new(request =>
            request.Method switch
            {
                "POST" => Reply.Json(202, """{"name":"job","token":0,"lease":"5"}"""),
                "GET" => Refused,
                _ => Done,
            }
        );
        await using RaftStoreClient client = Clients.Default([server.Endpoint], options =>
        {
            (options.ExactlyOnce, options.RetryDelay) = (false, TimeSpan.FromHours(1));
            options.CredentialProvider = _ =>
                Interlocked.Increment(ref fetched) == 1
                    ? new(RaftStoreCredentials.FromToken("t"))
                    : throw new IOException();
        });

        _ = client.Locks.AcquireAsync("job", Long);
        await Eventually.HoldsAsync("the provider has failed", () => fetched > 1);
        await Eventually.PassAsync(TimeSpan.FromMilliseconds(200));

        Assert.Equal(2, fetched);
    }

    // Defect: the wait ended with 403 instead of 401, so the client did not ask for a new token.
    [Fact]
    public async Task Acquire_TokenDeletedDuringTheWait_ContinuesWithANewToken()
    {
        int fetched = 0;
        await using RaftStoreClient client = node.Connect(options =>
            options.CredentialProvider = async cancellationToken =>
                RaftStoreCredentials.FromToken(
                    (
                        await node.Root.Auth.MakeTokenAsync(
                            $"job{++fetched}",
                            ["app"],
                            cancellationToken: cancellationToken
                        )
                    ).Token!
                )
        );
        ILockHandle held = await client.Locks.AcquireAsync("app/job", Long);
        Task<ILockHandle> waiting = client.Locks.AcquireAsync("app/job", Long);
        await Eventually.PassAsync(TimeSpan.FromMilliseconds(500));

        await node.Root.Auth.DeleteTokenAsync("job1");
        await held.DisposeAsync();

        Assert.True((await waiting.WaitAsync(Eventually.Deadline)).Fence.Token > held.Fence.Token);
    }

    private static Reply Token(int number) =>
        Reply.Json(200, $$"""{"token":"t{{number}}","expires":"2100-01-01T00:00:00Z"}""");

    /// <summary>A node that numbers its logins from 1, and gives all other requests to the script.</summary>
    private static ScriptedServer Node(Func<ScriptedRequest, Reply> script)
    {
        int logins = 0;
        return new ScriptedServer(request =>
            request.Target == "/v1/auth/login" ? Token(Interlocked.Increment(ref logins)) : script(request)
        );
    }

    private static RaftStoreClient Client(ScriptedServer server, Task mayLogIn)
    {
        RaftStoreClient? client = null;
        return client = Clients.Default([server.Endpoint], options =>
        {
            options.ExactlyOnce = false;
            options.CredentialProvider = async cancellationToken =>
            {
                await mayLogIn;
                return RaftStoreCredentials.FromToken(
                    (await client!.Auth.LogInAsync("ada", "secret", cancellationToken)).Token!
                );
            };
        });
    }
}
