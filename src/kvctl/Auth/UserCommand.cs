using RaftStore.Client;
using RaftStore.Contracts;
using RaftStore.Kvctl.Sessions;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.Auth;

/// <summary><c>kvctl user</c>: lists, adds and deletes users, and changes their passwords and roles.</summary>
internal static class UserCommand
{
    private const string NewPasswordVariable = "KVCTL_NEW_PASSWORD";

    public static Command Create() => new("user", "Manages users, who have a password or a client certificate.")
    {
        CreateList(),
        CreateAdd(),
        CreatePassword(),
        CreateRoles(),
        AuthDeleteCommand.Create("user", (client, name, cancellationToken) => client.DeleteUserAsync(name, cancellationToken)),
    };

    private static Argument<string> Name() => new("NAME") { Description = "The user's name." };

    private static Command CreateList()
    {
        var command = new Command("list", "Lists the users and their roles.");
        command.SetAction(isWrite: false, async (session, cancellationToken) =>
        {
            IReadOnlyList<UserInfo> users = await session.Client.Auth.ListUsersAsync(cancellationToken);
            if (session.IsJson)
            {
                session.Print(string.Concat(users.Select(user => Json.Line(user, ApiJson.Default.UserInfo))));
            }
            else
            {
                TablePrinter.Print(session.Io, ["name", "roles", "password"],
                    users.Select(user => new[] { user.Name, string.Join(", ", user.Roles), user.HasPassword ? "yes" : "no" }));
            }

            return ExitCode.Ok;
        });
        return command;
    }

    private static Command CreateAdd()
    {
        Argument<string> name = Name();
        var roles = new Option<string[]>("--role") { Description = "A role; may be given several times. root has full access.", HelpName = "ROLE" };
        var noPassword = new Option<bool>("--no-password") { Description = "The user authenticates only with a client certificate of this common name." };
        var command = new Command("add", $"Creates a user. The password comes from {NewPasswordVariable}, or from a prompt.") { name, roles, noPassword };
        command.SetAction(isWrite: true, async (session, cancellationToken) =>
        {
            string user = session.Parsed.GetValue(name)!;
            string? password = session.Parsed.GetValue(noPassword) ? null : Credentials.Password(session.Io, $"New password of {user}: ", NewPasswordVariable);
            await session.Client.Auth.PutUserAsync(user, password, session.Parsed.GetValue(roles) ?? [], WriteCondition.IfAbsent, cancellationToken);
            return PrintSaved(session, user);
        });
        return command;
    }

    private static Command CreatePassword()
    {
        Argument<string> name = Name();
        var command = new Command(
            "password", $"Changes a user's password, which ends their logins. It comes from {NewPasswordVariable}, or from a prompt.") { name };
        command.SetAction(isWrite: true, async (session, cancellationToken) =>
        {
            string user = session.Parsed.GetValue(name)!;
            string password = Credentials.Password(session.Io, $"New password of {user}: ", NewPasswordVariable);
            await session.Client.Auth.PutUserAsync(user, password, roles: null, WriteCondition.IfExists, cancellationToken);
            return PrintSaved(session, user);
        });
        return command;
    }

    private static Command CreateRoles()
    {
        Argument<string> name = Name();
        var roles = new Argument<string[]>("ROLE") { Description = "The roles that replace the user's current ones.", Arity = ArgumentArity.ZeroOrMore };
        var command = new Command("roles", "Changes a user's roles.") { name, roles };
        command.SetAction(isWrite: true, async (session, cancellationToken) =>
        {
            string user = session.Parsed.GetValue(name)!;
            await session.Client.Auth.PutUserAsync(user, password: null, session.Parsed.GetValue(roles) ?? [], WriteCondition.IfExists, cancellationToken);
            return PrintSaved(session, user);
        });
        return command;
    }

    private static int PrintSaved(Session session, string user)
    {
        session.Print(session.IsJson ? Json.Line(new(user), ApiJson.Default.NameResponse) : $"{user} saved\n");
        return ExitCode.Ok;
    }
}
