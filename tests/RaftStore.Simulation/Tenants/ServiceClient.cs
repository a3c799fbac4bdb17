using System.Net;
using RaftStore.Kv.Auth;
using RaftStore.Kv.Commands;
using RaftStore.Services.Accounts;
using RaftStore.Services.Auth;
using RaftStore.Services.Errors;
using RaftStore.Services.Keys;
using RaftStore.Simulation.Machines;
using RaftStore.Simulation.Time;
using RaftStore.Simulation.Tracing;

namespace RaftStore.Simulation.Tenants;

/// <summary>Serves a request inside a machine's process, as an endpoint of the server does.</summary>
internal delegate ValueTask<(T Value, Problem? Problem)> Handler<T>(SimulatedServices host, ServiceCallContext call);

/// <summary>
/// Sends the requests of one client to random machines, in place of sockets and Kestrel. Any number of requests may be
/// in progress.
/// </summary>
/// <param name="user">The account, whose password is <see cref="PasswordOf"/>.</param>
/// <param name="address">Distinguishes clients of a run without accounts.</param>
/// <param name="seed">Distinguishes the random choices of clients with the same user and address.</param>
internal sealed class ServiceClient(ClientContext context, string user, int address, int seed = 0)
{
    private const int RetryMs = 50;

    private static readonly Problem Refused = new(ProblemType.ShuttingDown, "The connection was refused.");
    private static readonly Problem Lost = new(ProblemType.Timeout, "The connection was lost.");

    private readonly RandomStream _random = context.RandomFor($"client {seed} of {user} at {address}");
    private string? _token;

    public string User => user;

    /// <summary>The number of connections that the client spreads its requests over.</summary>
    public int Connections { get; init; } = 1;

    public static string PasswordOf(string user) => $"password of {user}";

    /// <summary>A machine that accepts clients; null if there is none.</summary>
    public SimulatedServices? DrawHost() =>
        context.World.DrawRunning(_random)?.Services is { Node.State.IsNewReadReplica: false } host ? host : null;

    /// <summary>Tries once to log in. After a success, all requests carry the new token.</summary>
    public async Task<Problem?> LogInAsync(string password)
    {
        (NewToken? made, Problem? problem) = await CallAsync<NewToken?>(
            (host, call) => host.Accounts.LogInAsync(call, user, password, CancellationToken.None),
            RequiredPermission.None
        );
        _token = made?.Token ?? _token;
        return problem;
    }

    /// <summary>Repeats a request until it succeeds.</summary>
    public async Task RetryAsync(Func<Task<Problem?>> request)
    {
        while (await request() is { } problem)
        {
            SimAssert.That(
                problem.Type.Status >= 500 || problem.Type == ProblemType.RateLimited,
                $"a valid request of {user} is refused: {problem.Detail}"
            );
            await context.DelayAsync(RetryMs);
        }
    }

    public Task<(KvResult Result, Problem? Problem)> PutAsync(string key, byte[] value, WriteGuard? guard = null) =>
        WriteAsync(
            (host, call) =>
                host.Store.WriteAsync(call with { Guard = guard }, new PutCommand(Encoding.ASCII.GetBytes(key), value))
        );

    public Task<(KvResult Result, Problem? Problem)> WriteAsync(
        IKvCommand command,
        RequiredPermission permission = RequiredPermission.Keys
    ) =>
        WriteAsync(
            (host, call) =>
                command is KvTransaction transaction
                    ? host.Store.TransactAsync(call, transaction)
                    : host.Store.WriteAsync(call, command),
            permission
        );

    public async Task<(KvResult Result, Problem? Problem)> WriteAsync(
        Func<SimulatedServices, ServiceCallContext, ValueTask<ChangeOutcome>> write,
        RequiredPermission permission = RequiredPermission.Keys
    )
    {
        (KvResult result, Problem? problem) = await CallAsync<KvResult>(
            async (host, call) =>
            {
                using ChangeOutcome outcome = await write(host, call);
                return (outcome.Result, outcome.Problem);
            },
            permission
        );
        context.Counts.WritesApplied += problem is null ? 1 : 0;
        context.Counts.WritesUnknown += problem?.Type.LeavesOutcomeUnknown == true ? 1 : 0;
        context.Counts.WritesNotApplied += problem?.Type.LeavesOutcomeUnknown == false ? 1 : 0;
        return (result, problem);
    }

