using System.Runtime.CompilerServices;
using RaftStore.Client;
using RaftStore.Contracts;
using RaftStore.Kvctl.Keys;
using RaftStore.Kvctl.Sessions;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.History;

/// <summary>
/// The log of one key, with its values. Each version leads to the one before it, so this need not search the changes of
/// the whole store, and it finds a value whose revision has been compacted.
/// </summary>
internal sealed class KeyHistory(Session session, ReadOnlyMemory<byte> key, bool withValues)
{
    /// <summary>True if the listing ended because earlier revisions are compacted.</summary>
    public bool IsCompacted { get; private set; }

    /// <summary>Lists the versions between two revisions, newest first.</summary>
    /// <param name="since">Only later versions are listed; null for all.</param>
    /// <param name="until">Null for now.</param>
    public async IAsyncEnumerable<LogLine> ListAsync(
        long? since,
        long? until,
        [EnumeratorCancellation] CancellationToken cancellationToken
    )
    {
        while (await ReadAsync(until, cancellationToken) is { } result)
        {
            // The revision of the latest put or deletion; 0 if the key has neither.
            long revision = result.Entry?.ModRevision ?? result.DeletedRevision ?? 0;
            if (revision <= (since ?? 0))
            {
                yield break;
            }

            ChangeInfo? info = result.Entry is { } entry
                ? entry.LastChange
                : await FindDeletionAsync(revision, cancellationToken);
            yield return new LogLine(
                revision,
                info,
                session.IsJson ? ToJson(result.Entry, revision, info) : ToText(result.Entry, revision, info)
            );
            until = revision - 1;
        }

        // The loop ends here only if a read hit a compacted revision.
        IsCompacted = true;
    }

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

    /// <summary>The time and the author of a deletion; null if it has just been compacted.</summary>
    private async Task<ChangeInfo?> FindDeletionAsync(long revision, CancellationToken cancellationToken)
    {
        try
        {
            LogOptions options = new()
            {
                Since = Moment.FromRevision(revision - 1),
                Until = Moment.FromRevision(revision),
                Consistency = session.Consistency,
            };
            return (
                await session
                    .Client.History.LogAsync(KeyRange.Only(key), options, cancellationToken)
                    .FirstOrDefaultAsync(cancellationToken)
            )?.Info;
        }
        catch (RaftStoreException e) when (e.Status == 410)
        {
            return null;
        }
    }
}
