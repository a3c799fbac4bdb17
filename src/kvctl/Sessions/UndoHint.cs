using RaftStore.Client;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.Sessions;

/// <summary>Says how to take back a write that was just made.</summary>
internal static class UndoHint
{
    /// <summary>The command, and what its preview says that it cannot do. Never fails, because the write has succeeded.</summary>
    public static async Task<string> OfAsync(Session session, long revision, CancellationToken cancellationToken)
    {
        string hint = $"to undo this: kvctl undo {revision}";
        try
        {
            RevertResult preview = await session.Client.History.PreviewUndoAsync(revision, cancellationToken: cancellationToken);
            return preview.Leased == 0 ? hint : $"except for {TextFormat.Count(preview.Leased, "key")} with a lease, {hint}";
        }
        catch (RaftStoreException e) when (e.Status == 410)
        {
            return $"the history had no room for this, so only a backup can undo it: see kvctl revert --to {revision - 1} --from-backup";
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
}