    /// <summary>A linearizable read of one key.</summary>
    public async Task<((StoredItem? Item, long Revision) Value, Problem? Problem)> GetAsync(string key)
    {
        ((StoredItem?, long) value, Problem? problem) = await CallAsync<(StoredItem?, long)>(
            async (host, call) =>
            {
                using ReadOutcome read = await host.Store.ReadAsync(
                    call,
                    new ReadConstraints(IsStale: false) { ReadsKeys = true }
                );
                return read.Reader is not { } reader
                    ? (default, read.Problem)
                    : (
                        (
                            reader.TryGet(Encoding.ASCII.GetBytes(key), reader.View.Revision, out StoredItem item)
                                ? item
                                : null,
                            reader.View.Revision
                        ),
                        null
                    );
            }
        );
        context.Counts.ReadsCompleted += problem is null ? 1 : 0;
        context.Counts.ReadsRefused += problem is null ? 0 : 1;
        return (value, problem);
    }

    /// <summary>Opens a stream of watches. The caller must close it.</summary>
    public WatchConnection Watch(bool isGrpc)
    {
        WatchConnection connection = new(context, DrawHost(), isGrpc);
        context.Start(async () =>
        {
            (_, Problem? problem) = await CallAsync<bool>(
                connection.Host,
                RequiredPermission.Keys,
                connection.ServeAsync
            );
            connection.Close(problem);
        });
        return connection;
    }

    public Task<(T? Value, Problem? Problem)> CallAsync<T>(
        Handler<T> handle,
        RequiredPermission permission = RequiredPermission.Keys
    ) => CallAsync(DrawHost(), permission, handle);

    private async Task<(T? Value, Problem? Problem)> CallAsync<T>(
        SimulatedServices? host,
        RequiredPermission permission,
        Handler<T> handle
    )
    {
        if (host is null)
        {
            await context.DelayAsync(RetryMs);
            return (default, Refused);
        }

        TaskCompletionSource<(T?, Problem?)> response = new(TaskCreationOptions.RunContinuationsAsynchronously);
        using CancellationTokenRegistration losing = host.Ended.Register(() => response.TrySetResult((default, Lost)));
        Caller anonymous = new(0, null, new IPAddress(address))
        {
            Connection = (address << 8) + _random.Below(Connections),
        };
        host.Start(async () =>
            response.TrySetResult(await ServeAsync(host, new ServiceCallContext(anonymous, permission), handle))
        );
        (T? value, Problem? problem) = await response.Task;

        // I15: a token lasts for the login's time to live, which is far longer than a run and than any step of a clock.
        SimAssert.That(problem?.IsTokenInvalid != true, $"{host.Node.Id} rejects the token of {user}");
        context.World.Trace.Note(((long)address << 16) + (problem?.Type.Status ?? 0));
        return (value, problem);
    }

    private async Task<(T?, Problem?)> ServeAsync<T>(SimulatedServices host, ServiceCallContext call, Handler<T> handle)
    {
        (Caller caller, Problem? problem) =
            _token is null || call.Permission == RequiredPermission.None
                ? (call.Caller, null)
                : await host.Authenticator.IdentifyAsync(
                    call.Caller,
                    host.Permissions.Rules,
                    _token,
                    extendsLogin: true
                );
        call = call with { Caller = caller };
        if ((problem ?? host.Permissions.Check(call)) is { } refused)
        {
            return (default, refused);
        }

        try
        {
            return await handle(host, call);
        }
        catch (AccessDeniedException denied)
        {
            return (default, Authorizer.Refuse(denied.IsAuthenticated));
        }
    }
}
