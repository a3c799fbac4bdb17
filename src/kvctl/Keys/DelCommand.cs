using RaftStore.Client;
using RaftStore.Contracts;
using RaftStore.Kvctl.Sessions;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.Keys;

/// <summary><c>kvctl del</c>: deletes one key, or all keys with a prefix.</summary>
internal static class DelCommand
{
    private const int ProgressPeriodMs = 1000;

    public static Command Create()
    {
        var key = new OptionalArgument("KEY", "The key.");
        var prefix = new TextOption("--prefix", "P",
            "Delete every key with this prefix, in one revision. More keys than the setting requestCostMax allows are deleted in batches.");
        var command = new Command("del", "Deletes a key, or every key with a prefix. Exits with 1 if there was nothing to delete.") { key, prefix };
        command.Aliases.Add("delete");
        command.Aliases.Add("rm");
        command.SetAction(isWrite: true, async (session, cancellationToken) =>
        {
            long? first = null;
            DeleteResult result = (key.GetValue(session), prefix.GetValue(session)) switch
            {
                ({ } one, null) => await session.Client.DeleteAsync(Session.KeyBytes("key", one), cancellationToken: cancellationToken),
                (null, { Length: > 0 } many) => await DeletePrefixAsync(session, session.PrefixBytes(many), revision => first ??= revision, cancellationToken),
                (null, { }) => throw new UsageException("--prefix is empty; it would delete everything"),
                _ => throw new UsageException("give either a KEY or --prefix P"),
            };
            int code = Report(session, result);
            if (code == ExitCode.Ok && session is { IsJson: false, Io.IsOutputTerminal: true } && prefix.GetValue(session) is { } common)
            {
                session.Note($"to undo this: kvctl revert {TextFormat.ShellWord(common)} --to {(first ?? result.Revision) - 1}");
            }

            return code;
        });
        return command;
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
    /// <param name="onPage">Receives the revision of each page's deletion.</param>
    public static async Task<DeleteResult> DeletePrefixAsync(Session session, byte[] prefix, Action<long>? onPage, CancellationToken cancellationToken)
    {
        KeyRange everything = KeyRange.Prefix(prefix);
        if (await TryDeleteAsync(session.Client, everything, cancellationToken) is { } atOnce)
        {
            return atOnce;
        }

        long deleted = 0;
        int pageSize = ListOptions.MaxPageSize;
        long nextProgressMs = 0;
        try
        {
            while (true)
            {
                ListPage page = await session.Client.ListPageAsync(everything, new ListOptions { KeysOnly = true, PageSize = pageSize },
                    cancellationToken: cancellationToken);
                bool isLast = page.Entries.Count < 2 || (page.Cursor is null && pageSize == ListOptions.MaxPageSize);

                // Delete all keys of the page except the last, which is left for the next request. To include the last key, the range's exclusive end would
                // have to be one byte longer than that key, and could exceed the key size limit.
                KeyRange batch = isLast ? everything : KeyRange.Between(page.Entries[0].Key, page.Entries[^1].Key);
                if (await TryDeleteAsync(session.Client, batch, cancellationToken) is not { } result)
                {
                    // The cluster refused to delete so many keys at once, so halve the page size.
                    pageSize = Math.Max(2, pageSize / 2);
                    continue;
                }

                deleted += result.Deleted;
                onPage?.Invoke(result.Revision);
                if (isLast)
                {
                    return new DeleteResult { Applied = true, Revision = result.Revision, Deleted = deleted };
                }

                if (Environment.TickCount64 >= nextProgressMs)
                {
                    session.Note($"deleted {TextFormat.Count(deleted, "key")} so far");
                    nextProgressMs = Environment.TickCount64 + ProgressPeriodMs;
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
