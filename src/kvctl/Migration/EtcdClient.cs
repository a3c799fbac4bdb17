using Grpc.Core;
using Grpc.Net.Client;
using RaftStore.Etcd;

namespace RaftStore.Kvctl.Migration;

/// <summary>A store with etcd's API. The mirror's randomized test implements this interface with a simulated store.</summary>
internal interface IEtcdClient
{
    /// <summary>The endpoints, for messages.</summary>
    string Name { get; }

    /// <summary>Calls a method. The request may be applied although the call fails, and may be sent more than once.</summary>
    /// <exception cref="EtcdException">The store refuses the call, or no endpoint responds.</exception>
    Task<TResponse> CallAsync<TRequest, TResponse>(Method<TRequest, TResponse> method, TRequest request, CancellationToken cancellationToken)
        where TRequest : class
        where TResponse : class;

    /// <summary>Starts to watch a range.</summary>
    IRevisionFeed Watch(EtcdKeyRange range, RevisionAssembler assembler);

    /// <summary>Finds out whether the store uses TLS, and whether it requires a client certificate. The store must have responded just before.</summary>
    Task<Protections> ReadTransportAsync(CancellationToken cancellationToken) => Task.FromResult(Protections.None);
}

/// <summary>A gRPC client for etcd or RaftStore. The client retries a failed call on the next endpoint, so every call must be idempotent.</summary>
/// <param name="endpoints">The store's client addresses.</param>
/// <param name="timeout">How long one attempt may take.</param>
internal sealed class EtcdClient(IReadOnlyList<Uri> endpoints, EtcdCredentials access, TimeSpan timeout) : IEtcdClient, IDisposable
{
    /// <summary>How many times each endpoint is tried before a call fails.</summary>
    private const int MaxRounds = 4;

    private static readonly TimeSpan RetryDelay = TimeSpan.FromMilliseconds(300);

    private readonly GrpcChannel[] _channels = [.. endpoints.Select(access.Connect)];

    /// <summary>The headers that authenticate each call; null until the user has logged in.</summary>
    private Metadata? _headers;
    private int _current;
    private bool? _requiresCertificate;
    private ulong _clusterId = access.ClusterId;

    /// <inheritdoc/>
    public string Name => string.Join(", ", endpoints.Select(endpoint => endpoint.Authority));

    /// <summary>How long one attempt may take.</summary>
    public TimeSpan Timeout => timeout;

    /// <inheritdoc/>
    public void Dispose()
    {
        foreach (GrpcChannel channel in _channels)
        {
            channel.Dispose();
        }
    }

    /// <inheritdoc/>
    public IRevisionFeed Watch(EtcdKeyRange range, RevisionAssembler assembler) => new RevisionFeed(this, range, assembler);

    /// <inheritdoc/>
    public async Task<TResponse> CallAsync<TRequest, TResponse>(
        Method<TRequest, TResponse> method, TRequest request, CancellationToken cancellationToken)
        where TRequest : class
        where TResponse : class
    {
        TResponse response = await RetryAsync(async (calls, options) =>
        {
            using var deadline = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
            deadline.CancelAfter(timeout);
            return await calls.AsyncUnaryCall(method, host: null, options.WithCancellationToken(deadline.Token), request);
        }, needsLogin: request is not AuthenticateRequest, cancellationToken);
        CheckCluster(response switch
        {
            RangeResponse range => range.Header,
            TxnResponse transaction => transaction.Header,
            LeaseTimeToLiveResponse lease => lease.Header,
            _ => null,
        });
        return response;
    }

    /// <inheritdoc/>
    public async Task<Protections> ReadTransportAsync(CancellationToken cancellationToken)
    {
        if (endpoints.Any(endpoint => endpoint.Scheme != Uri.UriSchemeHttps))
        {
            return Protections.None;
        }

        _requiresCertificate ??= access.Tls?.ClientCertificateContext is not null && !await RespondsToStrangersAsync(cancellationToken);
        return _requiresCertificate.Value ? Protections.Tls | Protections.ClientCertificates : Protections.Tls;
    }

    /// <summary>Checks that all responses come from one cluster.</summary>
    /// <exception cref="EtcdException">The response came from a different cluster than expected.</exception>
    public void CheckCluster(ResponseHeader? header)
    {
        if (header is { ClusterId: not 0 and var id } && Interlocked.CompareExchange(ref _clusterId, id, 0) is not 0 and var expected && expected != id)
        {
            throw new EtcdException(
                $"cluster {id:x16} responds at {Name}, but cluster {expected:x16} was expected. Check the addresses; a restored cluster has a new id",
                StatusCode.FailedPrecondition)
            { IsWrongCluster = true };
        }
    }

    /// <summary>Sends the next call to the next endpoint.</summary>
    public void FailOver() => _current = (_current + 1) % _channels.Length;

