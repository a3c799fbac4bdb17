using System.Net.ServerSentEvents;
using System.Runtime.CompilerServices;
using System.Text.Json;

namespace RaftStore.Client;

/// <summary>Reads one watch, and continues on another node if the connection breaks.</summary>
/// <param name="target">The request target without <c>from_revision</c>. It must already have at least one query parameter.</param>
internal sealed class Watcher(RaftStoreClientOptions options, ClusterIdGuard cluster, EndpointSet endpoints, string target)
{
    /// <summary>How often a node sends a progress message even if nothing changes.</summary>
    public const string ProgressInterval = "3s";

    /// <summary>If nothing arrives for this long, the connection counts as broken.</summary>
    private static readonly TimeSpan IdleTimeout = TimeSpan.FromSeconds(10);

    /// <summary>Returns changes until the caller stops.</summary>
    /// <param name="from">The first revision to report; null to begin with the next change.</param>
    /// <exception cref="RaftStoreException">The watch could not be started in time, or the next revision is compacted (status 410).</exception>
    public async IAsyncEnumerable<WatchUpdate> RunAsync(long? from, [EnumeratorCancellation] CancellationToken caller)
    {
        bool hasBegun = false;
        while (true)
        {
            using HttpResponseMessage? message = await BeginAsync(from, hasBegun, caller);
            if (message is null)
            {
                continue;
            }

            using var idleTimeout = CancellationTokenSource.CreateLinkedTokenSource(caller);
            idleTimeout.CancelAfter(IdleTimeout);
            await using Stream body = await message.Content.ReadAsStreamAsync(idleTimeout.Token);
            await using IAsyncEnumerator<SseItem<WatchMessage>> events =
                SseParser.Create(body, static (_, data) => Parse(data)).EnumerateAsync(idleTimeout.Token).GetAsyncEnumerator(idleTimeout.Token);
            while (await HasNextAsync(events, caller))
            {
                idleTimeout.CancelAfter(IdleTimeout);
                WatchMessage next = events.Current.Data;
                if (next.Resume > 0)
                {
                    throw Missed(next.Resume);
                }

                (hasBegun, from) = (true, next.Revision + 1);
                if (next.Events is { } changes)
                {
                    yield return new WatchUpdate { Revision = next.Revision, Changes = [.. changes.Select(ToChange)] };
                }
            }

            endpoints.Failed(endpoints.First(prefersLeader: true));
            await Task.Delay(options.RetryDelay, caller);
        }
    }

    private static WatchMessage Parse(ReadOnlySpan<byte> data) => JsonSerializer.Deserialize(data, ApiJson.Default.WatchMessage)!;

    private static KeyChange ToChange(WatchEvent change) => new()
    {
        Kind = change.Type switch { "put" => KeyChangeKind.Put, "expire" => KeyChangeKind.Expire, _ => KeyChangeKind.Delete },
        Item = change.Item,
        Previous = change.Prev,
    };

    private static RaftStoreException Missed(long resume)
    {
        string detail = string.Create(CultureInfo.InvariantCulture,
            $"changes are missing, because their history was compacted. Read the present keys, then watch from revision {resume} or later");
        return new RaftStoreException(Outcome.NotApplied, detail) { Status = 410, Type = RaftStoreException.Compacted, Detail = detail };
    }

    /// <returns>False if the connection broke or ended.</returns>
    private static async ValueTask<bool> HasNextAsync(IAsyncEnumerator<SseItem<WatchMessage>> events, CancellationToken caller)
    {
        try
        {
            return await events.MoveNextAsync();
        }
        catch (Exception e) when (e is HttpRequestException or IOException || (e is OperationCanceledException && !caller.IsCancellationRequested))
        {
            return false;
        }
    }

    /// <returns>Null if the watch has already begun and no node responds at the moment.</returns>
    private async Task<HttpResponseMessage?> BeginAsync(long? from, bool hasBegun, CancellationToken caller)
    {
        try
        {
            string whole = from is { } revision ? string.Create(CultureInfo.InvariantCulture, $"{target}&from_revision={revision}") : target;
            return await new StreamOpener(options, cluster, endpoints).BeginAsync(whole, caller);
        }
        catch (RaftStoreException e) when (hasBegun && e.Status is null or >= 500)
        {
            return null;
        }
    }
}
