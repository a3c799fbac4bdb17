using System.Runtime.CompilerServices;
using RaftStore.Client;
using RaftStore.Contracts;
using RaftStore.Kvctl.Sessions;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.Keys;

/// <summary><c>kvctl history KEY</c>: the past values of one key, newest first.</summary>
internal static class HistoryCommand
{
    public static Command Create()
    {
        var key = new TextArgument("KEY", "The key.");
        NumberOption<long> limit = SharedOptions.Limit("Stop after this many lines.");
        var command = new Command(
            "history",
            "Prints the past values of a key, newest first. Each line has a revision, a version or 'deleted', the value, the time and the author, "
            + "separated by tabs.")
        {
            key, limit,
        };
        command.SetAction(isWrite: false, (session, cancellationToken) =>
        {
            long limitValue = limit.GetValue(session) ?? long.MaxValue;
            string name = key.GetValue(session);
            IAsyncEnumerable<HistoryEntry> steps = WalkAsync(session, Session.KeyBytes("key", name), cancellationToken);
            return session.IsJson ? PrintJsonAsync(session, steps, limitValue) : PrintTextAsync(session, steps, limitValue, name);
        });
        return command;
    }

    private static async Task<int> PrintTextAsync(Session session, IAsyncEnumerable<HistoryEntry> steps, long limit, string key)
    {
        using DoubtNotes doubts = new(session.Io);
        long count = 0;
        await foreach (HistoryEntry step in steps)
        {
            if (step.Compacted)
            {
                session.Note("older history was compacted");
                break;
            }

            doubts.Add(step.Revision, step.Info);
            string version = step.Item is { } item ? $"{item.Version}\t{TerminalEscaper.Line(item.Value.Span)}" : "deleted\t";
            session.Print($"{step.Revision}\t{version}\t{ChangeFormat.Time(step.Info)}\t{ChangeFormat.Author(step.Info)}\n");
            if (++count == limit)
            {
                return ExitCode.Ok;
            }
        }

        if (count > 0)
        {
            return ExitCode.Ok;
        }

        session.Note($"no such key: {TerminalEscaper.Line(key)}");
        return ExitCode.NotFound;
    }

    private static async Task<int> PrintJsonAsync(Session session, IAsyncEnumerable<HistoryEntry> steps, long limit)
    {
        await using Utf8JsonWriter json = Json.To(session.Io.Output);
        long count = 0;
        bool isCompacted = false;
        json.WriteStartObject();
        json.WriteStartArray("versions");
        await foreach (HistoryEntry step in steps)
        {
            isCompacted = step.Compacted;
            if (isCompacted)
            {
                break;
            }

            if (step.Item is { } item)
            {
                Json.Append(json, AuthoredOutput.Of(ItemOutput.Of(item), step.Info), KeysJson.Default.ItemOutput);
            }
            else
            {
                Json.Append(json, AuthoredOutput.Of(new DeletionOutput(step.Revision), step.Info), KeysJson.Default.DeletionOutput);
            }

            await json.FlushAsync();
            if (++count == limit)
            {
                break;
            }
        }

        json.WriteEndArray();
        json.WriteBoolean("compacted", isCompacted);
        json.WriteEndObject();
        await json.FlushAsync();
        session.Print("\n");
        return count > 0 ? ExitCode.Ok : ExitCode.NotFound;
    }

    /// <summary>Lists a key's versions, newest first, by reading at earlier revisions. The listing ends when the key has no earlier version, or when the
    /// earlier revisions have been compacted.</summary>
    private static async IAsyncEnumerable<HistoryEntry> WalkAsync(Session session, ReadOnlyMemory<byte> key,
        [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        long? revision = null;
        while (true)
        {
            GetResult? result = await ReadAsync(session, key, revision, cancellationToken);
            if (result is null)
            {
                yield return new HistoryEntry(null, 0, null, Compacted: true);
                yield break;
            }

            long made = result.Entry?.ModRevision ?? result.DeletedRevision ?? 0;
            if (made == 0)
            {
                yield break;
            }

            ChangeInfo? info = result.Entry is { } entry ? entry.LastChange : await FindDeletionAsync(session, key, made, cancellationToken);
            yield return new HistoryEntry(result.Entry, made, info, Compacted: false);
            revision = made - 1;
        }
    }

    /// <summary>The key at a revision; null if that revision is compacted.</summary>
    private static async Task<GetResult?> ReadAsync(Session session, ReadOnlyMemory<byte> key, long? revision, CancellationToken cancellationToken)
    {
        try
        {
            ReadOptions options = new() { Consistency = session.Consistency, Revision = revision, WithLastChange = true };
            return await session.Client.ReadAsync(key, options, cancellationToken);
        }
        catch (RaftStoreException e) when (e.Status == 410 && revision is not null)
        {
            return null;
        }
    }

    /// <summary>The time and the author of a deletion; null if it has just been compacted.</summary>
    private static async Task<ChangeInfo?> FindDeletionAsync(Session session, ReadOnlyMemory<byte> key, long revision, CancellationToken cancellationToken)
    {
        try
        {
            LogOptions options = new() { Since = Moment.FromRevision(revision - 1), Until = Moment.FromRevision(revision), Consistency = session.Consistency };
            return (await session.Client.History.LogAsync(KeyRange.Only(key), options, cancellationToken).FirstOrDefaultAsync(cancellationToken))?.Info;
        }
        catch (RaftStoreException e) when (e.Status == 410)
        {
            return null;
        }
    }

    /// <summary>An entry of the history: a version, a deletion, or the compaction boundary.</summary>
    private sealed record HistoryEntry(StoreEntry? Item, long Revision, ChangeInfo? Info, bool Compacted);
}
