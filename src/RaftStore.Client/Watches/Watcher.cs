using System.Net.ServerSentEvents;
using System.Runtime.CompilerServices;
using System.Text.Json;

namespace RaftStore.Client;

/// <summary>Reads one watch, and continues on another node if the connection breaks.</summary>
internal sealed class Watcher(ClientContext context, RequestRunner runner, KeyRange range, WatchOptions options)
{
    /// <summary>
    /// A node sends a progress message every 3 seconds. If nothing arrives for this long, the connection counts as
    /// broken.
    /// </summary>
    private static readonly TimeSpan IdleTimeout = TimeSpan.FromSeconds(5);

    private readonly string _target = RequestTarget.OfWatch(range, options).Add("progress", "3s").ToString();

    /// <summary>The cluster in which the watch began.</summary>
    private string? _cluster;

    /// <summary>Returns changes until the caller stops.</summary>
    /// <param name="present">
    /// The revision after which the watch begins; null if the options specify a start revision.
    /// </param>
    public async IAsyncEnumerable<WatchUpdate> RunAsync(
        Task<long>? present,
        [EnumeratorCancellation] CancellationToken caller
    )
    {
        long from = options.FromRevision ?? (await WaitAsync(present!, caller).ConfigureAwait(false) + 1);

        // A watch has begun once the cluster has responded for it. Before that, an outage fails it instead of being
        // waited out.
        bool hasBegun = present is not null || options.HasBegun;
        NodeEndpoint? broken = null;
        while (true)
        {
            ApiResponse head = await OpenAsync(from, hasBegun, broken, caller).ConfigureAwait(false);
            using (ResponseStream body = head.Stream!)
            {
                body.IdleTimeout = IdleTimeout;
                IAsyncEnumerator<SseItem<WatchMessage>> events = SseParser
                    .Create(body, static (_, data) => Parse(data))
                    .EnumerateAsync(CancellationToken.None)
                    .GetAsyncEnumerator(CancellationToken.None);
                await using (events.ConfigureAwait(false))
                {
                    while (await NextAsync(events, head, caller).ConfigureAwait(false) is { } next)
                    {
                        hasBegun = true;
                        from = next.Revision + 1;
                        if (next.Events is { } changes)
                        {
                            yield return new WatchUpdate
                            {
                                Revision = next.Revision,
                                Changes = [.. changes.Select(ToChange)],
                            };
                        }
                    }
                }
            }

            broken = head.Node;
            await runner.PauseAsync(caller).ConfigureAwait(false);
        }
    }

    private static WatchMessage Parse(ReadOnlySpan<byte> data) =>
        JsonSerializer.Deserialize(data, ApiJson.Default.WatchMessage) ?? throw new JsonException("an event is null");

    /// <summary>Parses the type of a change in the API.</summary>
    public static KeyChangeKind KindOf(string type) =>
        type switch
        {
            "put" => KeyChangeKind.Put,
            "expire" => KeyChangeKind.Expire,
            _ => KeyChangeKind.Delete,
        };

    private static KeyChange ToChange(WatchEvent change) =>
        new()
        {
            Kind = KindOf(change.Type),
            Entry = StoreEntry.Of(change.Item),
            Previous = StoreEntry.OrNull(change.Prev),
        };

    private static RaftStoreException Missed(long resume, string cause = "their history was compacted")
    {
        string detail = string.Create(
            CultureInfo.InvariantCulture,
            $"changes are missing, because {cause}. Read the present keys, then watch from revision {resume} or later"
        );
        return new(RaftStoreErrorCode.Compacted, WriteOutcome.NotApplied, detail)
        {
            Status = 410,
            Type = ErrorTypes.Compacted,
            Detail = detail,
        };
    }

    private async Task<long> WaitAsync(Task<long> present, CancellationToken caller)
    {
        await ((Task)present.WaitAsync(caller)).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        runner.ThrowIfInterrupted(caller);
        return await present.ConfigureAwait(false);
    }

    /// <returns>Null if the connection broke or ended.</returns>
    private async ValueTask<WatchMessage?> NextAsync(
        IAsyncEnumerator<SseItem<WatchMessage>> events,
        ApiResponse head,
        CancellationToken caller
    )
    {
        runner.ThrowIfInterrupted(caller);
        try
        {
            WatchMessage? next = await events.MoveNextAsync().ConfigureAwait(false) ? events.Current.Data : null;

            // The node names a revision to resume from only if the changes before it are gone.
            if (next is { Resume: > 0 })
            {
                throw Missed(next.Resume);
            }

            return next;
        }
        catch (IOException)
        {
            return null;
        }
        catch (JsonException e)
        {
            throw head.Malformed("an event cannot be read: " + e.Message, e);
        }
    }

    /// <summary>
    /// Whether a watch waits for this error to end. Nodes that lost their data may form an empty cluster until a backup
    /// is restored.
    /// </summary>
    private bool IsWorthWaitingFor(RaftStoreException error) =>
        error.IsTransient || (error.Code == RaftStoreErrorCode.WrongCluster && context.Cluster.MayFollow);

    /// <summary>
    /// Opens the stream. If the watch has already begun, retries transient errors for up to
    /// <see cref="WatchOptions.MaxOutage"/>.
    /// </summary>
    private async Task<ApiResponse> OpenAsync(long from, bool hasBegun, NodeEndpoint? broken, CancellationToken caller)
    {
        string target = string.Create(CultureInfo.InvariantCulture, $"{_target}&from_revision={from}");
        ApiRequest request = ApiRequest.Read(target, "watch") with
        {
            Stream = StreamKind.Watch,
            Lane = CallLane.Watches,
            Avoids = broken,
        };
        TimeSpan maxOutage = options.MaxOutage ?? TimeSpan.MaxValue;
        TimeSpan since = context.Now;
        while (true)
        {
            // A request gets a little time even if the allowed outage is zero or nearly over.
            TimeSpan left = ClientContext.Max(maxOutage - (context.Now - since), AttemptTimeoutMonitor.StallTime);
            try
            {
                ApiResponse head = await runner.RunAsync(request, left, caller).ConfigureAwait(false);
                _cluster ??= head.ClusterId;
                if (head.ClusterId is { } id && id != _cluster)
                {
                    using ResponseStream? unread = head.Stream;
                    throw Missed(head.RevisionOrZero + 1, "the cluster was restored from a backup");
                }

                if (head.Stream is null)
                {
                    throw head.ToException();
                }

                return head;
            }
            catch (RaftStoreException e) when (hasBegun && IsWorthWaitingFor(e) && context.Now - since < maxOutage)
            {
                ClientLog.WatchInterrupted(context.Log, (context.Now - since).TotalSeconds, e.Message);
            }

            await runner.PauseAsync(caller).ConfigureAwait(false);
        }
    }
}
