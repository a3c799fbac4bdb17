using RaftStore.Client;
using RaftStore.Contracts;
using RaftStore.Kvctl.Sessions;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.Auth;

/// <summary><c>kvctl user</c>: lists, adds and deletes users, and changes their passwords and roles.</summary>
internal static class UserCommand
{
    private const string NewPasswordVariable = "KVCTL_NEW_PASSWORD";

    public static Command Create() =>
        new("user", "Manages users, who have a password, a client certificate or an issuer's token.")
        {
            CreateList(),
            CreateAdd(),
            CreatePassword(),
            CreateRoles(),
            AuthDeleteCommand.Create("user", (client, name, cancellationToken) =>
                client.DeleteUserAsync(name, cancellationToken)
            ),
        };

    private static TextArgument Name() => new("NAME", "The user's name.");

    private static Command CreateList() =>
        AuthListCommand.Create(
            "Lists the users and their roles.",
            (client, cancellationToken) => client.ListUsersAsync(cancellationToken),
            user => Json.Line(user, ApiJson.Default.UserInfo),
            ["name", "roles", "password"],
            user => [user.Name, string.Join(", ", user.Roles), user.HasPassword ? "yes" : "no"]
        );

    private static Command CreateAdd()
    {
        TextArgument name = Name();
        Option<string[]> roles = SharedOptions.Repeatable("--role", "ROLE", "A role; root has full access.");
        var noPassword = new FlagOption(
            "--no-password",
            "The user needs a rule of an issuer, or a client certificate of this common name, or one that has no common name but this DNS name."
        );
        var command = new Command(
            "add",
            $"Creates a user. The password comes from {NewPasswordVariable}, or from a prompt."
        )
        {
            name,
            roles,
            noPassword,
        };
        command.SetAction(isWrite: true, async (session, cancellationToken) =>
        {
            string user = name.GetValue(session);
            string? password = noPassword.GetValue(session) ? null : NewPassword(session, user);
            await session.Client.Auth.PutUserAsync(
                user,
                password,
                session.Parsed.GetValue(roles) ?? [],
                WriteCondition.IfAbsent,
                cancellationToken
            );
            return PrintSaved(session, user);
        });
        return command;
    }

    private static string NewPassword(Session session, string user) =>
        session.Protect(Credentials.Password(session.Io, $"New password of {user}: ", NewPasswordVariable));

    private static Command CreatePassword()
    {
        TextArgument name = Name();
        var command = new Command(
            "password",
            $"Changes a user's password, which ends their logins. It comes from {NewPasswordVariable}, or from a prompt."
        )
        {
            name,
        };
        command.SetAction(isWrite: true, async (session, cancellationToken) =>
        {
            string user = name.GetValue(session);
            string password = NewPassword(session, user);
            await session.Client.Auth.PutUserAsync(
                user,
                password,
                roles: null,
                WriteCondition.IfExists,
                cancellationToken
            );
            return PrintSaved(session, user);
        });
        return command;
    }

    private static Command CreateRoles()
    {
        TextArgument name = Name();
        var roles = new Argument<string[]>("ROLE")
        {
            Description = "The roles that replace the user's current ones.",
            Arity = ArgumentArity.ZeroOrMore,
        };
        var command = new Command("roles", "Changes a user's roles.") { name, roles };
        command.SetAction(isWrite: true, async (session, cancellationToken) =>
        {
            string user = name.GetValue(session);
            await session.Client.Auth.PutUserAsync(
                user,
                password: null,
                session.Parsed.GetValue(roles) ?? [],
                WriteCondition.IfExists,
                cancellationToken
            );
            return PrintSaved(session, user);
        });
        return command;
    }

    private static int PrintSaved(Session session, string user)
    {
        session.Print(new(user), ApiJson.Default.NameResponse, $"{user} saved\n");
        return ExitCode.Ok;
    }
}
