using Grpc.Core;
using Grpc.Net.Client;
using RaftStore.Etcd;

namespace RaftStore.Kvctl.Migration;

/// <summary>A gRPC client for etcd or RaftStore. It retries a failed call on the next endpoint, so every call must be idempotent.</summary>
/// <param name="endpoints">The store's client addresses.</param>
/// <param name="timeout">How long one attempt may take.</param>
internal sealed class EtcdClient(IReadOnlyList<Uri> endpoints, EtcdCredentials access, TimeSpan timeout) : IDisposable
{
    /// <summary>How many times each endpoint is tried before a call fails.</summary>
    private const int MaxRounds = 4;

    private static readonly TimeSpan RetryDelay = TimeSpan.FromMilliseconds(300);

    private readonly GrpcChannel[] _channels = [.. endpoints.Select(access.Connect)];
    private Metadata _headers = access.Token is { } token ? new Metadata { { "token", token } } : [];
    private int _current;

    /// <summary>The endpoints, for messages.</summary>
    public string Name => string.Join(", ", endpoints.Select(endpoint => endpoint.Authority));

    /// <inheritdoc/>
    public void Dispose()
    {
        foreach (GrpcChannel channel in _channels)
        {
            channel.Dispose();
        }
    }

    /// <summary>Authenticates, if there is a user.</summary>
    /// <exception cref="EtcdException">The password is wrong, or no endpoint responds.</exception>
    public async Task LogInAsync(CancellationToken cancellationToken)
    {
        if (access.User?.Split(':', 2) is not [var user, var password])
        {
            return;
        }

        _headers = [];
        AuthenticateRequest request = new() { Name = user, Password = password };
        _headers = new Metadata { { "token", (await CallAsync(EtcdMethods.Authenticate, request, cancellationToken)).Token ?? "" } };
    }

    /// <exception cref="EtcdException">The store refuses the call, or no endpoint responds.</exception>
    public Task<TResponse> CallAsync<TRequest, TResponse>(Method<TRequest, TResponse> method, TRequest request, CancellationToken cancellationToken)
        where TRequest : class
        where TResponse : class
        => RetryAsync(async (calls, end) =>
        {
            using var deadline = CancellationTokenSource.CreateLinkedTokenSource(end);
            deadline.CancelAfter(timeout);
            return await calls.AsyncUnaryCall(method, host: null, new CallOptions(_headers, cancellationToken: deadline.Token), request);
        }, cancellationToken);

    /// <summary>Opens a stream and uses it until <paramref name="use"/> returns. A stream that breaks is opened again.</summary>
    /// <exception cref="EtcdException">As for <see cref="CallAsync"/>.</exception>
    public Task<TResult> StreamAsync<TRequest, TResponse, TResult>(
        Method<TRequest, TResponse> method, Func<AsyncDuplexStreamingCall<TRequest, TResponse>, Task<TResult>> use, CancellationToken cancellationToken)
        where TRequest : class
        where TResponse : class
        => RetryAsync(async (calls, end) =>
        {
            using var call = calls.AsyncDuplexStreamingCall(method, host: null, new CallOptions(_headers, cancellationToken: end));
            return await use(call);
        }, cancellationToken);

    private async Task<T> RetryAsync<T>(Func<CallInvoker, CancellationToken, Task<T>> call, CancellationToken cancellationToken)
    {
        for (int attempt = 1; ; attempt++)
        {
            int current = _current;
            try
            {
                return await call(_channels[current].CreateCallInvoker(), cancellationToken);
            }
            catch (RpcException e)
            {
                cancellationToken.ThrowIfCancellationRequested();
                bool isTransient = e.StatusCode is StatusCode.Unavailable or StatusCode.DeadlineExceeded or StatusCode.Cancelled;
                bool isLogin = e.StatusCode == StatusCode.Unauthenticated && access.User is not null;
                if ((!isTransient && !isLogin) || attempt >= MaxRounds * _channels.Length)
                {
                    throw new EtcdException(isTransient && !e.Status.Detail.StartsWith("etcdserver", StringComparison.Ordinal)
                        ? $"{Name} does not respond. Is it up, and is this its client address?"
                        : $"{endpoints[current].Authority} refused: {e.Status.Detail}", e.StatusCode);
                }

                if (isLogin)
                {
                    await LogInAsync(cancellationToken);
                }

                _current = (current + 1) % _channels.Length;
                await Task.Delay(RetryDelay, cancellationToken);
            }
        }
    }
}

/// <summary>A store refused a call, or did not respond.</summary>
/// <param name="message">Names the store, and says what is wrong.</param>
internal sealed class EtcdException(string message, StatusCode code) : Exception(message)
{
    public StatusCode Code { get; } = code;

    /// <summary>True if the caller is not authenticated, or lacks a permission. etcd reports a missing or wrong login as an invalid argument.</summary>
    public bool IsDenied => Code is StatusCode.PermissionDenied or StatusCode.Unauthenticated
        || Message.Contains("user name is empty", StringComparison.Ordinal) || Message.Contains("authentication failed", StringComparison.Ordinal);
}
