using RaftStore.Client;
using RaftStore.Contracts;
using RaftStore.Kvctl.Sessions;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.Keys;

/// <summary><c>kvctl del</c>: deletes one key, or all keys with a prefix.</summary>
internal static class DelCommand
{
    public static Command Create()
    {
        var key = new OptionalArgument("KEY", "The key.");
        var prefix = new TextOption("--prefix", "P",
            "Delete every key with this prefix, in one revision. More keys than the setting requestCostMax allows are deleted in batches.");
        var dryRun = new FlagOption("--dry-run", "List the keys that would be deleted, and change nothing. Needs only the permission to read.");
        var command = new Command("del", "Deletes a key, or every key with a prefix. Exits with 1 if there was nothing to delete.") { key, prefix, dryRun };
        command.Aliases.Add("delete");
        command.Aliases.Add("rm");
        command.SetAction(isWrite: true, async (session, cancellationToken) =>
        {
            string? name = key.GetValue(session);
            KeyRange range = (name, prefix.GetValue(session)) switch
            {
                ({ }, null) => KeyRange.Only(Session.KeyBytes("key", name)),
                (null, { Length: > 0 } many) => KeyRange.Prefix(session.PrefixBytes(many)),
                (null, { }) => throw new UsageException("--prefix is empty; it would delete everything"),
                _ => throw new UsageException("give either a KEY or --prefix P"),
            };
            int code = dryRun.GetValue(session) ? await PreviewAsync(session, range, cancellationToken) : await DeleteAsync(session, range, cancellationToken);
            if (code == ExitCode.NotFound && name is not null)
            {
                await PrefixHint.TryNoteAsync(session, name, "del --prefix PREFIX --dry-run", cancellationToken);
            }

            return code;
        });
        return command;
    }

    private static async Task<int> PreviewAsync(Session session, KeyRange range, CancellationToken cancellationToken)
    {
        JsonArrayPrinter json = new(session, "{\"keys\":");
        long count = 0;
        long leased = 0;
        IAsyncEnumerable<ListPage> pages = session.Client.ListPagesAsync(range, new ListOptions { KeysOnly = true }, cancellationToken);
        await foreach (StoreEntry entry in pages.SelectMany(page => page.Entries))
        {
            count++;
            leased += entry.Lease == 0 ? 0 : 1;
            if (session.IsJson)
            {
                json.Add(Json.Serialize(PairOutput.OfKey(entry.Key), KeysJson.Default.PairOutput));
            }
            else
            {
                session.Print(TerminalEscaper.Line(entry.Key.Span) + "\n");
            }
        }

        if (session.IsJson)
        {
            json.End($",\"count\":{count},\"leased\":{leased}");
        }
        else
        {
            string warning = leased > 0 ? $", {leased} of them with a lease, which undo does not bring back" : "";
            session.Print($"would delete {TextFormat.Count(count, "key")}{warning}\n");
        }

        return count > 0 ? ExitCode.Ok : ExitCode.NotFound;
    }

    private static async Task<int> DeleteAsync(Session session, KeyRange range, CancellationToken cancellationToken)
    {
        if (range.IsOneKey)
        {
            return Report(session, await session.Client.DeleteAsync(range.Start, cancellationToken: cancellationToken));
        }

        List<long> revisions = [];
        try
        {
            DeleteResult result = await DeletePrefixAsync(session, range.Start.ToArray(), (deleted, revision) =>
            {
                revisions.Add(revision);
                session.Note($"deleted {TextFormat.Count(deleted, "key")} so far");
            }, cancellationToken);
            if (result.Deleted > 0 && revisions.Count == 0)
            {
                revisions.Add(result.Revision);
            }

            return Report(session, result);
        }
        finally
        {
            // The hints come last, because a later batch may push an earlier one out of the history.
            await NoteUndoAsync(session, range, revisions, cancellationToken);
        }
    }

    private static async Task NoteUndoAsync(Session session, KeyRange range, List<long> revisions, CancellationToken cancellationToken)
    {
        if (revisions.Count > 1 && await UndoHint.WarnIfCompactedAsync(session, range, revisions[0] - 1, cancellationToken))
        {
            return;
        }

        // After an outage, the previews must not each wait for a timeout.
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        limit.CancelAfter(session.Timeout);
        foreach (long revision in revisions)
        {
            session.Note(await UndoHint.OfAsync(session, revision, limit.Token));
        }
    }

    private static int Report(Session session, DeleteResult result)
    {
        if (session.IsJson)
        {
            session.Print(Json.Line(new(result.Revision, result.Deleted), ApiJson.Default.DeleteResponse));
        }
        else if (result.Deleted > 0)
        {
            session.Print($"deleted {result.Deleted}, revision {result.Revision}\n");
        }
        else
        {
            session.Note("there was nothing to delete");
        }

        return result.Deleted > 0 ? ExitCode.Ok : ExitCode.NotFound;
    }

    /// <summary>Deletes a prefix in one request if the server allows it, otherwise page by page in key order. Each page is listed without a cursor, so neither
    /// compaction nor concurrent writes can end the deletion early.</summary>
    /// <param name="onPage">Receives the number of keys deleted so far, and the revision of each page.</param>
    public static async Task<DeleteResult> DeletePrefixAsync(
        Session session, byte[] prefix, Action<long, long>? onPage, CancellationToken cancellationToken)
    {
        KeyRange everything = KeyRange.Prefix(prefix);
        if (await TryDeleteAsync(session.Client, everything, cancellationToken) is { } atOnce)
        {
            return atOnce;
        }

        long deleted = 0;
        int pageSize = ListOptions.MaxPageSize;
        try
        {
            while (true)
            {
                ListPage page = await session.Client.ListPageAsync(everything, new ListOptions { KeysOnly = true, PageSize = pageSize },
                    cancellationToken: cancellationToken);
                bool isLast = page.Entries.Count < 2 || (page.Cursor is null && pageSize == ListOptions.MaxPageSize);

                // Delete all keys of the page except the last, which is left for the next request.
                KeyRange batch = isLast ? everything : KeyRange.Between(prefix, Separator(page.Entries[^2].Key, page.Entries[^1].Key));
                if (await TryDeleteAsync(session.Client, batch, cancellationToken) is not { } result)
                {
                    // The cluster refused to delete so many keys at once, so halve the page size.
                    pageSize = Math.Max(2, pageSize / 2);
                    continue;
                }

                deleted += result.Deleted;
                if (result.Deleted > 0)
                {
                    onPage?.Invoke(deleted, result.Revision);
                }

                if (isLast)
                {
                    return new DeleteResult { Applied = true, Revision = result.Revision, Deleted = deleted };
                }
            }
        }
        catch (Exception e) when (e is RaftStoreException or OperationCanceledException)
        {
            session.Note(
                $"stopped after {TextFormat.Count(deleted, "key")}; run the same command again to delete the rest");
            throw;
        }
    }

    /// <summary>The shortest bound between two keys, because a whole key may be too long for a URL.</summary>
    private static ByteSequence Separator(ByteSequence lower, ByteSequence upper) => upper.Memory[..(upper.Span.CommonPrefixLength(lower.Span) + 1)];

    /// <summary>Deletes a range. Returns null if the range has more keys than one revision may change.</summary>
    private static async Task<DeleteResult?> TryDeleteAsync(RaftStoreClient client, KeyRange range, CancellationToken cancellationToken)
    {
        try
        {
            return await client.DeleteRangeAsync(range, cancellationToken);
        }
        catch (RaftStoreException e) when (e is { Status: 413, Type: ErrorTypes.RangeTooLarge })
        {
            return null;
        }
    }
}
