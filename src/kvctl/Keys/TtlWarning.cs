using RaftStore.Client;
using RaftStore.Kvctl.Sessions;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.Keys;

/// <summary>Says so if a write makes expiring keys permanent.</summary>
/// <remarks>
/// This is a read of its own. Asking the write for the previous item would fail for an account that may only write, and
/// would copy the old value into the response and into the result that an idempotency key keeps.
/// </remarks>
internal static class TtlWarning
{
    private const int KeysShown = 10;

    /// <summary>Names the keys that have a lease, or says that it could not look.</summary>
    /// <param name="range">A range that holds all the keys.</param>
    /// <param name="revision">The revision before the write; null if the write is still to come.</param>
    /// <param name="keys">The keys that are written without a TTL or a lease.</param>
    public static async Task NoteAsync(
        Session session,
        KeyRange range,
        long? revision,
        IEnumerable<ByteSequence> keys,
        CancellationToken cancellationToken
    )
    {
        try
        {
            HashSet<ByteSequence> leased = await session
                .Client.ListPagesAsync(range, new() { KeysOnly = true, Revision = revision }, cancellationToken)
                .SelectMany(page => page.Entries)
                .Where(entry => entry.Lease != 0)
                .Select(entry => entry.Key)
                .ToHashSetAsync(cancellationToken: cancellationToken);
            leased.IntersectWith(keys);
            Note(session, leased);
        }
        catch (Exception e) when (e is RaftStoreException or OperationCanceledException)
        {
            // The account may lack the permission to read, and the outcome of the write must still be reported.
            session.Note("warning: could not check whether this write ends a TTL");
        }
    }

    /// <summary>Names keys that have a lease, and are written without one.</summary>
    public static void Note(Session session, HashSet<ByteSequence> leased)
    {
        string command = session.Parsed.CommandResult.Command.Name;
        session.Warn(
            leased
                .Take(KeysShown)
                .Select(key =>
                    $"'{TerminalEscaper.Line(key.Span)}' has a lease; the {command} makes it permanent, and ends its TTL"
                )
        );
        if (leased.Count > KeysShown)
        {
            session.Note($"in all, {leased.Count} keys become permanent");
        }
    }

    /// <summary>Checks one key that a revision has replaced.</summary>
    public static Task NoteAsync(Session session, byte[] key, long revision, CancellationToken cancellationToken) =>
        NoteAsync(session, KeyRange.Only(key), revision - 1, [key], cancellationToken);
}
