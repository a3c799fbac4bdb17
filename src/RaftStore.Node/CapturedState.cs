namespace RaftStore.Node;

/// <summary>
/// The state at one applied entry, captured in constant time. Any thread can later write this state to a snapshot.
/// </summary>
/// <param name="Reader">Reads the state, and pins the state's versions in memory until this record is disposed.</param>
/// <param name="Metadata">The snapshot's metadata, except for the length, which is not known yet.</param>
/// <param name="Dropped">Cancelled when the node drops its state to load a snapshot. After the state is dropped, reads
/// through <paramref name="Reader"/> fail.</param>
public sealed record CapturedState(KvReader Reader, SnapshotMetadata Metadata, CancellationToken Dropped) : IDisposable
{
    /// <summary>The state's revisions and tables.</summary>
    public KvView View => Reader.View;

    /// <inheritdoc/>
    public void Dispose() => Reader.Dispose();
}
