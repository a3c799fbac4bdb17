using RaftStore.Contracts;
using RaftStore.Kvctl.Sessions;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.Auth;

/// <summary><c>kvctl token</c>: lists, creates and deletes API tokens.</summary>
internal static class TokenCommand
{
    public static Command Create() => new("token", "Manages API tokens, for programs.")
    {
        CreateList(),
        CreateCreate(),
        AuthDeleteCommand.Create("token", (client, name, cancellationToken) => client.DeleteTokenAsync(name, cancellationToken)),
    };

    private static Command CreateList()
    {
        var command = new Command("list", "Lists the tokens, without their secrets.");
        command.SetAction(isWrite: false, async (session, cancellationToken) =>
        {
            IReadOnlyList<TokenInfo> tokens = await session.Client.Auth.ListTokensAsync(cancellationToken);
            if (session.IsJson)
            {
                session.Print(string.Concat(tokens.Select(ToJson)));
            }
            else
            {
                TablePrinter.Print(session.Io, ["name", "roles", "expires"],
                    tokens.Select(token => new[] { token.Name, string.Join(", ", token.Roles), token.Expires is { } end ? $"{end:u}" : "never" }));
            }

            return ExitCode.Ok;
        });
        return command;
    }

    private static Command CreateCreate()
    {
        var name = new Argument<string>("NAME") { Description = "The token's name." };
        var roles = new Option<string[]>("--role") { Description = "A role; may be given several times.", HelpName = "ROLE" };
        DurationOption ttl = SharedOptions.Ttl("DURATION", "The time to live, such as 720h. Default: no expiry.");
        var command = new Command("create", "Creates a token and prints it. It cannot be shown again.") { name, roles, ttl };
        command.SetAction(isWrite: true, async (session, cancellationToken) =>
        {
            TimeSpan? life = ttl.GetValue(session);
            TokenInfo made = await session.Client.Auth.MakeTokenAsync(
                session.Parsed.GetValue(name)!, session.Parsed.GetValue(roles) ?? [], life, cancellationToken);
            session.Print(session.IsJson ? ToJson(made) : made.Token + "\n");
            return ExitCode.Ok;
        });
        return command;
    }

    private static string ToJson(TokenInfo token) =>
        Json.Line(new(token.Name, token.Roles, token.Expires?.ToString("O"), token.Token), AuthJson.Default.TokenOutput);
}
