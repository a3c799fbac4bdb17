namespace RaftStore.Client;

/// <summary>The client's credentials: fixed, or fetched from <see cref="RaftStoreClientOptions.CredentialProvider"/>.</summary>
/// <remarks>Thread-safe.</remarks>
internal sealed class CredentialSource(RaftStoreClientOptions options)
{
    private readonly object _gate = new();
    private Task<RaftStoreCredentials?>? _current = options.CredentialProvider is null ? Task.FromResult(options.FixedCredentials()) : null;

    public bool CanRefresh => options.CredentialProvider is not null;

    /// <summary>Returns the credentials. Concurrent callers share one call to the credential provider.</summary>
    /// <param name="refused">The credentials that a node has just refused, if any. This method then fetches new credentials.</param>
    public Task<RaftStoreCredentials?> GetAsync(Task<RaftStoreCredentials?>? refused = null)
    {
        if (_current is { IsCompletedSuccessfully: true } known && known != refused)
        {
            return known;
        }

        lock (_gate)
        {
            return _current = _current is { IsFaulted: false } current && current != refused ? current : Task.Run(FetchAsync);
        }
    }

    private async Task<RaftStoreCredentials?> FetchAsync()
    {
        using CancellationTokenSource limit = new(options.Timeout, options.TimeProvider);
        try
        {
            return await options.CredentialProvider!(limit.Token).AsTask().WaitAsync(limit.Token).ConfigureAwait(false);
        }
        catch (Exception e)
        {
            // Use a transient error code, so that a lock wait or a watch survives an outage of the provider.
            throw new RaftStoreException(RaftStoreErrorCode.Unavailable, WriteOutcome.NotApplied, $"CredentialProvider failed: {e.Message}", e);
        }
    }
}
