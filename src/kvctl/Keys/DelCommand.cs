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
        var prefix = new TextOption(
            "--prefix",
            "P",
            "Delete every key with this prefix, in one revision. If that is too large to be undone, says so first, and asks on a terminal."
        );
        var dryRun = new FlagOption(
            "--dry-run",
            "List the keys that would be deleted, and change nothing. Needs only the permission to read."
        );
        var yes = new YesOption();
        var command = new Command(
            "del",
            "Deletes a key, or every key with a prefix. Exits with 1 if there was nothing to delete, or if you decline."
        )
        {
            key,
            prefix,
            dryRun,
            yes,
        };
        command.Aliases.Add("delete");
        command.Aliases.Add("rm");
        command.Add(SharedOptions.Message());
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
            int code = dryRun.GetValue(session)
                ? await PreviewAsync(session, range, cancellationToken)
                : await DeleteAsync(session, range, yes, cancellationToken);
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
        IAsyncEnumerable<ListPage> pages = session.Client.ListPagesAsync(
            range,
            new ListOptions { KeysOnly = true },
            cancellationToken
        );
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

        // A dry run also gives the warning that the deletion could not be undone.
        if (!range.IsOneKey)
        {
            await CheckUndoAsync(session, range.Start, cancellationToken);
        }

        return count > 0 ? ExitCode.Ok : ExitCode.NotFound;
    }

    private static async Task<int> DeleteAsync(
        Session session,
        KeyRange range,
        YesOption yes,
        CancellationToken cancellationToken
    )
    {
        if (range.IsOneKey)
        {
            return Report(session, await session.Client.DeleteAsync(range.Start, cancellationToken: cancellationToken));
        }

        // Ask only before a deletion that may be final, and only on a terminal. A script just gets the warning.
        DeletionResponse? undoable = await CheckUndoAsync(session, range.Start, cancellationToken);
        if (
            undoable is null
            && session.Io.IsInputTerminal
            && !await yes.ConfirmAsync(session, "Delete the keys anyway?", cancellationToken)
        )
        {
            // The user declined, which shares exit code 1 with "not found".
            return ExitCode.NotFound;
        }

        DeleteResult result = await session.Client.DeleteRangeAsync(range, cancellationToken);
        int code = Report(session, result);
        if (undoable is not null && result.Deleted > 0)
        {
            string caveat =
                undoable.Leased > 0 ? $"except for {TextFormat.Count(undoable.Leased, "key")} with a lease, " : "";
            session.Note($"{caveat}to undo this: kvctl undo {result.Revision}");
        }

        return code;
    }

    /// <returns>The cluster's preview if the deletion could be undone. Otherwise null, after a warning.</returns>
    private static async Task<DeletionResponse?> CheckUndoAsync(
        Session session,
        ByteSequence prefix,
        CancellationToken cancellationToken
    )
    {
        try
        {
            DeletionResponse preview = await session.Client.PreviewDeletionAsync(prefix, cancellationToken);
            if (preview.Obstacle is null)
            {
                return preview;
            }

            session.Note($"warning: this deletion is too large to be undone, except from a backup. {preview.Obstacle}");
        }
        catch (RaftStoreException failure)
            when (failure.Status is 403 or 404 or 410 or 429 or 504 || failure.Code == RaftStoreErrorCode.Timeout)
        {
            // A deletion must work in a store that is too busy for a long read, and for an account that may only write.
            session.Note($"warning: kvctl cannot tell whether this deletion could be undone. {failure.Detail}");
        }

        return null;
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
}
