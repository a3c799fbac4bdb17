using RaftStore.Client;
using RaftStore.Contracts;
using RaftStore.Kvctl.Sessions;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.Auth;

/// <summary>
/// The <c>delete</c> subcommand of <c>kvctl user</c>, <c>kvctl role</c>, <c>kvctl token</c> and <c>kvctl issuer</c>.
/// </summary>
internal static class AuthDeleteCommand
{
    /// <param name="what">"user", "role", "token" or "issuer".</param>
    /// <param name="delete">Deletes the named record; returns false if it does not exist.</param>
    public static Command Create(string what, Func<AuthClient, string, CancellationToken, Task<bool>> delete)
    {
        var name = new TextArgument("NAME", $"The {what}'s name.");
        var command = new Command("delete", $"Deletes the {what} with this name.") { name };
        command.SetAction(isWrite: true, async (session, cancellationToken) =>
        {
            string wanted = name.GetValue(session);
            if (!await delete(session.Client.Auth, wanted, cancellationToken))
            {
                session.Note($"there is no {what} '{wanted}'");
                return ExitCode.NotFound;
            }

            session.Print(new(wanted), ApiJson.Default.NameResponse, $"{wanted} deleted\n");
            return ExitCode.Ok;
        });
        return command;
    }
}
