using RaftStore.Contracts;
using RaftStore.Kvctl.Sessions;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.Auth;

/// <summary><c>kvctl token</c>: lists, creates and deletes API tokens.</summary>
internal static class TokenCommand
{
    public static Command Create() =>
        new("token", "Manages API tokens, for programs.")
        {
            CreateList(),
            CreateCreate(),
            AuthDeleteCommand.Create("token", (client, name, cancellationToken) =>
                client.DeleteTokenAsync(name, cancellationToken)
            ),
        };

    private static Command CreateList() =>
        AuthListCommand.Create(
            "Lists the tokens, without their secrets.",
            (client, cancellationToken) => client.ListTokensAsync(cancellationToken),
            ToJson,
            ["name", "roles", "expires"],
            token => [token.Name, string.Join(", ", token.Roles), token.Expires is { } end ? $"{end:u}" : "never"]
        );

    private static Command CreateCreate()
    {
        var name = new TextArgument("NAME", "The token's name.");
        Option<string[]> roles = SharedOptions.Repeatable("--role", "ROLE", "A role.");
        DurationOption ttl = SharedOptions.Ttl("DURATION", "The time to live, such as 720h. Default: no expiry.");
        var command = new Command("create", "Creates a token and prints it. It cannot be shown again.")
        {
            name,
            roles,
            ttl,
        };
        command.SetAction(isWrite: true, async (session, cancellationToken) =>
        {
            TimeSpan? life = ttl.GetValue(session);
            TokenInfo made = await session.Client.Auth.MakeTokenAsync(
                name.GetValue(session),
                session.Parsed.GetValue(roles) ?? [],
                life,
                cancellationToken
            );
            session.Print(session.IsJson ? ToJson(made) : made.Token + "\n");
            return ExitCode.Ok;
        });
        return command;
    }

    private static string ToJson(TokenInfo token) =>
        Json.Line(
            new(token.Name, token.Roles, token.Expires?.ToString("O"), token.Token),
            AuthJson.Default.TokenOutput
        );
}
