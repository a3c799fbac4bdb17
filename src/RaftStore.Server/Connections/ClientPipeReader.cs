using System.Runtime.CompilerServices;
using RaftStore.Node.Runtime;
using RaftStore.Node.Threads;
using RaftStore.Server.Overload;

namespace RaftStore.Server.Connections;

/// <summary>
/// Reads the requests of one connection. Kestrel normally reads on a shared socket thread. After a response, Kestrel
/// may read the next request on the node's event loop. If a client sends without pause, reading eventually moves to the
/// thread pool, so that the client cannot block a shared thread.
/// </summary>
internal sealed class ClientPipeReader(PipeReader input, ActiveClientCounter clients) : DelegatingPipeReader(input)
{
    /// <summary>
    /// How many reads may run inline before reading moves to the thread pool. An ordinary request needs only one or two
    /// reads from the connection.
    /// </summary>
    public const int ReadsAtOnce = 64;

    private long _reads;

    /// <summary>The period in which <see cref="ActiveClientCounter"/> last counted this connection.</summary>
    private int _noted;

    /// <summary>
    /// The TLS handshake while it lasts. A handshake is slow, so each of its reads waits for a turn on the thread pool.
    /// </summary>
    public HandshakeQueue.Handshake? Handshake { get; set; }

    /// <inheritdoc/>
    public override ValueTask<ReadResult> ReadAsync(CancellationToken cancellationToken = default)
    {
        clients.Note(ref _noted);
        ValueTask<ReadResult> reading = Inner.ReadAsync(cancellationToken);
        if (Handshake is { } handshake)
        {
            return ReadInTurnAsync(reading, handshake);
        }

        _reads++;

        // If the next request has already arrived, Kestrel would go on to handle it on the node's event loop.
        bool mustYield = _reads % ReadsAtOnce == 0 || (reading.IsCompleted && NodeRuntime.IsEventLoopThread);
        return mustYield ? ReadOnThreadPoolAsync(reading) : reading;
    }

    private static async ValueTask<ReadResult> ReadInTurnAsync(
        ValueTask<ReadResult> reading,
        HandshakeQueue.Handshake handshake
    )
    {
        ReadResult result = await reading;
        await handshake;
        return result;
    }

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    private static async ValueTask<ReadResult> ReadOnThreadPoolAsync(ValueTask<ReadResult> reading)
    {
        ReadResult result = await reading;
        await Task.CompletedTask.ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
        return result;
    }
}
