using Microsoft.Extensions.Primitives;

namespace RaftStore.Client;

/// <summary>
/// The client's credentials. When a node refuses them, they are read again from where they came: the credential
/// provider, files or the configuration. Until then the old ones stay in use, so a new password may be distributed
/// before the cluster knows it. But if the host's configuration changes to another account, the client switches at
/// once. A refusal may come too late, because a write whose outcome is unknown cannot change its account.
/// </summary>
/// <remarks>
/// <para>
/// There are two ways to get new credentials. With a credential provider, <see cref="GetAsync"/> calls the provider
/// again when it is told of a refusal. Without one, <see cref="TryRenew"/> reads the files or the configuration again,
/// and <see cref="GetAsync"/> only returns the result.
/// </para>
/// <para>
/// Thread-safe. Each version of the credentials is a task of its own. A call keeps the task that it used, so comparing
/// tasks shows whether the credentials have changed since.
/// </para>
/// </remarks>
internal sealed class CredentialSource(ClientContext context)
{
    private readonly object _gate = new();
    private readonly RaftStoreClientOptions _options = context.Options;
    private volatile Task<RaftStoreCredentials?>? _current = context.Options.CredentialProvider is null
        ? Task.FromResult(context.Options.ReadCredentials())
        : null;

    // Whether a node has ever accepted credentials of this client.
    private volatile bool _wereAccepted;
    private volatile bool _areRefused;
    private TimeSpan _readAt = TimeSpan.MinValue;
    private string? _loggedError;
    private volatile IChangeToken? _configurationChange = context.Options.WatchConfiguration?.Invoke();

    // The credentials from before a change of the configuration, until a node has accepted or refused the new ones.
    private volatile RaftStoreCredentials? _fallback;

    /// <summary>
    /// True from a refusal of credentials that once worked and can be renewed, until a node accepts the credentials
    /// again.
    /// </summary>
    public bool AwaitsRenewal => _areRefused;

    /// <summary>True if at least one source can give new credentials.</summary>
    private bool CanRenew =>
        _options
            is not {
                CredentialProvider: null,
                ReloadOptions: null,
                PasswordFile: null,
                TokenFile: null,
                CertificateFile: null
            };

    /// <summary>Returns the credentials. Concurrent callers share one call to the credential provider.</summary>
    /// <param name="refused">
    /// The credentials that a node has just refused, if any. This method then fetches new credentials.
    /// </param>
    public Task<RaftStoreCredentials?> GetAsync(Task<RaftStoreCredentials?>? refused = null)
    {
        if (_configurationChange is { HasChanged: true } && _options.CredentialProvider is null)
        {
            FollowConfiguration();
        }

        if (
            _current is { IsCompletedSuccessfully: true } known
            && (known != refused || _options.CredentialProvider is null)
        )
        {
            return known;
        }

        lock (_gate)
        {
            Task<RaftStoreCredentials?>? current = _current;
            if (current is null || current.IsFaulted || current == refused)
            {
                current = ClientRuntime.Run(FetchAsync);
                _current = current;
            }

            return current;
        }
    }

