using RaftStore.Contracts;
using RaftStore.Kvctl.Sessions;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.Auth;

/// <summary>
/// <c>kvctl auth</c> enables or disables authentication, and shows its status. <c>kvctl login</c> logs a user in.
/// </summary>
internal static class AuthCommand
{
    public static Command Create() =>
        new("auth", "Enables, disables or shows authentication. Also exports or applies all access rules as a file.")
        {
            CreateStatus(),
            CreateSwitch(
                "enable",
                "Enables authentication. First create a user with the role root: kvctl user add NAME --role root.",
                isOn: true
            ),
            CreateSwitch("disable", "Disables authentication. Every client then has full access.", isOn: false),
            AccessCommand.CreateExport(),
            AccessCommand.CreateApply(),
        };

    public static Command CreateLogin()
    {
        var name = new TextArgument("NAME", "Your user name.");
        var command = new Command(
            "login",
            "Logs in with a password. Exchanges it for a token, which later commands use for 12 hours."
        )
        {
            name,
        };
        command.SetAction(isWrite: false, async (session, cancellationToken) =>
        {
            string user = name.GetValue(session);
            TokenInfo token = await session.Client.Auth.LogInAsync(
                user,
                session.Protect(Credentials.Password(session.Io, $"Password of {user}: ")),
                cancellationToken
            );
            var file = ContextFile.Read(session.Io);
            file.SetToken(session.Endpoints, token.Token!);
            file.Save();
            session.Print(
                new(token.Expires!.Value),
                AuthJson.Default.LoginOutput,
                $"logged in as {user} until {token.Expires!.Value:u}\n"
            );
            if (session.HasCertificate)
            {
                session.Note("commands with a --cert, or with KVCTL_CERT, use that and not this login");
            }

            return ExitCode.Ok;
        });
        return command;
    }

    public static Command CreateLogout()
    {
        var command = new Command(
            "logout",
            "Ends the saved login on all nodes, and removes its token. To end all of a user's logins, change their password."
        );
        command.SetAction(isWrite: false, async (session, cancellationToken) =>
        {
            var file = ContextFile.Read(session.Io);
            string[] tokens = file.RemoveTokens(session.Endpoints);
            try
            {
                foreach (string token in tokens)
                {
                    file.Save();
                    using var client = session.Connect(options =>
                    {
                        options.User = options.Password = options.TokenFile = null;
                        options.Token = token;
                        options.ClusterId = session.ClusterId;
                        options.EndpointsAreGuesses = true;
                    });
                    await client.Auth.LogOutAsync(cancellationToken);
                }
            }
            catch
            {
                session.Note(
                    "the login could not be ended, and may be valid until it expires. To end it, change the password"
                );
                throw;
            }

            session.Note(tokens is [] ? "you were not logged in here" : "logged out");
            return ExitCode.Ok;
        });
        return command;
    }

    private static Command CreateStatus()
    {
        var command = new Command("status", "Shows whether authentication is enabled.");
        command.SetAction(isWrite: false, async (session, cancellationToken) =>
        {
            PrintStatus(session, await session.Client.Auth.IsEnabledAsync(cancellationToken));
            return ExitCode.Ok;
        });
        return command;
    }

    private static Command CreateSwitch(string name, string description, bool isOn)
    {
        var command = new Command(name, description);
        command.SetAction(isWrite: true, async (session, cancellationToken) =>
        {
            // While authentication is off, the nodes ignore the token. If it is a JWT (it has two dots), try it
            // first, because a JWT that they refuse would lock its holder out. A login takes a JWT in place of the
            // password, and then ignores the user name.
            if (isOn && session.TokenFile?.Read() is { } token && token.AsSpan().Count('.') == 2)
            {
                await session.Client.Auth.LogInAsync("jwt", token, cancellationToken);
            }

            await session.Client.Auth.SwitchAsync(isOn, cancellationToken);
            PrintStatus(session, isOn);
            return ExitCode.Ok;
        });
        return command;
    }

    private static void PrintStatus(Session session, bool isOn) =>
        session.Print(
            new(isOn),
            ApiJson.Default.AuthStatus,
            isOn ? "on: every request needs a role that permits it\n" : "off: every client has full access\n"
        );
}
