using System.Runtime.CompilerServices;
using RaftStore.Client;
using RaftStore.Contracts;
using RaftStore.Kvctl.Keys;
using RaftStore.Kvctl.Sessions;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.History;

/// <summary>The log of one key, with its values. It also finds a value whose revision has been compacted.</summary>
internal sealed class KeyHistory(Session session, ReadOnlyMemory<byte> key, bool withValues)
{
    /// <summary>True if the listing ended because earlier revisions are compacted.</summary>
    public bool IsCompacted { get; private set; }

    /// <summary>Lists the versions between two revisions, newest first.</summary>
    /// <param name="since">Only later versions are listed; null for all.</param>
    /// <param name="until">Null for now.</param>
    /// <param name="limit">The caller takes at most this many.</param>
    public async IAsyncEnumerable<LogLine> ListAsync(
        long? since,
        long? until,
        long limit,
        [EnumeratorCancellation] CancellationToken cancellationToken
    )
    {
        LogOptions options = new()
        {
            Until = until is { } newest ? Moment.FromRevision(newest) : null,
            WithValues = true,
            PageSize = (int)Math.Min(limit, ListOptions.MaxPageSize),
            Consistency = session.Consistency,
        };
        await foreach (
            RevisionSummary logged in session.Client.History.LogAsync(KeyRange.Only(key), options, cancellationToken)
        )
        {
            if (logged.Revision <= since)
            {
                yield break;
            }

            until = logged.Revision;
            StoreEntry? entry = logged.Changes[^1].Entry;
            if (entry is null && logged.Changes[^1].Kind == KeyChangeKind.Put)
            {
                // The value is too long for the log.
                entry = (await ReadAsync(until, cancellationToken))?.Entry;
                if (entry is null)
                {
                    break;
                }
            }

            yield return ToLine(entry, logged.Revision, logged.Info);
            until--;
        }

        // The key may have had a value when the history began.
        GetResult? rest = await ReadAsync(until, cancellationToken);
        if (rest?.Entry is { } oldest && oldest.ModRevision > (since ?? 0))
        {
            yield return ToLine(oldest, oldest.ModRevision, oldest.LastChange);
            rest = await ReadAsync(oldest.ModRevision - 1, cancellationToken);
        }

        IsCompacted = rest is null;
    }

    private LogLine ToLine(StoreEntry? entry, long revision, ChangeInfo? info) =>
        new(revision, info, session.IsJson ? ToJson(entry, revision, info) : ToText(entry, revision, info));

    private string ToText(StoreEntry? entry, long revision, ChangeInfo? info)
    {
        string version = entry is null
            ? "deleted\t"
            : $"{entry.Version}\t{TerminalEscaper.Line(withValues ? entry.Value.Span : [])}";
        return $"{revision}\t{version}\t{ChangeFormat.Time(info)}\t{ChangeFormat.Author(info)}{ChangeFormat.Why(info, "\t")}\n";
    }

    private string ToJson(StoreEntry? entry, long revision, ChangeInfo? info) =>
        entry is null
            ? Json.Serialize(AuthoredOutput.Of(new DeletionOutput(revision), info), KeysJson.Default.DeletionOutput)
            : Json.Serialize(AuthoredOutput.Of(ItemOutput.Of(entry, withValues), info), KeysJson.Default.ItemOutput);

    /// <summary>The key at a revision; null if that revision is compacted.</summary>
    private async Task<GetResult?> ReadAsync(long? revision, CancellationToken cancellationToken)
    {
        try
        {
            ReadOptions options = new()
            {
                Consistency = session.Consistency,
                Revision = revision,
                WithLastChange = true,
            };
            return await session.Client.ReadAsync(key, options, cancellationToken);
        }
        catch (RaftStoreException e) when (e.Status == 410 && revision is not null)
        {
            return null;
        }
    }
}
