using RaftStore.Client;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.Sessions;

/// <summary>Says how to take back a write that was just made.</summary>
internal static class UndoHint
{
    private static readonly string[] ClusterOptions = ["--context", "--endpoints", "--cacert", "--cert", "--key", "--token-file"];

    /// <summary>The command, and what its preview says that it cannot do. Never fails, because the write has succeeded.</summary>
    public static async Task<string> OfAsync(Session session, long revision, CancellationToken cancellationToken)
    {
        string hint = $"to undo this: {CommandOf(session, $"undo {revision}")}";
        try
        {
            RevertResult preview = await session.Client.History.PreviewUndoAsync(revision, cancellationToken: cancellationToken);
            if (preview is { Puts: 0, Deletes: 0, Leased: > 0 })
            {
                return "keys with a lease cannot be brought back";
            }

            return preview.Leased == 0 ? hint : $"except for {TextFormat.Count(preview.Leased, "key")} with a lease, {hint}";
        }
        catch (RaftStoreException e) when (e.Status == 410)
        {
            return BackupHintOf(session, "PREFIX", revision - 1);
        }
        catch (RaftStoreException e) when (e.Status == 403)
        {
            return $"as a user who may also read the keys, {hint}";
        }
        catch (RaftStoreException e) when (e.Status == 413)
        {
            return $"after raising the setting requestCostMax, {hint}";
        }
        catch (Exception e) when (e is RaftStoreException or OperationCanceledException)
        {
            return hint;
        }
    }

    /// <summary>Warns if a write of several revisions has pushed the revision before it out of the history. Never fails.</summary>
    /// <returns>True if it has warned.</returns>
    public static async Task<bool> WarnIfCompactedAsync(Session session, KeyRange range, long revision, CancellationToken cancellationToken)
    {
        try
        {
            await session.Client.ListPageAsync(range, new ListOptions { Revision = revision, PageSize = 1, KeysOnly = true }, cursor: null, cancellationToken);
        }
        catch (RaftStoreException e) when (e.Status == 410)
        {
            string keys = TextFormat.ShellWord(range.Start.ToString()) + (range.IsOneKey ? " --exact" : "");
            session.Note($"warning: {BackupHintOf(session, keys, revision)}");
            return true;
        }
        catch (Exception e) when (e is RaftStoreException or OperationCanceledException)
        {
            // The write has succeeded all the same.
        }

        return false;
    }

    /// <summary>A command line for this session's cluster. In another cluster, the same revision would be somebody else's change.</summary>
    public static string CommandOf(Session session, string arguments)
    {
        string line = $"kvctl {arguments}";
        foreach (string option in ClusterOptions)
        {
            if (session.Parsed.GetResult(option)?.Tokens is [var given])
            {
                line += $" {option} {TextFormat.ShellWord(given.Value)}";
            }
        }

        return line;
    }

    private static string BackupHintOf(Session session, string keys, long revision) =>
        "the history had no room for this, so only a backup can undo it: " + CommandOf(session, $"revert {keys} --to {revision} --from-backup TARGET");
}
