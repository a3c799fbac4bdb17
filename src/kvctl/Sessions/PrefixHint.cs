using RaftStore.Client;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.Sessions;

/// <summary>Helps a user who gave a prefix to a command that takes one key.</summary>
internal static class PrefixHint
{
    /// <summary>
    /// Suggests another command if a name is no key, but keys begin with it. A failed request only costs the hint.
    /// </summary>
    /// <param name="command">
    /// A command with PREFIX in it. It must change nothing, because a pasted hint may reach another cluster.
    /// </param>
    /// <returns>True if the hint was given.</returns>
    public static async Task<bool> TryNoteAsync(
        Session session,
        string name,
        string command,
        CancellationToken cancellationToken
    )
    {
        // A * is no wildcard, but the user may have meant it as one.
        string prefix = name is [_, .., '*'] ? name[..^1] : name;
        KeyRange keys = KeyRange.Prefix(prefix);
        ListOptions options = new()
        {
            PageSize = 1,
            KeysOnly = true,
            Consistency = session.Consistency,
        };
        ListPage page;
        try
        {
            page = await session.Client.ListPageAsync(keys, options, cursor: null, cancellationToken);
        }
        catch (Exception e) when (e is RaftStoreException or OperationCanceledException)
        {
            return false;
        }

        if (page.Entries is not [var first] || first.Key == prefix)
        {
            return false;
        }

        string word = ShellSyntax.Word(prefix);
        session.Note(
            $"{word} is only a prefix, of keys such as {TerminalEscaper.Line(first.Key.Span)}. Try: kvctl {command.Replace("PREFIX", word)}"
        );
        return true;
    }
}