    /// <summary>Opens a gRPC stream, and passes it to the <paramref name="use"/> callback. A stream that breaks is opened again.</summary>
    /// <exception cref="EtcdException">As for <see cref="CallAsync"/>.</exception>
    public Task<TResult> StreamAsync<TRequest, TResponse, TResult>(
        Method<TRequest, TResponse> method, Func<AsyncDuplexStreamingCall<TRequest, TResponse>, Task<TResult>> use, CancellationToken cancellationToken)
        where TRequest : class
        where TResponse : class
        => RetryAsync(async (calls, options) =>
        {
            using var call = calls.AsyncDuplexStreamingCall(method, host: null, options.WithCancellationToken(cancellationToken));
            return await use(call);
        }, needsLogin: true, cancellationToken);

    private async Task<bool> RespondsToStrangersAsync(CancellationToken cancellationToken)
    {
        using EtcdClient stranger = new([endpoints[_current]], access.ToAnonymous(), timeout);
        try
        {
            await stranger.CallAsync(EtcdMethods.AuthStatus, new EmptyRequest(), cancellationToken);
            return true;
        }
        catch (EtcdException e)
        {
            // With TLS 1.3, a refused certificate looks like any other broken connection.
            return e.IsDenied || e.Code == StatusCode.Unimplemented;
        }
    }

    private async Task<T> RetryAsync<T>(Func<CallInvoker, CallOptions, Task<T>> call, bool needsLogin, CancellationToken cancellationToken)
    {
        for (int attempt = 1; ; attempt++)
        {
            Metadata? headers = needsLogin ? await HeadersAsync(cancellationToken) : null;
            int current = _current;
            try
            {
                return await call(_channels[current].CreateCallInvoker(), new CallOptions(headers));
            }
            catch (RpcException e)
            {
                cancellationToken.ThrowIfCancellationRequested();
                bool isTransient = e.StatusCode is StatusCode.Unavailable or StatusCode.DeadlineExceeded or StatusCode.Cancelled or StatusCode.DataLoss
                    || (e.StatusCode == StatusCode.ResourceExhausted && e.Status.Detail.Contains("too many requests"));
                bool isLogin = e.StatusCode == StatusCode.Unauthenticated && (access.User ?? access.TokenFile?.RenewablePath) is not null;
                if ((!isTransient && !isLogin) || attempt >= MaxRounds * _channels.Length)
                {
                    throw new EtcdException(Describe(e, isTransient, endpoints[current]), e.StatusCode);
                }

                _headers = isLogin ? null : _headers;
                _current = (current + 1) % _channels.Length;
                await Task.Delay(RetryDelay, cancellationToken);
            }
        }
    }

    private string Describe(RpcException failure, bool isTransient, Uri endpoint) => failure.Status switch
    {
        { DebugException: HttpRequestException { HttpRequestError: HttpRequestError.SecureConnectionError } tls }
            => $"TLS with {endpoint.Authority} failed: {tls.GetBaseException().Message.TrimEnd('.')}. Check {access.TlsOptionNames}.",
        _ when failure.Status.DebugException is HttpRequestException
            || (isTransient && !failure.Status.Detail.StartsWith("etcdserver"))
            => $"{Name} does not respond. Is it up, and is this its client address?",
        _ => $"{endpoint.Authority} refused: {failure.Status.Detail}",
    };

    private async Task<Metadata> HeadersAsync(CancellationToken cancellationToken)
    {
        if (access is { User: null, TokenFile: { } file })
        {
            return new Metadata { { "token", file.Read() } };
        }

        return _headers ??= await LogInAsync(cancellationToken);
    }

    private async Task<Metadata> LogInAsync(CancellationToken cancellationToken)
    {
        string? token = access.User?.Split(':', 2) is [var user, var password]
            ? (await CallAsync(EtcdMethods.Authenticate, new AuthenticateRequest { Name = user, Password = password }, cancellationToken)).Token
            : access.Token;
        return token is null ? [] : new Metadata { { "token", token } };
    }
}

/// <summary>A store refused a call, or did not respond.</summary>
/// <param name="message">A message that names the store and describes the error.</param>
internal sealed class EtcdException(string message, StatusCode code) : Exception(message)
{
    public StatusCode Code { get; } = code;

    /// <summary>True if the response came from a cluster other than the expected one.</summary>
    public bool IsWrongCluster { get; init; }

    /// <summary>True if the caller is not authenticated, or lacks a permission. The error text is checked too, because etcd reports a missing or wrong login as
    /// an invalid argument.</summary>
    public bool IsDenied => Code is StatusCode.PermissionDenied or StatusCode.Unauthenticated
        || Message.Contains("user name is empty") || Message.Contains("authentication failed");
}
