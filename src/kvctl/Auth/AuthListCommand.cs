using RaftStore.Client;
using RaftStore.Kvctl.Sessions;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.Auth;

/// <summary>
/// The <c>list</c> command of users, roles and tokens. It prints a table, or a line of JSON for each item.
/// </summary>
internal static class AuthListCommand
{
    public static Command Create<T>(
        string description,
        Func<AuthClient, CancellationToken, Task<IReadOnlyList<T>>> list,
        Func<T, string> toJson,
        string[] headings,
        Func<T, string[]> toCells
    )
    {
        var command = new Command("list", description);
        command.SetAction(isWrite: false, async (session, cancellationToken) =>
        {
            IReadOnlyList<T> items = await list(session.Client.Auth, cancellationToken);
            if (session.IsJson)
            {
                session.Print(string.Concat(items.Select(toJson)));
            }
            else
            {
                TablePrinter.Print(session.Io, headings, items.Select(toCells));
            }

            return ExitCode.Ok;
        });
        return command;
    }
}