    /// <summary>
    /// Looks for new credentials after status 401 or 403. A missing permission counts too, because the new credentials
    /// may be another account's.
    /// </summary>
    /// <returns>Whether <see cref="GetAsync"/> may now give other credentials than the call had.</returns>
    public bool TryRenew(ClientCall call, ApiResponse refusal)
    {
        if (_options.CredentialProvider is not null)
        {
            return refusal.Code == RaftStoreErrorCode.Unauthenticated;
        }

        TimeSpan sentAt = context.Now - refusal.Elapsed;
        lock (_gate)
        {
            // Requests that were in flight together share one read.
            if (CanRenew && _current == call.Credentials && _readAt <= sentAt)
            {
                _readAt = context.Now;
                RaftStoreCredentials? old = _current!.Result;
                RaftStoreCredentials? read = TryRead() ?? old;
                bool hasNewFiles = PemFiles.Of(_options.Tls)?.Reload(context.Log) == true;

                if (refusal.Status == 401 && read?.Authorization == old?.Authorization)
                {
                    // The cluster may not know the configured account yet.
                    read = _fallback ?? read;
                }

                _fallback = null;

                // After status 403, only another account helps. A new password gives the same user no more permissions,
                // and the cluster may not know it yet.
                if (IsOtherAccount(read, old) || (refusal.Status == 401 && read?.Authorization != old?.Authorization))
                {
                    ClientLog.Reloaded(context.Log, "the credentials");
                    _current = Task.FromResult(read);
                }
                else if (hasNewFiles)
                {
                    // Only the TLS files are new, but the call needs a new task to be retried. Task.FromResult would
                    // return a cached one for null.
                    TaskCompletionSource<RaftStoreCredentials?> renewed = new();
                    renewed.SetResult(old);
                    _current = renewed.Task;
                }
            }

            return _current != call.Credentials;
        }
    }

    /// <summary>Learns from a call's final response whether the credentials work.</summary>
    public void Observe(ClientCall call, ApiResponse response)
    {
        if (call.Request.IsAnonymous)
        {
            return;
        }

        // The node has accepted the new credentials, so the old ones are no longer needed.
        if (_fallback is not null && call.Credentials == _current && response.IsConclusive)
        {
            _fallback = null;
        }

        if (response.Status == 401 && _wereAccepted && CanRenew)
        {
            if (!_areRefused)
            {
                ClientLog.CredentialsRefused(context.Log, response.Problem.Detail);
            }

            call.AwaitsCredentials = true;
            _areRefused = true;
        }
        else if ((_areRefused || !_wereAccepted) && response.IsConclusive)
        {
            _wereAccepted = true;
            _areRefused = false;
        }
    }

    private static bool IsOtherAccount(RaftStoreCredentials? read, RaftStoreCredentials? old) =>
        read?.Authorization != old?.Authorization && (read?.User is null || read.User != old?.User);

    private void FollowConfiguration()
    {
        lock (_gate)
        {
            if (_configurationChange is not { HasChanged: true })
            {
                return;
            }

            _configurationChange = _options.WatchConfiguration!();
            RaftStoreCredentials? old = _current!.Result;
            if (TryRead() is { } read && IsOtherAccount(read, old))
            {
                ClientLog.Reloaded(context.Log, "the credentials");
                _current = Task.FromResult<RaftStoreCredentials?>(read);
                _fallback ??= old;
            }
        }
    }

    /// <returns>Null if there are no credentials, or they cannot be read.</returns>
    private RaftStoreCredentials? TryRead()
    {
        try
        {
            RaftStoreClientOptions options = _options.ReloadOptions?.Invoke() ?? _options;
            if (!options.Endpoints.Intersect(_options.Endpoints).Any())
            {
                throw new InvalidOperationException(
                    "All endpoints have changed too, so the credentials may be for another cluster."
                );
            }

            RaftStoreCredentials? credentials = options.ReadCredentials();
            _loggedError = null;
            return credentials;
        }
        catch (Exception e)
        {
            // ReloadOptions runs the application's callbacks, which may throw anything.
            if (e.Message != _loggedError)
            {
                _loggedError = e.Message;
                ClientLog.ReloadFailed(context.Log, "the credentials", _loggedError);
            }

            return null;
        }
    }

    private async Task<RaftStoreCredentials?> FetchAsync()
    {
        using CancellationTokenSource limit = new(_options.Timeout, _options.TimeProvider);
        try
        {
            return await _options
                .CredentialProvider!(limit.Token)
                .AsTask()
                .WaitAsync(limit.Token)
                .ConfigureAwait(false);
        }
        catch (Exception e)
        {
            // Use a transient error code, so that a lock wait or a watch survives an outage of the provider.
            throw new RaftStoreException(
                RaftStoreErrorCode.Unavailable,
                WriteOutcome.NotApplied,
                $"CredentialProvider failed: {e.Message}",
                e
            );
        }
    }
}
