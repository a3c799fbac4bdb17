using Orleans.Configuration;
using Orleans.Serialization.Serializers;
using Orleans.Storage;

namespace RaftStore.Orleans;

/// <summary>
/// The grain state of one service, at <c>state/SERVICE/GRAIN-TYPE/GRAIN-KEY/STATE-NAME</c>. Each key holds one
/// serialized grain state.
/// </summary>
/// <remarks>
/// <see cref="InconsistentStateException"/> always means that nothing was written. If a write's outcome is unknown, a
/// different exception is thrown, and the grain keeps its old ETag. If a write with an unknown outcome was in fact
/// applied, the next write fails its ETag check, and Orleans reactivates the grain from the store.
/// </remarks>
internal sealed class RaftStoreGrainStorage(
    IRaftStoreClient client,
    Keyspace keys,
    ClusterOptions cluster,
    IGrainStorageSerializer serializer,
    IActivatorProvider activators
) : IGrainStorage, ILifecycleParticipant<ISiloLifecycle>
{
    private readonly Keyspace _states = keys["state"][cluster.ServiceId];

    public void Participate(ISiloLifecycle observer) =>
        observer.Subscribe<RaftStoreGrainStorage>(ServiceLifecycleStage.ApplicationServices, starting =>
            client.CheckAccessAsync(_states, starting)
        );

    public async Task ReadStateAsync<T>(
        string stateName,
        GrainId grainId,
        IGrainState<T> grainState,
        CancellationToken cancellationToken
    )
    {
        ByteSequence key = _states.Of(grainId).Key(stateName);
        if (await client.GetAsync(key, cancellationToken).ForOrleans(key) is not { } stored)
        {
            Reset(grainState);
            return;
        }

        // Set the ETag only after the state has been deserialized. If the ETag were set first, a grain that failed to
        // read its state could overwrite that state.
        grainState.State = RunSerializer(key, () => serializer.Deserialize<T>(stored.Value.Memory));
        grainState.ETag = ETags.Of(stored.ModRevision);
        grainState.RecordExists = true;
    }

    public async Task WriteStateAsync<T>(
        string stateName,
        GrainId grainId,
        IGrainState<T> grainState,
        CancellationToken cancellationToken
    )
    {
        ByteSequence key = _states.Of(grainId).Key(stateName);
        PutOptions options = new() { Condition = WriteCondition.IfRevision(ETags.ToRevision(grainState.ETag)) };
        BinaryData value = RunSerializer(key, () => serializer.Serialize(grainState.State));
        PutResult put = await client.PutAsync(key, value.ToMemory(), options, cancellationToken).ForOrleans(key);
        if (!put.Applied)
        {
            throw Conflict(key, put.CurrentModRevision, grainState.ETag);
        }

        grainState.ETag = ETags.Of(put.Revision);
        grainState.RecordExists = true;
    }

    public async Task ClearStateAsync<T>(
        string stateName,
        GrainId grainId,
        IGrainState<T> grainState,
        CancellationToken cancellationToken
    )
    {
        ByteSequence key = _states.Of(grainId).Key(stateName);
        DeleteOptions options = new() { Condition = WriteCondition.IfRevision(ETags.ToRevision(grainState.ETag)) };
        DeleteResult deletion = await client.DeleteAsync(key, options, cancellationToken).ForOrleans(key);
        if (!deletion.Applied)
        {
            throw Conflict(key, deletion.CurrentModRevision, grainState.ETag);
        }

        Reset(grainState);
    }

    public Task ReadStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState) =>
        ReadStateAsync(stateName, grainId, grainState, CancellationToken.None);

    public Task WriteStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState) =>
        WriteStateAsync(stateName, grainId, grainState, CancellationToken.None);

    public Task ClearStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState) =>
        ClearStateAsync(stateName, grainId, grainState, CancellationToken.None);

    /// <summary>
    /// Runs the serializer. If the serializer throws, only the exception's text is kept, because Orleans cannot send
    /// the default serializer's exceptions to callers.
    /// </summary>
    private static T RunSerializer<T>(ByteSequence key, Func<T> conversion)
    {
        try
        {
            return conversion();
        }
        catch (Exception e)
        {
            throw new OrleansException(
                $"The serializer failed on the grain state at '{key}'. Nothing was written. {e}"
            );
        }
    }

    private static InconsistentStateException Conflict(ByteSequence key, long? storedRevision, string? etag) =>
        new(
            $"The grain state at '{key}' has changed since this activation read it. Nothing was written.",
            storedEtag: storedRevision is long revision and > 0 ? ETags.Of(revision) : null,
            currentEtag: etag
        );

    private void Reset<T>(IGrainState<T> grainState)
    {
        grainState.State = activators.GetActivator<T>().Create();
        grainState.ETag = null;
        grainState.RecordExists = false;
    }
}
