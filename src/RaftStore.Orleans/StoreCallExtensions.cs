using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;

namespace RaftStore.Orleans;

/// <summary>Error handling for the providers' calls to the store.</summary>
[SuppressMessage("Usage", "VSTHRD003", Justification = "The caller has just started the task that it passes.")]
internal static class StoreCallExtensions
{
    /// <summary>
    /// Awaits a call, and translates its exception. Orleans cannot serialize the client's exceptions, not even as inner
    /// exceptions: the caller of the grain would see only a serialization error.
    /// </summary>
    /// <param name="key">The key or prefix, for the error message.</param>
    public static ConfiguredTaskAwaitable<T> ForOrleans<T>(this Task<T> call, ByteSequence key) =>
        TranslateAsync(call, key).ConfigureAwait(false);

    /// <summary>
    /// Fails startup if the store denies this client access. Transient errors do not fail startup, because Orleans
    /// retries its calls and the store may recover in the meantime.
    /// </summary>
    public static async Task CheckAccessAsync(
        this IRaftStoreClient client,
        Keyspace keys,
        CancellationToken cancellationToken
    )
    {
        try
        {
            await client.GetAsync(keys.Prefix, cancellationToken).ConfigureAwait(false);
        }
        catch (RaftStoreException e) when (e.IsTransient)
        {
            // Ignore the error; the client has already logged it.
        }
        catch (RaftStoreException e)
        {
            throw new OrleansConfigurationException(
                $"Cannot read the keys below '{keys.Prefix}' in RaftStore: {e.Message}",
                e
            );
        }
    }

    private static async Task<T> TranslateAsync<T>(Task<T> call, ByteSequence key)
    {
        try
        {
            return await call.ConfigureAwait(false);
        }
        catch (RaftStoreCanceledException e)
        {
            throw new ProviderCanceledException(e.Outcome, e.Message, e.CancellationToken);
        }
        catch (Exception e) when (e is IRaftStoreFailure failure)
        {
            RaftStoreErrorCode code = (e as RaftStoreException)?.Code ?? RaftStoreErrorCode.Other;
            throw new RaftStoreProviderException(
                code,
                failure.Outcome,
                $"The RaftStore request for '{key}' failed: {e.Message}"
            );
        }
    }
}
